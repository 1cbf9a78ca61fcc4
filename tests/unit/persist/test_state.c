/* Uses that could give a wrong state: each is right, or a call fails. */
#include "tests/unit/persist/program_fixture.h"

#include <sys/stat.h>

static struct program program, other;

/* Returns a program with the keys 0..199, whose snapshot has 0..99. */
static struct program *begin(const struct fixture *x)
{
    memset(&program, 0, sizeof program);
    memset(&other, 0, sizeof other);
    program_open(&program, x->path);
    program_change(&program, WAL_OP_SET, 0, 100);
    program_snapshot(&program);
    program_change(&program, WAL_OP_SET, 100, 200);
    return &program;
}

static void finish(const struct fixture *x)
{
    program_restart(&program, x->path);
    program_ok(persist_destroy(&program.p));
}

static void refused(int rv, int code, const char *text)
{
    assert_int_equal(rv, -1);
    assert_int_equal(errno, code);
    if (strstr(persist_errmsg(), text) == NULL) {
        fail_msg("%s", persist_errmsg());
    }
}

static const char *in(const struct fixture *x, const char *name)
{
    static char path[FILE_PATH_MAX];
    (void)file_path(path, x->path, name);
    return path;
}

/* ---- compaction ---- */

static int compact_from(struct program *store)
{
    return wal_compact_logs(&program.p.wal, store, program_get_keys,
                            program_get_value);
}

static int get_other_value(void *engine, const char *key, char **value)
{
    (void)engine;
    *value = strdup(strcmp(key, "42") == 0 ? "vv" : "v");
    return 0;
}

static void test_state_compaction_reports_a_store_that_differs(void **state)
{
    static const unsigned keys[] = {0, 150, 99, 1000, 999}; /* 99: the last */
    struct program *g = begin(*state);
    refused(compact_from(&other), EINVAL, "wal_recover");
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        memcpy(other.exists, g->exists, sizeof other.exists);
        other.exists[keys[i]] ^= true;
        refused(compact_from(&other), EINVAL,
                keys[i] < 200 ? "lacks a key" : "has a key");
    }
    refused(wal_compact_logs(&g->p.wal, g, program_get_keys, get_other_value),
            EINVAL, "another value");
    program_ok(compact_from(g));
    finish(*state);
}

static int get_keys_twice(void *engine, char ***keys, int *count)
{
    int rv = program_get_keys(engine, keys, count);
    *keys = realloc(*keys, 2 * (size_t)*count * sizeof **keys);
    for (int i = 0; i < *count; i++) {
        (*keys)[*count + i] = strdup((*keys)[i]);
    }
    *count *= 2;
    return rv;
}

static void test_state_compaction_ignores_a_repeated_key(void **state)
{
    struct program *g = begin(*state);
    program_ok(
        wal_compact_logs(&g->p.wal, g, get_keys_twice, program_get_value));
    memcpy(other.exists, g->exists, sizeof other.exists);
    other.exists[0] = false;
    other.exists[999] = true; /* as many keys */
    refused(
        wal_compact_logs(&g->p.wal, &other, get_keys_twice, program_get_value),
        EINVAL, "lacks a key");
    finish(*state);
}

static void *append_one(void *g)
{
    program_change(g, WAL_OP_SET, 200, 201);
    return NULL;
}

static void wait_for_writer(struct program *store)
{
    pthread_t thread;
    (void)store;
    assert_int_equal(pthread_create(&thread, NULL, append_one, &program), 0);
    pthread_join(thread, NULL);
}

static void test_state_compaction_during_appends_keeps_all_keys(void **state)
{
    begin(*state);
    other.hook = wait_for_writer;
    program_ok(compact_from(&other));
    assert_true(program.exists[200]);
    finish(*state);
}

static void test_state_compaction_of_zero_bytes_succeeds(void **state)
{
    struct program *g = begin(*state);
    const wal_op_t op = {WAL_OP_SET, "300\0b", 5, "v", 1};
    program_ok(wal_append_batch(&g->p.wal, &op, 1));
    g->exists[300] = true;
    program_ok(compact_from(g));
    program_ok(persist_destroy(&g->p));
}

/* ---- the start ---- */

static int replay_into(struct program *store)
{
    return wal_recover(&program.p.wal, store, program_apply);
}

