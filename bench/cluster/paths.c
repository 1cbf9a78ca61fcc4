#include "bench/cluster/paths.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench/cluster/loop.h"

const char *paths_programs(void)
{
    static char folder[PATH_MAX];
    if (folder[0] == '\0') {
        if (realpath("/proc/self/exe", folder) == NULL) {
            die("cannot find this program: /proc/self/exe: %s",
                strerror(errno));
        }
        *strrchr(folder, '/') = '\0';
    }
    return folder;
}

/* Write the path of `name` in the parent of the programs' folder to out, and
 * return out. */
static const char *in_prefix(char out[PATH_MAX], const char *name)
{
    const char *folder = paths_programs(), *end = strrchr(folder, '/');
    (void)snprintf(out, PATH_MAX, "%.*s/%s",
                   end != NULL ? (int)(end - folder) : 0, folder, name);
    return out;
}

const char *paths_drivers(void)
{
    static char path[PATH_MAX];
    return in_prefix(path, "libexec/concordkv");
}

const char *paths_results(void)
{
    static char path[PATH_MAX];
    return access(in_prefix(path, "CMakeCache.txt"), F_OK) == 0
               ? in_prefix(path, "bench-results")
               : "bench-results";
}
