/* For LD_PRELOAD: shifts the wall clock of one process. The variable
 * WRONG_CLOCK names a symbolic link, whose target is the offset in seconds.
 * If " asleep" follows the offset, CLOCK_BOOTTIME moves too, as in a suspend.
 * With " stopped", all of these clocks move, and the monotonic ones. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    int rv = (int)syscall(SYS_clock_gettime, clock_id, tp), saved = errno;
    const char *link = getenv("WRONG_CLOCK");
    char text[32] = "", *word;

    if (link != NULL && readlink(link, text, sizeof text - 1) > 0) {
        long seconds = strtol(text, &word, 10);

        if (clock_id == CLOCK_REALTIME || clock_id == CLOCK_REALTIME_COARSE ||
            (clock_id == CLOCK_BOOTTIME && *word != '\0') ||
            ((clock_id == CLOCK_MONOTONIC ||
              clock_id == CLOCK_MONOTONIC_COARSE) &&
             strcmp(word, " stopped") == 0)) {
            tp->tv_sec += seconds;
        }
    }
    errno = saved;
    return rv;
}

int gettimeofday(struct timeval *tv, void *tz)
{
    struct timespec t;
    int rv = clock_gettime(CLOCK_REALTIME, &t);

    (void)tz;
    *tv = (struct timeval){t.tv_sec, t.tv_nsec / 1000};
    return rv;
}
