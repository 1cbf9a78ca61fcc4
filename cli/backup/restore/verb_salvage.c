/* `concordctl salvage`: replaces the files of the first directory by the newest
 * state that all directories have together. That node then begins a new
 * cluster, as after a restore, because lost entries and votes may be known
 * elsewhere.
 *
 *   1. load the state; a refusal here has changed nothing
 *   2. create the folder IDENTITY_SALVAGE_FOLDER; unless the node was alone,
 *      write the position of the state to the file KEPT there; with --partial,
 *      create the file PARTIAL
 *   3. move the node's files to the folder, and create the file MOVED
 *   4. write the files of the new node
 *   5. rename the folder to damaged-N
 *
 * No node starts while the folder exists. After an interruption, the next call
 * finishes step 3 unless it finds MOVED. It then loads the state, with the
 * folder as its first directory, deletes what step 4 has left, and repeats that
 * step. The state must match KEPT, or a call with fewer directories could lose
 * writes. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/load/doubt.h"
#include "cli/backup/owner.h"
#include "cli/backup/restore/salvage.h"
#include "cli/backup/restore/salvage_library.h"
#include "cli/backup/utc.h"
#include "cli/output/json_write.h"
#include "cli/output/text.h"
#include "cli/verb/verb.h"
#include "raftlog/identity.h"
#include "util/mounts.h"
#include "util/number.h"
#include "util/old_files.h"
#include "util/tree.h"

enum {
    DIR_BYTES_MAX = FILE_PATH_MAX - 256,
    FOLDERS_MAX = 10000,
    KEPT_BYTES_MAX = 64
};

/* The other files, such as `protection` (node/daemon/protection.h), also apply
 * to the new node. Without `rdb`, that node does not overwrite an RDB file,
 * which may be the newer copy. `streams` is the snapshot of a program that
 * embeds the library; it would not fit the new log. */
static const char *const node_files[] = {
    "identity",  "hardstate.0", "hardstate.1", "log",     "members", "peers",
    "snapshots", "REBUILD",     "rdb",         "damaged", "streams"};
enum { N_NODE_FILES = sizeof node_files / sizeof *node_files };

struct job {
    const struct options *options;
    const char *dir; /* the first */
    struct salvage_request request;
    bool wants_rescue; /* an intact member is not the wanted result */
    struct file *locks[SALVAGE_DIRS_MAX];
    char folder[FILE_PATH_MAX]; /* of the old files */
    /* INTACT_MEMBER has other voters; REPEATED was salvaged before. */
    enum { SALVAGED, INTACT, INTACT_MEMBER, REPEATED } result;
    struct salvage salvage;
};

/* ---- files ---- */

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
        rv = salvage_has(j->folder, node_files[i]) ? ERR_EXISTS
                                                   : file_rename(from, to);
        rv = rv != 0 && !salvage_has(j->dir, node_files[i]) ? 0 : rv;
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
        int rv = salvage_has(j->dir, node_files[i])
                     ? tree_delete(path, TREE_ENTER_MOUNTS)
                     : 0;
        if (rv != 0) {
            return failed(j, rv, info);
        }
    }
    return 0;
}

/* Set out to the path of dir/damaged-N, and return whether that exists. */
static bool old_folder(const char *dir, unsigned n, char out[FILE_PATH_MAX])
{
    char name[32];
    (void)snprintf(name, sizeof name, "damaged-%u", n);
    (void)file_path(out, dir, name);
    return salvage_has(dir, name);
}

static int note_old_folder(void *last, const char *name)
{
    static const char prefix[] = "damaged-";
    uint64_t n;
    if (strncmp(name, prefix, strlen(prefix)) == 0 &&
        text_parse_count(name + strlen(prefix), 1, FOLDERS_MAX, &n) == 0) {
        *(unsigned *)last = (unsigned)number_max(*(unsigned *)last, n);
    }
    return 0;
}

/* Return a bound for N. The user may have removed any of the folders. */
static unsigned last_old_folder(const char *dir)
{
    unsigned last = 0;
    return file_list(dir, note_old_folder, &last) == 0 ? last : FOLDERS_MAX;
}

static int rename_folder(struct job *j, struct err_info *info)
{
    char to[FILE_PATH_MAX];
    unsigned n = 1;
    while (old_folder(j->dir, n, to) && n < FOLDERS_MAX) {
        n++;
    }
    int rv = file_rename(j->folder, to);
    memcpy(j->folder, to, sizeof to);
    return failed(j, rv == 0 ? file_sync_dir(j->dir) : rv, info);
}

