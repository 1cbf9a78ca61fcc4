/* Glob patterns as in Redis:
 *   *                  any number of bytes
 *   ?                  one byte
 *   [abc] [a-c] [^a]   one of these bytes, or none of them; an unclosed bracket
 *                      ends with the pattern
 *   \x                 the byte x, also in brackets */
#ifndef NODE_COMMAND_GLOB_H
#define NODE_COMMAND_GLOB_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

enum {
    GLOB_STEPS_MAX = 4 * 1000 * 1000,
    GLOB_GAVE_UP = 1 << 30 /* steps, more than any other command counts */
};

/* Takes up to pattern.size * text.size steps, and adds them to *steps unless
 * that is NULL. Gives up after GLOB_STEPS_MAX: returns false, and adds
 * GLOB_GAVE_UP to *steps. */
bool glob_match(struct bytes pattern, struct bytes text, bool ignore_case,
                uint64_t *steps);
/* The start of a pattern that has no special bytes. */
struct bytes glob_prefix(struct bytes pattern);

#endif
