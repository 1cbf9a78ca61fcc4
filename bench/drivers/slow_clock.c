/* LD_PRELOAD library that slows the clocks and timeouts of a process. Under
 * callgrind, a server then runs no more timers for each request than natively.
 *
 * The file $SLOW_CLOCK has nine native 64-bit integers: the divisor, and for
 * the clock ids 0 to 7 the nanoseconds at which each becomes slow. A zero
 * leaves that clock as it is. Write the file once with zeroes before the start,
 * and once with the values. Processes that share it keep equal clocks. */
#undef _FORTIFY_SOURCE /* its headers would define ppoll */

#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { N_CLOCKS = 8, NS_PER_S = 1000000000, SIGNAL_SET_BYTES = 8 };

struct setting {
    int64_t divisor, since_ns[N_CLOCKS];
};

/* Libraries read the clock before the constructor has run. */
static int ask_kernel(clockid_t id, struct timespec *t)
{
    return (int)syscall(SYS_clock_gettime, id, t);
}

static const struct setting normal;
static const volatile struct setting *setting = &normal;
static int (*read_clock)(clockid_t, struct timespec *) = ask_kernel;

__attribute__((constructor)) static void map_setting(void)
{
    const char *path = getenv("SLOW_CLOCK");
    int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *mapped = mmap(NULL, sizeof normal, PROT_READ, MAP_SHARED, fd, 0);
    void *next = dlsym(RTLD_NEXT, "clock_gettime");

    if (mapped == MAP_FAILED || next == NULL) {
        abort();
    }
    close(fd);
    setting = mapped;
    memcpy(&read_clock, &next, sizeof next);
}

static int64_t ns_of(const struct timespec *t)
{
    return (int64_t)t->tv_sec * NS_PER_S + t->tv_nsec;
}

static struct timespec time_of(int64_t ns)
{
    return (struct timespec){ns / NS_PER_S, ns % NS_PER_S};
}

static int64_t stretch(int64_t duration)
{
    return setting->divisor > 0 ? duration * setting->divisor : duration;
}

int clock_gettime(clockid_t id, struct timespec *t)
{
    int rv = read_clock(id, t);
    int64_t since_ns = (unsigned)id < N_CLOCKS ? setting->since_ns[id] : 0;

    if (rv == 0 && since_ns != 0) {
        *t = time_of(since_ns + (ns_of(t) - since_ns) / setting->divisor);
    }
    return rv;
}

int gettimeofday(struct timeval *restrict out, void *restrict zone)
{
    struct timespec t;
    int rv = clock_gettime(CLOCK_REALTIME, &t);

    (void)zone;
    *out = (struct timeval){t.tv_sec, t.tv_nsec / 1000};
    return rv;
}

/* A condition does not show its clock, but the size of the deadline does. */
int pthread_cond_timedwait(pthread_cond_t *restrict cond,
                           pthread_mutex_t *restrict mutex,
                           const struct timespec *restrict deadline)
{
    clockid_t id =
        deadline->tv_sec > time(NULL) / 2 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    int64_t since_ns = setting->since_ns[id];
    struct timespec t =
        since_ns != 0 ? time_of(since_ns + stretch(ns_of(deadline) - since_ns))
                      : *deadline;

    return pthread_cond_clockwait(cond, mutex, id, &t);
}

int epoll_pwait(int fd, struct epoll_event *events, int n, int timeout_ms,
                const sigset_t *mask)
{
    int64_t ms = timeout_ms > 0 ? stretch(timeout_ms) : timeout_ms;

    return (int)syscall(SYS_epoll_pwait, fd, events, n,
                        ms > INT32_MAX ? INT32_MAX : ms, mask,
                        SIGNAL_SET_BYTES);
}

int epoll_wait(int fd, struct epoll_event *events, int n, int timeout_ms)
{
    return epoll_pwait(fd, events, n, timeout_ms, NULL);
}

int ppoll(struct pollfd *fds, nfds_t n, const struct timespec *timeout,
          const sigset_t *mask)
{
    struct timespec t = time_of(timeout != NULL ? stretch(ns_of(timeout)) : 0);

    return (int)syscall(SYS_ppoll, fds, n, timeout != NULL ? &t : NULL, mask,
                        SIGNAL_SET_BYTES);
}
