/* The state becomes the base of a snapshot chain, and an empty log continues
 * after it, as on a node that has just installed a snapshot. */
#include "cli/backup/restore/new_node.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "cli/output/clock.h"
#include "cli/verb/moment.h"
#include "node/command/origin.h"
#include "node/store/replies.h"
#include "node/snapshots/restore.h"
#include "node/store/source.h"
#include "raftlog/identity.h"
#include "util/mounts.h"

/* ---- snapshot ---- */

enum { BATCH_ITEMS = 256, BATCH_BYTES = 1024 * 1024 };

static int write_node_item(struct snapshot_writer *writer, struct store *store,
                           unsigned db, const struct store_item *item)
{
    (void)store;
    return restore_write_item(writer, db, item);
}

/* Only a view shows each element as the record that a snapshot has for it. */
static int write_items(struct snapshot_writer *writer, struct store *store,
                       new_node_item_cb write_item)
{
    struct store_item *items[BATCH_ITEMS];
    struct store_view *view = NULL;
    bool more = true;
    int rv;

    (void)store_reclaim(store, SIZE_MAX); /* elements of deleted collections */
    rv = store_view_open(store, false, &view);
    while (rv == 0 && more) {
        unsigned db = 0;
        size_t n = 0;

        more = store_view_next(view, &db, items, BATCH_ITEMS, BATCH_BYTES, &n);
        for (size_t i = 0; i < n; i++) {
            rv = rv == 0 ? write_item(writer, store, db, items[i]) : rv;
            store_item_unref(items[i]);
        }
    }
    store_view_close(view, false);
    return rv;
}

int new_node_write_base(const char *dir, const struct snapshot_meta *meta,
                        struct store *store, new_node_item_cb write_item,
                        struct snapshot_file *file, struct err_info *info)
{
    struct snapshot_writer *writer;
    int rv = snapshot_writer_new(dir, meta, &writer, info);
    if (rv != 0) {
        return rv;
    }
    snapshot_writer_spread(writer); /* the disk works during the compression */
    rv = write_items(writer, store, write_item);
    if (rv != 0) {
        snapshot_writer_abort(writer);
        return err_set(info, rv, "cannot write a snapshot in %s: %s", dir,
                       err_text(rv));
    }
    return snapshot_writer_finish(writer, file, info);
}

static int write_snapshots(const char *dir, const struct new_node *node,
                           struct state *s, struct err_info *info)
{
    struct snapshot_meta meta = {.to = s->index,
                                 .to_term = s->term,
                                 .clock_ms = s->clock_ms,
                                 .state_hash = store_hash(s->store),
                                 .has_elements =
                                     store_has_collections(s->store),
                                 .omits_replies = store_omits_replies(s->store),
                                 .configuration_index = s->index};
    struct snapshot_manifest old, next;
    void *configuration = NULL;
    int rv = cluster_configuration_encode(&node->member, 1, &configuration,
                                          &meta.configuration_size);
    if (rv != 0) {
        return err_set(info, rv, "cannot make a configuration: %s",
                       err_text(rv));
    }
    meta.configuration = configuration;
    memcpy(meta.cluster_id, node->cluster_id, sizeof meta.cluster_id);
    rv = snapshot_chain_open(dir, node->cluster_id, &old, info);
    if (rv == 0) {
        next = old;
        next.n_files = 1;
        next.configuration = configuration;
        next.configuration_size = meta.configuration_size;
        next.configuration_index = meta.configuration_index;
        rv = new_node_write_base(dir, &meta, s->store, write_node_item,
                                 &next.files[0], info);
        rv = rv == 0 ? snapshot_chain_adopt(dir, &old, &next, info) : rv;
    }
    free(configuration);
    return rv;
}

/* ---- log ---- */

enum { JOBS_MAX = 64 };

/* Blocking work is done at once, and reported when the log's function has
 * returned. */
