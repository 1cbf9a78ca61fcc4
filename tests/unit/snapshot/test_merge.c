/* The files of a chain as one stream: elements, large records and failures. */
#include "tests/unit/snapshot/fixture.h"

/* A reader loads a record of LARGE bytes in two steps. */
enum { LARGE = 1024 * 1024 + 1, ELEMENTS = SNAPSHOT_ELEMENTS_FIRST };

/* value NULL: a tombstone. The texts are retained. */
static struct snapshot_record record(uint8_t db, const char *key,
                                     const char *value)
{
    return (struct snapshot_record){
        .kind = value != NULL ? SNAPSHOT_KEY : SNAPSHOT_TOMBSTONE,
        .db = db,
        .key = {(const uint8_t *)key, strlen(key)},
        .value = {(const uint8_t *)value, value != NULL ? strlen(value) : 0}};
}

/* Return large text 0 or 1. They differ only in the last byte. */
static const char *large(unsigned i)
{
    static char texts[2][LARGE + 1];

    memset(texts[i], 'x', LARGE);
    texts[i][LARGE - 1] = (char)('0' + i);
    return texts[i];
}

/* Append a file that covers one more index. */
static void append(struct fixture *fx, const struct snapshot_record *records,
                   size_t n)
{
    struct snapshot_meta meta =
        fixture_meta(fx->chain.n_files, fx->chain.n_files + 1);
    struct snapshot_writer *w;
    struct snapshot_file file;

    meta.has_elements = true;
    assert_int_equal(snapshot_writer_new(fx->dir, &meta, &w, &fx->info), 0);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(snapshot_writer_add(w, &records[i]), 0);
    }
    assert_int_equal(snapshot_writer_finish(w, &file, &fx->info), 0);
    assert_int_equal(fixture_try_append(fx, &file), 0);
}

/* Merge the files from `first` on, and compare the stream with `expected` up to
 * the first error. Returns that error, or 0. */
static int merge(struct fixture *fx, unsigned first,
                 const struct snapshot_record *expected, size_t n)
{
    struct snapshot_merge *m = NULL;
    struct snapshot_record got;
    int rv = snapshot_merge_open(fx->dir, &fx->chain, first, fx->chain.n_files,
                                 &m, &fx->info);

    for (size_t i = 0; rv >= 0 && i < n; i++) {
        assert_int_equal(snapshot_merge_meta(m)->to, fx->chain.n_files);
        rv = snapshot_merge_next(m, &got, &fx->info);
        assert_int_not_equal(rv, 0);
        if (rv == 1) {
            fixture_same(&got, &expected[i]);
        }
    }
    rv = rv < 0 ? rv : snapshot_merge_next(m, &got, &fx->info);
    assert_true(rv <= 0);
    snapshot_merge_close(m);
    return rv;
}

static void test_merge_tombstone_of_an_id_deletes_its_elements(void **state)
{
    struct fixture *fx = *state;
    const struct snapshot_record old[] = {
        record(0, "id-00001a", "not an element"),
        record(ELEMENTS, "id", "shorter than an id"),
        record(ELEMENTS, "id-00001a", "deleted with its id"),
        record(ELEMENTS, "id-00001b", "deleted with its id"),
        record(ELEMENTS, "id-00002a", "deleted alone"),
        record(ELEMENTS, "id-00002b", "another id"),
        record(ELEMENTS + 1, "id-00001a", "another database")};
    const struct snapshot_record tombstones[] = {
        record(0, "id-00001", NULL), record(ELEMENTS, "id-00001", NULL),
        record(ELEMENTS, "id-00002a", NULL)};
    const struct snapshot_record base[] = {old[0], old[1], old[5], old[6]};
    const struct snapshot_record delta[] = {
        tombstones[0], old[0], old[1], tombstones[1],
        tombstones[2], old[5], old[6]};

    append(fx, NULL, 0);
    append(fx, old, 7);
    append(fx, tombstones, 3);
    assert_int_equal(merge(fx, 0, base, 4), 0);
    assert_int_equal(merge(fx, 1, delta, 7), 0);
}

static void test_merge_large_values_keep_the_newest_state(void **state)
{
    struct fixture *fx = *state;
    const struct snapshot_record base[] = {record(0, "a", large(0)),
                                           record(0, "b", "old"),
                                           record(0, "c", "unchanged")};
    const struct snapshot_record delta[] = {record(0, "a", "new"),
                                            record(0, "b", large(1))};
    const struct snapshot_record merged[] = {delta[0], delta[1], base[2]};

    append(fx, base, 3);
    append(fx, delta, 2);
    assert_int_equal(merge(fx, 0, merged, 3), 0);
}

static void test_merge_large_keys_are_compared_to_their_ends(void **state)
{
    struct fixture *fx = *state;
    const struct snapshot_record base[] = {record(ELEMENTS, large(0), "old"),
                                           record(ELEMENTS, large(1), "old")};
    const struct snapshot_record delta = record(ELEMENTS, large(1), "new");
    const struct snapshot_record merged[] = {base[0], delta};

    append(fx, base, 2);
    append(fx, &delta, 1);
    assert_int_equal(merge(fx, 0, merged, 2), 0);
}

static void test_merge_each_failing_read_is_reported(void **state)
{
    struct fixture *fx = *state;
    const struct snapshot_record base[] = {record(0, "a", large(0)),
                                           record(ELEMENTS, large(1), "b")};
    unsigned long n_reads;

    append(fx, base, 2);
    fault_file_arm(FAULT_READ, 0, 0, FAULT_ONCE);
    assert_int_equal(merge(fx, 0, base, 2), 0);
    n_reads = fault_file_count();
    assert_true(n_reads >= 4);
    for (unsigned long n = 1; n <= n_reads; n++) {
        fx->info.message[0] = '\0';
        fault_file_arm(FAULT_READ, n, ERR_IO, FAULT_ONCE);
        assert_int_equal(merge(fx, 0, base, 2), ERR_IO);
        assert_non_null(strstr(fx->info.message, fx->chain.files[0].name));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FIXTURE_TEST(test_merge_tombstone_of_an_id_deletes_its_elements),
        FIXTURE_TEST(test_merge_large_values_keep_the_newest_state),
        FIXTURE_TEST(test_merge_large_keys_are_compared_to_their_ends),
        FIXTURE_TEST(test_merge_each_failing_read_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
