/* Decides which blocked clients to wake: those whose keys have got elements,
 * and those whose timeout has passed. blocked.h describes the design.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_BLOCKING_BLOCKED_SERVE_H
#define NODE_CLIENT_BLOCKING_BLOCKED_SERVE_H

#include <stdbool.h>
#include <stdint.h>

struct core;

/* Whether the store may be read, and attempts sent. */
bool blocked_may_serve(const struct core *s);
/* Serve the clients that wait for keys that have changed. advance_all calls
 * this through core.serve. */
void blocked_serve(struct core *s);
/* When blocked_timer must be called next, followed by advance_all. */
uint64_t blocked_deadline_ms(const struct core *s);
void blocked_timer(struct core *s);

#endif
