/* How a client ends. The client's side and the gateway's side each have a
 * state.
 *
 * A client that times out closes its connection, and its library may repeat the
 * request on another one. Such a client has "given up". What happens to each of
 * its writes depends on how far that write has got:
 * - Not sent yet: it is never sent, and gets -CLUSTERDOWN.
 * - On the link: the node is asked to drop the write if it has not begun it. A
 *   write that has begun runs, once.
 * - In doubt, because the link was lost: it is never sent again. The first try
 *   may have run, or may still run until the failover is complete.
 * - A pop that has run: its elements are pushed back. Transactions and scripts
 *   are not undone.
 *
 * So a retry can double only a write that a node already had. If such a write
 * is abandoned in an outage, the gateway closes every client that sends a new
 * request, as a Redis that is down would. That lasts until a node serves again.
 * The option --wait-ms turns it off.
 *
 * A client that closes without having waited is taken for a shell pipe, as into
 * nc. All its requests run, up to the first one that would block.
 *
 * Invariants: the gateway takes requests only while the client is open. A
 * finished client has no calls, no slots for stored replies (slots.h), and no
 * place on the link. */
#ifndef GATEWAY_LOGIC_ENDING_H
#define GATEWAY_LOGIC_ENDING_H

#include "gateway/logic/call.h"

enum ending_client {
    CLIENT_OPEN,
    CLIENT_CLOSED, /* it sends no more, but may still read */
    CLIENT_GAVE_UP /* it has closed after waiting in vain */
};

enum ending_gateway {
    ENDING_SERVING,
    ENDING_DRAINING, /* takes no more requests, and answers those it has */
    ENDING_FINISHED, /* closes the socket once the output is sent */
    ENDING_EVICTED   /* has dropped the output, and closes the socket at once */
};

/* A client begins zeroed. A push-back client (returns.h) begins as draining. */
struct ending {
    enum ending_client client;
    enum ending_gateway gateway;
    uint64_t heard_tick; /* gateway_n_ticks when bytes last moved */
    bool is_paused; /* its input is not read, or it does not read its output */
};

struct ending_total {
    bool is_stopping;    /* the gateway drains all clients */
    uint64_t refuses_ms; /* later requests may be retries; 0: none is */
    uint64_t heard_tick; /* the latest of all clients */
};

/* ---- the client's side ---- */

/* Bytes have moved, so the client does not wait in vain. */
void ending_note_traffic(struct caller *c);
/* Set is_paused. The time of a pause does not count as waiting. */
void ending_set_paused(struct caller *c, bool is_paused);
/* The input has ended. Decides whether the client has given up. */
void ending_close_input(struct caller *c);

/* ---- the rules for a client that has closed ---- */

/* Whether its unsent calls may still be sent. */
bool ending_may_send(const struct caller *c);
/* Whether its unsent calls must now fail instead. */
bool ending_fails_unsent(const struct caller *c);
/* Whether it has abandoned writes on the link. If that node has no leader, the
 * link must be closed, so that the node drops them. */
bool ending_has_abandoned_writes(const struct caller *c);
/* Report the end of the input to the active node. */
void ending_report_input(struct caller *c);
/* If the output has elements for which the client no longer waits, push them
 * back, and finish the client. */
void ending_return_elements(struct caller *c);
/* Whether a call of any client may repeat a write that was abandoned in this
 * outage. */
bool ending_may_be_retry(const struct caller *c, const struct call *call);
/* A node serves, so the outage is over. */
void ending_note_service(struct gateway *g);

/* ---- the gateway's side ---- */

/* Take no further requests: of one client, or of each once its transaction is
 * complete. */
void ending_drain(struct caller *c);
void ending_drain_all(struct gateway *g);
bool ending_takes_requests(const struct caller *c);
/* Finish a client that takes no requests and has nothing left to wait for. */
void ending_finish_if_due(struct caller *c);
/* Drop the calls of a client, and close it once its output is sent. reason: for
 * the server log; NULL: the client expects the end, so nothing is logged. */
void ending_finish(struct caller *c, const char *reason);
/* Finish a client that no node has served in time. */
void ending_finish_overdue(struct caller *c);
/* Finish a client, and drop its output too. With has_memory, the popped
 * elements in that output are pushed back; otherwise they count as lost. */
void ending_evict(struct caller *c, const char *reason, bool has_memory);
/* Close a client that is idle for the timeout of the active node, or has
 * stalled in a request or a reply for stall_timeout_ms. */
void ending_check_time(struct caller *c);
/* Handle LINK_CLOSED. */
void ending_note_closed(struct caller *c, bool has_lost_replies);
/* Detach a push-back client that a node has refused or closed, and let it try
 * again later. False: it has tried long enough. */
bool ending_postpone(struct caller *c, bool may_have_run);

#endif
