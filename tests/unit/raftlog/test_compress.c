/* Compressed frames: when they are written, and how they are read. The entries
 * of the fixture repeat after 256 bytes, so they compress. */
#include "tests/unit/raftlog/recover_fixture.h"

#include "raftlog/body.h"
#include "tests/lib/golden.h"
#include "tests/lib/noise.h"

enum { MIB = 1024 * 1024, LARGE = 10000 /* 3 blocks, or 1 compressed */ };

static void open_compressing(struct log_owner *x)
{
    x->options.compresses = true;
    fixture_open(x);
}

/* Append one entry of the fixture. Returns the blocks of its frame. */
static uint64_t append(struct log_owner *x, uint32_t size)
{
    fixture_append_durable(x, raftlog_last_index(x->log) + 1, 1, 1, size);
    return x->log->commit.frame.header.frame_bytes / BLOCK;
}

/* Append noise, followed by zeroes. Returns whether it was compressed. */
static bool append_noise(struct log_owner *x, uint32_t n_noise, uint32_t size)
{
    uint64_t index = raftlog_last_index(x->log) + 1;
    struct raftlog_entry e = fixture_entry(index, 1, size);
    for (uint32_t i = 0; i < size; i++) {
        ((uint8_t *)e.block)[i] = i < n_noise ? noise_byte(index, i) : 0;
    }
    assert_int_equal(raftlog_append(x->log, index, &e, 1), 0);
    block_unref(e.block);
    fixture_settle(x);
    return (x->log->commit.frame.header.flags & FRAME_COMPRESSED) != 0;
}

static unsigned version_of(const struct log_owner *x, const struct segment *s)
{
    size_t size;
    uint8_t *data = read_whole(log_path(x, s->name), &size);
    unsigned version = data[8];
    free(data);
    return version;
}

/* ---- writing ---- */

static void test_compress_only_if_a_block_is_saved(void **state)
{
    struct log_owner *x = *state;
    open_compressing(x);
    assert_false(append_noise(x, 0, 3000));
    assert_true(append_noise(x, 3800, 8000));
    assert_false(append_noise(x, 4100, 8000));
}

/* The rest of a length in an LZ4 block. */
static void put_length(struct byte_writer *w, size_t n)
{
    for (; n >= 255; n -= 255) {
        byte_put_u8(w, 255);
    }
    byte_put_u8(w, (uint8_t)n);
}

/* Give the log the record of an entry of the fixture. Its LZ4 block has the
 * first n_literals bytes as they are, which the log's own block would not.
 * Returns the size of the block. */
static size_t precompress(struct log_owner *x, uint64_t index, uint64_t term,
                          unsigned n_literals)
{
    enum { PERIOD = 256, LAST_LITERALS = 12, LONG = 15, MATCH_MIN = 4 };
    struct raftlog_entry e = fixture_entry(index, term, LARGE);
    size_t size = record_size(&e);
    uint8_t *plain = block_new(size), *lz4 = block_new(2 * size);
    struct byte_writer w = byte_writer(plain, size);
    struct precompressed p = {{plain, size}, {lz4, 0}, plain, lz4};
    record_encode(&w, &e);
    w = byte_writer(lz4, 2 * size);
    byte_put_u8(&w, LONG << 4 | LONG);
    put_length(&w, n_literals - LONG);
    byte_put(&w, plain, n_literals);
    byte_put_u16(&w, PERIOD);
    put_length(&w, size - n_literals - LAST_LITERALS - MATCH_MIN - LONG);
    byte_put_u8(&w, LAST_LITERALS << 4);
    byte_put(&w, plain + size - LAST_LITERALS, LAST_LITERALS);
    p.lz4.size = (size_t)(w.at - lz4);
    raftlog_set_precompressed(x->log, &p);
    block_unref(e.block);
    block_unref(plain);
    block_unref(lz4);
    return p.lz4.size;
}

static void test_compress_block_of_the_owner_survives_restart(void **state)
{
    struct log_owner *x = *state;
    size_t size;
    open_compressing(x);
    size = precompress(x, 1, 1, 5000);
    assert_int_equal(append(x, LARGE), 2);
    assert_int_equal(x->log->commit.frame.header.body_bytes, size);
    assert_null(x->log->precompressed.lz4_block);
    log_owner_kill(x);
    open_compressing(x);
    fixture_check_range(x, 1, 1, 1, LARGE);
}

static void test_compress_block_of_other_entries_is_ignored(void **state)
{
    struct log_owner *x = *state;
    open_compressing(x);
    precompress(x, 2, 1, 5000);
    assert_int_equal(append(x, LARGE), 1);
    precompress(x, 2, 2, 5000);
    assert_int_equal(append(x, LARGE), 1);
    precompress(x, 3, 1, 5000);
    fixture_append_durable(x, 3, 2, 1, LARGE);
    log_owner_kill(x);
    open_compressing(x);
    fixture_check_range(x, 1, 4, 1, LARGE);
}