static void test_state_replay_over_a_snapshot_is_rejected(void **state)
{
    struct fixture *x = *state;
    struct program *g = begin(x);
    snapshot_t snap;
    program_ok(snapshot_init(&snap, in(x, "streams")));
    program_ok(snapshot_load(&snap, &other, program_load));
    snapshot_destroy(&snap);
    for (int i = 0; i < 2; i++) {
        refused(replay_into(&other), EINVAL, "calls of snapshot_load");
    }
    assert_false(other.exists[100]);
    program_ok(replay_into(g));
    program_restart(g, x->path);
    program_ok(replay_into(&other)); /* the address of a new store */
    finish(x);
}

static void test_state_close_of_another_log_keeps_the_refusal(void **state)
{
    struct fixture *x = *state;
    struct program *g = begin(x);
    wal_t second;
    program_ok(replay_into(g));
    program_ok(wal_init(&second, in(x, "second"), 0));
    program_ok(snapshot_load(&g->p.snap, &other, program_load));
    program_ok(wal_destroy(&second));
    refused(replay_into(&other), EINVAL, "calls of snapshot_load");
    finish(x);
}

static void test_state_start_with_two_engines_is_rejected(void **state)
{
    struct fixture *x = *state;
    struct program *g = begin(x);
    program_ok(snapshot_load(&g->p.snap, &other, program_load));
    refused(replay_into(g), EINVAL, "calls of snapshot_load");
    program_restart(g, x->path);
    program_ok(snapshot_load(&g->p.snap, &other, program_load));
    program_ok(replay_into(g));
    finish(x);
}

/* ---- the close ---- */

static void test_state_failed_write_in_the_close_is_reported(void **state)
{
    struct program *g = begin(*state);
    program_ok(wal_force_sync(&g->p.wal));
    fault_file_arm(FAULT_COMPLETE, 1, ERR_IO, FAULT_ONCE);
    program_change(g, WAL_OP_SET, 200, 201);
    refused(persist_destroy(&g->p), EIO, "check the disk");
    assert_true(fault_file_disarm());
    program_ok(persist_destroy(&g->p));
}

/* ---- increments ---- */

static int save_range(void *g, FILE *f, uint64_t from, uint64_t to)
{
    (void)from;
    (void)to;
    return program_save(g, f);
}

static void test_state_increments_of_another_base_are_rejected(void **state)
{
    struct fixture *x = *state;
    struct program *g = begin(x);
    snapshot_t reader;
    program_ok(snapshot_init(&reader, in(x, "streams")));
    for (uint64_t seq = 10; seq <= 20; seq += 10) {
        program_ok(snapshot_create_at(&g->p.snap, g, seq, program_save));
        program_ok(snapshot_create_incremental(&g->p.snap, g, seq, seq + 1,
                                               save_range));
        refused(snapshot_apply_incremental(&reader, &other, program_load),
                ERANGE, "snapshot_load");
        program_ok(snapshot_load(&reader, &other, program_load));
        program_ok(snapshot_apply_incremental(&reader, &other, program_load));
    }
    snapshot_destroy(&reader);
    finish(x);
}

static void test_state_increments_need_a_store_with_the_base(void **state)
{
    struct program *g = begin(*state);
    snapshot_t *snap = &g->p.snap;
    program_ok(snapshot_create_incremental(snap, g, 100, 200, save_range));
    refused(snapshot_apply_incremental(snap, &other, program_load), ERANGE,
            "snapshot_load");
    assert_false(other.exists[150]);
    program_ok(snapshot_load(snap, &other, program_load));
    program_ok(snapshot_apply_incremental(snap, &other, program_load));
    assert_true(other.exists[150]);
    finish(*state);
}

static void test_state_increment_after_a_restart_needs_a_sequence(void **state)
{
    struct fixture *x = *state;
    struct program *g = begin(x);
    program_restart(g, x->path);
    for (uint64_t from = 0; from <= 150; from += 150) {
        refused(
            snapshot_create_incremental(&g->p.snap, g, from, 200, save_range),
            ERANGE, "snapshot_create_at");
    }
    program_ok(snapshot_load(&g->p.snap, &other, program_load));
    program_ok(snapshot_create_incremental(&g->p.snap, g, 1, 2, save_range));
    program_restart(g, x->path);
    program_ok(snapshot_create_incremental(&g->p.snap, g, 2, 3, save_range));
    finish(x);
}

