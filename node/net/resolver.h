/*
 * A cache of the addresses of the host names that this node connects to.
 *
 * resolver_get answers at once with the result of the last lookup, and starts a
 * new lookup unless one is in progress. So a slow name server delays only the
 * first connection to a name, and does not delay other names. Lookups do not
 * use the thread pool of libuv, and resolver_close does not wait for them.
 *
 * A zeroed struct resolver is ready for use. Thread: the loop.
 */
#ifndef NODE_NET_RESOLVER_H
#define NODE_NET_RESOLVER_H

#include <stdbool.h>
#include <uv.h>

#include "node/wire/address.h"
#include "util/list.h"
#include "util/lookup.h"

enum {
    /* With more names, the least recently used name is evicted. */
    RESOLVER_NAMES_MAX = 160,
    RESOLVER_SLOW_MS = 1000, /* a longer lookup is logged */
    RESOLVER_SLOW_LOG_MS = 60000
};

/* `changed` is called when any name has new addresses; host is borrowed. The
 * callback may call resolver_get, but must not add or remove a watch. */
struct resolver_watch {
    void (*changed)(void *ctx, const char *host);
    void *ctx;
    struct list_link link;
};

struct resolver {
    struct resolver_name *names; /* the most recently used first */
    struct list watches;
    bool is_notifying;
};

/* Drop all names. The loop then frees the lookups that were in progress. */
void resolver_close(struct resolver *r);

/* w is retained until resolver_unwatch. */
void resolver_watch(struct resolver *r, struct resolver_watch *w);
void resolver_unwatch(struct resolver *r, struct resolver_watch *w);

/* Get one of the addresses of a host: the one at index `turn`, modulo the
 * number of addresses. Returns 0 or an error of libuv: UV_EAGAIN if the first
 * lookup has not ended yet, else the reason why the last lookup has failed. */
int resolver_get(struct resolver *r, uv_loop_t *loop,
                 const struct address *address, unsigned turn,
                 union lookup_address *out);

#endif
