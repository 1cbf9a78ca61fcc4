/* The files of a continuous backup: their format, and damage at each place. */
#include "tests/lib/golden.h"

#include "cli/backup/log_pack.h"
#include "tests/lib/temp_dir.h"

enum { BEFORE = 41, N_ENTRIES = 3, HOUR_MS = 3600 * 1000 };

static struct temp_dir dir;
static char path[FILE_PATH_MAX];
static const struct log_position before = {
    .cluster_id = "a cluster", .index = BEFORE, .term = 6, .clock_ms = 1000};
static const struct log_position end = {.cluster_id = "a cluster",
                                        .index = BEFORE + N_ENTRIES,
                                        .term = 7,
                                        .clock_ms = 2000,
                                        .entry_sum = 9,
                                        .state_hash = {1, 2},
                                        .complete_ms = 3000};

static int make_dir(void **state)
{
    (void)state;
    temp_dir_make(&dir);
    return file_path(path, dir.path, "file");
}

static int remove_dir(void **state)
{
    (void)state;
    temp_dir_remove(&dir);
    return 0;
}

/* Entry i has i * unit bytes of value i. */
static void write_entries(uint32_t unit)
{
    struct log_writer w;
    log_writer_open(&w, path, &before);
    for (uint8_t i = 0; i < (uint8_t)N_ENTRIES; i++) {
        struct raftlog_entry e = {.term = 7, .kind = i, .size = i * unit};
        log_writer_begin_entry(&w, &e);
        for (uint32_t k = 0; k < e.size; k++) {
            log_writer_add(&w, (struct bytes){&i, 1});
        }
    }
    assert_int_equal(log_writer_finish(&w, &end), 0);
    log_writer_close(&w);
}

/* No wrong entry may be returned before an error. */
static int read_entries(uint32_t unit)
{
    struct raftlog_entry e;
    struct log_reader r;
    uint8_t i = 0;
    int rv = log_reader_open(&r, path, NULL);
    for (; rv >= 0 && (rv = log_reader_next(&r, &e, NULL)) == 1; i++) {
        assert_int_equal(r.index, BEFORE + 1 + i);
        assert_true(e.kind == i && e.term == 7 && e.size == i * unit);
        assert_true(i == 0 || ((const uint8_t *)e.data)[e.size - 1] == i);
    }
    if (rv == 0) {
        assert_int_equal(i, N_ENTRIES);
        assert_memory_equal(&r.meta.end, &end, sizeof end);
        assert_int_equal(r.meta.previous_term, before.term);
        assert_int_equal(r.meta.previous_clock_ms, before.clock_ms);
    }
    log_reader_close(&r);
    return rv;
}

static void put_file(const void *data, size_t size)
{
    FILE *f = fopen(path, "wb");
    assert_int_equal(fwrite(data, 1, size, f), size);
    assert_int_equal(fclose(f), 0);
}

static void test_log_file_of_version_1_is_written_and_read(void **state)
{
    void *data;
    size_t size;
    (void)state;
    write_entries(3); /* too short for LZ4 to have a choice */
    assert_int_equal(file_read_all(path, GOLDEN_BYTES_MAX, &data, &size), 0);
    golden_check(__FILE__, "log_file-v1", data, size);
    free(data);
    assert_int_equal(read_entries(3), 0);
}

static void test_log_file_entries_span_blocks(void **state)
{
    enum { BLOCK = 256 * 1024 };
    (void)state;
    /* The label of the last entry is before, across and after a boundary. */
    for (uint32_t unit = BLOCK - 14; unit < BLOCK - 6; unit += 2) {
        write_entries(unit);
        assert_int_equal(read_entries(unit), 0);
    }
}

static void test_log_file_damage_anywhere_is_reported(void **state)
{
    static uint8_t copy[GOLDEN_BYTES_MAX];
    size_t size;
    const uint8_t *data = golden_read(__FILE__, "log_file-v1", &size);
    (void)state;
    for (size_t i = 0; i < size; i++) {
        memcpy(copy, data, size);
        copy[i] ^= 4;
        put_file(copy, size);
        assert_int_equal(read_entries(3), ERR_CORRUPT);
        put_file(data, i);
        assert_int_equal(read_entries(3), ERR_CORRUPT);
    }
}

static void add_file(uint64_t index, uint64_t hour)
{
    struct raftlog_entry e = {.term = 1};
    struct log_position at = {.index = index - 1};
    struct log_writer w;
    log_dir_begin(dir.path, &at, &w);
    log_writer_begin_entry(&w, &e);
    at.index = index;
    assert_int_equal(log_dir_commit(dir.path, &w, &at, hour * HOUR_MS, NULL),
                     0);
    log_writer_close(&w);
}

static void expect_log(size_t n_files, uint64_t last_gap)
{
    struct log_dir log;
    assert_int_equal(log_dir_open(&log, dir.path, NULL), 0);
    assert_int_equal(log.n_files, n_files);
    assert_int_equal(log_dir_last_gap(&log), last_gap);
    log_dir_close(&log);
}

static void
test_log_dir_deletion_keeps_later_entries_and_last_hour(void **state)
{
    struct file *lock;
    (void)state;
    assert_int_equal(log_dir_lock(dir.path, &lock, NULL), 0);
    add_file(2, 1);
    add_file(4, 2);
    add_file(5, 2);
    add_file(6, 3);
    expect_log(4, 3);
    assert_int_equal(log_dir_delete_through(dir.path, 4, NULL), 0);
    expect_log(2, 4);
    assert_int_equal(log_dir_delete_through(dir.path, 100, NULL), 0);
    expect_log(1, 5);
    file_close(lock);
}

static void test_log_pack_of_version_1_is_written_and_read(void **state)
{
    struct log_dir log;
    void *data;
    size_t size;
    assert_int_equal(remove_dir(state) || make_dir(state), 0);
    assert_int_equal(file_make_dir_durable(temp_dir_path(&dir, "log")), 0);
    add_file(2, 1);
    add_file(3, 1);
    add_file(4, 2);
    assert_int_equal(log_pack_all(dir.path), 0);
    expect_log(3, 1);
    assert_int_equal(log_dir_open(&log, dir.path, NULL), 0);
    assert_int_equal(log_dir_check_file(&log, 0, path, NULL), 0);
    assert_int_equal(log_dir_check_file(&log, 1, path, NULL), 0);
    assert_int_equal(log.files[1].until_ms, HOUR_MS);
    assert_non_null(strstr(path, "2-0000000000000003-0-3600000.pack.lz4"));
    assert_int_equal(file_read_all(path, GOLDEN_BYTES_MAX, &data, &size), 0);
    golden_check(__FILE__, "log_pack-v1", data, size);
    free(data);
    log_dir_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_log_file_of_version_1_is_written_and_read),
        cmocka_unit_test(test_log_file_entries_span_blocks),
        cmocka_unit_test(test_log_file_damage_anywhere_is_reported),
        cmocka_unit_test(
            test_log_dir_deletion_keeps_later_entries_and_last_hour),
        cmocka_unit_test(test_log_pack_of_version_1_is_written_and_read),
    };
    return cmocka_run_group_tests(tests, make_dir, remove_dir);
}
