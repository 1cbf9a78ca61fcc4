/* A stopwatch for the commands of one request. A lap is the time for which one
 * command has executed, without the pauses of long work.
 *
 * The owner calls laps_start, and runs the request with command_env.laps set.
 * Lap i then belongs to command i of the request. A transaction that is no
 * batch ends with a lap for EXEC, which has the time of its watches.
 * No result of a command depends on a lap.
 *
 * Thread: the loop. */
#ifndef NODE_COMMAND_LAPS_H
#define NODE_COMMAND_LAPS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/number.h"

struct lap {
    uint32_t us;
    uint16_t code; /* of the command */
};

struct laps {
    uint64_t (*now_us)(void *ctx); /* may step back by a microsecond */
    void *ctx;
    const uint64_t *paused_us; /* the sum of all pauses; retained */
    uint64_t last_us;
    struct lap *at; /* owned */
    uint32_t n, capacity;
};

/* False: out of memory. */
bool laps_grow(struct laps *l);
/* Free the laps. The stopwatch stays usable. */
void laps_clear(struct laps *l);

static inline uint64_t laps_now_us(const struct laps *l)
{
    return l->now_us(l->ctx) - *l->paused_us;
}

static inline void laps_start(struct laps *l)
{
    l->n = 0;
    l->last_us = laps_now_us(l);
}

/* Return the time since the last call, or since the start. */
static inline uint64_t laps_take_us(struct laps *l)
{
    uint64_t from_us = l->last_us;

    l->last_us = laps_now_us(l);
    return number_excess(l->last_us, from_us);
}

/* Append a lap. Without memory, it is lost. */
static inline void laps_put(struct laps *l, uint16_t code, uint64_t us)
{
    if (l->n < l->capacity || laps_grow(l)) {
        l->at[l->n++] =
            (struct lap){(uint32_t)number_min(us, UINT32_MAX), code};
    }
}

/* End the lap of a command that has just run. l may be NULL. */
static inline void laps_end(struct laps *l, uint16_t code)
{
    if (l != NULL) {
        laps_put(l, code, laps_take_us(l));
    }
}

/* Drop all but the first n laps. l may be NULL. */
static inline void laps_truncate(struct laps *l, uint32_t n)
{
    if (l != NULL && n < l->n) {
        l->n = n;
    }
}

#endif
