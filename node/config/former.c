#include "node/config/former.h"

#include <string.h>

#include "node/config/private.h"

const struct former former_options[] = {
    {"client-write-timeout-ms", "client-stall-timeout-ms"},
    {"outputs-bytes-max", "client-memory-bytes"},
    {"aio-filesystems", NULL},
    {"batch-bytes", NULL},
    {"batch-delay-ms", NULL},
    {"cache-bytes", NULL},
    {"client-args-max", NULL},
    {"client-bulk-bytes", NULL},
    {"client-bytes-max", NULL},
    {"client-inline-bytes", NULL},
    {"client-key-bytes", NULL},
    {"client-output-bytes", NULL},
    {"client-partial-timeout-ms", NULL},
    {"client-pending-max", NULL},
    {"client-queued-bytes", NULL},
    {"client-queued-max", NULL},
    {"client-request-bytes", NULL},
    {"client-watched-max", NULL},
    {"compact-age-s", NULL},
    {"compact-base-percent", NULL},
    {"compact-rate-bytes", NULL},
    {"compact-ratio-percent", NULL},
    {"compact-reserve-percent", NULL},
    {"compact-threshold", NULL},
    {"heartbeat-ms", NULL},
    {"inflight-entries", NULL},
    {"peer-queue-bytes", NULL},
    {"pending-bytes-max", NULL},
    {"query-bytes-max", NULL},
    {"reply-bytes-max", NULL},
    {"snapshot-entries", NULL},
    {"sync-batch-entries", NULL},
    {"transaction-bytes-max", NULL},
    {"uncommitted-bytes-max", NULL},
    {"uncommitted-entries-max", NULL},
    {NULL, NULL},
};

const struct former *former_find(const char *name, size_t size,
                                 int (*compare)(const char *a, const char *b,
                                                size_t n))
{
    for (const struct former *f = former_options; f->name != NULL; f++) {
        if (strlen(f->name) == size && compare(f->name, name, size) == 0) {
            return f;
        }
    }
    return NULL;
}

int former_set(struct config *c, const struct former *f, const char *label,
               const char *text, struct err_info *info)
{
    if (f->successor == NULL) {
        c->ignored |= UINT64_C(1) << (f - former_options);
        return 0;
    }
    return config_set_option(
        c, config_find(f->successor, strlen(f->successor), strncmp), label,
        text, info);
}

const char *former_take_ignored(struct config *c)
{
    int i;

    if (c->ignored == 0) {
        return NULL;
    }
    i = __builtin_ctzll(c->ignored);
    c->ignored &= c->ignored - 1;
    return former_options[i].name;
}
