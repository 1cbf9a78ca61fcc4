/* The persistence library on a disk that becomes full. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "persist/compact.h"
#include "tests/lib/small_disk.h"
#include "tests/lib/temp_dir.h"

enum { KEYS = 50, POLL_US = 200, POLLS_MAX = 200000 };

static int no_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    (void)keys;
    (void)count;
    return -1;
}

static struct small_disk disk;

static void append_big(wal_t *wal, unsigned i, int *rv)
{
    static char value[20001];
    char key[32];
    memset(value, 'v', sizeof value - 1);
    for (size_t k = 0; k < sizeof value - 1; k++) { /* does not compress */
        value[k] = (char)('!' + (i * 31 + k * k * 7 + k) % 90);
    }
    snprintf(value, 12, "%010u", i);
    value[10] = ' ';
    snprintf(key, sizeof key, "key-%u", i % KEYS);
    *rv = wal_append(wal, WAL_OP_SET, key, value);
}

static int on_big(void *engine, uint8_t op, const char *key, const char *value)
{
    unsigned *last = engine;
    assert_int_equal(op, WAL_OP_SET);
    last[strtoul(key + 4, NULL, 10)] = (unsigned)strtoul(value, NULL, 10);
    return 0;
}

static void check_big(wal_t *wal, unsigned n)
{
    unsigned last[KEYS] = {0};
    assert_int_equal(wal_recover(wal, last, on_big), 0);
    for (unsigned k = 0; k < KEYS; k++) {
        unsigned expected = (n - 1) - ((n - 1) - k) % KEYS;
        assert_int_equal(last[k], expected);
    }
}

/* The log fills the disk; then compaction frees space with nothing but its
 * reserve, and appends succeed again. */
static void test_full_disk_compaction_frees_space(void **state)
{
    const char *path = temp_dir_path(&disk.dir, "wal");
    unsigned n = 0;
    unsigned n_more = 0;
    wal_t wal;
    int rv = 0;
    (void)state;
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 1024 * 1024),
                     0);
    assert_int_equal(wal_init(&wal, path, 1), 0);
    wal.wal_private->compaction.limits.pause_ms = 0;
    /* Create the reserve; stop before anything is due. */
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    __atomic_store_n(&wal.compact_running, 0, __ATOMIC_RELAXED);
    while (n < 10000) {
        append_big(&wal, n, &rv);
        if (rv != 0) {
            break;
        }
        n++;
    }
    assert_int_equal(rv, -1);
    assert_int_equal(errno, ENOSPC);
    check_big(&wal, n);
    small_disk_leave(&disk, 0); /* to the last block */
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    /* No limit on the total time: a slow disk is no failure. */
    for (unsigned n_waits = 0; n_waits < POLLS_MAX && n_more < 3 * n;) {
        append_big(&wal, n + n_more, &rv);
        if (rv == 0) {
            n_more++;
            n_waits = 0;
        } else {
            assert_int_equal(errno, ENOSPC);
            n_waits++;
            usleep(POLL_US);
        }
    }
    assert_int_equal(n_more, 3 * n);
    check_big(&wal, n + n_more);
    wal_destroy(&wal);
    assert_int_equal(wal_init(&wal, path, 1), 0);
    check_big(&wal, n + n_more);
    wal_destroy(&wal);
    small_disk_relieve(&disk);
}

static int many_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    *count = 2000;
    *keys = calloc((size_t)*count, sizeof **keys);
    assert_non_null(*keys);
    for (int i = 0; i < *count; i++) {
        char key[32];
        snprintf(key, sizeof key, "key-%05d", i);
        (*keys)[i] = strdup(key);
    }
    return 0;
}

static int large_value(void *engine, const char *key, char **value)
{
    unsigned random = (unsigned)strtoul(key + 4, NULL, 10) + 1;
    (void)engine;
    *value = malloc(20001);
    assert_non_null(*value);
    for (size_t i = 0; i < 20000; i++) {
        random = random * 1103515245 + 12345;
        (*value)[i] = (char)('!' + (random >> 16) % 90);
    }
    (*value)[20000] = '\0';
    return 0;
}

/* Append 20,000 random bytes. */
static int append_random(wal_t *wal, unsigned i)
{
    char key[32];
    char *value;
    int rv;
    snprintf(key, sizeof key, "key-%u", i);
    (void)large_value(NULL, key, &value);
    rv = wal_append(wal, WAL_OP_SET, key, value);
    free(value);
    return rv;
}

/* A segment that cannot be completed would return its space. */
static void await_jobs(wal_t *wal)
{
    struct wal_private *w = wal->wal_private;
    for (unsigned i = 0, n_open = 1; n_open > 0; i++) {
        assert_true(i < POLLS_MAX);
        usleep(POLL_US);
        pthread_mutex_lock(&w->lock);
        n_open = w->service.n_open;
        pthread_mutex_unlock(&w->lock);
    }
}

