/* The client: finding the leader, repeated requests, unknown outcomes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cli/cluster/client.h"
#include "cli/cluster/race.h"
#include "cli/cluster/wait.h"
#include "cli/output/clock.h"
#include "tests/unit/cli/cluster/fake_cluster.h"

static struct client client;
static struct err_info info;

static int setup(void **state)
{
    (void)state;
    struct endpoint_list list = fake_endpoints();
    fake_init();
    client_init(&client, &list, false);
    info.message[0] = '\0';
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    client_close(&client);
    fake_close();
    return 0;
}

static int call(enum client_kind kind, const char *name, const char *key,
                const char *value, int64_t timeout_ms, redisReply **reply)
{
    const char *args[] = {name, key, value};
    struct request command = {value == NULL ? 2 : 3, args, NULL};
    *reply = NULL;
    return client_call(&client, kind, &command, clock_now_ms() + timeout_ms,
                       reply, &info);
}

static int incr(int64_t timeout_ms)
{
    redisReply *reply;
    int code = call(CLIENT_WRITE, "INCRBY", "k0", "1", timeout_ms, &reply);
    if (reply != NULL) {
        freeReplyObject(reply);
    }
    return code;
}

static void test_client_connect_uses_the_leader(void **state)
{
    (void)state;
    fake.leader = 2;
    assert_int_equal(client_connect(&client, clock_now_ms() + 5000, &info), 0);
    assert_int_equal(client.conn.peer.port, FAKE_PORT + 2);
    assert_int_equal(client.info.role, INFO_ROLE_LEADER);
    /* One follower was asked and named the leader. */
    assert_int_equal(fake.n_infos, 2);
}

static void test_client_connect_direct_uses_the_first(void **state)
{
    (void)state;
    client.direct = true;
    assert_int_equal(client_connect(&client, clock_now_ms() + 5000, &info), 0);
    assert_int_equal(client.conn.peer.port, FAKE_PORT);
    assert_int_equal(client.info.role, INFO_ROLE_FOLLOWER);
}

static void test_client_connect_waits_for_an_election(void **state)
{
    (void)state;
    fake.leader = -1;
    fake.leaderless_asks = 6;
    assert_int_equal(client_connect(&client, clock_now_ms() + 5000, &info), 0);
    assert_int_equal(client.info.role, INFO_ROLE_LEADER);
}

static void test_client_connect_without_leader_is_reported(void **state)
{
    (void)state;
    fake.leader = -1;
    fake.leaderless_asks = 1000000;
    assert_int_equal(client_connect(&client, clock_now_ms() + 200, &info),
                     EXIT_CODE_UNREACHABLE);
    assert_non_null(strstr(info.message, "has no leader"));
}

static void test_client_connect_all_down_names_a_node(void **state)
{
    (void)state;
    fake.down[0] = fake.down[1] = fake.down[2] = true;
    assert_int_equal(client_connect(&client, clock_now_ms() + 100, &info),
                     EXIT_CODE_UNREACHABLE);
    assert_non_null(strstr(info.message, "node:700"));
}

/* The follower's leader is at an unknown address that does not answer: the
 * follower forwards the command. */
static void test_client_connect_unreachable_leader_uses_a_follower(void **state)
{
    (void)state;
    endpoint_list_parse(&client.endpoints, "node:7001", NULL);
    fake.leader = 1;
    fake.down[1] = true;
    assert_int_equal(client_connect(&client, clock_now_ms() + 5000, &info), 0);
    assert_int_equal(client.conn.peer.port, FAKE_PORT);
}

static void test_client_database_is_selected_on_each_connection(void **state)
{
    redisReply *reply;
    (void)state;
    client.db = 3;
    assert_int_equal(incr(5000), EXIT_CODE_OK);
    assert_int_equal(fake.selected, 3);
    assert_int_equal(call(CLIENT_WRITE, "SELECT", "5", NULL, 5000, &reply), 0);
    freeReplyObject(reply);
    fake.selected = 0;
    client_disconnect(&client);
    assert_int_equal(incr(5000), EXIT_CODE_OK);
    assert_int_equal(fake.selected, 5);
    client_disconnect(&client);
    client.db = 16;
    assert_int_equal(incr(5000), EXIT_CODE_REFUSED);
    assert_non_null(strstr(info.message, "out of range"));
}

