/* Builds a node from a backup or an RDB file, and puts it in the place of the
 * old data; see restore.h. */
#include "dropin/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "dropin/restore_source.h"
#include "dropin/volume.h"
#include "raftlog/identity.h"
#include "util/growth_record.h"
#include "util/old_files.h"
#include "util/tree.h"

#define REPORT(format, ...)                                                    \
    fprintf(stderr, "concordkv-dropin: " format "\n", __VA_ARGS__)

enum { READY_MINUTES = 10 };

struct restore {
    struct volume volume;
    char dir[FILE_PATH_MAX], folder[FILE_PATH_MAX];
    char partial[FILE_PATH_MAX], ready[FILE_PATH_MAX], chosen[FILE_PATH_MAX];
    char record[FILE_PATH_MAX], moved[FILE_PATH_MAX]; /* see growth.h */
    bool has_served; /* the volume is that of a service */
    int lock;        /* of the folder */
};

static int fail(const char *verb, const char *path, struct err_info *info)
{
    return err_set(info, ERR_IO, "cannot %s %s: %s", verb, path,
                   strerror(errno));
}

static int init(struct restore *r, const char *dir, struct err_info *info)
{
    struct volume *v = &r->volume;

    v->dir = r->dir;
    v->lock = r->lock = -1;
    if (realpath(dir, r->dir) == NULL) {
        return fail("use", dir, info);
    }
    if (file_path(v->node, r->dir, "concordkv") != 0 ||
        file_path(r->record, r->dir, "concordkv" GROWTH_RECORD_SUFFIX) != 0 ||
        file_path(r->moved, r->dir, "concordkv.moved") != 0 ||
        file_path(r->folder, r->dir, "concordkv.restore") != 0 ||
        file_path(r->partial, r->folder, "partial") != 0 ||
        file_path(r->ready, r->folder, "ready") != 0 ||
        file_path(r->chosen, r->folder, "chosen") != 0) {
        errno = ENAMETOOLONG;
        return fail("use", dir, info);
    }
    r->has_served = volume_load_names(r->dir, &v->names);
    if (!r->has_served) {
        v->names = (struct volume_names){
            .rdb = VOLUME_RDB, .aof = VOLUME_AOF, .aof_dir = VOLUME_AOF_DIR};
    }
    return 0;
}

/* ---- locks ---- */

