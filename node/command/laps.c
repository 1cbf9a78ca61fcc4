/* The memory of a stopwatch; see laps.h. */
#include "node/command/laps.h"

#include <stdlib.h>

enum { CAPACITY_MIN = 64 };

bool laps_grow(struct laps *l)
{
    uint32_t capacity = l->capacity > 0 ? 2 * l->capacity : CAPACITY_MIN;
    struct lap *at = realloc(l->at, capacity * sizeof *at);

    if (at == NULL) {
        return false;
    }
    l->at = at;
    l->capacity = capacity;
    return true;
}

void laps_clear(struct laps *l)
{
    free(l->at);
    l->at = NULL;
    l->n = l->capacity = 0;
}
