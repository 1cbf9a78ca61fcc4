/* Imports the RDB file or AOF that Redis has left, before a node or a gateway
 * starts; see takeover.h. */
#include "dropin/takeover.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dropin/loading_port.h"
#include "dropin/private_node.h"
#include "dropin/volume.h"
#include "node/rdb/rdb_known.h"
#include "util/tree.h"

#define WARN(format, ...)                                                      \
    fprintf(stderr, "concordkv-dropin: warning: " format "\n", __VA_ARGS__)

enum { SAVE_BYTES_MAX = 1000, LONG_IMPORT_BYTES = 1024 * 1024 };

static struct loading_port *port; /* NULL: closed */

static const char default_save[] = "3600 1 300 100 60 10000";

/* The file that Redis would load, and the one that it would ignore. */
static const struct source *loaded(const struct volume *v)
{
    return v->names.appendonly ? &v->aof : &v->rdb;
}

static const struct source *ignored(const struct volume *v)
{
    return v->names.appendonly ? &v->rdb : &v->aof;
}

/* Let the node in data_dir keep the RDB file current. `note` records where the
 * file came from; it is empty for a file that the node does not know. */
static void adopt_rdb(const struct volume *v, const char *data_dir,
                      const char *note)
{
    struct rdb_known file;

    if (rdb_known_read(data_dir, v->rdb.path, &file) == 0 &&
        file.note[0] == '\0') {
        (void)snprintf(file.note, sizeof file.note, "%s", note);
        (void)rdb_known_write(data_dir, &file, NULL);
    }
}

/* Rename the files of Redis that will become outdated. A failure must not stop
 * the server. */
static void retire_files(const struct volume *v, bool is_gateway)
{
    struct err_info info;
    bool is_aof_old = v->aof.state == SOURCE_OWN ||
                      (v->aof.state == SOURCE_IMPORTED && v->names.appendonly);
    bool is_rdb_imported = v->rdb.state == SOURCE_IMPORTED;

    if (is_aof_old && volume_retire_aof(v, true, &info) != 0) {
        WARN("%s; it lacks all later writes", info.message);
    }
    if (is_gateway && (is_rdb_imported || v->rdb.state == SOURCE_OWN) &&
        volume_set_aside(v, v->rdb.path, is_rdb_imported ? "imported" : "old",
                         &info) != 0) {
        WARN("%s; it lacks all later writes", info.message);
    }
}

/* ---- the import ---- */

/* Answer clients if a long import is ahead. A short one keeps the port closed,
 * because programs that start a server with a small file, as tests do, often
 * wait only until they can connect. */
static void open_port(const struct takeover *t, const struct volume *v)
{
    char node[FILE_PATH_MAX];

    if (port == NULL && t->answers_loading && !t->is_gateway &&
        file_path(node, v->dir, "concordkv") == 0 && !volume_has(node) &&
        volume_redis_bytes(v) >= LONG_IMPORT_BYTES) {
        port = loading_port_open(t->launch);
    }
}

/* Delete the file concordkv.imported first: without the directory
 * concordkv.importing, it would count as valid. */
static bool discard_import(const struct volume *v)
{
    return (unlink(v->imported) == 0 || errno == ENOENT) &&
           file_sync_dir(v->dir) == 0 &&
           (!volume_has(v->importing) ||
            tree_delete(v->importing, TREE_ENTER_MOUNTS) == 0);
}

static int finish_import(struct volume *v, struct err_info *info)
{
    char record[2 * VOLUME_LINE_BYTES];
    int n = snprintf(record, sizeof record, "%s%s", v->rdb.line, v->aof.line);
    int rc = file_replace(v->imported, record, (size_t)n);

    adopt_rdb(v, v->importing, RDB_KNOWN_IMPORTED);
    rc = rc != 0 ? rc : file_rename(v->importing, v->node);
    rc = rc != 0 ? rc : file_sync_dir(v->dir);
    if (rc != 0) {
        return err_set(info, rc, "cannot write in %s: %s", v->dir,
                       err_text(rc));
    }
    v->rdb.state = v->rdb.state == SOURCE_NEW ? SOURCE_IMPORTED : v->rdb.state;
    v->aof.state = v->aof.state == SOURCE_NEW ? SOURCE_IMPORTED : v->aof.state;
    return 0;
}

