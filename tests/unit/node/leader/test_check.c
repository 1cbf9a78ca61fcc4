/* Plain writes that may reach a limit: the leader checks them in a trial. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/command/stream.h"
#include "tests/lib/harness.h"
#include "tests/unit/node/leader/propose_line.h"

static struct harness s;

static int lead(void **state)
{
    (void)state;
    harness_open(&s, 1, 1);
    harness_settle(&s);
    return 0;
}

static int close_node(void **state)
{
    bool fatal = s.fatal;
    (void)state;
    harness_close(&s);
    return fatal ? -1 : 0;
}

/* The lines end with NULL. The word LONG stands for too long a name. */
static void propose_transaction(const char *const *lines)
{
    struct proposal p = {.kind = PROPOSAL_TRANSACTION};
    static const uint8_t name[STREAM_NAME_MAX + 1];
    struct buffer commands = {0};
    uint32_t size;
    void *block;

    for (; *lines != NULL; lines++) {
        struct line l;
        line_parse(&l, *lines);
        struct bytes argv[8];
        assert_true(l.argc <= 8);
        for (uint32_t i = 0; i < l.argc; i++) {
            argv[i] = bytes_is(l.argv[i], "LONG")
                          ? (struct bytes){name, sizeof name}
                          : l.argv[i];
        }
        transaction_put_command(&commands, command_find(l.argv[0]), l.argc,
                                argv);
        p.transaction.n_commands++;
        line_clear(&l);
    }
    p.transaction.commands = buffer_bytes(&commands);
    block = proposal_encode(&p, &size);
    assert_int_equal(leader_propose(s.leader, replica_term(s.r), block, size),
                     0);
    block_unref(block);
    buffer_close(&commands);
}
#define PROPOSE(...)                                                           \
    propose_transaction((const char *const[]){__VA_ARGS__, NULL})

static bool exists(const char *key)
{
    return store_get(machine_store(s.r->machine), 0, bytes_of(key)) != NULL;
}

static uint8_t last_kind(void)
{
    struct raftlog_entry e;
    struct proposal p;

    assert_int_equal(raftlog_get(s.r->log, raftlog_last_index(s.r->log), &e),
                     0);
    assert_int_equal(proposal_decode_entry(e.data, e.size, &p), 0);
    proposal_clear(&p);
    return p.kind;
}

static void test_check_small_transaction_needs_no_trial(void **state)
{
    (void)state;
    PROPOSE("RPUSH q a b", "LRANGE q 0 -1", "SUNIONSTORE a b c", "XADD s * f v",
            "DEL q");
    assert_int_equal(s.leader->writes.n_in[WRITE_NEEDS_TRIAL], 0);
}

static void
test_check_transaction_within_limits_is_logged_as_it_is(void **state)
{
    (void)state;
    s.leader->options.request_bytes_max = 100;
    PROPOSE("SET k v", "GET k", "SET done 1");
    assert_int_equal(s.leader->writes.n_in[WRITE_NEEDS_TRIAL], 1);
    harness_settle(&s);
    assert_int_equal(last_kind(), PROPOSAL_TRANSACTION);
    assert_true(exists("done"));
}

static void test_check_transaction_at_a_limit_has_no_effect(void **state)
{
    (void)state;
    PROPOSE("SET before 1", "SETRANGE s 100000000 x", "SET after 1");
    harness_settle(&s);
    assert_int_equal(last_kind(), PROPOSAL_EFFECTS);
    assert_false(exists("before") || exists("after"));
}

static void test_check_next_script_sees_no_refused_write(void **state)
{
    (void)state;
    PROPOSE("SET half 1", "SETRANGE s 100000000 x");
    assert_int_equal(
        propose_line(s.leader,
                     "EVAL redis.call([[set]],redis.call([[dbsize]]),1) 0", 0),
        0);
    harness_settle(&s);
    harness_advance(&s, 10);
    assert_true(exists("0"));
}

static void test_check_short_transaction_counts_until_applied(void **state)
{
    (void)state;
    PROPOSE("SADD s a b", "LPUSH q a");
    assert_int_equal(s.leader->writes.n_in[WRITE_READY], 1);
    assert_int_equal(s.leader->memory.growth.bytes, 3 * STORE_ELEMENT_BYTES);
    harness_settle(&s);
    assert_int_equal(s.leader->memory.growth.bytes, 0);
    assert_true(exists("s") && exists("q"));
}

static void test_check_short_transaction_above_memory_is_tried(void **state)
{
    (void)state;
    PROPOSE("RPUSH q a", "SETRANGE page 100000 x");
    harness_settle(&s);
    s.leader->options.memory_max = 100000;
    PROPOSE("ZREM z a", "SADD s a");
    assert_int_equal(s.leader->writes.n_in[WRITE_NEEDS_TRIAL], 1);
}

static void test_check_short_transaction_with_long_name_is_tried(void **state)
{
    (void)state;
    PROPOSE("SET before 1", "XACK s g 1-1");
    assert_int_equal(s.leader->writes.n_in[WRITE_READY], 1);
    PROPOSE("SET before 1", "XACK s LONG 1-1");
    assert_int_equal(s.leader->writes.n_in[WRITE_NEEDS_TRIAL], 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, lead, close_node)
    const struct CMUnitTest tests[] = {
        TEST(test_check_small_transaction_needs_no_trial),
        TEST(test_check_transaction_within_limits_is_logged_as_it_is),
        TEST(test_check_transaction_at_a_limit_has_no_effect),
        TEST(test_check_next_script_sees_no_refused_write),
        TEST(test_check_short_transaction_counts_until_applied),
        TEST(test_check_short_transaction_above_memory_is_tried),
        TEST(test_check_short_transaction_with_long_name_is_tried),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
