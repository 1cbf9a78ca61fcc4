/* The log against a model, on a simulated disk that crashes.
 *
 * Each seed opens one log several times: random appends, truncations, resets,
 * releases and hard states, with delayed jobs, then a clean close, a killed
 * process or a power failure, between two calls or before any disk operation,
 * also during recovery. Unsynced writes are lost, kept or torn, and writes and
 * syncs fail (tests/sim/sim_disk.h).
 * Compression is turned on and off, so compressed and plain frames are mixed.
 *
 * After each recovery:
 *  1. the log opens;
 *  2. every entry through the reported durable index exists as last written,
 * and durable truncations and resets are not undone;
 *  3. each entry follows the one that it was appended after;
 *  4. term and vote are the last durable ones, or later ones;
 *  5. first index <= released + 1, and the term before it is known;
 *  6. a second recovery finds the same;
 *  7. under a relaxed sync policy, only a power failure or a failed write loses
 *     persisted entries; the log then reports possible data loss at every
 *     opening until it is cleared.
 *
 * Arguments: [first seed] [number of seeds]. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/block.h"
#include "util/byte.h"
#include "raftlog/raftlog.h"
#include "tests/crash/seeded_disk.h"
#include "tests/lib/log_owner.h"
#include "tests/lib/noise.h"

enum {
    INDEX_MAX = 1 << 15,
    UID_MAX = 1 << 16,
    RUNS = 6,
    STEPS = 60,
    SEGMENT = 16 * 4096
};

/* One entry that was ever appended, and the root of each log. */
struct entry_fact {
    uint32_t before; /* the entry before it */
    uint32_t size;
    uint64_t term;
    uint64_t index;
};

struct world {
    struct log_owner owner; /* first: on_fatal gets it */
    struct seeded_disk sim;

    /* The model: the log as appended. */
    struct entry_fact *facts; /* by uid */
    uint32_t n_facts;
    uint32_t *uids; /* by index */
    uint64_t base;  /* entries through base are released or covered */
    uint64_t last;
    uint64_t term;
    /* Highest durable index that was reported, and the entries through it.
     * After a reset that is not durable: those of the log before it. */
    uint64_t durable;
    uint64_t persisted; /* the same under the policy in force */
    /* Since the last recovery that was checked. */
    bool power_was_cut;
    bool write_failed;
    bool loss_not_recorded; /* the process ended before it could */
    bool closed_clean;
    bool must_report; /* possible data loss */
    bool reset_open;
    uint64_t reset_index;
    uint32_t *old_uids;
    uint64_t old_base, old_durable;
    /* Hard states are numbered by their term. */
    uint64_t hard_given, hard_durable;

    uint64_t n_crashes, n_entries, n_lost_resets, n_suspended, n_failed;
    uint64_t n_mixed_runs,
        n_plain_runs; /* with and without compressed frames */
};

/* ---- the owner of the log -------------------------------------------------*/

static void on_fatal(struct log_owner *o)
{
    struct world *w = (struct world *)o;
    if (w->sim.disk.stats.n_errors_injected > w->n_failed) {
        w->n_failed = w->sim.disk.stats.n_errors_injected;
        w->write_failed = true;
        w->loss_not_recorded = w->loss_not_recorded || w->sim.disk.frozen;
    } else if (!w->sim.disk.frozen) {
        fail_msg("seed %llu: fatal: %s", (unsigned long long)w->sim.seed,
                 o->fatal.message);
    }
}

/* ---- the model ------------------------------------------------------------*/

static uint32_t new_fact(struct world *w, uint32_t before, uint64_t index,
                         uint64_t term, uint32_t size)
{
    struct entry_fact *f = &w->facts[w->n_facts];
    assert_true(w->n_facts < UID_MAX);
    f->before = before;
    f->index = index;
    f->term = term;
    f->size = size;
    return w->n_facts++;
}

