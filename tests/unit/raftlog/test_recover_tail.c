/* The cases of raftlog/recover.h for the end of a segment. */
#include "tests/unit/raftlog/recover_fixture.h"

enum { SECTOR = 512 };

static void test_recover_sealed_and_end(void **state)
{
    struct log_owner *x = *state;
    struct scene s;
    build(x, 60, &s);
    expect_opened(x, RECOVER_SEALED, 1, 60);
    assert_true(fixture_recovered_as(x, RECOVER_END));
    fixture_check_range(x, 1, 60, 1, 3000);
}

static void test_recover_torn_is_cut_off_and_saved(void **state)
{
    struct log_owner *x = *state;
    struct scene s;
    char path[PATH];
    uint8_t *tail;
    uint8_t *kept;
    size_t size;
    fixture_open(x);
    fixture_append_durable(x, 1, 5, 1, 100);
    fixture_append_durable(x, 6, 3, 1, 8000);
    memcpy(s.tail, x->log->active->name, SEGMENT_NAME_MAX);
    log_owner_kill(x);
    flip(log_path(x, s.tail), 2 * BLOCK + 20000);
    tail = read_whole(log_path(x, s.tail), &size);
    fixture_open(x);
    assert_true(fixture_recovered_as(x, RECOVER_TORN));
    assert_int_equal(x->report.torn_bytes, 6 * BLOCK);
    snprintf(path, sizeof path, "%s/%s", x->dir.path, x->report.torn_path);
    kept = read_whole(path, &size);
    assert_int_equal(size, 6 * BLOCK);
    assert_memory_equal(kept, tail + 2 * BLOCK, size);
    free(kept);
    free(tail);
    fixture_check_bounds(x, 1, 5);
    fixture_check_range(x, 1, 5, 1, 100);
    log_owner_kill(x);
    expect_opened(x, RECOVER_END, 1, 5);
    fixture_append_durable(x, 6, 1, 2, 10);
    fixture_restart(x);
    fixture_check_range(x, 6, 6, 2, 10);
}

static void test_recover_torn_on_a_full_disk_succeeds(void **s)
{
    struct log_owner *x = *s;
    char tail[PATH];
    fixture_open_with_term(x);
    fixture_append_durable(x, 1, 2, 1, 3000);
    tail_path(x, tail);
    log_owner_kill(x);
    flip(tail, BLOCK + 4000);
    fault_file_arm(FAULT_WRITE, 1, ERR_NOSPACE, FAULT_ONCE);
    fixture_open(x);
    assert_true(fault_file_disarm());
    assert_int_equal(x->report.torn_bytes, 2 * BLOCK);
    assert_string_equal(x->report.torn_path, "");
    fixture_check_bounds(x, 1, 0);
}

static void test_recover_torn_deletes_old_saved_files(void **state)
{
    struct log_owner *x = *state;
    unsigned n = 0;
    DIR *d;
    struct dirent *e;
    for (uint64_t i = 1; i <= 12; i++) {
        char tail[PATH];
        uint64_t end;
        fixture_open(x);
        fixture_append_durable(x, i, 1, 1, 10);
        end = x->log->active->end;
        fixture_append_durable(x, i + 1, 1, 1, 3000);
        tail_path(x, tail);
        log_owner_kill(x);
        flip(tail, end + 2000);
    }
    fixture_open(x);
    d = opendir(log_path(x, ""));
    while ((e = readdir(d)) != NULL) {
        n += strncmp(e->d_name, "torn-", 5) == 0;
    }
    closedir(d);
    assert_true(n >= 8 && n <= 9);
}

/* Tear the write of the last frame, over zeroes or over a frame of the recycled
 * file: recovery finds the complete frame or none. */
