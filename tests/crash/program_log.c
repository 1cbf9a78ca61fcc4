/* Steps of a program that append, compact and set options, and the bound for
 * the size of its directory. */
#include "tests/crash/program.h"

#include <errno.h>
#include <inttypes.h>

/* ---- appends ---- */

/* Returns false if the disk is full. */
bool try_op(struct op op)
{
    uint8_t kind = op.stamp == 0 ? WAL_OP_DEL
                   : op.key % 4  ? WAL_OP_SET
                                 : WAL_OP_MOD;
    uint64_t policy;
    EXPECT(p->last + 1 < OPS_MAX);
    world->ops[p->last + 1] = op;
    __atomic_add_fetch(&p->last, 1, __ATOMIC_RELEASE);
    if ((op.n_more > 0
             ? append_batch(&op)
             : append_one(kind, map_key(op.key), map_value(op.stamp))) != 0) {
        EXPECT(errno == ENOSPC);
        p->last--;
        return false;
    }
    op_apply(&op, &store);
    EXPECT(wal_get_option(wal, WAL_OPTION_SYNC_POLICY, &policy) == 0);
    p->durable = policy == WAL_SYNC_ALWAYS ? p->last : wal_durable_seq(wal);
    return true;
}

/* The stamp 0 deletes the key. */
bool try_append(unsigned key, uint64_t stamp)
{
    return try_op((struct op){.key = key, .stamp = stamp});
}

uint64_t new_value(unsigned bytes)
{
    return map_stamp(++p->serial,
                     (uint32_t)sim_random_range(&values, bytes / 2, bytes));
}

void change_keys(unsigned n, unsigned deleted_permille)
{
    while (n-- > 0) {
        unsigned key = (unsigned)sim_random_below(&values, p->n_keys);
        if (p->has_batches && sim_random_chance(&values, 500)) {
            EXPECT(try_batch(key, p->value_bytes));
            continue;
        }
        EXPECT(try_append(key, sim_random_chance(&values, deleted_permille)
                                   ? 0
                                   : new_value(p->value_bytes)));
    }
}

void step_write(void)
{
    unsigned n = ONE_OF(1, 10, 60, 300);
    trace("write");
    change_keys(n, ONE_OF(0, 200, 900));
}

void step_sync(void)
{
    trace("sync");
    EXPECT((draw(2) ? wal_incremental_sync(wal, NULL) : wal_force_sync(wal)) ==
           0);
    EXPECT(wal_durable_seq(wal) == p->last);
    p->durable = p->last;
}

/* ---- the size of the directory ---- */

/* The size of the oldest segment, if it is sealed and has operations for which
 * no compaction is due. A burst makes the active segment large; an idle log
 * seals it, but can release it only after a compaction of its last operations.
 */
static uint64_t kept_segment_bytes(void)
{
    wal_file_info_t oldest;
    size_t n_files;
    EXPECT(wal_list_files(wal, &oldest, 1, &n_files) == 0 && n_files > 0);
    return oldest.sealed && oldest.last_seq > get_stats().compact_seq &&
                   oldest.last_seq + p->threshold > p->last
               ? oldest.file_bytes
               : 0;
}

/* No compaction is due for the last `threshold` operations. So they count, and
 * so do the values that they have replaced. Each operation can take a block of
 * the log. */
static bool is_bounded(bool prints)
{
    static struct map old;
    uint64_t bytes = 0, n = 0;
    memset(&old, 0, sizeof old);
    for (uint64_t seq = 1; seq <= p->last; seq++) {
        if (seq + p->threshold <= p->last) {
            op_apply(&world->ops[seq], &old);
        } else {
            bytes += op_bytes(&world->ops[seq]);
            n++;
        }
    }
    for (unsigned k = 0; k < MAP_KEYS; k++) {
        bytes += map_stamp_bytes(old.stamps[k]);
        n += old.stamps[k] != 0;
    }
    uint64_t chain = host_bytes("data/snapshots"), log = host_bytes("data/log");
    uint64_t chain_max = 3 * bytes + 3 * MIB / 2;
    uint64_t log_max = 2 * (bytes + n * BLOCK) + MIB +
                       6 * (p->file_bytes < MIB ? p->file_bytes : MIB);
    log_max += kept_segment_bytes();
    if (prints) {
        printf("base and deltas: %" PRIu64 " of %" PRIu64
               " bytes; log: %" PRIu64 " of %" PRIu64 "\n",
               chain, chain_max, log, log_max);
    }
    return chain <= chain_max && log <= log_max &&
           host_bytes("data/reserve") <= 16 * MIB;
}

void start_compaction(void)
{
    set_option(wal, WAL_OPTION_RETAIN_BYTES, 0);
    set_option(wal, WAL_OPTION_RETAIN_SECONDS, 0);
    if (!wal->compact_running) {
        EXPECT(wal_start_compaction(wal, &store, map_keys) == 0);
    }
}

void step_idle(void)
{
    trace("idle");
    start_compaction();
    for (unsigned i = 0; i < 5 || !is_bounded(false); i++) {
        EXPECT(i < WAITS_MAX || is_bounded(true));
        i < 20 ? host_skip_ms(500) : host_run_ms(10000);
    }
    world->seen.bounds++;
}

static int list_keys(void *map, char ***keys, int *count)
{
    in_other_thread(step_write);
    int rv = map_keys(map, keys, count);
    in_other_thread(step_write);
    return rv;
}

