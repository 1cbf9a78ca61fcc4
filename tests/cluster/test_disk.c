/* A full disk: the leader refuses writes and serves reads, no node ends, and
 * writes are accepted again when there is space. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/cluster.h"
#include "tests/lib/small_disk.h"

enum {
    DISK_MB = 56,
    RETAINED_MB = 32,
    FREE_MB = 6, /* before the first write */
    VALUE_BYTES = 8000,
    WRITES_MAX = 8000,
    RECOVERY_MS = 30000
};

static char value[VALUE_BYTES + 1];

static void fill_with_noise(char *data, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        data[i] = (char)rand();
    }
}

/* Start a cluster whose node 0 has its data on a file system of mb MiB. */
static void start_on_small_disk(struct cluster *c,
                                struct cluster_options *options,
                                struct small_disk *disk, unsigned mb)
{
    small_disk_open(disk, mb);
    cluster_open(c, options);
    snprintf(c->nodes[0].data_dir, sizeof c->nodes[0].data_dir, "%s/n1",
             disk->dir.path);
    cluster_start(c);
    memset(value, 'v', VALUE_BYTES);
}

/* Write keys through node i until one write is refused, and copy the error.
 * Returns the number of acknowledged writes. */
static unsigned write_until_refused(struct cluster *c, unsigned i, char *error,
                                    size_t error_size)
{
    redisContext *r = cluster_connect(c, i);
    unsigned n = 0;

    error[0] = '\0';
    while (n < WRITES_MAX && error[0] == '\0') {
        redisReply *reply;
        fill_with_noise(value, VALUE_BYTES); /* or snapshots would make space */
        reply =
            redisCommand(r, "SET full:%d %b", n, value, (size_t)VALUE_BYTES);
        if (reply == NULL) {
            cluster_fail(c, "no reply to write %u: %s", n, r->errstr);
        }
        if (reply->type == REDIS_REPLY_ERROR) {
            snprintf(error, error_size, "%s", reply->str);
        } else {
            n++;
        }
        freeReplyObject(reply);
    }
    redisFree(r);
    return n;
}

static void assert_reads(struct cluster *c, unsigned n_acked)
{
    for (unsigned i = 0; i < c->n_nodes; i++) {
        redisContext *r = cluster_connect(c, i);
        for (unsigned n = 0; n < n_acked; n += 1 + n_acked / 50) {
            redisReply *reply = redisCommand(r, "GET full:%d", n);
            if (reply == NULL || reply->type != REDIS_REPLY_STRING ||
                reply->len != VALUE_BYTES) {
                cluster_fail(c,
                             "node %u does not return the acknowledged "
                             "key full:%u: %s",
                             i + 1, n,
                             reply != NULL && reply->str != NULL ? reply->str
                                                                 : "");
            }
            freeReplyObject(reply);
        }
        redisFree(r);
    }
}

static void wait_writes_accepted(struct cluster *c)
{
    uint64_t end = cluster_now_us() + (uint64_t)RECOVERY_MS * 1000;
    bool is_accepted = false;

    while (!is_accepted) {
        redisReply *reply = cluster_command(c, 0, "SET after space");
        is_accepted = reply->type == REDIS_REPLY_STATUS;
        if (!is_accepted && cluster_now_us() > end) {
            cluster_fail(c,
                         "writes are still refused %d ms after space was "
                         "freed: %s",
                         RECOVERY_MS, reply->str);
        }
        freeReplyObject(reply);
        cluster_sleep_ms(20);
    }
}

static void test_disk_full_on_the_leader_refuses_only_writes(void **state)
{
    struct cluster_options options = {
        .election_timeout_ms = CLUSTER_STEADY_MS,
        .args = {"--segment-bytes", "1m", "--users-need-password", "no", NULL}};
    struct small_disk disk;
    struct cluster c;
    char error[200];
    unsigned n_acked;
    (void)state;

    start_on_small_disk(&c, &options, &disk, DISK_MB);
    small_disk_leave(&disk, (uint64_t)FREE_MB << 20);
    if (cluster_wait_leader(&c) != 0) {
        cluster_transfer(&c, 1, 0);
    }

    n_acked = write_until_refused(&c, 1, error, sizeof error);
    printf("after %u writes: %s\n", n_acked, error);
    if (strncmp(error, "NOSPACE", 7) != 0) {
        cluster_fail(&c, "the error is not NOSPACE: %s", error);
    }
    for (unsigned i = 0; i < 8; i++) { /* more than a refused write leaves */
        cluster_expect(&c, cluster_command(&c, 0, "ACL SETUSER u off"), "OK");
    }
    assert_reads(&c, n_acked);
    for (unsigned i = 0; i < c.n_nodes; i++) {
        if (cluster_node_wait(&c, i, 0) >= 0) {
            cluster_fail(&c, "node %u ended on a full disk", i + 1);
        }
    }

    small_disk_relieve(&disk);
    wait_writes_accepted(&c);
    cluster_wait_equal(&c, NULL);
    assert_reads(&c, n_acked);
    cluster_close(&c);
    small_disk_close(&disk);
}

/* Before write n: the writer must not outrun a thread of the node that waits
 * for a processor. */
