/* The keys that clients may have in their caches, for CLIENT TRACKING. Both a
 * node and a gateway keep such an index.
 *
 * A zeroed index is empty. Thread: the event loop. */
#ifndef NODE_COMMAND_TRACKED_H
#define NODE_COMMAND_TRACKED_H

#include "util/table.h"
#include "util/byte.h"

/* The memory for one key, including the tables but not its name. */
enum { TRACKED_KEY_BYTES = 144 };

struct tracked_set; /* the keys of one client; NULL is an empty set */

struct tracked_index {
    struct table by_hash;
    struct list by_age;  /* the key that was added last is last */
    struct list dropped; /* sets that are not freed yet */
    uint64_t bytes;
};

/* A key (borrowed) leaves the set of this client. Of the functions below, the
 * callback may call only tracked_drop. */
typedef void tracked_cb(void *client, const struct bytes *key);

/* Add a copy of a key to *set. client is retained until tracked_drop. False:
 * out of memory. */
bool tracked_add(struct tracked_index *x, struct tracked_set **set,
                 void *client, uint64_t hash, struct bytes key);
/* Remove the keys with this hash from all sets except that of the client
 * `spared`. */
void tracked_remove(struct tracked_index *x, uint64_t hash, const void *spared,
                    tracked_cb *cb);
/* Remove one key of a set. False: the set is empty. */
bool tracked_pop(struct tracked_index *x, struct tracked_set *set,
                 tracked_cb *cb);
/* Remove the oldest keys above bytes_max, and return their number. */
uint64_t tracked_evict(struct tracked_index *x, uint64_t bytes_max,
                       tracked_cb *cb);
/* Drop *set in constant time, and set it to NULL. */
void tracked_drop(struct tracked_index *x, struct tracked_set **set);
/* Free at most n keys of dropped sets. */
void tracked_collect(struct tracked_index *x, uint64_t n);

#endif
