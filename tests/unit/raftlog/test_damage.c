/* Damage to the files of an open log: how it is found, and how it is healed. */
#include "tests/unit/raftlog/recover_fixture.h"

#include <unistd.h>

#include "raftlog/damage.h"

/* LAST entries of SIZE, each in a block of its own, take three segments. */
enum { LAST = 35, SIZE = 3000, MIB = 1024 * 1024, TICKS_MAX = 20 };

static void become_idle(struct log_owner *x)
{
    for (unsigned i = 0; i < TICKS_MAX; i++) {
        fixture_tick(x);
    }
}

static struct log_owner *open_filled(void **state)
{
    struct log_owner *x = *state;

    fixture_open(x);
    assert_int_equal(raftlog_set_hard_state(x->log, 4, 2), 0);
    fixture_append_each(x, 1, LAST, 1, SIZE);
    become_idle(x);
    assert_int_equal(raftlog_usage(x->log).n_segments, 3);
    return x;
}

static struct raftlog_file segment(const struct log_owner *x, unsigned i)
{
    struct raftlog_file files[4];

    assert_in_range(raftlog_files(x->log, files, 4), i + 1, 4);
    return files[i];
}

static const char *segment_path(const struct log_owner *x, unsigned i)
{
    struct raftlog_file file = segment(x, i);

    return log_path(x, file.name);
}

static const char *slot_path(const struct log_owner *x, unsigned slot)
{
    static char path[FILE_PATH_MAX];

    assert_int_equal(file_path(path, x->dir.path, hardstate_name(slot)), 0);
    return path;
}

static void copy_block(const char *from, size_t from_block, const char *to,
                       size_t to_block)
{
    size_t size;
    uint8_t *data = read_whole(from, &size);

    change(to, to_block * BLOCK, data + from_block * BLOCK, BLOCK);
    free(data);
}

/* Run an urgent scrub, which needs no tick. Returns the files found so far. */
static uint64_t scrub(struct log_owner *x)
{
    raftlog_scrub(x->log, true);
    assert_true(raftlog_is_scrubbing(x->log));
    fixture_settle(x);
    assert_false(raftlog_is_scrubbing(x->log));
    assert_int_equal(x->n_fatal, 0);
    return raftlog_damage(x->log).n_found;
}

static void expect_message(const struct log_owner *x, const char *words)
{
    const char *message = raftlog_damage(x->log).last->message;

    if (strstr(message, words) == NULL) {
        fail_msg("no %s in: %s", words, message);
    }
}

/* Segment i is the newest damaged one, and the last file that was found. */
static void expect_segment(const struct log_owner *x, unsigned i)
{
    struct raftlog_damage damage = raftlog_damage(x->log);
    struct raftlog_file file = segment(x, i);

    assert_true(damage.has_segment);
    assert_false(damage.has_slot);
    assert_int_equal(damage.index, file.active ? UINT64_MAX : file.last_index);
    expect_message(x, file.name);
}

static void expect_slot(const struct log_owner *x, unsigned slot)
{
    assert_true(raftlog_damage(x->log).has_slot);
    assert_false(raftlog_damage(x->log).has_segment);
    expect_message(x, hardstate_name(slot));
}

static void expect_healed(struct log_owner *x)
{
    struct raftlog_damage damage = raftlog_damage(x->log);

    assert_false(damage.has_slot);
    assert_false(damage.has_segment);
    raftlog_look_up(x->log);
    assert_int_equal(scrub(x), damage.n_found);
}

/* ---- finding --------------------------------------------------------------*/

static void test_damage_scrub_of_a_valid_log_changes_nothing(void **state)
{
    struct log_owner *x = open_filled(state);
    uint64_t before = state_of(x);

    raftlog_look_up(x->log);
    assert_int_equal(scrub(x), 0);
    assert_int_equal(raftlog_rewrite(x->log, &x->info), 0);
    become_idle(x);
    assert_int_equal(state_of(x), before);
}

