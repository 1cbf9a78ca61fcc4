/* Implements statistics and the list of segment files. */
#include "persist/compact.h"

#include <string.h>

#include "persist/error.h"

static void describe(const struct histogram *h, double unit,
                     persist_latency_t *out)
{
    out->count = h->n;
    out->mean = histogram_mean(h) / unit;
    out->p50 = (double)histogram_quantile(h, 0.5) / unit;
    out->p99 = (double)histogram_quantile(h, 0.99) / unit;
    out->p999 = (double)histogram_quantile(h, 0.999) / unit;
    out->max = (double)h->max / unit;
}

void counters_reset(struct counters *c, uint64_t now_ns)
{
    uint64_t chain_bytes = c->chain_bytes;

    memset(c, 0, sizeof *c);
    c->chain_bytes = chain_bytes;
    c->since_ns = now_ns;
}

void counters_compacted(struct counters *c, int rv, uint64_t ns)
{
    if (rv == 0) {
        /* With a merge, a compaction can write more than it read from the
         * log. */
        uint64_t gain = c->reading_bytes > c->writing_bytes
                            ? c->reading_bytes - c->writing_bytes
                            : 0;

        c->n_compactions++;
        histogram_record(&c->compact_ns, ns);
        histogram_record(&c->compact_size, c->writing_bytes);
        histogram_record(&c->compact_gain, gain);
    } else if (rv == ERR_STOPPED) {
        return; /* the next compaction continues this one */
    } else {
        c->n_compact_failures++;
    }
    c->reading_bytes = 0;
    c->writing_bytes = 0;
}

/* The caller of the get_ functions holds `lock`. */
static void get_counters(const struct counters *c, uint64_t now_ns,
                         persist_stats_t *out)
{
    uint64_t ns = now_ns - c->since_ns;

    out->write_ops = c->n_appends;
    out->compact_ops = c->n_compactions;
    describe(&c->write_ns, 1000, &out->write);
    describe(&c->compact_ns, 1000, &out->compaction);
    out->avg_write_latency = out->write.mean;
    out->p99_write_latency = out->write.p99;
    out->write_throughput =
        ns == 0 ? 0 : (double)c->n_appends * NS_PER_S / (double)ns;
    out->write_bytes = c->write_bytes;
    out->stalls = c->stall_ns.n;
    out->stall_ms = (double)c->stall_ns.sum / NS_PER_MS;
    out->compact_read_bytes = c->compact_read_bytes;
    out->compact_written_bytes = c->compact_written_bytes;
    out->compact_failures = c->n_compact_failures;
    describe(&c->stall_ns, 1000, &out->stall);
    describe(&c->compact_size, 1, &out->compact_size);
    describe(&c->compact_gain, 1, &out->compact_gain);
    out->compact_saved_bytes = c->compact_gain.sum;
    out->compressed_log_size = c->chain_bytes;
}

/* Under the policy `always` each write includes its sync; otherwise syncs are
 * measured separately. */
static void get_log(const struct wal_private *w, persist_stats_t *out)
{
    const struct raftlog_latency *latency = raftlog_latency(w->log);
    const struct space_plan *plan = &w->compaction.plan;
    struct raftlog_stats log = wal_log_stats(w);

    describe(log.sync.policy == RAFTLOG_SYNC_ALWAYS ? &latency->write_us
                                                    : &latency->sync_us,
             1, &out->sync);
    describe(&latency->batch_entries, 1, &out->batch_entries);
    out->sync_ops = out->sync.count;
    out->avg_sync_latency = out->sync.mean;
    out->p99_sync_latency = out->sync.p99;
    out->disk_bytes = log.bytes_on_disk + out->compressed_log_size +
                      w->compaction.reserve_bytes;
    out->pending_bytes = log.pending_bytes;
    out->no_space = (log.no_space && !compact_space_is_withheld(w)) ||
                    plan->spare_bytes < plan->wanted_bytes;
    out->log_was_short = w->was_short;
    out->last_seq = raftlog_last_index(w->log);
    out->durable_seq = raftlog_durable_index(w->log);
    out->pending_entries = out->last_seq - out->durable_seq;
    out->compact_seq = w->estimate.covered_seq;
    out->total_log_size =
        raftlog_frame_bytes(w->log, w->estimate.covered_seq + 1);
}

uint64_t wal_log_bytes(const struct wal_private *w)
{
    return raftlog_plain_bytes(w->log, w->estimate.covered_seq + 1);
}

int wal_get_stats(wal_t *wal, persist_stats_t *out)
{
    struct wal_private *w;

    if (out == NULL) {
        return error_say(ERR_INVALID, "out is NULL");
    }
    w = wal_inside(wal);
    if (w == NULL) {
        return -1;
    }
    memset(out, 0, sizeof *out);
    pthread_mutex_lock(&w->lock);
    get_counters(&w->counters, wal_now_ns(w), out);
    get_log(w, out);
    pthread_mutex_unlock(&w->lock);
    out->superseded = estimate_superseded(w, NULL);
    return 0;
}

void wal_reset_stats(wal_t *wal)
{
    struct wal_private *w = wal_inside(wal);

    if (w == NULL) {
        return;
    }
    pthread_mutex_lock(&w->lock);
    counters_reset(&w->counters, wal_now_ns(w));
    raftlog_reset_latency(w->log);
    pthread_mutex_unlock(&w->lock);
}

int wal_list_files(wal_t *wal, wal_file_info_t *files, size_t max,
                   size_t *count)
{
    struct raftlog_file *found;
    struct wal_private *w;
    size_t n;

    if (count == NULL || (files == NULL && max > 0)) {
        return error_say(ERR_INVALID, "files or count is NULL");
    }
    w = wal_inside(wal);
    if (w == NULL) {
        return -1;
    }
    found = calloc(max > 0 ? max : 1, sizeof *found);
    if (found == NULL) {
        return error_return(ERR_NOMEM, NULL);
    }
    pthread_mutex_lock(&w->lock);
    n = raftlog_files(w->log, found, max);
    pthread_mutex_unlock(&w->lock);
    for (size_t i = 0; i < n && i < max; i++) {
        memset(&files[i], 0, sizeof files[i]);
        memcpy(files[i].name, found[i].name, sizeof files[i].name);
        files[i].first_seq = found[i].first_index;
        files[i].last_seq = found[i].last_index;
        files[i].file_bytes = found[i].file_bytes;
        files[i].used_bytes = found[i].used_bytes;
        files[i].sealed = !found[i].active;
    }
    *count = n;
    free(found);
    return 0;
}
