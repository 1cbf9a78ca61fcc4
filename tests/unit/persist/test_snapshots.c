/* Snapshots of a program's streams: bases and increments. */
#define FIXTURE_IN_MEMORY 1
#include "tests/unit/persist/wal_fixture.h"

#include <fcntl.h>
#include <glob.h>
#include <unistd.h>

#include "persist/stream_header.h"

struct engine {
    const char *text;
    size_t repeat; /* how often it is written */
    bool fails;
    char got[4][64]; /* what each stream began with */
    size_t got_bytes[4];
    unsigned n_got;
    unsigned fail_at; /* 0: never */
};

static int save(void *engine, FILE *f)
{
    struct engine *e = engine;
    for (size_t i = 0; i < e->repeat; i++) {
        (void)fputs(e->text, f);
    }
    return e->fails ? -1 : 0;
}

static int save_range(void *engine, FILE *f, uint64_t from, uint64_t to)
{
    (void)engine;
    (void)fprintf(f, "%llu-%llu", (unsigned long long)from,
                  (unsigned long long)to);
    return 0;
}

static int take(void *engine, FILE *f)
{
    struct engine *e = engine;
    char rest[1000];
    size_t n;
    assert_true(e->n_got < 4);
    n = fread(e->got[e->n_got], 1, sizeof e->got[0] - 1, f);
    e->got[e->n_got][n] = '\0';
    e->got_bytes[e->n_got] = n;
    while ((n = fread(rest, 1, sizeof rest, f)) > 0) {
        e->got_bytes[e->n_got] += n;
    }
    e->n_got++;
    return e->n_got == e->fail_at ? -1 : 0;
}

static void open_snap(struct fixture *x, snapshot_t *snap)
{
    if (snapshot_init(snap, x->path) != 0) {
        fail_msg("snapshot_init: %s", persist_errmsg());
    }
}

static void ok(int rv)
{
    if (rv != 0) {
        fail_msg("%s", persist_errmsg());
    }
}

static void refused(int rv, int code)
{
    assert_int_equal(rv, -1);
    assert_int_equal(errno, code);
    assert_true(strlen(persist_errmsg()) > 10);
}

static void test_snapshot_stream_round_trip_succeeds(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "hello ", .repeat = 100000};
    snapshot_t snap;
    open_snap(x, &snap);
    ok(snapshot_create(&snap, &e, save));
    ok(snapshot_load(&snap, &e, take));
    snapshot_destroy(&snap);
    open_snap(x, &snap);
    ok(snapshot_load(&snap, &e, take));
    assert_int_equal(e.n_got, 2);
    assert_int_equal(e.got_bytes[0], 600000);
    assert_int_equal(e.got_bytes[1], 600000);
    assert_memory_equal(e.got[1], "hello hello ", 12);
    snapshot_destroy(&snap);
    snapshot_destroy(&snap);
    snapshot_destroy(NULL);
}

static void test_snapshot_empty_stream_round_trip_succeeds(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "", .repeat = 0};
    snapshot_t snap;
    open_snap(x, &snap);
    refused(snapshot_load(&snap, &e, take), ENOENT);
    ok(snapshot_create(&snap, &e, save));
    ok(snapshot_load(&snap, &e, take));
    assert_int_equal(e.got_bytes[0], 0);
    snapshot_destroy(&snap);
}

static void test_snapshot_increments_are_applied_in_order(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "base", .repeat = 1};
    snapshot_t snap;
    open_snap(x, &snap);
    ok(snapshot_create_at(&snap, &e, 100, save));
    ok(snapshot_create_incremental(&snap, &e, 100, 200, save_range));
    ok(snapshot_create_incremental(&snap, &e, 200, 250, save_range));
    snapshot_destroy(&snap);
    open_snap(x, &snap);
    ok(snapshot_load(&snap, &e, take));
    ok(snapshot_apply_incremental(&snap, &e, take));
    assert_int_equal(e.n_got, 3);
    assert_string_equal(e.got[0], "base");
    assert_string_equal(e.got[1], "100-200");
    assert_string_equal(e.got[2], "200-250");
    ok(snapshot_apply_incremental(&snap, &e, take)); /* all done already */
    assert_int_equal(e.n_got, 3);
    ok(snapshot_create_incremental(&snap, &e, 250, 251, save_range));
    ok(snapshot_apply_incremental(&snap, &e, take));
    assert_string_equal(e.got[3], "250-251");
    snapshot_destroy(&snap);
}