/* ---- directories ---- */

static void test_state_snapshot_in_a_folder_of_the_log_is_rejected(void **state)
{
    static const char *const names[] = {"snapshots", "log/../snapshots/",
                                        "snapshots/incoming",
                                        "streams/incoming"};
    snapshot_t snap;
    begin(*state);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        refused(snapshot_init(&snap, in(*state, names[i])), EINVAL,
                "another directory");
    }
    finish(*state);
}

static void test_state_files_of_the_user_are_kept(void **state)
{
    static const char *const names[] = {
        "streams/base-config.json", "streams/delta-2026.csv",
        "streams/base-1-2.lz4", "streams/base-1-01234567.lz4.old",
        "snapshots/keys-of-mine"};
    struct fixture *x = *state;
    struct program *g = begin(x);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        assert_int_equal(file_replace(in(x, names[i]), "x", 1), 0);
    }
    program_snapshot(g);
    assert_int_equal(unlink(in(x, "streams/MANIFEST")), 0);
    program_snapshot(g);
    program_ok(compact_from(g));
    finish(x);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        assert_false(file_is_missing(x->path, names[i]));
    }
}

static void test_state_lost_manifest_is_reported_until_it_is_back(void **state)
{
    struct fixture *x = *state;
    struct program *g = begin(x);
    assert_int_equal(file_move_aside(in(x, "streams"), "MANIFEST", x->path), 0);
    program_restart(g, x->path);
    for (int i = 0; i < 2; i++) {
        refused(snapshot_load(&g->p.snap, &other, program_load), EBADMSG,
                "no MANIFEST");
    }
    refused(snapshot_create_incremental(&g->p.snap, g, 1, 2, save_range),
            EBADMSG, "no MANIFEST");
    refused(wal_backup(&g->p.wal, temp_dir_path(&x->dir, "copy")), EBADMSG,
            "no MANIFEST");
    assert_int_equal(file_move_aside(x->path, "MANIFEST", in(x, "streams")), 0);
    program_ok(snapshot_load(&g->p.snap, &other, program_load));
    assert_true(other.exists[99]);
    finish(x);
}

static void test_state_backup_of_a_private_directory_is_private(void **state)
{
    struct fixture *x = *state;
    struct program *g = begin(x);
    const char *copy = temp_dir_path(&x->dir, "copy");
    struct stat found;
    assert_int_equal(chmod(x->path, 0700), 0);
    assert_int_equal(mkdir(copy, 0700) || chmod(copy, 0755), 0);
    program_ok(wal_backup(&g->p.wal, copy));
    assert_int_equal(stat(copy, &found), 0);
    assert_int_equal(found.st_mode & 0777, 0700);
    finish(x);
}

static void test_state_file_named_streams_is_ignored(void **state)
{
    struct fixture *x = *state;
    fixture_open(x, 0);
    assert_int_equal(file_replace(in(x, WAL_STREAMS), "x", 1), 0);
    fixture_reopen(x, 0);
    program_ok(wal_backup(&x->wal, temp_dir_path(&x->dir, "copy")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_state_compaction_reports_a_store_that_differs),
        fixture_test(test_state_compaction_ignores_a_repeated_key),
        fixture_test(test_state_compaction_during_appends_keeps_all_keys),
        fixture_test(test_state_compaction_of_zero_bytes_succeeds),
        fixture_test(test_state_replay_over_a_snapshot_is_rejected),
        fixture_test(test_state_close_of_another_log_keeps_the_refusal),
        fixture_test(test_state_start_with_two_engines_is_rejected),
        fixture_test(test_state_failed_write_in_the_close_is_reported),
        fixture_test(test_state_increments_of_another_base_are_rejected),
        fixture_test(test_state_increments_need_a_store_with_the_base),
        fixture_test(test_state_increment_after_a_restart_needs_a_sequence),
        fixture_test(test_state_snapshot_in_a_folder_of_the_log_is_rejected),
        fixture_test(test_state_files_of_the_user_are_kept),
        fixture_test(test_state_lost_manifest_is_reported_until_it_is_back),
        fixture_test(test_state_backup_of_a_private_directory_is_private),
        fixture_test(test_state_file_named_streams_is_ignored),
    };
    return cmocka_run_group_tests_name("state", tests, NULL, NULL);
}
