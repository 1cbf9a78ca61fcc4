/* Proposals are submitted together while a batch is written, and how much may
 * wait has a limit that is distinguished from a full disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "util/block.h"
#include "tests/lib/harness.h"

static struct harness s;

/* Propose payloads with that many bytes, each pending or submitted at once,
 * until the node is busy; how many it took. */
static unsigned propose_until_busy(uint32_t size, bool flush)
{
    unsigned n = 0;
    int rv = 0;
    while (rv == 0 && n < 1000) {
        static const uint8_t zeros[64 * 1024];
        struct bytes argv[] = {bytes_of("DEL"), {zeros, size}};
        const struct proposal p = {.kind = PROPOSAL_COMMAND,
                                   .code = COMMAND_CODE_DEL,
                                   .argc = 2,
                                   .argv = argv};
        uint32_t encoded;
        void *payload = proposal_encode(&p, &encoded);
        rv = leader_propose(s.leader, replica_term(s.r), payload, encoded);
        block_unref(payload);
        n += rv == 0;
        if (flush) {
            replica_flush(s.r);
        }
    }
    assert_int_equal(rv, ERR_BUSY);
    return n;
}

/* They wait until this node has written the batch, not until a follower far
 * away has answered. */
static void test_proposals_during_a_write_are_submitted_together(void **state)
{
    uint64_t last;
    size_t n;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    last = raftlog_last_index(s.r->log);
    harness_clear_sent(&s);
    harness_propose(&s, "a", "1");
    replica_flush(s.r);
    for (int i = 0; i < 20; i++) {
        harness_propose(&s, "b", "2");
        replica_flush(s.r);
    }
    n = harness_count(&s, 2, WIRE_APPEND_ENTRIES);
    assert_int_equal(n, 1);
    harness_settle(&s);
    assert_int_equal(raftlog_last_index(s.r->log), last + 21);
    assert_int_equal(harness_count(&s, 2, WIRE_APPEND_ENTRIES), 2);
    harness_close(&s);
}

static void test_proposals_above_the_measured_work_are_rejected(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    for (int i = 0; i < 2; i++) {
        machine_count_work(replica_machine(s.r), MACHINE_WINDOW_US, 10);
    }
    assert_in_range(propose_until_busy(1, true), 10, 100);
    harness_close(&s);
}

static void test_proposals_above_the_limit_are_rejected(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    s.r->options.uncommitted_entries_max = 100;
    harness_lead(&s);
    assert_true(propose_until_busy(16, false) <= 101);
    harness_close(&s);
}

static void test_proposals_without_a_prepared_segment_are_busy(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    /* The write in flight never ends and nothing is full: what waits for a
     * segment must not be called a full disk. */
    (void)propose_until_busy(64 * 1024, true);
    harness_close(&s);
}

static void test_proposals_above_the_pending_limit_are_rejected(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    s.r->options.uncommitted_bytes_max = 1024 * 1024;
    harness_lead(&s);
    assert_true(propose_until_busy(60 * 1024, false) <= 19);
    harness_close(&s);
}

static int propose(uint16_t code, uint32_t argc)
{
    struct bytes argv[3] = {{(const uint8_t *)"", 0},
                            {(const uint8_t *)"k", 1},
                            {(const uint8_t *)"v", 1}};
    struct proposal p = {0};
    uint32_t size;
    void *payload;
    int rv;
    p.kind = PROPOSAL_COMMAND;
    p.code = code;
    p.argc = argc;
    p.argv = argv;
    payload = proposal_encode(&p, &size);
    assert_non_null(payload);
    rv = leader_propose(s.leader, replica_term(s.r), payload, size);
    block_unref(payload);
    return rv;
}

static void test_proposals_above_memory_max_may_only_delete(void **state)
{
    (void)state;
    harness_open(&s, 1, 1);
    harness_settle(&s);
    s.leader->options.memory_max = 10;
    assert_int_equal(propose(COMMAND_CODE_SET, 3), 0);
    harness_settle(&s);
    assert_int_equal(propose(COMMAND_CODE_SET, 3), ERR_MEMORY);
    assert_int_equal(propose(COMMAND_CODE_APPEND, 3), ERR_MEMORY);
    assert_int_equal(propose(COMMAND_CODE_DEL, 2), 0);
    harness_settle(&s);
    assert_int_equal(propose(COMMAND_CODE_SET, 3), 0);
    harness_close(&s);
}

