/* SLOWLOG: the last slow requests of this node.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_SLOWLOG_H
#define NODE_SESSION_SLOWLOG_H

#include "node/session/options.h"
#include "node/session/request.h"

struct proposal;

/* Holds the n entries with ids below next_id, encoded as SLOWLOG GET returns
 * them. */
struct slowlog {
    struct buffer entries[SERVICE_SLOWLOG_MAX];
    uint64_t next_id, n;
    /* A burst is a group of slow requests that end in the same millisecond and
     * took about the same time. These are its time, the duration of its first
     * request, and its number of requests. */
    uint64_t burst_ms, burst_us, n_burst;
};

/* Record a request that took at least options.slowlog_us. */
void slowlog_add(const struct request *r, uint64_t us);
/* Record a script that another node forwarded and that ran on this leader for
 * `us` microseconds, if that is at least options.slowlog_us. p is borrowed. */
void slowlog_add_script(struct core *s, const struct proposal *p, uint64_t us);
/* Keep only the newest n entries. */
void slowlog_trim(struct core *s, uint64_t n);
/* Execute a SLOWLOG command whose arguments have been checked. */
void slowlog_command(struct core *s, uint32_t argc, const struct bytes *argv,
                     struct buffer *reply);

#endif
