/* A preloaded library that shifts the time of day.
 *
 * CLOCK_SHIFT_S gives a fixed shift in seconds, so that a test chooses which
 * frozen keys and tokens have expired.
 *
 * CLOCK_SHIFT_FILE names a file with the shift as one int64_t, which a test can
 * change while its programs run. Each synced file then gets the shifted time
 * too, because the retention of backups reads the times of files. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int64_t fixed_s;
static const volatile int64_t *shift_s = &fixed_s;

__attribute__((constructor)) static void read_shift(void)
{
    const char *text = getenv("CLOCK_SHIFT_S");
    const char *path = getenv("CLOCK_SHIFT_FILE");

    fixed_s = text != NULL ? strtoll(text, NULL, 10) : 0;
    if (path != NULL) {
        int fd = open(path, O_RDONLY);
        void *shared = mmap(NULL, sizeof fixed_s, PROT_READ, MAP_SHARED, fd, 0);
        if (shared == MAP_FAILED) {
            abort();
        }
        shift_s = shared;
        close(fd);
    }
}

/* The system call, because dlsym may allocate, and the allocator reads the
 * clock. */
int clock_gettime(clockid_t clock, struct timespec *now)
{
    int rc = (int)syscall(SYS_clock_gettime, clock, now);

    if (rc == 0 &&
        (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
        now->tv_sec += *shift_s;
    }
    return rc;
}

time_t time(time_t *out)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return out != NULL ? *out = now.tv_sec : now.tv_sec;
}

int fdatasync(int fd)
{
    struct timespec now = {.tv_sec = time(NULL)};

    if (shift_s != &fixed_s) {
        futimens(fd, (struct timespec[]){now, now});
    }
    return (int)syscall(SYS_fdatasync, fd);
}
