/* Implements full_disk.h. */
#include "tests/crash/full_disk.h"

#include <linux/btrfs.h>
#include <sys/stat.h>

#include "util/number.h"

struct small_disk disk;
bool hides_limit;

int __real_file_free_bytes(const char *path, uint64_t *out);
int __wrap_file_free_bytes(const char *path, uint64_t *out);

int no_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    (void)keys;
    (void)count;
    return -1;
}

int many_keys(void *engine, char ***keys, int *count)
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

int one_key(void *engine, char ***keys, int *count)
{
    (void)engine;
    *count = 1;
    *keys = calloc(1, sizeof **keys);
    assert_non_null(*keys);
    (*keys)[0] = strdup("key");
    return 0;
}

int large_value(void *engine, const char *key, char **value)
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

int small_value(void *engine, const char *key, char **value)
{
    (void)engine;
    (void)key;
    *value = strdup("value");
    return 0;
}

int append_random(wal_t *wal, unsigned i)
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

char *value_of(size_t size)
{
    char *value = malloc(size + 1);
    assert_non_null(value);
    memset(value, 'v', size);
    value[size] = '\0';
    return value;
}

void open_data(wal_t *wal)
{
    assert_int_equal(wal_init(wal, temp_dir_path(&disk.dir, "data"), 0), 0);
    assert_int_equal(wal_set_option(wal, WAL_OPTION_COMPACT_THRESHOLD, 1000000),
                     0);
}

/* A segment that cannot be completed would return its space. */
void await_jobs(wal_t *wal)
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

uint64_t first_seq(wal_t *wal)
{
    struct wal_private *w = wal->wal_private;
    uint64_t first;
    pthread_mutex_lock(&w->lock);
    first = raftlog_first_index(w->log);
    pthread_mutex_unlock(&w->lock);
    return first;
}

uint64_t reserve_size(void)
{
    struct stat s;
    return stat(temp_dir_path(&disk.dir, "data/reserve"), &s) == 0
               ? (uint64_t)s.st_size
               : 0;
}

void await_reserve(uint64_t min, uint64_t max)
{
    for (int i = 0; reserve_size() < min || reserve_size() > max; i++) {
        assert_true(i < POLLS_MAX / 4);
        usleep(POLL_US);
    }
}

/* With hides_limit, the size of the disk acts as a quota. */
static struct {
    bool is_on;
    uint64_t counted_bytes;
    unsigned n_commits;
} lag; /* atomic */

struct folder {
    char path[FILE_PATH_MAX];
    uint64_t bytes;
};

static int add_size(void *folder, const char *name)
{
    struct folder *f = folder;
    char path[FILE_PATH_MAX];
    struct stat st;
    if (file_path(path, f->path, name) == 0 && stat(path, &st) == 0 &&
        S_ISREG(st.st_mode)) {
        f->bytes += (uint64_t)st.st_size;
    }
    return 0;
}

/* In this order, a file that is renamed does not count twice. */
static uint64_t data_file_bytes(void)
{
    static const char *const names[] = {"data/snapshots",
                                        "data/snapshots/incoming", "data/log",
                                        "data/log/pool"};
    struct folder f = {.bytes = 0};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        (void)file_path(f.path, disk.dir.path, names[i]);
        (void)file_list(f.path, add_size, &f);
    }
    return f.bytes;
}

unsigned lag_free_space(bool is_on)
{
    __atomic_store_n(&lag.counted_bytes, data_file_bytes(), __ATOMIC_RELAXED);
    __atomic_store_n(&lag.is_on, is_on, __ATOMIC_RELAXED);
    return __atomic_exchange_n(&lag.n_commits, 0, __ATOMIC_RELAXED);
}

int __real_ioctl(int fd, unsigned long request, void *argument);
int __wrap_ioctl(int fd, unsigned long request, void *argument);
int __wrap_ioctl(int fd, unsigned long request, void *argument)
{
    if (request == BTRFS_IOC_START_SYNC &&
        __atomic_load_n(&lag.is_on, __ATOMIC_RELAXED)) {
        __atomic_store_n(&lag.counted_bytes, data_file_bytes(),
                         __ATOMIC_RELAXED);
        __atomic_add_fetch(&lag.n_commits, 1, __ATOMIC_RELAXED);
    }
    return __real_ioctl(fd, request, argument);
}

int __wrap_file_free_bytes(const char *path, uint64_t *out)
{
    int rv = __real_file_free_bytes(path, out);
    if (rv == 0 && __atomic_load_n(&lag.is_on, __ATOMIC_RELAXED)) {
        *out = number_excess(
            *out + data_file_bytes(),
            __atomic_load_n(&lag.counted_bytes, __ATOMIC_RELAXED));
    }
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

void overwrite_on_volumes(bool is_quota)
{
    static const unsigned mib[] = {70, 60, 32, 13, 11, 6, 5, 4};
    for (size_t i = 0; i < sizeof mib / sizeof *mib; i++) {
        overwrite_on_volume(mib[i], is_quota);
    }
}

int volume_teardown(void **state)
{
    (void)state;
    __atomic_store_n(&hides_limit, false, __ATOMIC_RELAXED);
    (void)lag_free_space(false);
    small_disk_relieve(&disk);
    return 0;
}
