/* The scores of sorted sets, which are IEEE 754 doubles. Converts them to and
 * from text, and to and from the 8-byte "numbers" by which
 * node/store/collection.h orders elements. A score is never NaN, and -0 becomes
 * 0.
 *
 * All nodes must get the same results. The texts are those of Redis 7.0. The C
 * library converts them in the "C" locale and rounds correctly (IEEE 754,
 * 5.12.2), so the result is the same everywhere. The functions keep no
 * state. */
#ifndef NODE_COMMAND_SCORE_H
#define NODE_COMMAND_SCORE_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

enum {
    SCORE_SIZE = 8,            /* bytes of an encoded score */
    SCORE_TEXT_MAX = 32,       /* the output of score_format is shorter */
    SCORE_INPUT_MAX = 5 * 1024 /* a text this long is never a valid score */
};

/* Encode a score as 8 bytes that memcmp sorts in the order of the scores. The
 * result points into `number`. */
struct bytes score_encode(double score, uint8_t number[SCORE_SIZE]);
double score_decode(const uint8_t number[SCORE_SIZE]);

/* Parse a decimal or hexadecimal number of C, "inf" or "infinity". False for
 * any other text, such as spaces or "nan", and for a number that would be
 * rounded to infinity or to zero. */
bool score_parse(struct bytes text, double *out);
/* Like score_parse, for the minimum or maximum of a range, but more lenient.
 * The number may be rounded to infinity or zero, and the text may be empty
 * (which means 0), begin with spaces, or end at a NUL. */
bool score_parse_bound(struct bytes text, double *out);
/* Write 17 significant digits as "%.17g" does, or "inf" or "-inf". The result
 * borrows from `text`. */
struct bytes score_format(double score, char text[SCORE_TEXT_MAX]);

/* The worst-case cost of parsing or formatting a score, in the units of
 * work_max and store_pace. A loop over many scores must count this cost. */
uint64_t score_parse_work(struct bytes text);
uint64_t score_format_work(double score);

#endif
