/* Decides whether the data may grow on a disk that is nearly full.
 *
 * A base is a full snapshot, a delta is an incremental one, and the chain is a
 * base with its deltas. The log's budget (raftlog/budget.h) says how much may
 * be added: growth_bytes if the node compacts when it has to, and spare_bytes
 * at once. A write that exceeds it waits while compaction can free space, and
 * is refused only then:
 *
 *   lacks_space  retention.c releases what it retains, compaction.c takes a
 *                snapshot, and merger.c merges the chain, all without a limit
 *                of their rate
 *   is_full      that did not help: writes that add data are refused at once,
 *                and the leader learns of it (node/replica/health.h)
 *
 * Deletions never come here. They make a base smaller, so both states end. */
#include "node/snapshots/private.h"

#include "util/number.h"

bool snapshots_is_freeing(const struct snapshots *s)
{
    return s->snapshotter != NULL || s->merger != NULL ||
           snapshots_is_receiving(s) || raftlog_is_shrinking(s->log) ||
           retention_can_release_early(s) || compaction_frees_space(s) ||
           merger_frees_space(s);
}

/* The most that a write may add now. ends_job: the write is that of a queue
 * worker that moves or records a job, and may use more of the disk. */
static uint64_t limit_bytes(const struct snapshots *s, bool ends_job)
{
    const struct budget *b = raftlog_budget(s->log);

    return ends_job ? b->spare_bytes
                    : number_min(b->spare_bytes, b->growth_bytes);
}

/* The same limit by the estimated size of the next base, until that base is
 * written. Compressible data would otherwise stop all writes during each such
 * base. */
static uint64_t likely_limit_bytes(const struct snapshots *s)
{
    const struct budget *b = raftlog_budget(s->log);

    if (s->disk.is_full || !(compaction_base_helps(s) ||
                             s->snapshotter != NULL || s->merger != NULL)) {
        return 0;
    }
    return number_min(
        b->spare_bytes,
        number_excess(b->base_bytes_max, s->compaction.likely_base_bytes));
}

/* Whether compaction can make space for a write that exceeds the limit. A
 * shorter log does not help if the data are too large. */
static bool may_fit_soon(const struct snapshots *s, uint64_t size,
                         bool ends_job)
{
    return snapshots_is_freeing(s) &&
           (ends_job || size <= raftlog_budget(s->log)->growth_bytes ||
            s->snapshotter != NULL || s->merger != NULL ||
            snapshots_is_receiving(s) || compaction_base_helps(s));
}

static void update(struct snapshots *s)
{
    struct disk *d = &s->disk;
    uint64_t limit = limit_bytes(s, false);
    /* Once the data fit again, writes wait for the log to shrink. */
    bool stays_full = d->is_full && raftlog_budget(s->log)->growth_bytes <
                                        SNAPSHOTS_SMALL_WRITE_BYTES;

    d->lacks_space =
        limit < number_max(d->wanted_bytes, SNAPSHOTS_SMALL_WRITE_BYTES);
    d->is_full =
        limit < SNAPSHOTS_SMALL_WRITE_BYTES &&
        (stays_full || !may_fit_soon(s, SNAPSHOTS_SMALL_WRITE_BYTES, false));
}

int snapshots_check_growth(struct snapshots *s, uint64_t queued_bytes,
                           uint64_t size, bool ends_job)
{
    uint64_t limit =
        number_max(limit_bytes(s, ends_job), likely_limit_bytes(s));
    uint64_t need =
        ends_job ? size : number_max(size, SNAPSHOTS_SMALL_WRITE_BYTES);

    if (need <= limit) {
        return queued_bytes + size <= limit ? 0 : ERR_BUSY;
    }
    s->disk.wanted_bytes = number_max(s->disk.wanted_bytes, need);
    /* Space that was freed since the last tick can prevent the refusal. */
    compaction_measure_disk(s);
    update(s);
    return (ends_job || !s->disk.is_full) && may_fit_soon(s, need, ends_job)
               ? ERR_BUSY
               : ERR_NOSPACE;
}

struct snapshots_limits snapshots_limits(const struct snapshots *s)
{
    const struct budget *b = raftlog_budget(s->log);
    uint64_t more =
        compaction_base_helps(s) ? b->spare_bytes : likely_limit_bytes(s);

    return (struct snapshots_limits){number_max(b->growth_bytes, more),
                                     b->spare_bytes};
}

bool snapshots_is_full(const struct snapshots *s)
{
    return s->disk.is_full ||
           (raftlog_space(s->log) != UINT64_MAX && !snapshots_is_freeing(s));
}

static void record_data_size_when_full(struct snapshots *s)
{
    if (!s->disk.is_full) {
        s->disk.full_data_bytes = 0;
    } else if (s->disk.full_data_bytes == 0) {
        s->disk.full_data_bytes = snapshots_stats(s).size.counts.data_bytes + 1;
    }
}

/* A follower cannot make writes wait, so another snapshot would always be due.
 * It is full if its new base leaves no space, whatever the log holds. */
void disk_chain_changed(struct snapshots *s, bool is_base)
{
    compaction_measure(s, is_base);
    s->disk.is_full |= is_base && snapshot_chain_bytes(&s->chain, 0) >=
                                      raftlog_budget(s->log)->base_bytes_max;
    update(s);
    record_data_size_when_full(s);
}

/* The write that follows a deletion must not be judged by the last tick. */
void disk_data_shrank(struct snapshots *s)
{
    if (s->disk.is_full) {
        compaction_measure(s, false);
        update(s);
    }
}

/* Whether the data of a follower have grown by 1/16 since its disk became full.
 * Further deltas would then fill the disk. Without them the node stops
 * following, and keeps the space for the leader's snapshot, should the data
 * shrink again. */
bool disk_is_outgrown(const struct snapshots *s)
{
    uint64_t then = s->disk.full_data_bytes;

    return then > 0 && !snapshots_view(s).is_leader &&
           snapshots_stats(s).size.counts.data_bytes > then + then / 16;
}

/* A write that still waits asks again after each tick. */
void disk_tick(struct snapshots *s)
{
    compaction_measure(s, false);
    update(s);
    record_data_size_when_full(s);
    s->disk.wanted_bytes = 0;
}
