/* The library on small volumes, which it fills itself. */
#include "tests/crash/full_disk.h"

#include <sys/mount.h>

#include "persist/visit.h"

static void test_small_volume_accepts_every_append(void **state)
{
    (void)state;
    overwrite_on_volumes(false);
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
        compact_enter(wal.wal_private);
        uint64_t plain = compact_plain_bytes(&wal.wal_private->compaction, 0);
        compact_leave(wal.wal_private);
        assert_in_range(plain, 2 * MIB, 3 * MIB);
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

static persist_stats_t stats_of(wal_t *wal)
{
    persist_stats_t stats;
    assert_int_equal(wal_get_stats(wal, &stats), 0);
    return stats;
}

static void remove_data(wal_t *wal)
{
    assert_int_equal(wal_destroy(wal), 0);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
}

/* Delete n keys of change_jobs, and set another key in the same batch. */
static int finish_jobs(wal_t *wal, unsigned first, unsigned n, uint64_t key,
                       size_t size)
{
    enum { JOBS_MAX = 30 };
    static char value[2000];
    static unsigned random = 1;
    unsigned old[JOBS_MAX];
    wal_op_t ops[JOBS_MAX + 1];
    for (size_t k = 0; k < size; k++) {
        random = random * 1103515245 + 12345;
        value[k] = (char)(random >> 24);
    }
    for (unsigned i = 0; i < n; i++) {
        old[i] = (first + i) * 2654435761U;
        ops[i] = (wal_op_t){WAL_OP_DEL, &old[i], sizeof *old, NULL, 0};
    }
    ops[n] = (wal_op_t){WAL_OP_SET, &key, sizeof key, value, size};
    return append_or_compact(wal, ops, n + 1);
}

static void test_shared_volume_accepts_batches_that_shrink(void **state)
{
    enum { N_JOBS = 3000 };
    unsigned n = 0;
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 48 * MIB); /* too little for a reserve */
    open_data(&wal);
    for (unsigned i = 0; i < N_JOBS; i += 100) {
        assert_int_equal(change_jobs(&wal, i, 100, 4000), 0);
    }
    assert_int_equal(wal_compact_logs(&wal, NULL, no_keys, small_value), -1);
    small_disk_leave(&disk, 5 * MIB);
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    /* These only seem to shrink the data: the deleted key does not exist. */
    for (; finish_jobs(&wal, N_JOBS, 1, n + 1, 2000) == 0; n++) {
        assert_true(n < N_JOBS / 4);
    }
    for (uint64_t key = 1; key <= n; key++) {
        wal_op_t op = {WAL_OP_DEL, &key, sizeof key, NULL, 0};
        assert_int_equal(append_or_compact(&wal, &op, 1), 0);
    }
    assert_int_equal(append_random(&wal, 0), -1);
    for (unsigned i = 0; i < N_JOBS; i++) {
        assert_int_equal(finish_jobs(&wal, i, 1, 0, 8), 0);
    }
    assert_int_equal(change_jobs(&wal, 0, 100, 4000), 0);
    remove_data(&wal);
}

/* The batches delete missing keys, and the program skips those that fail. */
static void test_small_volume_survives_batches_that_grow(void **state)
{
    enum { PER_OPEN = 20, OPENS_MAX = 200 };
    unsigned n_jobs = 0, n = 0, n_passed = 1;
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 8 * MIB);
    open_data(&wal);
    while (change_jobs(&wal, n_jobs, 10, 4000) == 0) {
        n_jobs += 10;
    }
    for (unsigned n_opens = 0; n_passed > 0; n_opens++) {
        assert_true(n_opens < OPENS_MAX);
        assert_int_equal(wal_destroy(&wal), 0);
        open_data(&wal);
        n_passed = 0;
        for (unsigned i = 0; i < PER_OPEN && i < n_passed + 5; i++, n++) {
            n_passed += finish_jobs(&wal, n_jobs + n, 30, n, 1500) == 0;
        }
    }
    for (unsigned i = 0; i < n_jobs; i += 10) {
        assert_int_equal(change_jobs(&wal, i, 10, 0), 0);
    }
    assert_int_equal(change_jobs(&wal, 0, 100, 4000), 0);
    remove_data(&wal);
}

