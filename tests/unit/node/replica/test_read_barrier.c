/* Rounds of the read barrier on a leader: what confirms a read, what fails it,
 * when the round is repeated. */
#include "tests/unit/node/replica/read_barrier_fixture.h"

#include "node/replica/spare.h"

static void count(void *ctx, int status, uint64_t clock_ms)
{
    (void)clock_ms;
    *(unsigned *)ctx += status == 0;
}

static void test_read_barrier_majority_answers_read_runs(void **state)
{
    struct node *n = open_leader(state);
    uint64_t sequence;
    ask(n, 0);
    assert_int_equal(n->n_sent, 0);
    flush(n);
    assert_int_equal(n->n_sent, 2);
    sequence = sent(n, 0, 2, WIRE_BARRIER_PING)->as.barrier.sequence;
    assert_int_equal(sent(n, 1, 3, WIRE_BARRIER_PING)->as.barrier.term, 5);
    assert_int_equal(n->status[0], PENDING);
    pong(n, 3, 5, sequence);
    assert_int_equal(n->status[0], 0);
    pong(n, 2, 5, sequence); /* late, harmless */
    assert_true(read_barrier_deadline_ms(n->barrier) == UINT64_MAX);
}

static void test_read_barrier_own_term_not_committed_waits(void **state)
{
    struct node *n = open_leader(state);
    n->own_term_committed = false;
    ask(n, 0);
    read_index(n, 2, 9, 5); /* not answered at once either */
    flush(n);
    assert_int_equal(n->n_sent, 0);
    n->own_term_committed = true;
    n->commit = 11;
    n->applied = 11;
    flush(n);
    assert_int_equal(n->n_sent, 2);
    pong(n, 2, 5, FIRST_ID);
    assert_int_equal(n->status[0], 0);
    assert_int_equal(sent(n, 2, 2, WIRE_READ_INDEX_RESULT)->as.read_index.index,
                     11);
}

/* The index is the commit index at the start of the round, and the read waits
 * for the store to reach it. */
static void test_read_barrier_store_behind_waits_for_index(void **state)
{
    struct node *n = open_leader(state);
    n->commit = 15;
    ask_now(n, 0);
    n->commit = 20; /* later commits need not be waited for */
    pong(n, 2, 5, FIRST_ID);
    assert_int_equal(n->status[0], PENDING);
    apply(n, 14);
    assert_int_equal(n->status[0], PENDING);
    apply(n, 15);
    assert_int_equal(n->status[0], 0);
}

/* An answer to an older sequence does not confirm this read. */
static void test_read_barrier_old_sequence_is_not_counted(void **state)
{
    struct node *n = open_leader(state);
    ask_now(n, 0);
    ask(n, 1); /* after the start of the round */
    pong(n, 2, 5, FIRST_ID);
    assert_int_equal(n->status[0], 0);
    assert_int_equal(n->status[1], PENDING);
    flush(n);
    pong(n, 3, 5, FIRST_ID);
    pong(n, 2, 5, FIRST_ID - 1);
    assert_int_equal(n->status[1], PENDING);
    pong(n, 3, 5, FIRST_ID + 1);
    assert_int_equal(n->status[1], 0);
}

static void test_read_barrier_many_reads_share_one_round(void **state)
{
    struct node *n = open_leader(state);
    ask_now(n, 0);
    for (unsigned i = 1; i < 6; i++) {
        ask_now(n, i); /* one outstanding, one queued */
    }
    assert_int_equal(n->n_sent, 2);
    pong(n, 2, 5, FIRST_ID);
    flush(n);
    assert_int_equal(n->n_sent, 3);
    pong(n, 2, 5, FIRST_ID + 1);
    for (unsigned i = 0; i < 6; i++) {
        assert_int_equal(n->status[i], 0);
        assert_int_equal(n->order[i], i);
    }
}

/* On a link with a round trip, rounds do not wait for each other, and an answer
 * confirms all that started before it was sent. */