static void test_snapshot_increment_without_base_is_kept(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "base", .repeat = 1};
    snapshot_t snap;
    open_snap(x, &snap);
    refused(snapshot_apply_incremental(&snap, &e, take), ENOENT);
    ok(snapshot_create_incremental(&snap, &e, 100, 200, save_range));
    refused(snapshot_load(&snap, &e, take), ENOENT);
    ok(snapshot_apply_incremental(&snap, &e, take));
    assert_int_equal(e.n_got, 1);
    assert_string_equal(e.got[0], "100-200");
    snapshot_destroy(&snap);
}

/* The chain ends at 100. */
static void refuse_other_starts(snapshot_t *snap)
{
    static const uint64_t ranges[][2] = {{101, 200}, {150, 200}, {99, 200},
                                         {1, 100},   {0, 1},     {0, 200}};
    for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++) {
        refused(snapshot_create_incremental(snap, NULL, ranges[i][0],
                                            ranges[i][1], save_range),
                ERANGE);
        assert_non_null(strstr(persist_errmsg(), "ends at 100"));
    }
}

static void test_snapshot_increment_from_elsewhere_is_rejected(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "base", .repeat = 1};
    snapshot_t snap;
    open_snap(x, &snap);
    ok(snapshot_create_incremental(&snap, &e, 1, 100, save_range));
    refuse_other_starts(&snap);
    ok(snapshot_create_at(&snap, &e, 100, save));
    refuse_other_starts(&snap);
    ok(snapshot_create(&snap, &e, save));
    ok(snapshot_create_incremental(&snap, &e, 1, 100, save_range));
    snapshot_destroy(&snap);
    open_snap(x, &snap);
    refuse_other_starts(&snap);
    ok(snapshot_create_incremental(&snap, &e, 100, 200, save_range));
    ok(snapshot_load(&snap, &e, take));
    e.n_got = 0;
    ok(snapshot_apply_incremental(&snap, &e, take));
    assert_int_equal(e.n_got, 2);
    assert_string_equal(e.got[0], "1-100");
    assert_string_equal(e.got[1], "100-200");
    snapshot_destroy(&snap);
}

/* Add an empty increment with any range, as releases before 0.9 did. */
static void add_unchecked(const char *dir, uint64_t from, uint64_t to)
{
    struct stream_header header = {STREAM_HEADER_INCREMENT, from, to, {0}};
    uint8_t encoded[STREAM_HEADER_SIZE];
    struct snapshot_meta meta = {.to_term = 1,
                                 .configuration = encoded,
                                 .configuration_size = sizeof encoded};
    struct snapshot_manifest chain = {0}, next;
    struct snapshot_writer *writer;
    struct err_info info;
    memcpy(meta.cluster_id, "concordkv-stream", sizeof meta.cluster_id);
    ok(snapshot_chain_load(dir, meta.cluster_id, &chain, &info));
    memcpy(header.base, chain.files[0].id, sizeof header.base);
    stream_header_encode(&header, encoded);
    meta.from = chain.files[chain.n_files - 1].to;
    meta.to = meta.from + 1;
    next = chain;
    ok(snapshot_writer_new(dir, &meta, &writer, &info));
    ok(snapshot_writer_finish(writer, &next.files[next.n_files++], &info));
    ok(snapshot_chain_adopt(dir, &chain, &next, &info));
    snapshot_manifest_clear(&chain);
}

static void test_snapshot_gap_applies_nothing(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "base", .repeat = 1};
    snapshot_t snap;
    open_snap(x, &snap);
    for (uint64_t from = 19; from <= 23; from += 2) {
        ok(snapshot_create(&snap, &e, save));
        ok(snapshot_create_incremental(&snap, &e, 10, 20, save_range));
        add_unchecked(x->path, from, 40);
        refused(snapshot_apply_incremental(&snap, &e, take), ERANGE);
        refused(snapshot_create_incremental(&snap, &e, 40, 50, save_range),
                ERANGE);
    }
    ok(snapshot_create_at(&snap, &e, 60, save));
    ok(snapshot_apply_incremental(&snap, &e, take));
    assert_int_equal(e.n_got, 0);
    snapshot_destroy(&snap);
}

