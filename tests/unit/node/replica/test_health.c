/* Reports of peers about their readiness and their disks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/fault_file.h"
#include "tests/lib/harness.h"
#include "util/block.h"

enum { SPACE = 100 * 1024 }; /* with 64 KiB for changes of users */

static const uint64_t NOT_FULL = UINT64_MAX;
static struct harness s;

static void report(uint64_t from, bool ready, uint64_t space_bytes)
{
    struct wire_message m = harness_message(WIRE_HEALTH);

    m.as.health.ready = ready;
    m.as.health.space_bytes = space_bytes;
    harness_receive(&s, from, &m);
}

static int submit(const struct proposal *p)
{
    uint32_t n_bytes;
    void *payload = proposal_encode(p, &n_bytes);
    int rv = leader_propose(s.leader, replica_term(s.r), payload, n_bytes);

    block_unref(payload);
    harness_settle(&s);
    return rv;
}

/* Propose a command whose second argument has this size. */
static int propose(uint16_t code, const char *first, size_t size)
{
    static const uint8_t value[2 * SPACE];
    struct bytes argv[] = {bytes_of(""), bytes_of(first), {value, size}};
    struct proposal p = {
        .kind = PROPOSAL_COMMAND, .code = code, .argc = 3, .argv = argv};

    return submit(&p);
}

static int set(size_t size)
{
    return propose(COMMAND_CODE_SET, "k", size);
}

static int del(size_t size)
{
    return propose(COMMAND_CODE_DEL, "k", size);
}

static int setup(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    for (uint64_t id = 2; id <= 3; id++) {
        harness_ack(&s, id, replica_term(s.r), raftlog_last_index(s.r->log));
    }
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    harness_close(&s);
    return 0;
}

static void test_health_of_this_node_is_reported(void **state)
{
    (void)state;
    replica_send_health(s.r, 2, true);
    harness_settle(&s);
    assert_true(harness_last(&s, 2, WIRE_HEALTH)->as.health.ready);
    assert_int_equal(harness_last(&s, 2, WIRE_HEALTH)->as.health.space_bytes,
                     NOT_FULL);
    assert_null(harness_last(&s, 3, WIRE_HEALTH));
}

static void test_health_small_disk_is_reported(void **state)
{
    (void)state;
    fault_file_limit_free(20 << 20);
    harness_advance(&s, 100);
    fault_file_limit_free(UINT64_MAX);
    replica_send_health(s.r, 3, true);
    harness_settle(&s);
    assert_in_range(harness_last(&s, 3, WIRE_HEALTH)->as.health.space_bytes,
                    (UINT64_C(1) << 63) + 1, NOT_FULL - 2);
}

static void test_health_report_ends_with_the_connection(void **state)
{
    (void)state;
    assert_false(replica_peer_is_ready(s.r, 2));
    report(2, true, 0);
    report(3, false, 0);
    assert_true(replica_peer_is_ready(s.r, 2));
    assert_false(replica_peer_is_ready(s.r, 3));
    replica_peer(s.r, 2, false);
    replica_peer(s.r, 2, true);
    assert_false(replica_peer_is_ready(s.r, 2));
    assert_int_equal(set(1), 0);
}

static void test_health_write_for_full_followers_is_rejected(void **state)
{
    uint64_t last;

    (void)state;
    report(2, true, 0);
    assert_int_equal(set(1), 0);
    report(3, true, 0);
    last = raftlog_last_index(s.r->log);
    assert_int_equal(set(1), ERR_NOSPACE);
    assert_int_equal(raftlog_last_index(s.r->log), last);
    report(2, true, NOT_FULL);
    assert_int_equal(set(1), 0);
}

static void test_health_uncommitted_writes_take_the_space(void **state)
{
    (void)state;
    report(2, true, SPACE);
    report(3, true, SPACE);
    assert_int_equal(set(1), ERR_NOSPACE); /* the rest is for deletions */
    assert_int_equal(del(SPACE / 4), 0);
    assert_int_equal(del(SPACE / 4), ERR_NOSPACE);
    assert_int_equal(propose(COMMAND_CODE_ACL, "DELUSER", SPACE / 4), 0);
}

static void test_health_writes_since_the_report_take_the_space(void **state)
{
    (void)state;
    report(2, true, SPACE);
    report(3, true, SPACE);
    assert_int_equal(del(SPACE / 4), 0);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    assert_int_equal(del(SPACE / 4), ERR_NOSPACE);
    report(2, true, SPACE);
    assert_int_equal(del(SPACE / 4), 0);
}

/* The followers may add this many bytes, a quarter of them at once. */
static void report_small(uint64_t bytes)
{
    for (uint64_t id = 2; id <= 3; id++) {
        harness_ack(&s, id, replica_term(s.r), raftlog_last_index(s.r->log));
        report(id, true, UINT64_C(1) << 63 | bytes << 31 | bytes / 4);
    }
}

static void test_health_small_followers_limit_the_growth(void **state)
{
    (void)state;
    report_small(SPACE);
    assert_int_equal(set(SPACE / 2), 0);
    assert_int_equal(set(1), ERR_BUSY);
    assert_int_equal(del(1), 0);
    report_small(SPACE);
    assert_int_equal(set(2 * SPACE), ERR_NOSPACE);
    assert_int_equal(set(1), 0);
    assert_int_equal(set(1), 0);
}

static void test_health_full_follower_that_lags_has_no_space(void **state)
{
    (void)state;
    assert_int_equal(set(1), 0);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    report(2, true, 0);
    report(3, true, SPACE);
    assert_int_equal(del(1), ERR_NOSPACE);
}

static void test_health_disconnected_voter_stores_nothing(void **state)
{
    (void)state;
    report(2, true, 0);
    replica_peer(s.r, 3, false);
    assert_int_equal(set(1), ERR_NOSPACE);
    replica_peer(s.r, 2, false); /* now no disk is the cause */
    assert_int_equal(set(1), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

/* A flush waits for that entry, so it could not free the space otherwise. */
static void test_health_level_entry_may_use_the_last_reserve(void **state)
{
    const struct proposal level = {.kind = PROPOSAL_LEVEL,
                                   .level = LEVEL_SERVED};

    (void)state;
    report(2, true, 0);
    report(3, true, 0);
    assert_int_equal(submit(&level), ERR_NOSPACE);
    report(2, true, 1024);
    assert_int_equal(del(1), ERR_NOSPACE);
    assert_int_equal(submit(&level), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_health_writes_since_the_report_take_the_space),
        TEST(test_health_of_this_node_is_reported),
        TEST(test_health_report_ends_with_the_connection),
        TEST(test_health_write_for_full_followers_is_rejected),
        TEST(test_health_uncommitted_writes_take_the_space),
        TEST(test_health_full_follower_that_lags_has_no_space),
        TEST(test_health_level_entry_may_use_the_last_reserve),
        TEST(test_health_small_disk_is_reported),
        TEST(test_health_small_followers_limit_the_growth),
        TEST(test_health_disconnected_voter_stores_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
