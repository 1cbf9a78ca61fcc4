/* Snapshots with collections: versions, merging, and the golden files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "node/store/replies.h"
#include "node/snapshots/forecast.h"
#include "node/snapshots/restore.h"
#include "node/store/collection.h"
#include "snapshot/format.h"
#include "tests/lib/golden.h"
#include "tests/lib/store_check.h"
#include "tests/lib/temp_dir.h"

enum { N_ELEMENTS = 200 };

struct chain {
    struct temp_dir temp;
    const char *dir;
    struct store *store;
    struct snapshot_manifest manifest;
    struct err_info info;
};

static void fill(struct store *s, const char *key, uint8_t type, unsigned first,
                 unsigned n)
{
    struct collection c;
    char text[16];

    collection_open(&c, s, 3, bytes_of(key), type,
                    store_get(s, 3, bytes_of(key)));
    for (unsigned i = first; i < first + n; i++) {
        struct bytes name = {(const uint8_t *)text, 8};
        (void)snprintf(text, sizeof text, "%08u", i);
        if (type == STORE_LIST) {
            collection_insert(&c, c.count / 2, name);
        } else {
            (void)collection_put(&c, name,
                                 bytes_after(name, type == STORE_SET ? 8 : 0));
        }
    }
    assert_int_equal(collection_save(&c), 0);
}

/* Add a base, or a delta with what has changed. */
static void take(struct chain *t)
{
    struct snapshot_manifest *m = &t->manifest;
    struct snapshot_meta meta = {
        .from = m->n_files,
        .to = m->n_files + 1,
        .to_term = 1,
        .state_hash = store_hash(t->store),
        .has_elements = store_has_collections(t->store),
        .omits_replies = store_omits_replies(t->store)};
    struct snapshot_writer *w;
    struct store_view *v;
    bool more = true;

    assert_int_equal(store_view_open(t->store, m->n_files > 0, &v), 0);
    assert_int_equal(snapshot_writer_new(t->dir, &meta, &w, &t->info), 0);
    while (more) {
        struct store_item *item;
        unsigned map;
        size_t n;
        more = store_view_next(v, &map, &item, 1, 1, &n);
        if (n > 0) {
            assert_int_equal(restore_write_item(w, map, item), 0);
            store_item_unref(item);
        }
    }
    store_view_close(v, true);
    assert_int_equal(
        snapshot_writer_finish(w, &m->files[m->n_files++], &t->info), 0);
}

/* A base of version 1, and two deltas. */
static int setup(void **state)
{
    static const char *const keys[] = {"hash", "list", "set", "zset", "stream"};
    static struct chain t;

    memset(&t, 0, sizeof t);
    temp_dir_make(&t.temp);
    t.dir = t.temp.path;
    assert_int_equal(
        snapshot_chain_open(t.dir, t.manifest.cluster_id, &t.manifest, &t.info),
        0);
    assert_int_equal(store_new(&t.store), 0);
    assert_int_equal(store_set(t.store, 0, bytes_of("k"), bytes_of("v"), 0, 0),
                     0);
    take(&t);
    for (unsigned i = 0; i < 5; i++) {
        fill(t.store, keys[i], (uint8_t)(STORE_HASH + i), 0, N_ELEMENTS);
    }
    fill(t.store, "packed", STORE_ZSET, 0, 3);
    take(&t);
    fill(t.store, "set", STORE_SET, N_ELEMENTS, 5);
    assert_int_equal(store_delete(t.store, 3, bytes_of("set")), 0);
    assert_int_equal(store_rename(t.store, 3, bytes_of("hash"), bytes_of("a")),
                     0);
    fill(t.store, "zset", STORE_ZSET, N_ELEMENTS, 1);
    take(&t);
    *state = &t;
    return 0;
}

static int teardown(void **state)
{
    struct chain *t = *state;

    store_free(t->store);
    temp_dir_remove(&t->temp);
    return 0;
}

static void test_elements_chain_of_both_versions_is_loaded(void **state)
{
    struct chain *t = *state;
    struct snapshot_meta meta;
    struct store *loaded;

    assert_int_equal(
        restore_chain(t->dir, &t->manifest, &loaded, &meta, &t->info), 0);
    assert_true(meta.has_elements);
    assert_true(checksum128_equal(store_hash(loaded), store_hash(t->store)));
    store_free(loaded);
    t->manifest.n_files = 1;
    assert_int_equal(restore_meta(t->dir, &t->manifest, &meta, &t->info), 0);
    assert_false(meta.has_elements);
}