/* A base that does not fit is abandoned while deletions still have space. */
static void test_full_disk_manual_compaction_fails(void **state)
{
    const char *path = temp_dir_path(&disk.dir, "manual");
    uint64_t left = 0;
    wal_t wal;
    (void)state;
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 1024 * 1024),
                     0);
    assert_int_equal(wal_init(&wal, path, 1), 0);
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(append_random(&wal, i), 0);
    }
    await_jobs(&wal);
    small_disk_leave(&disk, 1024 * 1024);
    assert_int_equal(wal_compact_logs(&wal, NULL, many_keys, large_value), -1);
    assert_int_equal(errno, ENOSPC);
    assert_int_equal(file_free_bytes(disk.dir.path, &left), 0);
    assert_true(left >= 256 * 1024);
    assert_int_equal(wal_append(&wal, WAL_OP_DEL, "key-0", NULL), 0);
    small_disk_relieve(&disk);
    assert_int_equal(append_random(&wal, 100), 0);
    wal_destroy(&wal);
    temp_dir_remove_path(path);
}

static int one_key(void *engine, char ***keys, int *count)
{
    (void)engine;
    *count = 1;
    *keys = calloc(1, sizeof **keys);
    assert_non_null(*keys);
    (*keys)[0] = strdup("key");
    return 0;
}

static int small_value(void *engine, const char *key, char **value)
{
    (void)engine;
    (void)key;
    *value = strdup("value");
    return 0;
}

/* A small base needs little space. */
static void
test_full_disk_manual_compaction_of_small_base_succeeds(void **state)
{
    const char *path = temp_dir_path(&disk.dir, "small");
    wal_t wal;
    (void)state;
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 1024 * 1024),
                     0);
    assert_int_equal(wal_init(&wal, path, 1), 0);
    assert_int_equal(wal_append(&wal, WAL_OP_SET, "key", "value"), 0);
    small_disk_leave(&disk, 400 * 1024);
    assert_int_equal(wal_compact_logs(&wal, NULL, one_key, small_value), 0);
    wal_destroy(&wal);
    small_disk_relieve(&disk);
    temp_dir_remove_path(path);
}

static char *value_of(size_t size)
{
    char *value = malloc(size + 1);
    assert_non_null(value);
    memset(value, 'v', size);
    value[size] = '\0';
    return value;
}

/* The disk has space for a large value or for the next segment, which the log
 * has begun to prepare. */
static void test_full_disk_value_beside_a_new_segment_is_rejected(void **state)
{
    enum { FILE_SIZE = 1 << 20, SMALL = 100 << 10, LARGE = 20900 << 10 };
    const char *path = temp_dir_path(&disk.dir, "large");
    char *small = value_of(SMALL);
    char *large = value_of(LARGE);
    wal_t wal;
    (void)state;
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, FILE_SIZE), 0);
    assert_int_equal(wal_init(&wal, path, 1), 0);
    for (unsigned i = 0; i <= FILE_SIZE / SMALL; i++) {
        assert_int_equal(wal_append(&wal, WAL_OP_SET, "key", small), 0);
    }
    assert_int_equal(wal_append(&wal, WAL_OP_SET, "key", large), -1);
    assert_int_equal(errno, ENOSPC);
    assert_int_equal(wal_append(&wal, WAL_OP_SET, "key", small), 0);
    wal_destroy(&wal);
    temp_dir_remove_path(path);
    free(small);
    free(large);
}

/* ---- the reserve, with segments of the default size ---- */

enum { MIB = 1 << 20, LEAST = 8 * MIB };

static uint64_t reserve_size(void)
{
    struct stat s;
    return stat(temp_dir_path(&disk.dir, "data/reserve"), &s) == 0
               ? (uint64_t)s.st_size
               : 0;
}

static uint64_t disk_bytes(wal_t *wal)
{
    persist_stats_t stats;
    assert_int_equal(wal_get_stats(wal, &stats), 0);
    return stats.disk_bytes;
}

static void open_data(wal_t *wal)
{
    assert_int_equal(wal_init(wal, temp_dir_path(&disk.dir, "data"), 0), 0);
    assert_int_equal(wal_set_option(wal, WAL_OPTION_COMPACT_THRESHOLD, 1000000),
                     0);
}

static int reserve_setup(void **state)
{
    static wal_t wal;
    assert_int_equal(
        wal_set_option(NULL, WAL_OPTION_FILE_SIZE, WAL_MAX_FILE_SIZE), 0);
    open_data(&wal);
    *state = &wal;
    return wal_start_compaction(&wal, NULL, no_keys);
}

static int reserve_teardown(void **state)
{
    wal_destroy(*state);
    small_disk_relieve(&disk);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
    return 0;
}