/* ---- the file KEPT ---- */

static size_t format_kept(const struct state *s, char out[KEPT_BYTES_MAX])
{
    return (size_t)snprintf(out, KEPT_BYTES_MAX,
                            "index %" PRIu64 ", term %" PRIu64 "\n", s->index,
                            s->term);
}

static int write_kept(const struct job *j, struct err_info *info)
{
    char path[FILE_PATH_MAX], text[KEPT_BYTES_MAX];
    size_t size = format_kept(&j->salvage.state, text);
    int rv = file_make_dir_durable(j->folder);
    (void)file_path(path, j->folder, "KEPT");
    return failed(j, rv == 0 ? file_replace(path, text, size) : rv, info);
}

/* The repetition of an interrupted salvage keeps as much as that did. */
static int mark_partial(const struct job *j, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    int rv = file_make_dir_durable(j->folder);
    (void)file_path(path, j->folder, "PARTIAL");
    return failed(j, rv == 0 ? file_replace(path, "", 0) : rv, info);
}

static bool matches_kept(const struct job *j)
{
    char path[FILE_PATH_MAX], text[KEPT_BYTES_MAX];
    void *data = NULL;
    size_t size;
    (void)format_kept(&j->salvage.state, text);
    (void)file_path(path, j->folder, "KEPT");
    bool matches = file_read_all(path, sizeof text, &data, &size) == 0 &&
                   strcmp(data, text) == 0;
    free(data);
    return matches;
}

/* ---- the steps ---- */

static int write_node(struct job *j, struct err_info *info)
{
    const char *name = j->options->cluster_name;
    struct new_node node = {.member = j->salvage.member,
                            .name = name != NULL ? name : CLUSTER_NAME_DEFAULT,
                            .name_hash = j->salvage.name_hash,
                            .has_other_files = true};
    int rv = new_node_make_ids(&node, info);
    rv = rv == 0 ? doubt_mark_salvaged(node.cluster_id, &j->salvage.state, info)
                 : rv;
    rv = rv == 0 ? delete_new_files(j, info) : rv;
    if (rv == 0 && j->salvage.is_library) {
        return salvage_library_write(j->dir, &j->salvage.state, info);
    }
    return rv == 0 ? new_node_write(j->dir, &node, &j->salvage.state, info)
                   : rv;
}

static int replace_node(struct job *j, struct err_info *info)
{
    int rv = j->salvage.is_alone ? 0 : write_kept(j, info);
    rv = rv == 0 && j->request.is_partial ? mark_partial(j, info) : rv;
    rv = rv == 0 && !salvage_has(j->folder, "MOVED") ? move_old_files(j, info)
                                                     : rv;
    rv = rv == 0 ? write_node(j, info) : rv;
    if (rv == 0 && j->salvage.is_library) {
        rv = failed(j, salvage_loss_write(&j->salvage.state, j->folder), info);
    }
    return rv == 0 ? rename_folder(j, info) : rv;
}

static int resume(struct job *j, struct err_info *info)
{
    bool has_kept = salvage_has(j->folder, "KEPT");
    if (j->options->dry_run) {
        return err_set(info, ERR_BUSY,
                       "--dry-run cannot finish the interrupted salvage of %s",
                       j->dir);
    }
    int rv = salvage_has(j->folder, "MOVED") ? 0 : move_old_files(j, info);
    j->request.dirs[0] = j->folder;
    j->request.is_confirmed |= has_kept;
    j->request.is_partial |= salvage_has(j->folder, "PARTIAL");
    rv = rv == 0 ? salvage_load(&j->request, &j->salvage, info) : rv;
    if (has_kept && (rv == 0 || rv == ERR_CORRUPT) && !matches_kept(j)) {
        return err_set(info, ERR_CLUSTER,
                       "the interrupted salvage had other directories (name "
                       "the same ones, or delete %s/KEPT if they are lost)",
                       j->folder);
    }
    return rv == 0 ? replace_node(j, info) : rv;
}

/* Whether the first directory was salvaged from the cluster of another one. If
 * so, j->folder becomes the folder of its old files. */
