/* Logins, rights, changes of users, and audit lines. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/client/access/access.h"
#include "util/password.h"

#define NOAUTH "-NOAUTH Authentication required.\r\n"
#define WRONGPASS                                                              \
    "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
#define NO_KEY                                                                 \
    "-NOPERM this user has no permissions to access one of the keys used as "  \
    "arguments\r\n"
#define NO_COMMAND(name)                                                       \
    "-NOPERM this user has no permissions to run the '" name "' command\r\n"
/* SHA-256 of "abc": FIPS 180-2, B.1. */
#define HASH "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"

/* Client a is the default user, b has not logged in. */
static struct node *open_secured(void **state, uint64_t id)
{
    struct node *n = open_with_password(state, id, "secret");
    say(n->a, "AUTH secret", OK);
    return n;
}

/* Client b is the user app. */
static struct node *open_with_user(void **state)
{
    struct node *n = open_secured(state, 1);
    run(n->a, "ACL SETUSER app on >abc ~app:* +@all -@dangerous", OK);
    run(n->b, "AUTH app abc", OK);
    return n;
}

static void assert_rules(struct node *n, const char *change, const char *want)
{
    struct bytes rules;
    run(n->a, change, OK);
    assert_true(
        access_find_rules(service_core(n->service), bytes_of("u"), &rules));
    if (!bytes_is(rules, want)) {
        fail_msg("%s: %.*s", change, (int)rules.size, rules.data);
    }
}

static void refused(struct client *c, const char *line, const char *error)
{
    submit(c, line);
    settle(c->node);
    expect_prefix(c, error);
}

/* Each command of the table but the four that need no login gets the error. */
static void assert_all_refused(struct client *client, const char *error)
{
    unsigned n;
    for (const struct command *c = command_table(&n); n > 0; c++, n--) {
        char line[64];
        (void)snprintf(line, sizeof line, " %s ", c->name);
        if (c->code == COMMAND_CODE_ONCE) {
            refused(client, "ONCE t DEL 1", error);
        } else if (strstr(" AUTH HELLO QUIT RESET ", line) == NULL) {
            strncat(line, "1 1 1 1 1 1 1 ", 2 * (size_t)(abs(c->arity) - 1));
            refused(client, line, error);
        }
    }
}

static void test_access_every_command_without_login_is_rejected(void **state)
{
    struct node *n = open_secured(state, 2);
    assert_all_refused(n->b, NOAUTH);
    refused(n->b, "HELLO 3", "-NOAUTH");
    refused(n->b, "HELLO 3 SETNAME AUTH SETNAME secret", "-NOAUTH");
    say(n->b, "HELLO 3 AUTH default wrong", WRONGPASS);
    say(n->b, "AUTH secre", WRONGPASS);
    say(n->b, "PING", NOAUTH);
    say(n->a, "RESET", "+RESET\r\n");
    say(n->a, "PING", NOAUTH);
    assert_int_equal(n->replica.n_frames + n->replica.n_reads, 0);
}

static void test_access_every_command_without_rights_is_rejected(void **state)
{
    struct node *n = open_with_user(state);
    run(n->a, "ACL SETUSER app allkeys -@all", OK);
    assert_all_refused(n->b, "-NOPERM");
}

static void test_access_hello_with_password_succeeds(void **state)
{
    struct node *n = open_secured(state, 1);
    submit(n->b, "HELLO 3 AUTH default secret SETNAME me");
    expect_prefix(n->b, "%7\r\n");
    say(n->b, "CLIENT GETNAME", "$2\r\nme\r\n");
    run(n->b, "GET k", "_\r\n");
}

static void
test_access_remote_client_in_protected_mode_is_rejected(void **state)
{
    struct node *n = open_node(state, 1, OPTIONS(with.protected_mode = true));
    session_set_address(n->a->session, "[::1]:5", "");
    say(n->a, "PING", PONG);
    session_set_address(n->b->session, "[::11]:5", "");
    session_login_certificate(n->b->session, "app");
    refused(n->b, "AUTH default x", "-DENIED");
    assert_true(session_finished(n->b->session));
    assert_non_null(strstr(n->audit, "reason=protected_mode"));
}