static void compact_on_full_disk(wal_t *wal)
{
    struct err_info info;
    int rv = ERR_NOSPACE;
    assert_int_equal(wal_force_sync(wal), 0);
    await_jobs(wal);
    small_disk_leave(&disk, 0);
    /* The log can take the space briefly, while it tries to create a file. */
    for (int i = 0; i < 50 && rv == ERR_NOSPACE; i++) {
        usleep(20000);
        rv = compact_now(wal->wal_private, false, &info);
    }
    if (rv != 0) {
        fail_msg("%s", info.message);
    }
    small_disk_relieve(&disk);
}

static void await_reserve(uint64_t min, uint64_t max)
{
    for (int i = 0; reserve_size() < min || reserve_size() > max; i++) {
        assert_true(i < POLLS_MAX / 4);
        usleep(POLL_US);
    }
}

static void test_reserve_of_tiny_entries_suffices(void **state)
{
    assert_int_equal(reserve_size(), LEAST);
    for (int n = 5000; n <= 80000; n *= 2) {
        for (int i = 0; i < n; i++) {
            assert_int_equal(wal_append(*state, WAL_OP_SET, "k", ""), 0);
        }
        await_reserve(LEAST, 16 * MIB);
        compact_on_full_disk(*state);
    }
}

static void test_reserve_grows_and_shrinks_with_the_data(void **state)
{
    wal_t *wal = *state;
    for (unsigned n = 0, end = 20; end <= 320; end *= 4) {
        while (n < end) {
            assert_int_equal(append_random(wal, n++), 0);
        }
        await_reserve(2 * n * 20000, 16 * MIB);
        compact_on_full_disk(wal);
    }
    await_reserve(16 * MIB, 16 * MIB);
    for (unsigned i = 0; i < 320; i++) {
        char key[32];
        snprintf(key, sizeof key, "key-%u", i);
        assert_int_equal(wal_append(wal, WAL_OP_DEL, key, NULL), 0);
    }
    assert_int_equal(wal_append(wal, WAL_OP_SET, "key", "value"), 0);
    assert_int_equal(wal_compact_logs(wal, NULL, one_key, small_value), 0);
    await_reserve(LEAST, LEAST);
    assert_int_equal(append_random(wal, 0), 0);
    compact_on_full_disk(wal);
}

/* The thread of the compaction gets no turn before the disk is full. */
static void test_reserve_grows_during_a_burst(void **state)
{
    wal_t *wal = *state;
    __atomic_store_n(&wal->compact_running, 0, __ATOMIC_RELAXED);
    for (unsigned i = 0; append_random(wal, i % 10) == 0; i++) {
        assert_true(i < 10000);
    }
    assert_int_equal(reserve_size(), 16 * MIB);
    compact_on_full_disk(wal);
}

static void test_reserve_on_a_small_disk_is_omitted(void **state)
{
    wal_t *wal = *state;
    for (unsigned i = 0; i < 200; i++) {
        assert_int_equal(append_random(wal, i), 0);
    }
    assert_int_equal(wal_force_sync(wal), 0);
    await_jobs(wal);
    compact_enter(wal->wal_private);
    (void)compact_space_take(wal->wal_private, 1000 * MIB,
                             &(struct err_info){0, ""});
    small_disk_leave(&disk, 24 * MIB);
    compact_space_keep(wal->wal_private);
    compact_leave(wal->wal_private);
    assert_int_equal(reserve_size(), 0);
    small_disk_relieve(&disk);
    await_reserve(8 * MIB, 16 * MIB);
}

/* Releases before 0.9 reserved 16 MiB for any data. */
static void test_reserve_of_an_older_release_is_counted_and_cut(void **state)
{
    wal_t *wal = *state;
    persist_stats_t stats;
    struct file *f;
    assert_int_equal(wal_append(wal, WAL_OP_SET, "key", "value"), 0);
    assert_int_equal(wal_compact_logs(wal, NULL, one_key, small_value), 0);
    wal_destroy(wal);
    assert_int_equal(
        file_open(temp_dir_path(&disk.dir, "data/reserve"), FILE_WRITE, &f), 0);
    assert_int_equal(file_fill(f, 0, 16 * MIB, 0), 0);
    file_close(f);
    small_disk_leave(&disk, 0);
    open_data(wal);
    wal_reset_stats(wal);
    assert_int_equal(wal_get_stats(wal, &stats), 0);
    assert_true(stats.compressed_log_size > 0);
    assert_true(disk_bytes(wal) > 16 * MIB);
    assert_int_equal(wal_start_compaction(wal, NULL, no_keys), 0);
    assert_int_equal(reserve_size(), LEAST);
    assert_true(disk_bytes(wal) < LEAST + 7 * MIB);
    assert_int_equal(append_random(wal, 0), 0);
    compact_on_full_disk(wal);
}

static void test_reserve_of_an_earlier_process_grows(void **state)
{
    wal_t *wal = *state;
    wal_destroy(wal);
    open_data(wal);
    for (unsigned i = 0; i < 600; i++) {
        assert_int_equal(append_random(wal, i), 0);
    }
    assert_int_equal(wal_force_sync(wal), 0);
    await_jobs(wal);
    assert_true(reserve_size() > LEAST);
}

