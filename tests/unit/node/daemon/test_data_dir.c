/* The data directory: identity and peer book. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/daemon/data_dir.h"
#include "node/daemon/peer_book.h"
#include "node/wire/cluster.h"
#include "tests/lib/golden.h"
#include "tests/lib/temp_dir.h"

static struct temp_dir root;
static struct config c;
static struct data_dir dir;
static struct handshake_node self;
static struct err_info info;

static int make_dir(void **state)
{
    (void)state;
    temp_dir_make(&root);
    return 0;
}

static int remove_dir(void **state)
{
    (void)state;
    data_dir_close(&dir);
    temp_dir_remove(&root);
    return 0;
}

static void test_peer_book_of_release_0_2_is_read(void **state)
{
    struct peer_book found;
    size_t size;
    const uint8_t *data = golden_read(__FILE__, "peers-v1-book", &size);

    (void)state;
    assert_int_equal(peer_book_load(root.path, &found), 0);
    assert_int_equal(found.n, 0);
    assert_int_equal(file_replace(temp_dir_path(&root, "peers"), data, size),
                     0);
    assert_int_equal(peer_book_load(root.path, &found), 0);
    assert_int_equal(found.n, 2);
    assert_int_equal(peer_book_find(&found, 2)[0], 1);
    assert_int_equal(peer_book_find(&found, 3)[0], 7);
    assert_null(peer_book_find(&found, 4));
}

static void test_peer_book_with_any_damage_is_rejected(void **state)
{
    struct peer_book out;
    uint8_t data[PEER_BOOK_SIZE_MAX];
    size_t size;
    const uint8_t *golden = golden_read(__FILE__, "peers-v1-book", &size);

    (void)state;
    memcpy(data, golden, size);
    for (size_t n = 0; n < size; n++) {
        assert_int_equal(peer_book_decode(data, n, &out), ERR_CORRUPT);
    }
    for (size_t bit = 0; bit < 8 * size; bit++) {
        int rc;

        data[bit / 8] = (uint8_t)(data[bit / 8] ^ (1U << (bit % 8)));
        rc = peer_book_decode(data, size, &out);
        assert_true(rc == ERR_CORRUPT || rc == ERR_VERSION);
        data[bit / 8] = (uint8_t)(data[bit / 8] ^ (1U << (bit % 8)));
    }
}

static const char *no_environment(const char *name)
{
    (void)name;
    return NULL;
}

static void configure(const char *id, const char *cluster)
{
    char *argv[] = {"concordkv",
                    "--data-dir",
                    root.path,
                    "--id",
                    (char *)(uintptr_t)id,
                    "--initial-cluster",
                    (char *)(uintptr_t)cluster};

    data_dir_close(&dir);
    assert_int_equal(config_load(&c, 7, argv, no_environment, &info), 0);
}

static int start(const char *id, const char *cluster)
{
    int rc;

    configure(id, cluster);
    rc = data_dir_open(&dir, &c, &info);
    memset(&self, 0, sizeof self);
    data_dir_describe(&dir, &c, &self);
    return rc;
}

/* Node 2 founds a cluster with node 1. */
static void found(bool completely)
{
    struct founding_cluster cluster = {.id = {7}, .founders = {.n = 2}};

    assert_int_equal(start("2", "1=a:1,2=b:2"), 0);
    cluster.founders.ids[0] = member_id_new(1, 1);
    cluster.founders.ids[1] = self.id;
    assert_int_equal(data_dir_enter(&dir, &c, &cluster, &info), 0);
    if (completely) {
        assert_int_equal(
            data_dir_change_flags(&dir, &c, 0, IDENTITY_NEW_LOG, &info), 0);
    }
    data_dir_describe(&dir, &c, &self);
}

static void write_identity_of_0_2(uint64_t id)
{
    static struct identity old = {.membership = "1=a:1,2=b:2"};

    configure("2", old.membership);
    old.node_id = id;
    cluster_id_compute("concordkv", c.initial, 2, old.cluster_id);
    assert_int_equal(identity_write(root.path, &old, &info), 0);
}

