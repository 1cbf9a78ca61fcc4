/* Sync policies, and detection of possible data loss.
 *
 * Under `always`, each frame is a durable write. Under `batch` and `interval`,
 * a frame with only entries is persisted when it is written, and durable after
 * a later sync. During a sync one more batch or interval may be written, so a
 * power failure loses at most twice the limit of the policy.
 *
 * Other writes are durable under any policy, and wait until all earlier frames
 * are: the hard state, control records, entries of options.sync_kinds, a
 * rotation, and the first entries of a segment. So only entries at the end of
 * the newest segment can be lost.
 *
 * Boot mark: while unsynced frames may exist, the hard state contains the boot
 * id. If the log is opened in another or an unknown boot and finds the mark,
 * acknowledged entries may be missing: raftlog_report.data_loss. This is made
 * durable before the next write, and remains until raftlog_clear_data_loss. A
 * failed write or sync can lose them too: sync_note_failure. */
#include "raftlog/internal.h"

#include <assert.h>
#include <string.h>

enum {
    SYNC_BATCH_ENTRIES_DEFAULT = 100,
    SYNC_INTERVAL_MS_DEFAULT = 5000,
    SYNC_DEFERRED_BYTES_MAX = 64 * 1024,
    FAILURE_WAIT_MS = 100,
    FAILURE_WAITS_MAX = 10
};

/* For a machine without a boot id; equal to no other. */
static const char unknown_boot[] = "?";

const char *raftlog_sync_name(enum raftlog_sync policy)
{
    switch (policy) {
    case RAFTLOG_SYNC_ALWAYS:
        return "always";
    case RAFTLOG_SYNC_BATCH:
        return "batch";
    case RAFTLOG_SYNC_INTERVAL:
        return "interval";
    }
    return "unknown";
}

bool sync_is_relaxed(const struct raftlog *log)
{
    return log->options.sync.policy != RAFTLOG_SYNC_ALWAYS;
}

bool sync_is_pending(const struct raftlog *log)
{
    return log->sync.written.sequence > log->sync.durable.sequence;
}

static bool relaxed_frame_in_flight(const struct raftlog *log)
{
    return log->commit.frame.active && log->commit.frame.relaxed;
}

/* ---- the boot mark --------------------------------------------------------*/

static void change_hard(struct raftlog *log, const struct hardstate *next)
{
    uint64_t sequence = log->hard.wanted.sequence;
    log->hard.wanted = *next;
    log->hard.wanted.sequence = sequence + 1;
}

static void set_mark(struct raftlog *log, const char *boot)
{
    struct hardstate next = log->hard.wanted;
    if (strcmp(next.unsynced_boot_id, boot) != 0) {
        memset(next.unsynced_boot_id, 0, sizeof next.unsynced_boot_id);
        memcpy(next.unsynced_boot_id, boot, strlen(boot));
        change_hard(log, &next);
    }
}

void sync_adopt(struct raftlog *log, const struct sync_state *durable,
                struct raftlog_report *report)
{
    struct hardstate next = log->hard.wanted;
    bool known = file_boot_id(log->sync.boot) == 0;
    log->sync.written = log->sync.durable = *durable;
    if (!known) {
        memcpy(log->sync.boot, unknown_boot, sizeof unknown_boot);
    }
    if (next.unsynced_boot_id[0] != '\0' &&
        (!known || strcmp(next.unsynced_boot_id, log->sync.boot) != 0)) {
        next.data_loss = true;
        next.data_loss_term = next.term;
        change_hard(log, &next);
    }
    if (next.discarded && report->created && next.data_loss_term < next.term) {
        next.data_loss_term = next.term; /* the new log is gone too */
        change_hard(log, &next);
    }
    /* Recovery has synced all frames. */
    set_mark(log, sync_is_relaxed(log) ? log->sync.boot : "");
    report->data_loss = next.data_loss;
    report->data_loss_term = next.data_loss_term;
    report->discarded = next.discarded;
}

void sync_clear_mark(struct raftlog *log)
{
    if (!log->stopped && !sync_is_pending(log) &&
        !relaxed_frame_in_flight(log)) {
        set_mark(log, "");
    }
}

