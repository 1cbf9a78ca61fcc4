/* What a client that copies the chain can rely on. */
#include "node/snapshots/backup_log.h"
#include "tests/lib/golden.h"
#include "tests/unit/node/snapshots/fake_node.h"

static struct fake_node n;

static void setup(void)
{
    fake_open(&n, 1, 1024 * 1024);
    fake_set(&n, "k", "1");
    fake_settle(&n);
    assert_int_equal(snapshots_take(n.s), 0);
    fake_settle(&n);
}

static void teardown(void)
{
    fake_close(&n);
    assert_int_equal(block_bytes_in_use(), 0);
}

static void list(struct snapshot_manifest *out)
{
    struct backup_job *job;
    struct bytes data;
    assert_int_equal(snapshots_backup_list(n.s, &job), 0);
    assert_int_equal(snapshots_backup_result(job, &data), ERR_BUSY);
    fake_settle(&n);
    assert_int_equal(snapshots_backup_result(job, &data), 0);
    assert_int_equal(snapshot_manifest_decode(data.data, data.size, out, NULL),
                     0);
    snapshots_backup_free(job);
}

static struct snapshot_range whole(const struct snapshot_file *file)
{
    struct snapshot_range range = {{0}, 0, (uint32_t)file->size};
    memcpy(range.id, file->id, sizeof range.id);
    return range;
}

static int read_file(const struct snapshot_file *file)
{
    struct snapshot_range range = whole(file);
    struct backup_job *job;
    struct bytes data;
    int rv = snapshots_backup_read(n.s, &range, &job);
    if (rv == 0) {
        fake_settle(&n);
        rv = snapshots_backup_result(job, &data);
        assert_true(rv != 0 || data.size == file->size);
        snapshots_backup_free(job);
    }
    return rv;
}

/* Replace the chain, so that its files are deleted. */
static void take_base(void)
{
    store_clear_all(n.view.store);
    fake_set(&n, "k", "2");
    fake_settle(&n);
    assert_int_equal(snapshots_take(n.s), 0);
    fake_settle(&n);
    assert_int_equal(n.s->chain.n_files, 1);
}

static void test_backup_reads_files_that_were_replaced(void **state)
{
    struct snapshot_manifest m;
    (void)state;
    setup();
    list(&m);
    take_base();
    assert_null(snapshot_manifest_find(&n.s->chain, m.files[0].id));
    for (int i = 0; i < 10; i++) { /* as long as it is used */
        assert_int_equal(read_file(&m.files[0]), 0);
        fake_advance(&n, 50 * 1000);
    }
    fake_advance(&n, 20 * 1000);
    assert_int_equal(read_file(&m.files[0]), ERR_NOTFOUND);
    snapshot_manifest_clear(&m);
    teardown();
}

static void test_backup_of_an_unlisted_file_is_refused(void **state)
{
    struct snapshot_manifest m;
    struct snapshot_range range;
    struct backup_job *job;
    (void)state;
    setup();
    assert_int_equal(read_file(&n.s->chain.files[0]), ERR_NOTFOUND);
    list(&m);
    range = whole(&m.files[0]);
    range.offset = 1;
    assert_int_equal(snapshots_backup_read(n.s, &range, &job), ERR_RANGE);
    range.offset = UINT64_MAX;
    assert_int_equal(snapshots_backup_read(n.s, &range, &job), ERR_RANGE);
    snapshot_manifest_clear(&m);
    teardown();
}

static void test_backup_keeps_to_the_rate(void **state)
{
    struct snapshot_manifest m;
    (void)state;
    setup();
    list(&m);
    n.options.snapshot_rate_bytes = m.files[0].size;
    while (read_file(&m.files[0]) == 0) {
    }
    assert_int_equal(read_file(&m.files[0]), ERR_AGAIN);
    fake_advance(&n, 1000);
    assert_int_equal(read_file(&m.files[0]), 0);
    assert_int_equal(read_file(&m.files[0]), ERR_AGAIN);
    snapshot_manifest_clear(&m);
    teardown();
}

static void test_backup_job_outlives_the_node(void **state)
{
    struct backup_job *job;
    struct bytes data;
    (void)state;
    setup();
    assert_int_equal(snapshots_backup_list(n.s, &job), 0);
    fake_stop(&n);
    assert_int_equal(snapshots_backup_result(job, &data), 0);
    snapshots_backup_free(job);
    fake_start(&n);
    assert_int_equal(snapshots_backup_list(n.s, &job), 0);
    snapshots_backup_free(job); /* the client has gone */
    teardown();
}

static void test_backup_on_a_full_disk_keeps_only_present_files(void **state)
{
    struct snapshot_manifest old, present;
    (void)state;
    setup();
    list(&old);
    take_base();
    list(&present);
    n.log->no_space = true;
    backups_tick(n.s);
    n.log->no_space = false;
    assert_int_equal(read_file(&old.files[0]), ERR_NOTFOUND);
    assert_int_equal(read_file(&present.files[0]), 0);
    snapshot_manifest_clear(&old);
    snapshot_manifest_clear(&present);
    teardown();
}