static void test_client_call_write_of_dead_leader_is_unknown(void **state)
{
    (void)state;
    static const enum fake_fault faults[] = {FAKE_DIE_BEFORE, FAKE_DIE_AFTER,
                                             FAKE_DIE_IN_REPLY};
    for (uint64_t i = 0; i < 3; i++) {
        int64_t before = fake.number;
        memset(fake.down, 0, sizeof(fake.down));
        fake_add_fault(fake.n_commands + 1, faults[i]);
        assert_int_equal(incr(5000), EXIT_CODE_UNKNOWN);
        assert_non_null(strstr(info.message, "unknown"));
        /* It was sent only once. */
        assert_int_equal(fake.number, before + (i == 0 ? 0 : 1));
    }
    memset(fake.down, 0, sizeof(fake.down));
    assert_int_equal(incr(5000), 0);
}

static void test_client_call_write_without_reply_is_unknown(void **state)
{
    (void)state;
    fake_add_fault(1, FAKE_HANG);
    assert_int_equal(incr(300), EXIT_CODE_UNKNOWN);
    assert_int_equal(fake.n_commands, 1);
}

static void test_client_call_unknown_error_is_unknown(void **state)
{
    (void)state;
    fake_add_fault(1, FAKE_UNKNOWN_LOST);
    assert_int_equal(incr(5000), EXIT_CODE_UNKNOWN);
    assert_int_equal(fake.n_commands, 1);
}

static void test_client_call_clusterdown_is_retried(void **state)
{
    (void)state;
    fake_add_fault(1, FAKE_CLUSTERDOWN);
    fake_add_fault(2, FAKE_CLUSTERDOWN);
    assert_int_equal(incr(5000), 0);
    assert_int_equal(fake.number, 1);
    assert_int_equal(fake.n_commands, 3);
}

/* The deadline falls on each step of a retry. */
static void test_client_call_timeout_reports_the_cause(void **state)
{
    redisReply *reply;
    for (int64_t ms = 300; ms < 420; ms++) {
        teardown(state);
        setup(state);
        fake.lasting_fault = FAKE_CLUSTERDOWN;
        assert_int_equal(call(CLIENT_READ, "GET", "k0", NULL, ms, &reply),
                         EXIT_CODE_UNREACHABLE);
        assert_non_null(strstr(info.message, "CLUSTERDOWN"));
        info.message[0] = '\0';
        assert_int_equal(incr(ms), EXIT_CODE_UNREACHABLE);
        assert_non_null(strstr(info.message, "CLUSTERDOWN"));
    }
}

static void test_client_call_error_reply_is_final(void **state)
{
    (void)state;
    fake_add_fault(1, FAKE_REFUSE);
    fake_add_fault(2, FAKE_NOSPACE);
    assert_int_equal(incr(5000), EXIT_CODE_REFUSED);
    assert_string_equal(info.message, "ERR value too large");
    assert_int_equal(incr(5000), EXIT_CODE_REFUSED);
    assert_non_null(strstr(info.message, "NOSPACE"));
    assert_int_equal(fake.n_commands, 2);
    assert_int_equal(fake.n_conns, 2); /* the connection was kept */
}

static void test_client_call_read_succeeds_after_any_failure(void **state)
{
    (void)state;
    static const enum fake_fault faults[] = {FAKE_DIE_BEFORE, FAKE_UNKNOWN_LOST,
                                             FAKE_CLUSTERDOWN, FAKE_GARBAGE,
                                             FAKE_DIE_IN_REPLY};
    redisReply *reply;
    strcpy(fake.values[7], "seven");
    for (uint64_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        fake_add_fault(i + 1, faults[i]);
    }
    assert_int_equal(call(CLIENT_READ, "GET", "k7", NULL, 10000, &reply), 0);
    assert_string_equal(reply->str, "seven");
    freeReplyObject(reply);
    assert_int_equal(fake.n_commands, 6);
}

static void test_client_write_with_token_takes_effect_once(void **state)
{
    static const enum fake_fault faults[] = {
        FAKE_DIE_BEFORE,   FAKE_DIE_AFTER,       FAKE_DIE_IN_REPLY, FAKE_HANG,
        FAKE_UNKNOWN_LOST, FAKE_UNKNOWN_APPLIED, FAKE_GARBAGE};
    redisReply *reply;
    for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        teardown(state);
        setup(state);
        client.uses_once = true;
        fake_add_fault(1, faults[i]);
        fake_add_fault(2, FAKE_UNKNOWN_APPLIED);
        assert_int_equal(call(CLIENT_WRITE, "INCRBY", "k0", "7", 10000, &reply),
                         0);
        assert_int_equal(reply->integer, 7);
        freeReplyObject(reply);
        assert_true(fake.tokens[0].keep_ms > 10000);
        assert_int_equal(incr(10000), 0);
        assert_int_equal(fake.number, 8);
        assert_int_equal(fake.n_tokens, 2);
    }
}

