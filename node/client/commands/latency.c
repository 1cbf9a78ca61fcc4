#include "node/client/commands/latency.h"

#include <stdlib.h>

#include "node/resp/resp.h"
#include "node/session/core.h"

enum { BOUNDS_MAX = 63 };

/* For each power of two, the number of all calls that took less time. A bound
 * that adds no call is omitted. */
static void put_bounds(const struct histogram *h, bool resp3,
                       struct buffer *reply)
{
    uint64_t below[BOUNDS_MAX + 1] = {0}; /* [i + 1] is for the bound 2^i */
    unsigned bucket = 0, n = 0;
    for (unsigned i = 0; i < BOUNDS_MAX; i++) {
        below[i + 1] = below[i];
        for (; bucket < histogram_bucket(UINT64_C(1) << i); bucket++) {
            below[i + 1] += h->counts[bucket];
        }
        n += below[i + 1] > below[i];
    }
    resp_pairs(reply, resp3, n);
    for (unsigned i = 0; i < BOUNDS_MAX; i++) {
        if (below[i + 1] > below[i]) {
            resp_integer(reply, INT64_C(1) << i);
            resp_integer(reply, (int64_t)below[i + 1]);
        }
    }
}

void latency_histogram(const struct request *r, struct buffer *reply)
{
    const struct service_calls *calls = r->core->calls;
    unsigned n_commands, n = 0;
    const struct command *table = command_table(&n_commands);
    bool *shown = calloc(n_commands, sizeof *shown);
    char name[COMMAND_NAME_MAX];
    if (shown == NULL) {
        resp_error(reply, "ERR out of memory");
        return;
    }
    for (uint32_t i = 2; i < r->argc; i++) {
        const struct command *c = command_find(r->argv[i]);
        if (c != NULL) {
            shown[c - table] = true;
        }
    }
    for (unsigned i = 0; i < n_commands; i++) {
        shown[i] = (shown[i] || r->argc == 2) && calls[i].times_us != NULL;
        n += shown[i];
    }
    resp_pairs(reply, r->resp3, n);
    for (unsigned i = 0; i < n_commands; i++) {
        if (shown[i]) {
            (void)command_name_lower(table[i].name, name);
            resp_text(reply, name);
            resp_pairs(reply, r->resp3, 2);
            resp_text(reply, "calls");
            resp_integer(reply, (int64_t)calls[i].times_us->n);
            resp_text(reply, "histogram_usec");
            put_bounds(calls[i].times_us, r->resp3, reply);
        }
    }
    free(shown);
}
