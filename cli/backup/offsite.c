/* The lists of files for --copy-to and --exec; see offsite.h. */
#include "cli/backup/offsite.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/follow_job.h"
#include "cli/backup/layout.h"
#include "cli/backup/log_dir.h"
#include "cli/backup/owner.h"
#include "cli/output/scratch.h"
#include "util/array.h"

static const char *const folders[] = {"chain-*[0-9]", "log", "log/*T??", NULL};
static const char *const files[] = {
    "chain-*/*.lz4", "chain-*/MANIFEST", "chain-*/MANIFEST-*[0-9a-f]",
    "log/END-*",     "log/*/*.lz4",      NULL};

static bool matches(const char *const *patterns, const char *path)
{
    while (*patterns != NULL && fnmatch(*patterns, path, FNM_PATHNAME) != 0) {
        patterns++;
    }
    return *patterns != NULL;
}

static const char *below(const char *dir, const char *path)
{
    path += strlen(dir);
    return path + strspn(path, "/");
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool has(const struct offsite_paths *p, const char *path)
{
    return p->n > 0 &&
           bsearch(&path, p->items, p->n, sizeof path, by_text) != NULL;
}

static void clear(struct offsite_paths *p)
{
    while (p->n > 0) {
        free(p->items[--p->n]);
    }
    free(p->items);
    *p = (struct offsite_paths){.n = 0};
}

static int add(struct offsite_paths *p, const char *path)
{
    if (array_reserve(&p->items, &p->capacity, p->n + 1, sizeof *p->items) !=
            0 ||
        (p->items[p->n] = strdup(path)) == NULL) {
        return ERR_NOMEM;
    }
    p->n++;
    return 0;
}

static void sort(struct offsite_paths *p)
{
    if (p->n > 0) {
        qsort(p->items, p->n, sizeof *p->items, by_text);
    }
}

bool offsite_is_wanted(const struct invocation *in)
{
    return in->options.exec != NULL || in->options.copy_to != NULL;
}

static bool is_same_directory(const char *a, const char *b)
{
    struct stat x, y;
    return strcmp(a, b) == 0 || (stat(a, &x) == 0 && stat(b, &y) == 0 &&
                                 x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

int offsite_check(const struct invocation *in)
{
    const char *to = in->options.copy_to;
    /* A remote without its colon would silently become a local folder. */
    if (to != NULL && ((to[0] != '/' && !remote_is_named(to)) ||
                       is_same_directory(to, in->args[0]))) {
        return verb_fail(
            EXIT_CODE_USAGE,
            "--copy-to needs a remote of rclone, such as s3:bucket, or the "
            "absolute path of another directory");
    }
    return EXIT_CODE_OK;
}

void offsite_init(struct offsite *o, const struct invocation *in,
                  const char *history)
{
    *o = (struct offsite){.command = in->options.exec,
                          .compares = true,
                          .dir = in->args[0],
                          .history = history};
    o->remote.name = in->options.copy_to;
    o->remote.history = below(o->dir, history);
    o->remote.is_quiet = in->options.quiet || in->options.follow;
    o->lists = o->command != NULL ? scratch_dir("/tmp", NULL) : NULL;
}

struct scan {
    struct offsite *offsite;
    const char *folder;
};

static int take_name(void *ctx, const char *name)
{
    const struct scan *s = ctx;
    struct offsite *o = s->offsite;
    char path[FILE_PATH_MAX];
    int rv = file_path(path, s->folder, name);
    if (rv == 0 && matches(folders, below(o->history, path))) {
        rv = file_list(path, take_name, &(struct scan){o, path});
    } else if (rv == 0 && matches(files, below(o->history, path))) {
        rv = add(&o->found, path);
    }
    return rv == ERR_NOTFOUND ? 0 : rv; /* --keep has just deleted the folder */
}

int offsite_scan(struct offsite *o)
{
    char format[FILE_PATH_MAX];
    clear(&o->found);
    int rv = file_list(o->history, take_name, &(struct scan){o, o->history});
    rv = rv == 0 ? file_path(format, o->dir, LAYOUT_FORMAT_FILE) : rv;
    rv = rv == 0 ? add(&o->found, format) : rv;
    sort(&o->found);
    for (size_t i = 0; rv == 0 && i < o->found.n; i++) {
        rv = !has(&o->copied, o->found.items[i]);
    }
    return rv;
}

static bool is_new(const struct offsite *o, const char *path)
{
    return !has(&o->copied, path);
}

/* Whether path is an END-<index>-<time>, and a later one has the same index. */
static bool has_later_end(const struct offsite *o, const char *path)
{
    if (fnmatch("END-*-*", strrchr(path, '/') + 1, 0) != 0) {
        return false;
    }
    size_t time = (size_t)(strrchr(path, '-') + 1 - path);
    for (size_t i = 0; i < o->found.n; i++) {
        const char *other = o->found.items[i];
        if (strncmp(other, path, time) == 0 && strcmp(other, path) > 0) {
            return true;
        }
    }
    return false;
}

/* A file that is missing for another reason must stay in the copy. */
static bool is_packed(const struct offsite *o, const char *path)
{
    size_t name = (size_t)(strrchr(path, '/') + 1 - path);
    struct log_name file, pack;
    if (has(&o->found, path)) {
        return false;
    }
    if (!log_name_parse(path + name, &file)) {
        return has_later_end(o, path);
    }
    for (size_t i = 0; i < o->found.n; i++) {
        const char *other = o->found.items[i];
        if (strncmp(other, path, name) == 0 &&
            log_name_parse(other + name, &pack) && pack.is_pack &&
            pack.first <= file.first && file.last <= pack.last) {
            return true;
        }
    }
    return false;
}

typedef bool takes_cb(const struct offsite *o, const char *path);

/* Write paths relative to dir. Returns their number, or -1 after a failure. */
static int write_list(const struct offsite *o, int fd, const char *dir,
                      takes_cb *takes)
{
    const struct offsite_paths *p = takes == is_packed ? &o->copied : &o->found;
    int n = fd >= 0 ? 0 : -1;
    for (size_t i = 0; n >= 0 && i < p->n; i++) {
        if (takes(o, p->items[i])) {
            n = dprintf(fd, "%s\n", below(dir, p->items[i])) > 0 ? n + 1 : -1;
        }
    }
    return n;
}

/* A list in memory also works with full disks. It stays open until the exit. */
static int open_in_memory(char path[FILE_PATH_MAX])
{
    int fd = memfd_create("list", 0);
    (void)snprintf(path, FILE_PATH_MAX, "/dev/fd/%d", fd);
    return fd;
}

/* Prefer a real file, because some tools cannot open a list in memory. */
static bool export_list(const struct offsite *o, const char *variable,
                        takes_cb *takes)
{
    char path[FILE_PATH_MAX];
    int flags = O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW;
    int fd = o->lists != NULL && file_path(path, o->lists, variable) == 0
                 ? open(path, flags, S_IRUSR | S_IWUSR)
                 : -1;
    return (write_list(o, fd, o->dir, takes) >= 0 ||
            write_list(o, open_in_memory(path), o->dir, takes) >= 0) &&
           setenv(variable, path, 1) == 0;
}

/* Set o->copied to the files of the remote, except those that are cut. A longer
 * one stays, because then the local file is the damaged one. */
static bool compare(struct offsite *o)
{
    char line[FILE_PATH_MAX], path[FILE_PATH_MAX], *name;
    FILE *lines = remote_list(&o->remote, o->dir);
    struct stat st;
    bool ok = lines != NULL;
    while (ok && fgets(line, sizeof line, lines) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        long long size = strtoll(line, &name, 10);
        if (*name == ';' && file_path(path, o->history, name + 1) == 0 &&
            (stat(path, &st) != 0 || size >= st.st_size)) {
            ok = add(&o->copied, path) == 0;
        }
    }
    sort(&o->copied);
    return lines != NULL && fclose(lines) == 0 && ok;
}

static bool is_new_data(const struct offsite *o, const char *path)
{
    return is_new(o, path) && fnmatch("*.lz4", path, 0) == 0;
}

/* A MANIFEST or an END refers to data, so it is copied after them. */
static bool is_new_reference(const struct offsite *o, const char *path)
{
    return is_new(o, path) && !is_new_data(o, path) &&
           strcmp(below(o->dir, path), LAYOUT_FORMAT_FILE) != 0;
}

static bool put(struct offsite *o, takes_cb *takes)
{
    char list[FILE_PATH_MAX];
    int n = write_list(o, open_in_memory(list), o->history, takes);
    return n == 0 || (n > 0 && remote_put(&o->remote, o->history, list));
}

/* Works on a copy of the struct, so that the lists of --exec stay the same. */
static bool copy_to_remote(struct offsite o)
{
    char list[FILE_PATH_MAX];
    /* One run must not rename a file that another is still uploading. */
    (void)flock(open(o.history, O_RDONLY | O_CLOEXEC), LOCK_EX);
    o.copied = o.compares ? (struct offsite_paths){.n = 0} : o.copied;
    bool ok = (!o.compares || compare(&o)) && put(&o, is_new_data) &&
              put(&o, is_new_reference);
    if (ok && write_list(&o, open_in_memory(list), o.history, is_packed) > 0) {
        (void)remote_delete(&o.remote, list); /* this only saves space */
    }
    if (o.compares) {
        clear(&o.copied);
    }
    return ok;
}

int offsite_run(const void *offsite)
{
    const struct offsite *o = offsite;
    if (o->remote.name != NULL && !copy_to_remote(*o)) {
        return EXIT_CODE_REFUSED;
    }
    if (o->command == NULL) {
        return EXIT_CODE_OK;
    }
    owner_leave(SIGTERM);
    remote_choose_config(true);
    if (setenv("BACKUP_DIR", o->dir, 1) != 0 ||
        !export_list(o, "BACKUP_NEW", is_new) ||
        !export_list(o, "BACKUP_PACKED", is_packed)) {
        return verb_fail(EXIT_CODE_REFUSED, "cannot list the new files: %s",
                         strerror(errno));
    }
    return follow_job_shell(o->command);
}

bool offsite_confirm(struct offsite *o)
{
    bool is_complete = true;
    for (size_t i = 0; is_complete && i < o->found.n; i++) {
        const char *path = o->found.items[i];
        is_complete = !is_new(o, path) || access(path, F_OK) == 0;
    }
    clear(&o->copied);
    o->copied = o->found;
    o->found = (struct offsite_paths){.n = 0};
    return is_complete;
}

void offsite_close(struct offsite *o)
{
    clear(&o->found);
    clear(&o->copied);
}
