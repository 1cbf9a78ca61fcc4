/* A "round" waits until the blocked clients that the applied entries have woken
 * have their elements, on any node. The client that has pushed waits for that
 * round (node/session/wake.h). One round runs at a time, for many clients.
 *
 * This node asks itself and the peers that have such waiters. Each answers when
 * it has applied the entries, and its pops are committed. If a pop may wake a
 * further client, as BLMOVE can, all nodes with waiters are asked again.
 *
 * A peer that does not answer within half of peers_timeout_ms loses the
 * positions of its waiters in the cluster-wide order (turn.h). So it is not
 * asked again until it has caught up.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_BLOCKING_ROUND_H
#define NODE_CLIENT_BLOCKING_ROUND_H

#include "node/client/peers.h"

struct round_question {
    uint64_t index;     /* serve the waiters through this entry */
    uint64_t pop_id;    /* the last pop, once is_served */
    uint64_t waking_id; /* forward.waking_id when is_served was last set */
    bool is_served, wakes;
};

/* A zeroed struct is the initial state. Slot PEERS_MAX stands for this node. */
struct round {
    uint32_t awaited; /* the nodes that have not answered */
    uint64_t index;   /* of the question that they have got */
    uint64_t again;   /* the index of the next question; 0: there is none */
    uint64_t due_ms;  /* 0: no round is in progress */
    unsigned n_repeats;
    uint32_t asking; /* the nodes whose question is unanswered here */
    struct round_question questions[PEERS_MAX + 1];
};

/* Answer questions, and begin or end a round. Call it after blocked_serve. */
void round_serve(struct core *s);
uint64_t round_deadline_ms(const struct core *s);
/* Handle a note with the topic PEERS_POPS or PEERS_POPS_WANTED. */
void round_note(struct core *s, unsigned slot, const struct wire_message *m);
/* The connection of the peer in this slot was opened or has closed. */
void round_peer(struct core *s, unsigned slot);

#endif