static void test_read_barrier_far_rounds_overlap(void **state)
{
    struct node *n = open_leader(state);
    ask_now(n, 0);
    n->now_ms += 50;
    pong(n, 2, 5, FIRST_ID);
    for (unsigned i = 1; i < 7; i++) {
        ask_now(n, i); /* four start at once, the others share the next */
    }
    assert_int_equal(n->n_sent, 7); /* node 3 is spare in the last three */
    assert_int_equal(read_barrier_deadline_ms(n->barrier), n->now_ms + 1);
    n->now_ms += 50;
    pong(n, 2, 5, FIRST_ID + 2);
    assert_int_equal(n->status[1], 0);
    assert_int_equal(n->status[2], 0);
    assert_int_equal(n->status[3], PENDING);
    pong(n, 3, 5, FIRST_ID + 1); /* answered already */
    assert_int_equal(n->status[3], PENDING);
    pong(n, 3, 5, FIRST_ID + 4);
    assert_int_equal(n->status[4], 0);
    assert_int_equal(n->status[5], PENDING);
    flush(n);
    pong(n, 3, 5, FIRST_ID + 5);
    assert_int_equal(n->status[5], 0);
    assert_int_equal(n->status[6], 0);
}

/* A round needs a majority of its own: answers to older ones do not count. */
static void test_read_barrier_older_answer_is_no_vote(void **state)
{
    struct node *n = open_leader_of_five(state);
    ask_now(n, 0);
    pong(n, 2, 5, FIRST_ID);
    n->now_ms++;
    ask_now(n, 1);
    pong(n, 3, 5, FIRST_ID + 1);
    assert_int_equal(n->status[0], 0);
    assert_int_equal(n->status[1], PENDING);
    pong(n, 4, 5, FIRST_ID + 1);
    assert_int_equal(n->status[1], 0);
}

/* A leader that is silent for long costs a bounded number of rounds. */
static void test_read_barrier_rounds_are_limited(void **state)
{
    struct node *n = open_follower(state);
    unsigned n_called = 0;
    for (unsigned i = 0; i < 1000; i++) {
        n->now_ms++;
        n->n_sent = 0;
        assert_int_equal(read_barrier_add(n->barrier, false, count, &n_called),
                         0);
        flush(n);
        n->now_ms++; /* ends a batch delay */
        flush(n);
        assert_int_equal(n->n_sent, i < 256);
    }
    assert_true(read_barrier_deadline_ms(n->barrier) != 0);
    result(n, 2, FIRST_ID + 255, 10, 0);
    assert_int_equal(n_called, 256);
    flush(n);
    result(n, 2, FIRST_ID + 256, 10, 0);
    assert_int_equal(n_called, 1000);
}

/* The answer is the current term, whatever the role and
 * for every node that asks. */
static void test_read_barrier_ping_answers_current_term(void **state)
{
    struct node *n = open_follower(state);
    /* From a node that is not known as leader. */
    struct wire_message m = {.type = WIRE_BARRIER_PING, .from = 3};
    m.as.barrier.term = 5;
    m.as.barrier.sequence = 44;
    read_barrier_message(n->barrier, &m);
    assert_int_equal(sent(n, 0, 3, WIRE_BARRIER_PONG)->as.barrier.term, 5);
    assert_int_equal(n->sent[0].m.as.barrier.sequence, 44);
    n->term = 6;
    n->leader_id = 0;
    read_barrier_message(n->barrier, &m);
    assert_int_equal(sent(n, 1, 3, WIRE_BARRIER_PONG)->as.barrier.term, 6);
}