static void every_torn_write(struct log_owner *x, bool recycled)
{
    uint8_t old[4 * BLOCK];
    const char *const names[] = {"../hardstate.0", "../hardstate.1"};
    uint8_t *whole, *slots[2];
    char tail[PATH];
    uint64_t offset;
    uint64_t last;
    size_t size;
    fixture_open(x);
    for (last = 1; last <= (recycled ? 60 : 5); last++) {
        fixture_append_durable(x, last, 1, 1, 3000);
        raftlog_release(x->log, last > 3 ? last - 3 : 0);
        fixture_tick(x);
        fixture_tick(x);
    }
    while (x->log->active->end > FIXTURE_SEGMENT / 2) {
        fixture_append_durable(x, last++, 1, 1, 3000);
    }
    offset = x->log->active->end;
    tail_path(x, tail);
    whole = read_whole(tail, &size);
    memcpy(old, whole + offset, sizeof old);
    free(whole);
    for (unsigned i = 0; i < 2; i++) {
        slots[i] = read_whole(log_path(x, names[i]), &size);
    }
    fixture_append_durable(x, last, 2, 1, 3000);
    log_owner_kill(x);
    whole = read_whole(tail, &size);
    /* The frame has 12 of 16 sectors. Missing are: all prefixes and suffixes,
     * each single sector, and pseudo-random subsets. */
    for (unsigned step = 0; step < 16 + 16 + 16 + 40; step++) {
        uint32_t lost = step < 16   ? 0xffffu << step
                        : step < 32 ? 0xffffu >> (step - 16)
                        : step < 48 ? 1u << (step - 32)
                                    : step * 2654435761u >> 7;
        change(tail, offset, whole + offset, 2 * BLOCK);
        for (unsigned i = 0; i < 2; i++) { /* an open records the frame */
            change(log_path(x, names[i]), 0, slots[i], BLOCK);
        }
        for (unsigned i = 0; i < 16; i++) {
            if (lost >> i & 1) {
                change(tail, offset + i * SECTOR, old + i * SECTOR, SECTOR);
            }
        }
        fixture_open(x);
        fixture_check_range(x, last - 1, last - 1, 1, 3000);
        if ((lost & 0xfff) != 0 || raftlog_last_index(x->log) < last) {
            assert_true((lost & 0xffff) != 0);
            assert_int_equal(raftlog_last_index(x->log), last - 1);
        } else {
            assert_int_equal(raftlog_last_index(x->log), last + 1);
            fixture_check_range(x, last, last + 1, 1, 3000);
        }
        log_owner_kill(x);
    }
    free(slots[0]);
    free(slots[1]);
    free(whole);
    fixture_open(x);
}

static void test_recover_any_torn_write_in_new_segment_succeeds(void **state)
{
    every_torn_write(*state, false);
}

static void
test_recover_any_torn_write_in_recycled_segment_succeeds(void **state)
{
    every_torn_write(*state, true);
}

static void test_recover_rot_in_a_sealed_segment(void **state)
{
    struct log_owner *x = *state;
    struct scene s;
    char words[64];
    build(x, 30, &s);
    flip(log_path(x, s.first), 3 * BLOCK + 700);
    snprintf(words, sizeof words, "offset %d", 3 * BLOCK);
    expect_refused(x, RECOVER_CORRUPT, words);
    flip(log_path(x, s.first), 3 * BLOCK + 700);
    zero(log_path(x, s.first), 2 * BLOCK, BLOCK);
    expect_refused(x, RECOVER_CORRUPT, "entry 2");
}

static void test_recover_rot_before_a_later_frame(void **state)
{
    struct log_owner *x = *state;
    struct scene s;
    build(x, 6, &s);
    flip(log_path(x, s.tail), 3 * BLOCK + 700);
    expect_refused(x, RECOVER_CORRUPT,
                   "offset 12288: frame 3, which begins with "
                   "entry 3");
    flip(log_path(x, s.tail), 3 * BLOCK + 700);
    flip(log_path(x, s.tail), 3 * BLOCK + 2); /* its header */
    expect_refused(x, RECOVER_CORRUPT, s.tail);
    flip(log_path(x, s.tail), 3 * BLOCK + 2);
    expect_opened(x, RECOVER_END, 1, 6);
}

