/* CONCORDKV MEMBER, on the leader and through another node. */
#include "tests/unit/node/service/service_fixture.h"

static void test_member_leader_replies_when_it_is_done(void **state)
{
    struct node *n = open_leader(state);
    n->replica.change_rv = ERR_BUSY;
    submit(n->a, "CONCORDKV MEMBER ADD 102 kv4:7379");
    expect(n->a, "");
    assert_int_equal(n->replica.change.operation, MEMBER_ADD);
    assert_int_equal(n->replica.change.id, 102);
    assert_string_equal(n->replica.change.address, "kv4:7379");
    n->replica.change_rv = 0;
    pass(n, 20);
    expect(n->a, "+OK\r\n");
}

static void test_member_refusal_is_returned(void **state)
{
    struct node *n = open_leader(state);
    n->replica.change_rv = ERR_NOTFOUND;
    submit(n->a, "CONCORDKV MEMBER PROMOTE 9");
    expect(n->a, "-ERR refused by the test\r\n");
    n->replica.change_rv = ERR_AGAIN; /* may pass */
    submit(n->a, "CONCORDKV MEMBER PROMOTE 4");
    expect(n->a, "");
    for (int i = 0; i < 26; i++) {
        pass(n, 20);
    }
    expect(n->a, "-ERR refused by the test\r\n");
    submit(n->a, "CONCORDKV MEMBER REMOVE x");
    expect(n->a, "-ERR node id is not a number from 1\r\n");
}

static void reply_as_leader(struct node *n, const struct wire_message *question,
                            int status, const char *text)
{
    struct wire_message m = {.type = WIRE_MEMBER_RESULT, .from = 2};
    m.as.question.request_id = question->as.question.request_id;
    m.as.question.term = question->as.question.term;
    m.as.question.status = status;
    m.as.question.text = bytes_of(text);
    receive(n, &m);
}

static void test_member_follower_asks_each_leader(void **state)
{
    struct node *n = open_leader(state);
    const struct wire_message *m;
    elect(n, 2);
    submit(n->a, "CONCORDKV MEMBER REMOVE 3");
    m = last_frame(n, 2, WIRE_MEMBER);
    assert_int_equal(m->as.question.operation, MEMBER_REMOVE);
    assert_int_equal(m->as.question.node_id, 3);
    reply_as_leader(n, m, ERR_NOTLEADER, "");
    elect(n, 3);
    pass(n, 20);
    reply_as_leader(n, last_frame(n, 3, WIRE_MEMBER), ERR_INVALID, "no\r\n+OK");
    expect(n->a, "-ERR no\\x0d\\x0a+OK\r\n");
    submit(n->a, "CONCORDKV MEMBER DEMOTE 2");
    reply_as_leader(n, last_frame(n, 3, WIRE_MEMBER), 0, "");
    expect(n->a, "+OK\r\n");
}

static void test_member_without_leader_reaches_the_time_limit(void **state)
{
    struct node *n = open_leader(state);
    elect(n, 0);
    submit(n->a, "CONCORDKV MEMBER REMOVE 3");
    for (int i = 0; i < 26; i++) {
        pass(n, 20);
    }
    expect(n->a, "-CLUSTERDOWN no leader answered for 500 ms; retry\r\n");
}

static void test_member_leader_serves_other_nodes(void **state)
{
    struct node *n = open_leader(state);
    struct wire_message m = {.type = WIRE_MEMBER, .from = 3};
    m.as.question.request_id = 77;
    m.as.question.term = n->replica.term;
    m.as.question.operation = MEMBER_PROMOTE;
    m.as.question.node_id = 4;
    receive(n, &m);
    assert_int_equal(n->replica.change.id, 4);
    assert_int_equal(
        last_frame(n, 3, WIRE_MEMBER_RESULT)->as.question.request_id, 77);
    m.as.question.term--;
    receive(n, &m);
    assert_int_equal(n->replica.n_changes, 1);
    assert_int_equal(last_frame(n, 3, WIRE_MEMBER_RESULT)->as.question.status,
                     ERR_NOTLEADER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_member_leader_replies_when_it_is_done),
        TEST(test_member_refusal_is_returned),
        TEST(test_member_follower_asks_each_leader),
        TEST(test_member_without_leader_reaches_the_time_limit),
        TEST(test_member_leader_serves_other_nodes),
    };
    return cmocka_run_group_tests_name("member", tests, NULL, NULL);
}
