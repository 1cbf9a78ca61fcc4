/* The lease: the gateway's state of its session in the cluster. That session
 * stores the replies to the gateway's writes (node/command/stamp.h).
 *
 * The first write or subscription opens the session. After a failover, the
 * gateway renews it with a higher epoch before it sends a write. The node
 * answers that renewal with the stored replies of all writes whose reply was
 * lost.
 *
 * Each try to open a session uses a new id. So a try that arrives late cannot
 * create a session again that has had writes and has ended. If the outcome of a
 * try is unknown, a renewal shows whether it has opened the session. */
#ifndef GATEWAY_LOGIC_LEASE_H
#define GATEWAY_LOGIC_LEASE_H

#include "gateway/logic/call.h"

/* Invariant: is_current implies an open session and an active link. */
struct lease {
    uint64_t session; /* 0: none */
    uint32_t epoch;
    bool is_wanted;     /* a client has written or subscribed */
    bool is_open;       /* the cluster has confirmed this session */
    bool is_current;    /* the active link has this epoch */
    int change;         /* the kind of stamp_change in progress; 0: none */
    uint64_t n_changes; /* that were sent */
    uint64_t asked_ms, renewed_ms; /* real time */
    /* The error of the last change, which is repeated at retry_ms. */
    struct buffer refusal;
    uint64_t retry_ms;
};

/* Whether writes can be sent. If not, the session is opened or renewed, and all
 * callers are woken afterwards. */
bool lease_is_ready(struct gateway *g);
/* Note the reply to a stamped call. True: the call has not run, because its
 * session has ended. */
bool lease_note_reply(struct gateway *g, const struct call *call,
                      struct bytes reply);
/* Call it when the active link is lost, and before the gateway is freed. */
void lease_link_lost(struct gateway *g);
/* Handle LINK_CHANGED. */
void lease_changed(struct gateway *g, struct bytes reply);
/* Open, renew or close the session if that is due. */
void lease_flush(struct gateway *g);

#endif