/* Every other entry compresses. */
static uint8_t payload_byte(uint32_t uid, uint32_t at)
{
    return noise_byte(uid, uid % 2 == 0 ? at % 24 : at);
}

static struct raftlog_entry make_entry(const struct world *w, uint32_t uid)
{
    const struct entry_fact *f = &w->facts[uid];
    struct raftlog_entry e = {0};
    uint8_t *data = block_new(f->size);
    struct byte_writer writer = byte_writer(data, f->size);
    assert_non_null(data);
    byte_put_u32(&writer, uid);
    for (uint32_t i = 4; i < f->size; i++) {
        data[i] = payload_byte(uid, i);
    }
    e.term = f->term;
    e.kind = (uint8_t)(uid % 5);
    e.size = f->size;
    e.data = data;
    e.block = data;
    return e;
}

/* The uid of an entry that came from the log, all its bytes checked. */
static uint32_t check_entry(struct world *w, uint64_t index,
                            const struct raftlog_entry *e)
{
    const uint8_t *data = e->data;
    struct byte_reader r = byte_reader(e->data, e->size);
    uint32_t uid = byte_get_u32(&r);
    assert_false(r.failed);
    assert_true(uid < w->n_facts);
    assert_int_equal(w->facts[uid].index, index);
    assert_int_equal(w->facts[uid].term, e->term);
    assert_int_equal(w->facts[uid].size, e->size);
    assert_int_equal(e->kind, uid % 5);
    for (uint32_t i = 4; i < e->size; i++) {
        if (data[i] != payload_byte(uid, i)) {
            fail_msg("seed %llu: entry %llu differs at byte %u",
                     (unsigned long long)w->sim.seed, (unsigned long long)index,
                     i);
        }
    }
    return uid;
}

/* Record what the log reports as durable. */
static void observe(struct world *w)
{
    uint64_t durable;
    uint64_t persisted;
    if (w->owner.n_fatal > 0 || w->sim.disk.frozen) {
        return;
    }
    durable = raftlog_durable_index(w->owner.log);
    persisted = raftlog_persisted_index(w->owner.log);
    assert_true(durable <= persisted && persisted <= w->last);
    w->persisted = persisted;
    if (w->reset_open && durable > w->reset_index) {
        w->reset_open = false;
    }
    w->durable = durable;
    if (raftlog_hard_state_durable(w->owner.log)) {
        w->hard_durable = w->hard_given;
    }
}

/* ---- steps ----------------------------------------------------------------*/

static void step_append(struct world *w)
{
    struct raftlog_entry entries[8];
    size_t n = (size_t)sim_random_range(&w->sim.random, 1, 8);
    uint64_t first = w->last + 1;
    uint32_t before;
    int rv;
    if (happens(&w->sim, 150) && w->last > w->base) {
        first = w->last - below(&w->sim, w->last - w->base);
        w->term++;
    }
    w->term += happens(&w->sim, 50);
    before = w->uids[first - 1];
    for (size_t i = 0; i < n; i++) {
        uint32_t size = (uint32_t)sim_random_range(&w->sim.random, 4, 3000);
        if (happens(&w->sim, 10)) {
            size += (uint32_t)below(&w->sim, 2 * SEGMENT);
        }
        before = new_fact(w, before, first + i, w->term, size);
        w->uids[first + i] = before;
        entries[i] = make_entry(w, before);
    }
    w->last = first + n - 1;
    if (first <= w->durable) {
        w->durable = first - 1;
    }
    if (first <= w->persisted) {
        w->persisted = first - 1;
    }
    rv = raftlog_append(w->owner.log, first, entries, n);
    for (size_t i = 0; i < n; i++) {
        block_unref(entries[i].block);
    }
    assert_true(rv == 0 || w->owner.n_fatal > 0);
    w->n_entries += n;
}

