/* Pauses the writes of a cluster through concordctl; see cluster_pause.h. */
#include "dropin/cluster_pause.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "dropin/child.h"
#include "util/growth_record.h"
#include "util/value.h"

#define EXEC_DIRECT "concordctl", "exec", "--direct"
#define TEN_YEARS_MS "315360000000"

/* A URL can have a password, so the endpoints go into the environment. */
static int prepare(void *ctx)
{
    const struct bytes *endpoints = ctx;
    char *text = strndup((const char *)endpoints->data, endpoints->size);
    int rc = text != NULL ? setenv(GROWTH_ENDPOINTS, text, 1) : -1;

    free(text);
    return rc == 0 && freopen("/dev/null", "w", stdout) != NULL ? 0 : -1;
}

static bool run_at(struct bytes endpoints, const char *const *words)
{
    pid_t pid = child_start(words, prepare, &endpoints);
    int status = -1;

    return pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

static struct bytes all_endpoints(void)
{
    const char *text = getenv(GROWTH_ENDPOINTS);

    return bytes_of(text != NULL ? text : "");
}

int cluster_pause(struct err_info *info)
{
    static const char *const hold[] = {EXEC_DIRECT,  "CLIENT", "PAUSE",
                                       TEN_YEARS_MS, "WRITE",  NULL};
    /* A write from before the pause can still commit after the export. Without
     * its connection, it is not acknowledged. */
    static const char *const disconnect[] = {EXEC_DIRECT, "CLIENT", "KILL",
                                             "TYPE",      "normal", NULL};
    struct bytes rest = all_endpoints(), endpoint;

    fprintf(stderr, "concordkv-dropin: pausing the writes of the cluster; to "
                    "use it again, run 'concordctl exec CLIENT UNPAUSE'\n");
    /* A node passes the pause on, but replies OK even if a peer misses it. */
    while (value_next(&rest, ',', &endpoint)) {
        if (!run_at(endpoint, hold) || !run_at(endpoint, disconnect)) {
            return err_set(info, ERR_IO,
                           "cannot pause the writes of a node: correct the "
                           "cause above; if the node is lost, name only the "
                           "others in " GROWTH_ENDPOINTS);
        }
    }
    return 0;
}

void cluster_unpause(void)
{
    static const char *const words[] = {EXEC_DIRECT, "CLIENT", "UNPAUSE", NULL};

    if (run_at(all_endpoints(), words)) {
        fprintf(stderr, "concordkv-dropin: the cluster accepts writes again\n");
    }
}
