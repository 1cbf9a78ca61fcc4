#include "node/machine/fiber.h"

#include <assert.h>
#include <stdlib.h>
#include <ucontext.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#endif
#ifdef __SANITIZE_THREAD__
#include <sanitizer/tsan_interface.h>
#endif

#include "util/memory.h"

/* One of the two stacks, with the data that AddressSanitizer and
 * ThreadSanitizer need at a switch. */
struct side {
    ucontext_t context;
    const void *bottom;
    size_t size;
    void *thread;
};

struct fiber {
    struct side inner, outer;
    void *stack;
    size_t stack_bytes;
    fiber_cb *cb; /* the function that runs or is paused; NULL: none */
    void *ctx;
};

/* Passes the fiber to run_functions, because makecontext can pass only integer
 * arguments. */
static __thread struct fiber *entering;

static void arrived(struct side *from, void *frames)
{
#ifdef __SANITIZE_ADDRESS__
    __sanitizer_finish_switch_fiber(frames, &from->bottom, &from->size);
#else
    (void)from;
    (void)frames;
#endif
}

static void change(struct side *from, struct side *to)
{
    void *frames = NULL;
    int rv;

#ifdef __SANITIZE_ADDRESS__
    __sanitizer_start_switch_fiber(&frames, to->bottom, to->size);
#endif
#ifdef __SANITIZE_THREAD__
    from->thread = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(to->thread, 0);
#endif
    rv = swapcontext(&from->context, &to->context);
    assert(rv == 0);
    arrived(to, frames);
}

/* Run the function of each fiber_start, and pause after it. This loop never
 * returns: fiber_free unmaps the stack while the loop is paused. */
static void run_functions(void)
{
    struct fiber *f = entering;

    arrived(&f->outer, NULL);
    for (;;) {
        f->cb(f->ctx);
        f->cb = NULL;
        fiber_pause(f);
    }
}

/* Call getcontext in a function of its own. The compiler assumes that
 * getcontext may return twice, and would warn about the variables of the
 * caller. */
static int get_context(ucontext_t *context)
{
    return getcontext(context);
}

struct fiber *fiber_new(size_t stack_bytes)
{
    struct fiber *f = calloc(1, sizeof *f);

    if (f == NULL) {
        return NULL;
    }
    f->stack_bytes = stack_bytes;
    f->stack = memory_map_stack(stack_bytes);
    if (f->stack == NULL) {
        free(f);
        return NULL;
    }
#ifdef __SANITIZE_THREAD__
    f->inner.thread = __tsan_create_fiber(0);
#endif
    if (get_context(&f->inner.context) != 0) {
        fiber_free(f);
        return NULL;
    }
    f->inner.bottom = f->stack;
    f->inner.size = stack_bytes;
    f->inner.context.uc_stack.ss_sp = f->stack;
    f->inner.context.uc_stack.ss_size = stack_bytes;
    makecontext(&f->inner.context, run_functions, 0);
    return f;
}

void fiber_free(struct fiber *f)
{
    if (f == NULL) {
        return;
    }
    assert(f->cb == NULL);
#ifdef __SANITIZE_ADDRESS__
    __asan_unpoison_memory_region(f->stack, f->stack_bytes);
#endif
#ifdef __SANITIZE_THREAD__
    __tsan_destroy_fiber(f->inner.thread);
#endif
    memory_unmap_stack(f->stack, f->stack_bytes);
    free(f);
}

bool fiber_start(struct fiber *f, fiber_cb *cb, void *ctx)
{
    assert(f->cb == NULL);
    f->cb = cb;
    f->ctx = ctx;
    entering = f;
    return fiber_resume(f);
}

bool fiber_resume(struct fiber *f)
{
    assert(f->cb != NULL);
    change(&f->outer, &f->inner);
    return f->cb != NULL;
}

void fiber_pause(struct fiber *f)
{
    change(&f->inner, &f->outer);
}
