/* A second stack, on which a function can pause and return to its caller.
 *
 * Only the first entry into a stack uses ucontext, which makes a system call
 * for the signal mask. Later switches use _longjmp, whose fortified version
 * would take another stack for a corrupt one. */
#undef _FORTIFY_SOURCE

#include "node/machine/fiber.h"

#include <assert.h>
#include <setjmp.h>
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
    jmp_buf place;
    const void *bottom;
    size_t size;
    void *frames, *thread;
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

/* Switch to the other stack. start is the context in which `to` begins; NULL:
 * it continues where it paused. */
static void change(struct side *from, struct side *to, const ucontext_t *start)
{
    if (_setjmp(from->place) != 0) {
        arrived(to, from->frames);
        return;
    }
#ifdef __SANITIZE_ADDRESS__
    __sanitizer_start_switch_fiber(&from->frames, to->bottom, to->size);
#endif
#ifdef __SANITIZE_THREAD__
    from->thread = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(to->thread, 0);
#endif
    if (start == NULL) {
        _longjmp(to->place, 1);
    }
    (void)setcontext(start);
    abort();
}

/* Wait for each fiber_start, and run its function. This loop never
 * returns: fiber_free unmaps the stack while the loop is paused. */
static void run_functions(void)
{
    struct fiber *f = entering;

    arrived(&f->outer, NULL);
    for (;;) {
        fiber_pause(f);
        f->cb(f->ctx);
        f->cb = NULL;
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
    ucontext_t start;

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
    if (get_context(&start) != 0) {
        fiber_free(f);
        return NULL;
    }
    f->inner.bottom = f->stack;
    f->inner.size = stack_bytes;
    start.uc_link = NULL;
    start.uc_stack.ss_sp = f->stack;
    start.uc_stack.ss_size = stack_bytes;
    makecontext(&start, run_functions, 0);
    entering = f;
    change(&f->outer, &f->inner, &start);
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
    return fiber_resume(f);
}

bool fiber_resume(struct fiber *f)
{
    assert(f->cb != NULL);
    change(&f->outer, &f->inner, NULL);
    return f->cb != NULL;
}

void fiber_pause(struct fiber *f)
{
    change(&f->inner, &f->outer, NULL);
}