/* The disk is full before the log grows, so the reserve cannot follow. */
static void test_reserve_smaller_than_the_overwrites_suffices(void **state)
{
    wal_t *wal = *state;
    persist_stats_t stats;
    __atomic_store_n(&wal->compact_running, 0, __ATOMIC_RELAXED);
    compact_enter(wal->wal_private);
    for (unsigned i = 0; i < 600; i++) {
        assert_int_equal(append_random(wal, i % 8), 0);
    }
    assert_int_equal(wal_force_sync(wal), 0);
    await_jobs(wal);
    small_disk_leave(&disk, 0);
    compact_leave(wal->wal_private);
    assert_int_equal(reserve_size(), LEAST);
    compact_on_full_disk(wal);
    assert_int_equal(wal_get_stats(wal, &stats), 0);
    assert_int_equal(stats.compact_seq, 600);
    assert_true(stats.compact_written_bytes < 9 * 20000);
}

static int uniform_value(void *engine, const char *key, char **value)
{
    (void)engine;
    (void)key;
    *value = calloc(1, 5001);
    assert_non_null(*value);
    memset(*value, 'v', 5000);
    return 0;
}

/* The reserve follows the compressed size. */
static void test_reserve_suffices_for_a_base_that_compresses(void **state)
{
    wal_t *wal = *state;
    char key[32], *value;
    (void)uniform_value(NULL, "", &value);
    for (int i = 0; i < 2000; i++) {
        snprintf(key, sizeof key, "key-%05d", i);
        assert_int_equal(wal_append(wal, WAL_OP_SET, key, value), 0);
    }
    assert_int_equal(wal_compact_logs(wal, NULL, many_keys, uniform_value), 0);
    assert_int_equal(wal_append(wal, WAL_OP_SET, key, value), 0);
    free(value);
    await_jobs(wal);
    await_reserve(LEAST, LEAST);
    small_disk_leave(&disk, 0);
    assert_int_equal(wal_compact_logs(wal, NULL, many_keys, uniform_value), 0);
}

/* Overwrite the data on a full disk, until the writes exceed all files. Between
 * two compactions, the log takes whatever it is allowed to.
 */
static void overwrite_on_full_disk(wal_t *wal, unsigned n_keys, size_t size,
                                   bool reopens)
{
    char *value = value_of(size), key[32];
    unsigned random = 1, n_refused = 0;
    struct err_info info;
    __atomic_store_n(&wal->compact_running, 0, __ATOMIC_RELAXED);
    await_jobs(wal);
    small_disk_leave(&disk, 0);
    compact_enter(wal->wal_private);
    assert_int_equal(compact_space_take(wal->wal_private, LEAST / 2, &info), 0);
    compact_leave(wal->wal_private);
    for (unsigned i = 0; i < 16 * MIB / size; i++) {
        snprintf(key, sizeof key, "key-%u", i % n_keys);
        for (size_t k = 0; k < size; k++) {
            random = random * 1103515245 + 12345;
            value[k] = (char)('!' + (random >> 16) % 90);
        }
        for (int n = 0; wal_append(wal, WAL_OP_SET, key, value) != 0; n++) {
            assert_int_equal(errno, ENOSPC);
            assert_true(n < 1000);
            n_refused++;
            if (reopens && n == 0) {
                wal_destroy(wal);
                open_data(wal);
                continue;
            }
            (void)compact_now(wal->wal_private, false, &info);
            usleep(10000);
        }
    }
    free(value);
    assert_true(n_refused > 0);
    assert_int_equal(reserve_size(), 0);
    small_disk_relieve(&disk);
    assert_int_equal(wal_start_compaction(wal, NULL, no_keys), 0);
    await_reserve(LEAST, 16 * MIB);
}

static void test_reserve_is_not_taken_by_the_log(void **state)
{
    overwrite_on_full_disk(*state, 100, 20000, false);
}

static void test_reserve_is_not_taken_by_a_later_process(void **state)
{
    overwrite_on_full_disk(*state, 100, 20000, true);
}

static void test_reserve_is_not_taken_by_large_values(void **state)
{
    overwrite_on_full_disk(*state, 1, MIB + 1000, false);
}

/* ---- small volumes and quotas ---- */

static bool hides_limit;

int __real_file_free_bytes(const char *path, uint64_t *out);
int __wrap_file_free_bytes(const char *path, uint64_t *out);

/* With hides_limit, the size of the disk acts as a quota. */
int __wrap_file_free_bytes(const char *path, uint64_t *out)
{
    int rv = __real_file_free_bytes(path, out);
    if (rv == 0 && __atomic_load_n(&hides_limit, __ATOMIC_RELAXED)) {
        *out += UINT64_C(1) << 40;
    }
    return rv;
}