static void wait_for_compaction(struct cluster *c, unsigned n)
{
    if (n % ((1 << 20) / VALUE_BYTES) == 0) {
        cluster_wait_info_at_most(c, 0, "snapshot_in_progress", 0);
    }
}

/* Overwriting a few keys writes four times the size of the disk. Compaction
 * releases superseded entries in time: no write is refused. */
static void test_disk_overwrites_are_compacted_before_it_is_full(void **state)
{
    struct cluster_options options = {
        .n_nodes = 1,
        .args = {"--segment-bytes", "1m", "--trailing-entries", "50", NULL}};
    struct small_disk disk;
    struct cluster c;
    redisContext *r;
    (void)state;

    start_on_small_disk(&c, &options, &disk, DISK_MB);
    r = cluster_connect(&c, 0);
    for (unsigned n = 0; n * VALUE_BYTES < 4u * DISK_MB << 20; n++) {
        redisReply *reply;
        wait_for_compaction(&c, n);
        reply = redisCommand(r, "SET k%u %s", n % 20, value);
        if (reply == NULL || reply->type != REDIS_REPLY_STATUS) {
            cluster_fail(&c, "overwrite %u is refused: %s", n,
                         reply != NULL ? reply->str : r->errstr);
        }
        freeReplyObject(reply);
    }
    redisFree(r);
    assert_true(cluster_info_u64(&c, 0, "compactions") >= 3);
    cluster_close(&c);
    small_disk_close(&disk);
}

/* The log of one hour does not fit on the disk. Segments are released early,
 * and neither a write nor a snapshot is refused. */
static void test_disk_full_releases_retained_segments(void **state)
{
    struct cluster_options options = {
        .n_nodes = 1,
        .args = {"--segment-bytes", "1m", "--trailing-entries", "50",
                 "--log-retention-s", "3600", NULL}};
    struct small_disk disk;
    struct cluster c;
    redisReply *reply;
    redisContext *r;
    (void)state;

    start_on_small_disk(&c, &options, &disk, RETAINED_MB);
    cluster_expect(&c, cluster_command(&c, 0, "CONFIG SET compression no"),
                   "OK"); /* or the log fits */
    r = cluster_connect(&c, 0);
    for (unsigned n = 0; n * VALUE_BYTES < (RETAINED_MB * 3 / 2) << 20;
         n += 2) {
        cluster_sleep_ms(1); /* or the disk fills between two ticks */
        wait_for_compaction(&c, n / 2);
        reply = redisCommand(r, "MSET a %s b %s", value, value);
        if (reply == NULL || reply->type != REDIS_REPLY_STATUS) {
            cluster_fail(&c, "overwrite %u is refused: %s", n,
                         reply != NULL ? reply->str : r->errstr);
        }
        freeReplyObject(reply);
    }
    redisFree(r);
    assert_true(cluster_info_u64(&c, 0, "log_early_releases") >= 1);
    reply = cluster_command(&c, 0, "CONCORDKV COMPACT");
    assert_int_equal(reply->type, REDIS_REPLY_INTEGER);
    freeReplyObject(reply);
    cluster_expect(&c, cluster_command(&c, 0, "CONFIG SET log-retention-s 0"),
                   "OK");
    cluster_wait_info_at_most(&c, 0, "log_retained_bytes", 2 << 20);
    cluster_close(&c);
    small_disk_close(&disk);
}

/* The data take a third of the disk and do not compress. Neither deltas nor
 * trailing entries may fill it permanently. */
static void test_disk_for_three_snapshots_keeps_taking_writes(void **state)
{
    enum { N_KEYS = 100, BYTES = 100000 };
    struct cluster_options options = {.n_nodes = 1,
                                      .args = {"--segment-bytes", "1m", NULL}};
    static char noise[BYTES];
    struct small_disk disk;
    struct cluster c;
    uint64_t end;
    redisContext *r;
    (void)state;

    start_on_small_disk(&c, &options, &disk, DISK_MB);
    small_disk_leave(&disk, 3 * N_KEYS * BYTES);
    fill_with_noise(noise, BYTES); /* repeats only beyond the reach of LZ4 */
    r = cluster_connect(&c, 0);
    end = cluster_now_us() + (uint64_t)2 * RECOVERY_MS * 1000;
    for (unsigned n = 0; n < 6 * N_KEYS;) {
        redisReply *reply =
            redisCommand(r, "SET k%u %b", n % N_KEYS, noise, sizeof noise);
        assert_non_null(reply);
        if (reply->type == REDIS_REPLY_STATUS) {
            if (++n == N_KEYS) { /* from now on, the data do not grow */
                freeReplyObject(cluster_command(&c, 0, "CONCORDKV COMPACT"));
            }
        } else if (cluster_now_us() > end) {
            cluster_fail(&c, "write %u is still refused: %s", n, reply->str);
        } else {
            cluster_sleep_ms(10);
        }
        freeReplyObject(reply);
    }
    redisFree(r);
    cluster_close(&c);
    small_disk_close(&disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_disk_full_on_the_leader_refuses_only_writes),
        cmocka_unit_test(test_disk_overwrites_are_compacted_before_it_is_full),
        cmocka_unit_test(test_disk_full_releases_retained_segments),
        cmocka_unit_test(test_disk_for_three_snapshots_keeps_taking_writes),
    };
    return cmocka_run_group_tests_name("disk", tests, NULL, NULL);
}