static int import(const struct takeover *t, struct volume *v,
                  const struct source *s, struct err_info *info)
{
    struct private_import order = {v->importing,
                                   s->path,
                                   s == &v->aof,
                                   t->aof_load_truncated,
                                   t->maxmemory,
                                   false,
                                   0};
    char before[VOLUME_LINE_BYTES];

    open_port(t, v); /* if a node has just been set aside */
    fprintf(stderr, "concordkv-dropin: importing %s\n", s->files);
    if (!discard_import(v) || file_make_dir_durable(v->importing) != 0) {
        return err_set(info, ERR_IO, "cannot create %s: %s%s", v->importing,
                       strerror(errno),
                       errno == EROFS ? "; the node stores every write, so "
                                        "give it a writable volume"
                                      : "");
    }
    memcpy(before, s->line, sizeof before);
    int rc = private_node_import(&order, info);
    rc = rc != 0 ? rc : volume_examine(v, info);
    if (rc == 0 && strcmp(before, s->line) != 0) {
        rc = err_set(info, ERR_LOCKED,
                     "%s has changed during its import: stop Redis first",
                     s->files);
    }
    rc = rc != 0 ? rc : finish_import(v, info);
    if (rc != 0 && volume_has(v->importing)) {
        (void)discard_import(v); /* to free the disk */
    }
    return rc;
}

/* ---- the kinds of start ---- */

static int refuse_ignored(const struct volume *v, struct err_info *info)
{
    return err_set(info, ERR_EXISTS,
                   "%s has data that would not be served: set appendonly %s to "
                   "import it, or move it out of %s",
                   ignored(v)->files, v->names.appendonly ? "no" : "yes",
                   v->dir);
}

static int start_first(const struct takeover *t, struct volume *v,
                       struct err_info *info)
{
    const struct source *s = loaded(v), *other = ignored(v);
    char name[NAME_MAX + 1];

    if (s->state != SOURCE_NEW && other->state == SOURCE_NEW) {
        return refuse_ignored(v, info);
    }
    /* The AOF of hand_back_run is a copy of its RDB file, which a restore may
     * have replaced since. */
    bool is_copy = volume_has(v->returned) && v->rdb.state == SOURCE_OWN;
    if (s->state == SOURCE_NEW || (s->state == SOURCE_OWN && !is_copy)) {
        return import(t, v, s, info);
    }
    /* This is a restore, and the node has written no AOF. */
    if (v->rdb.state == SOURCE_OWN) {
        return import(t, v, &v->rdb, info);
    }
    if (volume_has(v->imported)) {
        return err_set(info, ERR_NOTFOUND,
                       "the data of Redis was imported, but %s is missing: put "
                       "it back, set CONCORDKV_ENDPOINTS if it has moved to a "
                       "cluster, or delete %s to begin again",
                       v->node, v->imported);
    }
    if (source_has_data(other)) {
        return refuse_ignored(v, info);
    }
    return !volume_find_other(v, name)
               ? 0
               : err_set(info, ERR_EXISTS,
                         "%s/%s has data that would not be served: name it in "
                         "dbfilename, appendfilename or appenddirname, move it "
                         "away, or give this server its own dir",
                         v->dir, name);
}

static int refuse_put_back(const struct volume *v, bool is_gateway,
                           struct err_info *info)
{
    return err_set(info, ERR_EXISTS,
                   "%s was put into a volume that has other data: to serve "
                   "that file, %srun 'redis-server --restore %s --dir %s'; to "
                   "keep the current data, rename the file",
                   v->rdb.path,
                   is_gateway ? "remove any CONCORDKV_ENDPOINTS and " : "",
                   v->rdb.path, v->dir);
}