static bool find_earlier(struct job *j)
{
    char folder[FILE_PATH_MAX];
    for (unsigned n = 1; j->request.n_dirs > 1 && n <= FOLDERS_MAX; n++) {
        (void)old_folder(j->dir, n, folder);
        for (unsigned i = 1;
             i < j->request.n_dirs && salvage_has(folder, "KEPT"); i++) {
            if (salvage_is_same_cluster(folder, j->request.dirs[i]) &&
                !salvage_is_same_cluster(folder, j->dir)) {
                memcpy(j->folder, folder, sizeof folder);
                return true;
            }
        }
    }
    return false;
}

/* The new node may have acknowledged writes, so it is never replaced. */
static int repeat(struct job *j, struct err_info *info)
{
    j->result = REPEATED;
    j->request.dirs[0] = j->folder;
    j->request.is_confirmed = true;
    int rv = salvage_load(&j->request, &j->salvage, info);
    if (rv == 0 && !matches_kept(j)) {
        return err_set(info, ERR_CLUSTER,
                       "%s was salvaged before, with another result; to give "
                       "up that node and its new writes, name another "
                       "directory first, and %s among the others",
                       j->dir, j->folder);
    }
    return rv;
}

static int run(struct job *j, struct err_info *info)
{
    bool is_alone = false;
    if (salvage_has(j->dir, IDENTITY_SALVAGE_FOLDER)) {
        return resume(j, info);
    }
    if (find_earlier(j)) {
        return repeat(j, info);
    }
    int rv = j->request.n_dirs == 1 ? salvage_check(j->dir, &is_alone, info)
                                    : ERR_CORRUPT;
    if (rv == 0 && (is_alone || !j->wants_rescue)) {
        j->result = is_alone ? INTACT : INTACT_MEMBER;
        return 0;
    }
    if (rv == 0 || rv == ERR_CORRUPT) {
        rv = salvage_load(&j->request, &j->salvage, info);
    }
    return rv == 0 && !j->options->dry_run ? replace_node(j, info) : rv;
}

/* ---- the report ---- */

static uint64_t count_keys(const struct salvage *v)
{
    return v->is_library ? salvage_library_count(&v->state)
                         : store_count(v->state.store);
}

static void print_json(const struct job *j)
{
    const struct state *s = &j->salvage.state;
    const struct salvage *v = &j->salvage;
    struct json_writer w = json_writer(stdout);
    json_open(&w, NULL, '{');
    json_bool(&w, "damaged", j->result == SALVAGED);
    if (j->result == SALVAGED) {
        json_uint(&w, "keys", count_keys(v));
        json_uint(&w, "index", s->index);
        json_uint(&w, "clock_ms", s->clock_ms);
        json_uint(&w, "lost_entries",
                  v->last_index > s->index ? v->last_index - s->index : 0);
        json_bool(&w, "lost_end", v->lacks_end || v->may_be_partial);
        json_bool(&w, "majority_missing", v->lacks_majority);
        json_bool(&w, "unproven", v->is_unproven);
        if (j->request.is_partial) {
            json_uint(&w, "lost_ranges", v->loss.n_gaps);
            json_uint(&w, "doubtful_keys", salvage_loss_count_doubtful(s));
        }
        if (!j->options->dry_run) {
            json_text(&w, "folder", j->folder);
        }
    }
    json_close(&w, '}');
}

static void print_state(const struct job *j)
{
    const struct state *s = &j->salvage.state;
    const struct salvage *v = &j->salvage;
    char time[UTC_TEXT_MAX];
    printf("kept %" PRIu64 " keys: the state at index %" PRIu64 "%s%s\n",
           count_keys(v), s->index, v->is_library ? "" : ", last write ",
           v->is_library ? "" : utc_format(time, s->clock_ms));
    if (v->last_index > s->index) {
        printf("lost: all later writes, at least the entries %" PRIu64
               " to %" PRIu64 "%s%s\n",
               s->index + 1, v->last_index,
               v->last_clock_ms > s->clock_ms ? ", until " : "",
               v->last_clock_ms > s->clock_ms
                   ? utc_format(time, v->last_clock_ms)
                   : "");
    } else if (v->lacks_end) {
        printf("lost: all later writes; the end of the log is missing\n");
    } else if (v->may_be_partial) {
        printf("lost: any later writes; without its identity, this may be an "
               "incomplete copy\n");
    } else if (v->lacks_majority) {
        printf("lost: any later writes, because most voters have no directory "
               "or have lost the end of their log\n");
    } else if (v->loss.n_gaps == 0) {
        printf("lost: nothing, unless the end of the log was damaged; no file "
               "shows a later write\n");
    }
    if (j->request.is_partial) {
        salvage_loss_print(&v->loss, s);
    } else if (v->has_more) {
        printf("to keep the intact keys after the damage too, salvage %s with "
               "--partial\n",
               j->options->dry_run ? "it" : "a copy of the old files");
    }
    if (v->is_unproven) {
        printf("the damage hides a change of the leader, so the last kept "
               "writes may never have been acknowledged\n");
    }
}