static void step_reset(struct world *w)
{
    uint64_t index = w->base + below(&w->sim, w->last - w->base + 40);
    if (w->reset_open) {
        return; /* the model has one log before a reset, not two */
    }
    memcpy(w->old_uids, w->uids, INDEX_MAX * sizeof *w->uids);
    w->old_base = w->base;
    w->old_durable = w->durable;
    w->reset_open = true;
    w->reset_index = index;
    w->term++;
    w->uids[index] = new_fact(w, 0, index, w->term, 0);
    w->base = index;
    w->last = index;
    w->durable = index;
    w->persisted = index;
    assert_true(raftlog_reset(w->owner.log, index, w->term) == 0 ||
                w->owner.n_fatal > 0);
}

static void step_release(struct world *w)
{
    uint64_t through = w->base + below(&w->sim, w->durable - w->base + 1);
    raftlog_release(w->owner.log, through);
    if (w->owner.n_fatal == 0) {
        w->base = raftlog_first_index(w->owner.log) - 1;
        assert_true(w->base == through);
    }
}

static void on_read(void *ctx, int status, uint64_t first,
                    const struct raftlog_entry *entries, size_t n)
{
    struct world *w = ctx;
    for (size_t i = 0; status == 0 && i < n; i++) {
        uint32_t uid = check_entry(w, first + i, &entries[i]);
        assert_int_equal(uid, w->uids[first + i]);
    }
}

static void step_read(struct world *w)
{
    uint64_t first;
    if (w->last == w->base) {
        return;
    }
    first = w->base + 1 + below(&w->sim, w->last - w->base);
    (void)raftlog_read(w->owner.log, first, w->last, 10000, on_read, w);
}

static struct raftlog_sync_policy draw_policy(struct world *w)
{
    struct raftlog_sync_policy p = {(enum raftlog_sync)below(&w->sim, 3),
                                    sim_random_range(&w->sim.random, 1, 40),
                                    sim_random_range(&w->sim.random, 1, 200)};
    return p;
}

static void step_sync(struct world *w)
{
    struct raftlog_sync_policy policy = draw_policy(w);
    switch (below(&w->sim, 3)) {
    case 0:
        (void)raftlog_set_sync(w->owner.log, &policy);
        raftlog_set_compression(w->owner.log, policy.interval_ms % 4 != 0);
        break;
    case 1:
        raftlog_force_sync(w->owner.log);
        break;
    default:
        (void)raftlog_clear_data_loss(w->owner.log);
        w->must_report = false;
        break;
    }
}

static void step(struct world *w)
{
    uint64_t what = below(&w->sim, 103);
    observe(w);
    if (what >= 100) {
        step_sync(w);
    } else if (what < 35) {
        step_append(w);
    } else if (what < 41) {
        w->hard_given++;
        (void)raftlog_set_hard_state(w->owner.log, w->hard_given,
                                     w->hard_given + 7);
    } else if (what < 42) {
        step_reset(w);
    } else if (what < 48) {
        step_release(w);
    } else if (what < 54) {
        step_read(w);
    } else if (what < 62) {
        raftlog_tick(w->owner.log);
    } else if (what < 75) {
        if (w->owner.jobs.n > 0) {
            job_list_run(&w->owner.jobs,
                         (size_t)below(&w->sim, w->owner.jobs.n));
        }
    } else {
        (void)sim_clock_step(&w->sim.clock, w->sim.clock.now_us + 100000);
        raftlog_poll(w->owner.log);
    }
}

/* ---- runs -----------------------------------------------------------------*/

struct recovered {
    struct world *w;
    uint32_t *uids;
    uint64_t next;
};

static int on_scan(void *ctx, uint64_t index, const struct raftlog_entry *e)
{
    struct recovered *r = ctx;
    assert_int_equal(index, r->next);
    r->uids[index] = check_entry(r->w, index, e);
    r->next++;
    return 0;
}

