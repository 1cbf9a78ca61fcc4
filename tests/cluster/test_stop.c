/* Clean stops and pauses: SIGTERM transfers leadership, a restart loses
 * nothing, and a resumed old leader serves no stale data. */
#include <setjmp.h>
#include <dirent.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <cmocka.h>

#include "tests/lib/cluster.h"
#include "tests/lib/load.h"

enum {
    LONG_TIMEOUT_MS = 6000,
    N_IN_FLIGHT = 5000,
    QUIET_MS = 50, /* a node ends the connection of a client after 100 */
    STOP_MS = 15000
};

static const struct cluster_options steady = {.election_timeout_ms =
                                                  CLUSTER_STEADY_MS};

/* No time limit ends a request or the drain. */
static const struct cluster_options patient = {
    .election_timeout_ms = LONG_TIMEOUT_MS,
    .args = {"--drain-timeout-ms=60s", "--request-timeout-ms=60s"}};

static void test_stop_sigterm_on_leader_transfers_leadership(void **state)
{
    struct load_options load_options = {.pause_us = 500, .seed = 3};
    struct load *load;
    struct cluster c;
    redisContext *client;
    unsigned leader;
    (void)state;

    cluster_open(&c, &patient);
    cluster_start(&c);
    load = load_start(&c, &load_options);
    load_wait_acked(load, 200);
    leader = cluster_wait_leader(&c);
    client = cluster_connect(&c, leader);
    for (int n = 0; n < N_IN_FLIGHT; n++) {
        redisAppendCommand(client, "INCR in-flight");
    }
    for (int written = 0; written == 0;) {
        assert_int_equal(redisBufferWrite(client, &written), REDIS_OK);
    }
    assert_int_equal(cluster_node_stop(&c, leader, CLUSTER_WAIT_MS), 0);
    for (int n = 1; n <= N_IN_FLIGHT; n++) {
        redisReply *reply = cluster_next_reply(&c, client);
        if (reply->type != REDIS_REPLY_INTEGER) {
            cluster_fail(&c, "request %d failed: %s", n, reply->str);
        }
        assert_int_equal(reply->integer, n);
        freeReplyObject(reply);
    }
    redisFree(client);
    load_wait_acked(load, 50);
    assert_true(cluster_log_has(&c, leader, "leader_transfer_done"));
    cluster_node_start(&c, leader);
    load_finish(load, 100);
    cluster_close(&c);
}

static void test_stop_shutdown_command_transfers_leadership(void **state)
{
    struct cluster c;
    redisContext *client;
    unsigned leader;
    void *none;
    (void)state;

    cluster_open(&c, &steady);
    cluster_start(&c);
    leader = cluster_wait_leader(&c);
    client = cluster_connect(&c, leader);
    redisAppendCommand(client, "SET k before");
    redisAppendCommand(client, "SHUTDOWN NOSAVE");
    redisAppendCommand(client, "SET k after");
    cluster_expect(&c, cluster_next_reply(&c, client), "OK");
    assert_int_equal(redisGetReply(client, &none), REDIS_ERR);
    assert_int_equal(client->err, REDIS_ERR_EOF);
    redisFree(client);
    assert_int_equal(cluster_node_wait(&c, leader, STOP_MS), 0);
    assert_true(cluster_log_has(&c, leader, "SHUTDOWN NOSAVE"));
    assert_true(cluster_log_has(&c, leader, "leader_transfer_done"));
    cluster_expect(&c, cluster_command(&c, (leader + 1) % 3, "GET k"),
                   "before");
    cluster_close(&c);
}

/* Some clients check before each request whether the node has ended their
 * connection. */
static void test_stop_client_that_checks_its_connection_succeeds(void **state)
{
    struct cluster c;
    redisContext *client;
    unsigned leader;
    char byte, count[24];
    uint64_t sent_us = cluster_now_us();
    int n = 0;
    (void)state;

    cluster_open(&c, &steady);
    cluster_start(&c);
    leader = cluster_wait_leader(&c);
    client = cluster_connect(&c, leader);
    do {
        uint64_t previous_us = sent_us;
        redisReply *reply;
        sent_us = cluster_now_us();
        reply = redisCommand(client, "INCR n");
        if (reply == NULL && cluster_now_us() - previous_us > QUIET_MS * 1000) {
            break; /* this process had to wait for a processor */
        }
        assert_non_null(reply);
        assert_int_equal(reply->type, REDIS_REPLY_INTEGER);
        assert_int_equal(reply->integer, ++n);
        freeReplyObject(reply);
        if (n == 100) {
            kill(c.nodes[leader].pid, SIGTERM);
        }
    } while (recv(client->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) != 0);
    assert_true(n >= 100);
    redisFree(client);
    assert_int_equal(cluster_node_wait(&c, leader, STOP_MS), 0);
    snprintf(count, sizeof count, "%d", n);
    cluster_expect(&c, cluster_command(&c, (leader + 1) % 3, "GET n"), count);
    cluster_close(&c);
}

