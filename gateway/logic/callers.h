/* The list of all callers, and of those that the next gateway_flush must serve.
 *
 * Invariant: a caller is in `dirty` exactly if its is_dirty is set. */
#ifndef GATEWAY_LOGIC_CALLERS_H
#define GATEWAY_LOGIC_CALLERS_H

#include "gateway/logic/gateway.h"
#include "util/list.h"

struct callers {
    /* The push-back clients, newest first, which restores the order of the
     * elements in a Redis list. Then the clients, in the order in which they
     * began to wait. */
    struct list all;
    struct list dirty;
    bool wakes_all;
    unsigned n_busy; /* callers that need the ticks of the timer */
};

struct callers_entry {
    struct list_link link, dirty_link;
    bool is_dirty, is_busy;
};

/* Add a copy of a new caller, with this address, and wake it. NULL: out of
 * memory. */
struct caller *callers_add(const struct caller *initial, const char *address,
                           const char *local);
/* Remove and free a caller whose members own no memory any more. */
void callers_remove(struct caller *c);
/* Update n_busy after a change of this caller. */
void callers_count_busy(struct caller *c);
/* Move a client that begins to wait to the end of the list. */
void callers_move_last(struct caller *c);
/* Let the next flush send and serve for one caller, or for all in their order.
 */
void callers_wake(struct caller *c);
void callers_wake_all(struct gateway *g);
/* Complete `dirty` at the start of a flush. */
void callers_collect(struct gateway *g);
/* Take the first caller of `dirty`; NULL: none is left. */
struct caller *callers_pop_dirty(struct gateway *g);

#endif