/* A majority of the current voters; this node counts only as a voter. */
static void test_read_barrier_latest_voters_are_counted(void **state)
{
    struct node *n = open_leader(state);
    ask_now(n, 0);
    n->n_voters = 4;
    n->voters[3] = 4;
    pong(n, 2, 5, FIRST_ID);
    assert_int_equal(n->status[0], PENDING); /* 2 of 4 */
    pong(n, 9, 5, FIRST_ID);                 /* no voter */
    assert_int_equal(n->status[0], PENDING);
    resend(n);
    assert_int_equal(n->n_sent, 2); /* the new voter is asked as well */
    sent(n, 0, 3, WIRE_BARRIER_PING);
    sent(n, 1, 4, WIRE_BARRIER_PING);
    pong(n, 4, 5, FIRST_ID);
    assert_int_equal(n->status[0], 0);
}

static void test_read_barrier_leader_no_voter_is_not_counted(void **state)
{
    struct node *n = open_leader(state);
    n->n_voters = 3;
    n->voters[0] = 4;
    ask_now(n, 0);
    assert_int_equal(n->n_sent, 3);
    pong(n, 2, 5, FIRST_ID);
    pong(n, 2, 5, FIRST_ID); /* twice the same voter is one */
    assert_int_equal(n->status[0], PENDING);
    pong(n, 3, 5, FIRST_ID);
    assert_int_equal(n->status[0], 0);
}

static void test_read_barrier_voter_removed_completes_round(void **state)
{
    struct node *n = open_leader(state);
    n->n_voters = 4;
    n->voters[3] = 4;
    ask_now(n, 0);
    pong(n, 2, 5, FIRST_ID);
    assert_int_equal(n->status[0], PENDING);
    n->n_voters = 3;
    read_barrier_changed(n->barrier);
    assert_int_equal(n->status[0], 0);
}

/* A higher term fails the round; so does leading again in a later
 * term, also when nobody said that something has changed. */
static void test_read_barrier_higher_term_fails_read(void **state)
{
    struct node *n = open_leader(state);
    ask_now(n, 0);
    pong(n, 2, 6, FIRST_ID);
    assert_int_equal(n->status[0], ERR_NOTLEADER);
    pong(n, 3, 5, FIRST_ID);
    assert_int_equal(n->status[0], ERR_NOTLEADER);
}

static void test_read_barrier_leader_again_fails_read(void **state)
{
    struct node *n = open_leader(state);
    ask_now(n, 0);
    n->term = 7;
    pong(n, 2, 5, FIRST_ID);
    assert_int_equal(n->status[0], ERR_NOTLEADER);
    ask_now(n, 1);
    n->term = 8;
    pong(n, 2, 8, FIRST_ID + 1); /* the right term now, not then */
    assert_int_equal(n->status[1], ERR_NOTLEADER);
}

static void test_read_barrier_step_down_fails_read(void **state)
{
    struct node *n = open_leader_of_five(state);
    ask(n, 0);
    read_index(n, 3, 31, 5);
    flush(n);
    n->n_sent = 0;
    follow(n, 5, 0);
    assert_int_equal(n->status[0], ERR_NOTLEADER);
    assert_int_equal(n->n_sent, 1);
    assert_answered(n, 0, 3, ERR_NOTLEADER);
}

/* What is confirmed stays so when leadership is lost before it is applied. */
static void test_read_barrier_confirmed_survives_step_down(void **state)
{
    struct node *n = open_leader(state);
    n->commit = 12;
    ask_now(n, 0);
    pong(n, 2, 5, FIRST_ID);
    follow(n, 6, 0);
    flush(n);
    assert_int_equal(n->status[0], PENDING);
    apply(n, 12);
    assert_int_equal(n->status[0], 0);
}

/* During a leadership transfer the node is still leader
 * (is_leader stays true) though no leader is named. */
static void test_read_barrier_transfer_read_runs(void **state)
{
    struct node *n = open_leader(state);
    n->leader_id = 0;
    ask_now(n, 0);
    read_barrier_changed(n->barrier);
    pong(n, 2, 5, FIRST_ID);
    assert_int_equal(n->status[0], 0);
}