static void test_stop_killed_leader_is_replaced_before_the_timeout(void **state)
{
    static const char event[] = "leader_loss_confirmed"; /* not its silence */
    struct cluster c;
    unsigned leader;
    (void)state;

    cluster_open(&c, &steady);
    cluster_start(&c);
    leader = cluster_wait_leader(&c);
    cluster_node_kill(&c, leader);
    cluster_wait_leader(&c);
    if (!cluster_log_has(&c, (leader + 1) % 3, event) &&
        !cluster_log_has(&c, (leader + 2) % 3, event)) {
        cluster_fail(&c, "closed connections did not start an election");
    }
    cluster_close(&c);
}

static void test_stop_all_nodes_and_restart_keeps_the_state(void **state)
{
    struct cluster c;
    char before[64], after[64];
    (void)state;

    cluster_open(&c, NULL);
    cluster_start(&c);
    for (int n = 0; n < 200; n++) {
        freeReplyObject(
            cluster_command(&c, (unsigned)n % 3, "SET k%d %d", n, n));
    }
    cluster_wait_equal(&c, before);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(cluster_node_stop(&c, i, STOP_MS), 0);
    }
    cluster_start(&c);
    cluster_wait_equal(&c, after);
    assert_string_equal(before, after);
    cluster_expect(&c, cluster_command(&c, 2, "GET k199"), "199");
    cluster_close(&c);
}

/* As when all nodes stop at once. Each time limit is longer than STOP_MS. */
static void test_stop_without_a_majority_answers_and_ends(void **state)
{
    struct cluster c;
    redisContext *client;
    redisReply *reply;
    unsigned leader;
    (void)state;

    cluster_open(&c, &patient);
    cluster_start(&c);
    leader = cluster_wait_leader(&c);
    client = cluster_connect(&c, leader);
    cluster_expect(&c, cluster_ask(&c, client, "SET k before"), "OK");
    assert_int_equal(cluster_node_stop(&c, (leader + 1) % 3, STOP_MS), 0);
    assert_int_equal(cluster_node_stop(&c, (leader + 2) % 3, STOP_MS), 0);
    redisAppendCommand(client, "SET k after");
    for (int written = 0; written == 0;) {
        assert_int_equal(redisBufferWrite(client, &written), REDIS_OK);
    }
    assert_int_equal(cluster_node_stop(&c, leader, STOP_MS), 0);
    assert_true(cluster_log_has(&c, leader, "node_stopping unanswered=0"));
    reply = cluster_next_reply(&c, client);
    assert_int_equal(reply->type, REDIS_REPLY_ERROR);
    freeReplyObject(reply);
    redisFree(client);
    cluster_close(&c);
}

static void test_stop_paused_leader_resumes_without_stale_reads(void **state)
{
    struct cluster c;
    redisContext *old;
    redisReply *reply;
    unsigned leader;
    (void)state;

    cluster_open(&c, NULL);
    cluster_start(&c);
    leader = cluster_wait_leader(&c);
    freeReplyObject(cluster_command(&c, leader, "SET seen before"));
    old = cluster_connect(&c, leader);
    cluster_node_pause(&c, leader);
    cluster_wait_leader(&c);
    cluster_expect(&c, cluster_command(&c, (leader + 1) % 3, "SET seen after"),
                   "OK");
    /* The request is in its socket when it resumes as a leader. */
    redisAppendCommand(old, "GET seen");
    for (int written = 0; written == 0;) {
        assert_int_equal(redisBufferWrite(old, &written), REDIS_OK);
    }
    cluster_node_resume(&c, leader);
    reply = cluster_next_reply(&c, old);
    if (reply->type == REDIS_REPLY_STRING) {
        assert_string_equal(reply->str, "after");
    } else {
        assert_int_equal(reply->type, REDIS_REPLY_ERROR);
    }
    freeReplyObject(reply);
    redisFree(old);
    cluster_wait_equal(&c, NULL);
    cluster_close(&c);
}