static void test_damage_flipped_bit_is_reported_once(void **state)
{
    /* Segment header, frame header, payload. */
    const uint64_t offsets[] = {20, BLOCK + 20, 2 * BLOCK + SIZE / 2};
    const char *const places[] = {"offset 0:", "offset 4096:", "offset 8192:"};
    struct log_owner *x = open_filled(state);

    for (unsigned i = 0; i < 3; i++) {
        flip(segment_path(x, i), offsets[i]);
        assert_int_equal(scrub(x), i + 1);
        expect_segment(x, i);
        expect_message(x, places[i]);
    }
}

static void test_damage_misplaced_valid_block_is_reported(void **state)
{
    /* Another segment's header, its frame, and a repeated frame. */
    const size_t from[] = {0, 1, 1};
    struct log_owner *x = open_filled(state);

    for (unsigned i = 0; i < 3; i++) {
        copy_block(segment_path(x, 2), from[i], segment_path(x, i), i);
        assert_int_equal(scrub(x), i + 1);
        expect_segment(x, i);
    }
}

static void test_damage_after_the_last_frame_is_ignored(void **state)
{
    struct log_owner *x = open_filled(state);
    uint64_t end = segment(x, 2).used_bytes;

    flip(segment_path(x, 2), end);
    assert_int_equal(scrub(x), 0);
    flip(segment_path(x, 2), end - BLOCK);
    assert_int_equal(scrub(x), 1);
}

static void test_damage_deleted_or_cut_segment_is_reported(void **state)
{
    struct log_owner *x = open_filled(state);

    assert_int_equal(file_unlink(segment_path(x, 0)), 0);
    assert_int_equal(scrub(x), 1);
    expect_segment(x, 0);
    assert_int_equal(truncate(segment_path(x, 2), FIXTURE_SEGMENT - BLOCK), 0);
    assert_int_equal(scrub(x), 2);
    expect_segment(x, 2);
}

static void test_damage_only_errors_of_the_disk_are_reported(void **state)
{
    struct log_owner *x = open_filled(state);

    fault_file_arm(FAULT_READ, HARDSTATE_SLOTS + 2, ERR_NOMEM, FAULT_ONCE);
    assert_int_equal(scrub(x), 0);
    assert_true(fault_file_disarm());
    fault_file_arm(FAULT_READ, HARDSTATE_SLOTS + 2, ERR_IO, FAULT_ONCE);
    assert_int_equal(scrub(x), 1);
    expect_segment(x, 1);
}

static void test_damage_lost_write_of_a_vote_is_reported(void **state)
{
    struct log_owner *x = open_filled(state);
    size_t size;
    uint8_t *old = read_whole(slot_path(x, x->log->hard.slot), &size);

    assert_int_equal(raftlog_set_hard_state(x->log, 5, 3), 0);
    fixture_settle(x);
    change(slot_path(x, x->log->hard.slot), 0, old, size);
    free(old);
    assert_int_equal(scrub(x), 1);
    expect_slot(x, x->log->hard.slot);
}

/* A read can see half of a write. */
static void test_damage_slot_read_during_a_write_is_ignored(void **state)
{
    struct log_owner *x = open_filled(state);
    struct deferred_job job;

    raftlog_scrub(x->log, true);
    assert_int_equal(x->jobs.n, 1);
    job = job_list_take(&x->jobs, 0);
    flip(slot_path(x, 0), 20);
    job.work(job.arg);
    flip(slot_path(x, 0), 20);
    assert_int_equal(raftlog_set_hard_state(x->log, 5, 3), 0);
    fixture_settle(x);
    job.done(job.arg);
    become_idle(x);
    assert_false(raftlog_is_scrubbing(x->log));
    assert_int_equal(raftlog_damage(x->log).n_found, 0);
}

static void test_damage_at_the_end_of_a_large_frame_is_reported(void **state)
{
    struct log_owner *x = *state;

    x->options.segment_bytes = 2 * MIB;
    fixture_open_with_term(x);
    fixture_append_durable(x, 1, 1, 1, MIB + 2 * BLOCK);
    assert_int_equal(scrub(x), 0);
    flip(segment_path(x, 0), MIB + 3 * BLOCK);
    assert_int_equal(scrub(x), 1);
    expect_segment(x, 0);
}

