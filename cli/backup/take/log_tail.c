/* Turns the end of a node's log into a snapshot file; see log_tail.h. */
#include "cli/backup/take/log_tail.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/load/replay.h"
#include "cli/output/clock.h"
#include "node/store/replies.h"
#include "node/snapshots/restore.h"

enum { SLICE_ITEMS = 256 };

/* ---- applying ---- */

static int set_configuration(struct snapshot_manifest *chain, uint64_t index,
                             const struct raftlog_entry *e,
                             struct err_info *info)
{
    void *copy = malloc((size_t)e->size + 1);
    if (copy == NULL) {
        return err_set(info, ERR_NOMEM, "no memory for a configuration");
    }
    memcpy(copy, e->data, e->size);
    free(chain->configuration);
    chain->configuration = copy;
    chain->configuration_size = e->size;
    chain->configuration_index = index;
    return 0;
}

/* Take the entry with this index from the reply. If the entry comes in pieces,
 * read them all into `whole`. */
static int take_entry(struct source *source, struct source_log *log,
                      uint64_t index, struct buffer *whole,
                      struct raftlog_entry *e, struct err_info *info)
{
    struct bytes piece;
    int rv = source_take_entry(source, log, e, &piece, info);
    if (rv != 0 || piece.size == e->size) {
        return rv;
    }
    buffer_clear(whole);
    if (buffer_reserve(whole, e->size) == NULL) {
        return err_set(info, ERR_NOMEM, "no memory for entry %" PRIu64, index);
    }
    for (buffer_append(whole, piece.data, piece.size);
         buffer_size(whole) < e->size;
         buffer_append(whole, piece.data, piece.size)) {
        rv = source_read_piece(source, index, e, buffer_size(whole), log,
                               &piece, info);
        if (rv != 0) {
            return rv;
        }
    }
    e->data = buffer_data(whole);
    return 0;
}

/* Apply the entries of one reply, up to the index `last`. The reply must have
 * at least one entry. */
static int apply_entries(struct source *source, struct source_log *log,
                         uint64_t last, struct state *s,
                         struct snapshot_manifest *chain, uint64_t *received,
                         struct err_info *info)
{
    struct raftlog_entry e;
    struct buffer reply, whole;
    int rv;
    buffer_init(&reply);
    buffer_init(&whole);
    do {
        rv = take_entry(source, log, s->index + 1, &whole, &e, info);
        rv = rv == 0 ? replay_entry(s, &e, STATE_NO_LIMIT, &reply, info) : rv;
        *received += rv == 0 ? e.size : 0;
        if (rv == 0 && e.kind == REPLAY_CONFIGURATION) {
            rv = set_configuration(chain, s->index, &e, info);
        }
    } while (rv == 0 && s->index < last && byte_left(&log->entries) > 0);
    buffer_close(&reply);
    buffer_close(&whole);
    return rv;
}

static int apply_log(struct source *source, const struct backup_log_head *to,
                     struct state *s, struct snapshot_manifest *chain,
                     uint64_t *received, struct err_info *info)
{
    struct checksum128 hash;
    while (s->index < to->index) {
        struct source_log log;
        int rv = clock_interrupted()
                     ? err_set(info, ERR_STOPPED, "interrupted")
                     : source_read_log(source, s->index + 1, &log, info);
        if (rv != 0) {
            return rv;
        }
        rv = apply_entries(source, &log, to->index, s, chain, received, info);
        freeReplyObject(log.reply);
        if (rv != 0) {
            return rv;
        }
    }
    hash = store_hash(s->store);
    return memcmp(&hash, &to->state_hash, sizeof hash) == 0
               ? 0
               : err_set(info, ERR_CORRUPT,
                         "the log gives another state at index %" PRIu64
                         " than the node has",
                         to->index);
}

/* ---- writing ---- */

/* Write all items of the view. Returns false if memory has run out;
 * snapshot_writer_finish reports any other error. */
static bool write_view(struct store_view *view, struct snapshot_writer *writer)
{
    struct store_item *items[SLICE_ITEMS];
    bool more = true, has_memory = true;
    while (more) {
        unsigned db = 0;
        size_t n = 0;
        more = store_view_next(view, &db, items, SLICE_ITEMS, SIZE_MAX, &n);
        for (size_t i = 0; i < n; i++) {
            has_memory &= restore_write_item(writer, db, items[i]) != ERR_NOMEM;
            store_item_unref(items[i]);
        }
    }
    return has_memory;
}

/* Write the state as a delta after the index `from`, or as a base if `from` is
 * 0. */
static int write_file(const char *dir, const struct state *s, uint64_t from,
                      struct snapshot_manifest *chain, struct err_info *info)
{
    struct snapshot_meta meta = {
        .from = from,
        .to = s->index,
        .to_term = s->term,
        .clock_ms = s->clock_ms,
        .state_hash = store_hash(s->store),
        .has_elements = store_has_collections(s->store),
        .omits_replies = store_omits_replies(s->store),
        .configuration_index = chain->configuration_index,
        .configuration = chain->configuration,
        .configuration_size = chain->configuration_size};
    struct snapshot_writer *writer;
    struct store_view *view;
    int rv = store_view_open(s->store, from != 0, &view);
    if (rv != 0) {
        return err_set(info, rv, "cannot read the state: %s", err_text(rv));
    }
    memcpy(meta.cluster_id, chain->cluster_id, sizeof meta.cluster_id);
    rv = snapshot_writer_new(dir, &meta, &writer, info);
    if (rv == 0 && !write_view(view, writer)) {
        snapshot_writer_abort(writer);
        rv = err_set(info, ERR_NOMEM, "no memory to write the state");
    } else if (rv == 0) {
        chain->n_files = from == 0 ? 1 : chain->n_files + 1;
        rv = snapshot_writer_finish(writer, &chain->files[chain->n_files - 1],
                                    info);
    }
    store_view_close(view, false);
    return rv;
}

int log_tail_append(struct source *source, const struct backup_log_head *to,
                    const char *dir, bool may_replace,
                    struct snapshot_manifest *chain, uint64_t *received,
                    struct err_info *info)
{
    struct snapshot_meta meta = {.to = 0};
    struct state s = {.store = NULL};
    int rv = restore_chain(dir, chain, &s.store, &meta, info);
    s.index = meta.to;
    s.term = meta.to_term;
    s.clock_ms = meta.clock_ms;
    rv = rv == 0 ? apply_log(source, to, &s, chain, received, info) : rv;
    if (rv == 0 && s.index > meta.to) {
        bool is_delta =
            chain->n_files < SNAPSHOT_FILES_MAX && store_knows_changes(s.store);
        rv = is_delta || may_replace
                 ? write_file(dir, &s, is_delta ? meta.to : 0, chain, info)
                 : ERR_GAP;
    }
    state_close(&s);
    return rv;
}