/* Whether the recovered log has the entries through `durable` of this log. */
static bool holds(const uint32_t *uids, uint64_t base, uint64_t durable,
                  const uint32_t *back, uint64_t first, uint64_t last)
{
    if (first > base + 1 || last < durable) {
        return false;
    }
    for (uint64_t i = base + 1; i <= durable; i++) {
        if (back[i] != uids[i]) {
            return false;
        }
    }
    return true;
}

/* Check rules 2, 3 and 5, then set the model to the recovered log. */
static void check_recovered(struct world *w,
                            const struct raftlog_report *report)
{
    uint64_t first = report->first_index;
    uint64_t last = report->last_index;
    uint32_t *back = calloc(INDEX_MAX, sizeof *back);
    struct recovered r = {w, back, first};
    bool as_new;
    bool as_old;
    bool whole;
    assert_non_null(back);
    assert_true(last < INDEX_MAX - 100);
    assert_int_equal(log_owner_scan(&w->owner, first, last, on_scan, &r), 0);
    assert_int_equal(r.next, last + 1);
    for (uint64_t i = first + 1; i <= last; i++) {
        assert_int_equal(w->facts[back[i]].before, back[i - 1]);
    }
    as_new = holds(w->uids, w->base, w->durable, back, first, last);
    as_old = w->reset_open &&
             holds(w->old_uids, w->old_base, w->old_durable, back, first, last);
    if (!as_new && !as_old) {
        fail_msg("seed %llu: durable entries lost: recovered %llu..%llu, "
                 "%llu..%llu (base %llu) were durable",
                 (unsigned long long)w->sim.seed, (unsigned long long)first,
                 (unsigned long long)last, (unsigned long long)w->base + 1,
                 (unsigned long long)w->durable, (unsigned long long)w->base);
    }
    w->n_lost_resets += !as_new;
    whole = w->reset_open ||
            holds(w->uids, w->base, w->persisted, back, first, last);
    if (!whole && !w->power_was_cut && !w->write_failed) {
        fail_msg("seed %llu: a killed process lost entries: recovered %llu, "
                 "%llu were persisted",
                 (unsigned long long)w->sim.seed, (unsigned long long)last,
                 (unsigned long long)w->persisted);
    }
    if (((!whole && !w->loss_not_recorded) || w->must_report) &&
        !report->data_loss) {
        fail_msg("seed %llu: the log does not report possible data loss",
                 (unsigned long long)w->sim.seed);
    }
    if (report->data_loss && w->closed_clean && !w->must_report) {
        fail_msg("seed %llu: data loss reported after a clean close",
                 (unsigned long long)w->sim.seed);
    }
    w->n_suspended += !whole;
    w->must_report = report->data_loss;
    w->power_was_cut = false;
    w->write_failed = false;
    w->loss_not_recorded = false;
    w->closed_clean = false;
    w->persisted = last;
    if (last >= first) { /* the root of the recovered log */
        back[first - 1] = w->facts[back[first]].before;
        if (w->facts[back[first - 1]].index == first - 1) {
            assert_int_equal(raftlog_term(w->owner.log, first - 1),
                             w->facts[back[first - 1]].term);
        }
    } else {
        /* An empty log can be both: only its term tells. */
        back[last] = w->uids[last];
        if (as_old &&
            raftlog_term(w->owner.log, last) != w->facts[back[last]].term) {
            back[last] = w->old_uids[last];
        }
        assert_int_equal(raftlog_term(w->owner.log, last),
                         w->facts[back[last]].term);
    }
    memcpy(w->uids, back, INDEX_MAX * sizeof *back);
    free(back);
    w->base = first - 1;
    w->last = last;
    w->durable = last;
    w->reset_open = false;
    assert_true(report->current_term >= w->hard_durable);
    assert_true(report->current_term <= w->hard_given);
    assert_true(report->voted_for ==
                (report->current_term == 0 ? 0 : report->current_term + 7));
    w->hard_durable = report->current_term;
    w->hard_given = report->current_term;
}