/* Whether --to-redis has written the RDB file, and has left no record of it. */
static bool is_unrecorded_export(const struct volume *v)
{
    struct stat st;

    return v->rdb.state == SOURCE_OWN && stat(v->returned, &st) == 0 &&
           st.st_size == 0;
}

static int start_again(const struct volume *v, struct err_info *info)
{
    struct err_info ignored_error;

    if (loaded(v)->state == SOURCE_NEW) {
        return err_set(info, ERR_EXISTS,
                       "%s has data that was not imported into %s: rename the "
                       "one that you do not want to serve",
                       loaded(v)->files, v->node);
    }
    if (is_unrecorded_export(v)) {
        adopt_rdb(v, v->node, "exported");
        return 0;
    }
    enum volume_origin origin =
        source_has_data(&v->rdb) ? volume_rdb_origin(v) : ORIGIN_NODE;
    if (origin == ORIGIN_USER || v->rdb.state == SOURCE_NEW) {
        return refuse_put_back(v, false, info);
    }
    if (origin == ORIGIN_UNKNOWN && v->rdb.state == SOURCE_IMPORTED) {
        adopt_rdb(v, v->node, RDB_KNOWN_IMPORTED);
    } else if (origin == ORIGIN_UNKNOWN) {
        /* It may have writes that the node lacks, so no save may replace it. */
        (void)volume_set_aside(v, v->rdb.path, "old", &ignored_error);
    }
    return 0;
}

static int start_gateway(const struct volume *v, struct err_info *info)
{
    const struct source *s =
        volume_has(v->returned) && ignored(v)->state == SOURCE_NEW ? ignored(v)
                                                                   : loaded(v);
    struct volume_names last;

    if (volume_has(v->node)) {
        return err_set(info, ERR_EXISTS,
                       "a gateway would hide the data in %s: remove "
                       "CONCORDKV_ENDPOINTS and run 'concordctl grow', or copy "
                       "it with 'concordctl restore %s --online' and rename "
                       "that directory",
                       v->node, v->node);
    }
    if (s->state != SOURCE_NEW && source_has_data(&v->rdb) &&
        !volume_has(v->returned) && volume_load_names(v->dir, &last) &&
        last.is_retired) {
        return refuse_put_back(v, true, info);
    }
    return s->state != SOURCE_NEW
               ? 0
               : err_set(info, ERR_EXISTS,
                         "a gateway would hide the data in %s: remove "
                         "CONCORDKV_ENDPOINTS to serve it, or copy it with "
                         "'concordctl import %s' and rename it",
                         s->files, s->path);
}

/* After hand_back_run, a file that Redis has written is newer than the node. */
static int drop_outdated_node(const struct volume *v, struct err_info *info)
{
    if (!volume_has(v->returned) || !volume_has(v->node)) {
        return 0;
    }
    if (loaded(v)->state == SOURCE_NEW) {
        return volume_set_aside(v, v->node, "old", info);
    }
    return ignored(v)->state == SOURCE_NEW ? refuse_ignored(v, info) : 0;
}

/* Servers of Redis can share a directory, but it has only one node. */
static int check_owner(const struct volume *v, struct err_info *info)
{
    const struct volume_names *now = &v->names;
    struct volume_names last;

    if (!volume_has(v->node) || !volume_load_names(v->dir, &last)) {
        return 0;
    }
    bool is_rdb = strcmp(last.rdb, now->rdb) != 0;
    if (!is_rdb && !(last.appendonly && now->appendonly &&
                     strcmp(last.aof, now->aof) != 0)) {
        return 0;
    }
    return err_set(
        info, ERR_EXISTS,
        "%s has the data of a server with %s %s: give each server its own "
        "dir; if this is that server, delete %s.names",
        v->node, is_rdb ? "dbfilename" : "appendfilename",
        is_rdb ? last.rdb : last.aof, v->node);
}

static int start_node(const struct takeover *t, struct volume *v,
                      struct err_info *info)
{
    int rc = check_owner(v, info);

