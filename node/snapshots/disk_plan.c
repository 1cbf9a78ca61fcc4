/* Plans the disk of a node; see disk_plan.h. */
#include "node/snapshots/disk_plan.h"

#include <assert.h>

#include "util/number.h"

enum {
    /* The log needs at least this many segments of the smallest size. */
    SHORTEST_SEGMENTS = 4,
    /* Several nodes may share a volume. The plan expects that the others write
     * up to this many bases at the same time. */
    SHARED_BASES = 4,
    /* docs/PRODUCTION.md advises a volume of this many times the data. */
    ADVISED_BASES = 4,
    /* A new base can free space once this part of the data has changed. */
    CHANGED_PART = 16,
    /* Temporary files, such as an RDB file, must leave this part of the volume
     * free, but no more than MARGIN_BYTES_MAX. */
    MARGIN_PART = 16,
    MARGIN_BYTES_MAX = 128 * 1024 * 1024
};

/* The space that stays free for the next base. It includes a margin, because
 * the data can grow until that base is taken. */
static uint64_t reserve_bytes(const struct disk_facts *f)
{
    return f->data.base_bytes + f->data.base_bytes / 8;
}

/* The likely size of the next delta: that of the new entries, but no more than
 * all data. */
static uint64_t delta_bytes(const struct disk_facts *f)
{
    return number_min(f->data.added_bytes, f->data.likely_base_bytes);
}

/* The space that a follower keeps free when the cluster has more data than its
 * disk can hold. The follower stops storing entries before its log and deltas
 * take that space. It can then fetch a snapshot once the data have shrunk. */
static uint64_t return_bytes(const struct disk_facts *f)
{
    return f->data.has_outgrown ? f->volume_bytes / 3 : 0;
}

/* The size that the volume is expected to have in the long run.
 *
 * Other nodes on the same volume take space for their snapshots and logs, and
 * soon return it. So a recent loss of space is ignored if those files can
 * explain it. A larger loss has another cause, and counts at once. */
static uint64_t lasting_volume(const struct disk_facts *f)
{
    uint64_t loss = number_excess(f->recent_volume_bytes, f->volume_bytes);
    /* The logs of the other nodes can be long, even while a lack of space keeps
     * the log of this node short. */
    uint64_t log = number_max(f->log.file_bytes, 2 * reserve_bytes(f));

    return f->volume_bytes +
           (loss <= SHARED_BASES * (reserve_bytes(f) + log) ? loss : 0);
}

/* Whether a new base fits and is worth writing. It drops the replaced and
 * deleted data from the chain. It also shows how well the present data
 * compress, which the node can only estimate until then. */
static bool base_helps(const struct disk_facts *f, const struct disk_plan *p)
{
    return p->base_fits &&
           (f->data.has_shrunk || f->chain_delta_bytes + f->data.added_bytes >
                                      f->data.base_bytes / CHANGED_PART);
}

/* Whether a chain of this size holds too much replaced and deleted data. The
 * limit is a quarter of the space that remains after two bases. Below that
 * limit, a follower can store the leader's chain next to its own. */
static bool is_wasteful(const struct disk_facts *f, uint64_t chain_bytes)
{
    uint64_t base = f->data.likely_base_bytes;

    return chain_bytes > base + number_excess(f->volume_bytes, 2 * base) / 4;
}

/* ---- the shares ---- */

/* Divide the volume among the chain, the next base, the log and other files.
 *
 * The volume must hold two bases, and half a base more for the log, the deltas
 * and errors of the estimate. So a base may take two fifths of the volume. A
 * write needs its size twice, in the log and in the next base, so writes may
 * add only half of the space that the log has left. */
static void share_volume(const struct disk_facts *f, struct disk_plan *p)
{
    uint64_t shortest = SHORTEST_SEGMENTS * f->log.segment_bytes_min;
    uint64_t space = number_excess(f->volume_bytes, f->chain_bytes);
    uint64_t base = f->data.likely_base_bytes;
    uint64_t log = number_excess(
        space, number_max(reserve_bytes(f), f->fetch_bytes + f->rdb_bytes));

    p->free_bytes = number_excess(space, f->log.file_bytes + f->rdb_bytes);
    p->base_fits = p->free_bytes >= base && f->barred == DISK_JOB_NONE;
    p->fetch_fits = p->free_bytes >= f->fetch_bytes;
    p->log.bytes = log;
    /* The log usually stays below its limit. That leaves space for a burst of
     * writes, and for the bases of other nodes on the volume. */
    p->log.usual_bytes =
        log - number_max(number_min(log / 4, 4 * f->log.segment_bytes_max),
                         number_min(log / 3 * 2, SHARED_BASES * base));
    p->base_bytes_max = number_excess(lasting_volume(f), shortest) / 5 * 2;
    p->growth_bytes = number_excess(p->base_bytes_max, f->data.base_bytes);
    p->spare_bytes =
        number_excess(log, f->log.used_bytes + f->log.segment_bytes) / 2;
    if (f->awaits_retry) {
        /* A job has failed for lack of space, and its retry needs the rest. */
        p->spare_bytes = 0;
    }
    p->loan_bytes =
        number_excess(p->free_bytes, number_min(f->volume_bytes / MARGIN_PART,
                                                MARGIN_BYTES_MAX));
    p->rdb_waits =
        f->next_rdb_bytes > p->loan_bytes &&
        f->next_rdb_bytes <= p->loan_bytes + f->chain_delta_bytes +
                                 number_excess(f->log.file_bytes, shortest);
    if (p->rdb_waits) {
        p->log.usual_bytes = 0;
    }
    p->surplus_bytes =
        number_excess(f->volume_bytes, base / 2 * 5 + 2 * shortest);
    p->unneeded_bytes =
        number_excess(f->volume_bytes, ADVISED_BASES * base + 2 * shortest);
}

