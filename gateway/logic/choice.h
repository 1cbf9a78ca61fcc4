/* Chooses the active node, whose link carries all clients.
 *
 * The gateway moves to another node for these reasons, which the event
 * node_chosen names:
 * - leader: that node reports that it leads, in a newer term or while the
 *   active node follows. Nodes report this at once, so a frozen leader is left
 *   when the cluster replaces it.
 * - ready: no active node has served for FOLLOWER_MS, and that node has a
 *   leader.
 * - silence: the active node has not answered a ping for SILENCE_MIN_MS, but
 *   that node has. Large requests and recent moves extend that time. A leader
 *   is not left while its followers report it as silent too: they either
 *   replace it, or know that it is busy.
 * - distance, lag: see route.h. These replace the first two reasons while
 *   --route nearest uses a follower.
 * - cluster: its cluster takes the place of the own one; see clusters.h.
 *
 * A move loses the replies to calls that cannot be repeated, such as a transfer
 * of leadership. So for leader and lag, it waits up to STAY_MS for these
 * replies, unless the active node has been silent for PROBE_MS. That node
 * serves the other clients in the meantime.
 *
 * It also closes the active link without a successor, and then connects again:
 * - The connection has failed, or the node has ended it or sent no valid frame.
 * - The gateway has no memory for a frame.
 * - The node has been silent for SILENCE_MAX_MS, or has sent no status for
 *   STATUS_MAX_MS.
 * - Calls have waited on the link for wait_ms without service. They can fail
 *   only when they are off the link.
 * - The node has no leader, and holds writes that their client has abandoned.
 * - No client has logged in, and the traffic that the node accepts without a
 *   login is used up.
 *
 * Invariant: the active node is up. Leaving it closes its link, so it is
 * unknown whether its writes have run until the gateway has renewed its session
 * in the cluster (recovery.h). */
#ifndef GATEWAY_LOGIC_CHOICE_H
#define GATEWAY_LOGIC_CHOICE_H

#include "gateway/logic/gateway.h"

struct node;

struct choice {
    struct node *active; /* or NULL */
    uint64_t served_ms;  /* when the active node was last ready */
    uint64_t stay_ms;    /* when a delayed move is due; 0: there is none */
    /* The raised limit of silence after a recent move, and when it ends. */
    uint64_t silence_ms, silence_until_ms;
    uint64_t request_max; /* of the last active node; 0: unknown */
    uint64_t sought_term; /* the last whose leader had no link yet */
};

/* What the choice of a node records about each one. */
struct choice_record {
    uint64_t excused_ms; /* when a follower last reported this leader silent */
    /* The gateway has left this node because it was silent. As leader of that
     * term, the node is not preferred before this time. */
    uint64_t avoided_term, avoided_ms;
};

void choice_init(struct gateway *g);
/* Close the link to any node. reason: as for nodes_close. */
void choice_drop(struct gateway *g, struct node *node, const char *reason);
/* Close the active link if its node does not serve, so that the node drops
 * the requests that it has not begun. */
void choice_leave_unready(struct gateway *g);
/* Update served_ms. Call it before nodes_note_status, as the timer may sleep.
 */
void choice_note_time(struct gateway *g);
/* Whether a node serves, and nothing waits for its answer. */
bool choice_is_idle(const struct gateway *g);
/* When a link next needs the timer; at most IDLE_TICK_MS ahead. */
uint64_t choice_deadline_ms(const struct gateway *g);
/* Choose again, after nodes_note_status. */
void choice_note_status(struct gateway *g, struct node *node);
/* Make a delayed move if the replies that it waits for have arrived. */
void choice_note_replies(struct gateway *g);
/* Choose again, close silent links, and send the pings that are due. */
void choice_timer(struct gateway *g);

#endif