int raftlog_set_data_loss(struct raftlog *log, uint64_t term)
{
    struct hardstate next = log->hard.wanted;
    if (log->stopped || log->closing) {
        return ERR_STOPPED;
    }
    next.data_loss = true;
    next.data_loss_term = term;
    change_hard(log, &next);
    commit_pump(log);
    return 0;
}

int raftlog_clear_data_loss(struct raftlog *log)
{
    struct hardstate next = log->hard.wanted;
    if (log->stopped || log->closing) {
        return ERR_STOPPED;
    }
    if (next.data_loss) {
        next.data_loss = false;
        next.data_loss_term = 0;
        next.discarded = false;
        change_hard(log, &next);
        commit_pump(log);
    }
    return 0;
}

/* Wait until no write of a hard state is in flight; false: it does not end. */
static bool wait_for_hard(struct raftlog *log)
{
    struct hard_write *h = &log->hard;
    for (unsigned i = 0; h->in_flight && i < FAILURE_WAITS_MAX; i++) {
        struct file_completion c;
        (void)file_queue_wait(log->queue, FAILURE_WAIT_MS);
        while (h->in_flight && file_queue_reap(log->queue, &c)) {
            if (c.tag == h) {
                h->in_flight = false;
                h->slot = c.status == 0 ? !h->slot : h->slot;
            }
        }
    }
    return !h->in_flight;
}

void sync_note_failure(struct raftlog *log)
{
    struct hard_write *h = &log->hard;
    struct hardstate next = h->wanted;
    if (log->queue == NULL ||
        (!sync_is_pending(log) && !relaxed_frame_in_flight(log)) ||
        !wait_for_hard(log)) {
        return;
    }
    next.data_loss = true;
    next.data_loss_term = next.term;
    next.log_sequence = watermark_next(log);
    change_hard(log, &next);
    hardstate_encode(&h->wanted, h->block, log->align);
    if (file_write_at(h->files[!h->slot], h->block, log->align, 0) == 0) {
        (void)file_sync(h->files[!h->slot]);
    }
}

/* ---- the policy -----------------------------------------------------------*/

void sync_fill_defaults(struct raftlog_sync_policy *p)
{
    p->batch_entries =
        p->batch_entries ? p->batch_entries : SYNC_BATCH_ENTRIES_DEFAULT;
    p->interval_ms = p->interval_ms ? p->interval_ms : SYNC_INTERVAL_MS_DEFAULT;
}

int raftlog_set_sync(struct raftlog *log,
                     const struct raftlog_sync_policy *policy)
{
    if (log->stopped || log->closing) {
        return ERR_STOPPED;
    }
    log->options.sync = *policy;
    sync_fill_defaults(&log->options.sync);
    if (sync_is_relaxed(log)) {
        set_mark(log, log->sync.boot);
    } else {
        sync_clear_mark(log);
    }
    commit_pump(log);
    return 0;
}

/* ---- syncs ----------------------------------------------------------------*/

static void add_frame(struct raftlog *log, const struct frame_write *w)
{
    const struct frame_header *h = &w->header;
    struct sync_state *s = &log->sync.written;
    s->sequence = h->sequence;
    s->recorded = h->durable_sequence;
    s->oldest = h->oldest_segment_id;
    if (h->n_entries > 0 || (h->flags & (FRAME_TRUNCATE | FRAME_RESET)) != 0) {
        s->control = h->sequence;
    }
    if (h->n_entries > 0 && w->last >= h->first_index && w->last > s->last) {
        s->last = w->last;
        cache_evict(&log->cache, log->options.cache_bytes, s->last);
    }
    log->changed = true;
}

void sync_written(struct raftlog *log, const struct frame_write *w)
{
    if (!sync_is_pending(log)) {
        log->sync.since_ms = log->io.now_ms(log->io.ctx);
    }
    add_frame(log, w);
    log->sync.n_entries += w->header.n_entries;
    log->sync.n_bytes += w->header.frame_bytes;
}

void sync_durable(struct raftlog *log, const struct frame_write *w)
{
    assert(!sync_is_pending(log)); /* commit_queue.c waits for it */
    add_frame(log, w);
    log->sync.durable = log->sync.written;
}