static void test_elements_merge_omits_a_deleted_collection(void **state)
{
    struct chain *t = *state;
    struct snapshot_record r;
    struct snapshot_merge *m;
    unsigned n_elements = 0, n_ids = 0;

    assert_int_equal(restore_check(t->dir, &t->manifest, &t->info), 0);
    assert_int_equal(
        snapshot_merge_open(t->dir, &t->manifest, 1, 3, &m, &t->info), 0);
    while (snapshot_merge_next(m, &r, &t->info) == 1) {
        n_elements += r.db >= STORE_ELEMENTS && r.kind == SNAPSHOT_KEY;
        n_ids += r.db >= STORE_ELEMENTS && r.kind == SNAPSHOT_TOMBSTONE;
    }
    snapshot_merge_close(m);
    assert_int_equal(n_elements, 4 * N_ELEMENTS + 1);
    assert_int_equal(n_ids, 1); /* an older file may have its elements */
}

/* Check the files from n_old on against a store, in n_steps or more steps. */
static int forecast(struct chain *t, unsigned n_old, struct store *s,
                    unsigned n_steps)
{
    struct snapshot_manifest present = t->manifest;
    struct forecast f = {0};
    unsigned n = 0;
    int rv;

    present.n_files = n_old;
    do {
        assert_int_equal(forecast_read(&f, t->dir, &present, &t->manifest), 0);
        rv = forecast_compare(&f, s, n_old, &t->manifest);
        n++;
    } while (rv == 1);
    forecast_close(&f);
    assert_true(n >= n_steps);
    return rv;
}

static struct store *load(struct chain *t, unsigned n_files)
{
    struct store *s;

    assert_int_equal(store_new(&s), 0);
    assert_int_equal(
        restore_files(t->dir, &t->manifest, 0, n_files, s, NULL, &t->info), 0);
    return s;
}

/* Load the chain in two parts, as a follower does that has the first files. */
static void assert_loads(struct chain *t, unsigned n_old)
{
    struct store *loaded = load(t, n_old);

    /* A delta fits any state within its range. */
    for (unsigned n = 1; n <= n_old && n < t->manifest.n_files; n++) {
        assert_int_equal(forecast(t, n, loaded, 1), 0);
    }
    assert_int_equal(restore_files(t->dir, &t->manifest, n_old,
                                   t->manifest.n_files, loaded, NULL, &t->info),
                     0);
    assert_true(checksum128_equal(store_hash(loaded), store_hash(t->store)));
    store_check(loaded);
    store_free(loaded);
}

static void test_elements_that_moved_survive_any_part_of_a_chain(void **state)
{
    struct chain *t = *state;
    struct store *s = t->store;

    assert_int_equal(store_begin_movable(s), 0);
    fill(s, "m1", STORE_ZSET, 0, N_ELEMENTS);
    fill(s, "m2", STORE_LIST, 0, N_ELEMENTS);
    take(t);
    assert_int_equal(store_move(s, 3, 0, bytes_of("m1")), 0);
    assert_int_equal(store_move(s, 3, 15, bytes_of("m2")), 0);
    take(t);
    assert_int_equal(store_move(s, 0, 3, bytes_of("m1")), 0);
    fill(s, "m1", STORE_ZSET, N_ELEMENTS, 1);
    assert_int_equal(store_delete(s, 15, bytes_of("m2")), 0);
    take(t);
    assert_int_equal(restore_check(t->dir, &t->manifest, &t->info), 0);
    for (unsigned n_old = 1; n_old <= t->manifest.n_files; n_old++) {
        assert_loads(t, n_old);
    }
}

static void push(struct store *s, unsigned n_pushed, unsigned n_popped)
{
    struct collection c;

    collection_open(&c, s, 3, bytes_of("queue"), STORE_LIST,
                    store_get(s, 3, bytes_of("queue")));
    for (unsigned i = 0; i < n_pushed; i++) {
        collection_insert(&c, c.count, bytes_of("job"));
    }
    collection_remove_range(&c, 0, n_popped);
    assert_int_equal(collection_save(&c), 0);
}

static void test_elements_forecast_of_runs_and_deletions_succeeds(void **state)
{
    struct chain *t = *state;
    struct store *s;

    push(t->store, 10000, 0);
    take(t);
    push(t->store, 1000, 9000);
    assert_int_equal(store_delete(t->store, 3, bytes_of("zset")), 0);
    assert_int_equal(store_delete(t->store, 3, bytes_of("a")), 0);
    take(t);
    s = load(t, 4);
    assert_int_equal(store_delete(s, 3, bytes_of("zset")), 0);
    assert_true(store_has_dropped(s));
    assert_int_equal(forecast(t, 4, s, 3), 0);
    store_free(s);
}

