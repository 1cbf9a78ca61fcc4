#include "node/net/memory_limit.h"

#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include <uv.h>

#include "util/number.h"

/* The limit if a file cannot be opened. */
static uint64_t unopened(void)
{
    return errno == EMFILE || errno == ENFILE || errno == ENOMEM ? 0
                                                                 : UINT64_MAX;
}

/* UINT64_MAX if the file is missing or contains "max". */
static uint64_t read_limit(const char *mount, const char *controller,
                           const char *cgroup, const char *name)
{
    char path[2 * FILENAME_MAX];
    uint64_t limit;
    FILE *f;

    (void)snprintf(path, sizeof path, "%s%s%s/%s", mount, controller, cgroup,
                   name);
    f = fopen(path, "r");
    if (f == NULL) {
        return unopened();
    }
    if (fscanf(f, "%" SCNu64, &limit) != 1) {
        limit = UINT64_MAX;
    }
    (void)fclose(f);
    return limit;
}

/* Above memory.high the kernel throttles the process, which then misses
 * heartbeats. */
static uint64_t own_limit(const char *mount, const char *cgroup, bool v1)
{
    return v1 ? read_limit(mount, "/memory", cgroup, "memory.limit_in_bytes")
              : number_min(read_limit(mount, "", cgroup, "memory.max"),
                           read_limit(mount, "", cgroup, "memory.high"));
}

uint64_t memory_limit_of_cgroup(const char *file, const char *mount)
{
    char line[FILENAME_MAX];
    uint64_t limit = UINT64_MAX;
    FILE *f = fopen(file, "r");

    if (f == NULL) {
        return unopened();
    }
    while (fgets(line, sizeof line, f) != NULL) {
        char *end = line + strcspn(line, "\n");
        char *cgroup = strchr(line, '/');
        bool v1 = strstr(line, ":memory:/") != NULL;
        if (!v1 && strncmp(line, "0::/", 4) != 0) {
            continue;
        }
        while (end != NULL) {
            *end = '\0';
            limit = number_min(limit, own_limit(mount, cgroup, v1));
            end = strrchr(cgroup, '/');
        }
    }
    (void)fclose(f);
    return limit;
}

static struct memory_limit_reading last;

uint64_t memory_limit(void)
{
    static uint64_t last_of_cgroup = UINT64_MAX;
    uint64_t of_cgroup =
        memory_limit_of_cgroup("/proc/self/cgroup", "/sys/fs/cgroup");
    uint64_t limit = uv_get_total_memory();
    struct rlimit space;

    last.machine_bytes = limit;
    /* Stacks and arenas take address space that is never resident. */
    if (getrlimit(RLIMIT_AS, &space) == 0) {
        limit = number_min(limit, space.rlim_cur / 2);
    }
    if (of_cgroup != 0) {
        last_of_cgroup = of_cgroup;
    }
    last.limit_bytes = number_min(limit, last_of_cgroup);
    return last.limit_bytes;
}

struct memory_limit_reading memory_limit_last(void)
{
    if (last.limit_bytes == 0) {
        (void)memory_limit();
    }
    return last;
}