    rc = rc != 0 ? rc : drop_outdated_node(v, info);
    if (rc != 0) {
        return rc;
    }
    if (volume_has(v->importing) && !discard_import(v)) {
        return err_set(info, ERR_IO, "cannot delete %s: %s", v->importing,
                       strerror(errno));
    }
    rc = volume_has(v->node) ? start_again(v, info) : start_first(t, v, info);
    if (rc == 0) {
        (void)volume_save_names(v); /* a full disk must not stop the node */
    }
    return rc;
}

static bool set_name(char out[NAME_MAX + 1], const char *given,
                     const char *otherwise)
{
    return snprintf(out, NAME_MAX + 1, "%s",
                    given != NULL && given[0] != '\0' ? given : otherwise) <=
           NAME_MAX;
}

static bool are_save_points(const char *given)
{
    size_t n_words = 0;

    for (const char *at = given; *at != '\0'; at++) {
        n_words += *at != ' ' && (at == given || at[-1] == ' ');
    }
    return given[strspn(given, "0123456789 ")] == '\0' && n_words % 2 == 0 &&
           strlen(given) <= SAVE_BYTES_MAX;
}

static int pass_options(const struct takeover *t, const struct volume *v,
                        struct err_info *info)
{
    bool ok = t->is_gateway
                  ? setenv("CONCORDKV_GATEWAY_REFUSE_SAVE", "yes", 1) == 0
                  : setenv("CONCORDKV_RDB_FILE", v->rdb.path, 1) == 0 &&
                        setenv("CONCORDKV_RDB_SAVE",
                               t->save != NULL ? t->save : default_save,
                               t->save != NULL) == 0 &&
                        (t->save == NULL ||
                         setenv("CONCORDKV_RDB_CREATE", "yes", 0) == 0);

    return ok ? 0 : err_set(info, ERR_NOMEM, "out of memory");
}

int takeover_run(const struct takeover *t, struct err_info *info)
{
    static struct volume v;

    v.dir = t->dir;
    v.names.appendonly = t->appendonly;
    if (!set_name(v.names.rdb, t->dbfilename, VOLUME_RDB) ||
        !set_name(v.names.aof, t->appendfilename, VOLUME_AOF) ||
        !set_name(v.names.aof_dir, t->appenddirname, VOLUME_AOF_DIR)) {
        return err_set(info, ERR_INVALID,
                       "dbfilename, appendfilename or appenddirname is too "
                       "long; use at most %d bytes",
                       NAME_MAX);
    }
    if (!t->is_gateway && t->save != NULL && !are_save_points(t->save)) {
        return err_set(info, ERR_INVALID,
                       "save must be pairs of seconds and changes, or \"\"");
    }
    /* Gateways have no data, and may share a volume. */
    if (volume_lock(&v, t->is_gateway) != 0) {
        return err_set(info, ERR_LOCKED,
                       "another process is starting or serving in %s: stop it, "
                       "or give each server its own dir",
                       t->dir);
    }
    open_port(t, &v); /* reading large files takes long too */
    int rc = volume_examine(&v, info);
    bool ignores = rc == 0 && ignored(&v)->state == SOURCE_NEW;
    if (rc == 0) {
        rc = t->is_gateway ? start_gateway(&v, info) : start_node(t, &v, info);
    }
    if (rc == 0 && ignores) {
        WARN("%s is ignored, as by Redis with appendonly %s",
             ignored(&v)->files, t->appendonly ? "yes" : "no");
    }
    loading_port_close(port);
    port = NULL;
    if (rc != 0) {
        return rc;
    }
    /* From now on, the server has writes that the files of Redis lack. */
    if (volume_has(v.returned) &&
        (file_unlink(v.returned) != 0 || file_sync_dir(v.dir) != 0)) {
        return err_set(info, ERR_IO, "cannot delete %s: %s", v.returned,
                       strerror(errno));
    }
    retire_files(&v, t->is_gateway);
    if (t->is_gateway) {
        v.names.is_retired = !volume_has(v.rdb.path);
        (void)volume_save_names(&v); /* it may have no writable volume */
    }
    volume_pass_lock(&v);
    return pass_options(t, &v, info);
}