/* Handle a disk on which no snapshot would fit, even if the log deleted its
 * free files. Only deletions by clients can then help, and the node must be
 * able to log them. So the log keeps its free files, and may use most of the
 * remaining space. A disk can get into this state despite the limits on writes,
 * because a short command such as COPY can add more data than the disk holds.
 */
static void keep_log_for_deletions(const struct disk_facts *f,
                                   struct disk_plan *p)
{
    uint64_t space = number_excess(f->volume_bytes, f->chain_bytes);
    uint64_t next = f->data.allows_delta ? delta_bytes(f) : f->data.base_bytes;

    if (f->fetch_bytes == 0 &&
        space <= f->log.used_bytes + next + f->log.segment_bytes_min) {
        p->log.keeps_files = true;
        p->log.bytes = number_max(
            number_max(p->log.bytes, number_excess(space, f->volume_bytes / 3)),
            number_min(space / 2, number_excess(space, return_bytes(f))));
    }
}

/* ---- the jobs ---- */

/* Whether to write a new base now, in order to free space. The reasons are, in
 * order:
 * - The disk is short.
 * - The log has little space, and the chain has much replaced or deleted data.
 * - The data have shrunk, and a base would give the log much more space.
 * - A follower with a full disk may be able to fetch a smaller chain. */
static bool wants_base(const struct disk_facts *f, const struct disk_plan *p)
{
    uint64_t base = f->data.likely_base_bytes;

    return base_helps(f, p) &&
           (p->state == DISK_SHORT ||
            (p->log.bytes < 2 * base && is_wasteful(f, f->chain_bytes)) ||
            (f->data.has_shrunk && f->chain_bytes > base + p->log.bytes / 2) ||
            (f->has_stuck_follower &&
             (f->data.has_shrunk || f->chain_bytes > base + base / 8)));
}

/* Choose whether the next snapshot is a delta or a base, or has to wait.
 *
 * A delta must not take the space that is reserved for the next base. If it
 * would, the node takes the base now, or waits for a running merge to end. If
 * no base fits anyway, the node still takes the delta, which lets it release
 * log segments. */
static void choose_snapshot(const struct disk_facts *f, struct disk_plan *p)
{
    uint64_t delta = delta_bytes(f);
    bool displaces_base = p->free_bytes < reserve_bytes(f) + delta;
    /* Deltas of over half a base accumulate faster than merges remove them. If
     * several nodes do that on one small volume, they fill it. */
    bool crowds_volume = delta > f->data.likely_base_bytes / 2 &&
                         p->free_bytes < 2 * SHARED_BASES * reserve_bytes(f);
    bool takes_base =
        !f->data.allows_delta ||
        (p->base_fits && !f->is_merging &&
         (displaces_base || crowds_volume || wants_base(f, p) ||
          f->data.prefers_base ||
          (base_helps(f, p) && is_wasteful(f, f->chain_bytes + delta))));

    p->snapshot = takes_base ? DISK_JOB_BASE : DISK_JOB_DELTA;
    p->snapshot_bytes =
        takes_base ? f->data.likely_base_bytes : delta + return_bytes(f);
    if (f->barred == DISK_JOB_DELTA || f->barred == p->snapshot ||
        (f->is_merging && (displaces_base || p->state == DISK_SHORT))) {
        p->snapshot = DISK_JOB_NONE;
    }
}

/* Choose the job that frees space, the cheapest first: release retained log,
 * take a snapshot, or merge the chain. needs_log: a write, a fetched snapshot
 * or an RDB file waits for space that the log takes now. */
static void choose_job(const struct disk_facts *f, struct disk_plan *p,
                       bool needs_log)
{
    if (f->has_retained_log) {
        p->release_bytes =
            number_max(number_excess(f->log.used_bytes, p->log.usual_bytes),
                       needs_log ? 2 * f->log.segment_bytes : 0);
    }
    if (needs_log && f->has_retained_log) {
        p->job = DISK_JOB_RELEASE;
    } else if (f->has_new_entries && ((wants_base(f, p) && !f->is_merging) ||
                                      (needs_log && f->log.n_segments > 1))) {
        p->job = p->snapshot;
    } else if (wants_base(f, p) && f->chain_delta_bytes > 0) {
        p->job = DISK_JOB_MERGE;
    } else if (p->release_bytes > 0) {
        p->job = DISK_JOB_RELEASE;
    }
    p->is_freeing =
        f->is_working || f->log.is_shrinking || p->job == DISK_JOB_RELEASE ||
        p->job == DISK_JOB_MERGE ||
        (p->job != DISK_JOB_NONE && p->snapshot_bytes <= p->free_bytes);
}