static void test_read_barrier_lower_term_is_asked_again(void **state)
{
    struct node *n = open_leader(state);
    ask_now(n, 0);
    pong(n, 2, 4, FIRST_ID);
    assert_int_equal(n->status[0], PENDING);
    resend(n);
    assert_int_equal(n->n_sent, 2);
    pong(n, 2, 5, FIRST_ID);
    assert_int_equal(n->status[0], 0);
}

static void test_read_barrier_lost_ping_is_sent_again(void **state)
{
    struct node *n = open_leader(state);
    n->down = true;
    ask_now(n, 0);
    assert_int_equal(read_barrier_deadline_ms(n->barrier),
                     BEGIN_MS + READ_BARRIER_RESEND_MS);
    n->down = false;
    read_barrier_timer(n->barrier); /* too early */
    assert_int_equal(n->n_sent, 0);
    resend(n);
    assert_int_equal(n->n_sent, 2);
    assert_int_equal(read_barrier_deadline_ms(n->barrier),
                     BEGIN_MS + 2 * READ_BARRIER_RESEND_MS);
    read_barrier_peer(n->barrier, 3, false);
    assert_int_equal(n->n_sent, 2);
    read_barrier_peer(n->barrier, 3, true);
    assert_int_equal(n->n_sent, 3);
    assert_int_equal(sent(n, 2, 3, WIRE_BARRIER_PING)->as.barrier.sequence,
                     FIRST_ID);
    pong(n, 3, 5, FIRST_ID);
    assert_int_equal(n->status[0], 0);
}

static void test_read_barrier_single_voter_runs_at_flush(void **state)
{
    struct node *n = open_leader(state);
    n->n_voters = 1;
    ask(n, 0);
    assert_int_equal(n->status[0], PENDING); /* never from inside add */
    flush(n);
    assert_int_equal(n->status[0], 0);
    assert_int_equal(n->n_sent, 0);
}

static void test_read_barrier_passes_only_for_a_single_voter(void **state)
{
    struct node *n = open_leader(state);
    uint64_t round = read_barrier_round(n->barrier), clock_ms;
    ask(n, 0);
    assert_int_equal(read_barrier_round(n->barrier), round);
    flush(n);
    assert_int_equal(read_barrier_round(n->barrier), round + 1);
    pong(n, 2, 5, FIRST_ID);
    assert_false(read_barrier_passes(n->barrier, &clock_ms));
    n->n_voters = 1;
    assert_true(read_barrier_passes(n->barrier, &clock_ms));
    n->applied--;
    assert_false(read_barrier_passes(n->barrier, &clock_ms));
    n->applied++;
    n->own_term_committed = false;
    assert_false(read_barrier_passes(n->barrier, &clock_ms));
    n->own_term_committed = true;
    follow(n, 6, 2);
    assert_false(read_barrier_passes(n->barrier, &clock_ms));
}

static void test_read_barrier_restart_uses_other_ids(void **state)
{
    struct node *n = open_leader(state);
    ask_now(n, 0);
    assert_int_equal(n->sent[0].m.as.barrier.sequence, FIRST_ID);
    read_barrier_abandon(n->barrier);
    assert_int_equal(n->status[0], PENDING); /* a crash calls nobody */
    boot(n, 90000);
    ask_now(n, 1);
    pong(n, 2, 5, FIRST_ID); /* meant for the boot before */
    assert_int_equal(n->status[1], PENDING);
    pong(n, 2, 5, 90001);
    assert_int_equal(n->status[1], 0);
    /* Leader's pings and follower's requests share the numbers. */
    follow(n, 5, 2);
    n->n_sent = 0;
    ask_now(n, 2);
    assert_int_equal(sent(n, 0, 2, WIRE_READ_INDEX)->as.read_index.id, 90002);
}

