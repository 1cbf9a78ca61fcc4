/* The options of release 0.1 that were renamed or have no effect. */
#include "node/config/former.h"

#include <assert.h>
#include <string.h>

#include "node/config/private.h"

/* Set the option that has replaced f (its successor), or record that f was
 * ignored. */
static int set(const struct flag *f, void *target, struct bytes text,
               struct err_info *info)
{
    if (f->successor == NULL) {
        ((struct config *)target)->ignored |= UINT64_C(1)
                                              << (f - former_options);
        return 0;
    }
    f = flag_find(config_options, f->successor, strlen(f->successor), strncmp);
    assert(f->set == NULL);
    return flag_store(f, target, text, info);
}

#define FORMER(name_, successor_)                                              \
    .name = (name_), .successor = (successor_), .unit = "value", .set = set

const struct flag former_options[] = {
    {FORMER("client-write-timeout-ms", "client-stall-timeout-ms")},
    {FORMER("outputs-bytes-max", "client-memory-bytes")},
    {FORMER("aio-filesystems", NULL)},
    {FORMER("batch-bytes", NULL)},
    {FORMER("batch-delay-ms", NULL)},
    {FORMER("cache-bytes", NULL)},
    {FORMER("client-args-max", NULL)},
    {FORMER("client-bulk-bytes", NULL)},
    {FORMER("client-bytes-max", NULL)},
    {FORMER("client-inline-bytes", NULL)},
    {FORMER("client-key-bytes", NULL)},
    {FORMER("client-output-bytes", NULL)},
    {FORMER("client-partial-timeout-ms", NULL)},
    {FORMER("client-pending-max", NULL)},
    {FORMER("client-queued-bytes", NULL)},
    {FORMER("client-queued-max", NULL)},
    {FORMER("client-request-bytes", NULL)},
    {FORMER("client-watched-max", NULL)},
    {FORMER("compact-age-s", NULL)},
    {FORMER("compact-base-percent", NULL)},
    {FORMER("compact-rate-bytes", NULL)},
    {FORMER("compact-reserve-percent", NULL)},
    {FORMER("heartbeat-ms", NULL)},
    {FORMER("inflight-entries", NULL)},
    {FORMER("peer-queue-bytes", NULL)},
    {FORMER("pending-bytes-max", NULL)},
    {FORMER("query-bytes-max", NULL)},
    {FORMER("reply-bytes-max", NULL)},
    {FORMER("snapshot-entries", NULL)},
    {FORMER("transaction-bytes-max", NULL)},
    {FORMER("uncommitted-bytes-max", NULL)},
    {FORMER("uncommitted-entries-max", NULL)},
    {0},
};

int former_ignore_if_invalid(const struct flag *f, struct config *c, int status)
{
    if (status == 0 || c->is_loaded) {
        return status;
    }
    c->given[f - config_options].is_ignored = true;
    return 0;
}

const char *former_take_ignored(struct config *c)
{
    int i;

    for (i = 0; config_options[i].name != NULL; i++) {
        if (c->given[i].is_ignored) {
            c->given[i].is_ignored = false;
            return config_options[i].name;
        }
    }
    if (c->ignored == 0) {
        return NULL;
    }
    i = __builtin_ctzll(c->ignored);
    c->ignored &= c->ignored - 1;
    return former_options[i].name;
}
