/* A small file system that a test can fill: a tmpfs, mounted as root or in a
 * user namespace that the calling program enters. A filler file takes space and
 * frees it. */
#ifndef TESTS_LIB_SMALL_DISK_H
#define TESTS_LIB_SMALL_DISK_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/lib/temp_dir.h"

struct small_disk {
    struct temp_dir dir;
};

/* Call while the program has one thread. If it is not possible, the
 * program exits; at the first call with 77, which ctest reports as skipped. */
void small_disk_open(struct small_disk *d, unsigned megabytes);
void small_disk_close(struct small_disk *d);
/* Make the filler so large that only `bytes` are free; 0 fills to the last
 * block. */
void small_disk_leave(struct small_disk *d, uint64_t bytes);
void small_disk_relieve(struct small_disk *d); /* remove the filler */

#endif