bool sync_is_due(const struct raftlog *log)
{
    const struct raftlog_sync_policy *p = &log->options.sync;
    if (!sync_is_pending(log) || log->sync.running.active) {
        return false;
    }
    /* A forced sync does not wait for entries that are not written: under a
     * steady load there always are some. */
    return log->closing || log->sync.wanted > log->sync.durable.last ||
           p->policy == RAFTLOG_SYNC_ALWAYS ||
           (p->policy == RAFTLOG_SYNC_BATCH &&
            log->sync.n_entries >= p->batch_entries) ||
           log->io.now_ms(log->io.ctx) - log->sync.since_ms >= p->interval_ms;
}

bool sync_defers(const struct raftlog *log)
{
    const struct raftlog_options *o = &log->options;
    uint64_t n = log->index.last - log->commit.unframed_first + 1;
    if (o->write_delay_ms == 0 || !sync_is_relaxed(log) || log->closing ||
        log->sync.wanted >= log->commit.unframed_first ||
        log->commit.unframed_bytes >= SYNC_DEFERRED_BYTES_MAX ||
        (o->sync.policy == RAFTLOG_SYNC_BATCH &&
         log->sync.n_entries + n >= o->sync.batch_entries)) {
        return false;
    }
    return log->commit.waiting_since_us == 0 ||
           raftlog_internal_now_us(log) - log->commit.waiting_since_us <
               o->write_delay_ms * 1000;
}

bool sync_holds(const struct raftlog *log)
{
    const struct raftlog_sync_policy *p = &log->options.sync;
    if (!log->sync.running.active || !sync_is_relaxed(log)) {
        return false;
    }
    return (p->policy == RAFTLOG_SYNC_BATCH &&
            log->sync.n_entries - log->sync.running.n_entries >=
                p->batch_entries) ||
           log->io.now_ms(log->io.ctx) - log->sync.since_ms >= p->interval_ms;
}

void sync_start(struct raftlog *log)
{
    struct sync_write *w = &log->sync.running;
    if (w->active || log->stopped) {
        return;
    }
    file_queue_sync(log->queue, log->active->file, w);
    w->active = true;
    w->covers = log->sync.written;
    w->n_entries = log->sync.n_entries;
    w->n_bytes = log->sync.n_bytes;
    log->sync.since_ms = log->io.now_ms(log->io.ctx);
}

void sync_complete(struct raftlog *log, uint64_t us)
{
    struct sync_write *w = &log->sync.running;
    const struct sync_state *s = &w->covers;
    uint64_t last;
    w->active = false;
    log->sync.n_entries -= w->n_entries;
    log->sync.n_bytes -= w->n_bytes;
    log->stats.n_syncs++;
    histogram_record(&log->latency.sync_us, us);
    log->stats.sync_us_total += us;
    if (us > log->stats.sync_us_max) {
        log->stats.sync_us_max = us;
    }
    last = log->sync.durable.last;
    log->sync.durable = *s;
    if (s->last < last) { /* after a reset */
        log->sync.durable.last = last;
    }
    if (!sync_is_relaxed(log)) {
        sync_clear_mark(log);
    }
    log->changed = true;
    space_update_oldest(log);
    space_release(log);
}

void sync_clamp(struct raftlog *log, uint64_t from)
{
    if (log->sync.durable.last >= from) {
        log->sync.durable.last = from - 1;
        log->changed = true;
    }
    if (log->sync.written.last >= from) {
        log->sync.written.last = from - 1;
        log->changed = true;
    }
    if (log->sync.running.active && log->sync.running.covers.last >= from) {
        log->sync.running.covers.last = from - 1;
    }
    if (log->sync.wanted >= from) {
        log->sync.wanted = from - 1;
    }
}

void sync_reset(struct raftlog *log, uint64_t index)
{
    log->sync.written.last = index;
    log->sync.durable.last = index;
    log->sync.running.covers.last = 0;
    log->sync.wanted = 0;
}

void raftlog_force_sync(struct raftlog *log)
{
    if (log->stopped) {
        return;
    }
    log->sync.wanted = log->index.last;
    commit_pump(log);
}

uint64_t raftlog_persisted_index(const struct raftlog *log)
{
    return log->sync.written.last;
}
