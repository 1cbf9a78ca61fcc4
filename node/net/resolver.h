/* The addresses of the host names that this node connects to.
 *
 * resolver_get answers at once with what the last lookup has found, and starts
 * the next one unless it is in progress. So a slow name server delays only the
 * first connection to a name, and no other name. Lookups do not use the thread
 * pool of libuv, and resolver_close does not wait for them.
 *
 * A zeroed struct resolver is ready for use. Thread: the loop. */
#ifndef NODE_NET_RESOLVER_H
#define NODE_NET_RESOLVER_H

#include <stdbool.h>
#include <uv.h>

#include "node/wire/address.h"
#include "util/lookup.h"

enum {
    RESOLVER_NAMES_MAX = 160, /* then the least recently used is evicted */
    RESOLVER_SLOW_MS = 1000,  /* a longer lookup is logged */
    RESOLVER_SLOW_LOG_MS = 60000
};

/* Is called when any name has new addresses; host is borrowed. It may call
 * resolver_get, but neither add nor remove a watch. */
struct resolver_watch {
    void (*changed)(void *ctx, const char *host);
    void *ctx;
    struct resolver_watch *next;
};

struct resolver {
    struct resolver_name *names; /* the most recently used first */
    struct resolver_watch *watches;
    bool is_notifying;
};

/* Drop all names. The loop then frees the lookups that were in progress. */
void resolver_close(struct resolver *r);

/* w is retained until resolver_unwatch. */
void resolver_watch(struct resolver *r, struct resolver_watch *w);
void resolver_unwatch(struct resolver *r, struct resolver_watch *w);

/* Get address number turn, modulo their number. Returns 0 or a code of libuv:
 * UV_EAGAIN the first lookup has not ended; else why the last one has failed.
 */
int resolver_get(struct resolver *r, uv_loop_t *loop,
                 const struct address *address, unsigned turn,
                 union lookup_address *out);

#endif