/* 0.5 MB of data. Each life writes more than the volume holds. */
static void overwrite_on_volume(unsigned mib, bool is_quota)
{
    enum { DATA_KEYS = 25 };
    persist_stats_t stats;
    wal_t wal;
    __atomic_store_n(&hides_limit, false, __ATOMIC_RELAXED);
    small_disk_leave(&disk, (uint64_t)mib * MIB);
    __atomic_store_n(&hides_limit, is_quota, __ATOMIC_RELAXED);
    for (unsigned life = 0; life < 2; life++) {
        open_data(&wal);
        /* Otherwise the log could take a third file before the next call. */
        assert_true(is_quota || mib > 64 ||
                    compact_space_is_in_use(wal.wal_private));
        assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
        for (unsigned i = 0; i < 60 * mib; i++) {
            for (int n = 0; append_random(&wal, i % DATA_KEYS) != 0; n++) {
                if (errno != ENOSPC || !is_quota || n == 1000) {
                    fail_msg("%u MiB: %s", mib, persist_errmsg());
                }
                usleep(10000);
            }
        }
        assert_int_equal(wal_get_stats(&wal, &stats), 0);
        assert_int_equal(stats.last_seq, (life + 1) * 60 * mib);
        assert_true(is_quota || mib < 11 || !stats.no_space);
        wal_destroy(&wal);
    }
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
}

static int volume_teardown(void **state)
{
    (void)state;
    __atomic_store_n(&hides_limit, false, __ATOMIC_RELAXED);
    small_disk_relieve(&disk);
    return 0;
}

static const unsigned volumes_mib[] = {70, 60, 32, 13, 11, 6, 5, 4};

static void test_small_volume_accepts_every_append(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof volumes_mib / sizeof *volumes_mib; i++) {
        overwrite_on_volume(volumes_mib[i], false);
    }
}

/* The data are 40% of the volume and do not compress, so their base needs
 * more than the reserve. An append may have to wait for a slow merge. */
static void test_volume_keeps_the_space_for_a_base(void **state)
{
    enum { VALUE = 8000, N_KEYS = 51 * MIB / VALUE, REFUSALS_MAX = 1000 };
    char *value = value_of(VALUE), key[32];
    unsigned random = 1;
    wal_t wal;
    (void)state;
    assert_int_equal(
        wal_set_option(NULL, WAL_OPTION_FILE_SIZE, WAL_MAX_FILE_SIZE), 0);
    assert_int_equal(wal_init(&wal, temp_dir_path(&disk.dir, "data"), 0), 0);
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    for (unsigned i = 0; i < 3 * N_KEYS; i++) {
        for (size_t k = 0; k < VALUE; k++) {
            random = random * 1103515245 + 12345;
            value[k] = (char)('0' + (random >> 26));
        }
        snprintf(key, sizeof key, "key-%u", i % N_KEYS);
        for (int n = 0; wal_append(&wal, WAL_OP_SET, key, value) != 0; n++) {
            assert_int_equal(errno, ENOSPC);
            assert_true(n < REFUSALS_MAX);
            usleep(10000);
        }
    }
    free(value);
    assert_int_equal(wal_destroy(&wal), 0);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
}

/* Without the thread, only a call of the program makes space. */
static int append_or_compact(wal_t *wal, const wal_op_t *ops, size_t n)
{
    for (unsigned i = 0; wal_append_batch(wal, ops, n) != 0; i++) {
        assert_int_equal(errno, ENOSPC);
        if (i == (wal->compact_running ? 20 : 2)) {
            return -1;
        }
        if (!wal->compact_running) {
            assert_int_equal(wal_compact_logs(wal, NULL, no_keys, small_value),
                             -1);
            assert_int_equal(errno, ECANCELED); /* only the comparison */
        }
    }
    return 0;
}

/* Set the keys from `first` on to random bytes, or delete them if size is 0. */
static int change_jobs(wal_t *wal, unsigned first, unsigned n, size_t size)
{
    enum { OPS_MAX = 100, VALUE_MAX = 4000 };
    static uint8_t values[OPS_MAX][VALUE_MAX];
    static unsigned random = 1;
    unsigned keys[OPS_MAX];
    wal_op_t ops[OPS_MAX];
    for (unsigned i = 0; i < n; i++) {
        for (size_t k = 0; k < size; k++) {
            random = random * 1103515245 + 12345;
            values[i][k] = (uint8_t)(random >> 24);
        }
        keys[i] = (first + i) * 2654435761U;
        ops[i] = (wal_op_t){size > 0 ? WAL_OP_SET : WAL_OP_DEL, &keys[i],
                            sizeof *keys, values[i], size};
    }
    return append_or_compact(wal, ops, n);
}

