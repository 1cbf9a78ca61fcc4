/* Estimates how many entries after the chain are superseded by later ones:
 * their number minus the number of distinct keys that they set (distinct.h). So
 * a deletion counts as superseded, because a base drops it. Each operation of a
 * batch counts as an entry.
 *
 * Keys are counted in `recent` as they are appended. A compaction moves that
 * count into `older` when it starts, so that it remains valid during the
 * compaction and after a failure. Entries of earlier processes are counted
 * while the log is opened. */
#include "persist/compact.h"

enum { DEAD_BYTES_MIN = 1024 * 1024 };

static void describe_chain(struct estimate *e,
                           const struct snapshot_manifest *chain)
{
    if (chain->n_files > 0) {
        e->covered_seq = chain->files[chain->n_files - 1].to;
        e->n_base_records = chain->files[0].n_records;
        e->n_delta_records = compact_delta_records(chain);
    }
}

void estimate_init(struct estimate *e, const struct snapshot_manifest *chain)
{
    describe_chain(e, chain);
    e->counted_seq = e->covered_seq;
    live_decode(chain, &e->live);
}

void estimate_append(struct estimate *e, const struct entry *entry)
{
    uint64_t n = 0;

    for (struct entry rest = *entry, op; entry_next(&rest, &op); n++) {
        e->recent_bytes += op.key.size + op.value.size;
        live_update(&e->live,
                    op.kind == ENTRY_DEL ? checksum(op.key.data, op.key.size, 0)
                                         : distinct_add(&e->recent, op.key),
                    op.kind != ENTRY_DEL, op.key.size + op.value.size);
    }
    e->n_recent_extra += n > 0 ? n - 1 : 0;
}

void estimate_cut(struct estimate *e)
{
    distinct_merge(&e->older, &e->recent);
    distinct_clear(&e->recent);
    e->older_bytes += e->recent_bytes;
    e->recent_bytes = 0;
    e->n_older_extra += e->n_recent_extra;
    e->n_recent_extra = 0;
}

void estimate_follow_chain(struct wal_private *w)
{
    describe_chain(&w->estimate, &w->compaction.chain);
    w->estimate.chain_plain_bytes = compact_plain_bytes(&w->compaction, 0);
    w->counters.chain_bytes = snapshot_chain_bytes(&w->compaction.chain, 0);
}

void estimate_covered(struct wal_private *w, bool success)
{
    const struct compaction *c = &w->compaction;
    struct estimate *e = &w->estimate;

    if (success || e->covered_seq == raftlog_last_index(w->log)) {
        e->counted_seq = e->covered_seq;
        distinct_clear(&e->older);
        e->older_bytes = 0;
        e->n_older_extra = 0;
        e->lacks_entries = false;
    }
    /* The chain's sample lacks the later entries. But it can be more exact. */
    if (e->covered_seq == raftlog_last_index(w->log) ||
        c->live.unit > e->live.unit) {
        e->lacks_entries =
            e->live.unit == 0 && e->covered_seq < raftlog_last_index(w->log);
        e->live = c->live;
    }
}

bool estimate_has_dead_share(const struct wal_private *w, double share)
{
    const struct estimate *e = &w->estimate;
    uint64_t bytes = w->counters.chain_bytes + e->older_bytes + e->recent_bytes;
    uint64_t live = live_bytes(&e->live);

    /* Without a complete sample, only a compaction finds the share. */
    if (e->live.unit == 0 || e->lacks_entries) {
        return share < 1 && bytes >= DEAD_BYTES_MIN &&
               (e->lacks_entries || bytes / 2 > w->counters.chain_bytes);
    }
    return bytes >= DEAD_BYTES_MIN && bytes / 2 > live &&
           (double)(bytes - live) >= share * (double)bytes;
}

bool estimate_is_mostly_dead(const struct live *live, uint64_t chain_bytes,
                             uint64_t n_base_records, uint64_t n_later)
{
    if (n_later == 0 || chain_bytes < DEAD_BYTES_MIN) {
        return false;
    }
    /* Without a sample, this can be wrong once: the next base has one. */
    return live->unit == 0 ? n_later >= n_base_records / 2
                           : chain_bytes / 2 > live_bytes(live);
}

double estimate_superseded(struct wal_private *w, uint64_t *n_entries)
{
    const struct estimate *e = &w->estimate;
    struct distinct older;
    struct distinct recent;
    uint64_t last;
    uint64_t n, n_counted, n_extra;
    double share;

    pthread_mutex_lock(&w->lock);
    last = raftlog_last_index(w->log);
    n_extra = e->n_older_extra + e->n_recent_extra;
    n = last > e->covered_seq ? last - e->covered_seq + n_extra : 0;
    n_counted = n == 0 ? 0 : last - e->counted_seq + n_extra;
    older = e->older;
    recent = e->recent;
    pthread_mutex_unlock(&w->lock);
    distinct_merge(&older, &recent);
    share = n == 0 ? 0 : 1 - distinct_count(&older) / (double)n_counted;
    if (n_entries != NULL) {
        *n_entries = n;
    }
    return share < 0 ? 0 : share;
}