static void test_access_command_beyond_rights_is_rejected(void **state)
{
    struct node *n = open_with_user(state);
    run(n->b, "SET app:1 v", OK);
    say(n->b, "ACL WHOAMI", "$3\r\napp\r\n");
    say(n->b, "MSET app:1 v other v", NO_KEY);
    say(n->b, "ACL SETUSER app allkeys", NO_COMMAND("acl|setuser"));
    say(n->b, "CONCORDKV MEMBER REMOVE 2", NO_COMMAND("concordkv|member"));
    multi(n->b, "SET app:1 w");
    say(n->b, "FLUSHALL", NO_COMMAND("flushall"));
    say(n->b, "EXEC", ABORTED);
    assert_int_equal(stats_of(n).n_denied_key, 1);
    assert_int_equal(stats_of(n).n_denied_command, 3);
}

static void test_access_login_with_revoked_password_is_rejected(void **state)
{
    struct node *leader = open_with_user(state);
    struct node *n = open_secured(state, 2);
    apply_of(n, leader, 0);
    run(leader->a, "ACL SETUSER app <abc >new", OK);
    assert_false(submit(n->b, "AUTH app abc")); /* later requests wait */
    expect(n->b, "");
    apply_of(n, leader, 1);
    confirm(n, 0);
    expect(n->b, WRONGPASS);
    run(n->b, "AUTH app new", OK);
    say(n->b, "SET other v", NO_KEY);
    assert_int_equal(n->replica.n_frames, 0);
}

static void test_access_login_without_leader_fails(void **state)
{
    struct node *n = open_secured(state, 2);
    changed(n, 6, 0);
    submit(n->b, "AUTH app abc");
    pass(n, TIMEOUT_MS);
    expect_prefix(n->b, "-CLUSTERDOWN");
    say(n->b, "AUTH secret", OK);
}

static void test_access_transaction_after_lost_rights_fails(void **state)
{
    struct node *n = open_with_user(state);
    multi(n->b, "SET app:1 v");
    run(n->a, "ACL SETUSER app >second ~more:* +keys", OK);
    run(n->b, "EXEC", EXECUTED);
    multi(n->b, "SET app:1 v");
    run(n->a, "ACL SETUSER app resetkeys ~more:*", OK);
    say(n->b, "EXEC", ABORTED);
}

static void test_access_waiting_read_after_lost_rights_fails(void **state)
{
    struct node *n = open_with_user(state);
    pipeline(n->b, "GET app:1", "RESET");
    run(n->a, "ACL SETUSER app -get", OK);
    expect(n->b, NO_COMMAND("get") "+RESET\r\n");
}

static void test_access_session_of_deleted_user_is_closed(void **state)
{
    struct node *n = open_with_user(state);
    run(n->a, "ACL SETUSER app +acl", OK);
    run(n->b, "ACL DELUSER app app other", ":1\r\n");
    assert_true(session_finished(n->b->session));
    assert_false(session_failed(n->b->session));
    run(n->a, "AUTH app abc", WRONGPASS);
}

static void test_access_user_replaced_by_snapshot_is_logged_out(void **state)
{
    struct node *n = open_with_user(state);
    n->events.snapshot_installed(n->events.ctx, 8, 5);
    assert_false(session_finished(n->b->session));
    assert_int_equal(store_set(n->replica.machine->store, STORE_USERS,
                               bytes_of("app"), bytes_of("on ~* +@all"),
                               STORE_STRING, 0),
                     0);
    n->events.snapshot_installed(n->events.ctx, 9, 5);
    assert_true(session_finished(n->b->session));
}

/* Connect b again, with a certificate, up to its first request. */
static void present(struct node *n, const char *name)
{
    const struct bytes ping = bytes_of("PING");
    hang_up(n->b);
    connect_client(n, n->b);
    session_login_certificate(n->b->session, name);
    service_hold(n->service);
    (void)session_admit(n->b->session, 6, 1, &ping);
    service_release(n->service);
}

static void test_access_user_without_password_needs_certificate(void **state)
{
    struct node *n = open_secured(state, 1);
    service_core(n->service)->options.users_need_password = true;
    service_core(n->service)->options.has_certificate_login = true;
    run(n->a, "ACL SETUSER app on nopass +@all", OK);
    run(n->b, "AUTH app any", WRONGPASS);
    present(n, "app");
    settle(n);
    run(n->b, "ACL WHOAMI", "$3\r\napp\r\n");
}

static void test_access_certificate_of_enabled_user_succeeds(void **state)
{
    static const char *const others[] = {"default", "unknown", "disabled"};
    struct node *n = open_with_user(state);
    run(n->a, "ACL SETUSER disabled +@all", OK);
    for (unsigned i = 0; i < 3; i++) {
        present(n, others[i]);
        settle(n);
        say(n->b, "PING", NOAUTH);
    }
    present(n, "app");
    settle(n);
    say(n->b, "ACL WHOAMI", "$3\r\napp\r\n");
    present(n, "app");
    pass(n, TIMEOUT_MS);
    expect_prefix(n->b, "-CLUSTERDOWN");
    assert_true(session_finished(n->b->session));
}