/* Most keys are much smaller than the result of a job. */
static void test_shared_volume_accepts_results_of_large_jobs(void **state)
{
    enum { N_SMALL = 30000, N_JOBS = 60, JOB = 100000 };
    char *job = value_of(JOB);
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 48 * MIB);
    open_data(&wal);
    for (unsigned i = 0; i < N_SMALL; i += 100) {
        assert_int_equal(change_jobs(&wal, N_JOBS + i, 100, 20), 0);
    }
    for (unsigned i = 0, random = 1; i < N_JOBS; i++) {
        unsigned key = i * 2654435761U;
        for (size_t k = 0; k < JOB; k++) {
            random = random * 1103515245 + 12345;
            job[k] = (char)(random >> 24);
        }
        wal_op_t op = {WAL_OP_SET, &key, sizeof key, job, JOB};
        assert_int_equal(wal_append_batch(&wal, &op, 1), 0);
    }
    free(job);
    assert_int_equal(wal_compact_logs(&wal, NULL, no_keys, small_value), -1);
    assert_int_equal(wal_destroy(&wal), 0);
    small_disk_leave(&disk, 2 * MIB);
    open_data(&wal);
    for (unsigned i = 0; i < N_JOBS; i++) {
        assert_int_equal(finish_jobs(&wal, i, 1, i, 1000), 0);
    }
    remove_data(&wal);
}

static void test_small_volume_advice_of_a_refusal_succeeds(void **state)
{
    enum { VALUE = 100 };
    unsigned n = 0, lacking = 0;
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 8 * MIB);
    open_data(&wal);
    while (change_jobs(&wal, n, 100, VALUE) == 0) {
        n += 100;
    }
    assert_int_equal(sscanf(strchr(persist_errmsg(), ';'), "; %u", &lacking),
                     1);
    assert_non_null(strstr(persist_errmsg(), "then call wal_compact_logs"));
    for (unsigned i = 0; i * VALUE < lacking; i++) {
        assert_int_equal(change_jobs(&wal, i, 1, 0), 0);
    }
    assert_int_equal(change_jobs(&wal, n, 100, VALUE), 0);
    remove_data(&wal);
}

static void test_small_volume_cache_rewrites_no_base_for_one_key(void **state)
{
    enum { N_APPENDS = 200, VALUE = 1000 };
    unsigned first = 0, next = 0, n_refused = 0;
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 16 * MIB);
    open_data(&wal);
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    for (; change_jobs(&wal, next, 1, VALUE) == 0; next++) {
        assert_true(next < 8000);
    }
    assert_non_null(strstr(persist_errmsg(), " bytes are lacking"));
    persist_stats_t full = stats_of(&wal);
    for (unsigned end = next + N_APPENDS; next < end; next++) {
        for (; change_jobs(&wal, next, 1, VALUE) != 0; n_refused++) {
            assert_int_equal(change_jobs(&wal, first++, 1, 0), 0);
            assert_true(first < next / 2);
        }
    }
    assert_true(n_refused > 0);
    assert_in_range(stats_of(&wal).compact_written_bytes -
                        full.compact_written_bytes,
                    0, 5 * full.compressed_log_size);
    remove_data(&wal);
}

/* Each delta has the copies of one message, and a merge separates them. */
static void test_small_volume_with_inboxes_can_be_emptied(void **state)
{
    enum { N_USERS = 100, SIZE = 4000, VOLUME = 16 * MIB };
    struct err_info info;
    unsigned n = 0;
    char key[32], *message;
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, VOLUME);
    open_data(&wal);
    for (int rv = 0; rv == 0; n += rv == 0) {
        assert_true(n * SIZE < VOLUME / 2);
        snprintf(key, sizeof key, "key-%u", n / N_USERS);
        (void)large_value(NULL, key, &message);
        message[SIZE] = '\0';
        snprintf(key, sizeof key, "%u:%u", n % N_USERS, n / N_USERS);
        rv = wal_append(&wal, WAL_OP_SET, key, message);
        free(message);
        if (n % N_USERS == N_USERS - 1) {
            assert_int_equal(compact_now(wal.wal_private, false, &info), 0);
        }
    }
    assert_true(n * SIZE > VOLUME / 3);
    for (unsigned i = 0; i < n; i++) {
        snprintf(key, sizeof key, "%u:%u", i % N_USERS, i / N_USERS);
        wal_op_t op = {WAL_OP_DEL, key, strlen(key), NULL, 0};
        assert_int_equal(append_or_compact(&wal, &op, 1), 0);
    }
    assert_int_equal(change_jobs(&wal, 0, 100, SIZE), 0);
    remove_data(&wal);
}

