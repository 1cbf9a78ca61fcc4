/* The order of waiters across nodes, so that the oldest gets the next element.
 *
 * A waiter draws a ticket from a Lamport clock, and its node tells the peers
 * when it joins and leaves its queues. A node sends an attempt only if elements
 * remain after the older waiters of its peers have taken theirs. So all nodes
 * agree who takes an element, and no attempt is futile. This only delays
 * attempts; the log alone decides who gets an element.
 *
 * A waiter that has left with elements still counts until this node has applied
 * its pop, as the local store has these elements until then.
 *
 * Invariant: while a waiter defers, a place that it defers to has a time limit
 * or awaits a committed entry. The end of a place marks its queue.
 *
 * Failure cases:
 * - A peer disconnects: its places are dropped.
 * - A peer does not use its turn within half of peers_patience_ms: all its
 *   places are dropped. It sends them again when it has caught up.
 * - A waiter has more than TURN_KEYS_MAX keys, or a peer more than
 *   TURN_PLACES_MAX places: the others are unknown here, and attempts compete.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_TURN_H
#define NODE_CLIENT_TURN_H

#include "node/client/peers.h"
#include "node/client/waiter.h"

enum { TURN_KEYS_MAX = 64, TURN_PLACES_MAX = 64 * 1024 };

/* Of a waiter of this node. */
struct turn {
    struct list_link link; /* while is_announced */
    const struct waiter *waiter;
    uint64_t ticket;
    uint64_t count; /* elements that it takes, at most */
    bool is_announced;
};

/* A zeroed one is empty. The slot PEERS_MAX stands for this node. */
struct turn_index {
    uint64_t clock;
    struct list announced;
    struct table lines, places;
    struct list by_peer[PEERS_MAX + 1]; /* lines */
    uint64_t n_places[PEERS_MAX + 1];
    struct list timed;     /* places whose turn it is, by their limit */
    struct list gone;      /* places that await an entry, by its index */
    uint64_t result_index; /* see turn_result */
    struct buffer changes; /* not sent yet */
    /* Peers that need all places, when this node has applied that index. */
    uint32_t outdated;
    uint64_t wanted_index[PEERS_MAX], retry_ms;
};

/* Draw a ticket. The waiter is retained until turn_leave. */
void turn_init(struct core *s, struct turn *t, const struct waiter *w,
               uint64_t count);
/* Tell the peers of a waiter, unless that was done. */
void turn_announce(struct core *s, struct turn *t);
/* End its turn; a second call has no effect. has_taken: it has got elements,
 * and still has its claim. */
void turn_leave(struct core *s, struct turn *t, bool has_taken);
/* Whether the older waiters of the peers leave some of n elements to t. If not,
 * their time limit begins. */
bool turn_has_come(struct core *s, const struct turn *t,
                   const struct waiter_queue *q, uint64_t n);
/* The queue has no elements, so no waiter is late. */
void turn_rest(struct core *s, const struct waiter_queue *q);
/* Whether any waiter may be deferring to another. */
bool turn_is_awaited(const struct core *s);

/* The leader has answered a write of this node, whose entry has this index. */
void turn_result(struct core *s, uint64_t index);
/* Drop the places whose entries are applied. */
void turn_applied(struct core *s);
/* A PEERS_TURNS or PEERS_TURNS_WANTED. */
void turn_note(struct core *s, unsigned slot, const struct wire_message *m);
/* The connection of this slot was opened or has closed. */
void turn_peer(struct core *s, unsigned slot);
void turn_timer(struct core *s);
uint64_t turn_deadline_ms(const struct core *s);
void turn_close(struct core *s);

#endif
