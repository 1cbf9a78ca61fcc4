/* Near a limit, the leader declines a batch whose requests it takes singly. */
#include "tests/lib/harness.h"
#include "tests/unit/node/leader/propose_line.h"

#include "node/machine/private.h"

#define BATCH(...) propose_batch((const char *const[]){__VA_ARGS__, NULL})
#define SCRIPT(call) "EVAL \"return redis.call(" call ")\" 0"
#define TEST(name) cmocka_unit_test_setup_teardown(name, lead, close_node)

enum { MEMORY_MAX = 4 * 1024 * 1024 }; /* it is near from 2.75 MiB */

static struct harness s;

static int lead(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    return 0;
}

static int close_node(void **state)
{
    (void)state;
    harness_close(&s);
    return 0;
}

static void commit(void)
{
    for (int i = 0; i < 2; i++) {
        harness_advance(&s, 10);
        for (uint64_t id = 2; id <= 3; id++) {
            harness_ack(&s, id, replica_term(s.r),
                        harness_status(&s).last_index);
        }
    }
    harness_advance(&s, 10);
}

/* Returns as leader_propose. */
static int propose_batch(const char *const *lines)
{
    struct proposal p = {.kind = PROPOSAL_TRANSACTION,
                         .origin = 1,
                         .transaction.is_batch = true};
    struct buffer commands = {0};
    uint32_t size;
    void *block;
    int rv;

    for (; *lines != NULL; lines++, p.transaction.n_commands++) {
        struct line l;

        line_parse(&l, *lines);
        p.needs_trial |= bytes_is(l.argv[0], "EVAL");
        transaction_put_command(&commands, command_find(l.argv[0]), l.argc,
                                l.argv);
        line_clear(&l);
    }
    p.transaction.commands = buffer_bytes(&commands);
    block = proposal_encode(&p, &size);
    rv = leader_propose(s.leader, replica_term(s.r), block, size);
    block_unref(block);
    buffer_close(&commands);
    return rv;
}

static bool exists(const char *key)
{
    return store_get(machine_store(replica_machine(s.r)), 0, bytes_of(key)) !=
           NULL;
}

/* The followers have space only for workers and deletions. */
static void fill_disks(void)
{
    struct wire_message m = harness_message(WIRE_HEALTH);

    m.as.health.ready = true;
    m.as.health.space_bytes = 100 * 1024;
    harness_receive(&s, 2, &m);
    harness_receive(&s, 3, &m);
}

static void test_declines_batch_near_the_memory_limit(void **state)
{
    (void)state;
    s.leader->options.memory_max = MEMORY_MAX;
    assert_int_equal(BATCH("SET a 1", "SET b 1"), 0);
    assert_int_equal(BATCH("SET a 1", "SETRANGE b 3000000 x"), ERR_MEMORY);
    commit();
    assert_int_equal(propose_line(s.leader, "SETRANGE b 3000000 x", 0), 0);
    commit();
    assert_int_equal(BATCH("SET a 1", "SET c 1"), ERR_MEMORY);
    assert_int_equal(propose_line(s.leader, "SET c 1", 0), 0);
}

static void test_declines_batch_whose_script_crosses_the_limit(void **state)
{
    static const char script[] = SCRIPT("'SETRANGE', 'b', 2300000, 'x'");

    (void)state;
    s.leader->options.memory_max = MEMORY_MAX;
    assert_int_equal(propose_line(s.leader, "SETRANGE c 2000000 x", 0), 0);
    commit();
    assert_int_equal(BATCH("SET a 1", script), 0);
    commit();
    assert_false(exists("a") || exists("b"));
    assert_int_equal(propose_line(s.leader, script, 0), 0);
    commit();
    assert_true(exists("b"));
}

static void test_declines_batch_that_needs_the_disk_reserve(void **state)
{
    (void)state;
    assert_int_equal(propose_line(s.leader, "RPUSH l x", 0), 0);
    commit();
    fill_disks();
    assert_int_equal(BATCH("SET a 1", "LMOVE l m LEFT LEFT"), ERR_NOSPACE);
    assert_int_equal(BATCH("DEL a", SCRIPT("'DEL', 'b'")), ERR_NOSPACE);
    assert_int_equal(BATCH("DEL a", "DEL b"), 0);
    assert_int_equal(propose_line(s.leader, "LMOVE l m LEFT LEFT", 0), 0);
}

/* The disks fill after the batch is queued, and before its trial. */
static void test_declines_batch_whose_effects_need_the_reserve(void **state)
{
    static const char script[] = SCRIPT("'LMOVE', 'l', 'm', 'LEFT', 'LEFT'");

    (void)state;
    assert_int_equal(propose_line(s.leader, "RPUSH l x", 0), 0);
    commit();
    assert_int_equal(BATCH("SET a 1", script), 0);
    fill_disks();
    commit();
    assert_false(exists("a") || exists("m"));
    assert_int_equal(propose_line(s.leader, script, 0), 0);
    commit();
    assert_true(exists("m"));
}

static void test_declines_window_counts_each_write_of_a_batch(void **state)
{
    (void)state;
    for (unsigned turn = 0; turn < 2; turn++) {
        unsigned n = 0;

        replica_machine(s.r)->window.n = MACHINE_WINDOW_MIN;
        while (n < 100 && BATCH("INCR n", "INCR n", "INCR n", "INCR n") == 0) {
            n++;
        }
        assert_int_equal(4 * n, 6 * MACHINE_WINDOW_MIN);
        commit();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_declines_batch_near_the_memory_limit),
        TEST(test_declines_batch_whose_script_crosses_the_limit),
        TEST(test_declines_batch_that_needs_the_disk_reserve),
        TEST(test_declines_batch_whose_effects_need_the_reserve),
        TEST(test_declines_window_counts_each_write_of_a_batch),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