static void test_volume_whose_free_space_lags_accepts_overwrites(void **state)
{
    enum { N_JOBS = 1500 }; /* the most that the manual allows */
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 18 * MIB);
    open_data(&wal);
    (void)lag_free_space(true);
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    for (unsigned i = 0; i < 5 * N_JOBS; i += 10) {
        assert_int_equal(change_jobs(&wal, i % N_JOBS, 10, 4000), 0);
    }
    remove_data(&wal);
    assert_true(lag_free_space(false) > 0);
}

/* New segments still show as free space. */
static void test_volume_whose_free_space_lags_is_not_overfilled(void **state)
{
    unsigned n = 0;
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 18 * MIB);
    open_data(&wal);
    (void)lag_free_space(true);
    while (change_jobs(&wal, n, 10, 4000) == 0) {
        n += 10;
    }
    assert_in_range(n * 4000, 6 * MIB, 17 * MIB / 2);
    remove_data(&wal);
}

static void test_volume_with_a_mount_point_is_rejected(void **state)
{
    static const char *const names[] = {"data/log", "data/snapshots"};
    char path[FILE_PATH_MAX];
    wal_t wal;
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        open_data(&wal);
        assert_int_equal(wal_destroy(&wal), 0);
        snprintf(path, sizeof path, "%s", temp_dir_path(&disk.dir, names[i]));
        assert_int_equal(mount(path, path, NULL, MS_BIND, NULL), 0);
        int rv = wal_init(&wal, temp_dir_path(&disk.dir, "data"), 0);
        int error = errno;
        assert_int_equal(umount2(path, MNT_DETACH), 0);
        assert_true(rv == -1 && error == EINVAL);
        assert_non_null(strstr(persist_errmsg(), "/data must be on one file"));
    }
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
    unsigned n_holds;
};

static void await_append(struct holder *h)
{
    __atomic_store_n(&h->has_lock, true, __ATOMIC_RELAXED);
    for (unsigned n_urgent = 0;
         !__atomic_load_n(&h->is_done, __ATOMIC_RELAXED) && n_urgent == 0;) {
        usleep(POLL_US);
        pthread_mutex_lock(&h->w->lock);
        n_urgent = h->w->compaction.n_urgent;
        pthread_mutex_unlock(&h->w->lock);
    }
}

static void *hold_lock(void *arg)
{
    struct holder *h = arg;
    pthread_mutex_lock(&h->w->compaction.lock);
    await_append(h);
    pthread_mutex_unlock(&h->w->compaction.lock);
    return NULL;
}