static void test_client_write_that_takes_no_token_is_sent_plainly(void **state)
{
    static const char *const errors[] = {"ERR unknown command 'ONCE'",
                                         "ERR the reply is too long for ONCE",
                                         "OOM command not allowed"};
    (void)state;
    client.uses_once = true;
    for (int i = 0; i < 3; i++) {
        fake.once_error = errors[i];
        assert_int_equal(incr(5000), 0);
        assert_int_equal(fake.number, i + 1);
    }
    /* The plain write is not repeated. */
    fake_add_fault(fake.n_commands + 2, FAKE_UNKNOWN_APPLIED);
    assert_int_equal(incr(5000), EXIT_CODE_UNKNOWN);
    assert_int_equal(fake.number, 4);
}

static void
test_client_refusal_after_a_doubtful_try_decides_nothing(void **state)
{
    static const enum fake_fault faults[] = {FAKE_NO_ONCE, FAKE_NOSPACE,
                                             FAKE_CLUSTERDOWN};
    (void)state;
    client.uses_once = true;
    for (int i = 0; i < 3; i++) {
        fake_add_fault(fake.n_commands + 1, FAKE_UNKNOWN_APPLIED);
        fake_add_fault(fake.n_commands + 2, faults[i]);
        assert_int_equal(incr(5000), 0);
        fake_add_fault(fake.n_commands + 1, FAKE_UNKNOWN_APPLIED);
        fake.lasting_fault = faults[i];
        assert_int_equal(incr(1000), EXIT_CODE_UNKNOWN);
        fake.lasting_fault = FAKE_NO_FAULT;
        assert_int_equal(fake.number, 2 * i + 2);
    }
}

static void test_client_transaction_with_token_takes_effect_once(void **state)
{
#define INCRBY "*3\r\n$6\r\nINCRBY\r\n$2\r\nk0\r\n$1\r\n5\r\n"
    struct bytes commands = bytes_of(INCRBY INCRBY);
    redisReply *reply = NULL;
    (void)state;
    client.uses_once = true;
    fake_add_fault(1, FAKE_DIE_AFTER);
    fake_add_fault(2, FAKE_NO_ONCE);
    assert_int_equal(client_call_transaction(&client, commands, 2,
                                             clock_now_ms() + 5000, &reply,
                                             &info),
                     0);
    assert_int_equal(reply->elements, 2);
    assert_int_equal(reply->element[0]->integer, 5);
    assert_int_equal(fake.number, 10);
    freeReplyObject(reply);
}

static void test_client_large_transaction_leaves_a_hung_node(void **state)
{
    static char text[2000100];
    redisReply *reply = NULL;
    (void)state;
    (void)snprintf(
        text, sizeof text,
        "*3\r\n$6\r\nINCRBY\r\n$2\r\nk0\r\n$2000000\r\n%02000000d\r\n", 5);
    client.uses_once = true;
    fake_add_fault(1, FAKE_HANG);
    assert_int_equal(client_call_transaction(&client, bytes_of(text), 1,
                                             clock_now_ms() + 10000, &reply,
                                             &info),
                     0);
    assert_int_equal(fake.number, 5);
    freeReplyObject(reply);
}

static void test_client_large_transaction_keeps_a_given_timeout(void **state)
{
    static char text[2000100];
    redisReply *reply = NULL;
    int64_t deadline_ms = clock_now_ms() + 2000;
    (void)state;
    (void)snprintf(
        text, sizeof text,
        "*3\r\n$6\r\nINCRBY\r\n$2\r\nk0\r\n$2000000\r\n%02000000d\r\n", 5);
    client.uses_once = client.is_strict = true;
    fake.lasting_fault = FAKE_CLUSTERDOWN;
    assert_int_equal(client_call_transaction(&client, bytes_of(text), 1,
                                             deadline_ms, &reply, &info),
                     EXIT_CODE_UNREACHABLE);
    assert_in_range(clock_now_ms(), deadline_ms - CLIENT_PAUSE_MS,
                    deadline_ms + CLIENT_PAUSE_MS);
}