static void test_access_rules_are_merged(void **state)
{
    struct node *n = open_secured(state, 1);
    assert_rules(n, "ACL SETUSER u", "off -@all");
    assert_rules(n, "ACL SETUSER u +GET %w~a %r~b %R~a &a &* ON nopass",
                 "on nopass %R~b ~a &* -@all +get");
    assert_rules(n, "ACL SETUSER u resetchannels",
                 "on nopass %R~b ~a -@all +get");
    assert_rules(n, "ACL SETUSER u >abc #" HASH " +@read -get allkeys",
                 "on #" HASH " ~* -@all +@read -get");
    assert_rules(n, "ACL SETUSER u <abc resetkeys allcommands", "on +@all");
    assert_rules(n, "FLUSHALL", "on +@all");
    assert_rules(n, "ACL SETUSER u reset", "off -@all");
    run(n->a, "DBSIZE", ":0\r\n");
    refused(n->a, "SELECT 16", "-ERR");
}

static void test_access_invalid_change_is_rejected(void **state)
{
    static const char *const lines[] = {
        "ACL SETUSER u on -flushal",  "ACL SETUSER u on -config|sett",
        "ACL SETUSER u on +@nothing", "ACL SETUSER u on #12",
        "ACL SETUSER u on <absent",   "ACL SETUSER u on ~* ~a",
        "ACL SETUSER u \"~a +@all\"", "ACL SETUSER u (+get)",
        "ACL SETUSER u %X~a",         "ACL SETUSER \"u v\"",
        "ACL SETUSER default nopass", "ACL DELUSER default"};
    struct node *n = open_secured(state, 1);
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        refused(n->a, lines[i], "-ERR");
    }
    run(n->a, "ACL USERS", "*1\r\n$7\r\ndefault\r\n");
}

static void test_access_users_and_rules_over_limit_are_rejected(void **state)
{
    struct node *n = open_secured(state, 1);
    char line[64];
    for (unsigned i = 0; i < USERS_MAX + USER_RULES_MAX - 2; i++) {
        (void)snprintf(line, sizeof line, "ACL SETUSER %s%u",
                       i < USERS_MAX ? "u" : "u0 ~", i);
        run(n->a, line, OK);
    }
    refused(n->a, "ACL SETUSER another", "-ERR there are 1024 users");
    refused(n->a, "ACL SETUSER u0 ~another", "-ERR a user has at most");
}

static void test_access_changes_and_refusals_are_reported(void **state)
{
    struct node *n = open_secured(state, 1);
    session_set_address(n->b->session, "127.0.0.9:5", "");
    run(n->a, "ACL SETUSER u on >abc", OK);
    assert_string_equal(n->audit, "admin_command user=default address= "
                                  "command=\"ACL SETUSER u on #...\"");
    for (unsigned i = 0; i < ACCESS_REFUSALS_LOGGED_MAX + 7; i++) {
        say(n->b, "AUTH wrong", WRONGPASS);
    }
    assert_int_equal(n->n_audit, 1 + ACCESS_REFUSALS_LOGGED_MAX);
    assert_non_null(strstr(n->audit, "user=default "));
    pass(n, 1000);
    run(n->b, "AUTH abc u", WRONGPASS);
    assert_string_equal(n->audit, "login_refused user=? "
                                  "address=127.0.0.9:5 reason=unknown_user "
                                  "skipped=7");
    say(n->b, "AUTH wrong", WRONGPASS);
    assert_int_equal(n->n_audit, 2 + ACCESS_REFUSALS_LOGGED_MAX);
    run(n->a, "ACL DELUSER a #b", ":0\r\n");
    assert_non_null(strstr(n->audit, "a #b"));
    pass(n, 1000);
    present(n, "x y\n");
    settle(n);
    assert_non_null(strstr(n->audit, "user=x?y\\x0a "));
}

static void test_access_write_of_user_on_lagging_node_is_rejected(void **state)
{
    struct node *n = open_with_user(state);
    run(n->a, "ACL SETUSER app +@all", OK);
    multi(n->b, "SET app:1 v");
    n->replica.behind = true;
    refused(n->b, "EXEC", "-CLUSTERDOWN");
    refused(n->b, "GETEX app:1 PERSIST", "-CLUSTERDOWN");
    refused(n->b, "ACL SETUSER app on", "-CLUSTERDOWN");
    refused(n->b, "CONCORDKV MEMBER REMOVE 2", "-CLUSTERDOWN");
    refused(n->b, "SHUTDOWN", "-CLUSTERDOWN");
    run(n->a, "SET k v", OK);
    n->replica.behind = false;
    run(n->b, "SET app:1 v", OK);
}