static void test_compress_block_of_the_owner_has_the_same_rules(void **state)
{
    struct log_owner *x = *state;
    open_compressing(x);
    precompress(x, 1, 1, 9000); /* saves no block */
    assert_int_equal(append(x, LARGE), 3);
    assert_int_equal(x->log->commit.frame.header.flags, 0);
    assert_int_equal(append(x, LARGE), 3); /* after that poor result */
    raftlog_set_compression(x->log, false);
    precompress(x, 3, 1, 5000);
    assert_int_equal(append(x, LARGE), 3);
}

static void test_compress_begins_with_a_new_segment_version(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    raftlog_set_compression(x->log, true);
    assert_int_equal(append(x, LARGE), 3);
    assert_int_equal(append(x, LARGE), 1);
    assert_int_equal(version_of(x, x->log->segments), 2);
    assert_int_equal(version_of(x, x->log->active), 3);
    raftlog_set_compression(x->log, false);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(append(x, LARGE), 3);
    }
    assert_int_equal(version_of(x, x->log->active), 2);
    log_owner_kill(x);
    open_compressing(x);
    assert_int_equal(append(x, LARGE), 3);
    fixture_check_range(x, 1, 7, 1, LARGE);
}

static void test_compress_without_a_gain_ends_no_segment(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    raftlog_set_compression(x->log, true);
    assert_int_equal(append(x, 3000), 1);
    for (int i = 0; i < 4; i++) {
        assert_false(append_noise(x, 5000, 5000));
    }
    assert_int_equal(x->log->n_segments, 1);
}

/* Going back to a release without compression must remain possible. */
static void test_compress_while_off_ends_no_segment(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    assert_int_equal(append(x, LARGE), 3);
    raftlog_set_compression(x->log, true);
    assert_int_equal(append(x, LARGE), 3);
    raftlog_set_compression(x->log, false);
    assert_int_equal(append(x, LARGE), 3);
    assert_int_equal(x->log->n_segments, 1);
}

static void test_compress_on_a_full_disk_uses_up_the_segment(void **state)
{
    struct log_owner *x = *state;
    fixture_open(x);
    fixture_settle(x);
    raftlog_set_limit(x->log, &(struct budget_limit){0});
    while (x->log->n_segments == 1) {
        assert_int_equal(append(x, LARGE), 3);
    }
    assert_true(x->log->no_space);
    raftlog_set_compression(x->log, true);
    assert_int_equal(append(x, LARGE), 3);
    assert_int_equal(append(x, LARGE), 3);
}

static void test_compress_after_poor_results_is_skipped(void **state)
{
    struct log_owner *x = *state;
    open_compressing(x);
    assert_false(append_noise(x, 5000, 5000));
    assert_int_equal(append(x, LARGE), 3);
    assert_int_equal(append(x, LARGE), 1);
    assert_int_equal(append(x, LARGE), 1);
}

static void test_compress_of_more_than_1_mib_is_skipped(void **state)
{
    struct log_owner *x = *state;
    x->options.segment_bytes = 3 * MIB;
    open_compressing(x);
    assert_true(append(x, MIB) <= 2);
    assert_int_equal(append(x, MIB + 1), MIB / BLOCK + 1);
    fixture_restart(x);
    fixture_check_range(x, 1, 1, 1, MIB);
    fixture_check_range(x, 2, 2, 1, MIB + 1);
}

/* An older release would refuse the frame. */
static void test_compress_of_too_many_empty_entries_is_skipped(void **state)
{
    enum { RECORD = 12, N = FRAME_RAW_BYTES_PORTABLE / RECORD + 1 };
    struct log_owner *x = *state;
    x->options.segment_bytes = 3 * MIB;
    open_compressing(x);
    fixture_append_durable(x, 1, N, UINT64_MAX, 0);
    assert_int_equal(x->log->commit.frame.header.body_bytes, N * RECORD);
    fixture_restart(x);
    fixture_check_bounds(x, 1, N);
}

static void test_compress_sizes_are_reported(void **state)
{
    struct log_owner *x = *state;
    struct raftlog_stats stats;
    open_compressing(x);
    fixture_append_each(x, 1, 3, 1, LARGE);
    raftlog_get_stats(x->log, &stats);
    assert_int_equal(stats.written_bytes, 3 * BLOCK);
    assert_int_equal(stats.plain_bytes, 9 * BLOCK);
    assert_int_equal(stats.raw_bytes, 3 * (FRAME_HEADER_SIZE + 4 + LARGE));
    assert_in_range(stats.stored_bytes, 3 * 256, 3 * 512);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(raftlog_frame_bytes(x->log, 2), 2 * BLOCK);
        assert_int_equal(raftlog_plain_bytes(x->log, 2), 6 * BLOCK);
        assert_int_equal(raftlog_plain_bytes(x->log, 4), 0);
        fixture_restart(x);
    }
}

