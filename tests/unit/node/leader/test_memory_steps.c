/* Above --memory-max, workers and consumer groups can drain a queue, but what
 * they add is bounded. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/harness.h"
#include "util/block.h"

enum {
    MIB = 1024 * 1024,
    LIMIT = 4 * MIB,
    STEP = LIMIT / 16 + MIB,
    WORDS_MAX = 16
};

static struct harness s;
static bool holds_job; /* for the next proposals */

/* Propose a command, in which %u is the number. */
__attribute__((format(printf, 1, 0))) static int propose(const char *format,
                                                         unsigned number)
{
    struct bytes argv[WORDS_MAX];
    struct proposal p = {
        .kind = PROPOSAL_COMMAND, .argv = argv, .holds_job = holds_job};
    char line[1100], *rest;
    uint32_t size;
    void *payload;
    int rv;

    snprintf(line, sizeof line, format, number);
    for (char *word = strtok_r(line, " ", &rest); word != NULL;
         word = strtok_r(NULL, " ", &rest)) {
        argv[p.argc++] = bytes_of(word);
    }
    p.code = command_find(bytes_of(line))->code;
    payload = proposal_encode(&p, &size);
    assert_non_null(payload);
    rv = leader_propose(s.leader, replica_term(s.r), payload, size);
    block_unref(payload);
    return rv;
}

/* Whether a command changes the data. Its trial may refuse it. */
__attribute__((format(printf, 1, 0))) static bool runs(const char *format,
                                                       unsigned number)
{
    struct checksum128 before = store_hash(machine_store(s.r->machine));
    int rv = propose(format, number);

    assert_true(rv == 0 || rv == ERR_MEMORY);
    harness_settle(&s);
    return !checksum128_equal(before, store_hash(machine_store(s.r->machine)));
}

/* Repeat a command until it is refused. Returns the state of the memory. */
__attribute__((format(printf, 1, 0))) static struct oom_status
flood(const char *format)
{
    static unsigned n;

    for (unsigned i = 0; runs(format, n++); i++) {
        assert_true(i < 1000);
    }
    return oom_status(leader_memory(s.leader));
}

static int setup(void **state)
{
    (void)state;
    holds_job = false;
    harness_open(&s, 1, 1);
    harness_settle(&s);
    s.leader->options.memory_max = LIMIT;
    s.leader->options.worker_keys = (struct worker_keys){
        WORKER_RECORD_KEYS, WORKER_QUEUE_KEYS, WORKER_SCHEDULE_KEYS};
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    harness_close(&s);
    return 0;
}

#define PAGE "SETRANGE page:%u 30000 x"
#define RESULT "SETRANGE celery-task-meta-%u 30000 x"

static void check_end(struct oom_status status, enum oom_stage stage,
                      int excess)
{
    assert_int_equal(status.stage, stage);
    assert_in_range(status.excess_bytes + 40000, excess, excess + 80000);
}

static void test_memory_each_kind_of_write_ends_at_its_step(void **state)
{
    (void)state;
    assert_int_equal(oom_status(leader_memory(s.leader)).stage, OOM_STAGE_NONE);
    assert_true(runs("RPUSH queue a b c %u", 0));
    check_end(flood(PAGE), OOM_STAGE_WRITES, LIMIT / 16);
    holds_job = true;
    check_end(flood(PAGE), OOM_STAGE_HOLDERS, 2 * STEP);
    assert_true(runs("RPOPLPUSH queue %01000u", 0));
    check_end(flood(RESULT), OOM_STAGE_RECORDS, 4 * STEP);
    assert_false(runs("RPOPLPUSH queue %01000u", 1));
    assert_true(runs("LPOP queue %u", 1));
}

static void test_memory_without_queues_ends_at_the_limit(void **state)
{
    (void)state;
    check_end(flood(PAGE), OOM_STAGE_WRITES, 0);
    assert_false(runs("HSET job:%u state started", 1));
}

