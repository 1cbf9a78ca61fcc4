/* Converts the scores of sorted sets; see score.h. */
#include "node/command/score.h"

#include <assert.h>
#include <ctype.h>
#include <endian.h>
#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/resp/number.h"

/* Refuse to compile with settings under which this node would round sums of
 * scores differently from other nodes. */
#if FLT_EVAL_METHOD == 2 || defined(__FAST_MATH__)
#error "scores need IEEE 754 doubles: use -mfpmath=sse, and no -ffast-math"
#endif

static const uint64_t SIGN = UINT64_C(1) << 63;

/* ---- encoded scores: the bits of the double, big-endian. A negative score has
 * all bits inverted, and any other score only its sign bit. ---- */

struct bytes score_encode(double score, uint8_t number[SCORE_SIZE])
{
    uint64_t bits = 0;

    assert(!isnan(score));
    if (score != 0) {
        memcpy(&bits, &score, sizeof bits);
    }
    bits = htobe64((bits & SIGN) != 0 ? ~bits : bits | SIGN);
    memcpy(number, &bits, sizeof bits);
    return (struct bytes){number, SCORE_SIZE};
}

double score_decode(const uint8_t number[SCORE_SIZE])
{
    uint64_t bits;
    double score;

    memcpy(&bits, number, sizeof bits);
    bits = be64toh(bits);
    bits = (bits & SIGN) != 0 ? bits & ~SIGN : ~bits;
    memcpy(&score, &bits, sizeof score);
    return score;
}

/* ---- text ---- */

static bool parse(struct bytes text, bool is_bound, double *out)
{
    char copy[SCORE_INPUT_MAX], *end;
    int64_t integer;
    double score;

    if (number_parse(text, &integer)) {
        *out = (double)integer;
        return true;
    }
    if (text.size >= sizeof copy) {
        return false;
    }
    if (text.size > 0) {
        memcpy(copy, text.data, text.size);
    }
    copy[text.size] = '\0';
    errno = 0;
    score = strtod(copy, &end);
    if (isnan(score) || *end != '\0') {
        return false;
    }
    if (!is_bound && (end == copy || end != copy + text.size ||
                      isspace((unsigned char)copy[0]) ||
                      (errno == ERANGE && (score == 0 || isinf(score))))) {
        return false;
    }
    *out = score == 0 ? 0 : score;
    return true;
}

bool score_parse(struct bytes text, double *out)
{
    return parse(text, false, out);
}

bool score_parse_bound(struct bytes text, double *out)
{
    return parse(text, true, out);
}

/* Whether "%.17g" prints the score without a fraction and without an
 * exponent. */
static bool is_integer(double score)
{
    return score > -1e17 && score < 1e17 && (double)(int64_t)score == score;
}

struct bytes score_format(double score, char text[SCORE_TEXT_MAX])
{
    size_t size;

    if (is_integer(score)) {
        size = number_format(text, (int64_t)score);
    } else if (isinf(score)) {
        size = (size_t)snprintf(text, SCORE_TEXT_MAX, "%sinf",
                                score < 0 ? "-" : "");
    } else {
        size = (size_t)snprintf(text, SCORE_TEXT_MAX, "%.17g", score);
    }
    return (struct bytes){(const uint8_t *)text, size};
}

uint64_t score_parse_work(struct bytes text)
{
    enum { WORK_SHORT = 8, DIGITS_OF_UNIT = 4 };

    return WORK_SHORT +
           (text.size < SCORE_INPUT_MAX ? text.size / DIGITS_OF_UNIT : 0);
}

/* Very large and very small scores cost more, because printing them needs
 * multi-precision arithmetic. */
uint64_t score_format_work(double score)
{
    enum { WORK_FRACTION = 8, WORK_EXPONENT = 24 };
    double size = score < 0 ? -score : score;

    if (is_integer(score)) {
        return 0;
    }
    return size > 1e-17 && size < 1e17 ? WORK_FRACTION : WORK_EXPONENT;
}