/* ---- reading ---- */

struct reading {
    uint64_t next;
    size_t bytes_max;
};

/* Entries 3, 6, 9 and so on are small. */
static uint32_t size_of(uint64_t index)
{
    return index % 3 == 0 ? 10 : LARGE;
}

static void on_read(void *ctx, int status, uint64_t first,
                    const struct raftlog_entry *entries, size_t n)
{
    struct reading *r = ctx;
    size_t bytes = 0;
    assert_int_equal(status, 0);
    for (size_t i = 0; i < n; i++) {
        fixture_check_entry(&entries[i], first + i, 1, size_of(first + i));
        bytes += entries[i].size;
    }
    assert_true(n == 1 || (n > 1 && bytes <= r->bytes_max));
    r->next = first + n;
}

static void check_reads(struct log_owner *x, uint64_t last)
{
    cache_clear(&x->log->cache, last + 1);
    for (size_t max = 1; max < 8 * LARGE; max += 3000) {
        struct reading r = {1, max};
        while (r.next <= last) {
            assert_int_equal(
                raftlog_read(x->log, r.next, last, max, on_read, &r), 0);
            fixture_run_jobs(x);
        }
    }
}

/* A small entry still fits when a large one before it does not. */
static void test_compress_limited_read_skips_no_entry(void **state)
{
    struct log_owner *x = *state;
    open_compressing(x);
    for (uint64_t i = 1; i <= 18; i++) {
        assert_int_equal(append(x, size_of(i)), 1);
    }
    check_reads(x, 18);
    fixture_restart(x);
    check_reads(x, 18);
}

static void
test_compress_truncation_inside_a_frame_survives_restart(void **state)
{
    struct log_owner *x = *state;
    open_compressing(x);
    fixture_append_durable(x, 1, 20, 1, 1000);
    fixture_append_durable(x, 8, 10, 2, 900);
    assert_int_equal(x->log->commit.frame.header.flags,
                     FRAME_TRUNCATE | FRAME_COMPRESSED);
    fixture_restart(x);
    fixture_check_bounds(x, 1, 17);
    fixture_check_range(x, 1, 7, 1, 1000);
    fixture_check_range(x, 8, 17, 2, 900);
}

/* More entries than stored bytes. */
static void test_compress_tiny_entries_survive_restart(void **state)
{
    struct log_owner *x = *state;
    open_compressing(x);
    fixture_append_durable(x, 1, 5000, 1, 0);
    assert_true(x->log->commit.frame.header.body_bytes < 5000);
    fixture_restart(x);
    fixture_check_range(x, 1, 5000, 1, 0);
}

/* ---- damage ---- */

/* Write n frames of one block each, then crash. */
static void build_compressed(struct log_owner *x, uint64_t n, char path[PATH])
{
    open_compressing(x);
    fixture_append_each(x, 1, n, 1, LARGE);
    assert_int_equal(x->log->active->end, (1 + n) * BLOCK);
    tail_path(x, path);
    log_owner_kill(x);
}

static void test_compress_damage_is_refused_and_torn_tail_is_cut(void **state)
{
    struct log_owner *x = *state;
    char path[PATH];
    build_compressed(x, 3, path);
    flip(path, 2 * BLOCK + FRAME_HEADER_SIZE + 9);
    expect_refused(x, RECOVER_CORRUPT, "offset 8192");
    flip(path, 2 * BLOCK + FRAME_HEADER_SIZE + 9);
    flip(path, 3 * BLOCK + FRAME_HEADER_SIZE + 9);
    expect_opened(x, RECOVER_TORN, 1, 2);
    fixture_check_range(x, 1, 2, 1, LARGE);
}

/* With valid checksums, even the newest frame is not a torn tail. */
static void test_compress_wrong_raw_size_is_refused(void **state)
{
    static const uint32_t sizes[] = {0, LARGE + 3, LARGE + 5, UINT32_MAX};
    struct log_owner *x = *state;
    struct frame_header h;
    char path[PATH];
    size_t size;
    uint8_t *data;
    build_compressed(x, 1, path);
    data = read_whole(path, &size);
    assert_int_equal(
        frame_header_decode(data + BLOCK, BLOCK, x->options.cluster_id, &h), 0);
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        h.raw_bytes = sizes[i];
        frame_seal(&h, x->options.cluster_id, data + BLOCK);
        change(path, BLOCK, data + BLOCK, BLOCK);
        expect_refused(x, RECOVER_UNDECODABLE, "cannot be decompressed");
    }
    free(data);
}

