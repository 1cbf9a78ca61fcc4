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

enum { MIB = 1024 * 1024, N_ENTRIES = 1000, N_GROUPS = 40, WORDS_MAX = 16 };

static struct harness s;

/* Propose a command, in which %u is the number. */
__attribute__((format(printf, 1, 0))) static int propose(const char *format,
                                                         unsigned number)
{
    struct bytes argv[WORDS_MAX];
    struct proposal p = {.kind = PROPOSAL_COMMAND, .argv = argv};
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
    rv = replica_propose(s.r, replica_term(s.r), payload, size);
    block_unref(payload);
    return rv;
}

__attribute__((format(printf, 1, 0))) static int apply(const char *format,
                                                       unsigned number)
{
    int rv = propose(format, number);

    harness_settle(&s);
    return rv;
}

/* Set a limit of this share of the data, and deliver the stream to group after
 * group. Returns the first one that is refused. */
static unsigned use_up_reserve(unsigned percent)
{
    uint64_t before;
    unsigned n = 0;

    harness_open(&s, 1, 1);
    harness_settle(&s);
    assert_int_equal(apply("SETRANGE ballast %u x", 4 * MIB), 0);
    for (unsigned i = 1; i <= N_ENTRIES; i++) {
        assert_int_equal((i % 100 == 0 ? apply : propose)("XADD x %u f v", i),
                         0);
    }
    for (unsigned i = 0; i < N_GROUPS; i++) {
        assert_int_equal(apply("XGROUP CREATE x g%u 0", i), 0);
    }
    before = store_memory(machine_store(s.r->machine));
    s.r->options.memory_max = before / 100 * percent;
    assert_int_equal(apply("XADD x %u f v", N_ENTRIES + 1), ERR_MEMORY);
    while (n < N_GROUPS &&
           apply("XREADGROUP GROUP g%u c STREAMS x >", n) == 0) {
        n++;
    }
    assert_in_range(store_memory(machine_store(s.r->machine)) - before, MIB,
                    2 * MIB);
    assert_int_equal(apply("XREADGROUP GROUP g%u c COUNT 1 STREAMS x >", n),
                     ERR_MEMORY);
    return n;
}

static void check_draining(unsigned percent)
{
    unsigned n = use_up_reserve(percent);

    assert_int_equal(apply("XAUTOCLAIM x g%u d 0 0", 0), 0);
    for (unsigned i = 1; i <= N_ENTRIES; i++) {
        assert_int_equal(propose("XACK x g0 %u", i), 0);
        assert_int_equal((i % 100 == 0 ? apply : propose)("XACK x g1 %u", i),
                         0);
    }
    /* A worker that acknowledges its jobs is never refused. */
    for (; n < N_GROUPS; n++) {
        assert_int_equal(apply("XREADGROUP GROUP g%u c STREAMS x >", n), 0);
        assert_int_equal(apply("XGROUP DELCONSUMER x g%u c", n), 0);
    }
    harness_close(&s);
}

static void test_memory_reserve_of_a_full_node_lets_it_drain(void **state)
{
    (void)state;
    check_draining(99);
}

static void test_memory_reserve_of_a_lowered_limit_lets_it_drain(void **state)
{
    (void)state;
    check_draining(10);
}

__attribute__((format(printf, 1, 0))) static void fill_memory(const char *first)
{
    harness_open(&s, 1, 1);
    harness_settle(&s);
    assert_int_equal(apply("SETRANGE ballast %u x", 4 * MIB), 0);
    assert_int_equal(apply(first, 0), 0);
    s.r->options.memory_max = MIB;
    s.r->options.worker_keys = (struct worker_keys){
        WORKER_RECORD_KEYS, WORKER_QUEUE_KEYS, WORKER_SCHEDULE_KEYS};
}

static void test_memory_reserve_for_records_is_bounded(void **state)
{
    uint64_t before;
    unsigned n = 0;

    (void)state;
    fill_memory("RPUSH queue %u");
    before = store_memory(machine_store(s.r->machine));
    assert_int_equal(apply("RPUSH queue %u", 1), ERR_MEMORY);
    assert_int_equal(apply("SET k %u", 1), ERR_MEMORY);
    assert_int_equal(apply("SET lock %u PX 1000 NX", 1), 0);
    while (n < 1000 && apply("HSET %01000u state started", n) == 0) {
        n++;
    }
    assert_in_range(store_memory(machine_store(s.r->machine)) - before, MIB / 8,
                    MIB / 3);
    /* The records of finished jobs pay the reserve back. */
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(apply("DEL %01000u", i), 0);
    }
    assert_int_equal(apply("ZADD retry 1 %u", 1), 0);
    harness_close(&s);
}

/* Another application takes whatever it can get. */
static void flood(void)
{
    static unsigned n;

    for (unsigned i = 0; i < 1000; i++) {
        if (apply("HSET %01000u state started", n++) == ERR_MEMORY) {
            return;
        }
    }
    fail_msg("the reserve has no end");
}