static int lock_folder(struct restore *r, struct err_info *info)
{
    struct stat st;

    r->lock = open(r->folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (r->lock < 0) {
        return fail("open", r->folder, info);
    }
    /* The last holder deletes the folder. */
    if ((flock(r->lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) ||
        (fstat(r->lock, &st) == 0 && st.st_nlink == 0)) {
        return err_set(info, ERR_LOCKED,
                       "a restore is running in %s: wait until it has ended",
                       r->dir);
    }
    return 0;
}

/* A member locks only its data directory. */
static int lock_volume(struct restore *r, struct err_info *info)
{
    struct file *node = NULL;
    bool is_used = volume_lock(&r->volume, false) != 0 ||
                   (volume_has(r->volume.node) &&
                    identity_lock(r->volume.node, &node, info) == ERR_LOCKED);

    file_close(node);
    return !is_used
               ? 0
               : err_set(info, ERR_LOCKED,
                         "a server is running in %s: stop it first", r->dir);
}

/* ---- changes of the state ---- */

static int move(const struct restore *r, const char *from, const char *to,
                struct err_info *info)
{
    return file_rename(from, to) == 0 && file_sync_dir(r->dir) == 0 &&
                   file_sync_dir(r->folder) == 0
               ? 0
               : fail("rename", from, info);
}

/* Delete the folder, unless it has a complete node. */
static void clean(const struct restore *r)
{
    if (!volume_has(r->ready) && !volume_has(r->chosen)) {
        (void)tree_delete(r->folder, TREE_SKIP_MOUNTS);
    }
}

/* Each step is skipped if an interrupted run has done it. */
static int replace_data(struct restore *r, struct err_info *info)
{
    struct volume *v = &r->volume;
    const char *const old[] = {v->rdb.path, v->node, r->moved, r->record};
    int rc = volume_examine(v, info);

    if (rc == 0 && !volume_has(r->chosen)) {
        rc = move(r, r->ready, r->chosen, info);
    }
    if (rc == 0 && source_has_data(&v->aof)) {
        rc = volume_retire_aof(v, true, info);
    }
    for (size_t i = 0; rc == 0 && i < sizeof old / sizeof *old; i++) {
        rc = volume_set_aside(v, old[i], "old", info);
    }
    if (rc == 0 && volume_has(v->returned) && file_unlink(v->returned) != 0) {
        rc = fail("delete", v->returned, info);
    }
    rc = rc != 0 ? rc : move(r, r->chosen, v->node, info);
    if (rc == 0) {
        REPORT("%s now has the restored data", r->dir);
    }
    return rc;
}

/* Whether a start would serve a node or a cluster, instead of beginning one. */
static bool has_data(const struct restore *r)
{
    return volume_has(r->volume.node) || volume_has(r->record);
}

/* Deal with the node that an earlier process has left. The rename to `ready`
 * was the last change of the folder. */
static int settle(struct restore *r, bool cancels, struct err_info *info)
{
    struct stat st;
    int rc = 0;

    if (volume_has(r->ready) && cancels) {
        REPORT("%s", "the restore that waited for a restart is canceled");
        rc = move(r, r->ready, r->partial, info);
    } else if (volume_has(r->ready) &&
               (fstat(r->lock, &st) != 0 ||
                llabs(time(NULL) - st.st_mtime) > READY_MINUTES * 60)) {
        return err_set(info, ERR_EXISTS,
                       "a restore has waited for more than %d minutes: to "
                       "replace the current data, run 'touch %s'; to keep "
                       "them, run 'rm -r %s'",
                       READY_MINUTES, r->folder, r->folder);
    } else if (volume_has(r->ready) || volume_has(r->chosen)) {
        rc = lock_volume(r, info);
        rc = rc != 0 ? rc : replace_data(r, info);
        close(r->volume.lock);
    }
    if (rc == 0 && !cancels && !has_data(r)) {
        return err_set(info, ERR_EXISTS,
                       "a restore was interrupted: repeat it, or delete %s to "
                       "start without its data",
                       r->folder);
    }
    clean(r);
    return rc;
}

static int resume(struct restore *r, bool cancels, struct err_info *info)
{
    if (access(r->folder, F_OK) != 0) {
        return 0;
    }
    int rc = lock_folder(r, info);
    rc = rc != 0 ? rc : settle(r, cancels, info);
    close(r->lock);
    return rc;
}

int restore_resume(const char *dir, struct err_info *info)
{
    static struct restore r;
    int rc = init(&r, dir, info);

    rc = rc != 0 ? rc : resume(&r, false, info);
    /* The old server may restart while the node is built, but no empty one. */
    return rc == ERR_LOCKED && has_data(&r) && !volume_has(r.ready) &&
                   !volume_has(r.chosen)
               ? 0
               : rc;
}

/* ---- the commands ---- */

/* Find what would later stop replace_data or the start. */
static int check(struct restore *r, bool is_default_dir, struct err_info *info)
{
    struct volume *v = &r->volume;
    const char *const old[] = {v->node, v->rdb.path, v->single_aof};
    const char *endpoints = getenv("CONCORDKV_ENDPOINTS");
    char other[FILE_PATH_MAX];
    struct statx st;

    if (is_default_dir && !r->has_served && volume_find_served(other)) {
        return err_set(info, ERR_INVALID,
                       "a service has run in %s, but none in %s: name the "
                       "right one with --dir",
                       other, r->dir);
    }
    if (endpoints != NULL && endpoints[0] != '\0') {
        return err_set(info, ERR_INVALID,
                       "CONCORDKV_ENDPOINTS names a cluster: restore that "
                       "cluster, or remove the variable from the service to "
                       "restore one node");
    }
    int rc = volume_examine(v, info);
    for (size_t i = 0; rc == 0 && i < sizeof old / sizeof *old; i++) {
        if (statx(AT_FDCWD, old[i], AT_SYMLINK_NOFOLLOW, 0, &st) == 0 &&
            (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0) {
            rc = err_set(info, ERR_INVALID,
                         "cannot replace the mount point %s: mount only %s",
                         old[i], r->dir);
        }
    }
    return rc;
}

/* The keys of an RDB file may be only in the log of the new node. */
static int check_space(const struct restore *r,
                       const struct restore_source *source,
                       struct err_info *info)
{
    struct err_info why;
    enum old_files_space space =
        old_files_check_space(r->partial, source->base_bytes, &why);

    if (space == OLD_FILES_STOP_WRITES && !source->allows_full_disk) {
        return err_set(info, ERR_NOSPACE,
                       "after this restore, %.100s; the data are unchanged: "
                       "enlarge the volume, or add --allow-full-disk and then "
                       "delete the old files",
                       why.message);
    }
    if (space != OLD_FILES_FIT) {
        REPORT("warning: %s; enlarge the volume, or check the restored data "
               "and then delete %s/*.old*",
               why.message, r->dir);
    }
    return 0;
}

static int build(struct restore *r, struct restore_source *source,
                 struct err_info *info)
{
    struct err_info running;

    volume_give_to_service(&r->volume, r->folder);
    /* The rest of a container may be too small for a download. */
    (void)setenv("TMPDIR", r->folder, 0);
    int rc = restore_source_load(source, r->partial, info);
    volume_give_to_service(&r->volume, r->folder);
    rc = rc != 0 ? rc : check_space(r, source, info);
    rc = rc != 0 ? rc : move(r, r->partial, r->ready, info);
    if (rc == 0 && lock_volume(r, &running) != 0) {
        REPORT("the restored data are ready; restart the service and its "
               "backup within %d minutes to serve them",
               READY_MINUTES);
    } else if (rc == 0) {
        rc = replace_data(r, info);
        volume_give_to_service(&r->volume, r->volume.single_aof);
    }
    clean(r);
    return rc;
}

int restore_run(char **args, struct err_info *info)
{
    static struct restore r;
    static struct restore_source source;
    int rc = restore_source_parse(&source, args, info);

    rc = rc != 0 ? rc
                 : init(&r, settings_text(&source.settings, "dir", "."), info);
    rc = rc != 0 ? rc
                 : check(&r, settings_is(&source.settings, "dir", ""), info);
    rc = rc != 0 ? rc : resume(&r, true, info);
    if (rc == 0 && file_make_dir_durable(r.folder) != 0) {
        rc = fail("create", r.folder, info);
    }
    rc = rc != 0 ? rc : lock_folder(&r, info);
    /* An import would add its keys to those of a leftover. */
    if (rc == 0 && volume_has(r.partial) &&
        tree_delete(r.partial, TREE_SKIP_MOUNTS) != 0) {
        rc = fail("delete", r.partial, info);
    }
    return rc != 0 ? rc : build(&r, &source, info);
}

int restore_empty_member(char **args, struct err_info *info)
{
    static struct restore r;
    int rc = init(&r, ".", info);

    if (rc == 0 && (args[0] != NULL || r.has_served)) {
        return err_set(info, ERR_INVALID,
                       "--set-aside empties a node of docker-compose.grow.yml: "
                       "run it there, without arguments");
    }
    rc = rc != 0 ? rc : lock_volume(&r, info);
    return rc != 0 ? rc
                   : volume_set_aside(&r.volume, r.volume.node, "old", info);
}
