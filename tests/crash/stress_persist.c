/* The persistence library with its threads, killed or cut off from power.
 *
 *     stress_persist [RUNS [SEED [ext4|xfs]]]      20 runs, seed 1
 *
 * In each run a child opens the directory, compares it with the model
 * (persist_model.h), and appends from several threads under one of the sync
 * policies while the automatic compaction works. Then it gets SIGKILL or, with
 * the name of a file system (root and loop devices), the power is cut. */
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/crash/persist_model.h"
#include "tests/lib/power_disk.h"
#include "tests/sim/sim_random.h"

enum {
    N_THREADS = MODEL_WRITERS_MAX,
    FILE_SIZE = 256 * 1024,
    DISK_MB = 1024, /* of a sparse file */
    RUN_US_MIN = 100000,
    RUN_US_MAX = 1200000,
    RUN_DURABLE_MIN = 40, /* operations */
    START_POLL_US = 1000,
    START_POLLS_MAX = 60000,
    STATUS_BAD = 3
};

/* Shared with the parent. */
struct shared {
    struct persist_model models[N_THREADS]; /* each changed by its thread */
    uint64_t n_starts;
    uint64_t n_compactions;
    bool is_cut; /* set by the parent before it cuts the power */
    char error[400];
};

struct child {
    struct shared *shared;
    wal_t wal;
    uint64_t policy;
    uint64_t seed;
};

struct writer {
    struct child *child;
    unsigned thread;
};

/* A disk without power refuses everything. */
static void end_child(struct shared *s, int rv, const char *message)
{
    if (rv == ERR_CORRUPT || !__atomic_load_n(&s->is_cut, __ATOMIC_ACQUIRE)) {
        snprintf(s->error, sizeof s->error, "%.390s", message);
        _exit(STATUS_BAD);
    }
    _exit(0);
}

static void check(struct shared *s, int rv, const struct err_info *info)
{
    if (rv != 0) {
        end_child(s, rv, info->message);
    }
}

static void check_api(struct shared *s, int rv)
{
    if (rv != 0) {
        end_child(s, ERR_IO, persist_errmsg());
    }
}

static void *write_on(void *arg)
{
    struct writer *w = arg;
    struct child *c = w->child;
    struct persist_model *m = &c->shared->models[w->thread];
    struct err_info info = {0};
    struct sim_random random;
    sim_random_init(&random, c->seed * N_THREADS + w->thread);
    for (;;) {
        bool sync =
            c->policy != WAL_SYNC_ALWAYS && sim_random_chance(&random, 20);
        check(c->shared, persist_model_append(m, &c->wal, &info), &info);
        if (sync) {
            check_api(c->shared, wal_force_sync(&c->wal));
        }
        if (sync || c->policy == WAL_SYNC_ALWAYS) {
            __atomic_store_n(&m->durable, m->appended, __ATOMIC_RELEASE);
        }
    }
    return NULL;
}

static int no_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    *keys = NULL;
    *count = 0;
    return 0;
}

static void run_child(struct shared *s, const char *dir, uint64_t seed)
{
    static struct child c;
    static struct writer writers[N_THREADS];
    struct err_info info = {0};
    persist_stats_t stats;
    pthread_t thread;
    c.shared = s;
    c.seed = seed;
    c.policy = seed % 3 + WAL_SYNC_ALWAYS;
    check_api(s, wal_set_option(NULL, WAL_OPTION_FILE_SIZE, FILE_SIZE));
    check_api(s, wal_set_option(NULL, WAL_OPTION_COMPRESSION, seed % 2));
    check_api(s, wal_init(&c.wal, dir, c.policy == WAL_SYNC_ALWAYS));
    check(s, persist_model_check(s->models, N_THREADS, &c.wal, false, &info),
          &info);
    check_api(s, wal_set_option(&c.wal, WAL_OPTION_SYNC_POLICY, c.policy));
    check_api(s, wal_set_option(&c.wal, WAL_OPTION_SYNC_INTERVAL_MS, 50));
    check_api(s, wal_set_option(&c.wal, WAL_OPTION_COMPACT_THRESHOLD, 2000));
    c.wal.wal_private->compaction.limits.pause_ms = 20;
    check_api(s, wal_start_compaction(&c.wal, NULL, no_keys));
    __atomic_add_fetch(&s->n_starts, 1, __ATOMIC_RELEASE);
    for (unsigned t = 0; t < N_THREADS; t++) {
        writers[t].child = &c;
        writers[t].thread = t;
        if (pthread_create(&thread, NULL, write_on, &writers[t]) != 0) {
            end_child(s, ERR_CORRUPT, "cannot start a thread");
        }
    }
    for (uint64_t n = 0;; n = stats.compact_ops) {
        usleep(START_POLL_US);
        check_api(s, wal_get_stats(&c.wal, &stats));
        s->n_compactions += stats.compact_ops - n;
    }
}