static bool has_file(const char *name)
{
    bool exists;

    assert_int_equal(file_exists(temp_dir_path(&root, name), &exists), 0);
    return exists;
}

static void add_file(const char *name)
{
    assert_int_equal(file_replace(temp_dir_path(&root, name), "old", 3), 0);
}

static void test_data_dir_identity_survives_restart(void **state)
{
    struct cluster_member founders[CLUSTER_MEMBERS_MAX];
    struct handshake_node first;

    (void)state;
    found(true);
    memcpy(&first, &self, sizeof first);
    assert_string_equal(first.peer_address, "b:2");
    assert_int_equal(start("0", ""), 0);
    assert_int_equal(c.id, 2);
    assert_memory_equal(&first, &self, sizeof first);
    assert_int_equal(data_dir_founders(&dir, &c, founders), 2);
    assert_int_equal(founders[1].id, self.id);
    assert_string_equal(founders[0].address, "a:1");
}

static void test_data_dir_other_initial_cluster_names_moved_nodes(void **state)
{
    (void)state;
    found(true);
    assert_int_equal(start("2", "1=a:1,2=b:3,3=c:3"), 0);
    assert_int_equal(self.cluster_id[0], 7);
    assert_string_equal(self.peer_address, "b:3");
    assert_int_equal(c.n_initial, 2);
    assert_string_equal(c.initial[1].address, "b:2");
    assert_int_equal(c.n_moved, 3);
}

static void test_data_dir_options_of_an_empty_one_may_change(void **state)
{
    struct cluster_member founders[CLUSTER_MEMBERS_MAX];
    uint64_t id;

    (void)state;
    assert_int_equal(start("2", "1=a:1,2=b:2"), 0);
    assert_true(handshake_is_empty(&self));
    assert_int_equal(data_dir_founders(&dir, &c, founders), 0);
    id = self.id;
    assert_int_equal(start("2", "2=b:2,3=c:3"), 0);
    assert_int_equal(self.id, id);
    assert_int_equal(c.initial[1].id, 3);
    assert_int_equal(start("3", "2=b:2,3=c:3"), 0);
    assert_int_equal(member_number(self.id), 3);
}

static void test_data_dir_join_replaces_the_list_of_an_empty_one(void **state)
{
    char *argv[] = {"concordkv", "--data-dir",    root.path, "--join",
                    "a:1",       "--listen-peer", "c:3"};
    const struct founding_cluster cluster = {.id = {7}};

    (void)state;
    assert_int_equal(start("2", "1=a:1,2=b:2"), 0);
    for (int i = 0; i < 2; i++) { /* before and after it has joined */
        data_dir_close(&dir);
        assert_int_equal(config_load(&c, 7, argv, no_environment, &info), 0);
        assert_int_equal(data_dir_open(&dir, &c, &info), 0);
        assert_string_equal(c.advertise_peer, "c:3");
        assert_int_equal(data_dir_enter(&dir, &c, &cluster, &info), 0);
    }
}

static void test_data_dir_unfinished_log_is_deleted(void **state)
{
    (void)state;
    found(false);
    add_file("hardstate.0");
    assert_int_equal(start("2", ""), 0);
    assert_false(has_file("hardstate.0"));
    assert_int_equal(
        data_dir_change_flags(&dir, &c, 0, IDENTITY_NEW_LOG, &info), 0);
    add_file("hardstate.0");
    assert_int_equal(start("2", ""), 0);
    assert_true(has_file("hardstate.0"));
}

static void test_data_dir_later_id_of_release_0_2_is_kept(void **state)
{
    (void)state;
    write_identity_of_0_2(102);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(start(i == 0 ? "2" : "0", "1=a:1,2=b:2"), 0);
        assert_int_equal(self.id, 102);
        assert_string_equal(self.peer_address, "b:2");
    }
    assert_int_equal(start("1", "1=a:1,2=b:2"), ERR_CLUSTER);
    configure("2", "1=a:1,2=b:2");
    strcpy(c.cluster_name, "other");
    assert_int_equal(data_dir_open(&dir, &c, &info), ERR_CLUSTER);
}

