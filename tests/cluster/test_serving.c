/* Nodes that cannot serve: they are not offered to clients, they end the
 * connections that they fail, and their full disks are reported. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/lib/cluster.h"
#include "tests/lib/small_disk.h"

enum { VALUE_BYTES = 200 * 1000, WRITES_MAX = 100, POLL_MS = 20 };

static redisReply *set_noise(struct cluster *c, unsigned via, unsigned key)
{
    static uint8_t value[VALUE_BYTES];
    static uint64_t seed = 1;
    redisContext *r = cluster_connect(c, via);
    redisReply *reply;

    for (size_t i = 0; i < sizeof value; i++) {
        seed = seed * UINT64_C(6364136223846793005) + 1;
        value[i] = (uint8_t)(seed >> 56);
    }
    reply = redisCommand(r, "SET k%u %b", key, value, sizeof value);
    assert_non_null(reply);
    redisFree(r);
    return reply;
}

/* Wait until the reply to a command of node 1 is a text that begins so. */
static void wait_reply(struct cluster *c, const char *command, const char *text)
{
    for (unsigned ms = 0;; ms += POLL_MS) {
        redisContext *r = cluster_connect(c, 0);
        redisReply *reply = cluster_ask(c, r, command);
        bool found =
            reply->str != NULL && strncmp(reply->str, text, strlen(text)) == 0;
        freeReplyObject(reply);
        redisFree(r);
        if (found) {
            return;
        }
        if (ms > CLUSTER_WAIT_MS) {
            cluster_fail(c, "%s is not answered with %s", command, text);
        }
        cluster_sleep_ms(POLL_MS);
    }
}

static void lead_with_first(struct cluster *c)
{
    if (cluster_wait_leader(c) != 0) {
        cluster_transfer(c, 1, 0);
    }
}

/* The flags of the last node in SENTINEL REPLICAS of node `via`. */
static bool last_has_flags(struct cluster *c, unsigned via, const char *flags)
{
    enum { FLAGS_AT = 9 };
    redisReply *reply = cluster_command(c, via, "SENTINEL REPLICAS concordkv");
    bool has = reply->elements == 2 &&
               strcmp(reply->element[1]->element[FLAGS_AT]->str, flags) == 0;

    freeReplyObject(reply);
    return has;
}

static void wait_flags(struct cluster *c, const char *flags)
{
    for (unsigned ms = 0;
         !last_has_flags(c, 0, flags) || !last_has_flags(c, 1, flags);
         ms += POLL_MS) {
        if (ms > CLUSTER_WAIT_MS) {
            cluster_fail(c, "node 3 does not get the flags %s", flags);
        }
        cluster_sleep_ms(POLL_MS);
    }
}

static void test_serving_node_that_copies_data_is_not_offered(void **state)
{
    struct cluster_options options = {
        .election_timeout_ms = CLUSTER_STEADY_MS,
        .args = {"--segment-bytes", "1m", "--trailing-entries", "1", NULL}};
    struct cluster c;

    (void)state;
    cluster_open(&c, &options);
    cluster_start(&c);
    lead_with_first(&c);
    wait_flags(&c, "slave");
    cluster_node_kill(&c, 2);
    wait_flags(&c, "slave,s_down,disconnected");
    for (unsigned n = 0; n < 20; n++) {
        cluster_expect(&c, set_noise(&c, 0, n), "OK");
    }
    for (unsigned i = 0; i < 2; i++) {
        freeReplyObject(cluster_command(&c, i, "CONCORDKV COMPACT"));
        cluster_expect(
            &c, cluster_command(&c, i, "CONFIG SET snapshot-rate-bytes 64k"),
            "OK");
    }
    cluster_node_start(&c, 2);
    wait_flags(&c, "slave,s_down");
    for (unsigned n = 0; n < 30; n++) { /* during several reports */
        assert_true(last_has_flags(&c, n % 2, "slave,s_down"));
        cluster_sleep_ms(POLL_MS);
    }
    for (unsigned i = 0; i < 2; i++) {
        cluster_expect(
            &c, cluster_command(&c, i, "CONFIG SET snapshot-rate-bytes 100m"),
            "OK");
    }
    wait_flags(&c, "slave");
    cluster_close(&c);
}

static void test_serving_node_without_leader_ends_the_connection(void **state)
{
    static const char requests[] = "PING\r\nGET a\r\nSET a 1\r\n";
    struct cluster_options options = {
        .args = {"--request-timeout-ms", "500", NULL}};
    struct cluster c;
    redisContext *other;
    char replies[256];
    int fd;

    (void)state;
    cluster_open(&c, &options);
    cluster_start(&c);
    cluster_node_kill(&c, 1);
    cluster_node_kill(&c, 2);
    wait_reply(&c, "GET a", "CLUSTERDOWN no leader known");
    other = cluster_connect(&c, 0);
    fd = cluster_socket(c.nodes[0].client_port);
    assert_int_equal(write(fd, requests, strlen(requests)), strlen(requests));
    assert_true(cluster_read_all(fd, replies, sizeof replies) > 0);
    assert_string_equal(replies,
                        "+PONG\r\n"
                        "-CLUSTERDOWN no leader known for 500 ms; retry\r\n"
                        "-CLUSTERDOWN no leader known for 500 ms; retry\r\n");
    cluster_expect(&c, redisCommand(other, "PING"), "PONG");
    redisFree(other);
    cluster_close(&c);
}

/* A write that the leader accepts before it learns of the full disks stays in
 * its log, so its outcome is unknown. */
static void test_serving_write_for_full_followers_is_rejected(void **state)
{
    struct cluster_options options = {.election_timeout_ms = CLUSTER_STEADY_MS,
                                      .args = {"--segment-bytes", "1m",
                                               "--request-timeout-ms", "1000",
                                               NULL}};
    struct small_disk disk;
    struct cluster c;
    bool refused = false;
    redisReply *reply;
    unsigned n = 0;

    (void)state;
    small_disk_open(&disk, 16);
    cluster_open(&c, &options);
    for (unsigned i = 1; i < 3; i++) {
        snprintf(c.nodes[i].data_dir, sizeof c.nodes[i].data_dir, "%s/n%u",
                 disk.dir.path, i + 1);
    }
    cluster_start(&c);
    lead_with_first(&c);
    small_disk_leave(&disk, 0);
    while (!refused && ++n < WRITES_MAX) {
        reply = set_noise(&c, n % 3, n);
        refused = strncmp(reply->str, "NOSPACE", 7) == 0;
        freeReplyObject(reply);
    }
    assert_true(refused);
    small_disk_relieve(&disk);
    wait_reply(&c, "CONFIG SET request-timeout-ms 10000", "OK");
    wait_reply(&c, "SET after space", "OK");
    reply = cluster_command(&c, 0, "EXISTS k%u", n);
    assert_int_equal(reply->type, REDIS_REPLY_INTEGER);
    assert_int_equal(reply->integer, 0);
    freeReplyObject(reply);
    cluster_close(&c);
    small_disk_close(&disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_serving_node_that_copies_data_is_not_offered),
        cmocka_unit_test(test_serving_node_without_leader_ends_the_connection),
        cmocka_unit_test(test_serving_write_for_full_followers_is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
