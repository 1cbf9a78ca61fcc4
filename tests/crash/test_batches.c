/* Batches of the persistence library with its threads and real files, checked
 * by batch_model.h.
 *
 *     test_batches kill|power|full_disk|salvage
 *
 * `power` needs root and loop devices, and `full_disk` the right to mount. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <errno.h>
#include <glob.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "cli/verb/verb.h"
#include "persist/compact.h"
#include "raftlog/identity.h"
#include "tests/crash/batch_model.h"
#include "tests/lib/power_disk.h"
#include "tests/lib/small_disk.h"

enum { FILE_BYTES = 256 * 1024, POLL_US = 500, POLLS_MAX = 200000 };

static struct power_disk power;
static struct small_disk small;
static struct err_info info;
static char dir[FILE_PATH_MAX];

static void must(int rv)
{
    if (rv != 0) {
        fail_msg("%s; %s", info.message, persist_errmsg());
    }
}

static void open_log(wal_t *wal, int sync)
{
    must(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, FILE_BYTES));
    must(wal_init(wal, dir, sync));
}

static void check_directory(struct batch_model *m)
{
    wal_t wal;
    open_log(&wal, 1);
    must(batch_model_check(m, &wal, &info));
    (void)wal_destroy(&wal);
}

static int no_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    (void)keys;
    (void)count;
    return -1;
}

static void start_compaction(wal_t *wal)
{
    wal->wal_private->compaction.limits.pause_ms = 0;
    must(wal_start_compaction(wal, NULL, no_keys));
}

static bool has_new_identity(void)
{
    static struct identity id; /* large */
    must(identity_read(dir, &id, &info));
    return id.has_batches;
}

/* ---- kills and power failures ---- */

struct shared {
    struct batch_model model;
    uint64_t n_compactions; /* atomic; of the running child */
};

static void append_forever(struct shared *s, int sync)
{
    persist_stats_t stats;
    wal_t wal;
    open_log(&wal, sync);
    must(wal_set_option(&wal, WAL_OPTION_COMPACT_THRESHOLD, 200));
    must(wal_set_option(&wal, WAL_OPTION_COMPACT_RATE, 0));
    start_compaction(&wal);
    while (batch_model_append(&s->model, &wal, &info) == 0 &&
           wal_get_stats(&wal, &stats) == 0) {
        __atomic_store_n(&s->n_compactions, stats.compact_ops,
                         __ATOMIC_RELEASE);
        (void)usleep(sync ? 0 : POLL_US);
    }
    _exit(1);
}

/* Each child ends after a compaction. Continues until an end has cost a batch.
 */
