/* See program_host.h. */
#include "tests/crash/program_host.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "kv_persist.h"

enum { NS_PER_MS = 1000000, NS_PER_S = 1000000000 };
enum { SLOW_READING_NS = 160 * NS_PER_MS, HOLD_MS_MAX = 50 };
enum { SLOW_WALL_S = 60 }; /* behind that of the kernel, as with libfaketime */

static uint64_t skipped_ns;      /* atomic */
static int64_t n_changes_left;   /* atomic */
static bool is_slow, is_held;    /* atomic */
static bool stalls, has_stalled; /* atomic */
static __thread bool is_holder;
static __thread uint64_t idle_ms, idle_ms_max;
static bool hides_limit;

void host_fail(const char *file, int line, const char *text)
{
    printf("%s:%d: expected %s\nlast error: %s\n", file, line, text,
           persist_errmsg());
    _exit(1);
}

/* ---- time ---- */

#define WRAP(type, name, parameters)                                           \
    type __real_##name parameters;                                             \
    type __wrap_##name parameters;                                             \
    type __wrap_##name parameters

static void add_ns(struct timespec *t, uint64_t ns)
{
    ns += (uint64_t)t->tv_nsec;
    t->tv_sec += (time_t)(ns / NS_PER_S);
    t->tv_nsec = (long)(ns % NS_PER_S);
}

WRAP(int, clock_gettime, (clockid_t clock, struct timespec *t))
{
    static __thread uint64_t slow_ns;
    int rv = __real_clock_gettime(clock, t);
    if (clock == CLOCK_MONOTONIC) {
        add_ns(t, __atomic_load_n(&skipped_ns, __ATOMIC_RELAXED));
    } else if (clock == CLOCK_REALTIME) {
        t->tv_sec -= SLOW_WALL_S;
    } else if (clock == CLOCK_THREAD_CPUTIME_ID) {
        slow_ns +=
            __atomic_load_n(&is_slow, __ATOMIC_RELAXED) ? SLOW_READING_NS : 0;
        add_ns(t, slow_ns);
    }
    return rv;
}

/* The threads in a timed wait, by the round in which it began. Atomic. */
static unsigned wait_round, n_waiting[2];

static bool is_settled(void);

/* Wake spuriously each millisecond, so that the thread notices a skip. */
WRAP(int, pthread_cond_timedwait,
     (pthread_cond_t * cond, pthread_mutex_t *lock, const struct timespec *at))
{
    unsigned *n =
        &n_waiting[__atomic_load_n(&wait_round, __ATOMIC_SEQ_CST) % 2];
    struct timespec soon;
    (void)at;
    __atomic_add_fetch(n, 1, __ATOMIC_SEQ_CST);
    __real_clock_gettime(CLOCK_MONOTONIC, &soon);
    add_ns(&soon, NS_PER_MS);
    if (__real_pthread_cond_timedwait(cond, lock, &soon) == ETIMEDOUT &&
        idle_ms_max > 0 && is_settled()) {
        idle_ms++;
        EXPECT(idle_ms <= idle_ms_max);
    }
    __atomic_sub_fetch(n, 1, __ATOMIC_SEQ_CST);
    return 0;
}

uint64_t host_limit_idle_ms(uint64_t ms)
{
    uint64_t counted = idle_ms;
    idle_ms = 0;
    idle_ms_max = ms;
    return counted;
}

void host_skip_ms(uint64_t ms)
{
    __atomic_add_fetch(&skipped_ns, ms * NS_PER_MS, __ATOMIC_RELAXED);
    usleep(1000);
}

uint64_t host_now_ms(void)
{
    struct timespec t;
    __wrap_clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / NS_PER_MS;
}

void host_slow_processor(bool is_on)
{
    __atomic_store_n(&is_slow, is_on, __ATOMIC_RELAXED);
}

/* Whether the thread runs, or waits for a processor or the disk. */
static bool is_busy(long thread)
{
    char path[64], text[128] = "";
    snprintf(path, sizeof path, "/proc/self/task/%ld/stat", thread);
    int fd = open(path, O_RDONLY);
    bool exists = fd >= 0 && read(fd, text, sizeof text - 1) > 0;
    if (fd >= 0) {
        close(fd);
    }
    return exists && (strstr(text, ") R ") || strstr(text, ") D "));
}

static bool has_busy_thread(void)
{
    DIR *dir = opendir("/proc/self/task");
    long self = syscall(SYS_gettid);
    bool found = false;
    EXPECT(dir != NULL);
    for (struct dirent *e; !found && (e = readdir(dir)) != NULL;) {
        long thread = strtol(e->d_name, NULL, 10);
        found = thread != 0 && thread != self && is_busy(thread);
    }
    closedir(dir);
    return found;
}

/* One pass can miss work that moves from one thread to another. */
static bool is_settled(void)
{
    return !has_busy_thread() && !has_busy_thread();
}

void host_settle(void)
{
    while (!is_settled()) {
        usleep(200);
    }
}

/* Wait until each thread that is in a timed wait now has left it. */
static void await_wakeups(void)
{
    unsigned old = __atomic_fetch_add(&wait_round, 1, __ATOMIC_SEQ_CST) % 2;
    for (unsigned i = 0;
         i < 10000 && __atomic_load_n(&n_waiting[old], __ATOMIC_SEQ_CST) > 0;
         i++) {
        usleep(200);
    }
}

void host_run_ms(uint64_t ms)
{
    host_skip_ms(ms);
    host_settle(); /* a thread may have read the clock before the skip */
    await_wakeups();
    host_settle();
}

