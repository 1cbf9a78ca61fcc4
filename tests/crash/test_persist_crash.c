/* The persistence library on a simulated disk that crashes, by random steps.
 *
 * Each seed opens one directory several times: appends that wait or do not,
 * forced syncs, both compactions, merges and cleaning, then a clean close, a
 * killed process or a power failure, between two calls or before any disk
 * operation, also during recovery. There are no threads.
 *
 * After each recovery the state must be valid (persist_model.h), every file
 * must be explained, and a second recovery must find the same.
 *
 * Arguments: [first seed] [number of seeds]. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "persist/compact.h"
#include "util/block.h"
#include "tests/crash/persist_model.h"
#include "tests/crash/seeded_disk.h"

enum { RUNS = 6, STEPS_MAX = 160 };

struct world {
    struct seeded_disk sim;
    struct persist_model model;
    wal_t wal;
    bool is_open;
    uint64_t n_crashes, n_appends, n_compactions, n_lost;
};

/* A call that must not fail unless the disk has failed. */
static void expect(const struct world *w, int rv, const struct err_info *info)
{
    if (rv != 0 && !w->sim.disk.frozen) {
        fail_msg("seed %llu: %s", (unsigned long long)w->sim.seed,
                 info->message);
    }
}

/* ---- steps ----------------------------------------------------------------*/

static void step_append(struct world *w)
{
    struct err_info info = {0};
    bool waits = happens(&w->sim, 300);
    w->wal.wal_private->options[WAL_OPTION_SYNC_POLICY] =
        waits                   ? WAL_SYNC_ALWAYS
        : happens(&w->sim, 500) ? WAL_SYNC_BATCH
                                : WAL_SYNC_INTERVAL;
    expect(w, persist_model_append(&w->model, &w->wal, &info), &info);
    if (waits && !w->sim.disk.frozen) {
        w->model.durable = w->model.appended;
    }
    w->n_appends++;
}

static void step_compact(struct world *w)
{
    unsigned n_files = w->wal.wal_private->compaction.chain.n_files;
    uint64_t what = below(&w->sim, 10);
    struct err_info info = {0};
    int rv;
    if (what < 5) {
        rv = compact_now(w->wal.wal_private, false, &info);
    } else if (what < 7 && n_files > 0) {
        rv = persist_model_merge(&w->wal, (unsigned)below(&w->sim, n_files),
                                 &info);
    } else {
        rv = persist_model_compact(&w->model, &w->wal, &info);
    }
    expect(w, rv, &info);
    w->n_compactions += rv == 0;
}

static void tick(struct wal_private *wal)
{
    pthread_mutex_lock(&wal->lock);
    service_tick(wal);
    commit_wait(wal, 1);
    pthread_mutex_unlock(&wal->lock);
}

static void step(struct world *w)
{
    struct err_info info = {0};
    uint64_t what = below(&w->sim, 100);
    uint64_t durable;
    if (what < 75) {
        step_append(w);
    } else if (what < 85) {
        expect(w, commit_force(w->wal.wal_private, &info), &info);
    } else if (what < 92) {
        step_compact(w);
    } else if (what < 95) {
        wal_cleanup_old_logs(&w->wal, below(&w->sim, w->model.appended + 2));
    } else {
        tick(w->wal.wal_private);
    }
    durable = commit_durable_seq(w->wal.wal_private);
    assert_true(durable <= w->model.appended);
    if (!w->sim.disk.frozen && durable > w->model.durable) {
        w->model.durable = durable;
    }
}

/* ---- runs -----------------------------------------------------------------*/

static int try_open(struct world *w)
{
    struct err_info info = {0};
    int rv = persist_model_open(&w->wal, "/n1/wal", false, &info);
    expect(w, rv, &info);
    w->is_open = rv == 0;
    if (rv == 0) {
        w->wal.wal_private->compaction.limits.memory_bytes =
            8192 + below(&w->sim, 100000);
    }
    return rv;
}

static void close_log(struct world *w)
{
    if (w->is_open) {
        wal_destroy(&w->wal);
        w->is_open = false;
    }
}

