/* Takes a snapshot while the node runs: a delta since the last one, or a base
 * if there is none or the store does not know what has changed.
 *
 * The store is frozen at the applied index (O(1)). Then the loop collects a
 * slice of items (references, no copies) and a pool thread writes it, in turn,
 * so the loop stalls for one slice at a time. A loop that is busy applying
 * entries has few iterations, and collects larger slices. The memory needed is
 * one slice and what writes replace while the snapshot is taken. When the file
 * is complete the pool thread makes it the chain; only then is Raft informed
 * and the log released. pace.h decides on the pauses between slices.
 *
 * Failure cases:
 *   I/O error, disk full     the file is removed, the chain stays; retried
 *   a snapshot is fetched    it is installed only after this one has ended
 *   the node stops           the partial file is removed at the next start */
#include "node/snapshots/private.h"

#include <stdlib.h>
#include <string.h>

#include "node/snapshots/pace.h"
#include "node/store/replies.h"
#include "util/block.h"
#include "util/number.h"

enum {
    SLICE_ITEMS = 256, /* about 0.2 ms of the loop */
    SLICE_BYTES = 512 * 1024,
    SLICE_WORK_US = 2000, /* applying for this long adds one such slice */
    SLICES_MAX = 8
};

struct snapshotter {
    struct snapshots *owner; /* NULL: aborted, the job's done frees */
    struct store_view *view;
    struct snapshot_writer *writer;
    struct snapshot_meta meta;
    void *configuration; /* block that meta.configuration points to */
    char *dir;
    struct snapshot_manifest previous;
    struct snapshot_manifest next;
    struct store_item *items[SLICES_MAX * SLICE_ITEMS];
    unsigned db; /* of the items */
    size_t n_items;
    uint64_t started_ms, started_us;
    struct pace pace;
    uint64_t slice_us;    /* of collecting the last slice */
    uint64_t work_us;     /* replay.total_us at the last slice */
    uint64_t log_written; /* of the log at the start */
    uint64_t raw_bytes;   /* keys and values collected so far */
    uint64_t live_bytes;  /* the same as records, without the deleted keys */
    bool requested;       /* by an operator */
    bool working;         /* a pool thread has it */
    /* The records of the complete file, before compression. */
    uint64_t file_raw_bytes;
    /* For its pace, or before the end, while a peer fetches the chain that this
     * one replaces. The tick continues. */
    bool paused;
    bool finishing;
    int status;
    struct err_info info;
};

static void snapshotter_free(struct snapshotter *t)
{
    for (size_t i = 0; i < t->n_items; i++) {
        store_item_unref(t->items[i]);
    }
    store_view_close(t->view, false);
    snapshot_writer_abort(t->writer);
    snapshot_manifest_clear(&t->previous);
    snapshot_manifest_clear(&t->next);
    block_unref(t->configuration);
    free(t->dir);
    free(t);
}

/* ---- pool thread ---- */

static void write_slice(struct snapshotter *t)
{
    for (size_t i = 0; i < t->n_items; i++) {
        if (t->status == 0) {
            t->status = restore_write_item(t->writer, t->db, t->items[i]);
            if (t->status != 0) {
                err_set(&t->info, t->status, "cannot write a snapshot: %s",
                        err_text(t->status));
            }
        }
        store_item_unref(t->items[i]);
    }
    t->n_items = 0;
}

/* The new file continues the chain, or a base is all of it. */
static int make_next(struct snapshotter *t, const struct snapshot_file *file)
{
    const struct snapshot_meta *meta = &t->meta;
    void *configuration = malloc(meta->configuration_size);
    if (configuration == NULL) {
        return err_set(&t->info, ERR_NOMEM, "no memory for a manifest");
    }
    memcpy(configuration, meta->configuration, meta->configuration_size);
    t->next = t->previous;
    t->next.configuration = configuration;
    t->next.configuration_size = meta->configuration_size;
    t->next.configuration_index = meta->configuration_index;
    if (meta->from == 0) {
        t->next.n_files = 0;
    }
    t->next.files[t->next.n_files++] = *file;
    return 0;
}

static void finish(struct snapshotter *t)
{
    struct snapshot_writer *writer = t->writer;
    struct snapshot_file file;
    t->writer = NULL;
    t->file_raw_bytes = snapshot_writer_raw_bytes(writer);
    t->status = snapshot_writer_finish(writer, &file, &t->info);
    if (t->status == 0) {
        t->status = make_next(t, &file);
    }
    if (t->status == 0) {
        t->status =
            snapshots_adopt_once(t->dir, &t->previous, &t->next, &t->info);
    }
}

static void step(void *arg)
{
    struct snapshotter *t = arg;
    if (t->writer == NULL && t->status == 0) {
        t->status = snapshot_writer_new(t->dir, &t->meta, &t->writer, &t->info);
        if (t->status == 0) {
            snapshot_writer_spread(t->writer);
        }
    }
    write_slice(t);
    if (t->finishing && t->status == 0) {
        finish(t);
    }
}