static void test_client_stored_error_is_final(void **state)
{
    (void)state;
    client.uses_once = true;
    fake_add_fault(1, FAKE_DIE_AFTER);
    fake_add_fault(2, FAKE_REFUSE);
    assert_int_equal(incr(5000), EXIT_CODE_REFUSED);
}

static void test_client_doubtful_write_without_cluster_is_unknown(void **state)
{
    (void)state;
    client.uses_once = true;
    fake.down[0] = fake.down[2] = true;
    fake_add_fault(1, FAKE_DIE_AFTER);
    assert_int_equal(incr(1000), EXIT_CODE_UNKNOWN);
}

/* How long the client waits for a node that hangs, with a timeout of 3 s. */
static int64_t wait_for(int n_args, const char **args, int code)
{
    struct request command = {n_args, args, NULL};
    int64_t begin_ms = clock_now_ms();
    redisReply *reply = NULL;
    memset(fake.hung, 0, sizeof(fake.hung));
    fake_add_fault(fake.n_commands + 1, FAKE_HANG);
    fake_add_fault(fake.n_commands + 2, FAKE_REFUSE);
    client.direct = true;
    assert_int_equal(client_call(&client, client_kind_of(args[0]), &command,
                                 begin_ms + 3000, &reply, &info),
                     code);
    return clock_now_ms() - begin_ms;
}

static void test_client_blocking_command_is_awaited_and_repeated(void **state)
{
    const char *read[] = {"XREAD", "BLOCK", "20000", "STREAMS", "s", "5-0"};
    const char *changes[] = {"CHANGES", "p", "AFTER", "1", "BLOCK", "20000"};
    const char *pop[] = {"BLPOP", "q", "0"};
    (void)state;
    client.uses_once = true;
    assert_in_range(wait_for(6, read, EXIT_CODE_REFUSED), 20000, 26000);
    assert_in_range(wait_for(6, changes, EXIT_CODE_REFUSED), 20000, 26000);
    assert_in_range(wait_for(3, pop, EXIT_CODE_REFUSED), 30000, 33000);
}

static void test_client_read_from_now_is_not_repeated(void **state)
{
    const char *read[] = {"XREAD", "BLOCK", "20000", "STREAMS", "s", "$"};
    (void)state;
    assert_in_range(wait_for(6, read, EXIT_CODE_UNREACHABLE), 20000, 26000);
    assert_int_equal(fake.n_commands, 1);
}

static void test_client_classify_uses_the_first_word(void **state)
{
    (void)state;
    redisReply reply = {.type = REDIS_REPLY_ERROR};
    static const struct {
        const char *text;
        enum reply_class class;
    } rows[] = {{"CLUSTERDOWN x", REPLY_NOT_NOW},
                {"LOADING", REPLY_NOT_NOW},
                {"UNKNOWN y", REPLY_UNKNOWN},
                {"NOSPACE", REPLY_NO_SPACE},
                {"ERR UNKNOWN", REPLY_REFUSED},
                {"UNKNOWNX", REPLY_REFUSED},
                {"", REPLY_REFUSED}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        reply.str = (char *)rows[i].text;
        assert_int_equal(client_classify(&reply), rows[i].class);
    }
    reply.type = REDIS_REPLY_STATUS;
    reply.str = (char *)"UNKNOWN";
    assert_int_equal(client_classify(&reply), REPLY_FINE);
}

static void test_wait_healthy_needs_the_log_of_a_new_leader(void **state)
{
    static struct cluster_view view;
    struct endpoint_list list = fake_endpoints();
    struct cluster_wait wait = {.endpoints = &list,
                                .deadline_ms = clock_now_ms() + 1000};
    (void)state;
    fake.n_uncommitted = 12;
    assert_int_equal(cluster_wait_healthy(&wait, &view, &info),
                     EXIT_CODE_UNREACHABLE);
    assert_non_null(strstr(info.message, "has applied 0 of 12 entries"));
    fake.n_uncommitted = 0;
    wait.deadline_ms = clock_now_ms() + 1000;
    assert_int_equal(cluster_wait_healthy(&wait, &view, &info), EXIT_CODE_OK);
}

