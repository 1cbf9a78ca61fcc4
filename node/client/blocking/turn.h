/* Orders the blocked clients ("waiters") of all nodes, so that the client that
 * has waited longest gets the next element.
 *
 * Each waiter draws a ticket from a Lamport clock. Its node tells the peers
 * when the waiter joins and leaves the queue of a key, and each peer records
 * this as a "place". A node sends a pop for its own waiter only if elements
 * will remain after the older waiters of its peers have taken theirs. So the
 * nodes agree on who takes an element, and send no pops that would find
 * nothing. This only delays pops; the log alone decides who gets an element.
 *
 * A waiter that has left with elements keeps its place until this node has
 * applied its pop, because the local store shows those elements until then.
 *
 * Invariant: while a waiter lets an older place go first, at least one such
 * place has a time limit or only awaits a committed entry. When a place is
 * dropped, the local queue of its key is served again.
 *
 * Failure cases:
 * - A peer disconnects: its places are dropped.
 * - A peer does not use its turn within half of peers_timeout_ms: all its
 *   places are dropped. The peer sends them again when it has caught up.
 * - A waiter has more than TURN_KEYS_MAX keys, or a peer more than
 *   TURN_PLACES_MAX places: the excess places are unknown here, so the pops of
 *   several nodes may compete for an element.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_BLOCKING_TURN_H
#define NODE_CLIENT_BLOCKING_TURN_H

#include "node/client/peers.h"
#include "node/client/blocking/waiter.h"

enum { TURN_KEYS_MAX = 64, TURN_PLACES_MAX = 64 * 1024, TURN_SERVED_MAX = 256 };

/* A place of a peer whose waiter has left with elements. */
struct turn_served {
    uint64_t node_id, queue, ticket, index;
};

/* The position of one of this node's waiters in the cluster-wide order. */
struct turn {
    struct list_link link; /* in turn_index.announced while is_announced */
    const struct waiter *waiter;
    uint64_t ticket;
    uint64_t count; /* the most elements that the waiter takes */
    bool is_announced;
};

/* What this node knows about the waiters of all nodes. A zeroed struct is
 * empty. In the arrays, index PEERS_MAX stands for this node. */
struct turn_index {
    uint64_t clock;
    struct list announced;
    struct table lines, places;
    struct list by_peer[PEERS_MAX + 1]; /* the struct line items of each peer */
    uint64_t n_places[PEERS_MAX + 1];
    /* Places whose turn has come, ordered by their time limit. */
    struct list timed;
    /* Places whose waiter has left with elements, ordered by the index of the
     * entry that this node must apply before dropping them. */
    struct list gone;
    /* The log index of this node's write that the leader has answered last. */
    uint64_t result_index;
    /* The waiters that have joined or left, encoded for the peers but not sent
     * yet. */
    struct buffer changes;
    /* The peers that must be sent this node's complete list of waiters. Each
     * gets it once this node has applied wanted_index of that peer. */
    uint32_t outdated;
    uint64_t wanted_index[PEERS_MAX], retry_ms;
    /* A ring of the latest served places, and how many of all n_served have
     * been relayed to each peer. */
    struct turn_served served[TURN_SERVED_MAX];
    uint64_t n_served, n_relayed[PEERS_MAX];
};

/* Give a new client its ticket. */
void turn_init(struct core *s, struct turn *t, uint64_t count);
/* w is retained until turn_leave. */
void turn_set_waiter(struct turn *t, const struct waiter *w);
/* Tell the peers that this waiter is waiting, unless they were already told. */
void turn_announce(struct core *s, struct turn *t);
/* Undo turn_announce. The waiter keeps its ticket. */
void turn_withdraw(struct core *s, struct turn *t);
/* Remove a waiter from the order; a second call has no effect. Set has_taken if
 * it got elements, and in that case call this before waiter_unclaim. */
void turn_leave(struct core *s, struct turn *t, bool has_taken);
/* Whether any of the n available elements remain for t after the older waiters
 * of the peers have taken theirs. If not, the time limit starts within which
 * those waiters must take them. */
bool turn_has_come(struct core *s, const struct turn *t,
                   const struct waiter_queue *q, uint64_t n);
/* Stop the time limits of the peers' waiters for this queue, because its key
 * has no elements that they could take. */
void turn_stop_time_limits(struct core *s, const struct waiter_queue *q);
/* Whether a waiter of this node may currently be letting another waiter go
 * first. */
bool turn_is_awaited(const struct core *s);
/* The set of peers with a waiter for this key, or for any if key is NULL. */
uint32_t turn_peers(const struct core *s, unsigned db, const struct bytes *key);
/* A log index at or after all answered pops of this node. */
uint64_t turn_popped_index(const struct core *s);

/* Record the log index of a write of this node that the leader has just
 * answered. If the write was a pop, turn_leave reports that index to the
 * peers. */
void turn_result(struct core *s, uint64_t index);
/* Drop the places of waiters whose pops this node has now applied. */
void turn_applied(struct core *s);
/* Handle a note with the topic PEERS_TURNS or PEERS_TURNS_WANTED. */
void turn_note(struct core *s, unsigned slot, const struct wire_message *m);
/* Encode for this peer the places that the other peers have served since the
 * last call. Their own notes can reach it later than those of this node. */
void turn_relay(struct core *s, unsigned slot, struct buffer *body);
/* Drop the places that a peer has encoded with turn_relay. */
void turn_take_relayed(struct core *s, struct byte_reader *r);
/* Drop the places of the peer in this slot, and exchange complete lists with it
 * again, because its connection was opened or has closed. */
void turn_peer(struct core *s, unsigned slot);
void turn_timer(struct core *s);
uint64_t turn_deadline_ms(const struct core *s);
void turn_close(struct core *s);

#endif
