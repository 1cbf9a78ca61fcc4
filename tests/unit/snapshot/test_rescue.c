/* snapshot_rescue, on a file with damage at one offset. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "snapshot/rescue.h"
#include "tests/lib/temp_dir.h"
#include "util/file.h"

/* Two records fill a block. */
enum { N_BLOCKS = 3, N_RECORDS = 2 * N_BLOCKS, VALUE_BYTES = 70000 };

static struct temp_dir dir;
static char path[FILE_PATH_MAX], value[VALUE_BYTES];
static uint8_t *intact;
static size_t size;

/* A letter for each record, and '-' for a gap. One follows the last record if
 * the start of the index is lost. */
static int note(void *found, const struct snapshot_record *r)
{
    size_t n = strlen(found);

    if (r == NULL && n > 0 && ((char *)found)[n - 1] == '-') {
        return 0;
    }
    assert_true(n <= N_RECORDS);
    if (r != NULL) {
        memset(value, r->key.data[0], sizeof value);
        assert_int_equal(r->value.size, sizeof value);
        assert_int_equal(memcmp(r->value.data, value, sizeof value), 0);
    }
    ((char *)found)[n] = (char)(r == NULL ? '-' : r->key.data[0]);
    return 0;
}

static const char *rescue(size_t n_bytes)
{
    static char found[N_RECORDS + 2];
    FILE *f = fopen(path, "we");

    assert_non_null(f);
    assert_int_equal(fwrite(intact, 1, n_bytes, f), n_bytes);
    assert_int_equal(fclose(f), 0);
    memset(found, 0, sizeof found);
    assert_int_equal(snapshot_rescue(path, note, found), 0);
    return found;
}

static int setup(void **state)
{
    struct snapshot_meta meta = {.to = 1, .to_term = 1};
    struct snapshot_manifest chain;
    struct snapshot_writer *w;
    struct snapshot_file file;
    void *data;

    (void)state;
    temp_dir_make_in(&dir, temp_dir_memory(1));
    assert_int_equal(
        snapshot_chain_open(dir.path, meta.cluster_id, &chain, NULL), 0);
    assert_int_equal(snapshot_writer_new(dir.path, &meta, &w, NULL), 0);
    for (unsigned i = 0; i < N_RECORDS; i++) {
        uint8_t key = (uint8_t)('a' + i);
        struct snapshot_record r = {.kind = SNAPSHOT_KEY,
                                    .key = {&key, 1},
                                    .value = {(uint8_t *)value, sizeof value}};

        memset(value, key, sizeof value);
        assert_int_equal(snapshot_writer_add(w, &r), 0);
    }
    assert_int_equal(snapshot_writer_finish(w, &file, NULL), 0);
    assert_int_equal(snapshot_file_find(dir.path, &file, path), 0);
    assert_int_equal(file_read_all(path, 1 << 20, &data, &size), 0);
    intact = data;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    free(intact);
    temp_dir_remove(&dir);
    return 0;
}

/* Each result must be one of these, and each of these must occur. */
static void expect_results(const char *const *results, size_t n, bool cuts)
{
    unsigned seen = 0;

    for (size_t at = 0; at < size; at++) {
        size_t i = 0;

        intact[at] ^= 0x10;
        const char *found = rescue(cuts ? at : size);
        intact[at] ^= 0x10;
        while (i < n && strcmp(found, results[i]) != 0) {
            i++;
        }
        if (i == n) {
            fail_msg("damage at %zu of %zu gives %s", at, size, found);
        }
        seen |= 1U << i;
    }
    assert_int_equal(seen, (1U << n) - 1);
}

static void test_rescue_changed_byte_costs_at_most_its_block(void **state)
{
    static const char *const results[] = {"abcdef", "-cdef", "ab-ef", "abcd-",
                                          "abcdef-"};

    (void)state;
    expect_results(results, sizeof results / sizeof *results, false);
}

static void test_rescue_cut_file_keeps_the_earlier_blocks(void **state)
{
    static const char *const results[] = {"-", "ab-", "abcd-", "abcdef-",
                                          "abcdef"};

    (void)state;
    expect_results(results, sizeof results / sizeof *results, true);
}

static void test_rescue_lost_header_and_block_cost_only_that_block(void **state)
{
    uint8_t saved[200]; /* the header, and the start of the first block */

    (void)state;
    memcpy(saved, intact, sizeof saved);
    memset(intact, 0, sizeof saved);
    const char *found = rescue(size);
    memcpy(intact, saved, sizeof saved);
    assert_string_equal(found, "-cdef");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rescue_changed_byte_costs_at_most_its_block),
        cmocka_unit_test(
            test_rescue_lost_header_and_block_cost_only_that_block),
        cmocka_unit_test(test_rescue_cut_file_keeps_the_earlier_blocks),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