/* The tombstone of a tiny value is nearly as large as its record. */
static void test_small_volume_that_is_full_can_be_emptied(void **state)
{
    persist_stats_t stats;
    wal_t wal;
    (void)state;
    for (unsigned k = 0; k < 4; k++) {
        size_t size = k % 2 ? 4 : 4000;
        unsigned batch = k % 2 ? 100 : 1, n = 0;
        small_disk_leave(&disk, 8 * MIB);
        open_data(&wal);
        assert_false(k < 2 && wal_start_compaction(&wal, NULL, no_keys));
        while (change_jobs(&wal, n, batch, size) == 0) {
            n += batch;
        }
        assert_int_equal(wal_get_stats(&wal, &stats), 0);
        assert_true(stats.no_space);
        assert_in_range(stats.compressed_log_size, 2 * MIB, 3 * MIB);
        for (unsigned i = 0; i < n; i += batch) {
            assert_int_equal(change_jobs(&wal, i, batch, 0), 0);
        }
        for (unsigned i = 0; i < n / 2; i += batch) {
            assert_int_equal(change_jobs(&wal, i, batch, size), 0);
        }
        assert_int_equal(wal_destroy(&wal), 0);
        temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
    }
}

/* Each batch stores one message under keys that are far apart. So the log
 * compresses well, and a delta does not. */
static void test_small_volume_with_compression_can_be_emptied(void **state)
{
    enum { N_COPIES = 50, N_BATCHES_MAX = 2000 };
    static uint8_t message[4000];
    uint8_t keys[N_COPIES][3];
    wal_op_t ops[N_COPIES];
    unsigned n = 0, random = 1;
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 16 * MIB);
    open_data(&wal);
    assert_int_equal(wal_set_option(&wal, WAL_OPTION_COMPRESSION, 1), 0);
    for (bool deletes = false; !deletes || n > 0;) {
        unsigned batch = deletes ? --n : n;
        assert_true(n < N_BATCHES_MAX);
        for (size_t k = 0; k < sizeof message; k++) {
            random = random * 1103515245 + 12345;
            message[k] = (uint8_t)(random >> 24);
        }
        for (unsigned i = 0; i < N_COPIES; i++) {
            keys[i][0] = (uint8_t)i;
            keys[i][1] = (uint8_t)(batch >> 8);
            keys[i][2] = (uint8_t)batch;
            ops[i] =
                (wal_op_t){deletes ? WAL_OP_DEL : WAL_OP_SET, keys[i],
                           sizeof *keys, message, deletes ? 0 : sizeof message};
        }
        if (deletes) {
            assert_int_equal(append_or_compact(&wal, ops, N_COPIES), 0);
        } else if (wal_append_batch(&wal, ops, N_COPIES) == 0) {
            n++;
        } else {
            assert_int_equal(errno, ENOSPC);
            assert_true(n > 20);
            deletes = true;
        }
    }
    for (unsigned i = 0; i < 1000; i += 100) {
        assert_int_equal(change_jobs(&wal, i, 100, sizeof message), 0);
    }
    assert_int_equal(wal_destroy(&wal), 0);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
}

/* A worker moves a job to another key. */
static void test_small_volume_that_is_full_accepts_a_move(void **state)
{
    static const char job[30000];
    const wal_op_t move[] = {{WAL_OP_DEL, "key-0", 5, NULL, 0},
                             {WAL_OP_SET, "running", 7, job, sizeof job}};
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 16 * MIB);
    open_data(&wal);
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    for (unsigned i = 0; append_random(&wal, i) == 0; i++) {
        assert_true(i < 400);
    }
    assert_int_equal(append_or_compact(&wal, move + 1, 1), -1);
    assert_int_equal(append_or_compact(&wal, move, 2), 0);
    wal_destroy(&wal);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
}

static void test_small_volume_without_compaction_is_filled(void **state)
{
    wal_t wal;
    (void)state;
    for (int reopens = 0; reopens < 2; reopens++) {
        small_disk_leave(&disk, 16 * MIB);
        open_data(&wal);
        assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
        __atomic_store_n(&wal.compact_running, 0, __ATOMIC_RELAXED);
        if (reopens) {
            wal_destroy(&wal);
            open_data(&wal);
        }
        for (unsigned i = 0; i < 300; i++) { /* 6 MB, and as much for a base */
            assert_int_equal(append_random(&wal, i), 0);
        }
        wal_destroy(&wal);
        temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
    }
}

static uint64_t first_seq(wal_t *wal)
{
    struct wal_private *w = wal->wal_private;
    uint64_t first;
    pthread_mutex_lock(&w->lock);
    first = raftlog_first_index(w->log);
    pthread_mutex_unlock(&w->lock);
    return first;
}

