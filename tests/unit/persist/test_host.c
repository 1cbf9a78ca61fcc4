/* What the program around the library may do (persist/README.md). */
#include "tests/unit/persist/wal_fixture.h"

#include <semaphore.h>
#include <sys/resource.h>

#include "persist/internal.h"

enum { VALUE_BYTES = 30000, N_APPENDS = 40 /* several segment files */ };

static int append(wal_t *wal)
{
    static char value[VALUE_BYTES + 1];
    memset(value, 'v', VALUE_BYTES);
    return wal_append(wal, WAL_OP_SET, "key", value);
}

static void expect_ops(struct fixture *x, size_t n)
{
    fixture_reopen(x, 1);
    fixture_recover(x);
    assert_int_equal(x->n_ops, n);
}

static void test_host_renamed_directory_keeps_its_log(void **state)
{
    struct fixture *x = *state;
    char moved[sizeof x->path];
    wal_t first;
    snprintf(moved, sizeof moved, "%s/moved", x->dir.path);
    assert_int_equal(wal_init(&first, x->path, 1), 0);
    assert_int_equal(rename(x->path, moved), 0);
    fixture_open(x, 1);
    for (unsigned i = 0; i < N_APPENDS; i++) {
        assert_int_equal(append(&first), 0);
    }
    wal_destroy(&first);
    expect_ops(x, 0);
    strcpy(x->path, moved);
    expect_ops(x, N_APPENDS);
}

static void test_host_moved_handle_syncs_by_time(void **state)
{
    struct fixture *x = *state;
    wal_t first;
    assert_int_equal(wal_init(&first, x->path, 0), 0);
    x->wal = first;
    memset(&first, 0, sizeof first);
    assert_int_equal(wal_set_option(&x->wal, WAL_OPTION_SYNC_INTERVAL_MS, 1),
                     0);
    assert_int_equal(append(&x->wal), 0);
    for (unsigned i = 0; i < 30000 && wal_durable_seq(&x->wal) == 0; i++) {
        usleep(1000);
    }
    assert_int_equal(wal_durable_seq(&x->wal), 1);
}

static void test_host_without_descriptors_appends_fail_for_a_while(void **state)
{
    struct fixture *x = *state;
    struct rlimit before, low;
    int fds[64];
    unsigned n_fds = 0, n = 1;
    int error;
    fixture_open(x, 1);
    assert_int_equal(append(&x->wal), 0);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    low = (struct rlimit){sizeof fds / sizeof *fds, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &low), 0);
    while ((fds[n_fds] = dup(STDERR_FILENO)) >= 0) {
        n_fds++;
    }
    while (n < 10 * N_APPENDS && append(&x->wal) == 0) {
        n++;
    }
    error = errno;
    while (n_fds > 0) {
        close(fds[--n_fds]);
    }
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    if (error != EMFILE) {
        fail_msg("errno %d after %u appends: %s", error, n, persist_errmsg());
    }
    assert_non_null(strstr(persist_errmsg(), "data: too many open files"));
    for (unsigned i = 0; i < 3000 && append(&x->wal) != 0; i++) {
        usleep(10000);
    }
    expect_ops(x, n + 1);
}

static void test_host_text_for_closed_descriptors_reaches_no_file(void **state)
{
    struct fixture *x = *state;
    int saved[3];
    int n_written = 0, rv;
    for (int fd = 0; fd < 3; fd++) {
        saved[fd] = dup(fd);
    }
    for (int fd = 0; fd < 3; fd++) {
        close(fd);
    }
    rv = wal_init(&x->wal, x->path, 1);
    for (int fd = 0; fd < 3; fd++) {
        n_written += write(fd, "any text", 8) > 0;
    }
    wal_destroy(&x->wal);
    for (int fd = 0; fd < 3; fd++) {
        dup2(saved[fd], fd);
        close(saved[fd]);
    }
    assert_int_equal(rv, 0);
    assert_int_equal(n_written, 0);
}

/* ---- pthread_exit unwinds the stack as an exception does ---- */

