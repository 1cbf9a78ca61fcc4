/* Computes the places of the elements of a list; see place.h. */
#include "node/store/place.h"

#define MIDDLE (UINT64_C(1) << 63)
/* The largest distance between a new place and its neighbor. It leaves space
 * for 2^31 insertions one after the other, and for 32 that each halve the
 * gap. */
#define STEP_MAX (UINT64_C(1) << 32)

static bool append(struct place *p, uint64_t number)
{
    if (p->size == PLACE_SIZE_MAX) {
        return false;
    }
    place_put_number(p->data + p->size, number);
    p->size += PLACE_NUMBER_SIZE;
    return true;
}

static bool has_number(struct bytes place, size_t at)
{
    return at + PLACE_NUMBER_SIZE <= place.size;
}

bool place_between(struct bytes a, struct bytes b, struct place *out)
{
    /* The numbers in `out` so far already sort before b, so the rest of b does
     * not matter. */
    bool below_b = false;

    out->size = 0;
    /* At an end of the list, count up or down by 1. This cannot overflow,
     * because a list begins at MIDDLE and never gets 2^63 pushes. */
    if (!has_number(a, 0) || !has_number(b, 0)) {
        return append(out, has_number(a, 0)   ? place_get_number(a.data) + 1
                           : has_number(b, 0) ? place_get_number(b.data) - 1
                                              : MIDDLE);
    }
    for (size_t at = 0; at < PLACE_SIZE_MAX; at += PLACE_NUMBER_SIZE) {
        bool has_low = has_number(a, at);
        bool has_high = !below_b && has_number(b, at);
        uint64_t low = has_low ? place_get_number(a.data + at) : 0;
        uint64_t high = has_high ? place_get_number(b.data + at) : UINT64_MAX;
        uint64_t half = (high - low) / 2;
        uint64_t step = half < STEP_MAX ? half : STEP_MAX;

        if (step > 0) {
            return append(out, has_low    ? low + step
                               : has_high ? high - step
                                          : MIDDLE);
        }
        (void)append(out, low);
        below_b |= low != high;
    }
    return false;
}

void place_spread(uint64_t first, uint64_t i, uint64_t n, struct place *out)
{
    out->size = 0;
    (void)append(out, first);
    (void)append(out, (i + 1) * (UINT64_MAX / (n + 1)));
}