/* The library's threads take the lock to check the disk. */
static void test_small_volume_append_after_a_call_waits_for_space(void **state)
{
    struct holder h = {0};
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

/* Act as one wal_backup after another, each until an append waits. */
static void *back_up(void *arg)
{
    enum { FIRST_S = 6 }; /* longer than an append waits for a compaction */
    struct holder *h = arg;
    while (!__atomic_load_n(&h->is_done, __ATOMIC_RELAXED)) {
        visit_enter(h->w);
        await_append(h);
        if (h->n_holds++ == 0) {
            sleep(FIRST_S);
        }
        visit_leave(h->w);
    }
    return NULL;
}

static void test_small_volume_accepts_appends_during_backups(void **state)
{
    struct holder h = {0};
    pthread_t thread;
    wal_t wal;
    int rv = 0;
    (void)state;
    small_disk_leave(&disk, 16 * MIB);
    open_data(&wal);
    h.w = wal.wal_private;
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    assert_int_equal(pthread_create(&thread, NULL, back_up, &h), 0);
    while (!__atomic_load_n(&h.has_lock, __ATOMIC_RELAXED)) {
        usleep(POLL_US);
    }
    for (unsigned i = 0; i < 2500 && rv == 0; i++) { /* 50 MB */
        rv = append_random(&wal, i % 50);
    }
    __atomic_store_n(&h.is_done, true, __ATOMIC_RELAXED);
    pthread_join(thread, NULL);
    wal_destroy(&wal);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
    assert_int_equal(rv, 0);
    assert_true(h.n_holds > 1);
}

static int save_random(void *size, FILE *stream)
{
    for (unsigned i = 0, random = 1; i < *(unsigned *)size; i++) {
        random = random * 1103515245 + 12345;
        putc((int)(random >> 24), stream);
    }
    return 0;
}

static void test_small_volume_snapshot_leaves_the_space_for_a_base(void **state)
{
    enum { N_JOBS = 1000, STEP = MIB / 2 };
    unsigned size = 0;
    persist_state_t p;
    (void)state;
    small_disk_leave(&disk, 16 * MIB);
    assert_int_equal(persist_init(&p, temp_dir_path(&disk.dir, "data"), 0), 0);
    assert_true(p.wal.compact_running);
    for (unsigned i = 0; i < N_JOBS; i++) {
        assert_int_equal(change_jobs(&p.wal, i, 1, 4000), 0);
    }
    assert_int_equal(wal_compact_logs(&p.wal, NULL, no_keys, small_value), -1);
    size = 8 * MIB; /* fits on the disk */
    assert_int_equal(snapshot_create(&p.snap, &size, save_random), -1);
    assert_int_equal(errno, ENOSPC);
    assert_non_null(strstr(persist_errmsg(), "except for a compaction"));
    while (snapshot_create(&p.snap, &size, save_random) != 0) {
        assert_int_equal(errno, ENOSPC);
        size -= STEP;
        assert_true(size >= 3 * MIB);
    }
    size = 2 * STEP; /* more than is spare, but the old file is freed */
    assert_int_equal(snapshot_create(&p.snap, &size, save_random), 0);
    for (unsigned i = 0; i < N_JOBS; i++) {
        assert_int_equal(change_jobs(&p.wal, i, 1, 0), 0);
    }
    for (unsigned i = 0; i < N_JOBS / 2; i++) {
        assert_int_equal(change_jobs(&p.wal, i, 1, 4000), 0);
    }
    assert_int_equal(persist_destroy(&p), 0);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
}

/* Argument: a pattern for the names of the cases to run. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        volume_test(test_small_volume_accepts_every_append),
        volume_test(test_volume_keeps_the_space_for_a_base),
        volume_test(test_small_volume_that_is_full_can_be_emptied),
        volume_test(test_small_volume_with_compression_can_be_emptied),
        volume_test(test_small_volume_that_is_full_accepts_a_move),
        volume_test(test_shared_volume_accepts_batches_that_shrink),
        volume_test(test_small_volume_survives_batches_that_grow),
        volume_test(test_shared_volume_accepts_results_of_large_jobs),
        volume_test(test_small_volume_advice_of_a_refusal_succeeds),
        volume_test(test_small_volume_cache_rewrites_no_base_for_one_key),
        volume_test(test_small_volume_with_inboxes_can_be_emptied),
        volume_test(test_volume_whose_free_space_lags_accepts_overwrites),
        volume_test(test_volume_whose_free_space_lags_is_not_overfilled),
        volume_test(test_volume_with_a_mount_point_is_rejected),
        volume_test(test_small_volume_without_compaction_is_filled),
        volume_test(test_small_volume_retains_files_until_it_is_full),
        volume_test(test_small_volume_accepts_appends_during_a_call),
        volume_test(test_small_volume_append_after_a_call_waits_for_space),
        volume_test(test_small_volume_accepts_appends_during_backups),
        volume_test(test_small_volume_snapshot_leaves_the_space_for_a_base),
    };
    int rv;
    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    small_disk_open(&disk, 128);
    rv = cmocka_run_group_tests_name("library_volume", tests, NULL, NULL);
    small_disk_close(&disk);
    return rv;
}