static void test_small_volume_retains_files_until_it_is_full(void **state)
{
    static const enum wal_option options[] = {WAL_OPTION_RETAIN_BYTES,
                                              WAL_OPTION_RETAIN_SECONDS};
    struct err_info info;
    wal_t wal;
    (void)state;
    for (size_t k = 0; k < sizeof options / sizeof *options; k++) {
        small_disk_leave(&disk, 16 * MIB);
        open_data(&wal);
        assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
        assert_int_equal(wal_set_option(&wal, options[k], 100 * MIB), 0);
        for (unsigned i = 0; i < 300; i++) { /* 6 MB */
            assert_int_equal(append_random(&wal, i % 25), 0);
        }
        assert_int_equal(compact_now(wal.wal_private, false, &info), 0);
        assert_int_equal(first_seq(&wal), 1);
        for (unsigned i = 0; i < 1500; i++) { /* the data grow to 3 MB */
            assert_int_equal(append_random(&wal, i % 150), 0);
        }
        wal_destroy(&wal);
        temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
    }
}

/* As another thread would. It takes all that it can get. */
static int append_until_full(void *wal, uint8_t op, const char *key,
                             const char *value)
{
    (void)op;
    (void)key;
    (void)value;
    for (unsigned i = 0; append_random(wal, i % 25) == 0; i++) {
        assert_true(i < 1000);
    }
    assert_int_equal(errno, ENOSPC);
    return 0;
}

static void test_small_volume_accepts_appends_during_a_call(void **state)
{
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 16 * MIB);
    open_data(&wal);
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    assert_int_equal(append_random(&wal, 0), 0);
    assert_int_equal(wal_recover(&wal, &wal, append_until_full), 0);
    assert_true(wal_last_seq(&wal) > 500); /* 10 MB */
    for (unsigned i = 0; i < 1000; i++) {
        assert_int_equal(append_random(&wal, i % 25), 0);
    }
    wal_destroy(&wal);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
}

/* Keep compaction.lock until an append waits for it, or has returned. */
struct holder {
    struct wal_private *w;
    bool has_lock, is_done; /* atomic */
};

static void *hold_lock(void *arg)
{
    struct holder *h = arg;
    struct compaction *c = &h->w->compaction;
    pthread_mutex_lock(&c->lock);
    __atomic_store_n(&h->has_lock, true, __ATOMIC_RELAXED);
    for (unsigned n_urgent = 0;
         !__atomic_load_n(&h->is_done, __ATOMIC_RELAXED) && n_urgent == 0;) {
        usleep(POLL_US);
        pthread_mutex_lock(&h->w->lock);
        n_urgent = c->n_urgent;
        pthread_mutex_unlock(&h->w->lock);
    }
    pthread_mutex_unlock(&c->lock);
    return NULL;
}

/* The library's threads take the lock to check the disk. */
static void test_small_volume_append_after_a_call_waits_for_space(void **state)
{
    struct holder h = {NULL, false, false};
    pthread_t thread;
    wal_t wal;
    int rv;
    (void)state;
    small_disk_leave(&disk, 16 * MIB);
    open_data(&wal);
    h.w = wal.wal_private;
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    assert_int_equal(append_random(&wal, 0), 0);
    assert_int_equal(wal_recover(&wal, &wal, append_until_full), 0);
    assert_int_equal(pthread_create(&thread, NULL, hold_lock, &h), 0);
    while (!__atomic_load_n(&h.has_lock, __ATOMIC_RELAXED)) {
        usleep(POLL_US);
    }
    rv = append_random(&wal, 0);
    __atomic_store_n(&h.is_done, true, __ATOMIC_RELAXED);
    pthread_join(thread, NULL);
    wal_destroy(&wal);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
    assert_int_equal(rv, 0);
}

static void test_hidden_quota_does_not_stop_appends(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof volumes_mib / sizeof *volumes_mib; i++) {
        overwrite_on_volume(volumes_mib[i], true);
    }
}

static void test_hidden_quota_that_is_raised_gets_a_reserve(void **state)
{
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 6 * MIB);
    __atomic_store_n(&hides_limit, true, __ATOMIC_RELAXED);
    open_data(&wal);
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    assert_int_equal(reserve_size(), 0);
    small_disk_relieve(&disk);
    await_reserve(LEAST, LEAST);
    wal_destroy(&wal);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
}

/* ---- large values and batches ---- */

/* Set one of two keys to random bytes, alone or as a batch of two halves. */
static int append_large(wal_t *wal, unsigned i, size_t size, bool is_batch)
{
    static char value[3 * MIB + 1];
    const char *key = i % 2 ? "odd" : "even";
    const char *start = value + 3 * MIB - size;
    wal_op_t ops[] = {{WAL_OP_SET, key, strlen(key), start, size / 2},
                      {WAL_OP_SET, "rest", 4, start + size / 2, size / 2}};
    for (unsigned k = value[0] ? 3 * MIB : 0, random = 1; k < 3 * MIB; k++) {
        random = random * 1103515245 + 12345;
        value[k] = (char)('!' + (random >> 16) % 90);
    }
    return is_batch ? wal_append_batch(wal, ops, 2)
                    : wal_append(wal, WAL_OP_SET, key, start);
}

/* Free space alone does not show whether the file of the entry can be created:
 * a segment may be larger than the entry, and a quota is hidden. */
