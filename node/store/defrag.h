/* Defragmentation: moves the objects of a store together, so that slabs become
 * free (util/slab.h).
 *
 * A pass visits all trees in steps, and the store may change between them. It
 * begins when moving would free a sixteenth of the slabs. It changes addresses
 * and nothing else, so no hash, view or snapshot shows it.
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
    DEFRAG_BYTES_MIN = 2 * 1024 * 1024, /* the least gain worth a pass */
    DEFRAG_REST_CHECKS = 100            /* skipped after a useless pass */
};

enum defrag_need { DEFRAG_NONE, DEFRAG_SLOW, DEFRAG_URGENT };

/* The progress of a pass; zero it to initialize. It has no pointers, so it
 * stays valid when the store is replaced. */
struct defrag {
    enum defrag_need need; /* DEFRAG_NONE: no pass is in progress */
    unsigned tree;         /* the number of the tree that is being visited */
    uint64_t rank;         /* of the next item in that tree */
    uint64_t n_moved;      /* objects, in this pass */
    unsigned n_rests;      /* checks that will not begin a pass */
    uint64_t n_changes;    /* since defrag_keep_up last did work */
};

/* Begin a pass if one is due. is_short: memory is so short that any gain is
 * urgent. */
enum defrag_need defrag_check(struct defrag *d, bool is_short);
/* Continue the pass for about n small items. True if it has not ended. */
bool defrag_step(struct defrag *d, struct store *s, size_t n);
/* Continue an urgent pass after n_changes changes of the store, with work in
 * proportion to them. So the pass ends even if writes leave no idle time. Calls
 * store_pace. */
void defrag_keep_up(struct defrag *d, struct store *s, uint64_t n_changes);

#endif