static void test_access_abandoned_logins_are_bounded(void **state)
{
    struct node *n = open_with_user(state);
    for (unsigned i = 0; i < 2 * REQUEST_ORPHAN_LOGINS_MAX; i++) {
        submit(n->b, "AUTH any any");
        hang_up(n->b);
        connect_client(n, n->b);
    }
    assert_int_equal(service_core(n->service)->requests.n,
                     REQUEST_ORPHAN_LOGINS_MAX);
    run(n->b, "AUTH app abc", "");
    pass(n, SERVICE_RETRY_MS);
    settle(n);
    expect(n->b, OK);
}

static void test_access_slow_patterns_wait_for_the_next_budget(void **state)
{
    struct node *n = open_with_user(state);
    char line[1024];
    (void)snprintf(line, sizeof line, "ACL SETUSER app ~*%0400d", 1);
    run(n->a, line, OK);
    (void)snprintf(line, sizeof line, "GET %01000d", 0);
    for (unsigned i = 0; submit(n->b, line); i++) {
        assert_in_range(i, 0, 20);
    }
    assert_true(session_ready(n->a->session));
    pass(n, 0);
    assert_true(session_ready(n->b->session));
}

static void test_access_login_while_loading_succeeds(void **state)
{
    struct node *n = open_secured(state, 2);
    fake_set_loading(&n->replica, true);
    say(n->b, "AUTH secret", OK);
    say(n->b, "PING", PONG);
    submit(n->b, "HELLO 3 AUTH default secret");
    expect_prefix(n->b, "%7\r\n");
}

static void test_access_rules_of_redis_are_accepted(void **state)
{
    struct node *n = open_secured(state, 1);
    assert_rules(n, "ACL SETUSER u on nopass -DEBUG +publish +select|0",
                 "on nopass -@all -debug +publish +select|0");
    refused(n->a, "ACL SETUSER u -select|1", "-ERR Error in ACL SETUSER");
    run(n->b, "AUTH u any", OK);
    say(n->b, "SELECT 0", OK);
    say(n->b, "SELECT 1", NO_COMMAND("select"));
}

static void test_access_changed_password_keeps_logins(void **state)
{
    struct node *n = open_secured(state, 1);
    static const struct passwords old = {"secret", ""},
                                  both = {"secret", "new"}, new = {"new", ""};
    assert_false(service_set_passwords(n->service, &old));
    run(n->b, "AUTH \"\"", WRONGPASS);
    assert_true(service_set_passwords(n->service, &both));
    run(n->b, "AUTH new", OK);
    run(n->b, "AUTH secret", OK);
    assert_true(service_set_passwords(n->service, &new));
    run(n->b, "AUTH secret", WRONGPASS);
    run(n->a, "SET k v", OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_access_changed_password_keeps_logins),
        TEST(test_access_rules_of_redis_are_accepted),
        TEST(test_access_every_command_without_login_is_rejected),
        TEST(test_access_every_command_without_rights_is_rejected),
        TEST(test_access_user_without_password_needs_certificate),
        TEST(test_access_hello_with_password_succeeds),
        TEST(test_access_remote_client_in_protected_mode_is_rejected),
        TEST(test_access_command_beyond_rights_is_rejected),
        TEST(test_access_login_with_revoked_password_is_rejected),
        TEST(test_access_login_without_leader_fails),
        TEST(test_access_transaction_after_lost_rights_fails),
        TEST(test_access_waiting_read_after_lost_rights_fails),
        TEST(test_access_session_of_deleted_user_is_closed),
        TEST(test_access_user_replaced_by_snapshot_is_logged_out),
        TEST(test_access_certificate_of_enabled_user_succeeds),
        TEST(test_access_rules_are_merged),
        TEST(test_access_invalid_change_is_rejected),
        TEST(test_access_users_and_rules_over_limit_are_rejected),
        TEST(test_access_changes_and_refusals_are_reported),
        TEST(test_access_write_of_user_on_lagging_node_is_rejected),
        TEST(test_access_abandoned_logins_are_bounded),
        TEST(test_access_slow_patterns_wait_for_the_next_budget),
        TEST(test_access_login_while_loading_succeeds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
