/* WAL_OPTION_COMPRESSION. */
#include "tests/unit/persist/wal_fixture.h"

#include "raftlog/identity.h"
#include "raftlog/record.h"

enum { VALUE_SIZE = 10000, BLOCK = 4096 };

static char value[VALUE_SIZE + 1];

/* Append one value with a sync. Returns the blocks that it takes. */
static uint64_t append(struct fixture *x)
{
    struct wal_private *w = x->wal.wal_private;
    uint64_t stored, plain;

    memset(value, 'v', VALUE_SIZE);
    fixture_set(x, "key", value);
    pthread_mutex_lock(&w->lock);
    stored = raftlog_frame_bytes(w->log, raftlog_last_index(w->log));
    plain = raftlog_plain_bytes(w->log, raftlog_last_index(w->log));
    pthread_mutex_unlock(&w->lock);
    return 3 - (plain - stored) / BLOCK; /* a watermark may follow in both */
}

static void check_replay(struct fixture *x, size_t n)
{
    fixture_recover(x);
    assert_int_equal(x->n_ops, n);
    for (size_t i = 0; i < n; i++) {
        fixture_check_op(x, i, WAL_OP_SET, "key", value);
    }
}

static void test_compression_is_off_until_it_is_set(void **state)
{
    struct fixture *x = *state;
    size_t n = 1;

    fixture_open(x, 1);
    assert_int_equal(append(x), 3);
    assert_int_equal(wal_set_option(&x->wal, WAL_OPTION_COMPRESSION, 2), -1);
    assert_int_equal(wal_set_option(&x->wal, WAL_OPTION_COMPRESSION, 1), 0);
    do {
        assert_true(n++ <= FIXTURE_FILE_SIZE / VALUE_SIZE + 1);
    } while (append(x) != 1);
    fixture_reopen(x, 1);
    check_replay(x, n);
}

static void test_compression_as_default_is_read_without_the_option(void **state)
{
    struct fixture *x = *state;

    assert_int_equal(wal_set_option(NULL, WAL_OPTION_COMPRESSION, 1), 0);
    fixture_open(x, 1);
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_COMPRESSION, 0), 0);
    assert_int_equal(append(x), 1);
    fixture_reopen(x, 1);
    assert_int_equal(append(x), 3);
    check_replay(x, 2);
}

static void test_compression_of_a_large_value_saves_space(void **state)
{
    enum { LARGE = 5 * 1024 * 1024 };
    struct fixture *x = *state;
    char *large = calloc(1, LARGE + 1);
    persist_stats_t stats;

    assert_non_null(large);
    memset(large, 'v', LARGE);
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_COMPRESSION, 1), 0);
    fixture_open(x, 1);
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_COMPRESSION, 0), 0);
    fixture_set(x, "key", large);
    assert_int_equal(wal_get_stats(&x->wal, &stats), 0);
    assert_in_range(stats.total_log_size, BLOCK, LARGE / 100);
    fixture_reopen(x, 1);
    fixture_recover(x);
    fixture_check_op(x, 0, WAL_OP_SET, "key", large);
    free(large);
}

static bool has_large_frames(const char *dir)
{
    static struct identity id; /* large */

    assert_int_equal(identity_read(dir, &id, NULL), 0);
    return id.has_large_frames;
}

/* Return the bytes of the log after n further values of this size. */
static uint64_t log_bytes_after(wal_t *wal, unsigned n, size_t size)
{
    char *large = calloc(1, size + 1);
    persist_stats_t stats;

    assert_non_null(large);
    memset(large, 'v', size);
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(wal_append(wal, WAL_OP_SET, "key", large), 0);
    }
    free(large);
    assert_int_equal(wal_force_sync(wal), 0);
    assert_int_equal(wal_get_stats(wal, &stats), 0);
    return stats.total_log_size;
}

static void test_compression_above_2_mib_changes_the_identity(void **state)
{
    enum { LIMIT = FRAME_RAW_BYTES_PORTABLE };
    struct fixture *x = *state;
    char path[FILE_PATH_MAX];
    uint64_t before;
    wal_t copy;

    assert_int_equal(wal_set_option(NULL, WAL_OPTION_COMPRESSION, 1), 0);
    fixture_open(x, 0);
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_COMPRESSION, 0), 0);
    before = log_bytes_after(&x->wal, 4, LIMIT - 100);
    assert_in_range(before, BLOCK, LIMIT / 10);
    assert_false(has_large_frames(x->path));
    assert_in_range(log_bytes_after(&x->wal, 1, LIMIT), before + BLOCK,
                    LIMIT / 10);
    assert_true(has_large_frames(x->path));

    /* A backup has the large entry in plain form. */
    assert_int_equal(file_path(path, x->path, "copy"), 0);
    assert_int_equal(wal_backup(&x->wal, path), 0);
    assert_false(has_large_frames(path));
    assert_int_equal(wal_init(&copy, path, 1), 0);
    assert_in_range(log_bytes_after(&copy, 0, 0), LIMIT, LIMIT + LIMIT / 10);
    assert_int_equal(wal_destroy(&copy), 0);
}

static void test_compression_off_keeps_the_identity(void **state)
{
    struct fixture *x = *state;

    fixture_open(x, 1);
    (void)log_bytes_after(&x->wal, 1, FRAME_RAW_BYTES_PORTABLE);
    assert_false(has_large_frames(x->path));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_compression_is_off_until_it_is_set),
        fixture_test(test_compression_as_default_is_read_without_the_option),
        fixture_test(test_compression_of_a_large_value_saves_space),
        fixture_test(test_compression_above_2_mib_changes_the_identity),
        fixture_test(test_compression_off_keeps_the_identity),
    };
    return cmocka_run_group_tests_name("compression", tests, NULL, NULL);
}
