/* The index of the clients that wait for elements ("waiters"), by key and by
 * timeout.
 *
 * A key has one queue for each kind of blocking command, and one for each
 * consumer group. A waiter has a "place" in one queue of each of its keys;
 * places are ordered oldest first. Keys and queues exist only while they have
 * waiters. A change of the store costs one lookup, and only "marks" the key's
 * queues; blocked_serve.c serves the marked queues later.
 *
 * A stream can have thousands of groups, and most changes concern none of them.
 * So a change marks the key itself instead of its groups' queues. Those queues
 * are marked later, if the stream was replaced or has an entry that is new to
 * one of the groups.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_BLOCKING_WAITER_H
#define NODE_CLIENT_BLOCKING_WAITER_H

#include "util/table.h"
#include "node/command/blocking.h"

struct waiter_key {
    struct table_link link;
    /* In waiter_index.marked_keys while is_marked. */
    struct list_link marked_link;
    bool is_marked;
    uint8_t db;
    /* `groups` has the queues of consumer groups, and `queues` all others. */
    struct list queues, groups;
    struct bytes name;
    /* Lets waiter_mark_groups skip changes that concern no group. Every group
     * whose queue is not marked was last served from the stream with the id
     * `stream`, and for all entries through `served`. stream is 0 if that is
     * not known for all groups. */
    uint64_t stream;
    struct stream_id served;
};

struct waiter_queue {
    struct list_link link;        /* in key->queues or key->groups */
    struct table_link table_link; /* its hash is the same on all nodes */
    struct list_link marked_link, delayed_link;
    bool is_marked;
    bool is_delayed; /* waits for memory for a waiter's reply */
    struct waiter_key *key;
    struct list places;
    enum blocking_kind kind;
    struct bytes group;
    /* The number of waiters with a pop in progress on this queue (a "claim"),
     * and the most elements that those pops take together. */
    uint64_t n_claims, n_claimed;
    /* For XREAD: no place in the queue has an `after` below this id. */
    struct stream_id lowest;
};

struct waiter_place {
    struct list_link link;
    /* NULL if the command names this key twice, and this is the repetition. */
    struct waiter_queue *queue;
    struct waiter *waiter;
    struct stream_id after; /* XREAD waits for entries after this id */
};

struct waiter {
    void *ctx;
    struct waiter_queue *claim; /* the queue of its pop in progress; or NULL */
    uint64_t n_claimed;
    uint64_t due_ms;
    /* Its position in waiter_index.heap; 0: it has no timeout. */
    size_t heap_at;
    uint32_t n_places;
    struct waiter_place places[]; /* in the order of the keys */
};

/* A zeroed index is empty. */
struct waiter_index {
    struct table keys, queues;
    struct list marked_keys;
    /* The queues that must be served, and those that wait for memory for a
     * reply. */
    struct list marked, delayed;
    bool all_marked;
    /* A heap of the waiters with a timeout, ordered by due_ms; position 0 is
     * unused. */
    struct waiter **heap;
    size_t n_timed, heap_capacity;
    size_t n;        /* the number of waiters */
    size_t n_groups; /* the number of queues of consumer groups */
};

/* The memory that a waiter for this call needs, assuming that no other waiter
 * shares its keys. */
uint64_t waiter_size(const struct blocking_call *call);
/* Append a waiter to the queues of its keys. ctx is retained. NULL: out of
 * memory. */
struct waiter *waiter_new(struct waiter_index *x, unsigned db,
                          const struct blocking_call *call, void *ctx);
/* Remove a waiter from its queues, end its claim and its timeout, and free
 * it. */
void waiter_free(struct waiter_index *x, struct waiter *w);
/* NULL if no client waits for the key. */
struct waiter_key *waiter_find_key(const struct waiter_index *x, unsigned db,
                                   struct bytes name);
/* The hash of a queue that belongs to no consumer group. */
uint64_t waiter_hash(unsigned db, struct bytes key, enum blocking_kind kind);

/* ---- queues that may have something for their waiters ---- */

/* Mark the queues of a key that has changed, or of all keys if key is NULL.
 * `present` is false if the key was deleted. Does not access the store. */
void waiter_mark(struct waiter_index *x, unsigned db, const struct bytes *key,
                 bool present);
void waiter_mark_group(struct waiter_index *x, unsigned db, struct bytes key,
                       struct bytes group);
/* Mark the queues whose table_link has this hash. */
void waiter_mark_hash(struct waiter_index *x, uint64_t hash);
void waiter_mark_own(struct waiter_index *x, const struct waiter *w);
void waiter_mark_queue(struct waiter_index *x, struct waiter_queue *q);
static inline bool waiter_any_marked(const struct waiter_index *x)
{
    return x->all_marked || !list_is_empty(&x->marked) ||
           !list_is_empty(&x->marked_keys);
}
/* Unmark and return the queue that was marked first; NULL: there is none. */
struct waiter_queue *waiter_take_marked(struct waiter_index *x);
/* Unmark and return the first marked key; only keys with consumer groups are
 * marked. NULL: there is none. Call waiter_mark_groups for the key next. */
struct waiter_key *waiter_take_marked_key(struct waiter_index *x);
/* Mark the queues of a key's consumer groups, unless all of them were already
 * served from the stream as it is now. `now` is the result of blocking_supply
 * for the key with BLOCKING_READ. */
void waiter_mark_groups(struct waiter_index *x, struct waiter_key *k,
                        const struct blocking_supply *now);
/* Record the state of the stream from which a group's queue is being served,
 * for waiter_mark_groups. */
void waiter_set_served(struct waiter_queue *q,
                       const struct blocking_supply *supply);
/* Add a queue to the end of the list `delayed`, or remove it. A queue that is
 * already in the list keeps its position. */
void waiter_set_delayed(struct waiter_index *x, struct waiter_queue *q,
                        bool is_delayed);

/* Record that w has sent a pop for up to n elements of a queue's key. w must
 * not already have such a claim. */
void waiter_claim(struct waiter *w, struct waiter_queue *q, uint64_t n);
/* End the claim of w, if it has one, and mark the claimed queue so that it is
 * served again. */
void waiter_unclaim(struct waiter_index *x, struct waiter *w);

/* For XREAD: set the id after which a place waits, and the lowest such id of a
 * queue. */
void waiter_set_after(struct waiter_place *place, struct stream_id after);
void waiter_set_lowest(struct waiter_queue *q, struct stream_id lowest);

/* ---- timeouts ---- */

/* Give a timeout to a waiter that has none. */
void waiter_time(struct waiter_index *x, struct waiter *w, uint64_t due_ms);
/* The time of the earliest timeout; UINT64_MAX if there is none. */
uint64_t waiter_due_ms(const struct waiter_index *x);
/* Remove the earliest timeout, and return its waiter. At least one waiter must
 * have a timeout. */
struct waiter *waiter_take_due(struct waiter_index *x);

#endif
