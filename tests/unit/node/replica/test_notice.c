/* Commit notices: what a follower asks for, and what the leader sends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/replica/spare.h"
#include "tests/lib/harness.h"

static struct harness s;

static uint64_t last_index(void)
{
    return raftlog_last_index(s.r->log);
}

static void ack(uint64_t from)
{
    harness_ack(&s, from, replica_term(s.r), last_index());
}

/* Node 3 answers last, so it is spare. It has asked for notices. */
static void lead_with_listener(void)
{
    struct wire_message m = harness_message(WIRE_READ_INDEX);

    harness_open(&s, 1, 3);
    harness_lead(&s);
    ack(3);
    harness_advance(&s, SPARE_DELAY_MS);
    harness_propose(&s, "k", "first");
    harness_settle(&s);
    ack(2);
    ack(3);
    m.as.read_index.term = replica_term(s.r);
    harness_receive(&s, 3, &m);
    harness_settle(&s);
}

static void commit_one(void)
{
    harness_clear_sent(&s);
    harness_propose(&s, "k", "v");
    harness_settle(&s);
    ack(2);
    harness_settle(&s);
}

static void test_notice_follows_each_commit(void **state)
{
    const struct wire_message *m;

    (void)state;
    lead_with_listener();
    m = harness_last(&s, 3, WIRE_READ_INDEX_RESULT); /* of the earlier one */
    assert_int_equal(m->as.read_index.index, last_index());
    for (unsigned i = 0; i < 3; i++) {
        commit_one();
        assert_int_equal(harness_count(&s, 3, WIRE_APPEND_ENTRIES), 1);
        assert_int_equal(harness_count(&s, 3, WIRE_READ_INDEX_RESULT), 1);
        m = harness_last(&s, 3, WIRE_READ_INDEX_RESULT);
        assert_int_equal(m->as.read_index.id, WIRE_NOTICE_ID);
        assert_int_equal(m->as.read_index.index, last_index());
        assert_null(harness_last(&s, 2, WIRE_READ_INDEX_RESULT));
        ack(3);
    }
}

static void test_notice_ends_with_the_lease(void **state)
{
    (void)state;
    lead_with_listener();
    for (unsigned ms = 0; ms < NOTICE_LEASE_MS; ms += 50) {
        harness_advance(&s, 50);
        ack(2);
    }
    commit_one();
    assert_int_equal(harness_status(&s).commit_index, last_index());
    assert_null(harness_last(&s, 3, WIRE_READ_INDEX_RESULT));
}

static void test_notice_is_requested_while_listening(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_listen(s.r, true);
    for (unsigned ms = 0; ms < 4 * NOTICE_RENEW_MS; ms += 50) {
        harness_append(&s, 2, 2, 3, 2, 3, "", 2, 0);
        harness_advance(&s, 50);
        replica_listen(s.r, ms < 2 * NOTICE_RENEW_MS);
    }
    assert_int_equal(harness_count(&s, 2, WIRE_READ_INDEX), 3);
    assert_int_equal(harness_last(&s, 2, WIRE_READ_INDEX)->as.read_index.id,
                     WIRE_NOTICE_ID);
}

static void test_notice_is_requested_from_a_new_leader_at_once(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    replica_listen(s.r, true);
    harness_settle(&s);
    harness_append(&s, 3, 3, 3, 2, 3, "b", 3, 0);
    harness_settle(&s);
    assert_int_equal(harness_count(&s, 3, WIRE_READ_INDEX), 1);
}

static void test_notice_applies_the_entries(void **state)
{
    struct wire_message m = harness_message(WIRE_READ_INDEX_RESULT);

    (void)state;
    harness_follow(&s, 3);
    harness_append(&s, 2, 2, 3, 2, 3, "cc", 2, 0);
    m.as.read_index.term = 2;
    m.as.read_index.index = 4;
    harness_receive(&s, 2, &m);
    assert_int_equal(harness_status(&s).applied_index, 4);
}

static int teardown(void **state)
{
    (void)state;
    harness_close(&s);
    return 0;
}

#define TEST(name) cmocka_unit_test_teardown(name, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_notice_follows_each_commit),
        TEST(test_notice_ends_with_the_lease),
        TEST(test_notice_is_requested_while_listening),
        TEST(test_notice_is_requested_from_a_new_leader_at_once),
        TEST(test_notice_applies_the_entries),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