static void test_memory_pipeline_of_records_ends_at_the_last_step(void **state)
{
    (void)state;
    (void)flood(PAGE);
    for (unsigned i = 0; i < 400; i++) {
        assert_int_equal(propose(RESULT, i), 0);
    }
    harness_settle(&s);
    check_end(oom_status(leader_memory(s.leader)), OOM_STAGE_RECORDS, 4 * STEP);
}

static void test_memory_of_the_process_bounds_the_steps(void **state)
{
    (void)state;
    (void)flood(PAGE);
    leader_set_free_memory(s.leader, 1, MIB);
    check_end(flood(RESULT), OOM_STAGE_RECORDS, MIB);
}

static void test_memory_of_a_smaller_voter_bounds_the_steps(void **state)
{
    (void)state;
    (void)flood(PAGE);
    s.leader->memory.voters_max = MIB;
    assert_in_range(flood(RESULT).excess_bytes, 4 * MIB, 5 * MIB);
}

static void test_memory_lowered_limit_stops_pops_before_records(void **state)
{
    unsigned n = 0;

    (void)state;
    assert_true(runs("RPUSH celery a b c d e f g h i j k %u", 0));
    (void)flood(PAGE);
    s.leader->options.memory_max = MIB;
    while (runs("BRPOP celery %u", 0)) {
        assert_true(runs("SETRANGE celery-task-meta-%u 500000 x", n++));
    }
    assert_in_range(n, 5, 7);
    assert_int_equal(oom_status(leader_memory(s.leader)).stage,
                     OOM_STAGE_TAKERS);
    assert_int_equal(propose("LPOP rq:queue:%u", 0), ERR_MEMORY);
    assert_true(runs("DEL celery-task-meta-%u", 0));
    assert_true(runs("BRPOP celery %u", 0));
}

static void test_memory_groups_are_bounded_and_drain(void **state)
{
    enum { N_ENTRIES = 1000, N_GROUPS = 60 };
    unsigned n = 0;

    (void)state;
    for (unsigned i = 1; i <= N_ENTRIES; i++) {
        assert_true(runs("XADD x %u f v", i));
    }
    for (unsigned i = 0; i < N_GROUPS; i++) {
        assert_true(runs("XGROUP CREATE x g%u 0", i));
    }
    (void)flood(PAGE);
    while (runs("XREADGROUP GROUP g%u c STREAMS x >", n)) {
        n++;
    }
    assert_in_range(n, 2, N_GROUPS - 2);
    assert_in_range(leader_memory(s.leader).used, LIMIT + 2 * STEP,
                    LIMIT + 3 * STEP);
    assert_true(runs("XGROUP DELCONSUMER x g%u c", 0));
    assert_true(runs("XGROUP DELCONSUMER x g%u c", 1));
    assert_true(runs("XREADGROUP GROUP g%u c STREAMS x >", n));
    assert_true(runs("SETRANGE celery-task-1 %u x", MIB / 2));
    assert_true(runs("XAUTOCLAIM x g%u d 0 0", 2));
    (void)flood(RESULT);
    assert_int_equal(flood("XCLAIM x g2 %01000u 0 1").stage, OOM_STAGE_RECORDS);
    assert_true(runs("XACK x g2 %u", 1));
}

static void test_memory_records_of_libraries_survive_a_flood(void **state)
{
    static const char *const records[] = {"HSET rq:worker:w beat %u",
                                          "ZADD rq:wip:default 1 %u",
                                          "ZADD app-unacked_index 1 %u",
                                          "SET unacked_mutex %u NX",
                                          "SETEX celery-task-meta-1 99 %u",
                                          "SADD _kombu.binding.celery %u",
                                          "ZADD retry 1 %u",
                                          "ZADD app:dead 1 %u",
                                          "RPUSH queue:default {\"jid\":%u}",
                                          "SET resque:worker:w %u",
                                          "RPUSH resque:failed %u",
                                          "HSET huey.results.app 1 %u",
                                          "ZADD asynq:{a}:lease 1 %u"};

    (void)state;
    assert_true(runs("RPUSH queue %u", 0));
    (void)flood(PAGE);
    for (size_t i = 0; i < sizeof records / sizeof *records; i++) {
        assert_true(runs(records[i], 1));
    }
    assert_false(runs("HSET rq:job:1 f %u", 1));
    assert_false(runs("HSET user:retry f %u", 1));
    assert_false(runs("LPUSH queue:default {\"jid\":%u}", 1));
    assert_false(runs("RPUSH queue:default {\"id\":%u}", 1));
    assert_false(runs("ZADD rq:scheduled:default 1 %u", 1));
}