static void test_damage_scrub_reads_one_mib_in_each_tick(void **state)
{
    struct log_owner *x = *state;
    uint64_t total = 0;

    x->options.segment_bytes = 3 * MIB;
    fixture_open_with_term(x);
    for (unsigned i = 0; i == 0 || raftlog_is_scrubbing(x->log); i++) {
        assert_true(i < TICKS_MAX);
        raftlog_scrub(x->log, false); /* only the first call starts one */
        fault_file_arm(FAULT_READ, 0, 0, FAULT_ONCE);
        fixture_tick(x);
        assert_true(fault_file_bytes_read() <= MIB);
        total += fault_file_bytes_read();
    }
    assert_in_range(total, 3 * MIB, 3 * MIB + HARDSTATE_SLOTS * BLOCK);
}

static void test_damage_urgent_scrub_restarts_a_slow_one(void **state)
{
    struct log_owner *x = open_filled(state);

    raftlog_scrub(x->log, false);
    fixture_settle(x);
    raftlog_tick(x->log); /* slot 0 is done; the next step is in progress */
    flip(slot_path(x, 0), 20);
    assert_int_equal(scrub(x), 1);
    expect_slot(x, 0);
}

static void test_damage_look_up_finds_lost_files_without_reads(void **state)
{
    struct log_owner *x = open_filled(state);
    size_t size;
    uint8_t *copy = read_whole(segment_path(x, 2), &size);

    assert_int_equal(file_unlink(segment_path(x, 0)), 0);
    assert_int_equal(truncate(segment_path(x, 1), FIXTURE_SEGMENT - 1), 0);
    assert_int_equal(file_replace(segment_path(x, 2), copy, size), 0);
    free(copy);
    fault_file_arm(FAULT_READ, 1, ERR_IO, FAULT_ONCE);
    raftlog_look_up(x->log);
    assert_false(fault_file_disarm());
    assert_int_equal(raftlog_damage(x->log).n_found, 3);
    expect_segment(x, 2);
}

/* ---- healing --------------------------------------------------------------*/

static void test_damage_rewritten_slots_survive_restart(void **state)
{
    struct log_owner *x = open_filled(state);

    for (unsigned slot = HARDSTATE_SLOTS; slot-- > 0;) {
        assert_int_equal(file_unlink(slot_path(x, slot)), 0);
        raftlog_look_up(x->log);
        expect_slot(x, slot);
    }
    assert_int_equal(raftlog_rewrite(x->log, &x->info), 0);
    expect_healed(x);
    fixture_restart(x);
    assert_false(fixture_recovered_as(x, RECOVER_HARD_ONE));
    assert_int_equal(x->report.current_term, 4);
    assert_int_equal(x->report.voted_for, 2);
}

static void test_damage_rewrite_during_a_vote_is_rejected(void **state)
{
    struct log_owner *x = open_filled(state);

    flip(slot_path(x, 1), 20);
    assert_int_equal(scrub(x), 1);
    assert_int_equal(raftlog_set_hard_state(x->log, 5, 3), 0);
    assert_int_equal(raftlog_rewrite(x->log, &x->info), ERR_BUSY);
    expect_slot(x, 1);
    fixture_settle(x);
    assert_int_equal(raftlog_rewrite(x->log, &x->info), 0);
    expect_healed(x);
}

/* Returns whether the n-th change of the rewrite has failed. */
static bool fail_rewrite(struct log_owner *x, unsigned n)
{
    int rv;

    flip(slot_path(x, !x->log->hard.slot), 20);
    (void)scrub(x);
    fault_file_arm(FAULT_CHANGES, n, ERR_IO, FAULT_ONCE);
    rv = raftlog_rewrite(x->log, &x->info);
    assert_int_equal(rv, fault_file_disarm() ? ERR_IO : 0);
    return rv != 0;
}