static void test_backup_log_has_only_applied_entries(void **state)
{
    struct backup_log_head head;
    struct checksum128 hash;
    struct raftlog_entry e;
    struct backup_job *job;
    struct byte_reader r;
    struct bytes data;
    (void)state;
    setup();
    fake_set(&n, "k", "22");
    fake_set(&n, "k", "333");
    n.view.applied_index = 2;
    hash = store_hash(n.view.store);
    n.is_applying = true;
    assert_int_equal(snapshots_backup_log(n.s, 2, &job), ERR_AGAIN);
    n.is_applying = false;
    assert_int_equal(snapshots_backup_log(n.s, 2, &job), 0);
    fake_settle(&n);
    assert_int_equal(snapshots_backup_result(job, &data), 0);
    golden_check(__FILE__, "backup_log-v1", data.data, data.size);
    r = byte_reader(data.data, data.size);
    assert_int_equal(backup_log_get_head(&r, &head), 0);
    assert_int_equal(head.index, 2);
    assert_memory_equal(&head.state_hash, &hash, sizeof hash);
    assert_int_equal(backup_log_get_label(&r, &e), 0);
    assert_int_equal(e.size, 2);
    assert_non_null(byte_get(&r, e.size));
    assert_int_equal(byte_left(&r), 0);
    for (size_t size = 0; size < data.size; size++) {
        r = byte_reader(data.data, size);
        assert_true(backup_log_get_head(&r, &head) == ERR_PROTOCOL ||
                    backup_log_get_label(&r, &e) == ERR_PROTOCOL ||
                    e.size > byte_left(&r));
    }
    snapshots_backup_free(job);
    raftlog_release(n.log, 2);
    assert_int_equal(snapshots_backup_log(n.s, 2, &job), ERR_NOTFOUND);
    teardown();
}

enum { LARGE = SNAPSHOTS_BACKUP_READ_MAX + 1000 };

/* Returns the size of the piece, which must consist of `letter`, or an error.
 */
static int read_piece(uint64_t index, uint64_t offset, char letter)
{
    struct backup_log_head head;
    struct raftlog_entry e;
    struct backup_job *job;
    struct bytes data;
    int rv = snapshots_backup_piece(n.s, index, offset, &job);
    if (rv != 0) {
        return rv;
    }
    fake_settle(&n);
    rv = snapshots_backup_result(job, &data);
    if (rv == 0) {
        struct byte_reader r = byte_reader(data.data, data.size);
        assert_int_equal(backup_log_get_head(&r, &head), 0);
        assert_int_equal(backup_log_get_label(&r, &e), 0);
        assert_int_equal(e.size, LARGE);
        assert_int_equal(*r.at, letter);
        rv = (int)byte_left(&r);
    }
    snapshots_backup_free(job);
    return rv;
}

static void test_backup_large_entries_come_in_pieces_and_in_turn(void **state)
{
    enum { PIECE = SNAPSHOTS_BACKUP_READ_MAX };
    static char value[LARGE + 1];
    struct backup_job *job;
    (void)state;
    setup();
    memset(value, 'a', PIECE);
    memset(value + PIECE, 'b', LARGE - PIECE);
    n.options.trailing_entries = 10;
    for (int i = 0; i < 2; i++) {
        fake_set(&n, "k", value);
        fake_settle(&n);
    }
    fake_advance(&n, 1000);
    assert_int_equal(read_piece(2, 0, 'a'), PIECE);
    assert_int_equal(read_piece(3, 0, 'a'), ERR_AGAIN);
    assert_int_equal(read_piece(2, LARGE, 0), ERR_RANGE);
    assert_int_equal(read_piece(2, PIECE, 'b'), LARGE - PIECE);
    assert_int_equal(read_piece(1, 1, 0), ERR_RANGE);
    assert_int_equal(read_piece(3, 0, 'a'), PIECE);
    fake_advance(&n, 11 * 1000); /* its reader has gone */
    assert_int_equal(n.s->backups.large_index, 0);
    assert_int_equal(snapshots_backup_piece(n.s, 2, 0, &job), 0);
    snapshots_backup_free(job);
    teardown();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_backup_reads_files_that_were_replaced),
        cmocka_unit_test(test_backup_of_an_unlisted_file_is_refused),
        cmocka_unit_test(test_backup_keeps_to_the_rate),
        cmocka_unit_test(test_backup_job_outlives_the_node),
        cmocka_unit_test(test_backup_on_a_full_disk_keeps_only_present_files),
        cmocka_unit_test(test_backup_log_has_only_applied_entries),
        cmocka_unit_test(test_backup_large_entries_come_in_pieces_and_in_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