/* ---- the writes ---- */

/* Whether the data are too large for the volume, so that no job can help. That
 * is known if the last base was too large, and it stays so while the disk is
 * full. A follower receives entries even then. Without this rule, those changes
 * would make it write one base after another and never report a full disk. */
static bool has_too_much_data(const struct disk_facts *f,
                              const struct disk_plan *p)
{
    return p->growth_bytes < DISK_SMALL_WRITE_BYTES &&
           (f->last_state == DISK_FULL ||
            (f->chain_bytes - f->chain_delta_bytes >= p->base_bytes_max &&
             !f->data.has_shrunk));
}

/* Decide how much writes may add now, which writes wait for space, and whether
 * the disk is full.
 *
 * The upper bound for a base assumes that new data do not compress. While a job
 * runs or a base can correct that bound, the likely size counts instead.
 * Otherwise, data that compress well would stop all writes during that base. */
static void admit_writes(const struct disk_facts *f, struct disk_plan *p)
{
    bool awaits_others =
        lasting_volume(f) > f->volume_bytes + DISK_SMALL_WRITE_BYTES;
    /* Add the margin that base_bytes includes too. Both sizes then let writes
     * resume after the same amount of deletions. */
    uint64_t likely_growth =
        number_max(p->growth_bytes, number_excess(p->base_bytes_max,
                                                  f->data.likely_base_bytes +
                                                      DISK_BASE_MARGIN_BYTES));

    if (has_too_much_data(f, p)) {
        p->wait_bytes = 0;
    } else if (f->is_working || base_helps(f, p)) {
        p->growth_bytes = likely_growth;
        p->wait_bytes = f->volume_bytes + DISK_SMALL_WRITE_BYTES;
    } else if (p->is_freeing || awaits_others) {
        /* Space is about to be freed, and a base may fit then. */
        p->wait_bytes = likely_growth;
    } else {
        p->wait_bytes = number_min(p->growth_bytes, p->spare_bytes);
    }
    /* Other nodes may never return the space that they have just taken, so no
     * write is admitted against that space. */
    p->admit_bytes = number_min(
        p->spare_bytes,
        number_excess(
            p->growth_bytes,
            awaits_others ? (lasting_volume(f) - f->volume_bytes) / 5 * 2 : 0));
    if (p->wait_bytes < DISK_SMALL_WRITE_BYTES ||
        ((f->log.is_full || !p->fetch_fits) && !p->is_freeing &&
         !awaits_others)) {
        p->state = DISK_FULL;
    }
}

static void check(const struct disk_facts *f, const struct disk_plan *p)
{
    uint64_t space = number_excess(f->volume_bytes, f->chain_bytes);

    /* The log leaves the space of a base, and of a fetched snapshot. */
    assert(p->log.keeps_files ||
           p->log.bytes <= number_excess(space, f->data.base_bytes));
    assert(p->log.bytes <= number_excess(space, f->fetch_bytes));
    assert(p->log.usual_bytes <= p->log.bytes);
    /* The admitted writes leave the space of a base too. */
    assert(2 * p->spare_bytes <=
           number_excess(space, f->log.used_bytes + f->data.base_bytes));
    assert(p->state >= DISK_SHORT ||
           number_min(p->growth_bytes, p->spare_bytes) >= f->write_bytes);
    assert(p->job == DISK_JOB_NONE || p->job != f->barred);
    assert(p->job != DISK_JOB_MERGE || p->base_fits);
    assert(p->state != DISK_SPARE || p->job == DISK_JOB_NONE);
}

struct disk_plan disk_plan_decide(const struct disk_facts *f)
{
    uint64_t write = number_max(f->write_bytes, DISK_SMALL_WRITE_BYTES);
    struct disk_plan p = {.state = DISK_SPARE};
    bool needs_log;

    assert(f->data.likely_base_bytes <= f->data.base_bytes &&
           f->chain_delta_bytes <= f->chain_bytes);
    share_volume(f, &p);
    needs_log =
        f->log.is_full || p.spare_bytes < write || !p.fetch_fits || p.rdb_waits;
    if (needs_log || p.growth_bytes < write) {
        p.state = DISK_SHORT;
    }
    choose_snapshot(f, &p);
    choose_job(f, &p, needs_log);
    if (p.state == DISK_SPARE && p.job != DISK_JOB_NONE) {
        p.state = DISK_TIGHT;
    }
    admit_writes(f, &p);
    keep_log_for_deletions(f, &p);
    if (p.spare_bytes > 0 || !p.is_freeing ||
        f->log.file_bytes <= p.log.bytes) {
        p.intake_bytes = 2 * p.spare_bytes + DISK_SMALL_WRITE_BYTES;
    }
    check(f, &p);
    return p;
}