static void test_snapshot_lost_increment_is_reported(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "base", .repeat = 1};
    char path[TEMP_DIR_MAX + 64];
    snapshot_t snap;
    glob_t found;
    open_snap(x, &snap);
    for (uint64_t i = 0; i < 3; i++) {
        ok(snapshot_create_incremental(&snap, &e, i, i + 1, save_range));
    }
    snprintf(path, sizeof path, "%s/delta-*", x->path);
    assert_int_equal(glob(path, 0, NULL, &found), 0);
    assert_int_equal(unlink(found.gl_pathv[1]), 0);
    globfree(&found);
    refused(snapshot_apply_incremental(&snap, &e, take), EBADMSG);
    refused(snapshot_create_incremental(&snap, &e, 3, 4, save_range), EBADMSG);
    assert_int_equal(e.n_got, 0);
    snapshot_destroy(&snap);
}

static void test_snapshot_failed_apply_is_resumed(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "base", .repeat = 1, .fail_at = 2};
    snapshot_t snap;
    open_snap(x, &snap);
    ok(snapshot_create(&snap, &e, save));
    ok(snapshot_create_incremental(&snap, &e, 1, 2, save_range));
    ok(snapshot_create_incremental(&snap, &e, 2, 3, save_range));
    refused(snapshot_apply_incremental(&snap, &e, take), ECANCELED);
    ok(snapshot_apply_incremental(&snap, &e, take));
    assert_int_equal(e.n_got, 3);
    assert_string_equal(e.got[2], "2-3");
    snapshot_destroy(&snap);
}

static void test_snapshot_new_base_replaces_all(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "one", .repeat = 1};
    snapshot_t snap;
    open_snap(x, &snap);
    ok(snapshot_create(&snap, &e, save));
    ok(snapshot_create_incremental(&snap, &e, 1, 2, save_range));
    e.text = "two";
    ok(snapshot_create(&snap, &e, save));
    ok(snapshot_load(&snap, &e, take));
    ok(snapshot_apply_incremental(&snap, &e, take));
    assert_int_equal(e.n_got, 1);
    assert_string_equal(e.got[0], "two");
    snapshot_destroy(&snap);
}

static int save_unreadable(void *engine, FILE *f, uint64_t from, uint64_t to)
{
    fault_file_arm(FAULT_READ, 2, ERR_CORRUPT, FAULT_ONCE);
    return save_range(engine, f, from, to);
}

/* A new file is verified before it replaces others. */
static void test_snapshot_damaged_while_written_changes_nothing(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "old", .repeat = 1};
    snapshot_t snap;
    open_snap(x, &snap);
    ok(snapshot_create(&snap, &e, save));
    e.text = "new";
    /* The first read is that of the manifest. */
    fault_file_arm(FAULT_READ, 2, ERR_CORRUPT, FAULT_ONCE);
    refused(snapshot_create(&snap, &e, save), EBADMSG);
    assert_true(fault_file_disarm());
    refused(snapshot_create_incremental(&snap, &e, 1, 2, save_unreadable),
            EBADMSG);
    assert_true(fault_file_disarm());
    ok(snapshot_load(&snap, &e, take));
    assert_string_equal(e.got[0], "old");
    ok(snapshot_apply_incremental(&snap, &e, take));
    assert_int_equal(e.n_got, 1);
    snapshot_destroy(&snap);
}

static void test_snapshot_failing_callback_changes_nothing(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "one", .repeat = 1};
    snapshot_t snap;
    open_snap(x, &snap);
    ok(snapshot_create(&snap, &e, save));
    e.text = "two";
    e.fails = true;
    refused(snapshot_create(&snap, &e, save), ECANCELED);
    ok(snapshot_load(&snap, &e, take));
    assert_string_equal(e.got[0], "one");
    e.fail_at = 2;
    refused(snapshot_load(&snap, &e, take), ECANCELED);
    snapshot_destroy(&snap);
}

