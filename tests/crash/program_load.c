/* Steps of a program that writes faster than the throttle lets it compact.
 *
 * The host's processor is so slow that a quarter of a core compacts less than a
 * fifth of the load. The clock advances only after the library's threads have
 * gone to sleep, so a busy machine does not make them fall behind. */
#include "tests/crash/program.h"

#include <inttypes.h>

enum { TICK_MS = 200, TICK_BYTES = 400 * KIB, TICKS = 40, KEYS = 10 };
enum { OWN_RATE = 200 * KIB };

/* The size of the operations after a sequence. */
static uint64_t bytes_after(uint64_t seq)
{
    uint64_t bytes = 0;
    while (seq < p->last) {
        bytes += op_bytes(&world->ops[++seq]);
    }
    return bytes;
}

/* The same without what compresses well: the values of a batch are equal, and
 * so are the copies of a value. */
static uint64_t distinct_bytes_after(uint64_t seq)
{
    uint64_t bytes = 0;
    while (seq < p->last) {
        const struct op *op = &world->ops[++seq];
        bool has_value = (~op->deletions & ((2U << op->n_more) - 1)) != 0;
        bool is_copy = (op->stamp >> 32) % p->n_copies != 0;
        bytes += has_value && !is_copy ? map_stamp_bytes(op->stamp) : 0;
    }
    return bytes;
}

/* Returns the size of the log that waits for a compaction. */
static uint64_t write_for_a_tick(unsigned value_bytes)
{
    for (uint64_t bytes = 0; bytes < TICK_BYTES;) {
        uint64_t stamp = new_value(value_bytes);
        EXPECT(try_append(p->serial % KEYS, stamp));
        bytes += map_stamp_bytes(stamp);
    }
    EXPECT(wal_force_sync(wal) == 0);
    host_run_ms(TICK_MS);
    persist_stats_t stats = get_stats();
    uint64_t waiting = bytes_after(stats.compact_seq);
    if (is_verbose) {
        printf("%8" PRIu64 " %" PRIu64 " bytes wait\n", p->last, waiting);
    }
    EXPECT(stats.total_log_size >= distinct_bytes_after(stats.compact_seq) / 2);
    return waiting;
}

static void load_with_default_rate(unsigned value_bytes)
{
    uint64_t limit = ONE_OF(3 * MIB, 4 * MIB);
    trace("heavy load");
    set_option(wal, WAL_OPTION_COMPACT_LOG_BYTES, limit);
    host_slow_processor(true);
    for (unsigned i = 0; i < TICKS; i++) {
        EXPECT(write_for_a_tick(value_bytes) < 2 * limit);
    }
    host_slow_processor(false);
    world->seen.loads++;
}

/* A rate that the program has set is a limit, however much log waits. */
static void load_with_own_rate(unsigned value_bytes)
{
    trace("heavy load with a rate");
    set_option(wal, WAL_OPTION_COMPACT_RATE, OWN_RATE);
    set_option(wal, WAL_OPTION_COMPACT_LOG_BYTES, MIB / 2);
    uint64_t start_ms = host_now_ms(), before = p->last;
    for (unsigned i = 0; i < TICKS / 4; i++) {
        (void)write_for_a_tick(value_bytes);
    }
    uint64_t seq = get_stats().compact_seq;
    uint64_t compacted =
        seq > before ? bytes_after(before) - bytes_after(seq) : 0;
    EXPECT(compacted <= (host_now_ms() - start_ms) * OWN_RATE / 1000 + MIB);
    set_option(wal, WAL_OPTION_COMPACT_RATE, 0);
}

void step_load(void)
{
    unsigned value_bytes = ONE_OF(8 * KIB, 64 * KIB);
    step_compact();
    close_handles(); /* a new handle has the default rate */
    open_handles();
    start_compaction();
    load_with_default_rate(value_bytes);
    if (draw(2) == 0) {
        load_with_own_rate(value_bytes);
    }
    step_recover();
}

static void write_a_mib(void)
{
    for (unsigned i = 0; i < 10; i++) {
        EXPECT(try_append(p->serial % KEYS, new_value(128 * KIB)));
    }
    EXPECT(wal_force_sync(wal) == 0);
}

/* The disk is so slow that a compaction does not end. All appends must return
 * nevertheless, and they must take 0.7 s to double a log that has reached its
 * limit. A busy machine only adds to that time. */
void step_sustained_load(void)
{
    enum { LIMIT = 64 * MIB, DOUBLING_MS_MIN = 600 };
    uint64_t start_ms = 0;
    open_handles();
    trace("sustained load on a slow disk");
    start_compaction();
    host_stall_compaction(true);
    for (unsigned i = 0; !host_has_stalled(); i++) {
        EXPECT(i < WAITS_MAX);
        if (i < 25) { /* until a compaction is due */
            write_a_mib();
        }
        host_run_ms(TICK_MS);
    }
    for (uint64_t log = 0; log < 2 * LIMIT; log = get_stats().total_log_size) {
        start_ms = log < LIMIT ? host_now_ms() : start_ms;
        write_a_mib();
    }
    EXPECT(host_now_ms() - start_ms >= DOUBLING_MS_MIN);
    host_stall_compaction(false);
    for (unsigned i = 0; get_stats().total_log_size > LIMIT; i++) {
        EXPECT(i < WAITS_MAX);
        host_run_ms(TICK_MS);
    }
    step_idle();
    close_handles();
    world->seen.sustained_loads++;
}
