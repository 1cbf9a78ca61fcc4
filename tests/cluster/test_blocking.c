/* Blocking commands on real connections: through a failover and a shutdown, and
 * with clients that leave or are silent. The simulator has the races. */
#include <signal.h>
#include <sys/socket.h>

#include "tests/cluster/group.h"

static unsigned follower_of(unsigned leader)
{
    return (leader + 1) % cluster.n_nodes;
}

static void flush_commands(redisContext *r)
{
    for (int done = 0; !done;) {
        assert_int_equal(redisBufferWrite(r, &done), REDIS_OK);
    }
}

/* Connect the only client of node i that waits for the list. */
static redisContext *wait_on(unsigned i, const char *list)
{
    redisContext *r = cluster_connect(&cluster, i);

    redisAppendCommand(r, "BLPOP %s 0", list);
    flush_commands(r);
    cluster_wait_info(&cluster, i, "blocked_clients", 1);
    return r;
}

static void push(unsigned i, const char *list)
{
    redisReply *reply = cluster_command(&cluster, i, "RPUSH %s job", list);

    assert_int_equal(reply->integer, 1);
    freeReplyObject(reply);
}

static void expect_job(redisContext *r)
{
    redisReply *reply = cluster_next_reply(&cluster, r);

    assert_int_equal(reply->elements, 2);
    assert_string_equal(reply->element[1]->str, "job");
    freeReplyObject(reply);
}

static void expect_end(redisContext *r)
{
    void *reply;

    assert_int_equal(redisGetReply(r, &reply), REDIS_ERR);
    assert_int_equal(r->err, REDIS_ERR_EOF);
    redisFree(r);
}

/* AUTH stops the reading of later requests until it is answered. */
static void test_blocking_end_of_a_paused_client_is_noticed(void **state)
{
    unsigned i = follower_of(cluster_wait_leader(&cluster));
    redisContext *r = wait_on(i, "gone");

    (void)state;
    redisAppendCommand(r, "AUTH secret");
    redisAppendCommand(r, "PING");
    flush_commands(r);
    cluster_wait_info(&cluster, i, "pending_requests", 3); /* with INFO */
    assert_int_equal(shutdown(r->fd, SHUT_WR), 0);
    expect_end(r);
    push(i, "gone");
    cluster_expect(&cluster, cluster_command(&cluster, i, "LPOP gone"), "job");
}

static void test_blocking_waiter_is_not_idle(void **state)
{
    unsigned leader = cluster_wait_leader(&cluster), i = follower_of(leader);
    redisContext *r = wait_on(i, "late"), *idle = cluster_connect(&cluster, i);

    (void)state;
    redisAppendCommand(idle, "CONFIG SET client-idle-timeout-ms 1000");
    cluster_expect(&cluster, cluster_next_reply(&cluster, idle), "OK");
    expect_end(idle);
    push(leader, "late");
    expect_job(r);
    redisFree(r);
    /* A restart ends the timeout, which a slow CONFIG SET could exceed. */
    assert_int_equal(cluster_node_stop(&cluster, i, CLUSTER_WAIT_MS), 0);
    cluster_node_start(&cluster, i);
    cluster_wait_equal(&cluster, NULL);
}

static void test_blocking_waiter_survives_a_failover(void **state)
{
    unsigned leader = cluster_wait_leader(&cluster), i = follower_of(leader);
    redisContext *r = wait_on(i, "jobs");

    (void)state;
    cluster_node_kill(&cluster, leader);
    (void)cluster_wait_leader(&cluster);
    push(follower_of(i), "jobs");
    expect_job(r);
    redisFree(r);
}

static void test_blocking_shutdown_closes_the_connection(void **state)
{
    unsigned leader = cluster_wait_leader(&cluster);
    redisContext *r = wait_on(leader, "none");

    (void)state;
    assert_int_equal(kill(cluster.nodes[leader].pid, SIGTERM), 0);
    expect_end(r);
    assert_int_equal(cluster_node_wait(&cluster, leader, CLUSTER_WAIT_MS), 0);
}

static int setup(void **state)
{
    static const struct cluster_options options = {
        .args = {"--request-timeout-ms", "60000", NULL}};

    (void)state;
    return group_start(&options);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_blocking_end_of_a_paused_client_is_noticed),
        cmocka_unit_test(test_blocking_waiter_is_not_idle),
        cmocka_unit_test(test_blocking_waiter_survives_a_failover),
        cmocka_unit_test(test_blocking_shutdown_closes_the_connection),
    };

    return cmocka_run_group_tests(tests, setup, group_teardown);
}
