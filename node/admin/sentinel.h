/* The command SENTINEL, and the event +switch-master.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_SENTINEL_H
#define NODE_ADMIN_SENTINEL_H

#include "node/session/request.h"
#include "node/wire/address.h"

enum { SENTINEL_WAIT_MS = 1000 }; /* SENTINEL waits this long for a leader */

/* The leader that clients were last notified of; 0: none */
struct sentinel_state {
    uint64_t wait_until_ms; /* while there is no leader; else 0 */
    uint64_t led_term;      /* if this node was the last leader; else 0 */
    uint64_t leader_id;
    struct address address, external;
};

extern const struct handler sentinel_handler;

/* Publish a change of the leader, if there is one, to the subscribers. */
void sentinel_leader_changed(struct core *s);

#endif