/* The idle log has recorded the watermark, which includes the last frame. */
static void test_recover_rot_below_the_watermark_of_an_idle_log(void **state)
{
    struct log_owner *x = *state;
    char tail[PATH];
    fixture_open(x);
    fixture_append_durable(x, 1, 1, 1, 3000);
    fixture_tick(x);
    fixture_tick(x);
    assert_int_equal(x->log->stats.n_frames, 2);
    fixture_tick(x);
    fixture_tick(x);
    assert_int_equal(x->log->stats.n_frames, 2); /* recorded once */
    tail_path(x, tail);
    log_owner_kill(x);
    flip(tail, BLOCK + 700);
    expect_refused(x, RECOVER_CORRUPT, "entry 1");
    flip(tail, BLOCK + 700);
    /* Damage to the watermark's own frame loses nothing. */
    flip(tail, 2 * BLOCK + 700);
    fixture_open(x);
    fixture_check_range(x, 1, 1, 1, 3000);
}

/* The watermark in the hard state includes a frame that is missing. */
static void test_recover_rot_below_the_watermark_of_the_hard_state(void **s)
{
    struct log_owner *x = *s;
    char tail[PATH];
    fixture_open(x);
    fixture_append_durable(x, 1, 1, 1, 3000);
    assert_int_equal(raftlog_set_hard_state(x->log, 2, 2), 0);
    fixture_settle(x);
    tail_path(x, tail);
    log_owner_kill(x);
    zero(tail, BLOCK, BLOCK);
    expect_refused(x, RECOVER_CORRUPT, "entry 1");
}

static void test_recover_misplaced(void **state)
{
    struct log_owner *x = *state;
    struct scene s;
    uint8_t *data;
    size_t size;
    build(x, 6, &s);
    data = read_whole(log_path(x, s.tail), &size);
    /* A valid frame of this segment at the wrong offset: a misdirected write.
     */
    change(log_path(x, s.tail), 3 * BLOCK, data + 5 * BLOCK, BLOCK);
    expect_refused(x, RECOVER_MISPLACED, "another one is there");
    free(data);
}

/* A valid frame that cannot follow the previous one: another chain, a gap, a
 * truncation without the flag, another previous term. */
static void test_recover_misplaced_by_header_fields(void **state)
{
    struct log_owner *x = *state;
    struct scene s;
    uint8_t *data;
    size_t size;
    build(x, 6, &s);
    data = read_whole(log_path(x, s.tail), &size);
    for (int how = 0; how < 4; how++) {
        uint8_t frame[BLOCK];
        struct frame_header h;
        memcpy(frame, data + 6 * BLOCK, BLOCK);
        assert_int_equal(
            frame_header_decode(frame, BLOCK, x->options.cluster_id, &h), 0);
        h.previous_checksum ^= how == 0;
        h.first_index += how == 1;
        h.first_index -= how == 2;
        h.previous_term += how == 3;
        frame_seal(&h, x->options.cluster_id, frame);
        change(log_path(x, s.tail), 6 * BLOCK, frame, BLOCK);
        expect_refused(x, RECOVER_MISPLACED, "offset 24576");
    }
    change(log_path(x, s.tail), 6 * BLOCK, data + 6 * BLOCK, BLOCK);
    free(data);
    expect_opened(x, RECOVER_END, 1, 6);
}

/* Flip a bit at every 37th offset of a log with a recorded watermark: it opens
 * with all entries or not at all. */
static void test_recover_any_flipped_bit_loses_nothing_silently(void **state)
{
    struct log_owner *x = *state;
    char tail[PATH];
    uint64_t end;
    unsigned n_refused = 0;
    fixture_open(x);
    fixture_append_durable(x, 1, 2, 1, 3000);
    fixture_append_durable(x, 3, 2, 1, 3000);
    end = x->log->active->end;
    tail_path(x, tail);
    log_owner_close(x);
    for (uint64_t at = 0; at < end; at += 37) {
        int rv;
        flip(tail, at);
        rv = log_owner_open(x);
        if (rv == 0) {
            fixture_check_bounds(x, 1, 4);
            fixture_check_range(x, 1, 4, 1, 3000);
            log_owner_kill(x);
        } else {
            assert_true(rv == ERR_CORRUPT || rv == ERR_VERSION);
            n_refused++;
        }
        flip(tail, at);
    }
    assert_true(n_refused >= (end - BLOCK) / 37 - 1);
    fixture_open(x);
}