static int try_open(struct world *w, struct raftlog_report *report)
{
    int rv = log_owner_open(&w->owner);
    *report = w->owner.report;
    if (rv != 0 && !w->sim.disk.frozen &&
        w->sim.disk.stats.n_errors_injected == w->n_failed) {
        fail_msg("seed %llu: does not open: %s",
                 (unsigned long long)w->sim.seed, w->owner.info.message);
    }
    return rv;
}

static void crash(struct world *w)
{
    bool power_failure = happens(&w->sim, 600);
    if (w->owner.log != NULL) {
        if (power_failure) {
            sim_disk_freeze(&w->sim.disk);
        }
        raftlog_abandon(w->owner.log);
        w->owner.log = NULL;
    }
    job_list_run_all(&w->owner.jobs);
    w->sim.freeze_in = 0;
    w->sim.disk.fail_writes = 0;
    w->sim.disk.fail_syncs = 0;
    if (w->n_failed < w->sim.disk.stats.n_errors_injected) {
        w->n_failed = w->sim.disk.stats.n_errors_injected;
        w->write_failed = true;
        w->loss_not_recorded = true;
    }
    w->owner.n_fatal = 0;
    sim_disk_crash(&w->sim.disk, power_failure);
    w->power_was_cut = w->power_was_cut || power_failure;
    w->n_crashes++;
}

/* Open, perhaps with crashes inside recovery, and check. */
static void begin_run(struct world *w)
{
    struct raftlog_report report;
    struct raftlog_report again;
    w->owner.options.sync = draw_policy(w);
    w->owner.options.compresses = w->owner.options.sync.interval_ms % 3 != 0;
    w->owner.options.sync_kinds =
        happens(&w->sim, 500) ? 1U << below(&w->sim, 5) : 0;
    while (happens(&w->sim, 300)) {
        if (happens(&w->sim, 200)) {
            w->sim.disk.fail_syncs = 1 + (unsigned)below(&w->sim, 2);
        } else {
            w->sim.freeze_in = sim_random_range(&w->sim.random, 1, 25);
        }
        if (try_open(w, &report) != 0) {
            w->owner.log = NULL;
        }
        crash(w);
        w->closed_clean = false; /* the mark may have been set again */
    }
    assert_int_equal(try_open(w, &report), 0);
    if (happens(&w->sim, 300)) {
        crash(w);
        w->closed_clean = false;
        assert_int_equal(try_open(w, &again), 0);
        assert_int_equal(again.last_index, report.last_index);
        assert_int_equal(again.current_term, report.current_term);
        assert_int_equal(again.torn_bytes, 0);
        report = again;
    }
    check_recovered(w, &report);
}

static void end_run(struct world *w)
{
    struct raftlog_stats stats;
    raftlog_get_stats(w->owner.log, &stats);
    w->n_mixed_runs += stats.written_bytes < stats.plain_bytes;
    w->n_plain_runs +=
        stats.written_bytes == stats.plain_bytes && stats.n_frames > 1;
    observe(w);
    if (w->owner.n_fatal > 0 || w->sim.disk.frozen || happens(&w->sim, 700)) {
        crash(w);
        return;
    }
    if (happens(&w->sim, 300)) {
        w->sim.freeze_in = sim_random_range(&w->sim.random, 1, 10);
    }
    raftlog_close(w->owner.log);
    w->owner.log = NULL;
    if (!w->sim.disk.frozen && w->owner.n_fatal == 0) {
        w->durable = w->last; /* close waits for pending writes */
        w->persisted = w->last;
        w->closed_clean = true;
        w->hard_durable = w->hard_given;
        w->reset_open = false;
    }
    crash(w);
}

