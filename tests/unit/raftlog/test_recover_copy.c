/* Recovery of a copy that was taken file by file while the log ran, and of an
 * archive that was unpacked over newer files. */
#include "tests/unit/raftlog/recover_fixture.h"

struct saved {
    char path[PATH];
    uint8_t *data;
    size_t size;
};

static struct saved save(const struct log_owner *x, const struct segment *s)
{
    struct saved f;
    snprintf(f.path, sizeof f.path, "%s", log_path(x, s->name));
    f.data = read_whole(f.path, &f.size);
    return f;
}

static void put_back(struct saved *f)
{
    assert_int_equal(file_replace(f->path, f->data, f->size), 0);
    free(f->data);
}

/* Write 60 entries, save the first three segments, and release them. Returns
 * the last entry of the first one. */
static uint64_t build_released(struct log_owner *x, struct saved files[3])
{
    const struct segment *s;
    uint64_t first_end, released = 0;
    fixture_open(x);
    fixture_append_each(x, 1, 60, 1, 3000);
    s = x->log->segments;
    first_end = s->max_index;
    for (unsigned i = 0; i < 3; i++, s = s->next) {
        files[i] = save(x, s);
        released = s->max_index;
    }
    raftlog_release(x->log, released);
    fixture_tick(x);
    fixture_tick(x);
    assert_ptr_equal(x->log->segments, s);
    log_owner_kill(x);
    return first_end;
}

static void test_recover_missing_segment_in_snapshot_is_accepted(void **state)
{
    struct log_owner *x = *state;
    struct recover_cover cover = {0, false};
    struct scene s;
    uint64_t id;
    build(x, 30, &s);
    assert_true(segment_name_parse(s.tail, &cover.index, &id));
    assert_int_equal(file_unlink(log_path(x, s.second)), 0);
    x->options.cover = &cover;
    cover.index -= 2;
    expect_refused(x, RECOVER_MISSING, "was not released");
    cover.index++;
    expect_opened(x, RECOVER_COVERED, cover.index + 1, 30);
    fixture_append_durable(x, 31, 1, 1, 3000);
    x->options.cover = NULL; /* the new frame has logged the release */
    fixture_restart(x);
    fixture_check_range(x, cover.index + 1, 31, 1, 3000);
}

static void test_recover_released_segment_after_snapshot_stays(void **state)
{
    struct log_owner *x = *state;
    struct saved files[3];
    struct recover_cover cover = {build_released(x, files), true};
    for (unsigned i = 0; i < 3; i++) {
        put_back(&files[i]);
    }
    x->options.cover = &cover;
    expect_opened(x, RECOVER_LEFTOVER, cover.index + 1, 60);
    fixture_check_range(x, cover.index + 1, 60, 1, 3000);
    x->options.cover = NULL;
}

static void test_recover_archive_over_newer_files_is_refused(void **state)
{
    struct log_owner *x = *state;
    struct saved files[3];
    struct recover_cover cover = {build_released(x, files), false};
    x->options.cover = &cover;
    put_back(&files[1]);
    expect_refused(x, RECOVER_MIXED, "archive");
    /* An archive without a snapshot leaves the newer one in place. */
    cover = (struct recover_cover){60, true};
    put_back(&files[0]);
    expect_refused(x, RECOVER_MIXED, "archive");
    free(files[2].data);
    x->options.cover = NULL;
}

static void test_recover_first_segment_behind_own_snapshot_is_refused(void **s)
{
    struct log_owner *x = *s;
    struct recover_cover cover = {6, true};
    struct scene scene;
    build(x, 5, &scene);
    x->options.cover = &cover;
    expect_refused(x, RECOVER_MIXED, "archive");
    cover.is_from_log = false; /* a leader has sent it */
    expect_opened(x, RECOVER_END, 1, 5);
    assert_int_equal(raftlog_set_data_loss(x->log, 1), 0);
    fixture_settle(x);
    cover.is_from_log = true;
    fixture_restart(x);
    x->options.cover = NULL;
}

static void test_recover_earlier_version_of_segment_is_named(void **state)
{
    struct log_owner *x = *state;
    struct recover_cover cover = {0, false};
    struct saved first;
    x->options.segment_bytes = 64 * BLOCK;
    fixture_open(x);
    fixture_append_each(x, 1, 5, 1, 3000);
    first = save(x, x->log->active);
    fixture_append_each(x, 6, 70, 1, 3000);
    log_owner_kill(x);
    x->options.cover = &cover;
    zero(first.path, 6 * BLOCK, BLOCK);
    expect_refused(x, RECOVER_CORRUPT, "damage");
    put_back(&first);
    expect_refused(x, RECOVER_MIXED, "archive");
    x->options.cover = NULL;
}

/* The copy has read the end of its last segment after the original had reused
 * that file, or a pool file after it had become a segment. */
static void test_recover_copy_uses_no_segment_id_of_the_original(void **state)
{
    struct log_owner *x = *state;
    char command[3 * PATH];
    uint64_t highest;
    struct scene s;
    build(x, 5, &s);
    snprintf(command, sizeof command, "cd %s && tar -cf copy log hardstate.?",
             x->dir.path);
    /* NOLINTNEXTLINE(cert-env33-c): the test needs tar */
    assert_int_equal(system(command), 0);
    x->clock_ms = 1000;
    fixture_open(x);
    fixture_append_each(x, 6, 40, 1, 3000);
    highest = x->log->active->id;
    log_owner_kill(x);
    snprintf(command, sizeof command, "cd %s && rm -r log && tar -xf copy",
             x->dir.path);
    /* NOLINTNEXTLINE(cert-env33-c): the test needs tar */
    assert_int_equal(system(command), 0);
    x->clock_ms = 2000;
    fixture_open(x);
    fixture_append_each(x, 6, 20, 1, 3000);
    assert_true(x->log->segments->next->id > highest);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_recover_missing_segment_in_snapshot_is_accepted),
        fixture_test(test_recover_released_segment_after_snapshot_stays),
        fixture_test(test_recover_archive_over_newer_files_is_refused),
        fixture_test(test_recover_first_segment_behind_own_snapshot_is_refused),
        fixture_test(test_recover_earlier_version_of_segment_is_named),
        fixture_test(test_recover_copy_uses_no_segment_id_of_the_original),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