static void test_proposals_that_may_reach_memory_max_go_one_by_one(void **state)
{
    static uint8_t large[COMMAND_OLD_VALUE_MAX / 2];
    (void)state;
    harness_open(&s, 1, 1);
    harness_settle(&s);
    s.leader->options.memory_max = COMMAND_OLD_VALUE_MAX;
    for (int i = 0; i < 100; i++) { /* no value is large */
        assert_int_equal(propose(COMMAND_CODE_COPY, 3), 0);
    }
    harness_settle(&s);
    assert_int_equal(
        store_set(machine_store(s.r->machine), 0, bytes_of("large"),
                  (struct bytes){large, sizeof large}, STORE_STRING, 0),
        0);
    assert_int_equal(propose(COMMAND_CODE_COPY, 3), 0);
    assert_int_equal(propose(COMMAND_CODE_COPY, 3), ERR_BUSY);
    assert_int_equal(propose(COMMAND_CODE_SET, 3), 0);
    harness_settle(&s);
    assert_int_equal(propose(COMMAND_CODE_COPY, 3), 0);
    harness_close(&s);
}

static void test_proposals_limit_of_a_voter_ends_with_its_link(void **state)
{
    struct wire_message m = harness_message(WIRE_MEMORY_MAX);
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    s.leader->options.memory_max = 1000;
    m.as.memory_max = UINT64_MAX;
    harness_receive(&s, 2, &m);
    m.as.memory_max = 1;
    harness_receive(&s, 9, &m); /* not a member */
    leader_share_memory_max(s.leader);
    assert_int_equal(leader_memory(s.leader).max, 1000);
    harness_receive(&s, 3, &m);
    leader_share_memory_max(s.leader);
    assert_int_equal(leader_memory(s.leader).max, 1);
    replica_peer(s.r, 3, false);
    leader_share_memory_max(s.leader);
    assert_int_equal(leader_memory(s.leader).max, 1000);
    harness_close(&s);
}

static void test_proposals_bitfield_grows_by_its_offset(void **state)
{
    static const struct {
        const char *verb, *offset;
        uint64_t growth;
    } cases[] = {{"incrby", "0", 0},
                 {"SET", "8000", 1000},
                 {"incrby", "#1000", 8064},
                 {"SET", "#600000000", COMMAND_PROCESSED_MAX},
                 {"SET", "", 0}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes argv[] = {bytes_of("BITFIELD"),      bytes_of("k"),
                               bytes_of(cases[i].verb),   bytes_of("u1"),
                               bytes_of(cases[i].offset), bytes_of("1")};
        struct proposal p = {.kind = PROPOSAL_COMMAND,
                             .code = COMMAND_CODE_BITFIELD,
                             .argc = 6,
                             .argv = argv};
        uint32_t size;
        void *payload = proposal_encode(&p, &size);

        assert_int_equal(proposal_decode(payload, size, &p), 0);
        assert_int_equal(proposal_growth(&p).bytes, cases[i].growth);
        proposal_clear(&p);
        block_unref(payload);
    }
}

static void test_proposals_without_free_memory_may_only_delete(void **state)
{
    (void)state;
    harness_open(&s, 1, 1);
    harness_settle(&s);
    leader_set_free_memory(s.leader, 10, 10);
    assert_int_equal(propose(COMMAND_CODE_SET, 3), 0);
    harness_settle(&s);
    assert_int_equal(propose(COMMAND_CODE_SET, 3), ERR_MEMORY);
    leader_set_free_memory(s.leader, 0, 0);
    assert_int_equal(propose(COMMAND_CODE_SET, 3), ERR_MEMORY);
    assert_int_equal(propose(COMMAND_CODE_DEL, 2), 0);
    leader_set_free_memory(s.leader, 1000, 1000);
    assert_int_equal(propose(COMMAND_CODE_SET, 3), 0);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_proposals_during_a_write_are_submitted_together),
        cmocka_unit_test(test_proposals_above_the_measured_work_are_rejected),
        cmocka_unit_test(test_proposals_above_the_limit_are_rejected),
        cmocka_unit_test(test_proposals_without_a_prepared_segment_are_busy),
        cmocka_unit_test(test_proposals_above_the_pending_limit_are_rejected),
        cmocka_unit_test(test_proposals_above_memory_max_may_only_delete),
        cmocka_unit_test(
            test_proposals_that_may_reach_memory_max_go_one_by_one),
        cmocka_unit_test(test_proposals_limit_of_a_voter_ends_with_its_link),
        cmocka_unit_test(test_proposals_bitfield_grows_by_its_offset),
        cmocka_unit_test(test_proposals_without_free_memory_may_only_delete),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
