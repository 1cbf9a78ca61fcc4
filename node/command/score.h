/* The scores of sorted sets: IEEE 754 doubles as text, and as the numbers of
 * node/store/collection.h. A score is never NaN, and -0 is 0.
 *
 * Part of the replicated behavior. Texts are those of Redis 7.0. They are
 * converted by the C library in the "C" locale, which rounds correctly
 * (IEEE 754, 5.12.2), so the result is the same everywhere. Pure. */
#ifndef NODE_COMMAND_SCORE_H
#define NODE_COMMAND_SCORE_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

enum {
    SCORE_SIZE = 8,            /* bytes of a number */
    SCORE_TEXT_MAX = 32,       /* score_format writes less */
    SCORE_INPUT_MAX = 5 * 1024 /* a valid text is shorter */
};

/* Write bytes that memcmp orders as their scores. The result borrows them. */
struct bytes score_encode(double score, uint8_t number[SCORE_SIZE]);
double score_decode(const uint8_t number[SCORE_SIZE]);

/* Parse a decimal or hexadecimal number of C, "inf" or "infinity". False for
 * any other text, such as spaces or "nan", and for a number that would be
 * rounded to infinity or to zero. */
bool score_parse(struct bytes text, double *out);
/* The same for an end of a range, which may also be rounded so, be empty (0),
 * begin with spaces, or end at a NUL. */
bool score_parse_bound(struct bytes text, double *out);
/* Write 17 significant digits as "%.17g" does, or "inf" or "-inf". The result
 * borrows from `text`. */
struct bytes score_format(double score, char text[SCORE_TEXT_MAX]);

/* The most time that a conversion takes, in the units of work_max and
 * store_pace. A loop over many scores must count it. */
uint64_t score_parse_work(struct bytes text);
uint64_t score_format_work(double score);

#endif
