/* What the lower layers see of a client behind a gateway. node/service/guest.c
 * owns it.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_RELAY_H
#define NODE_SESSION_RELAY_H

#include "node/command/stamp.h"

struct session;

/* While its link has this much output, a client's requests add no more. */
enum { RELAY_LINK_OUTPUT_BYTES = 16 * 1024 * 1024 };

struct relay {
    struct session *carrier; /* the connection of the gateway */
    /* Of the request that is being submitted. */
    struct stamp stamp;
    uint32_t waited_ms;
    bool is_queued; /* see LINK_QUEUED */
    /* The client has gone, so no gateway will ask for a kept reply. */
    bool has_left;
    bool is_resuming; /* it gets no messages yet; see publish_replay */
    /* A reply ends the output. */
    void (*replied)(struct session *session);
    /* The buffer for a message of the entry that is being applied. */
    struct buffer *(*messages)(struct session *session);
    /* A new try of the first request must have this form, in RESP. */
    void (*rewrite)(struct session *session, struct bytes request);
};

#endif