static void test_memory_reserve_of_workers_survives_a_flood(void **state)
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
                                          "HSET huey.results.app 1 %u"};

    (void)state;
    fill_memory("RPUSH queue %u");
    flood();
    for (size_t i = 0; i < sizeof records / sizeof *records; i++) {
        assert_int_equal(apply("HSET rq:job:1 f %u", 1), ERR_MEMORY);
        assert_int_equal(apply(records[i], 1), 0);
    }
    assert_int_equal(apply("HSET user:retry f %u", 1), ERR_MEMORY);
    assert_int_equal(apply("LPUSH queue:default {\"jid\":%u}", 1), ERR_MEMORY);
    assert_int_equal(apply("RPUSH queue:default {\"id\":%u}", 1), ERR_MEMORY);
    assert_int_equal(apply("ZADD rq:scheduled:default 1 %u", 1), ERR_MEMORY);
    /* What a finished job frees is left for the next one. */
    for (unsigned i = 0; i < 20; i++) {
        uint64_t before = s.r->reserves.borrowed.records;

        assert_int_equal(apply("SET celery-task-meta-2 %01000u", i), 0);
        assert_int_equal(apply("DEL celery-task-meta-%u", 2), 0);
        flood();
        assert_in_range(s.r->reserves.borrowed.records, 0, before + 500);
    }
    harness_close(&s);
}

static void test_memory_reserve_stops_pops_before_records(void **state)
{
    unsigned n = 0;

    (void)state;
    fill_memory("RPUSH celery a b c d e f g h i j k %u");
    while (n < 10 && apply("BRPOP celery %u", 0) == 0) {
        assert_int_equal(apply("SETRANGE celery-task-meta-%u 300000 x", n++),
                         0);
    }
    assert_in_range(n, 3, 4);
    assert_int_equal(apply("BLPOP rq:queue:default %u", 0), ERR_MEMORY);
    assert_int_equal(apply("LPOP rq:queue:%u", 0), ERR_MEMORY);
    assert_int_equal(apply("LPOP celery %u", 1), 0);
    assert_int_equal(apply("ZADD unacked_index 1 %u", 1), 0);
    assert_int_equal(apply("DEL celery-task-meta-0 celery-task-meta-%u", 1), 0);
    assert_int_equal(apply("BRPOP celery %u", 0), 0);

    s.r->reserves.borrowed.records += (uint64_t)256 * MIB;
    assert_int_equal(apply("ZADD unacked_index 1 %u", 2), ERR_MEMORY);
    assert_int_equal(apply("ZREM unacked_index %u", 1), 0);
    harness_close(&s);
}

static void test_memory_reserve_follows_the_keys_of_the_options(void **state)
{
    (void)state;
    fill_memory("ZADD jobs 1 a 2 b 3 %u");
    s.r->options.worker_keys =
        (struct worker_keys){" job:* ,, rpush  done,", "jobs", NULL};
    assert_int_equal(apply("ZADD unacked_index 1 %u", 1), ERR_MEMORY);
    assert_int_equal(apply("SET done %u", 1), ERR_MEMORY);
    assert_int_equal(apply("RPUSH done %u", 1), 0);
    assert_int_equal(apply("MSET other 1 job:1 %u", 1), 0);
    assert_int_equal(apply("COPY ballast job:%u", 2), ERR_MEMORY);
    assert_int_equal(apply("ZPOPMIN jobs %u", 1), 0);
    assert_int_equal(apply("SETRANGE job:2 %u x", 2 * MIB), 0);
    assert_int_equal(apply("ZPOPMIN jobs %u", 1), ERR_MEMORY);
    assert_int_equal(apply("BZPOPMIN other jobs %u", 0), ERR_MEMORY);
    assert_int_equal(apply("ZREM jobs %u", 0), 0);
    assert_int_equal(apply("BRPOP done %u", 0), 0);
    harness_close(&s);
}

static void test_memory_reserve_is_free_of_messages_in_progress(void **state)
{
    (void)state;
    fill_memory("RPUSH queue %u");
    for (unsigned i = 0; i < 500; i++) {
        assert_int_equal(propose("PUBLISH channel %01000u", i), 0);
    }
    assert_int_equal(propose("SET lock%u held NX", 1), 0);
    assert_int_equal(apply("SET lock%u held NX", 2), ERR_BUSY);
    assert_int_equal(apply("SET lock%u held NX", 2), 0);
    harness_close(&s);
}

static void test_memory_reserve_without_a_list_admits_no_record(void **state)
{
    (void)state;
    fill_memory("SADD set %u");
    assert_int_equal(apply("HSET job:%u state started", 1), ERR_MEMORY);
    harness_close(&s);
}

