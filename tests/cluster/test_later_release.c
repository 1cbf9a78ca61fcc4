/* A node refuses to start on data whose feature level it does not support,
 * and refuses a peer that lacks LEVEL_SERVED. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/command/level.h"
#include "node/snapshots/restore.h"
#include "node/wire/cluster.h"
#include "node/wire/handshake.h"
#include "raftlog/identity.h"
#include "tests/lib/cluster.h"

enum { ITEMS_MAX = 16, SLICES_MAX = 64 };

/* Start the nodes, and stop the first when a snapshot holds its only key. */
static void make_data(struct cluster *c, unsigned n_nodes)
{
    const struct cluster_options options = {.n_nodes = n_nodes};

    cluster_open(c, &options);
    cluster_start(c);
    cluster_expect(c, cluster_command(c, 0, "SET key value"), "OK");
    freeReplyObject(cluster_command(c, 0, "CONCORDKV COMPACT"));
    cluster_wait_info(c, 0, "compactions", 1);
    assert_int_equal(cluster_node_stop(c, 0, CLUSTER_WAIT_MS), 0);
}

static void write_items(struct snapshot_writer *writer, struct store *store)
{
    struct store_item *items[ITEMS_MAX];
    struct store_view *view;
    bool more = true;

    assert_int_equal(store_view_open(store, false, &view), 0);
    for (unsigned n_slices = 0; more; n_slices++) {
        unsigned db;
        size_t n;

        assert_true(n_slices < SLICES_MAX);
        more = store_view_next(view, &db, items, ITEMS_MAX, SIZE_MAX, &n);
        for (size_t i = 0; i < n; i++) {
            assert_int_equal(restore_write_item(writer, db, items[i]), 0);
            store_item_unref(items[i]);
        }
    }
    store_view_close(view, false);
}

static void read_identity(const struct cluster_node *node, struct identity *out)
{
    char path[sizeof node->data_dir + sizeof "/identity"];
    uint8_t data[IDENTITY_SIZE_MAX];
    size_t size;
    FILE *file;

    (void)snprintf(path, sizeof path, "%s/identity", node->data_dir);
    file = fopen(path, "r");
    assert_non_null(file);
    size = fread(data, 1, sizeof data, file);
    assert_int_equal(fclose(file), 0);
    assert_int_equal(identity_decode(data, size, out), 0);
}

/* Replace the snapshot of the stopped node by one with this level. */
static void raise_level(const struct cluster *c, uint8_t level)
{
    char dir[sizeof c->nodes[0].data_dir + sizeof "/snapshots"];
    struct snapshot_manifest chain, next;
    struct snapshot_writer *writer;
    struct snapshot_meta meta;
    struct err_info info;
    struct identity id;
    struct store *store;

    read_identity(&c->nodes[0], &id);
    (void)snprintf(dir, sizeof dir, "%s/snapshots", c->nodes[0].data_dir);
    assert_int_equal(snapshot_chain_open(dir, id.cluster_id, &chain, &info), 0);
    assert_int_equal(chain.n_files, 1);
    assert_int_equal(restore_chain(dir, &chain, &store, &meta, &info), 0);
    assert_int_equal(level_raise(store, level), 0);
    meta.state_hash = store_hash(store);
    assert_int_equal(snapshot_writer_new(dir, &meta, &writer, &info), 0);
    write_items(writer, store);
    assert_int_equal(snapshot_manifest_copy(&next, &chain), 0);
    assert_int_equal(snapshot_writer_finish(writer, &next.files[0], &info), 0);
    assert_int_equal(snapshot_chain_adopt(dir, &chain, &next, &info), 0);
    snapshot_manifest_clear(&next);
    snapshot_manifest_clear(&chain);
    store_free(store);
}

static void test_level_of_this_release_in_a_snapshot_succeeds(void **state)
{
    struct cluster c;
    (void)state;

    make_data(&c, 1);
    raise_level(&c, LEVEL_MAX);
    cluster_start(&c);
    cluster_expect(&c, cluster_command(&c, 0, "GET key"), "value");
    cluster_close(&c);
}

static void expect_refusal(unsigned n_nodes)
{
    struct cluster c;
    char message[120];

    make_data(&c, n_nodes);
    raise_level(&c, LEVEL_MAX + 1);
    cluster_node_start(&c, 0);
    assert_int_equal(cluster_node_wait(&c, 0, CLUSTER_WAIT_MS), 1);
    (void)snprintf(message, sizeof message,
                   "has feature level %d, but this release supports only %d: "
                   "start a later release",
                   LEVEL_MAX + 1, LEVEL_MAX);
    assert_true(cluster_log_has(&c, 0, message));
    cluster_close(&c);
}

static void test_level_of_a_later_release_is_rejected(void **state)
{
    (void)state;
    expect_refusal(1);
}

/* A member of a larger cluster loads its snapshot while its loop runs. */
static void test_level_of_a_later_release_on_a_member_is_rejected(void **state)
{
    (void)state;
    expect_refusal(3);
}

/* Without a majority the member applies no entry, so it is at LEVEL_MIN. */
static void test_level_of_an_old_peer_is_rejected(void **state)
{
    const struct hello hello = {.from = {.id = 2,
                                         .name = cluster_name_hash("concordkv"),
                                         .levels = {LEVEL_6, LEVEL_6}},
                                .to = 1};
    uint8_t bytes[HANDSHAKE_MAX + 1];
    size_t size = hello_encode(&hello, bytes);
    struct welcome welcome;
    struct err_info info;
    struct cluster c;
    int fd;
    (void)state;

    cluster_open(&c, &(struct cluster_options){.n_nodes = 3});
    cluster_start(&c);
    cluster_kill_all(&c);
    cluster_node_start(&c, 0);
    cluster_wait_info(&c, 0, "feature_level", LEVEL_MIN);
    assert_int_equal(cluster_info_u64(&c, 0, "feature_level"), LEVEL_MIN);
    fd = cluster_socket(c.nodes[0].peer_port);
    assert_int_equal(write(fd, bytes, size), size);
    size = (size_t)cluster_read_all(fd, (char *)bytes, sizeof bytes);
    assert_in_range(size, 1, HANDSHAKE_MAX);
    assert_int_equal(welcome_decode(bytes, size, &welcome, &size, &info), 0);
    assert_int_equal(welcome.reason, HANDSHAKE_VERSION);
    assert_string_equal(welcome.text,
                        "node 2 supports feature level 6, but the cluster "
                        "needs level 7; upgrade that node");
    cluster_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_level_of_this_release_in_a_snapshot_succeeds),
        cmocka_unit_test(test_level_of_a_later_release_is_rejected),
        cmocka_unit_test(test_level_of_a_later_release_on_a_member_is_rejected),
        cmocka_unit_test(test_level_of_an_old_peer_is_rejected),
    };
    return cmocka_run_group_tests_name("later_release", tests, NULL, NULL);
}
