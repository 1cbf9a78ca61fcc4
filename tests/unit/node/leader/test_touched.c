/* When a leader knows that no entry after an index has written a watched key.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/harness.h"
#include "tests/unit/node/leader/propose_line.h"

static struct harness s;

static int close_harness(void **state)
{
    (void)state;
    harness_close(&s);
    return 0;
}

/* The answer for a transaction that watches "first" and this key. */
static bool is_same(const char *key, uint64_t index)
{
    struct proposal p = {.kind = PROPOSAL_TRANSACTION};
    struct buffer watches = {0};
    uint32_t size;
    void *block;
    bool result;

    transaction_put_watch(
        &watches, &(struct transaction_watch){.key = bytes_of("first")});
    transaction_put_watch(&watches,
                          &(struct transaction_watch){.key = bytes_of(key)});
    p.transaction =
        (struct transaction){.n_watches = 2, .watches = buffer_bytes(&watches)};
    block = proposal_encode(&p, &size);
    result = leader_has_same_keys(s.leader, (struct bytes){block, size}, index);
    block_unref(block);
    buffer_close(&watches);
    return result;
}

/* Returns the last index. */
static uint64_t commit(void)
{
    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), replica_last_index(s.r));
    harness_settle(&s);
    assert_int_equal(replica_applied(s.r), replica_last_index(s.r));
    return replica_applied(s.r);
}

static uint64_t run(const char *line)
{
    assert_int_equal(propose_line(s.leader, line, 0), 0);
    return commit();
}

static uint64_t open_leader(void)
{
    harness_open(&s, 1, 3);
    harness_lead(&s);
    return replica_applied(s.r);
}

static void test_touched_key_counts_only_after_the_index(void **state)
{
    uint64_t before = open_leader(), first = run("SET a 1");
    uint64_t second = run("SET b 1");

    (void)state;
    assert_true(is_same("a", first));
    assert_false(is_same("b", first));
    assert_false(is_same("a", before)); /* it reads back */
    assert_true(is_same("c", before));
    (void)run("SET c 1");
    assert_false(is_same("c", second)); /* it reads on */
    assert_true(is_same("b", second));
}

static void test_touched_each_written_key_is_found(void **state)
{
    static const char *const lines[] = {
        "MSET x 1 k 1",
        "RENAME x k",
        "COPY k k DB 1",
        "MOVE k 2",
        "SORT list STORE k",
        "GEORADIUS geo 0 0 1 km STORE x STOREDIST k",
        "EVAL \"redis.call('SET','k',1)\" 0",
        "SWAPDB 0 1",
        "FLUSHDB",
        "FLUSHALL"};
    uint64_t before = open_leader();

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        uint64_t index = run(lines[i]);

        if (is_same("k", before)) {
            fail_msg("%s is missed", lines[i]);
        }
        before = index;
    }
}

/* A follower can acknowledge an offered entry before the leader commits it. */
static void test_touched_uncommitted_entry_counts_once_offered(void **state)
{
    uint64_t before = open_leader();

    (void)state;
    harness_propose(&s, "k", "v");
    harness_settle(&s);
    assert_true(is_same("k", before));
    s.r->early.term = replica_term(s.r);
    s.r->early.index = replica_last_index(s.r);
    assert_false(is_same("k", before));
    assert_true(is_same("other", before));
}

static void test_touched_new_leader_confirms_nothing(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_elect(&s);
    assert_false(is_same("k", replica_last_index(s.r)));
    assert_true(is_same("k", commit()));
}

static void test_touched_too_many_entries_count_for_all_keys(void **state)
{
    uint64_t before = open_leader();

    (void)state;
    for (unsigned i = 0; i < 4096; i++) {
        harness_propose(&s, "other", "v");
    }
    (void)commit();
    assert_true(is_same("k", before));
    (void)run("SET other v");
    assert_false(is_same("k", before));
}

static void test_touched_large_entry_counts_for_all_keys(void **state)
{
    static char value[1024 * 1024 + 1];
    uint64_t before = open_leader(), large;

    (void)state;
    memset(value, 'v', sizeof value - 1);
    harness_propose(&s, "other", value);
    large = commit();
    (void)run("SET other v");
    assert_false(is_same("k", before));
    assert_true(is_same("k", large));
}

#define TEST(name) cmocka_unit_test_teardown(name, close_harness)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_touched_key_counts_only_after_the_index),
        TEST(test_touched_each_written_key_is_found),
        TEST(test_touched_uncommitted_entry_counts_once_offered),
        TEST(test_touched_new_leader_confirms_nothing),
        TEST(test_touched_too_many_entries_count_for_all_keys),
        TEST(test_touched_large_entry_counts_for_all_keys),
    };
    return cmocka_run_group_tests_name("touched", tests, NULL, NULL);
}
