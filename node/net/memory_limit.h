/* The memory that this process may use. */
#ifndef NODE_NET_MEMORY_LIMIT_H
#define NODE_NET_MEMORY_LIMIT_H

#include <stdint.h>

/* The physical memory, or less in a container or service with a limit, or
 * half of `ulimit -v`. Reads them at each call. Thread: the loop. */
uint64_t memory_limit(void);

struct memory_limit_reading {
    uint64_t limit_bytes, machine_bytes;
};

/* The last result of memory_limit, and the physical memory at that time. Reads
 * them only if memory_limit was never called. Thread: the loop. */
struct memory_limit_reading memory_limit_last(void);

/* The lowest limit of the cgroup (v1 or v2) that the file of /proc/self/cgroup
 * names, and of its parents. UINT64_MAX: none; 0: unknown, for lack of
 * descriptors or memory. */
uint64_t memory_limit_of_cgroup(const char *file, const char *mount);

#endif