static void test_snapshot_wrong_arguments_are_rejected(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "one", .repeat = 1};
    char path[TEMP_DIR_MAX + 32];
    snapshot_t snap;
    snapshot_t closed = {NULL};
    snprintf(path, sizeof path, "%s/no/such", x->dir.path);
    refused(snapshot_init(NULL, x->path), EINVAL);
    refused(snapshot_init(&snap, NULL), EINVAL);
    refused(snapshot_init(&snap, path), ENOENT);
    refused(snapshot_create(&closed, &e, save), EINVAL);
    refused(snapshot_create(NULL, &e, save), EINVAL);
    open_snap(x, &snap);
    refused(snapshot_create(&snap, &e, NULL), EINVAL);
    refused(snapshot_load(&snap, &e, NULL), EINVAL);
    refused(snapshot_apply_incremental(&snap, &e, NULL), EINVAL);
    refused(snapshot_create_incremental(&snap, &e, 1, 2, NULL), EINVAL);
    refused(snapshot_create_incremental(&snap, &e, 2, 2, save_range), EINVAL);
    refused(snapshot_create_incremental(&snap, &e, 3, 2, save_range), EINVAL);
    snapshot_destroy(&snap);
}

static void test_snapshot_increment_over_the_limit_is_rejected(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "one", .repeat = 1};
    snapshot_t snap;
    open_snap(x, &snap);
    for (uint64_t i = 0; i < 63; i++) {
        ok(snapshot_create_incremental(&snap, &e, i, i + 1, save_range));
    }
    refused(snapshot_create_incremental(&snap, &e, 63, 64, save_range),
            EMSGSIZE);
    ok(snapshot_create(&snap, &e, save));
    ok(snapshot_create_incremental(&snap, &e, 63, 64, save_range));
    snapshot_destroy(&snap);
}

/* Several blocks that do not compress. */
static int save_much(FILE *f)
{
    uint64_t x = 88172645463325252u;
    for (unsigned i = 0; i < 80000; i++) {
        x ^= x << 13;
        x ^= x >> 7;
        x ^= x << 17;
        if (fwrite(&x, sizeof x, 1, f) != 1) {
            return -1;
        }
    }
    return 0;
}

static int save_much_base(void *engine, FILE *f)
{
    (void)engine;
    return save_much(f);
}

static int save_much_range(void *engine, FILE *f, uint64_t from, uint64_t to)
{
    (void)engine;
    (void)from;
    (void)to;
    return save_much(f);
}

/* A flipped bit in any file is found before the callback gets data. */
static void test_snapshot_damaged_file_is_rejected(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "", .repeat = 0};
    snapshot_t snap;
    DIR *dir;
    struct dirent *d;
    unsigned n = 0;
    open_snap(x, &snap);
    ok(snapshot_create(&snap, &e, save_much_base));
    ok(snapshot_create_incremental(&snap, &e, 1, 2, save_much_range));
    dir = opendir(x->path);
    assert_non_null(dir);
    while ((d = readdir(dir)) != NULL) {
        char path[512];
        char byte;
        int fd;
        bool is_base = strncmp(d->d_name, "base-", 5) == 0;
        if (strstr(d->d_name, ".lz4") == NULL) {
            continue;
        }
        snprintf(path, sizeof path, "%.200s/%.100s", x->path, d->d_name);
        fd = open(path, O_RDWR);
        assert_true(fd >= 0);
        assert_int_equal(pread(fd, &byte, 1, 400000), 1);
        byte ^= 1;
        assert_int_equal(pwrite(fd, &byte, 1, 400000), 1);
        e.n_got = 0;
        if (is_base) {
            refused(snapshot_load(&snap, &e, take), EBADMSG);
        } else {
            refused(snapshot_apply_incremental(&snap, &e, take), EBADMSG);
        }
        assert_int_equal(e.n_got, 0);
        byte ^= 1;
        assert_int_equal(pwrite(fd, &byte, 1, 400000), 1);
        close(fd);
        n++;
    }
    closedir(dir);
    assert_int_equal(n, 2);
    ok(snapshot_load(&snap, &e, take));
    ok(snapshot_apply_incremental(&snap, &e, take));
    assert_int_equal(e.got_bytes[0], 640000);
    assert_int_equal(e.got_bytes[1], 640000);
    snapshot_destroy(&snap);
}