/* The keys that an earlier salvage has listed may still be in the store. */
static void print_doubts(const char *dir)
{
    char folder[FILE_PATH_MAX];
    for (unsigned n = 1, last = last_old_folder(dir); n <= last; n++) {
        if (old_folder(dir, n, folder) &&
            !file_is_missing(folder, SALVAGE_LOSS_FILE)) {
            printf("%s/" SALVAGE_LOSS_FILE " lists doubtful keys; check or "
                   "delete those keys before you delete that file\n",
                   folder);
        }
    }
}

static void print_text(const struct job *j)
{
    const struct salvage *v = &j->salvage;
    if (j->result != SALVAGED) {
        printf("%s %s; nothing was changed\n", j->dir,
               j->result == REPEATED ? "is already salvaged"
                                     : "is not damaged");
        if (j->result == INTACT_MEMBER) {
            printf("if the other nodes will never return, add --majority-lost "
                   "to continue without them\n");
        }
        print_doubts(j->dir);
        return;
    }
    print_state(j);
    print_doubts(j->dir);
    if (j->options->dry_run) {
        printf("this was a dry run; nothing was changed\n");
        return;
    }
    printf("the old files are in %s; delete it when you no longer need them\n",
           j->folder);
    if (v->is_library) {
        if (salvage_has(j->folder, "streams/MANIFEST")) {
            printf("the program's snapshot is among them: snapshot_load finds "
                   "none, and wal_recover gives all kept keys\n");
        }
        printf("start the program as usual\n");
        return;
    }
    if (!v->is_alone) {
        printf("node %" PRIu64 " is the only member of a new cluster; add the "
               "others again, with empty directories\n",
               v->member.id);
    } else if (v->n_others > 0) {
        if (v->last_index > v->state.index || v->lacks_end) {
            printf("a learner may have the lost writes: to continue on it "
                   "instead, stop it, and salvage its directory together with "
                   "%s\n",
                   j->folder);
        }
        printf("add the learners again, with empty directories\n");
    }
    printf("start the node as usual; its backup needs --any-cluster\n");
}

/* Set out to the folder of the old files, or to a pattern for several. Returns
 * whether there is any. */
static bool name_old_folders(const char *dir, char out[FILE_PATH_MAX])
{
    char folder[FILE_PATH_MAX];
    unsigned n_found = 0;
    for (unsigned n = 1, last = last_old_folder(dir); n <= last; n++) {
        if (old_folder(dir, n, folder)) {
            n_found++;
            memcpy(out, folder, sizeof folder);
        }
    }
    if (n_found > 1) {
        (void)file_path(out, dir, "damaged-*");
    }
    return n_found > 0;
}

/* Returns an exit code. Only the new snapshot shows how much space the data
 * need. A repetition finds them intact, and must not hide the lack. */
static int check_space(const struct job *j)
{
    char folders[FILE_PATH_MAX];
    struct err_info why;
    if (j->options->dry_run || !name_old_folders(j->dir, folders)) {
        return EXIT_CODE_OK;
    }
    enum old_files_space space = old_files_check_space(j->dir, 0, &why);
    bool stops = space == OLD_FILES_STOP_WRITES;
    bool fails = stops && !j->options->allow_full_disk;
    /* The library too needs 2.5 times its data, but no more is advised. */
    bool is_library = salvage_library_owns_dir(j->dir);
    if (is_library ? !stops : space == OLD_FILES_FIT) {
        return EXIT_CODE_OK;
    }
    return verb_fail(fails ? EXIT_CODE_REFUSED : EXIT_CODE_OK,
                     "%s %s; enlarge the volume, or move %s to another one",
                     fails ? "the data are salvaged, but" : "warning:",
                     is_library ? "the program lacks disk space, and its "
                                  "appends can fail"
                                : why.message,
                     folders);
}

