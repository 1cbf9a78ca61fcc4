/* A second stack, on which a function can pause and return to its caller.
 *
 * Calling sequence: fiber_start, then fiber_resume until one of them returns
 * false. The fiber can then start another function, or be freed.
 *
 * Thread: the one that started the function. */
#ifndef NODE_MACHINE_FIBER_H
#define NODE_MACHINE_FIBER_H

#include <stdbool.h>
#include <stddef.h>

struct fiber;

/* NULL: out of memory. */
struct fiber *fiber_new(size_t stack_bytes);
/* Free a fiber on which no function is paused. NULL is allowed. */
void fiber_free(struct fiber *f);

/* Run a function until it pauses or ends. Both return true after a pause. */
typedef void fiber_cb(void *ctx);
bool fiber_start(struct fiber *f, fiber_cb *cb, void *ctx);
bool fiber_resume(struct fiber *f);
/* Pause the calling function, so that fiber_start or fiber_resume returns. */
void fiber_pause(struct fiber *f);

#endif