static void test_compress_oversized_body_is_refused_without_memory(void **state)
{
    static uint8_t frame[4 * BLOCK];
    struct frame_header h = {.flags = FRAME_COMPRESSED,
                             .body_bytes = FRAME_RAW_BYTES_MAX / 2,
                             .raw_bytes = FRAME_RAW_BYTES_MAX + 1};
    struct body_buffer buffer = {0};
    struct body body;
    (void)state;
    assert_int_equal(body_open(&h, frame, &buffer, &body), ERR_CORRUPT);
    assert_null(buffer.data);
}

static void test_compress_frame_in_plain_segment_is_refused(void **state)
{
    struct log_owner *x = *state;
    struct segment_header h;
    char path[PATH];
    size_t size;
    uint8_t *data;
    build_compressed(x, 1, path);
    data = read_whole(path, &size);
    assert_int_equal(segment_header_decode(data, BLOCK, &h), 0);
    h.may_compress = false;
    segment_header_encode(&h, data, BLOCK);
    change(path, 0, data, BLOCK);
    expect_refused(x, RECOVER_UNDECODABLE, "offset 4096");
    free(data);
}

static void test_compress_damaged_version_is_not_a_newer_one(void **state)
{
    struct log_owner *x = *state;
    char path[PATH];
    build_compressed(x, 1, path);
    for (uint8_t version = 2; version <= 4; version += 2) {
        change(path, 8, &version, 1);
        expect_refused(x, RECOVER_BAD_HEADER, "damaged segment header");
    }
}

/* ---- golden file ---- */

static const uint8_t cluster[16] = {1, 2,  3,  4,  5,  6,  7,  8,
                                    9, 10, 11, 12, 13, 14, 15, 16};

/* Entries 1001..1010 in a compressed frame. The block is kept from the golden
 * file, because another version of LZ4 may compress differently. */
static void test_compress_golden_segment_is_version_3(void **state)
{
    struct segment_header s;
    struct frame_header h;
    struct body_buffer buffer = {0};
    struct body body;
    struct raftlog_entry e;
    uint8_t again[2 * BLOCK];
    size_t size;
    const uint8_t *data = golden_read(__FILE__, "raftlog-v3-segment", &size);
    (void)state;
    assert_int_equal(size, sizeof again);
    assert_int_equal(segment_header_decode(data, size, &s), 0);
    assert_true(s.may_compress);
    assert_int_equal(frame_header_decode(data + BLOCK, BLOCK, cluster, &h), 0);
    assert_true(frame_body_valid(&h, data + BLOCK));
    assert_int_equal(h.flags, FRAME_COMPRESSED);
    assert_int_equal(body_open(&h, data + BLOCK, &buffer, &body), 0);
    for (uint64_t index = 1001; index <= 1010; index++) {
        assert_true(body_next(&body, &e));
        fixture_check_entry(&e, index, 7, 600);
    }
    assert_false(body_next(&body, &e));
    body_buffer_close(&buffer);
    memset(again, 0xee, sizeof again);
    memcpy(again + BLOCK + FRAME_HEADER_SIZE, data + BLOCK + FRAME_HEADER_SIZE,
           h.body_bytes);
    segment_header_encode(&s, again, BLOCK);
    frame_seal(&h, cluster, again + BLOCK);
    assert_memory_equal(again, data, size);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_compress_only_if_a_block_is_saved),
        fixture_test(test_compress_block_of_the_owner_survives_restart),
        fixture_test(test_compress_block_of_other_entries_is_ignored),
        fixture_test(test_compress_block_of_the_owner_has_the_same_rules),
        fixture_test(test_compress_begins_with_a_new_segment_version),
        fixture_test(test_compress_without_a_gain_ends_no_segment),
        fixture_test(test_compress_while_off_ends_no_segment),
        fixture_test(test_compress_on_a_full_disk_uses_up_the_segment),
        fixture_test(test_compress_after_poor_results_is_skipped),
        fixture_test(test_compress_of_more_than_1_mib_is_skipped),
        fixture_test(test_compress_of_too_many_empty_entries_is_skipped),
        fixture_test(test_compress_sizes_are_reported),
        fixture_test(test_compress_limited_read_skips_no_entry),
        fixture_test(test_compress_truncation_inside_a_frame_survives_restart),
        fixture_test(test_compress_tiny_entries_survive_restart),
        fixture_test(test_compress_damage_is_refused_and_torn_tail_is_cut),
        fixture_test(test_compress_wrong_raw_size_is_refused),
        fixture_test(test_compress_oversized_body_is_refused_without_memory),
        fixture_test(test_compress_frame_in_plain_segment_is_refused),
        fixture_test(test_compress_damaged_version_is_not_a_newer_one),
        fixture_test(test_compress_golden_segment_is_version_3),
    };
    return cmocka_run_group_tests_name("compress", tests, NULL, NULL);
}
