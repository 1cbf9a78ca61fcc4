/* Defragmentation: moves the objects of a store into the gaps of other slabs,
 * so that slabs become empty and can be freed (util/slab.h).
 *
 * A pass visits all trees in steps, and the store may change between two steps.
 * A pass begins when moving objects would free a sixteenth of the slabs. It
 * changes only addresses, so it has no effect on hashes, views or snapshots.
 *
 * Each call invalidates borrowed items and iterators, as a change does. So no
 * collection may be open, and no trial or other work may be paused. An item
 * that has a reference from outside the store does not move. */
#ifndef NODE_STORE_DEFRAG_H
#define NODE_STORE_DEFRAG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct store;

enum {
    /* A pass begins only if it can free at least this much. Returning memory
     * splits large pages, which makes every search slower; so the gain must be
     * worth that. */
    DEFRAG_BYTES_MIN = 16 * 1024 * 1024,
    /* The same while memory is short. */
    DEFRAG_SHORT_BYTES_MIN = 2 * 1024 * 1024,
    /* After a pass that has moved nothing, this many calls of defrag_check
     * begin no new pass. */
    DEFRAG_REST_CHECKS = 100
};

enum defrag_need { DEFRAG_NONE, DEFRAG_SLOW, DEFRAG_URGENT };

/* The progress of a pass; zero it to initialize. It has no pointers, so it
 * stays valid when the store is replaced. */
struct defrag {
    enum defrag_need need; /* DEFRAG_NONE: no pass is in progress */
    unsigned tree;         /* the number of the tree that is being visited */
    uint64_t rank;         /* the position of the next item in that tree */
    uint64_t n_moved;      /* the number of objects that this pass has moved */
    /* How many more calls of defrag_check will not begin a pass. */
    unsigned n_rests;
    /* Changes of the store since defrag_keep_up last checked for work. */
    uint64_t n_changes;
};

/* Begin a pass if one is due, and return how urgent the current pass is.
 * is_short: memory is so short that any pass is urgent. */
enum defrag_need defrag_check(struct defrag *d, bool is_short);
/* Continue the pass for about n small items. True if it has not ended. */
bool defrag_step(struct defrag *d, struct store *s, size_t n);
/* Advance an urgent pass after the store has had n_changes changes, with work
 * in proportion to that number. So the pass ends even if writes leave no idle
 * time. May pause, in store_pace. */
void defrag_keep_up(struct defrag *d, struct store *s, uint64_t n_changes);

#endif
