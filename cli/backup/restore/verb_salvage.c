/* `concordctl salvage`: replaces the damaged files of the only voter by the
 * newest state that they have. The node then begins a new cluster, as after a
 * restore, because its lost entries and votes may be known elsewhere.
 *
 *   1. load the state; a refusal here has changed nothing
 *   2. move the node's files to the folder IDENTITY_SALVAGE_FOLDER
 *   3. create the file MOVED there
 *   4. write the files of the new node
 *   5. rename the folder to damaged-N
 *
 * No node starts while the folder exists. After an interruption, the next call
 * finishes step 2 unless it finds MOVED. It then loads the state from the
 * folder, deletes what step 4 has left, and repeats that step. */
#include <inttypes.h>
#include <string.h>

#include "cli/backup/owner.h"
#include "cli/backup/restore/salvage.h"
#include "cli/backup/utc.h"
#include "cli/output/json_write.h"
#include "cli/verb/verb.h"
#include "raftlog/identity.h"
#include "util/tree.h"

enum { DIR_BYTES_MAX = FILE_PATH_MAX - 256 };

/* The other files, such as `protection` (node/daemon/protection.h), also apply
 * to the new node. Without `rdb`, that node does not overwrite an RDB file,
 * which may be the newer copy. */
static const char *const node_files[] = {
    "identity", "hardstate.0", "hardstate.1", "log", "members",
    "peers",    "snapshots",   "REBUILD",     "rdb"};
enum { N_NODE_FILES = sizeof node_files / sizeof *node_files };

struct job {
    const char *dir;
    char folder[FILE_PATH_MAX]; /* of the old files */
    bool is_damaged;
    struct salvage salvage;
};

/* ---- files ---- */

/* A name that cannot be examined counts, so that its use reports the cause. */
static bool has(const char *dir, const char *name)
{
    char path[FILE_PATH_MAX];
    bool exists = true;
    (void)file_path(path, dir, name);
    (void)file_exists(path, &exists);
    return exists;
}

static int failed(const struct job *j, int rv, struct err_info *info)
{
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot change %s: %s", j->dir,
                             err_text(rv));
}

static int move_old_files(const struct job *j, struct err_info *info)
{
    char from[FILE_PATH_MAX], to[FILE_PATH_MAX];
    int rv = file_make_dir_durable(j->folder);
    for (size_t i = 0; rv == 0 && i < N_NODE_FILES; i++) {
        (void)file_path(from, j->dir, node_files[i]);
        (void)file_path(to, j->folder, node_files[i]);
        rv = has(j->folder, node_files[i]) ? ERR_EXISTS : file_rename(from, to);
        rv = rv != 0 && !has(j->dir, node_files[i]) ? 0 : rv;
    }
    rv = rv == 0 ? file_sync_dir(j->folder) : rv;
    rv = rv == 0 ? file_sync_dir(j->dir) : rv;
    (void)file_path(to, j->folder, "MOVED");
    return failed(j, rv == 0 ? file_replace(to, "", 0) : rv, info);
}

static int delete_new_files(const struct job *j, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    for (size_t i = 0; i < N_NODE_FILES; i++) {
        (void)file_path(path, j->dir, node_files[i]);
        int rv = has(j->dir, node_files[i])
                     ? tree_delete(path, TREE_ENTER_MOUNTS)
                     : 0;
        if (rv != 0) {
            return failed(j, rv, info);
        }
    }
    return 0;
}

static int rename_folder(struct job *j, struct err_info *info)
{
    enum { FOLDERS_MAX = 10000 };
    char name[32], to[FILE_PATH_MAX];
    unsigned n = 0;
    int rv;
    do {
        (void)snprintf(name, sizeof name, "damaged-%u", ++n);
    } while (n < FOLDERS_MAX && has(j->dir, name));
    (void)file_path(to, j->dir, name);
    rv = file_rename(j->folder, to);
    memcpy(j->folder, to, sizeof to);
    return failed(j, rv == 0 ? file_sync_dir(j->dir) : rv, info);
}

/* ---- the steps ---- */

static int write_node(struct job *j, const char *name, struct err_info *info)
{
    struct new_node node = {.member = j->salvage.member,
                            .name = name != NULL ? name : CLUSTER_NAME_DEFAULT,
                            .name_hash = j->salvage.name_hash,
                            .has_other_files = true};
    int rv = new_node_make_ids(&node, info);
    rv = rv == 0 ? delete_new_files(j, info) : rv;
    return rv == 0 ? new_node_write(j->dir, &node, &j->salvage.state, info)
                   : rv;
}