static void test_memory_follows_the_keys_of_the_options(void **state)
{
    (void)state;
    assert_true(runs("ZADD jobs 1 a 2 b 3 %u", 0));
    assert_true(runs("RPUSH done %u", 0));
    (void)flood(PAGE);
    s.leader->options.worker_keys =
        (struct worker_keys){" job:* ,, rpush  done,", "jobs", NULL};
    assert_false(runs("ZADD unacked_index 1 %u", 1));
    assert_false(runs("SET done %u", 1));
    assert_true(runs("RPUSH done %u", 1));
    assert_true(runs("MSET other 1 job:1 %u", 1));
    assert_true(runs("ZPOPMIN jobs %u", 1));
    (void)flood("SETRANGE job:%u 30000 x");
    assert_false(runs("ZPOPMIN jobs %u", 1));
    assert_false(runs("BZPOPMIN other jobs %u", 0));
    assert_true(runs("ZREM jobs %u", 0));
    assert_true(runs("BRPOP done %u", 0));
}

static void test_memory_that_only_a_snapshot_needs_is_ignored(void **state)
{
    struct store *store = machine_store(s.r->machine);
    struct store_view *view = NULL;

    (void)state;
    for (unsigned i = 0; i < 100; i++) {
        assert_true(runs("SET %01000u x", i));
    }
    store_set_saved(store);
    for (unsigned i = 0; i < 100; i++) {
        if (i == 50) {
            assert_int_equal(store_view_open(store, false, &view), 0);
        }
        assert_true(runs("DEL %01000u", i));
    }
    assert_true(store_memory(store) > 100000);
    assert_in_range(leader_memory(s.leader).used, 0, 20000);
    store_view_close(view, false);
}

static void test_memory_that_a_snapshot_holds_delays_entries(void **state)
{
    enum { N_KEYS = 200 };
    uint64_t n_applied;

    (void)state;
    for (unsigned i = 0; i < N_KEYS; i++) {
        assert_true(runs("SETRANGE page:%u 16000 x", i));
    }
    n_applied = s.n_applied;
    leader_set_free_memory(s.leader, MIB, STEP + MIB);
    s.jobs_deferred = true;
    assert_int_equal(snapshots_take(s.r->snapshots), 0);
    for (unsigned i = 0; i < N_KEYS; i++) {
        assert_int_equal(propose("EXPIRE page:%u 1000", i), 0);
    }
    harness_settle(&s);
    assert_in_range(snapshots_held_bytes(s.r->snapshots), MIB - 40000,
                    MIB + 40000);
    assert_true(s.r->apply.index < s.r->apply.commit);
    s.jobs_deferred = false;
    harness_settle(&s);
    assert_int_equal(s.n_applied, n_applied + N_KEYS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_memory_each_kind_of_write_ends_at_its_step),
        TEST(test_memory_without_queues_ends_at_the_limit),
        TEST(test_memory_pipeline_of_records_ends_at_the_last_step),
        TEST(test_memory_of_the_process_bounds_the_steps),
        TEST(test_memory_of_a_smaller_voter_bounds_the_steps),
        TEST(test_memory_lowered_limit_stops_pops_before_records),
        TEST(test_memory_groups_are_bounded_and_drain),
        TEST(test_memory_records_of_libraries_survive_a_flood),
        TEST(test_memory_follows_the_keys_of_the_options),
        TEST(test_memory_that_only_a_snapshot_needs_is_ignored),
        TEST(test_memory_that_a_snapshot_holds_delays_entries),
    };
    return cmocka_run_group_tests_name("memory steps", tests, NULL, NULL);
}