/* ---- a slow disk, and crashes ---- */

void host_hold_writes(void)
{
    is_holder = true;
    __atomic_store_n(&is_held, true, __ATOMIC_SEQ_CST);
}

bool host_release_writes(void)
{
    return __atomic_exchange_n(&is_held, false, __ATOMIC_SEQ_CST);
}

static void wait_while_held(void)
{
    for (int ms = 0; !is_holder && __atomic_load_n(&is_held, __ATOMIC_SEQ_CST);
         ms++) {
        ms < HOLD_MS_MAX ? (void)usleep(1000) : (void)host_release_writes();
    }
}

void host_crash_at(unsigned nth)
{
    __atomic_store_n(&n_changes_left, nth, __ATOMIC_RELAXED);
}

void host_stall_compaction(bool is_on)
{
    __atomic_store_n(&stalls, is_on, __ATOMIC_SEQ_CST);
}

bool host_has_stalled(void)
{
    return __atomic_load_n(&has_stalled, __ATOMIC_SEQ_CST);
}

/* Returns the path. */
static const char *wait_while_stalled(const char *path)
{
    while (__atomic_load_n(&stalls, __ATOMIC_SEQ_CST) &&
           strstr(path, "snapshots/MANIFEST") != NULL) {
        __atomic_store_n(&has_stalled, true, __ATOMIC_SEQ_CST);
        usleep(10000);
    }
    return path;
}

static unsigned *n_signals; /* NULL: none are sent */
static __thread volatile sig_atomic_t is_signaled;

static void on_signal(int number)
{
    (void)number;
    is_signaled = true;
    errno = EDOM; /* a careless handler */
}

void host_send_signals(unsigned *n)
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    EXPECT(sigaction(SIGUSR1, &action, NULL) == 0);
    n_signals = n;
}

static bool is_interrupted(void)
{
    int before = errno;
    is_signaled = false;
    EXPECT(n_signals == NULL || raise(SIGUSR1) == 0);
    errno = is_signaled ? EINTR : before;
    return is_signaled;
}

/* FUSE does not sync by RWF_DSYNC, so that is refused. */
static bool fails_write(int flags)
{
    static __thread unsigned n_writes;
    if (n_signals != NULL && flags != 0) {
        errno = EOPNOTSUPP;
        return true;
    }
    return ++n_writes % 5 == 0 && is_interrupted();
}

WRAP(int, fdatasync, (int fd))
{
    if (n_signals != NULL) {
        __atomic_add_fetch(n_signals, 1, __ATOMIC_RELAXED);
    }
    return is_interrupted() ? -1 : __real_fdatasync(fd);
}

#define CHANGE(type, name, parameters, arguments, fails)                       \
    WRAP(type, name, parameters)                                               \
    {                                                                          \
        wait_while_held();                                                     \
        if (__atomic_sub_fetch(&n_changes_left, 1, __ATOMIC_RELAXED) == 0) {   \
            raise(SIGKILL);                                                    \
        }                                                                      \
        return (fails) ? -1 : __real_##name arguments;                         \
    }

CHANGE(ssize_t, pwritev2,
       (int fd, const struct iovec *v, int n, off_t at, int flags),
       (fd, v, n, at, flags), fails_write(flags))
CHANGE(int, rename, (const char *from, const char *to),
       (from, wait_while_stalled(to)), false)
CHANGE(int, unlink, (const char *path), (path), false)
CHANGE(int, fsync, (int fd), (fd), is_interrupted())

/* ---- files ---- */

void host_hide_limit(bool is_on)
{
    hides_limit = is_on;
}

WRAP(int, statvfs, (const char *path, struct statvfs *out))
{
    enum { MORE_BLOCKS = 1 << 24 };
    int rv = __real_statvfs(path, out);
    if (rv == 0 && hides_limit) {
        out->f_blocks += MORE_BLOCKS;
        out->f_bfree += MORE_BLOCKS;
        out->f_bavail += MORE_BLOCKS;
    }
    return rv;
}

static char *join(char out[PATH_MAX], const char *dir, const char *name)
{
    EXPECT(snprintf(out, PATH_MAX, "%s/%s", dir, name) < PATH_MAX);
    return out;
}

uint64_t host_bytes(const char *path)
{
    DIR *dir = opendir(path);
    char child[PATH_MAX];
    struct stat file;
    uint64_t bytes = 0;
    if (dir == NULL) {
        return stat(path, &file) == 0 ? (uint64_t)file.st_size : 0;
    }
    for (struct dirent *e; (e = readdir(dir)) != NULL;) {
        if (e->d_name[0] != '.') {
            bytes += host_bytes(join(child, path, e->d_name));
        }
    }
    closedir(dir);
    return bytes;
}

void host_copy(const char *from, const char *to, const char *name)
{
    static char block[65536];
    char source[PATH_MAX], target[PATH_MAX];
    int in = open(join(source, from, name), O_RDONLY);
    if (in < 0) {
        EXPECT(errno == ENOENT);
        return;
    }
    DIR *dir = fdopendir(in);
    if (dir != NULL) {
        EXPECT(mkdir(join(target, to, name), 0700) == 0 || errno == EEXIST);
        for (struct dirent *e; (e = readdir(dir)) != NULL;) {
            if (e->d_name[0] != '.') {
                host_copy(source, target, e->d_name);
            }
        }
        closedir(dir);
        return;
    }
    int out = creat(join(target, to, name), 0600);
    for (ssize_t n; (n = read(in, block, sizeof block)) > 0;) {
        EXPECT(write(out, block, (size_t)n) == n);
    }
    close(in);
    close(out);
}