static void test_batches_crash_keeps_complete_batches(void **state)
{
    enum { RUNS_MIN = 4, RUNS_MAX = 100 };
    struct shared *s = mmap(NULL, sizeof *s, PROT_READ | PROT_WRITE,
                            MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    bool cuts_power = *state != NULL;
    unsigned n_losses = 0;
    assert_ptr_not_equal(s, MAP_FAILED);
    for (unsigned run = 0; run < RUNS_MIN || n_losses == 0; run++) {
        unsigned n_polls = 0;
        assert_true(run < RUNS_MAX);
        s->n_compactions = 0;
        pid_t child = fork();
        assert_true(child >= 0);
        if (child == 0) {
            (void)setenv("CMOCKA_TEST_ABORT", "1", 1);
            append_forever(s, (int)(run % 2));
        }
        while (__atomic_load_n(&s->n_compactions, __ATOMIC_ACQUIRE) == 0 &&
               ++n_polls < POLLS_MAX) {
            (void)usleep(POLL_US);
        }
        (void)usleep(run % 8 * 7000);
        if (cuts_power) {
            power_disk_cut(&power);
        }
        (void)kill(child, SIGKILL);
        assert_int_equal(waitpid(child, NULL, 0), child);
        assert_true(n_polls < POLLS_MAX);
        if (cuts_power) {
            power_disk_restart(&power);
        }
        uint64_t appended = s->model.appended;
        check_directory(&s->model);
        n_losses += s->model.appended < appended;
    }
    assert_int_equal(munmap(s, sizeof *s), 0);
}

/* ---- a full disk ---- */

static bool try_append(struct batch_model *m, wal_t *wal)
{
    if (batch_model_append(m, wal, &info) == 0) {
        return true;
    }
    assert_int_equal(errno, ENOSPC);
    assert_int_equal(wal_last_seq(wal), --m->appended);
    return false;
}

static void test_batches_full_disk_refuses_complete_batches(void **state)
{
    struct batch_model m = {0};
    wal_t wal;
    (void)state;
    open_log(&wal, 0);
    small_disk_leave(&small, 0);
    assert_false(try_append(&m, &wal));
    assert_int_equal(
        wal_append_batch(&wal, &(wal_op_t){WAL_OP_DEL, "k", 1, NULL, 0}, 1),
        -1);
    assert_non_null(strstr(persist_errmsg(), "identity"));
    assert_false(has_new_identity());
    small_disk_relieve(&small);
    start_compaction(&wal); /* creates the reserve */
    __atomic_store_n(&wal.compact_running, 0, __ATOMIC_RELAXED);
    small_disk_leave(&small, 0);
    assert_true(try_append(&m, &wal));
    assert_true(has_new_identity());
    small_disk_relieve(&small);
    while (try_append(&m, &wal)) {
    }
    uint64_t n_fit = m.appended;
    assert_true(n_fit > 100);
    must(batch_model_check(&m, &wal, &info));
    small_disk_leave(&small, 0);
    start_compaction(&wal);
    for (unsigned n_polls = 0; m.appended < 2 * n_fit;) {
        if (!try_append(&m, &wal)) {
            assert_true(++n_polls < POLLS_MAX);
            (void)usleep(POLL_US);
        }
    }
    (void)wal_destroy(&wal);
    m.durable = m.appended;
    check_directory(&m);
}

/* ---- salvage ---- */

/* Change a byte of the value with this stamp, in the log. The stamp alone can
 * also occur in a header, by chance. */
static void spoil_value(uint64_t stamp)
{
    char pattern[FILE_PATH_MAX];
    uint8_t value[BATCH_VALUE_MAX];
    size_t value_size = batch_model_value(stamp, value);
    unsigned n = 0;
    glob_t found;
    must(file_path(pattern, dir, "log/*.seg"));
    must(glob(pattern, 0, NULL, &found));
    for (char **name = found.gl_pathv; *name != NULL; name++) {
        void *data;
        size_t size;
        must(file_read_all(*name, FILE_BYTES, &data, &size));
        char *at = memmem(data, size, value, value_size);
        if (at != NULL) {
            *at ^= 1;
            must(file_replace(*name, data, size));
            n++;
        }
        free(data);
    }
    globfree(&found);
    assert_int_equal(n, 1);
}

static void test_batches_salvage_drops_all_of_a_damaged_batch(void **state)
{
    /* The stamp is that of the fourth of eight operations (batch_model.c). */
    enum { COMPACTED = 10, DAMAGED = 23, STAMP = DAMAGED * 8 + 3, LAST = 30 };
    char *args[] = {dir}, identity[FILE_PATH_MAX];
    struct invocation in = {.args = args, .n_args = 1};
    (void)state;
    for (int loses_identity = 0; loses_identity <= 1; loses_identity++) {
        struct batch_model m = {0};
        wal_t wal;
        temp_dir_remove_path(dir);
        open_log(&wal, 1);
        while (m.appended < LAST) {
            must(batch_model_append(&m, &wal, &info));
            must(m.appended == COMPACTED &&
                 compact_now(wal.wal_private, false, &info));
        }
        (void)wal_destroy(&wal);
        must(verb_verify(&in));
        spoil_value(STAMP);
        assert_int_equal(verb_verify(&in), EXIT_CODE_REFUSED);
        must(file_path(identity, dir, "identity"));
        must(loses_identity && unlink(identity));
        assert_int_equal(wal_init(&wal, dir, 1), -1);
        assert_int_equal(errno, EBADMSG);
        must(verb_salvage(&in));
        must(verb_verify(&in));
        m.durable = m.appended = DAMAGED - 1;
        check_directory(&m);
        assert_true(has_new_identity());
    }
}

static int run(const char *parent, struct CMUnitTest test)
{
    const struct CMUnitTest tests[] = {test};
    (void)file_path(dir, parent, "wal");
    return cmocka_run_group_tests(tests, NULL, NULL);
}

#define TEST(function, state)                                                  \
    ((struct CMUnitTest)cmocka_unit_test_prestate(function, state))

int main(int argc, char **argv)
{
    const char *mode = argc == 2 ? argv[1] : "";
    struct temp_dir temp;
    char why[200] = "";
    int rv = 2;
    if (strcmp(mode, "power") == 0) {
        if (!power_disk_open(&power, "ext4", 256, why, sizeof why)) {
            printf("not run: no file system whose power can be cut: %s\n", why);
            return POWER_DISK_EXIT_NOT_RUN;
        }
        rv = run(power.mounted.path,
                 TEST(test_batches_crash_keeps_complete_batches, &power));
        power_disk_close(&power);
    } else if (strcmp(mode, "full_disk") == 0) {
        small_disk_open(&small, 24);
        rv = run(small.dir.path,
                 TEST(test_batches_full_disk_refuses_complete_batches, NULL));
        small_disk_close(&small);
    } else if (strcmp(mode, "kill") == 0 || strcmp(mode, "salvage") == 0) {
        temp_dir_make(&temp);
        rv = run(temp.path,
                 mode[0] == 'k'
                     ? TEST(test_batches_crash_keeps_complete_batches, NULL)
                     : TEST(test_batches_salvage_drops_all_of_a_damaged_batch,
                            NULL));
        temp_dir_remove(&temp);
    }
    return rv;
}
