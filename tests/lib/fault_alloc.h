/* Fault injection: the n-th allocation fails.
 *
 * A program that links library `fault_alloc` has the linker's --wrap put these
 * functions in front of malloc, calloc, realloc, strdup, posix_memalign, free,
 * and of the functions that create xxHash states and LZ4 contexts, in all
 * linked code, including the tests. No allocation fails until a test arms it.
 * Internal allocations of the C library are not affected.
 *
 * It also counts blocks that are not freed: tests compare the count before and
 * after to find leaks in every build. */
#ifndef TESTS_LIB_FAULT_ALLOC_H
#define TESTS_LIB_FAULT_ALLOC_H

#include <stdbool.h>

enum fault_alloc_mode {
    FAULT_ALLOC_ONCE,   /* only that one */
    FAULT_ALLOC_ONWARDS /* it and all that follow, until disarm */
};

/* The nth allocation from now on (from 1) fails. */
void fault_alloc_arm(unsigned long nth, enum fault_alloc_mode mode);
/* Disarm. Returns whether the fault has occurred since arm. */
bool fault_alloc_disarm(void);
/* Allocations that are not freed. */
long fault_alloc_live(void);
/* The most bytes by which the allocations have grown since the last call. Exact
 * only with one thread. */
long fault_alloc_take_peak(void);

#endif