struct log_owner {
    struct {
        void (*done)(void *arg);
        void *arg;
    } jobs[JOBS_MAX];
    unsigned n_jobs;
    struct err_info fatal;
};

static void log_work(void *ctx, void (*work)(void *arg),
                     void (*done)(void *arg), void *arg)
{
    struct log_owner *o = ctx;
    work(arg);
    if (o->n_jobs == JOBS_MAX) {
        abort(); /* an empty log needs a few */
    }
    o->jobs[o->n_jobs].done = done;
    o->jobs[o->n_jobs++].arg = arg;
}

static void run_jobs(struct log_owner *o)
{
    for (unsigned i = 0; i < o->n_jobs; i++) {
        o->jobs[i].done(o->jobs[i].arg);
    }
    o->n_jobs = 0;
}

static void log_progress(void *ctx)
{
    (void)ctx;
}

static void log_fatal(void *ctx, const struct err_info *info)
{
    struct log_owner *o = ctx;
    o->fatal = *info;
}

static uint64_t log_now_ms(void *ctx)
{
    (void)ctx;
    return (uint64_t)clock_now_ms();
}

int new_node_write_log(const char *dir, const struct new_node *node,
                       const struct state *s, struct err_info *info)
{
    struct log_owner owner = {.n_jobs = 0};
    struct raftlog_io io = {.ctx = &owner,
                            .work = log_work,
                            .progress = log_progress,
                            .fatal = log_fatal,
                            .now_ms = log_now_ms};
    struct raftlog_options options = {.node_id = node->member.id,
                                      .segment_bytes_min = 64 * 1024};
    struct raftlog_report report;
    struct raftlog *log;
    int rv;
    memcpy(options.cluster_id, node->cluster_id, sizeof options.cluster_id);
    rv = raftlog_open(dir, &options, &io, &log, &report, info);
    if (rv != 0) {
        run_jobs(&owner);
        return rv;
    }
    rv = raftlog_set_hard_state(log, s->term, 0);
    rv = rv == 0 ? raftlog_reset(log, s->index, s->term) : rv;
    run_jobs(&owner);
    raftlog_close(log); /* makes it durable */
    run_jobs(&owner);
    if (owner.fatal.code != 0) {
        *info = owner.fatal;
        return info->code;
    }
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot write the log in %s: %s", dir,
                             err_text(rv));
}

/* ---- identity ---- */

static int write_identity(const char *dir, const struct new_node *node,
                          struct err_info *info)
{
    struct identity *id = calloc(1, sizeof *id);
    struct cluster_member listed = node->member;
    int rv;
    if (id == NULL ||
        getentropy(id->instance_id, sizeof id->instance_id) != 0) {
        free(id);
        return err_set(info, ERR_NOMEM, "cannot make an identity");
    }
    id->node_id = node->member.id;
    memcpy(id->cluster_id, node->cluster_id, sizeof id->cluster_id);
    listed.id = member_number(listed.id);
    address_print_cluster(&listed, 1, id->membership, sizeof id->membership);
    id->history.name =
        node->name_hash != 0 ? node->name_hash : cluster_name_hash(node->name);
    id->history.restored_ms = node->restored_ms;
    id->history.flags = IDENTITY_RESTORED;
    id->history.n_founders = 1;
    id->history.founders[0] = id->node_id;
    rv = identity_write(dir, id, info);
    free(id);
    return rv;
}

/* The new node then refuses to start with less protection than the old one. */
static int write_protection(const char *dir, const char *text,
                            struct err_info *info)
{
    char path[FILE_PATH_MAX];
    int rv = file_path(path, dir, "protection");
    if (rv == 0 && text[0] != '\0') {
        rv = file_replace(path, text, strlen(text));
    }
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot write %s/protection: %s", dir,
                             err_text(rv));
}

/* Clients may have written to the old cluster after this state. So the new one
 * must not give up a finished move, which would open its source again. */
