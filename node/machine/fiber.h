/* A second stack, on which a function can pause and return to its caller.
 *
 * Calling sequence: fiber_start; fiber_resume as long as they return true;
 * again for the next function; fiber_free. A switch costs a system call.
 *
 * Thread: the one that started the function. */
#ifndef NODE_MACHINE_FIBER_H
#define NODE_MACHINE_FIBER_H

#include <stdbool.h>
#include <stddef.h>

struct fiber;

/* NULL: out of memory. */
struct fiber *fiber_new(size_t stack_bytes);
/* No function may be paused. NULL is allowed. */
void fiber_free(struct fiber *f);

/* Run a function until it pauses (true) or returns. */
typedef void fiber_cb(void *ctx);
bool fiber_start(struct fiber *f, fiber_cb *cb, void *ctx);
bool fiber_resume(struct fiber *f);
/* For that function: return from fiber_start or fiber_resume. */
void fiber_pause(struct fiber *f);

#endif