/* The store is right, empty, that of the snapshot, or differs in one key. The
 * next replay checks that the state has stayed. */
void step_compact(void)
{
    static struct map wrong;
    struct map *shown = draw(3) == 0 ? &wrong : &store;
    uint64_t before = p->last;
    unsigned way = draw(4);
    trace(shown == &store ? "compact" : "compact with a wrong store");
    wrong = way == 0   ? (struct map){.position = 0}
            : way == 1 ? p->saved
                       : store;
    if (way > 1) {
        wrong.stamps[draw(p->n_keys)] = way == 2 ? 0 : new_value(10);
    }
    bool differs =
        memcmp(shown->stamps, store.stamps, sizeof store.stamps) != 0;
    for (unsigned k = 0; p->is_binary && k < MAP_KEYS; k++) {
        differs &= store.stamps[k] == 0; /* binary data is not compared */
    }
    bool fails = draw(8) == 0;
    shown->manner = fails ? MAP_FAILS : MAP_WORKS;
    int rv = wal_compact_logs(wal, shown, list_keys, map_get);
    int expected = fails                          ? ECANCELED
                   : differs && p->last == before ? EINVAL
                                                  : 0;
    EXPECT((rv == 0 ? 0 : errno) == expected);
    world->seen.wrong_stores += expected == EINVAL;
    store.manner = MAP_WORKS;
}

/* ---- other steps ---- */

void step_options(void)
{
    trace("options");
    set_option(wal, WAL_OPTION_SYNC_POLICY, 1 + draw(3));
    set_option(wal, WAL_OPTION_BATCH_SIZE, ONE_OF(1, 100, 10000));
    set_option(wal, WAL_OPTION_SYNC_INTERVAL_MS, ONE_OF(1, 5000));
    set_option(wal, WAL_OPTION_COMPACT_RATIO, ONE_OF(0, 30));
    set_option(wal, WAL_OPTION_COMPACT_LOG_BYTES, ONE_OF(0, 100 * KIB));
    set_option(wal, WAL_OPTION_COMPACT_RATE, ONE_OF(0, MIB, 32 * MIB));
    set_option(wal, WAL_OPTION_RETAIN_BYTES, ONE_OF(0, 0, MIB));
    set_option(wal, WAL_OPTION_RETAIN_SECONDS, ONE_OF(0, 0, 3600));
    wal->compact_running &= draw(3) != 0;
    wal->incremental_running = 0;
    EXPECT(draw(3) == 0 || wal_start_incremental_sync(wal, NULL) == 0);
}

void step_housekeeping(void)
{
    wal_file_info_t oldest;
    size_t n_files;
    trace("housekeeping");
    wal_cleanup_old_logs(wal, draw(p->last + 9));
    EXPECT(wal_list_files(wal, &oldest, 1, &n_files) == 0);
    EXPECT(n_files > 0 && oldest.first_seq <= p->last + 1);
    is_joint ? persist_reset_stats(&state) : wal_reset_stats(wal);
    persist_stats_t stats = get_stats();
    EXPECT(stats.write_ops == 0 && stats.last_seq == p->last);
}

/* Spool 4 MiB of messages, and delete them later. */
void step_queue(void)
{
    static void (*const between[])(void) = {step_idle, step_compact,
                                            step_snapshot};
    unsigned n = ONE_OF(100, 400, 1200), notes_position = draw(2);
    for (int drains = 0; drains <= 1; drains++) {
        trace(drains ? "drain a queue" : "fill a queue");
        for (unsigned i = 1; i <= n; i++) {
            EXPECT(
                try_append(MAP_KEYS - i, drains ? 0 : new_value(5 * MIB / n)));
            EXPECT(!notes_position || try_append(0, new_value(8)));
        }
        for (unsigned i = 0; !drains && i < 2; i++) {
            between[draw(N_OF(between))]();
        }
    }
    step_idle();
    world->seen.queues++;
}

bool try_large(unsigned key)
{
    world->seen.large_values++;
    return p->has_batches && draw(2)
               ? try_batch(key, 300 * KIB)
               : try_append(key, new_value(MAP_VALUE_MAX));
}

/* Values and batches that need segments of their own, among small ones. */
void step_large_values(void)
{
    trace("large values");
    for (unsigned n = ONE_OF(1, 4); n > 0; n--) {
        EXPECT(try_large(0));
        change_keys(draw(3), 0);
    }
    draw(2) ? step_recover() : step_idle();
    for (unsigned key = 0; key < BATCH_KEYS_MAX; key++) {
        EXPECT(try_append(key, 0));
    }
}

/* A tool that opens, overwrites ten keys and closes. It is never idle, so the
 * test is whether the log after the base stays bounded. */
void step_short_lives(void)
{
    unsigned recovers = draw(2), n = p->threshold / 4 + 20, n_live = 0;
    step_compact();
    for (unsigned k = 0; k < MAP_KEYS; k++) {
        n_live += store.stamps[k] != 0;
    }
    uint64_t allowed =
        2 * (p->last - get_stats().compact_seq + n) + p->threshold;
    for (unsigned life = 0; life < 12; life++) {
        close_handles();
        open_handles();
        if (recovers && n_live < 100) {
            step_recover();
        }
        start_compaction();
        for (unsigned i = 0; i < n; i++) {
            EXPECT(try_append(i % 10, new_value(200 * KIB / n)));
        }
        EXPECT(p->last - get_stats().compact_seq <= allowed);
    }
    world->seen.short_lives++;
}