/* Valid frames of the file's previous use follow the end. */
static void test_recover_recycled_segment_ignores_old_frames(void **state)
{
    struct log_owner *x = *state;
    uint64_t next = 1;
    fixture_open(x);
    for (unsigned i = 0; i < 100; i++) {
        fixture_append_durable(x, next++, 1, 1, 3000);
        raftlog_release(x->log, next - 2);
        fixture_tick(x);
    }
    for (unsigned i = 0; i < 20; i++) { /* at different offsets */
        fixture_append_durable(x, next++, 1, 1, 3000);
        fixture_restart(x);
        assert_int_equal(x->report.torn_bytes, 0);
        assert_false(fixture_recovered_as(x, RECOVER_LOST));
    }
    assert_int_equal(raftlog_last_index(x->log), next - 1);
}

/* Opening a closed log costs what was written, not the size of its file. */
static void test_recover_closed_log_reads_only_its_frames(void **state)
{
    struct log_owner *x = *state;
    x->options.segment_bytes = 16 << 20;
    fixture_open(x);
    fixture_append_durable(x, 1, 3, 1, 100);
    for (int i = 0; i < 2; i++) { /* the second time without a new frame */
        log_owner_close(x);
        fault_file_arm(FAULT_READ, 0, 0, FAULT_ONCE);
        fixture_open(x);
        assert_true(fault_file_count() < 10);
        fixture_check_range(x, 1, 3, 1, 100);
    }
    fixture_append_durable(x, 4, 1, 1, 100);
    fixture_restart(x);
    fixture_check_range(x, 1, 4, 1, 100);
}

static void test_recover_rot_after_the_clean_mark(void **state)
{
    struct log_owner *x = *state;
    char tail[PATH];
    uint64_t end;
    fixture_open(x);
    fixture_append_durable(x, 1, 3, 1, 100);
    log_owner_close(x);
    fixture_open(x);
    end = x->log->active->end;
    snprintf(tail, sizeof tail, "%s", x->log->active->name);
    fixture_append_durable(x, 4, 1, 1, 100);
    fixture_append_durable(x, 5, 1, 1, 100);
    log_owner_kill(x);
    flip(log_path(x, tail), end + 2);
    expect_refused(x, RECOVER_CORRUPT, "which begins with entry 4");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_recover_sealed_and_end),
        fixture_test(test_recover_torn_is_cut_off_and_saved),
        fixture_test(test_recover_torn_on_a_full_disk_succeeds),
        fixture_test(test_recover_torn_deletes_old_saved_files),
        fixture_test(test_recover_any_torn_write_in_new_segment_succeeds),
        fixture_test(test_recover_any_torn_write_in_recycled_segment_succeeds),
        fixture_test(test_recover_rot_in_a_sealed_segment),
        fixture_test(test_recover_rot_before_a_later_frame),
        fixture_test(test_recover_rot_below_the_watermark_of_an_idle_log),
        fixture_test(test_recover_rot_below_the_watermark_of_the_hard_state),
        fixture_test(test_recover_misplaced),
        fixture_test(test_recover_misplaced_by_header_fields),
        fixture_test(test_recover_any_flipped_bit_loses_nothing_silently),
        fixture_test(test_recover_recycled_segment_ignores_old_frames),
        fixture_test(test_recover_closed_log_reads_only_its_frames),
        fixture_test(test_recover_rot_after_the_clean_mark),
    };
    return cmocka_run_group_tests_name("recover_tail", tests, NULL, NULL);
}