static void test_full_disk_append_of_any_size_is_only_refused(void **state)
{
    static const size_t sizes[] = {20000, 700000, 3 * MIB};
    wal_t wal;
    (void)state;
    for (unsigned k = 0; k < 12; k++) {
        size_t size = sizes[k % 3];
        bool is_batch = k / 3 % 2;
        unsigned n = 0;
        open_data(&wal);
        while (n < 8) {
            assert_int_equal(append_large(&wal, n++, size, is_batch), 0);
        }
        assert_int_equal(wal_force_sync(&wal), 0);
        await_jobs(&wal);
        small_disk_leave(&disk, 2 * MIB);
        __atomic_store_n(&hides_limit, k >= 6, __ATOMIC_RELAXED);
        while (append_large(&wal, n, size, is_batch) == 0) {
            assert_true(n++ < 10000);
        }
        assert_int_equal(errno, ENOSPC);
        assert_int_equal(wal_force_sync(&wal), 0);
        await_jobs(&wal);
        (void)volume_teardown(NULL);
        assert_int_equal(append_large(&wal, n++, size, is_batch), 0);
        assert_int_equal(wal_destroy(&wal), 0);
        open_data(&wal);
        assert_int_equal(wal_last_seq(&wal), n);
        wal_destroy(&wal);
        temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
    }
}

static void test_full_disk_overrides_retention_of_large_values(void **state)
{
    wal_t wal;
    (void)state;
    for (unsigned mib = 60; mib <= 100; mib += 40) { /* with a reserve too */
        small_disk_leave(&disk, (uint64_t)mib * MIB);
        open_data(&wal);
        assert_int_equal(wal_set_option(&wal, WAL_OPTION_RETAIN_SECONDS, 3600),
                         0);
        assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
        for (unsigned i = 0; i < mib / 2; i++) {
            for (int n = 0; append_large(&wal, i, 3 * MIB, false) != 0; n++) {
                assert_int_equal(errno, ENOSPC);
                assert_true(n < 100);
                usleep(10000);
            }
        }
        assert_true(first_seq(&wal) > 1);
        assert_int_equal(wal_destroy(&wal), 0);
        temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
        small_disk_relieve(&disk);
    }
}

#define volume_test(f) cmocka_unit_test_teardown(f, volume_teardown)
#define reserve_test(f)                                                        \
    cmocka_unit_test_setup_teardown(f, reserve_setup, reserve_teardown)

/* Argument: a pattern for the names of the cases to run. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_full_disk_manual_compaction_fails),
        cmocka_unit_test(
            test_full_disk_manual_compaction_of_small_base_succeeds),
        cmocka_unit_test(test_full_disk_value_beside_a_new_segment_is_rejected),
        cmocka_unit_test(test_full_disk_compaction_frees_space),
    };
    const struct CMUnitTest reserve_tests[] = {
        reserve_test(test_reserve_of_tiny_entries_suffices),
        reserve_test(test_reserve_grows_and_shrinks_with_the_data),
        reserve_test(test_reserve_grows_during_a_burst),
        reserve_test(test_reserve_on_a_small_disk_is_omitted),
        reserve_test(test_reserve_of_an_older_release_is_counted_and_cut),
        reserve_test(test_reserve_of_an_earlier_process_grows),
        reserve_test(test_reserve_smaller_than_the_overwrites_suffices),
        reserve_test(test_reserve_suffices_for_a_base_that_compresses),
        reserve_test(test_reserve_is_not_taken_by_the_log),
        reserve_test(test_reserve_is_not_taken_by_a_later_process),
        reserve_test(test_reserve_is_not_taken_by_large_values),
        volume_test(test_small_volume_accepts_every_append),
        volume_test(test_volume_keeps_the_space_for_a_base),
        volume_test(test_small_volume_that_is_full_can_be_emptied),
        volume_test(test_small_volume_with_compression_can_be_emptied),
        volume_test(test_small_volume_that_is_full_accepts_a_move),
        volume_test(test_small_volume_without_compaction_is_filled),
        volume_test(test_small_volume_retains_files_until_it_is_full),
        volume_test(test_small_volume_accepts_appends_during_a_call),
        volume_test(test_small_volume_append_after_a_call_waits_for_space),
        volume_test(test_hidden_quota_does_not_stop_appends),
        volume_test(test_hidden_quota_that_is_raised_gets_a_reserve),
        volume_test(test_full_disk_append_of_any_size_is_only_refused),
        volume_test(test_full_disk_overrides_retention_of_large_values),
    };
    int rv;
    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    small_disk_open(&disk, 24);
    rv = cmocka_run_group_tests_name("persist_full_disk", tests, NULL, NULL);
    small_disk_close(&disk);
    small_disk_open(&disk, 128);
    rv += cmocka_run_group_tests_name("reserve", reserve_tests, NULL, NULL);
    small_disk_close(&disk);
    return rv;
}