static snapshot_t snap;
static unsigned countdown; /* the callback that reaches 0 does not return */

static int step(void)
{
    if (--countdown == 0) {
        pthread_exit(NULL);
    }
    return 0;
}

static int on_apply(void *engine, uint8_t op, const char *key,
                    const char *value)
{
    (void)engine;
    (void)op;
    (void)key;
    (void)value;
    return step();
}

static int on_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    (void)step();
    *keys = malloc(sizeof **keys);
    **keys = strdup("key");
    *count = 1;
    return 0;
}

static int on_value(void *engine, const char *key, char **value)
{
    (void)engine;
    (void)step();
    *value = strdup(key);
    return 0;
}

static int on_stream(void *engine, FILE *stream)
{
    (void)engine;
    (void)stream;
    return step();
}

static int on_range(void *engine, FILE *stream, uint64_t from, uint64_t to)
{
    (void)from;
    (void)to;
    return on_stream(engine, stream);
}

static void *call_all(void *wal)
{
    bool failed = wal_append(wal, WAL_OP_SET, "key", "key") ||
                  wal_compact_logs(wal, NULL, on_keys, on_value) ||
                  append(wal) || wal_recover(wal, wal, on_apply) ||
                  snapshot_create(&snap, NULL, on_stream) ||
                  snapshot_create_incremental(&snap, NULL, 1, 2, on_range) ||
                  snapshot_load(&snap, NULL, on_stream) ||
                  snapshot_apply_incremental(&snap, NULL, on_stream);
    return failed ? NULL : wal;
}

static void test_host_callback_that_unwinds_leaves_no_lock(void **state)
{
    enum { N_CALLBACKS = 8 };
    struct fixture *x = *state;
    fixture_open(x, 0);
    assert_int_equal(snapshot_init(&snap, temp_dir_path(&x->dir, "snap")), 0);
    for (unsigned i = 1; i <= N_CALLBACKS + 1; i++) {
        pthread_t thread;
        void *result;
        countdown = i;
        assert_int_equal(pthread_create(&thread, NULL, call_all, &x->wal), 0);
        assert_int_equal(pthread_join(thread, &result), 0);
        assert_int_equal(result != NULL, i > N_CALLBACKS);
    }
    snapshot_destroy(&snap);
}

/* ---- a job of the log that the disk does not answer ---- */

static void wait_for_disk(void *disk)
{
    sem_wait(disk);
}

static void disk_answered(void *disk)
{
    (void)disk;
}

static void test_host_close_on_a_silent_disk_returns(void **state)
{
    static sem_t disk;
    struct fixture *x = *state;
    struct raftlog_io io;
    struct err_info info;
    wal_t first;
    sem_init(&disk, 0, 0);
    assert_int_equal(wal_init(&first, x->path, 0), 0);
    assert_int_equal(append(&first), 0);
    service_io(first.wal_private, &io);
    pthread_mutex_lock(&first.wal_private->lock);
    io.work(io.ctx, wait_for_disk, disk_answered, &disk);
    pthread_mutex_unlock(&first.wal_private->lock);
    assert_int_equal(wal_private_close_within(first.wal_private, 1, &info),
                     ERR_IO);
    assert_int_equal(wal_init(&x->wal, x->path, 0), -1);
    assert_int_equal(errno, EBUSY);
    sem_post(&disk);
    for (unsigned i = 0; i < 30000 && wal_init(&x->wal, x->path, 0) != 0; i++) {
        usleep(1000);
    }
    expect_ops(x, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_host_renamed_directory_keeps_its_log),
        fixture_test(test_host_moved_handle_syncs_by_time),
        fixture_test(test_host_without_descriptors_appends_fail_for_a_while),
        fixture_test(test_host_text_for_closed_descriptors_reaches_no_file),
        fixture_test(test_host_callback_that_unwinds_leaves_no_lock),
        fixture_test(test_host_close_on_a_silent_disk_returns),
    };
    return cmocka_run_group_tests_name("host", tests, NULL, NULL);
}
