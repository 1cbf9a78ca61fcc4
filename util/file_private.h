/* Shared by file.c and file_queue.c only: the simulator replaces both. */
#ifndef UTIL_FILE_PRIVATE_H
#define UTIL_FILE_PRIVATE_H

#include <stddef.h>
#include <stdint.h>

struct file {
    int fd;
};

/* Write all of buf; flags: 0 or RWF_DSYNC. Returns 0 or an errno value.
 */
int file_private_write_all(int fd, const void *buf, size_t size,
                           uint64_t offset, int flags);

#endif
