/* SLOWLOG: the last slow requests of this node.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_SLOWLOG_H
#define NODE_SESSION_SLOWLOG_H

#include "node/session/options.h"
#include "node/session/request.h"

struct proposal;

/* The n entries before next_id, as SLOWLOG GET returns them */
struct slowlog {
    struct buffer entries[SERVICE_SLOWLOG_MAX];
    uint64_t next_id, n;
    uint64_t burst_ms, burst_us, n_burst; /* see exceeds_burst */
};

/* Record a request that took at least options.slowlog_us. */
void slowlog_add(const struct request *r, uint64_t us);
/* Record a request of another node whose script has run here for so long, if
 * that is slow. p is borrowed. */
void slowlog_add_script(struct core *s, const struct proposal *p, uint64_t us);
/* Keep only the newest n entries. */
void slowlog_trim(struct core *s, uint64_t n);
/* Execute SLOWLOG, already checked. */
void slowlog_command(struct core *s, uint32_t argc, const struct bytes *argv,
                     struct buffer *reply);

#endif
