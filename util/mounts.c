#include "util/mounts.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "util/file.h"

static bool examine(const char *path, int flags, struct statx *out)
{
    return statx(AT_FDCWD, path, flags, STATX_TYPE | STATX_MNT_ID, out) == 0;
}

/* A bind mount has the same device. Before Linux 5.8, all mount ids are 0. */
static bool is_apart(const struct statx *a, const struct statx *b)
{
    return a->stx_mnt_id != b->stx_mnt_id ||
           a->stx_dev_major != b->stx_dev_major ||
           a->stx_dev_minor != b->stx_dev_minor;
}

/* Unlike a link or a subvolume, a mount point cannot be renamed. */
static bool is_mount_point(const char *path)
{
    struct statx st;

    return examine(path, AT_SYMLINK_NOFOLLOW, &st) && S_ISDIR(st.stx_mode) &&
           ((st.stx_attributes | ~st.stx_attributes_mask) &
            STATX_ATTR_MOUNT_ROOT) != 0;
}

static int is_data(void *ctx, const char *name)
{
    (void)ctx;
    return strcmp(name, "lost+found") != 0;
}

/* The mount can hide other files, so the commands delete nothing. */
static int refuse(const char *dir, const char *name, const char *path,
                  struct err_info *info)
{
    bool is_mounted = is_mount_point(path);

    if (is_mounted && file_list(path, is_data, NULL) == 0) {
        return err_set(info, ERR_INVALID,
                       "%s is a mount point, but a data directory must be on "
                       "one file system: remove that mount",
                       path);
    }
    return err_set(info, ERR_INVALID,
                   "%s must be on one file system, but %s/ is %s; in that "
                   "directory, run `cp -a %s/. %s.new && sync && %s%s%smv %s "
                   "%s.old && mv %s.new %s`%s",
                   dir, name, is_mounted ? "a mount point" : "on another", name,
                   name, is_mounted ? "umount " : "", is_mounted ? name : "",
                   is_mounted ? " && " : "", name, name, name, name,
                   is_mounted ? ", and never mount it again" : "");
}

int mounts_check(const char *data_dir, struct err_info *info)
{
    static const char *const names[] = {"log", "snapshots"};
    char path[FILE_PATH_MAX];
    struct statx own, part;

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (file_path(path, data_dir, names[i]) == 0 &&
            examine(data_dir, 0, &own) && examine(path, 0, &part) &&
            is_apart(&own, &part)) {
            return refuse(data_dir, names[i], path, info);
        }
    }
    return 0;
}