static void test_data_dir_unfinished_change_of_id_makes_it_empty(void **state)
{
    (void)state;
    write_identity_of_0_2(2);
    add_file("identity.next");
    assert_int_equal(start("2", "1=a:1,2=b:2"), 0);
    assert_true(handshake_is_empty(&self));
    assert_false(has_file("identity.next"));
}

static void test_data_dir_of_other_cluster_or_id_is_rejected(void **state)
{
    (void)state;
    assert_int_equal(start("0", ""), ERR_INVALID);
    found(true);
    assert_int_equal(start("1", "1=a:1,2=b:2"), ERR_CLUSTER);
    configure("2", "1=a:1,2=b:2");
    strcpy(c.cluster_name, "other");
    assert_int_equal(data_dir_open(&dir, &c, &info), ERR_CLUSTER);
    strcpy(c.data_dir, "/nowhere/at/all");
    assert_true(data_dir_open(&dir, &c, &info) < 0);
    assert_non_null(strstr(info.message, "--data-dir: cannot create"));
}

static void test_data_dir_wildcard_is_not_advertised(void **state)
{
    (void)state;
    configure("4", "1=a:1");
    strcpy(c.listen_peer, "0.0.0.0:7");
    strcpy(c.listen_client, "[::]:8");
    assert_int_equal(data_dir_open(&dir, &c, &info), 0);
    assert_null(strstr(c.advertise_peer, "0.0.0.0"));
    assert_null(strstr(c.advertise_client, "0.0.0.0"));
    assert_string_equal(strrchr(c.advertise_client, ':'), ":8");
}

static void test_data_dir_new_one_finds_its_number_by_host(void **state)
{
    char host[HOST_NAME_MAX + 1] = "", list[256];

    (void)state;
    configure("0", "1=kv-1.nodes.svc:1,2=kv-10.nodes.svc:1,3=c:1,4=d:1,5=d:2");
    assert_int_equal(config_number_of_host(&c, "kv-1"), 1);
    assert_int_equal(config_number_of_host(&c, "KV-10"), 2);
    assert_int_equal(config_number_of_host(&c, "c.example"), 3);
    assert_int_equal(config_number_of_host(&c, "kv-1.other"), 0);
    assert_int_equal(config_number_of_host(&c, "kv"), 0);
    assert_int_equal(config_number_of_host(&c, "d"), 0);

    assert_int_equal(gethostname(host, HOST_NAME_MAX), 0);
    assert_int_not_equal(start("0", "1=_a:1,2=_b:1"), 0);
    assert_non_null(strstr(info.message, "needs --id"));
    snprintf(list, sizeof list, "1=_a:1,2=%s.nodes:1", host);
    assert_int_equal(start("0", list), 0);
    assert_int_equal(member_number(self.id), 2);
    /* From now on the directory decides. */
    snprintf(list, sizeof list, "1=%s.nodes:1,2=_b:1", host);
    assert_int_equal(start("0", list), 0);
    assert_int_equal(member_number(self.id), 2);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, make_dir, remove_dir)
    const struct CMUnitTest tests[] = {
        T(test_peer_book_of_release_0_2_is_read),
        T(test_peer_book_with_any_damage_is_rejected),
        T(test_data_dir_identity_survives_restart),
        T(test_data_dir_other_initial_cluster_names_moved_nodes),
        T(test_data_dir_options_of_an_empty_one_may_change),
        T(test_data_dir_join_replaces_the_list_of_an_empty_one),
        T(test_data_dir_unfinished_log_is_deleted),
        T(test_data_dir_later_id_of_release_0_2_is_kept),
        T(test_data_dir_unfinished_change_of_id_makes_it_empty),
        T(test_data_dir_of_other_cluster_or_id_is_rejected),
        T(test_data_dir_new_one_finds_its_number_by_host),
        T(test_data_dir_wildcard_is_not_advertised),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
