/* Requests on a follower that has not yet applied a change of their user. */
#include "tests/unit/node/service/service_fixture.h"

#define NO_INCR                                                                \
    "-NOPERM this user has no permissions to run the 'incr' command\r\n"

enum { PATIENCE_MS = TIMEOUT_MS / 10 };

static struct node *leader;

/* Client b of the follower is the user app. The nodes exchange no notes. */
static struct node *open_pair(void **state)
{
    struct node *n = open_follower(state);

    leader = open_leader(state);
    run(leader->a, "ACL SETUSER app on >abc ~* +@all", OK);
    apply_of(n, leader, 0);
    run(n->b, "AUTH app abc", OK);
    return n;
}

static void change(const char *line, const char *reply)
{
    run(leader->a, line, reply);
    leader->replica.users_index = leader->replica.index;
}

static void catch_up(struct node *n)
{
    while (n->replica.index < leader->replica.index) {
        apply_of(n, leader, (unsigned)n->replica.index);
    }
}

/* Deliver the frames from `first` on, and the leader's answers. */
static void exchange(struct node *n, unsigned first)
{
    unsigned answer = leader->replica.n_frames;

    while (first < n->replica.n_frames) {
        deliver(n, first++, leader);
    }
    settle(leader);
    while (answer < leader->replica.n_frames) {
        deliver(leader, answer++, n);
    }
}

static void test_revoke_write_after_the_change_is_rejected(void **state)
{
    struct node *n = open_pair(state);

    change("ACL SETUSER app -incr", OK);
    pipeline(n->b, "INCR n", "SET k v", "INCR n");
    exchange(n, 0);
    assert_int_equal(leader->replica.n_entries, 2);
    catch_up(n);
    expect(n->b, NO_INCR);
    assert_int_equal(n->replica.n_frames, 4); /* only SET, and at once */
    exchange(n, 3);
    expect(n->b, OK NO_INCR);
    run(leader->a, "GET n", NONE);
    assert_int_equal(stats_of(n).n_denied_command, 2);
}

static void test_revoke_late_refusal_is_repeated_at_once(void **state)
{
    struct node *n = open_pair(state);

    change("ACL SETUSER app -incr", OK);
    submit(n->b, "SET k v");
    catch_up(n);
    exchange(n, 0);
    exchange(n, 1);
    expect(n->b, OK);
}

static void test_revoke_write_of_the_default_user_succeeds(void **state)
{
    struct node *n = open_pair(state);

    change("ACL SETUSER app -incr", OK);
    submit(n->a, "INCR n");
    exchange(n, 0);
    expect(n->a, ":1\r\n");
}

static void test_revoke_write_on_the_leader_waits_for_the_change(void **state)
{
    (void)open_pair(state);
    run(leader->b, "AUTH app abc", OK);
    submit(leader->a, "ACL SETUSER app -incr");
    leader->replica.users_index = 2;
    pipeline(leader->b, "INCR n", "SET k v");
    assert_int_equal(leader->replica.n_entries, 2);
    settle(leader);
    expect(leader->b, NO_INCR OK);
}

static void test_revoke_transaction_after_the_change_fails(void **state)
{
    struct node *n = open_pair(state);

    multi(n->b, "INCR n");
    change("ACL SETUSER app -incr", OK);
    submit(n->b, "EXEC");
    exchange(n, 0);
    catch_up(n);
    expect(n->b, ABORTED);
    assert_int_equal(n->replica.n_frames, 1);
}

static void test_revoke_watched_transaction_fails_too(void **state)
{
    struct node *n = open_pair(state);

    run(n->b, "WATCH n", OK);
    multi(n->b, "INCR n");
    change("ACL SETUSER app -incr", OK);
    submit(n->b, "EXEC");
    (void)frame(n, 0, 1, WIRE_FORWARD_WATCHED);
    exchange(n, 0);
    assert_int_equal(leader->replica.n_entries, 2);
    catch_up(n);
    expect(n->b, ABORTED);
}

static void test_revoke_reads_after_the_change_are_checked(void **state)
{
    struct node *n = open_pair(state);

    change("ACL SETUSER app resetkeys ~a", OK);
    pipeline(n->b, "GET a", "GET b");
    catch_up(n);
    settle(n);
    expect_prefix(n->b, NONE "-NOPERM");
    assert_false(session_failed(n->b->session));
}

static void test_revoke_write_of_a_closed_session_is_dropped(void **state)
{
    struct node *n = open_pair(state);

    change("ACL DELUSER app", ":1\r\n");
    submit(n->b, "INCR n");
    hang_up(n->b);
    exchange(n, 0);
    catch_up(n);
    pass(n, SERVICE_RETRY_MS);
    assert_int_equal(n->replica.n_frames, 1);
    assert_int_equal(service_pending_writes(n->service), 0);
}

static void test_revoke_pop_after_the_change_is_dropped(void **state)
{
    struct node *n = open_pair(state);

    run(leader->a, "RPUSH q job", ":1\r\n");
    catch_up(n);
    change("ACL SETUSER app -blpop", OK);
    submit(n->b, "BLPOP q 0");
    (void)frame(n, 0, 1, WIRE_FORWARD_AS_USER);
    exchange(n, 0);
    catch_up(n);
    assert_true(session_failed(n->b->session));
    assert_int_equal(service_pending_writes(n->service), 0);
    run(leader->a, "LLEN q", ":1\r\n");
}

static void test_revoke_blocked_client_with_its_right_continues(void **state)
{
    struct node *n = open_pair(state);

    run(n->b, "BLPOP q 0", "");
    change("ACL SETUSER app -incr", OK);
    catch_up(n);
    assert_false(session_failed(n->b->session));
}

static void test_revoke_reply_to_a_change_waits_for_the_peers(void **state)
{
    struct node *n = open_pair(state);

    meet(leader, n);
    change("ACL SETUSER app -incr", "");
    exchange_notes(leader, n);
    expect(leader->a, "");
    catch_up(n);
    settle(n);
    exchange_notes(leader, n);
    expect(leader->a, OK);
    say(n->b, "INCR n", NO_INCR);
}

static void test_revoke_frozen_peer_delays_only_one_change(void **state)
{
    struct node *n = open_pair(state);

    meet(leader, n);
    change("ACL SETUSER app -incr", "");
    pass(leader, PATIENCE_MS);
    expect(leader->a, OK);
    change("ACL SETUSER app -get", OK);
    catch_up(n);
    exchange_notes(leader, n);
    change("ACL SETUSER app -set", "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_revoke_write_after_the_change_is_rejected),
        TEST(test_revoke_late_refusal_is_repeated_at_once),
        TEST(test_revoke_write_of_the_default_user_succeeds),
        TEST(test_revoke_write_on_the_leader_waits_for_the_change),
        TEST(test_revoke_transaction_after_the_change_fails),
        TEST(test_revoke_watched_transaction_fails_too),
        TEST(test_revoke_reads_after_the_change_are_checked),
        TEST(test_revoke_write_of_a_closed_session_is_dropped),
        TEST(test_revoke_pop_after_the_change_is_dropped),
        TEST(test_revoke_blocked_client_with_its_right_continues),
        TEST(test_revoke_reply_to_a_change_waits_for_the_peers),
        TEST(test_revoke_frozen_peer_delays_only_one_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
