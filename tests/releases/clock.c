/* Preloaded into a node: adds CLOCK_SHIFT_S seconds to the time of day, so that
 * a test chooses which frozen keys and tokens have expired. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static time_t shift_s;

__attribute__((constructor)) static void read_shift(void)
{
    const char *text = getenv("CLOCK_SHIFT_S");

    shift_s = text != NULL ? (time_t)strtoll(text, NULL, 10) : 0;
}

/* The system call, because dlsym may allocate, and the allocator reads the
 * clock. */
int clock_gettime(clockid_t clock, struct timespec *now)
{
    int rc = (int)syscall(SYS_clock_gettime, clock, now);

    if (rc == 0 &&
        (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
        now->tv_sec += shift_s;
    }
    return rc;
}
