/* The index of clients that wait for elements: by key, and by timeout.
 *
 * A key has a queue for each kind of call and each consumer group. A waiter has
 * a place in one queue of each of its keys, oldest first. Keys and queues exist
 * while they have waiters. A change of the store costs one lookup, and only
 * marks its key: blocked.c serves the marked keys later.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_WAITER_H
#define NODE_CLIENT_WAITER_H

#include "node/client/table.h"
#include "node/command/blocking.h"

struct waiter_key {
    struct table_link link;
    struct list_link marked_link; /* while `marked` */
    bool marked;
    uint8_t db;
    struct list queues;
    struct bytes name;
};

struct waiter_queue {
    struct list_link link; /* in its key */
    struct waiter_key *key;
    struct list places;
    enum blocking_kind kind;
    struct bytes group;
    /* Waiters with a claim, and the elements that they may take. */
    uint64_t n_claims, n_claimed;
    struct stream_id lowest; /* BLOCKING_READ: no place has a lower `after` */
};

struct waiter_place {
    struct list_link link;
    struct waiter_queue *queue; /* NULL: an earlier place has the same key */
    struct waiter *waiter;
    struct stream_id after; /* BLOCKING_READ */
};

struct waiter {
    void *ctx;
    struct waiter_queue *claim; /* or NULL */
    uint64_t n_claimed;
    uint64_t due_ms;
    size_t heap_at; /* 0: it has no timeout */
    uint32_t n_places;
    struct waiter_place places[]; /* in the order of the keys */
};

/* A zeroed index is empty. */
struct waiter_index {
    struct table keys;
    struct list marked;
    bool all_marked;
    struct waiter **heap; /* by due_ms, from position 1 */
    size_t n_timed, heap_capacity;
    size_t n; /* waiters */
};

/* The memory of a waiter for this call, if it shares no key. */
uint64_t waiter_size(const struct blocking_call *call);
/* Append a waiter to the queues of its keys. ctx is retained. NULL: out of
 * memory. */
struct waiter *waiter_new(struct waiter_index *x, unsigned db,
                          const struct blocking_call *call, void *ctx);
/* Also ends its claim and its timeout. */
void waiter_free(struct waiter_index *x, struct waiter *w);

/* ---- keys that may have something for their waiters ---- */

/* key NULL: all keys. Does not use the store. */
void waiter_mark(struct waiter_index *x, unsigned db, const struct bytes *key);
/* The keys whose link has this hash, which is the same on all nodes. */
void waiter_mark_hash(struct waiter_index *x, uint64_t hash);
void waiter_mark_own(struct waiter_index *x, const struct waiter *w);
static inline bool waiter_any_marked(const struct waiter_index *x)
{
    return x->all_marked || !list_is_empty(&x->marked);
}
/* Unmark and return the key that was marked first; NULL: there is none. */
struct waiter_key *waiter_take_marked(struct waiter_index *x);

/* Note that w, which has no claim, is about to take n elements from a queue. */
void waiter_claim(struct waiter *w, struct waiter_queue *q, uint64_t n);
/* End its claim, if it has one, and mark that key. */
void waiter_unclaim(struct waiter_index *x, struct waiter *w);

/* BLOCKING_READ */
void waiter_set_after(struct waiter_place *place, struct stream_id after);
void waiter_set_lowest(struct waiter_queue *q, struct stream_id lowest);

/* ---- timeouts ---- */

/* Give a timeout to a waiter that has none. */
void waiter_time(struct waiter_index *x, struct waiter *w, uint64_t due_ms);
/* Of the earliest timeout; UINT64_MAX: there is none. */
uint64_t waiter_due_ms(const struct waiter_index *x);
/* End the earliest timeout, and return its waiter. There must be one. */
struct waiter *waiter_take_due(struct waiter_index *x);

#endif
