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

static bool is_link(const char *path)
{
    struct statx st;

    return examine(path, AT_SYMLINK_NOFOLLOW, &st) && S_ISLNK(st.stx_mode);
}

/* Unlike a subvolume, a mount point cannot be renamed, and can hide files.
 * Before Linux 5.8, every folder on another device counts as one. */
static bool is_mount_point(const char *path)
{
    struct statx st;

    return examine(path, 0, &st) &&
           (st.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT
                ? (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0
                : !is_link(path));
}

static int is_data(void *ctx, const char *name)
{
    (void)ctx;
    return strcmp(name, "lost+found") != 0;
}

/* The commands replace no file, because the mount can hide a newer log: `mv -T`
 * fails if its target has files. They delete an earlier copy only while its
 * source is in place, and only a complete copy has the name NAME.new. */
static int refuse(const char *dir, const char *name, const char *path,
                  struct err_info *info)
{
    bool is_mounted = is_mount_point(path);
    const char *detach = !is_mounted ? "mv -T $d $d.old"
                         : is_link(path)
                             ? "umount $d && test -z \"$(ls -A $d)\" && rm $d"
                             : "umount $d";

    if (is_mounted && file_list(path, is_data, NULL) == 0) {
        return err_set(info, ERR_INVALID,
                       "%s is a mount point, but a data directory must be on "
                       "one file system: remove that mount",
                       path);
    }
    return err_set(info, ERR_INVALID,
                   "%s must be on one file system, but %s/ is %s; in that "
                   "directory, run `d=%s && %s $d.part && cp -a $d/. $d.part "
                   "&& sync && mv -T $d.part $d.new && %s && mv -T $d.new $d "
                   "&& sync`%s",
                   dir, name, is_mounted ? "a mount point" : "on another", name,
                   is_mounted ? "mountpoint $d && rm -rf $d.new"
                              : "test ! -e $d.old && rm -rf",
                   detach, is_mounted ? ", and never mount it again" : "");
}

static int refuse_unfinished(const char *dir, const char *name,
                             const char *path, struct err_info *info)
{
    int rv = file_list(path, is_data, NULL);

    if (rv != 0 && rv != ERR_NOTFOUND) {
        return err_set(info, ERR_INVALID,
                       "%s has files in both %s/ and %s.new/, and either can "
                       "lack writes: replace the node, or see "
                       "docs/TROUBLESHOOTING.md if it is the only one",
                       dir, name, name);
    }
    return err_set(info, ERR_INVALID,
                   "%s has an unfinished move of %s/; in that directory, run "
                   "`d=%s && %smv -T $d.new $d && sync`",
                   dir, name, name,
                   is_link(path) ? "test -L $d && rm $d && " : "");
}

static int check(const char *dir, const char *name, const char *copy_name,
                 struct err_info *info)
{
    char path[FILE_PATH_MAX];
    struct statx own, part;
    bool has_copy =
        file_path(path, dir, copy_name) == 0 && examine(path, 0, &part);

    if (file_path(path, dir, name) != 0) {
        return 0;
    }
    if (examine(dir, 0, &own) && examine(path, 0, &part) &&
        is_apart(&own, &part) && (!has_copy || is_mount_point(path))) {
        return refuse(dir, name, path, info);
    }
    return has_copy ? refuse_unfinished(dir, name, path, info) : 0;
}

int mounts_check(const char *data_dir, struct err_info *info)
{
    int rv = check(data_dir, "log", "log.new", info);

    return rv == 0 ? check(data_dir, "snapshots", "snapshots.new", info) : rv;
}