static void crash(struct world *w)
{
    bool power = happens(&w->sim, 600);
    sim_disk_freeze(&w->sim.disk); /* what close would write never arrives */
    close_log(w);
    w->sim.freeze_in = 0;
    sim_disk_crash(&w->sim.disk, power);
    w->n_crashes++;
}

static void check(struct world *w)
{
    struct err_info info = {0};
    uint64_t appended = w->model.appended;
    uint64_t last = wal_last_seq(&w->wal);
    expect(w, persist_model_check(&w->model, 1, &w->wal, true, &info), &info);
    if (last < w->model.durable || last > w->model.appended) {
        fail_msg("seed %llu: the last of %llu operations has the state of "
                 "%llu to %llu",
                 (unsigned long long)w->sim.seed, (unsigned long long)last,
                 (unsigned long long)w->model.durable,
                 (unsigned long long)w->model.appended);
    }
    w->model.durable = last;
    w->model.appended = last;
    w->n_lost += appended - last;
    for (size_t i = 0; i < sim_disk_n_files(&w->sim.disk); i++) {
        uint64_t size;
        const char *path = sim_disk_file(&w->sim.disk, i, &size);
        if (!persist_model_explains(path)) {
            fail_msg("seed %llu: %s is left", (unsigned long long)w->sim.seed,
                     path);
        }
    }
}

static void begin_run(struct world *w)
{
    uint64_t last;
    while (happens(&w->sim, 300)) {
        w->sim.freeze_in = sim_random_range(&w->sim.random, 1, 40);
        (void)try_open(w);
        crash(w);
    }
    assert_int_equal(try_open(w), 0);
    if (happens(&w->sim, 300)) {
        last = wal_last_seq(&w->wal);
        crash(w);
        assert_int_equal(try_open(w), 0);
        assert_int_equal(wal_last_seq(&w->wal), last);
    }
    check(w);
}

static void end_run(struct world *w)
{
    if (!w->sim.disk.frozen && happens(&w->sim, 300)) {
        if (happens(&w->sim, 400)) {
            w->sim.freeze_in = sim_random_range(&w->sim.random, 1, 20);
        }
        close_log(w);
        if (!w->sim.disk.frozen) {
            w->model.durable = w->model.appended;
        }
    }
    crash(w);
}

static uint64_t first_seed = 1;
static uint64_t n_seeds = 300;

static void test_persist_crash_anywhere_leaves_a_valid_state(void **state)
{
    static struct world w;
    uint64_t n_crashes = 0;
    uint64_t n_appends = 0;
    uint64_t n_compactions = 0;
    uint64_t n_lost = 0;
    (void)state;
    for (uint64_t i = 0; i < n_seeds; i++) {
        memset(&w, 0, sizeof w);
        w.model.n_keys = 12;
        w.model.value_max = MODEL_VALUE_MAX;
        seeded_disk_open(&w.sim, first_seed + i);
        for (int run = 0; run < RUNS; run++) {
            uint64_t n = sim_random_range(&w.sim.random, 1, STEPS_MAX);
            begin_run(&w);
            if (happens(&w.sim, 500)) {
                w.sim.freeze_in = sim_random_range(&w.sim.random, 1, 400);
            }
            while (n-- > 0 && !w.sim.disk.frozen) {
                step(&w);
            }
            end_run(&w);
        }
        n_crashes += w.n_crashes;
        n_appends += w.n_appends;
        n_compactions += w.n_compactions;
        n_lost += w.n_lost;
        seeded_disk_close(&w.sim);
        assert_int_equal(block_bytes_in_use(), 0);
    }
    print_message("%llu seeds: %llu crashes, %llu appends, %llu compactions, "
                  "%llu lost that were not durable\n",
                  (unsigned long long)n_seeds, (unsigned long long)n_crashes,
                  (unsigned long long)n_appends,
                  (unsigned long long)n_compactions,
                  (unsigned long long)n_lost);
    /* A run that did too little is invalid. */
    assert_true(n_crashes >= 5 * n_seeds && n_appends >= 100 * n_seeds);
    assert_true(n_compactions >= 5 * n_seeds && n_lost >= n_seeds);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_persist_crash_anywhere_leaves_a_valid_state),
    };
    seeds_from_args(argc, argv, &first_seed, &n_seeds);
    return cmocka_run_group_tests_name("persist_crash", tests, NULL, NULL);
}