static void work(void *arg)
{
    pace_run(&((struct snapshotter *)arg)->pace, step, arg);
}

/* ---- loop ---- */

static void done(void *arg);

static bool must_pause(struct snapshotter *t)
{
    const struct snapshots *s = t->owner;
    if (snapshots_is_receiving(s) || heal_is_urgent(s)) {
        return false; /* an installation or a healing waits for it */
    }
    if (t->finishing) {
        return t->meta.from == 0 && !t->requested && compaction_must_wait(s);
    }
    return !pace_allows(&t->pace, s, t->raw_bytes) && !s->replay.is_stopping &&
           !snapshots_view(s).is_urgent;
}

/* Pass the slice to the pool, or let it finish. */
static void work_start(struct snapshotter *t)
{
    struct snapshots *s = t->owner;
    t->working = true;
    s->io.work(s->io.ctx, work, done, t);
}

static void next_slice(struct snapshotter *t)
{
    struct snapshots *s = t->owner;
    uint64_t start = node_io_now_us(&s->io);
    uint64_t n_more = (s->replay.total_us - t->work_us) / SLICE_WORK_US;
    size_t n = n_more < SLICES_MAX ? (size_t)n_more + 1 : SLICES_MAX;
    t->paused = snapshots_view(s).is_in_trial;
    if (t->paused) {
        return;
    }
    t->work_us = s->replay.total_us;
    t->finishing = !store_view_next(t->view, &t->db, t->items, n * SLICE_ITEMS,
                                    n * SLICE_BYTES, &t->n_items);
    for (size_t i = 0; i < t->n_items; i++) {
        const struct store_item *item = t->items[i];
        uint64_t size = store_item_key(item).size + store_item_value(item).size;
        t->raw_bytes += size;
        if (store_item_type(item) != STORE_DELETED) {
            t->live_bytes += size + SNAPSHOT_RECORD_OVERHEAD;
        }
    }
    t->slice_us = node_io_now_us(&s->io) - start;
    s->slice_us_max = number_max(s->slice_us_max, t->slice_us);
    t->paused = t->finishing && must_pause(t);
    if (!t->paused) {
        work_start(t);
    }
}

/* The chain is on disk. */
static void complete(struct snapshots *s, struct snapshotter *t)
{
    const struct snapshot_file *file;
    uint64_t before = s->index;

    store_view_close(t->view, true);
    t->view = NULL;
    if (t->meta.from == 0) {
        merger_abort(s); /* its files are gone */
        compaction_has_new_base(s, snapshots_now_ms(s) - t->started_ms);
        s->damaged = false;
    }
    snapshots_set_chain(s, &t->next, s->io.clock_ms(s->io.ctx), t->log_written);
    file = &s->chain.files[s->chain.n_files - 1];
    node_io_event(&s->io, EVENT_INFO,
                  "snapshot_taken index=%llu from=%llu records=%llu bytes=%llu "
                  "ms=%llu slice_us_max=%llu",
                  (unsigned long long)s->index, (unsigned long long)file->from,
                  (unsigned long long)file->n_records,
                  (unsigned long long)file->size,
                  (unsigned long long)(snapshots_now_ms(s) - t->started_ms),
                  (unsigned long long)s->slice_us_max);
    if (t->meta.to > before) {
        s->node.taken(s->node.ctx, &t->meta, retention_plan(s, s->index));
    }
    retention_release(s);
    replay_snapshot_done(s, file->size, s->compaction.pending_at_start);
    compaction_wrote(&s->compaction,
                     file->from == 0 ? COMPACTION_BASE : COMPACTION_DELTA,
                     file->size, t->file_raw_bytes);
    compaction_done(s, node_io_now_us(&s->io) - t->started_us, file->size,
                    t->live_bytes);
}

static void done(void *arg)
{
    struct snapshotter *t = arg;
    struct snapshots *s = t->owner;
    enum disk_job job = t->meta.from == 0 ? DISK_JOB_BASE : DISK_JOB_DELTA;
    int status = t->status;
    t->working = false;
    if (s == NULL) {
        snapshotter_free(t);
        return;
    }
    if (t->status == 0 && !t->finishing) {
        pace_step_done(&t->pace, t->slice_us);
        t->paused = must_pause(t);
        if (!t->paused) {
            next_slice(t);
        }
        return;
    }
    if (t->status != 0) {
        node_io_event(&s->io, EVENT_WARN,
                      "snapshot_failed index=%llu error=\"%s\"",
                      (unsigned long long)t->meta.to, t->info.message);
        heal_snapshot_failed(s, t->status, &t->info);
        compaction_failed(s, status);
    } else {
        complete(s, t);
    }
    s->snapshotter = NULL;
    snapshotter_free(t);
    disk_job_ended(s, job, status);
}