/* The delta replaces the head of that collection, so the state hash is right.
 */
static void test_elements_forecast_with_a_wrong_element_fails(void **state)
{
    struct chain *t = *state;
    struct store *s = load(t, 2);

    assert_int_equal(forecast(t, 2, s, 1), 0);
    fill(s, "zset", STORE_ZSET, 2 * N_ELEMENTS, 1);
    assert_int_equal(forecast(t, 2, s, 1), ERR_CORRUPT);
    store_free(s);
}

static void test_elements_forecast_of_a_changing_store_fails(void **state)
{
    struct chain *t = *state;
    struct snapshot_manifest present = t->manifest;
    struct store *s = load(t, 3);
    struct forecast f = {0};

    push(t->store, 10000, 0);
    take(t);
    assert_int_equal(forecast_read(&f, t->dir, &present, &t->manifest), 0);
    assert_int_equal(forecast_compare(&f, s, 3, &t->manifest), 1);
    assert_int_equal(forecast_read(&f, t->dir, &present, &t->manifest), 0);
    assert_int_equal(forecast_compare(&f, s, 4, &t->manifest), ERR_AGAIN);
    assert_int_equal(forecast_compare(&f, NULL, 3, &t->manifest), ERR_AGAIN);
    forecast_close(&f);
    store_free(s);
}

static void test_elements_in_version_1_are_rejected(void **state)
{
    struct snapshot_record r = {SNAPSHOT_KEY,          STORE_ELEMENTS,
                                STORE_ELEMENT,         0,
                                bytes_of("12345678a"), bytes_of("v")};
    struct snapshot_meta meta = {.to = 1};

    (void)state;
    assert_int_equal(snapshot_record_check(&r, &meta), ERR_INVALID);
    meta.has_elements = true;
    assert_int_equal(snapshot_record_check(&r, &meta), 0);
}

/* The bytes of LZ4 may differ between its versions, but not the records. */
static void replace_by_golden(struct chain *t, unsigned i, const char *name)
{
    struct snapshot_file *file = &t->manifest.files[i];
    char path[PATH_MAX];
    const uint8_t *data;
    size_t size;
    FILE *out;

    assert_int_equal(snapshot_file_find(t->dir, file, path), 0);
    data = golden_read(__FILE__, name, &size);
    out = fopen(path, "w");
    assert_non_null(out);
    assert_int_equal(fwrite(data, 1, size, out), size);
    assert_int_equal(fclose(out), 0);
    file->size = size;
}

static void test_elements_golden_files_have_the_same_state(void **state)
{
    replace_by_golden(*state, 1, "snapshot-v2-added.lz4");
    replace_by_golden(*state, 2, "snapshot-v2-changed.lz4");
    test_elements_chain_of_both_versions_is_loaded(state);
}

static void keep_reply(struct chain *t, const char *value)
{
    assert_int_equal(store_set(t->store, STORE_TOKENS, bytes_of("slot"),
                               bytes_of(value), STORE_REPLY, 1000),
                     0);
}

/* The next delta comes from a node that has worded the reply differently. */
static void test_elements_golden_file_with_another_reply_is_loaded(void **state)
{
    struct chain *t = *state;
    struct snapshot_meta meta;

    assert_int_equal(store_begin_replies(t->store), 0);
    keep_reply(t, "12345678-ERR one");
    take(t);
    replace_by_golden(t, 3, "snapshot-v3-reply.lz4");
    keep_reply(t, "12345678-ERR another");
    store_set_saved(t->store);
    take(t);
    assert_int_equal(restore_check(t->dir, &t->manifest, &t->info), 0);
    assert_int_equal(restore_meta(t->dir, &t->manifest, &meta, &t->info), 0);
    assert_true(meta.omits_replies);
    test_elements_chain_of_both_versions_is_loaded(state);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_elements_chain_of_both_versions_is_loaded),
        TEST(test_elements_forecast_of_runs_and_deletions_succeeds),
        TEST(test_elements_forecast_with_a_wrong_element_fails),
        TEST(test_elements_forecast_of_a_changing_store_fails),
        TEST(test_elements_merge_omits_a_deleted_collection),
        TEST(test_elements_that_moved_survive_any_part_of_a_chain),
        TEST(test_elements_golden_file_with_another_reply_is_loaded),
        TEST(test_elements_in_version_1_are_rejected),
        TEST(test_elements_golden_files_have_the_same_state),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
