/* See small_disk.h. */
#include "tests/lib/small_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/statvfs.h>

enum { EXIT_SKIPPED = 77 };

static bool write_text(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY);
    bool ok = fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text);
    if (fd >= 0) {
        close(fd);
    }
    return ok;
}

/* Become root of a user namespace with private mounts. */
static bool enter_namespace(void)
{
    char map[64];
    unsigned uid = (unsigned)getuid(), gid = (unsigned)getgid();

    if (unshare(CLONE_NEWUSER | CLONE_NEWNS) != 0) {
        return false;
    }
    snprintf(map, sizeof map, "0 %u 1", uid);
    if (!write_text("/proc/self/uid_map", map)) {
        return false;
    }
    write_text("/proc/self/setgroups", "deny");
    snprintf(map, sizeof map, "0 %u 1", gid);
    return write_text("/proc/self/gid_map", map);
}

/* Private mounts end with the last process in the namespace. */
static bool enter_mounts(void)
{
    return unshare(CLONE_NEWNS) == 0 &&
           mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
}

static bool mount_tmpfs(struct small_disk *d, unsigned megabytes)
{
    char options[32];
    snprintf(options, sizeof options, "size=%um", megabytes);
    return mount("concordkv-test", d->dir.path, "tmpfs", 0, options) == 0;
}

void small_disk_open(struct small_disk *d, unsigned megabytes)
{
    static bool was_opened; /* a skip must not hide earlier failures */

    temp_dir_make(&d->dir);
    if (!(enter_mounts() && mount_tmpfs(d, megabytes)) &&
        !(enter_namespace() && mount_tmpfs(d, megabytes))) {
        perror("cannot mount a tmpfs, also not in a user namespace");
        temp_dir_remove(&d->dir);
        exit(was_opened ? 1 : EXIT_SKIPPED);
    }
    was_opened = true;
}

void small_disk_close(struct small_disk *d)
{
    small_disk_relieve(d);
    umount2(d->dir.path, MNT_DETACH);
    temp_dir_remove(&d->dir);
}

void small_disk_leave(struct small_disk *d, uint64_t bytes)
{
    char block[4096];
    int fd = open(temp_dir_path(&d->dir, "filler"),
                  O_WRONLY | O_CREAT | O_APPEND, 0644);
    struct statvfs now;

    memset(block, 'x', sizeof block);
    while (fd >= 0 && fstatvfs(fd, &now) == 0 &&
           now.f_bavail * now.f_frsize > bytes &&
           write(fd, block, sizeof block) > 0) {
    }
    if (fd >= 0) {
        close(fd);
    }
}

void small_disk_relieve(struct small_disk *d)
{
    unlink(temp_dir_path(&d->dir, "filler"));
}