/* A script that changes nothing needs no entry, but still a majority. */
static void test_stop_paused_leader_resumes_without_stale_scripts(void **state)
{
    static const char script[] = "return redis.call('get', 'seen')";
    struct cluster c;
    redisContext *old;
    unsigned leader;
    uint64_t last;
    (void)state;

    cluster_open(&c, &steady);
    cluster_start(&c);
    leader = cluster_wait_leader(&c);
    old = cluster_connect(&c, leader);
    cluster_expect(&c, cluster_ask(&c, old, "SET seen before"), "OK");
    cluster_expect(&c, cluster_ask(&c, old, "EVAL %s 0", script), "before");
    last = cluster_info_u64(&c, leader, "raft_last_index");
    cluster_expect(&c, cluster_ask(&c, old, "EVAL %s 0", script), "before");
    assert_int_equal(cluster_info_u64(&c, leader, "raft_last_index"), last);
    cluster_node_pause(&c, leader);
    cluster_wait_leader(&c);
    cluster_expect(&c, cluster_command(&c, (leader + 1) % 3, "SET seen after"),
                   "OK");
    redisAppendCommand(old, "EVAL %s 0", script);
    for (int written = 0; written == 0;) {
        assert_int_equal(redisBufferWrite(old, &written), REDIS_OK);
    }
    cluster_node_resume(&c, leader);
    cluster_expect(&c, cluster_next_reply(&c, old), "after");
    redisFree(old);
    cluster_close(&c);
}

static void test_stop_pauses_under_load_lose_nothing(void **state)
{
    struct load_options load_options = {.pause_us = 500, .seed = 5};
    struct load *load;
    struct cluster c;
    (void)state;

    cluster_open(&c, NULL);
    cluster_start(&c);
    load = load_start(&c, &load_options);
    for (unsigned round = 0; round < 4; round++) {
        unsigned leader = cluster_wait_leader(&c);
        unsigned victim = round % 2 == 0 ? leader : (leader + 1) % 3;
        load_wait_acked(load, 50);
        cluster_node_pause(&c, victim);
        cluster_wait_leader(&c);
        cluster_sleep_ms(200); /* of load while it is down */
        cluster_node_resume(&c, victim);
    }
    load_finish(load, 100);
    cluster_close(&c);
}

/* The server log of node 0; the caller frees it. */
static char *log_of(const struct cluster *c)
{
    FILE *f = fopen(c->nodes[0].log_path, "r");
    char *text;
    long size;
    assert_non_null(f);
    assert_int_equal(fseek(f, 0, SEEK_END), 0);
    size = ftell(f);
    rewind(f);
    text = calloc(1, (size_t)size + 1);
    assert_non_null(text);
    assert_int_equal(fread(text, 1, (size_t)size, f), size);
    fclose(f);
    return text;
}

static void write_much(struct cluster *c)
{
    enum { N_VALUES = 50, VALUE_BYTES = 500 * 1000 };
    uint64_t random = 42;
    char *value = malloc(VALUE_BYTES);
    redisContext *r = cluster_connect(c, 0);
    assert_non_null(value);
    for (unsigned n = 0; n < N_VALUES; n++) {
        redisReply *reply;
        for (unsigned i = 0; i < VALUE_BYTES; i++) {
            random = random * 6364136223846793005u + 1442695040888963407u;
            value[i] = (char)(random >> 56); /* does not compress */
        }
        reply = redisCommand(r, "SET k%u %b", n, value, (size_t)VALUE_BYTES);
        assert_non_null(reply);
        assert_int_equal(reply->type, REDIS_REPLY_STATUS);
        freeReplyObject(reply);
    }
    redisFree(r);
    free(value);
}

/* Start a snapshot and do not wait for its end. */
static void start_snapshot(struct cluster *c)
{
    redisContext *r = cluster_connect(c, 0);
    int done = 0;
    freeReplyObject(cluster_ask(c, r, "INCR n"));
    redisAppendCommand(r, "CONCORDKV COMPACT");
    while (done == 0) {
        assert_int_equal(redisBufferWrite(r, &done), REDIS_OK);
    }
    redisFree(r);
}

/* A snapshot consists of many jobs. After SIGTERM none may start, or the
 * process would wait for the whole snapshot. A signal that arrives during the
 * last job, or later, shows nothing. */
