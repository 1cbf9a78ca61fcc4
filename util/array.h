/* Growth of malloc'd arrays. */
#ifndef UTIL_ARRAY_H
#define UTIL_ARRAY_H

#include <stddef.h>

/* For array_reserve, if n exceeds the capacity. */
int array_grow(void *array, size_t *capacity, size_t n, size_t element_bytes);

/* Reserve space for n elements of element_bytes each. array: address of the
 * pointer to the first element, which may be NULL if *capacity is 0. The
 * capacity at least doubles when it grows. Errors: ERR_NOMEM, nothing changed.
 */
static inline int array_reserve(void *array, size_t *capacity, size_t n,
                                size_t element_bytes)
{
    return n <= *capacity ? 0 : array_grow(array, capacity, n, element_bytes);
}

#endif
