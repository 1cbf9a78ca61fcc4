/* Checks that applying an entry takes no more work, memory and reply than
 * node/command/bound.h has estimated.
 *
 * The check repeats the leader's decision with one limit just below what the
 * entry took, and expects a trial. It does so for the state that the leader
 * assumed when it let the write pass, and for the real state before the entry.
 * An entry with the effects of a script has no estimate: it was tried.
 *
 * The linker passes the leader's decisions through cost_check.c. One thread. */
#ifndef TESTS_LIB_COST_CHECK_H
#define TESTS_LIB_COST_CHECK_H

#include "node/command/bound.h"
#include "node/machine/machine.h"

struct cost_check {
    struct bound_state state; /* before the entry */
    uint64_t data_bytes, token_bytes;
};

/* Call from replica_events.applying. */
void cost_check_begin(struct cost_check *c, const struct machine *m);
/* Call from replica_events.applied. Returns NULL, or a description of the
 * excess, which is borrowed until the next call. */
const char *cost_check_end(const struct cost_check *c, const struct machine *m,
                           const struct proposal *p,
                           const struct buffer *reply);
/* Drop the recorded decisions. Returns how many of them were checked. */
uint64_t cost_check_reset(void);

#endif
