/* Copies of a running program: by wal_backup, and file by file. */
#include "tests/unit/persist/program_fixture.h"

static struct program program;
static char copy[FILE_PATH_MAX];

static struct program *begin(const struct fixture *x)
{
    (void)file_path(copy, x->dir.path, "copy");
    program_ok(wal_set_option(NULL, WAL_OPTION_STRICT_END, 1));
    memset(&program, 0, sizeof program);
    program_open(&program, x->path);
    program_change(&program, WAL_OP_SET, 0, 100);
    program_snapshot(&program);
    return &program;
}

static void shell(const struct fixture *x, const char *command)
{
    char line[FILE_PATH_MAX];
    snprintf(line, sizeof line, "cd %s && %s", x->dir.path, command);
    /* NOLINTNEXTLINE(cert-env33-c): the commands are constants */
    assert_int_equal(system(line), 0);
}

static int was_short(wal_t *wal)
{
    persist_stats_t stats;
    program_ok(wal_get_stats(wal, &stats));
    return stats.log_was_short;
}

static void expect_refused(bool is_strict)
{
    wal_t wal;
    program_ok(wal_set_option(NULL, WAL_OPTION_STRICT_END, is_strict));
    assert_int_equal(wal_init(&wal, copy, 0), -1);
    assert_int_equal(errno, EBADMSG);
    assert_non_null(strstr(persist_errmsg(), "concordctl salvage"));
    program_ok(wal_set_option(NULL, WAL_OPTION_STRICT_END, 0));
}

static void test_backup_has_snapshot_and_sequences(void **state)
{
    struct program *g = begin(*state);
    program_change(g, WAL_OP_DEL, 0, 50);
    program_merge(g);
    program_ok(wal_backup(&g->p.wal, copy));
    program_restart(g, copy);
    assert_int_equal(wal_last_seq(&g->p.wal), 150);
    assert_false(was_short(&g->p.wal));
    struct program saved = {0};
    program_ok(snapshot_load(&g->p.snap, &saved, program_load));
    assert_true(saved.exists[0]);
    program_change(g, WAL_OP_SET, 0, 1);
    program_restart(g, copy);
    persist_destroy(&g->p);
}

static void test_backup_into_a_used_directory_is_rejected(void **state)
{
    struct fixture *x = *state;
    struct program *g = begin(x);
    assert_int_equal(wal_backup(&g->p.wal, x->path), -1);
    assert_int_equal(errno, EEXIST);
    assert_int_equal(wal_backup(&g->p.wal, NULL), -1);
    assert_int_equal(errno, EINVAL);
    program_restart(g, x->path);
    persist_destroy(&g->p);
}

static void test_backup_of_a_damaged_file_fails(void **state)
{
    struct program *g = begin(*state);
    program_merge(g);
    shell(*state, "printf damage | dd of=$(ls data/snapshots/base-*) bs=1 "
                  "seek=200 conv=notrunc status=none");
    assert_int_equal(wal_backup(&g->p.wal, copy), -1);
    assert_int_equal(errno, EBADMSG);
    persist_destroy(&g->p);
    expect_refused(false);
}

/* Each pair of operations moves a window of 100 keys. */
static void *move_window(void *arg)
{
    for (unsigned i = 0; i + 100 < PROGRAM_KEYS; i++) {
        program_change(arg, WAL_OP_SET, i + 100, i + 101);
        program_change(arg, WAL_OP_DEL, i, i + 1);
        if (i % 200 == 0) {
            (i % 400 == 0 ? program_snapshot : program_merge)(arg);
        }
    }
    return NULL;
}

static void test_backup_during_changes_is_a_point_in_time(void **state)
{
    struct program *g = begin(*state);
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, move_window, g), 0);
    for (int round = 0; round < 8; round++) {
        uint64_t before = wal_last_seq(&g->p.wal), n;
        struct program restored = {0};
        program_ok(wal_backup(&g->p.wal, copy));
        program_open(&restored, copy);
        assert_true(wal_last_seq(&restored.p.wal) >= before);
        n = wal_last_seq(&restored.p.wal) - 100;
        memset(restored.exists + n / 2, 1, 100 + n % 2);
        program_restart(&restored, copy);
        persist_destroy(&restored.p);
        temp_dir_remove_path(copy);
    }
    pthread_join(thread, NULL);
    persist_destroy(&g->p);
}

static void *back_up(void *arg)
{
    struct program *g = arg;
    wal_cleanup_old_logs(&g->p.wal, UINT64_MAX);
    program_ok(wal_backup(&g->p.wal, copy));
    return NULL;
}

/* As a callback does if that thread holds the lock of the store. */
static void wait_for_backup(struct program *g)
{
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, back_up, g), 0);
    pthread_join(thread, NULL);
}

static int get_value_late(void *g, const char *key, char **value)
{
    if (strcmp(key, "70") == 0) {
        wait_for_backup(g);
    }
    return program_get_value(g, key, value);
}