static void test_stop_sigterm_does_not_wait_for_a_snapshot(void **state)
{
    struct cluster_options options = {.n_nodes = 1};
    struct cluster c;
    bool seen = false;
    (void)state;

    cluster_open(&c, &options);
    cluster_start(&c);
    for (unsigned round = 0; round < 10 && !seen; round++) {
        const char *started = NULL;
        char *text;
        size_t before;
        write_much(&c);
        cluster_wait_info_at_most(&c, 0, "snapshot_in_progress", 0);
        text = log_of(&c);
        before = strlen(text);
        free(text);
        start_snapshot(&c);
        for (text = log_of(&c);
             (started = strstr(text + before, "snapshot_started")) == NULL;
             text = log_of(&c)) {
            free(text);
            cluster_sleep_ms(1);
        }
        free(text);
        assert_int_equal(cluster_node_stop(&c, 0, STOP_MS), 0);
        text = log_of(&c);
        assert_non_null(strstr(text + before, "stopping"));
        seen = strstr(text + before, "snapshot_taken") == NULL;
        free(text);
        if (!seen) {
            cluster_node_start(&c, 0);
            cluster_wait_leader(&c);
        }
    }
    if (!seen) {
        cluster_fail(&c,
                     "the process completed each snapshot before it exited");
    }
    cluster_close(&c);
}

/* Stop all threads of a node but the first, as if each waited for the disk.
 * Returns their number. */
static unsigned silence_disk(pid_t pid, pid_t *threads, unsigned max)
{
    char path[64];
    const struct dirent *entry;
    unsigned n = 0;
    DIR *tasks;

    snprintf(path, sizeof path, "/proc/%d/task", (int)pid);
    tasks = opendir(path);
    assert_non_null(tasks);
    while ((entry = readdir(tasks)) != NULL) {
        pid_t thread = (pid_t)strtol(entry->d_name, NULL, 10);
        if (thread > 0 && thread != pid) {
            assert_true(n < max);
            assert_int_equal(ptrace(PTRACE_SEIZE, thread, 0, 0), 0);
            assert_int_equal(ptrace(PTRACE_INTERRUPT, thread, 0, 0), 0);
            threads[n++] = thread;
        }
    }
    closedir(tasks);
    return n;
}

/* Collect the end of such a thread, without which the node does not end. */
static void wait_thread(struct cluster *c, pid_t thread)
{
    uint64_t end = cluster_now_us() + (uint64_t)CLUSTER_WAIT_MS * 1000;
    int status = 0;

    while (waitpid(thread, &status, __WALL | WNOHANG) != thread ||
           WIFSTOPPED(status)) {
        if (cluster_now_us() > end) {
            cluster_fail(c, "the node waits for a silent disk");
        }
        cluster_sleep_ms(1);
    }
}

/* Containers are killed 10 s after SIGTERM. */
static void test_stop_with_a_silent_disk_ends_with_code_3(void **state)
{
    struct cluster_options options = {.n_nodes = 1};
    struct cluster c;
    pid_t threads[64];
    unsigned n;
    (void)state;

    cluster_open(&c, &options);
    cluster_start(&c);
    cluster_expect(&c, cluster_command(&c, 0, "SET key value"), "OK");
    n = silence_disk(c.nodes[0].pid, threads, 64);
    assert_true(n > 0);
    kill(c.nodes[0].pid, SIGTERM);
    for (unsigned i = 0; i < n; i++) {
        wait_thread(&c, threads[i]);
    }
    assert_int_equal(cluster_node_wait(&c, 0, STOP_MS), 3);
    assert_true(cluster_log_has(&c, 0, "reason=disk_timeout"));
    cluster_node_start(&c, 0);
    cluster_wait_leader(&c);
    cluster_expect(&c, cluster_command(&c, 0, "GET key"), "value");
    cluster_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_stop_sigterm_on_leader_transfers_leadership),
        cmocka_unit_test(test_stop_shutdown_command_transfers_leadership),
        cmocka_unit_test(test_stop_client_that_checks_its_connection_succeeds),
        cmocka_unit_test(
            test_stop_killed_leader_is_replaced_before_the_timeout),
        cmocka_unit_test(test_stop_sigterm_does_not_wait_for_a_snapshot),
        cmocka_unit_test(test_stop_all_nodes_and_restart_keeps_the_state),
        cmocka_unit_test(test_stop_without_a_majority_answers_and_ends),
        cmocka_unit_test(test_stop_paused_leader_resumes_without_stale_reads),
        cmocka_unit_test(test_stop_paused_leader_resumes_without_stale_scripts),
        cmocka_unit_test(test_stop_pauses_under_load_lose_nothing),
        cmocka_unit_test(test_stop_with_a_silent_disk_ends_with_code_3),
    };
    return cmocka_run_group_tests_name("stop", tests, NULL, NULL);
}