static int end_move(struct store *store)
{
    const struct bytes key = bytes_of(STORE_SOURCE_KEY);
    if (store_source(store) != STORE_SOURCE_OPEN) {
        return 0;
    }
    struct bytes old = store_item_value(store_get(store, STORE_SETTINGS, key));
    uint8_t *value = malloc(old.size);
    if (value == NULL) {
        return ERR_NOMEM;
    }
    memcpy(value, old.data, old.size);
    value[0] = STORE_SOURCE_DONE;
    int rv = store_set(store, STORE_SETTINGS, key,
                       (struct bytes){value, old.size}, STORE_STRING, 0);
    free(value);
    return rv;
}

/* ctx: the directory, which can have an empty log/; NULL in log/. */
static int is_used(void *ctx, const char *name)
{
    char log[FILE_PATH_MAX];
    if (ctx != NULL && strcmp(name, "log") == 0 &&
        file_path(log, ctx, name) == 0 && file_list(log, is_used, NULL) == 0) {
        return 0;
    }
    return strcmp(name, "lost+found") == 0 ? 0 : ERR_EXISTS;
}

int new_node_check_empty(const char *dir)
{
    return file_list(dir, is_used, (char *)dir);
}

int new_node_make_ids(struct new_node *node, struct err_info *info)
{
    uint32_t tag;
    if (getentropy(node->cluster_id, sizeof node->cluster_id) != 0 ||
        getentropy(&tag, sizeof tag) != 0) {
        return err_set(info, ERR_IO,
                       "cannot get random numbers from the kernel");
    }
    cluster_id_mark_restored(node->cluster_id);
    node->member.id = member_id_new(node->member.id, tag);
    node->restored_ms = moment_now_ms();
    return 0;
}

/* Let gateways recognize the successor of the cluster of s. Errors: ERR_NOMEM.
 */
static int record_origin(struct new_node *node, struct state *s)
{
    struct origin_record record = origin_record_get(s->store, s->cluster_id);
    if (cluster_id_is_restored(node->cluster_id)) {
        record.restored_ms = node->restored_ms;
        origin_record_to_id(record, node->cluster_id);
        return 0;
    }
    /* A snapshot of the first format cannot hold a token. */
    return store_has_collections(s->store)
               ? origin_record_set(s->store, s->cluster_id, node->restored_ms)
               : 0;
}

int new_node_write(const char *dir, const struct new_node *given,
                   struct state *s, struct err_info *info)
{
    struct new_node copy = *given, *node = &copy;
    char snapshots[FILE_PATH_MAX], log[FILE_PATH_MAX];
    int rv = mounts_check(dir, info);
    if (rv != 0) {
        return rv;
    }
    rv = file_make_dir_durable(dir);
    rv = rv == 0 && !node->has_other_files ? new_node_check_empty(dir) : rv;
    rv = rv == 0 ? file_path(snapshots, dir, "snapshots") : rv;
    /* With these two folders and no identity, a node refuses to start. */
    rv = rv == 0 ? file_path(log, dir, "log") : rv;
    rv = rv == 0 ? file_make_dir_durable(log) : rv;
    rv = rv == 0 ? file_make_dir_durable(snapshots) : rv;
    if (rv != 0) {
        return err_set(info, rv, "cannot use %s: %s", dir,
                       rv == ERR_EXISTS ? "it is not empty" : err_text(rv));
    }
    /* Clients may hold the revisions of writes that the source lacks. */
    if (store_revision(s->store) != 0 &&
        store_begin_revisions(s->store, node->restored_ms) != 0) {
        return err_set(info, ERR_NOMEM, "no memory for the state");
    }
    if (end_move(s->store) != 0 || record_origin(node, s) != 0) {
        return err_set(info, ERR_NOMEM, "no memory for the state");
    }
    rv = write_snapshots(snapshots, node, s, info);
    rv = rv == 0 ? new_node_write_log(dir, node, s, info) : rv;
    rv = rv == 0 ? write_protection(dir, s->protection, info) : rv;
    return rv == 0 ? write_identity(dir, node, info) : rv;
}