static int apply_late(void *g, uint8_t op, const char *key, const char *value)
{
    program_run_hook(g);
    return program_apply(g, op, key, value);
}

static void test_backup_during_callbacks_succeeds(void **state)
{
    struct fixture *x = *state;
    struct program *g = begin(x);
    for (unsigned way = 0; way < 3; way++) {
        program_change(g, WAL_OP_DEL, way, way + 1);
        g->hook = way == 1 ? NULL : wait_for_backup;
        program_ok(way == 2 ? wal_recover(&g->p.wal, g, apply_late)
                            : wal_compact_logs(&g->p.wal, g, program_get_keys,
                                               way == 1 ? get_value_late
                                                        : program_get_value));
        program_restart(g, copy);
        program_restart(g, x->path);
        temp_dir_remove_path(copy);
    }
    persist_destroy(&g->p);
}

/* Copy the log, then the other files after 10 more operations and `later`. */
static void copy_log_first(struct fixture *x, void (*later)(struct program *))
{
    struct program *g = begin(x);
    program_ok(wal_force_sync(&g->p.wal));
    shell(x, "mkdir -p copy/log && cp data/log/*.seg copy/log");
    program_change(g, WAL_OP_SET, 100, 110);
    g->hook = later;
    program_run_hook(g);
    persist_destroy(&g->p);
    shell(x, "cd data && cp -r identity hardstate.* snapshots streams ../copy");
}

static void test_backup_shorter_file_copy_is_reported_once(void **state)
{
    copy_log_first(*state, NULL);
    expect_refused(true);
    memset(program.exists + 100, 0, 10);
    for (int life = 0; life < 2; life++) {
        program_restart(&program, copy);
        assert_int_equal(was_short(&program.p.wal), life == 0);
    }
    persist_destroy(&program.p);
}

static void test_backup_file_copy_continues_after_a_newer_base(void **state)
{
    copy_log_first(*state, program_merge);
    expect_refused(true);
    for (unsigned life = 0; life < 2; life++) {
        program_restart(&program, copy);
        assert_int_equal(was_short(&program.p.wal), life == 0);
        assert_int_equal(wal_last_seq(&program.p.wal), 110 + life);
        program_change(&program, WAL_OP_DEL, life, life + 1);
    }
    persist_destroy(&program.p);
}

static void test_backup_snapshot_of_another_log_is_loaded(void **state)
{
    struct program *g = begin(*state);
    persist_destroy(&g->p);
    shell(*state, "mkdir copy && mv data/streams copy");
    program_open(g, copy);
    assert_false(was_short(&g->p.wal));
    program_ok(snapshot_load(&g->p.snap, g, program_load));
    persist_destroy(&g->p);
}

static void test_backup_copy_without_newest_segment_is_rejected(void **state)
{
    struct program *g = begin(*state);
    program_ok(
        wal_set_option(&g->p.wal, WAL_OPTION_SYNC_POLICY, WAL_SYNC_ALWAYS));
    program_change(g, WAL_OP_SET, 0, 100);
    persist_destroy(&g->p);
    shell(*state, "mv data copy && rm $(ls copy/log/*.seg | tail -n +2)");
    expect_refused(false);
}

/* Ask for a pass, and wait until one has begun or the polls are used up. */
static bool begins_pass(struct wal_private *w, unsigned n_entering,
                        unsigned n_polls)
{
    struct compaction *c = &w->compaction;
    pthread_mutex_lock(&w->lock);
    uint64_t n_begun = c->n_begun;
    c->n_entering = n_entering;
    for (unsigned i = 0; i < n_polls && c->n_begun == n_begun; i++) {
        compact_wake(w);
        (void)compact_wait(w, UINT64_MAX);
    }
    bool begins = c->n_begun > n_begun;
    pthread_mutex_unlock(&w->lock);
    return begins;
}

static void test_backup_that_waits_precedes_the_next_compaction(void **state)
{
    wal_t *wal = &begin(*state)->p.wal;
    wal->compact_running = 1;
    struct wal_private *w = wal_inside(wal);
    assert_false(begins_pass(w, 1, 20));
    assert_true(begins_pass(w, 0, 4000));
    persist_destroy(&program.p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_backup_has_snapshot_and_sequences),
        fixture_test(test_backup_into_a_used_directory_is_rejected),
        fixture_test(test_backup_of_a_damaged_file_fails),
        fixture_test(test_backup_during_changes_is_a_point_in_time),
        fixture_test(test_backup_during_callbacks_succeeds),
        fixture_test(test_backup_that_waits_precedes_the_next_compaction),
        fixture_test(test_backup_shorter_file_copy_is_reported_once),
        fixture_test(test_backup_file_copy_continues_after_a_newer_base),
        fixture_test(test_backup_snapshot_of_another_log_is_loaded),
        fixture_test(test_backup_copy_without_newest_segment_is_rejected),
    };
    return cmocka_run_group_tests_name("backup", tests, NULL, NULL);
}
