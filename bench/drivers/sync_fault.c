/* LD_PRELOAD library that disturbs the disk of one process: synced writes wait
 * or fail as the file $SYNC_FAULT says. Without the file they are normal.
 *
 *   slow MS    each takes MS milliseconds longer
 *   stall      each waits until the file has changed
 *   fail       each fails with EIO
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static void sleep_ms(long ms)
{
    struct timespec t = {ms / 1000, ms % 1000 * 1000000};
    nanosleep(&t, NULL);
}

/* Returns whether the call fails. */
static int is_failing(void)
{
    const char *path = getenv("SYNC_FAULT");
    char text[32] = "stall";
    while (strncmp(text, "stall", 5) == 0) {
        int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
        ssize_t n = fd >= 0 ? read(fd, text, sizeof text - 1) : 0;
        text[n > 0 ? n : 0] = '\0';
        if (fd >= 0) {
            close(fd);
        }
        if (text[0] == 's') {
            sleep_ms(strncmp(text, "slow ", 5) == 0 ? atol(text + 5) : 1);
        }
    }
    errno = EIO;
    return strncmp(text, "fail", 4) == 0;
}

/* ISO C has no conversion from dlsym's pointer to a function. */
#define NEXT(name, function)                                                   \
    do {                                                                       \
        void *found = dlsym(RTLD_NEXT, name);                                  \
        memcpy(&(function), &found, sizeof found);                             \
    } while (0)

int fsync(int fd)
{
    int (*next)(int);
    NEXT("fsync", next);
    return is_failing() ? -1 : next(fd);
}

int fdatasync(int fd)
{
    int (*next)(int);
    NEXT("fdatasync", next);
    return is_failing() ? -1 : next(fd);
}

ssize_t pwritev2(int fd, const struct iovec *parts, int n, off_t offset,
                 int flags)
{
    ssize_t (*next)(int, const struct iovec *, int, off_t, int);
    NEXT("pwritev2", next);
    return (flags & RWF_DSYNC) != 0 && is_failing()
               ? -1
               : next(fd, parts, n, offset, flags);
}