/* What to do after the error rv. */
static const char *remedy(const char *dir, int rv)
{
    if (!salvage_has(dir, IDENTITY_SALVAGE_FOLDER)) {
        return "nothing was changed";
    }
    return rv == ERR_NOSPACE ? "free space or move the directory to a larger "
                               "volume, and run the command again"
                             : "remove that cause, and run the command again";
}

/* ---- the arguments ---- */

static bool is_node(const char *dir)
{
    return salvage_has(dir, "identity") || salvage_has(dir, "hardstate.0") ||
           salvage_has(dir, "hardstate.1") || salvage_has(dir, "members") ||
           salvage_has(dir, IDENTITY_SALVAGE_FOLDER);
}

/* Returns an exit code. The new disk of a lost node may be among the others. */
static int take_dirs(struct job *j, const struct invocation *in)
{
    struct stat found[SALVAGE_DIRS_MAX];
    if (in->n_args > SALVAGE_DIRS_MAX) {
        return verb_fail(EXIT_CODE_USAGE, "name at most %d directories",
                         SALVAGE_DIRS_MAX);
    }
    for (int i = 0; i < in->n_args; i++) {
        const char *dir = in->args[i];
        if (strlen(dir) > DIR_BYTES_MAX ||
            !(is_node(dir) || (i > 0 && new_node_check_empty(dir) == 0))) {
            return verb_fail(EXIT_CODE_NOT_FOUND,
                             "%.300s is not the data directory of a node", dir);
        }
        if (stat(dir, &found[i]) != 0) {
            return verb_fail(EXIT_CODE_REFUSED, "cannot read %s: %s", dir,
                             strerror(errno));
        }
        for (int k = 0; k < i; k++) {
            if (found[k].st_dev == found[i].st_dev &&
                found[k].st_ino == found[i].st_ino) {
                return verb_fail(EXIT_CODE_USAGE, "%s is named twice", dir);
            }
        }
        if (i > 0 && salvage_has(dir, IDENTITY_SALVAGE_FOLDER)) {
            return verb_fail(EXIT_CODE_REFUSED,
                             "the salvage of %s was interrupted; name it first",
                             dir);
        }
        if (i == 0 || !salvage_is_empty(dir)) {
            j->request.dirs[j->request.n_dirs++] = dir;
        }
    }
    return EXIT_CODE_OK;
}

/* The other directories get no new file, and may be mounted read-only. */
static int lock_dirs(struct job *j, struct err_info *info)
{
    for (unsigned i = 0; i < j->request.n_dirs; i++) {
        const char *dir = j->request.dirs[i];
        int rv = i == 0 || salvage_has(dir, "LOCK")
                     ? identity_lock(dir, &j->locks[i], info)
                     : 0;
        if (rv == ERR_LOCKED) {
            return err_set(info, rv, "%s is in use: stop its node first", dir);
        }
        if (rv != 0 && (i == 0 || rv != ERR_READONLY)) {
            return rv;
        }
    }
    return 0;
}

int verb_salvage(const struct invocation *in)
{
    struct job j = {.options = &in->options,
                    .dir = in->args[0],
                    .wants_rescue = in->n_args > 1 || in->options.majority_lost,
                    .request = {.is_confirmed = in->options.majority_lost,
                                .is_quiet = in->options.quiet,
                                .is_partial = in->options.partial}};
    struct err_info info = {0, ""};
    int code = take_dirs(&j, in);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    (void)file_path(j.folder, j.dir, IDENTITY_SALVAGE_FOLDER);
    owner_adopt(j.dir);
    int rv = lock_dirs(&j, &info);
    rv = rv == 0 ? mounts_check(j.dir, &info) : rv;
    rv = rv == 0 ? run(&j, &info) : rv;
    if (rv != 0) {
        code = verb_fail(EXIT_CODE_REFUSED, "%s; %s", info.message,
                         remedy(j.dir, rv));
    } else if (verb_wants_json(in)) {
        print_json(&j);
    } else {
        print_text(&j);
    }
    code = code == EXIT_CODE_OK ? check_space(&j) : code;
    state_close(&j.salvage.state);
    for (unsigned i = 0; i < j.request.n_dirs; i++) {
        file_close(j.locks[i]);
    }
    return verb_finish(code);
}