static void test_read_barrier_queued_read_wakes_the_loop(void **state)
{
    struct node *n = open_leader(state);
    assert_true(read_barrier_deadline_ms(n->barrier) == UINT64_MAX);
    n->own_term_committed = false;
    ask_now(n, 0);
    assert_true(read_barrier_deadline_ms(n->barrier) == UINT64_MAX);
    n->own_term_committed = true;
    assert_int_equal(read_barrier_deadline_ms(n->barrier), 0);
    read_barrier_timer(n->barrier);
    assert_int_equal(n->n_sent, 0); /* it is flush that begins */
    flush(n);
    assert_int_equal(read_barrier_deadline_ms(n->barrier),
                     BEGIN_MS + READ_BARRIER_RESEND_MS);
}

static void test_read_barrier_close_calls_everything(void **state)
{
    struct node *n = open_leader(state);
    n->commit = 12;
    ask_now(n, 0);
    pong(n, 2, 5, FIRST_ID);  /* confirmed, not applied */
    ask_now(n, 1);            /* in the round */
    ask(n, 2);                /* queued */
    n->reads[2].again = true; /* refused while closing */
    shut(n);
    assert_int_equal(n->status[0], ERR_STOPPED);
    assert_int_equal(n->status[1], ERR_STOPPED);
    assert_int_equal(n->status[2], PENDING);
}

static void ignore(void *ctx, int status, uint64_t clock_ms)
{
    assert_int_equal(clock_ms, 0);
    (*(uint64_t *)ctx)++;
    assert_int_equal(status, ERR_STOPPED);
}

static void test_read_barrier_too_many_reads_are_refused(void **state)
{
    struct node *n = open_leader(state);
    uint64_t n_called = 0;
    for (uint64_t i = 0; i < READ_BARRIER_READS_MAX; i++) {
        assert_int_equal(read_barrier_add(n->barrier, false, ignore, &n_called),
                         0);
    }
    assert_int_equal(read_barrier_add(n->barrier, false, ignore, &n_called),
                     ERR_BUSY);
    shut(n);
    assert_int_equal(n_called, READ_BARRIER_READS_MAX);
}

static void test_read_barrier_spare_voter_replaces_a_silent_one(void **state)
{
    struct node *n = open_leader(state);
    ask_now(n, 0);
    pong(n, 2, 5, FIRST_ID);
    n->n_sent = 0;
    ask_now(n, 1);
    assert_int_equal(n->n_sent, 1);
    sent(n, 0, 2, WIRE_BARRIER_PING);
    n->now_ms += SPARE_DELAY_MS;
    assert_int_equal(read_barrier_deadline_ms(n->barrier), n->now_ms);
    read_barrier_timer(n->barrier);
    assert_true(read_barrier_deadline_ms(n->barrier) > n->now_ms + 100);
    pong(n, 3, 5, sent(n, 2, 3, WIRE_BARRIER_PING)->as.barrier.sequence);
    assert_int_equal(n->status[1], 0);
    ask_now(n, 2);
    assert_int_equal(n->n_sent, 4);
    sent(n, 3, 3, WIRE_BARRIER_PING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(majority_answers_read_runs),
        TEST(own_term_not_committed_waits),
        TEST(store_behind_waits_for_index),
        TEST(old_sequence_is_not_counted),
        TEST(many_reads_share_one_round),
        TEST(far_rounds_overlap),
        TEST(older_answer_is_no_vote),
        TEST(rounds_are_limited),
        TEST(ping_answers_current_term),
        TEST(latest_voters_are_counted),
        TEST(leader_no_voter_is_not_counted),
        TEST(voter_removed_completes_round),
        TEST(higher_term_fails_read),
        TEST(leader_again_fails_read),
        TEST(step_down_fails_read),
        TEST(confirmed_survives_step_down),
        TEST(transfer_read_runs),
        TEST(lower_term_is_asked_again),
        TEST(lost_ping_is_sent_again),
        TEST(single_voter_runs_at_flush),
        TEST(passes_only_for_a_single_voter),
        TEST(restart_uses_other_ids),
        TEST(queued_read_wakes_the_loop),
        TEST(close_calls_everything),
        TEST(too_many_reads_are_refused),
        TEST(spare_voter_replaces_a_silent_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