static void test_client_frozen_first_endpoint_is_overtaken(void **state)
{
    (void)state;
    fake.hung[0] = true;
    assert_int_equal(incr(5000), 0);
    assert_in_range(fake.elapsed_us / 1000, RACE_DELAY_MS, 2 * RACE_DELAY_MS);
    assert_int_equal(fake.n_commands, 1);
    assert_int_equal(fake.conns[0].fd, -1); /* the client has closed it */
}

static void test_client_slow_first_endpoint_is_still_used(void **state)
{
    (void)state;
    fake.leader = 0;
    fake.hung[1] = fake.hung[2] = true;
    fake.silent_until_us = 400000;
    assert_int_equal(incr(5000), 0);
    assert_int_equal(fake.n_conns, 3);
    assert_int_equal(client.conn.peer.port, FAKE_PORT);
}

static void test_client_simultaneous_answers_cause_one_write(void **state)
{
    (void)state;
    fake.silent_until_us = 400000;
    assert_int_equal(incr(5000), 0);
    assert_true(fake.n_infos >= FAKE_NODES);
    assert_int_equal(fake.number, 1);
    assert_int_equal(client.info.role, INFO_ROLE_LEADER);
}

static void test_client_election_is_seen_while_a_node_is_frozen(void **state)
{
    (void)state;
    fake.hung[0] = true;
    fake_depose(0);
    assert_int_equal(incr(5000), 0);
    assert_true(fake.elapsed_us / 1000 < CLIENT_PROBE_MS / 2);
}

static void test_client_direct_waits_for_a_slow_first_endpoint(void **state)
{
    (void)state;
    client.direct = true;
    fake.silent_until_us = 400000;
    assert_int_equal(incr(5000), 0);
    assert_int_equal(fake.n_conns, 1);
}

static void test_wait_leader_needs_only_a_majority(void **state)
{
    (void)state;
    static struct cluster_view view;
    fake.hung[0] = true;
    assert_int_equal(cluster_wait_leader(&client.endpoints, 0,
                                         clock_now_ms() + 5000, &view, &info),
                     0);
    assert_int_equal(view.nodes[view.leader].info.node_id, 2);
    assert_in_range(fake.elapsed_us / 1000, RACE_DELAY_MS, 2 * RACE_DELAY_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            test_client_frozen_first_endpoint_is_overtaken, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_slow_first_endpoint_is_still_used, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_simultaneous_answers_cause_one_write, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_election_is_seen_while_a_node_is_frozen, setup,
            teardown),
        cmocka_unit_test_setup_teardown(
            test_client_direct_waits_for_a_slow_first_endpoint, setup,
            teardown),
        cmocka_unit_test_setup_teardown(test_wait_leader_needs_only_a_majority,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_wait_healthy_needs_the_log_of_a_new_leader, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_database_is_selected_on_each_connection, setup,
            teardown),
        cmocka_unit_test_setup_teardown(test_client_connect_uses_the_leader,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_connect_direct_uses_the_first, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_connect_waits_for_an_election, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_connect_without_leader_is_reported, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_connect_all_down_names_a_node, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_connect_unreachable_leader_uses_a_follower, setup,
            teardown),
        cmocka_unit_test_setup_teardown(
            test_client_call_write_of_dead_leader_is_unknown, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_call_write_without_reply_is_unknown, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_call_unknown_error_is_unknown, setup, teardown),
        cmocka_unit_test_setup_teardown(test_client_call_clusterdown_is_retried,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_call_timeout_reports_the_cause, setup, teardown),
        cmocka_unit_test_setup_teardown(test_client_call_error_reply_is_final,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_call_read_succeeds_after_any_failure, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_classify_uses_the_first_word, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_write_with_token_takes_effect_once, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_write_that_takes_no_token_is_sent_plainly, setup,
            teardown),
        cmocka_unit_test_setup_teardown(
            test_client_refusal_after_a_doubtful_try_decides_nothing, setup,
            teardown),
        cmocka_unit_test_setup_teardown(
            test_client_large_transaction_leaves_a_hung_node, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_large_transaction_keeps_a_given_timeout, setup,
            teardown),
        cmocka_unit_test_setup_teardown(test_client_stored_error_is_final,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_doubtful_write_without_cluster_is_unknown, setup,
            teardown),
        cmocka_unit_test_setup_teardown(
            test_client_blocking_command_is_awaited_and_repeated, setup,
            teardown),
        cmocka_unit_test_setup_teardown(
            test_client_read_from_now_is_not_repeated, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_client_transaction_with_token_takes_effect_once, setup,
            teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
