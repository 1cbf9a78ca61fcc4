/* Preloaded into concordctl: advances the monotonic clock by one second for
 * each byte of the file $SKIPPED_SECONDS, so that a test need not wait. */
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    const char *path = getenv("SKIPPED_SECONDS");
    struct stat file;
    int rc = (int)syscall(SYS_clock_gettime, clock, now);
    if (rc == 0 && clock == CLOCK_MONOTONIC && path != NULL &&
        stat(path, &file) == 0) {
        now->tv_sec += file.st_size;
    }
    return rc;
}
