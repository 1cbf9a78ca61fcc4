/* A result file that is replaced only when it is complete; see atomic_file.h.
 */
#include "cli/output/atomic_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util/file.h"

static int fail(const char *what, const char *path, struct err_info *info)
{
    return err_set(info, ERR_IO, "cannot %s %.300s: %s", what, path,
                   strerror(errno));
}

bool atomic_file_is_stdout(const struct atomic_file *f)
{
    return f->out == stdout;
}

static const char *folder_of(const struct atomic_file *f,
                             char copy[ATOMIC_FILE_PATH_MAX])
{
    return dirname(memcpy(copy, f->path, sizeof(f->path)));
}

/* Only root can keep any owner. No other group or user gets access. */
static int inherit(int fd, const struct stat *old)
{
    bool has_group = fchown(fd, old->st_uid, old->st_gid) == 0 ||
                     fchown(fd, (uid_t)-1, old->st_gid) == 0;
    return fchmod(fd, S_IRUSR | (old->st_mode & (has_group ? 0770 : 0700)));
}

/* old is NULL if there is no file to replace. */
static int create(struct atomic_file *f, const struct stat *old,
                  struct err_info *info)
{
    char copy[ATOMIC_FILE_PATH_MAX];
    const mode_t mode = 0600;
    int fd =
        access("/proc/self/fd", X_OK) == 0
            ? open(folder_of(f, copy), O_TMPFILE | O_WRONLY | O_CLOEXEC, mode)
            : -1;
    snprintf(f->part, sizeof(f->part), "%s.%d.part", f->path, (int)getpid());
    if (fd < 0) {
        fd = open(f->part, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, mode);
        f->has_part = fd >= 0;
    }
    if (fd < 0) {
        return fail("create", f->path, info);
    }
    if (old != NULL) {
        (void)inherit(fd, old); /* FAT has neither owners nor permissions */
    }
    f->out = fdopen(fd, "w");
    if (f->out == NULL) {
        int rc = fail("create", f->path, info);
        close(fd);
        atomic_file_abandon(f);
        return rc;
    }
    return 0;
}

int atomic_file_open(struct atomic_file *f, const char *path,
                     struct err_info *info)
{
    struct stat st;
    memset(f, 0, sizeof(*f));
    if (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0) {
        f->out = stdout;
        return 0;
    }
    if (strlen(path) >= sizeof(f->path)) {
        return err_set(info, ERR_TOOBIG, "file name is too long");
    }
    strcpy(f->path, path);
    bool exists = stat(path, &st) == 0;
    /* The name of a descriptor is a link that must not be replaced. */
    if ((exists && !S_ISREG(st.st_mode)) || strncmp(path, "/dev/std", 8) == 0 ||
        strncmp(path, "/dev/fd/", 8) == 0) {
        f->out = fopen(path, "we");
        return f->out == NULL ? fail("open", path, info) : 0;
    }
    return create(f, exists ? &st : NULL, info);
}

/* Give the complete file its temporary name, and sync it. */
static bool finish_part(struct atomic_file *f)
{
    struct file *file = NULL;
    char link[32];
    int fd = fileno(f->out);
    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    f->has_part = f->has_part || linkat(AT_FDCWD, link, AT_FDCWD, f->part,
                                        AT_SYMLINK_FOLLOW) == 0;
    /* For reading, because the permissions may forbid writing. */
    bool synced = f->has_part && file_open(f->part, FILE_READ, &file) == 0 &&
                  file_sync(file) == 0;
    file_close(file);
    return synced;
}

int atomic_file_commit(struct atomic_file *f, struct err_info *info)
{
    char copy[ATOMIC_FILE_PATH_MAX];
    bool replaces = f->part[0] != '\0';
    bool failed = ferror(f->out) || fflush(f->out) != 0;
    if (atomic_file_is_stdout(f)) {
        return failed ? fail("write", "the result", info) : 0;
    }
    failed = failed || (replaces && !finish_part(f));
    failed = fclose(f->out) != 0 || failed;
    f->out = NULL;
    if (!failed && replaces) {
        failed = file_rename(f->part, f->path) != 0 ||
                 file_sync_dir(folder_of(f, copy)) != 0;
    }
    if (!failed) {
        return 0;
    }
    int rc = fail("write", f->path, info);
    atomic_file_abandon(f);
    return rc;
}

void atomic_file_abandon(struct atomic_file *f)
{
    if (atomic_file_is_stdout(f)) {
        (void)fflush(stdout);
    } else if (f->out != NULL) {
        (void)fclose(f->out);
    }
    if (f->has_part) {
        (void)unlink(f->part);
    }
    f->out = NULL;
    f->has_part = false;
}
