/* The index of clients that wait for elements: by key, and by timeout.
 *
 * A key has a queue for each kind of call and each consumer group. A waiter has
 * a place in one queue of each of its keys, oldest first. Keys and queues exist
 * while they have waiters. A change of the store costs one lookup, and only
 * marks queues: blocked.c serves them later.
 *
 * A stream can have thousands of groups, and most changes concern none of them.
 * So a change only marks the key for its groups. Their queues are marked later,
 * if the key then has another stream, or an entry that is new to one of them.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_WAITER_H
#define NODE_CLIENT_WAITER_H

#include "node/client/table.h"
#include "node/command/blocking.h"

struct waiter_key {
    struct table_link link;
    struct list_link marked_link; /* while is_marked */
    bool is_marked;
    uint8_t db;
    struct list queues, groups; /* the latter are the queues of groups */
    struct bytes name;
    /* Each group that is not marked has been served for this stream (0: some
     * have not), and for all entries through `served`. */
    uint64_t stream;
    struct stream_id served;
};

struct waiter_queue {
    struct list_link link;        /* in its key */
    struct table_link table_link; /* its hash is the same on all nodes */
    struct list_link marked_link, delayed_link;
    bool is_marked;
    bool is_delayed; /* a waiter lacks the memory for its reply */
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
    struct table keys, queues;
    struct list marked_keys;
    struct list marked, delayed; /* queues */
    bool all_marked;
    struct waiter **heap; /* by due_ms, from position 1 */
    size_t n_timed, heap_capacity;
    size_t n;        /* waiters */
    size_t n_groups; /* queues of groups */
};

/* The memory of a waiter for this call, if it shares no key. */
uint64_t waiter_size(const struct blocking_call *call);
/* Append a waiter to the queues of its keys. ctx is retained. NULL: out of
 * memory. */
struct waiter *waiter_new(struct waiter_index *x, unsigned db,
                          const struct blocking_call *call, void *ctx);
/* Also ends its claim and its timeout. */
void waiter_free(struct waiter_index *x, struct waiter *w);

/* ---- queues that may have something for their waiters ---- */

/* A key has changed; NULL: all keys. Does not use the store. */
void waiter_mark(struct waiter_index *x, unsigned db, const struct bytes *key,
                 bool present);
void waiter_mark_group(struct waiter_index *x, unsigned db, struct bytes key,
                       struct bytes group);
/* The queues whose table_link has this hash. */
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
/* The same for a key with groups. Call waiter_mark_groups next. */
struct waiter_key *waiter_take_marked_key(struct waiter_index *x);
/* Mark the groups of a key, unless all have been served for what it now holds.
 * now: its supply for BLOCKING_READ. */
void waiter_mark_groups(struct waiter_index *x, struct waiter_key *k,
                        const struct blocking_supply *now);
/* Note the supply for which a group is being served. */
void waiter_set_served(struct waiter_queue *q,
                       const struct blocking_supply *supply);
/* A queue keeps its place among the delayed ones until this is set to false. */
void waiter_set_delayed(struct waiter_index *x, struct waiter_queue *q,
                        bool is_delayed);

/* Note that w, which has no claim, is about to take n elements from a queue. */
void waiter_claim(struct waiter *w, struct waiter_queue *q, uint64_t n);
/* End its claim, if it has one, and mark that queue. */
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
