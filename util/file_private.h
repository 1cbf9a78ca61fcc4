/* Shared by file.c and file_queue.c only: the simulator replaces both. */
#ifndef UTIL_FILE_PRIVATE_H
#define UTIL_FILE_PRIVATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct file {
    int fd;
    bool has_dsync; /* its file system is known to obey RWF_DSYNC */
    bool had_links; /* some file systems always report none */
};

/* Call fsync, fdatasync or syncfs so that no signal interrupts it. Returns 0 or
 * an errno value, and sets errno to it. */
int file_private_sync(int (*call)(int), int fd);
/* Write all of buf, and sync it if durable. Returns 0 or an errno value. */
int file_private_write_all(const struct file *f, const void *buf, size_t size,
                           uint64_t offset, bool durable);

#endif