static void test_state_opens_log_and_snapshots(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "one", .repeat = 1};
    persist_stats_t stats;
    persist_state_t p;
    refused(persist_init(NULL, x->path, 1), EINVAL);
    refused(persist_init(&p, NULL, 1), EINVAL);
    refused(persist_get_stats(NULL, &stats), EINVAL);
    ok(persist_init(&p, x->path, 1));
    assert_int_equal(p.wal.compact_running, 1);
    for (unsigned i = 0; i < 10; i++) {
        ok(wal_append(&p.wal, WAL_OP_SET, "key", "value"));
    }
    ok(snapshot_create(&p.snap, &e, save));
    ok(persist_get_stats(&p, &stats));
    assert_int_equal(stats.write_ops, 10);
    assert_int_equal(stats.sync_ops, 10);
    assert_int_equal(stats.write.count, 10);
    assert_int_equal(stats.write_bytes, 80);
    assert_int_equal(stats.last_seq, 10);
    assert_int_equal(stats.durable_seq, 10);
    assert_int_equal(stats.pending_entries, 0);
    assert_true(stats.avg_write_latency > 0);
    assert_true(stats.p99_write_latency >= stats.write.p50);
    assert_true(stats.write.max >= stats.write.p999);
    assert_true(stats.write_throughput > 0);
    assert_true(stats.total_log_size >= 10 * 4096);
    assert_true(stats.disk_bytes >= FIXTURE_FILE_SIZE);
    assert_true(stats.batch_entries.mean == 1);
    persist_reset_stats(&p);
    ok(persist_get_stats(&p, &stats));
    assert_int_equal(stats.write_ops, 0);
    assert_int_equal(stats.last_seq, 10);
    persist_destroy(&p);
    ok(persist_init(&p, x->path, 0));
    ok(snapshot_load(&p.snap, &e, take));
    persist_destroy(&p);
    persist_destroy(NULL);
}

static void test_snapshot_without_its_manifest_is_kept(void **state)
{
    struct fixture *x = *state;
    struct engine e = {.text = "hello", .repeat = 1};
    char path[TEMP_DIR_MAX + 64];
    snapshot_t snap;
    glob_t found;
    open_snap(x, &snap);
    ok(snapshot_create(&snap, &e, save));
    snprintf(path, sizeof path, "%s/MANIFEST", x->path);
    assert_int_equal(unlink(path), 0);
    e.text = "other";
    ok(snapshot_create(&snap, &e, save));
    snapshot_destroy(&snap);
    snprintf(path, sizeof path, "%s/damaged/base-*", x->path);
    assert_int_equal(glob(path, 0, NULL, &found), 0);
    globfree(&found);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_snapshot_stream_round_trip_succeeds),
        fixture_test(test_snapshot_empty_stream_round_trip_succeeds),
        fixture_test(test_snapshot_increments_are_applied_in_order),
        fixture_test(test_snapshot_increment_without_base_is_kept),
        fixture_test(test_snapshot_increment_from_elsewhere_is_rejected),
        fixture_test(test_snapshot_gap_applies_nothing),
        fixture_test(test_snapshot_lost_increment_is_reported),
        fixture_test(test_snapshot_failed_apply_is_resumed),
        fixture_test(test_snapshot_new_base_replaces_all),
        fixture_test(test_snapshot_damaged_while_written_changes_nothing),
        fixture_test(test_snapshot_failing_callback_changes_nothing),
        fixture_test(test_snapshot_wrong_arguments_are_rejected),
        fixture_test(test_snapshot_increment_over_the_limit_is_rejected),
        fixture_test(test_snapshot_damaged_file_is_rejected),
        fixture_test(test_state_opens_log_and_snapshots),
        fixture_test(test_snapshot_without_its_manifest_is_kept),
    };
    return cmocka_run_group_tests_name("snapshots", tests, NULL, NULL);
}