static void world_open(struct world *w, uint64_t seed)
{
    memset(w, 0, sizeof *w);
    seeded_disk_open(&w->sim, seed);
    w->facts = calloc(UID_MAX, sizeof *w->facts);
    w->uids = calloc(INDEX_MAX, sizeof *w->uids);
    w->old_uids = calloc(INDEX_MAX, sizeof *w->old_uids);
    assert_non_null(w->facts);
    assert_non_null(w->uids);
    assert_non_null(w->old_uids);
    w->sim.disk.evicts_cache = true;
    w->n_facts = 1; /* uid 0: the root of a new log */
    log_owner_init(&w->owner, "/n1");
    w->owner.clock_us = &w->sim.clock.now_us;
    w->owner.on_fatal = on_fatal;
    w->owner.options.segment_bytes = SEGMENT;
    w->owner.options.cache_bytes = sim_random_range(&w->sim.random, 1, 100000);
    w->owner.options.batch_bytes_max =
        sim_random_range(&w->sim.random, 1000, 30000);
    w->owner.options.n_pooled_max = 1 + (unsigned)below(&w->sim, 4);
}

static void world_close(struct world *w)
{
    seeded_disk_close(&w->sim);
    free(w->facts);
    free(w->uids);
    free(w->old_uids);
}

static uint64_t first_seed = 1;
static uint64_t n_seeds = 400;

static void test_crash_log_keeps_what_was_durable(void **state)
{
    uint64_t n_crashes = 0;
    uint64_t n_entries = 0;
    uint64_t n_lost_resets = 0;
    uint64_t n_torn = 0;
    uint64_t n_suspended = 0;
    uint64_t n_failed = 0;
    uint64_t n_mixed = 0; /* logs with runs of both kinds */
    (void)state;
    for (uint64_t i = 0; i < n_seeds; i++) {
        struct world *w = malloc(sizeof *w);
        assert_non_null(w);
        world_open(w, first_seed + i);
        for (int run = 0; run < RUNS; run++) {
            uint64_t n = sim_random_range(&w->sim.random, 1, 2 * STEPS);
            uint64_t fail_at;
            begin_run(w);
            if (happens(&w->sim, 500)) {
                w->sim.freeze_in = sim_random_range(&w->sim.random, 1, 150);
            }
            fail_at = happens(&w->sim, 300) ? below(&w->sim, n) : n;
            while (n-- > 0 && w->owner.n_fatal == 0 && !w->sim.disk.frozen) {
                w->sim.disk.fail_writes += n == fail_at;
                step(w);
            }
            end_run(w);
        }
        n_crashes += w->n_crashes;
        n_entries += w->n_entries;
        n_lost_resets += w->n_lost_resets;
        n_torn += w->sim.disk.stats.n_torn;
        n_suspended += w->n_suspended;
        n_failed += w->n_failed;
        n_mixed += w->n_mixed_runs > 0 && w->n_plain_runs > 0;
        world_close(w);
        free(w);
        assert_int_equal(block_bytes_in_use(), 0);
    }
    print_message("%llu seeds: %llu crashes, %llu entries, %llu torn writes, "
                  "%llu resets lost before they were durable, %llu times "
                  "persisted entries lost, %llu failed writes and syncs\n",
                  (unsigned long long)n_seeds, (unsigned long long)n_crashes,
                  (unsigned long long)n_entries, (unsigned long long)n_torn,
                  (unsigned long long)n_lost_resets,
                  (unsigned long long)n_suspended,
                  (unsigned long long)n_failed);
    /* A run that did too little is invalid. */
    assert_true(n_crashes >= 5 * n_seeds && n_entries >= 100 * n_seeds);
    assert_true(n_seeds < 100 || (n_torn > n_seeds / 4 && n_lost_resets > 0 &&
                                  n_suspended > n_seeds / 10 &&
                                  n_failed > n_seeds && n_mixed > n_seeds / 2));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_crash_log_keeps_what_was_durable),
    };
    seeds_from_args(argc, argv, &first_seed, &n_seeds);
    return cmocka_run_group_tests_name("raftlog_crash", tests, NULL, NULL);
}