static void test_memory_reserve_for_claims_is_bounded(void **state)
{
    (void)state;
    (void)use_up_reserve(99);
    assert_int_equal(apply("XCLAIM x g%u d 0 1", 0), 0);
    assert_int_equal(apply("XREADGROUP GROUP g%u c STREAMS x 0", 0), 0);
    assert_int_equal(apply("XREADGROUP GROUP g%u c STREAMS x x 0 >", 0),
                     ERR_MEMORY);
    s.r->reserves.borrowed.groups += (uint64_t)2 * COMMAND_PROCESSED_MAX;
    assert_int_equal(apply("XCLAIM x g%u e 0 1", 0), ERR_MEMORY);
    assert_int_equal(apply("XAUTOCLAIM x g%u e 0 0", 0), ERR_MEMORY);
    assert_int_equal(apply("XACK x g%u 1", 0), 0);
    s.r->options.memory_max *= 2;
    assert_int_equal(apply("XCLAIM x g%u e 0 2", 0), 0);
    harness_close(&s);
}

/* An entry of the last leader may have popped the job 7. */
static void test_memory_reserve_refusal_waits_for_older_entries(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    s.r->options.memory_max = 1;
    s.r->proposals.uncommitted_bytes += 2;
    s.r->apply.term = replica_term(s.r) - 1;
    assert_int_equal(propose("SET result:%u ok", 7), ERR_BUSY);
    s.r->apply.term = replica_term(s.r);
    assert_int_equal(propose("SET result:%u ok", 7), ERR_MEMORY);
    harness_close(&s);
}

/* Apply a transaction of two commands with three arguments each. */
static int apply_pair(const char *const words[2][3])
{
    struct proposal p = {.kind = PROPOSAL_TRANSACTION};
    struct buffer commands;
    uint32_t size;
    void *payload;
    int rv;

    buffer_init(&commands);
    for (unsigned i = 0; i < 2; i++) {
        struct bytes argv[] = {bytes_of(words[i][0]), bytes_of(words[i][1]),
                               bytes_of(words[i][2])};
        transaction_put_command(&commands, command_find(argv[0]), 3, argv);
    }
    p.transaction = (struct transaction){.n_commands = 2,
                                         .argc_max = 3,
                                         .is_new = true,
                                         .commands = buffer_bytes(&commands)};
    payload = proposal_encode(&p, &size);
    assert_non_null(payload);
    rv = replica_propose(s.r, replica_term(s.r), payload, size);
    block_unref(payload);
    buffer_close(&commands);
    harness_settle(&s);
    return rv;
}

static void test_memory_reserve_for_workers_is_bounded(void **state)
{
    enum { JOB_BYTES = 64 * 1024 };
    static char job[JOB_BYTES + 1];
    const char *const move[2][3] = {{"RPUSH", "l", job}, {"ZREM", "z", "j"}};
    const char *const push[2][3] = {{"RPUSH", "l", "j"}, {"SADD", "s", "l"}};
    const char *const copy[2][3] = {{"ZREM", "z", "j"}, {"COPY", "l", "m"}};
    unsigned n = 0;

    (void)state;
    memset(job, 'j', JOB_BYTES);
    harness_open(&s, 1, 1);
    harness_settle(&s);
    s.r->options.memory_max = (uint64_t)8 * MIB;
    assert_int_equal(apply("SETRANGE ballast %u x", 4 * MIB), 0);
    s.r->options.memory_max = MIB;
    assert_int_equal(apply_pair(push), ERR_MEMORY);
    assert_int_equal(apply_pair(copy), ERR_MEMORY);
    while (n < MIB / JOB_BYTES && apply_pair(move) == 0) {
        n++;
    }
    assert_in_range(n, 4, MIB / JOB_BYTES / 2 + 1);

    assert_int_equal(apply("RPOPLPUSH l taken%u", 0), 0);
    assert_int_equal(apply("LMOVE l taken%u LEFT LEFT", 1), 0);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(apply("LPOP taken%u", i), 0);
    }
    harness_advance(&s, 2 * REPLICA_TICK_MS); /* frees the deleted lists */
    assert_int_equal(apply_pair(move), 0);

    s.r->reserves.borrowed.workers += (uint64_t)256 * MIB;
    assert_int_equal(apply("RPOPLPUSH l taken%u", 0), ERR_MEMORY);
    assert_int_equal(apply("SMOVE s t %u", 0), ERR_MEMORY);
    assert_int_equal(apply("LPOP l %u", 1), 0);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_memory_reserve_of_a_full_node_lets_it_drain),
        cmocka_unit_test(test_memory_reserve_of_a_lowered_limit_lets_it_drain),
        cmocka_unit_test(test_memory_reserve_for_claims_is_bounded),
        cmocka_unit_test(test_memory_reserve_refusal_waits_for_older_entries),
        cmocka_unit_test(test_memory_reserve_for_records_is_bounded),
        cmocka_unit_test(test_memory_reserve_of_workers_survives_a_flood),
        cmocka_unit_test(test_memory_reserve_stops_pops_before_records),
        cmocka_unit_test(test_memory_reserve_follows_the_keys_of_the_options),
        cmocka_unit_test(test_memory_reserve_is_free_of_messages_in_progress),
        cmocka_unit_test(test_memory_reserve_without_a_list_admits_no_record),
        cmocka_unit_test(test_memory_reserve_for_workers_is_bounded),
    };
    return cmocka_run_group_tests_name("memory reserve", tests, NULL, NULL);
}