static int copy_state(struct snapshotter *t, const struct snapshots *s,
                      const struct snapshots_view *v)
{
    bool changes = snapshotter_takes_changes(s);
    int rv;
    t->meta.from = changes ? s->index : 0;
    memcpy(t->meta.cluster_id, s->chain.cluster_id, sizeof t->meta.cluster_id);
    t->meta.to = v->applied_index;
    t->meta.to_term = v->applied_term;
    t->meta.clock_ms = v->clock_ms;
    t->meta.state_hash = store_hash(v->store);
    t->meta.has_elements = store_has_collections(v->store);
    t->meta.omits_replies = store_omits_replies(v->store);
    t->configuration = block_ref(v->configuration);
    t->meta.configuration = v->configuration;
    t->meta.configuration_size = v->configuration_size;
    t->meta.configuration_index = v->configuration_index;
    t->dir = strdup(s->dir);
    if (t->dir == NULL) {
        return ERR_NOMEM;
    }
    rv = snapshot_manifest_copy(&t->previous, &s->chain);
    return rv != 0 ? rv : store_view_open(v->store, changes, &t->view);
}

bool snapshotter_takes_changes(const struct snapshots *s)
{
    return s->disk.plan.snapshot == DISK_JOB_DELTA;
}

uint64_t snapshotter_file_bytes(const struct snapshots *s)
{
    const struct snapshotter *t = s->snapshotter;
    return t != NULL ? number_max(t->live_bytes, t->raw_bytes) +
                           DISK_BASE_MARGIN_BYTES
                     : 0;
}

bool snapshotter_is_taking_base(const struct snapshots *s)
{
    return s->snapshotter != NULL && s->snapshotter->meta.from == 0;
}

int snapshotter_start(struct snapshots *s, const char *reason, bool requested)
{
    struct snapshots_view v = snapshots_view(s);
    struct raftlog_stats log;
    struct snapshotter *t;
    int rv;

    if (s->snapshotter != NULL || snapshots_is_receiving(s) ||
        merger_is_adopting(s) || quota_probe_bytes(s) > 0 ||
        (s->merger != NULL && s->chain.n_files == SNAPSHOT_FILES_MAX)) {
        return ERR_BUSY;
    }
    /* Not all applied entries need to be in the log yet, which may be slow or
     * wait for space: node/replica/load.c resets a log that ends too early. */
    if (v.store == NULL || v.applied_index < s->index ||
        (v.applied_index == s->index && !heal_needs_base(s)) ||
        v.configuration == NULL) {
        return ERR_AGAIN;
    }
    if (s->disk.plan.snapshot == DISK_JOB_NONE) {
        return ERR_BUSY;
    }
    if (s->disk.plan.snapshot_bytes > s->disk.plan.free_bytes) {
        compaction_delayed(s);
        return ERR_NOSPACE;
    }
    t = calloc(1, sizeof *t);
    if (t == NULL) {
        return ERR_NOMEM;
    }
    rv = copy_state(t, s, &v);
    if (rv != 0) {
        snapshotter_free(t);
        return rv;
    }
    raftlog_get_stats(s->log, &log);
    t->owner = s;
    t->requested = requested;
    t->started_ms = snapshots_now_ms(s);
    t->started_us = node_io_now_us(&s->io);
    t->log_written = log.plain_bytes;
    pace_init(&t->pace, s, 1);
    s->snapshotter = t;
    t->work_us = s->replay.total_us;
    compaction_started(&s->compaction,
                       snapshots_stats(s).size.counts.data_bytes);
    replay_snapshot_started(s);
    compaction_describe(s);
    node_io_event(&s->io, EVENT_INFO,
                  "snapshot_started index=%llu keys=%llu reason=%s",
                  (unsigned long long)t->meta.to,
                  (unsigned long long)store_count(v.store), reason);
    next_slice(t);
    return 0;
}

void snapshotter_request(struct snapshots *s)
{
    if (s->snapshotter != NULL) {
        s->snapshotter->requested = true;
    }
}

int snapshots_take(struct snapshots *s)
{
    disk_lift_bar(s);
    disk_measure(s);
    return snapshotter_start(s, "requested", true);
}

uint64_t snapshots_held_bytes(const struct snapshots *s)
{
    const struct snapshotter *t = s != NULL ? s->snapshotter : NULL;
    return t == NULL || t->finishing ? 0 : store_view_memory(t->view);
}

void snapshotter_abort(struct snapshots *s)
{
    struct snapshotter *t = s->snapshotter;
    if (t == NULL) {
        return;
    }
    s->snapshotter = NULL;
    t->owner = NULL;
    store_view_close(t->view, false); /* before the store is freed */
    t->view = NULL;
    if (!t->working) {
        snapshotter_free(t);
    }
}

void snapshotter_tick(struct snapshots *s)
{
    struct snapshotter *t = s->snapshotter;
    if (t == NULL || !t->paused || must_pause(t)) {
        return;
    }
    t->paused = false;
    if (t->finishing) {
        work_start(t);
    } else {
        next_slice(t);
    }
}