static void test_damage_vote_after_a_failed_rewrite_survives(void **state)
{
    struct log_owner *x = open_filled(state);
    unsigned n, n_stopped = 0;

    for (n = 1; n < 100; n++) {
        char copy[FILE_PATH_MAX + 16];

        /* As by `cp -al`: the old file does not look deleted afterwards. */
        snprintf(copy, sizeof copy, "%s/copy%u", x->dir.path, n);
        assert_int_equal(link(slot_path(x, !x->log->hard.slot), copy), 0);
        if (!fail_rewrite(x, n)) {
            break;
        }
        if (x->log->stopped) {
            n_stopped += x->n_fatal;
            x->n_fatal = 0;
            fixture_restart(x);
        }
        raftlog_set_hard_state(x->log, 10 + n, 3);
        fixture_settle(x);
        assert_true(raftlog_hard_state_durable(x->log));
        fixture_restart(x);
        assert_int_equal(x->report.current_term, 10 + n);
        become_idle(x);
    }
    assert_in_range(n, 5, 99);
    assert_int_equal(n_stopped, 3); /* the rename, its sync, the open */
}

static void test_damage_failed_rewrite_can_be_repeated(void **state)
{
    struct log_owner *x = open_filled(state);

    assert_true(fail_rewrite(x, 2));
    expect_slot(x, !x->log->hard.slot);
    assert_int_equal(raftlog_rewrite(x->log, &x->info), 0);
    expect_healed(x);
}

static void test_damage_active_segment_is_left_and_released(void **state)
{
    struct log_owner *x = open_filled(state);

    flip(segment_path(x, 2), BLOCK + SIZE / 2);
    assert_int_equal(scrub(x), 1);
    assert_int_equal(raftlog_rewrite(x->log, &x->info), 0);
    become_idle(x);
    assert_int_equal(raftlog_damage(x->log).index, LAST);
    fixture_append_durable(x, LAST + 1, 1, 1, SIZE);
    raftlog_release(x->log, LAST);
    become_idle(x);
    expect_healed(x);
    fixture_restart(x);
    fixture_check_range(x, LAST + 1, LAST + 1, 1, SIZE);
}

static void test_damage_append_after_rewrite_uses_a_new_segment(void **state)
{
    struct log_owner *x = open_filled(state);

    flip(segment_path(x, 2), BLOCK + SIZE / 2);
    assert_int_equal(scrub(x), 1);
    assert_int_equal(raftlog_rewrite(x->log, &x->info), 0);
    fixture_append_durable(x, LAST + 1, 1, 1, SIZE);
    assert_int_equal(segment(x, 3).first_index, LAST + 1);
    assert_int_equal(raftlog_damage(x->log).index, LAST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_damage_scrub_of_a_valid_log_changes_nothing),
        fixture_test(test_damage_flipped_bit_is_reported_once),
        fixture_test(test_damage_misplaced_valid_block_is_reported),
        fixture_test(test_damage_after_the_last_frame_is_ignored),
        fixture_test(test_damage_deleted_or_cut_segment_is_reported),
        fixture_test(test_damage_only_errors_of_the_disk_are_reported),
        fixture_test(test_damage_lost_write_of_a_vote_is_reported),
        fixture_test(test_damage_slot_read_during_a_write_is_ignored),
        fixture_test(test_damage_at_the_end_of_a_large_frame_is_reported),
        fixture_test(test_damage_scrub_reads_one_mib_in_each_tick),
        fixture_test(test_damage_urgent_scrub_restarts_a_slow_one),
        fixture_test(test_damage_look_up_finds_lost_files_without_reads),
        fixture_test(test_damage_rewritten_slots_survive_restart),
        fixture_test(test_damage_rewrite_during_a_vote_is_rejected),
        fixture_test(test_damage_vote_after_a_failed_rewrite_survives),
        fixture_test(test_damage_failed_rewrite_can_be_repeated),
        fixture_test(test_damage_active_segment_is_left_and_released),
        fixture_test(test_damage_append_after_rewrite_uses_a_new_segment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
