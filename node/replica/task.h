/* Long work on the store outside the log: a trial, or a read of many elements.
 *
 * A task runs on a second stack, and pauses for heartbeats. While it is active,
 * nothing is applied, and nothing else may read or reclaim the store. */
#ifndef NODE_REPLICA_TASK_H
#define NODE_REPLICA_TASK_H

#include <stdbool.h>
#include <stdint.h>

#include "node/replica/fiber.h"

struct replica;

struct task {
    bool active;
    bool hurried;      /* it must not pause any more */
    uint64_t slice_us; /* when it began or continued */
    uint64_t used_us;  /* before that */
    fiber_cb *done;
    void *ctx;
    struct fiber *fiber; /* NULL until it is needed */
};

/* A new loop iteration. */
void task_continue(struct replica *r);
/* For the task: pause if that is due. Returns the time that it has run. */
uint64_t task_pace(struct replica *r);
/* For the task: it may not be able to pause for long. Unless the followers
 * expect a stall already, it pauses now, which notifies them. */
void task_expect_stall(struct replica *r);
/* Complete an active task now, as its store is replaced or freed. */
void task_hurry(struct replica *r);
void task_close(struct replica *r);

#endif