static uint64_t n_durable(const struct shared *s)
{
    uint64_t n = 0;
    for (unsigned t = 0; t < N_THREADS; t++) {
        n += __atomic_load_n(&s->models[t].durable, __ATOMIC_ACQUIRE);
    }
    return n;
}

/* False: the child found an error. */
static bool run_once(struct power_disk *disk, const char *dir, struct shared *s,
                     uint64_t seed)
{
    struct sim_random random;
    uint64_t n_starts = s->n_starts;
    uint64_t wanted = n_durable(s) + RUN_DURABLE_MIN;
    bool ended = false;
    int status = 0;
    pid_t pid = fork();
    if (pid == 0) {
        run_child(s, dir, seed);
    }
    /* Every fourth run may end during recovery. */
    for (unsigned i = 0; seed % 4 != 0 && i < START_POLLS_MAX; i++) {
        ended = waitpid(pid, &status, WNOHANG) == pid;
        if (ended ||
            (__atomic_load_n(&s->n_starts, __ATOMIC_ACQUIRE) > n_starts &&
             n_durable(s) >= wanted)) {
            break;
        }
        usleep(START_POLL_US);
    }
    sim_random_init(&random, seed);
    usleep((useconds_t)sim_random_range(&random, RUN_US_MIN, RUN_US_MAX));
    if (disk != NULL) {
        __atomic_store_n(&s->is_cut, true, __ATOMIC_RELEASE);
        power_disk_cut(disk);
    }
    if (!ended) {
        kill(pid, SIGKILL);
        (void)waitpid(pid, &status, 0);
    }
    if (s->error[0] != '\0') {
        fprintf(stderr, "seed %llu: %s\n", (unsigned long long)seed, s->error);
        return false;
    }
    if (disk != NULL) {
        power_disk_restart(disk);
        s->is_cut = false;
    }
    return true;
}

static bool report(const struct shared *s, uint64_t n_runs, const char *how)
{
    uint64_t n_appends = 0;
    for (unsigned t = 0; t < N_THREADS; t++) {
        n_appends += s->models[t].appended;
    }
    printf("%llu runs ended by %s: %llu appends in %llu starts, %llu "
           "compactions; no durable operation is lost\n",
           (unsigned long long)n_runs, how, (unsigned long long)n_appends,
           (unsigned long long)s->n_starts,
           (unsigned long long)s->n_compactions);
    /* A run that did too little is invalid. */
    return s->n_starts * 2 >= n_runs && n_appends > n_runs * 20;
}

int main(int argc, char **argv)
{
    uint64_t n_runs = argc > 1 ? strtoull(argv[1], NULL, 10) : 20;
    uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    const char *filesystem = argc > 3 ? argv[3] : NULL;
    char dir[TEMP_DIR_MAX + 16];
    char why[200] = "";
    struct power_disk disk;
    struct temp_dir temp;
    struct shared *s;
    bool ok;
    if (filesystem != NULL) {
        if (!power_disk_open(&disk, filesystem, DISK_MB, why, sizeof why)) {
            printf("not run: no file system whose power can be cut: %s\n", why);
            return POWER_DISK_EXIT_NOT_RUN;
        }
        snprintf(dir, sizeof dir, "%s/wal", disk.mounted.path);
    } else {
        temp_dir_make(&temp);
        snprintf(dir, sizeof dir, "%s/wal", temp.path);
    }
    s = mmap(NULL, sizeof *s, PROT_READ | PROT_WRITE,
             MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ok = s != MAP_FAILED;
    for (unsigned t = 0; ok && t < N_THREADS; t++) {
        s->models[t].writer = t;
        s->models[t].n_keys = MODEL_KEYS_MAX;
        s->models[t].value_max = 300;
    }
    for (uint64_t i = 0; ok && i < n_runs; i++) {
        ok = run_once(filesystem != NULL ? &disk : NULL, dir, s, seed + i);
    }
    ok = ok &&
         report(s, n_runs, filesystem != NULL ? "a power failure" : "kill -9");
    if (filesystem != NULL) {
        power_disk_close(&disk);
    } else if (ok) {
        temp_dir_remove(&temp);
    } else {
        fprintf(stderr, "the directory is kept: %s\n", dir);
    }
    return ok ? 0 : 1;
}