static int run(struct job *j, const char *name, struct err_info *info)
{
    bool resumes = has(j->dir, IDENTITY_SALVAGE_FOLDER);
    const char *source = resumes ? j->folder : j->dir;
    int rv = resumes ? ERR_CORRUPT : salvage_check(j->dir, info);
    if (rv != ERR_CORRUPT) {
        return rv;
    }
    j->is_damaged = true;
    rv = resumes && !has(j->folder, "MOVED") ? move_old_files(j, info) : 0;
    rv = rv == 0 ? salvage_load(source, &j->salvage, info) : rv;
    rv = rv == 0 && !resumes ? move_old_files(j, info) : rv;
    rv = rv == 0 ? write_node(j, name, info) : rv;
    return rv == 0 ? rename_folder(j, info) : rv;
}

/* ---- the report ---- */

static void print_json(const struct job *j)
{
    const struct state *s = &j->salvage.state;
    const struct replay_reach *reach = &j->salvage.reach;
    struct json_writer w = json_writer(stdout);
    json_open(&w, NULL, '{');
    json_bool(&w, "damaged", j->is_damaged);
    if (j->is_damaged) {
        json_uint(&w, "keys", store_count(s->store));
        json_uint(&w, "index", s->index);
        json_uint(&w, "clock_ms", s->clock_ms);
        json_uint(&w, "lost_entries",
                  reach->index > s->index ? reach->index - s->index : 0);
        json_text(&w, "folder", j->folder);
    }
    json_close(&w, '}');
}

static void print_text(const struct job *j)
{
    const struct state *s = &j->salvage.state;
    const struct replay_reach *reach = &j->salvage.reach;
    char time[UTC_TEXT_MAX];
    printf("kept %" PRIu64 " keys: the state at index %" PRIu64
           ", last write %s\n",
           store_count(s->store), s->index, utc_format(time, s->clock_ms));
    if (reach->index > s->index) {
        printf("lost: all later writes, at least the entries %" PRIu64
               " to %" PRIu64 "%s%s\n",
               s->index + 1, reach->index,
               reach->clock_ms > s->clock_ms ? ", until " : "",
               reach->clock_ms > s->clock_ms ? utc_format(time, reach->clock_ms)
                                             : "");
    } else {
        printf("lost: nothing, unless the end of the log was damaged; no file "
               "shows a later write\n");
    }
    printf("the old files are in %s; delete it when you no longer need them\n",
           j->folder);
    if (j->salvage.n_others > 0) {
        printf("add the learners again, with empty directories\n");
    }
    printf("start the node as usual; give 'concordctl backup' a new "
           "directory\n");
}

int verb_salvage(const struct invocation *in)
{
    struct job j = {.dir = in->args[0]};
    struct err_info info = {0, ""};
    struct file *lock = NULL;
    int rv, code = EXIT_CODE_OK;
    if (strlen(j.dir) > DIR_BYTES_MAX ||
        !(has(j.dir, "identity") || has(j.dir, "hardstate.0") ||
          has(j.dir, IDENTITY_SALVAGE_FOLDER))) {
        return verb_fail(EXIT_CODE_NOT_FOUND,
                         "%.300s is not the data directory of a node", j.dir);
    }
    (void)file_path(j.folder, j.dir, IDENTITY_SALVAGE_FOLDER);
    owner_adopt(j.dir);
    rv = identity_lock(j.dir, &lock, &info);
    if (rv == ERR_LOCKED) {
        err_set(&info, rv, "%s is in use: stop its node first", j.dir);
    }
    rv = rv == 0 ? run(&j, in->options.cluster_name, &info) : rv;
    if (rv != 0) {
        code = verb_fail(EXIT_CODE_REFUSED, "%s; %s", info.message,
                         has(j.dir, IDENTITY_SALVAGE_FOLDER)
                             ? "remove that cause, and run the command again"
                             : "nothing was changed");
    } else if (verb_wants_json(in)) {
        print_json(&j);
    } else if (j.is_damaged) {
        print_text(&j);
    } else {
        printf("%s is not damaged; nothing was changed\n", j.dir);
    }
    state_close(&j.salvage.state);
    file_close(lock);
    return verb_finish(code);
}
