/* Each operation computes its exact result as a ratio of large integers, and
 * rounds it once. */
#include "node/command/float80.h"

#include <assert.h>
#include <string.h>

#include "util/ascii.h"

enum {
    SIGNIFICAND_BITS = 64,
    /* Finite numbers are below 2^TOP_MAX. Those up to 2^TOP_MIN, half of the
     * smallest subnormal number, would be rounded to zero. */
    TOP_MAX = 16384,
    TOP_MIN = -16446,
    DECIMAL_TOP_MIN = -4951, /* 10^DECIMAL_TOP_MIN is just below 2^TOP_MIN */
    /* An exponent this large puts any number out of range, so parsing stops
     * counting there. */
    EXPONENT_HUGE = 1000000,
    PLACES = 17,
    LIMB_BITS = 32,
    /* The largest integer is 5^(FLOAT80_TEXT_MAX - DECIMAL_TOP_MIN), which has
     * 23,385 bits. */
    LIMBS_MAX = 740,
    CHUNK_DIGITS = 9,
    CHUNK = 1000000000
};

static const uint64_t HIGHEST_BIT = UINT64_C(1) << (SIGNIFICAND_BITS - 1);

/* ---- large integers ---- */

struct big {
    unsigned n;                /* limbs in use; the highest of them is not 0 */
    uint32_t limbs[LIMBS_MAX]; /* 32-bit digits, the least significant first */
};

static void big_append(struct big *b, uint64_t high)
{
    for (; high != 0; high >>= LIMB_BITS) {
        assert(b->n < LIMBS_MAX);
        b->limbs[b->n++] = (uint32_t)high;
    }
}

static void big_set(struct big *b, uint64_t value)
{
    b->n = 0;
    big_append(b, value);
}

static void big_trim(struct big *b)
{
    while (b->n > 0 && b->limbs[b->n - 1] == 0) {
        b->n--;
    }
}

/* The number of bits of an integer that is not 0. */
static int32_t big_bits(const struct big *b)
{
    return (int32_t)(b->n * LIMB_BITS) - __builtin_clz(b->limbs[b->n - 1]);
}

static bool big_is_less(const struct big *a, const struct big *b)
{
    unsigned i = a->n;

    if (a->n != b->n) {
        return a->n < b->n;
    }
    while (i > 0 && a->limbs[i - 1] == b->limbs[i - 1]) {
        i--;
    }
    return i > 0 && a->limbs[i - 1] < b->limbs[i - 1];
}

static void big_multiply_add(struct big *b, uint32_t factor, uint32_t addend)
{
    uint64_t carry = addend;

    for (unsigned i = 0; i < b->n; i++) {
        carry += (uint64_t)b->limbs[i] * factor;
        b->limbs[i] = (uint32_t)carry;
        carry >>= LIMB_BITS;
    }
    big_append(b, carry);
}

/* Multiply by 5^power; nothing if power is not positive. */
static void big_multiply_fives(struct big *b, int32_t power)
{
    while (power > 0) {
        uint32_t factor = 1;
        for (; power > 0 && factor <= UINT32_MAX / 5; power--) {
            factor *= 5;
        }
        big_multiply_add(b, factor, 0);
    }
}

/* Multiply by 2^power; nothing if power is not positive. */
static void big_shift_left(struct big *b, int32_t power)
{
    unsigned n_limbs = (unsigned)power / LIMB_BITS;

    if (power <= 0 || b->n == 0) {
        return;
    }
    big_multiply_add(b, UINT32_C(1) << power % LIMB_BITS, 0);
    assert(b->n + n_limbs <= LIMBS_MAX);
    memmove(b->limbs + n_limbs, b->limbs, b->n * sizeof *b->limbs);
    memset(b->limbs, 0, n_limbs * sizeof *b->limbs);
    b->n += n_limbs;
}

/* Divide b in place, and return the remainder. */
static inline uint32_t big_divide(struct big *b, uint32_t divisor)
{
    uint64_t rest = 0;

    for (unsigned i = b->n; i-- > 0;) {
        rest = rest << LIMB_BITS | b->limbs[i];
        b->limbs[i] = (uint32_t)(rest / divisor);
        rest %= divisor;
    }
    big_trim(b);
    return (uint32_t)rest;
}

/* Divide by 2^power and round; nothing if power is not positive. */
static void big_shift_right(struct big *b, int32_t power)
{
    bool inexact = false;

    if (power <= 0) {
        return;
    }
    while (power > 1) {
        int32_t n = power < LIMB_BITS ? power - 1 : LIMB_BITS - 1;
        inexact |= big_divide(b, UINT32_C(1) << n) != 0;
        power -= n;
    }
    if (big_divide(b, 2) != 0 &&
        (inexact || (b->n > 0 && b->limbs[0] % 2 != 0))) {
        big_multiply_add(b, 1, 1);
    }
}

/* Add b to a, or subtract it. b must not be greater than a. */
static void big_add(struct big *a, const struct big *b, bool subtract)
{
    int64_t carry = 0;

    for (unsigned i = 0; i < a->n; i++) {
        int64_t limb = i < b->n ? b->limbs[i] : 0;
        carry += a->limbs[i] + (subtract ? -limb : limb);
        a->limbs[i] = (uint32_t)carry;
        carry = carry < 0 ? -1 : carry > UINT32_MAX;
    }
    big_append(a, (uint64_t)carry);
    big_trim(a);
}

/* ---- rounding ---- */

/* One step of binary long division: return the next bit of rest / divisor,
 * which must be below 2. Leaves twice the remainder in `rest`. */
static bool next_bit(struct big *rest, const struct big *divisor)
{
    bool bit = !big_is_less(rest, divisor);

    if (bit) {
        big_add(rest, divisor, true);
    }
    big_multiply_add(rest, 2, 0);
    return bit;
}

/* Round n * 5^fives * 2^twos to a float80, using n as scratch space. Returns
 * false if the result is out of range. */
static bool round_product(struct big *n, int32_t fives, int32_t twos,
                          bool negative, struct float80 *out)
{
    struct big divisor;
    uint64_t bits = 0;
    int32_t excess, top; /* 2^top is the value of the highest bit */
    bool half;

    if (n->n == 0) {
        *out = (struct float80){0};
        return true;
    }
    big_set(&divisor, 1);
    big_multiply_fives(n, fives);
    big_multiply_fives(&divisor, -fives);
    excess = big_bits(n) - big_bits(&divisor);
    big_shift_left(n, -excess);
    big_shift_left(&divisor, excess);
    top = twos + excess;
    if (big_is_less(n, &divisor)) {
        big_shift_left(n, 1);
        top--;
    }
    for (int i = 0; i < SIGNIFICAND_BITS; i++) {
        bits = bits << 1 | next_bit(n, &divisor);
    }
    if (top < TOP_MIN || (top == TOP_MIN && bits == HIGHEST_BIT && n->n == 0)) {
        return false;
    }
    half = next_bit(n, &divisor);
    if (half && (n->n > 0 || bits % 2 != 0)) {
        top += bits == UINT64_MAX;
        bits = bits == UINT64_MAX ? HIGHEST_BIT : bits + 1;
    }
    if (top >= TOP_MAX) {
        return false;
    }
    *out =
        (struct float80){bits, top - (SIGNIFICAND_BITS - 1), negative, false};
    return true;
}

/* ---- parsing ---- */

/* If the text begins with `prefix`, ignoring case, remove it and return true.
 * `prefix` must be in lower case. */
static bool take(struct bytes *text, const char *prefix)
{
    size_t n = 0;

    for (; prefix[n] != '\0'; n++) {
        if (n == text->size ||
            ascii_lower(text->data[n]) != (uint8_t)prefix[n]) {
            return false;
        }
    }
    *text = bytes_after(*text, n);
    return true;
}

/* Remove a sign. Returns whether it is a minus. */
static bool take_sign(struct bytes *text)
{
    return !take(text, "+") && take(text, "-");
}

static bool take_digit(struct bytes *text, uint32_t base, uint32_t *digit)
{
    unsigned c = text->size > 0 ? (unsigned)ascii_lower(text->data[0]) : 0;

    *digit = c >= '0' && c <= '9' ? c - '0' : c >= 'a' ? c - 'a' + 10 : base;
    if (*digit >= base) {
        return false;
    }
    *text = bytes_after(*text, 1);
    return true;
}

/* Remove the leading digits from the text, and append them to the integer n.
 * Returns how many digits there were. */
static int32_t take_digits(struct bytes *text, uint32_t base, struct big *n)
{
    uint32_t chunk = 0, factor = 1, digit;
    int32_t n_digits = 0;

    for (; take_digit(text, base, &digit); n_digits++) {
        if (factor > UINT32_MAX / base) {
            big_multiply_add(n, factor, chunk);
            chunk = 0;
            factor = 1;
        }
        chunk = chunk * base + digit;
        factor *= base;
    }
    big_multiply_add(n, factor, chunk);
    return n_digits;
}

static bool take_exponent(struct bytes *text, int32_t *exponent)
{
    bool negative = take_sign(text), found = false;
    uint32_t n = 0, digit;

    while (take_digit(text, 10, &digit)) {
        n = n < EXPONENT_HUGE ? n * 10 + digit : n;
        found = true;
    }
    *exponent = negative ? -(int32_t)n : (int32_t)n;
    return found;
}

bool float80_parse(struct bytes text, struct float80 *out)
{
    int32_t n_whole, n_places = 0, exponent = 0;
    bool negative, hex;
    uint32_t base;
    struct big n;

    if (text.size == 0 || text.size >= FLOAT80_TEXT_MAX) {
        return false;
    }
    negative = take_sign(&text);
    if (take(&text, "infinity") || take(&text, "inf")) {
        if (text.size == 0) {
            *out = (struct float80){.negative = negative, .infinite = true};
        }
        return text.size == 0;
    }
    hex = take(&text, "0x");
    base = hex ? 16 : 10;
    big_set(&n, 0);
    n_whole = take_digits(&text, base, &n);
    if (take(&text, ".")) {
        n_places = take_digits(&text, base, &n);
    }
    if (n_whole + n_places == 0 ||
        (take(&text, hex ? "p" : "e") && !take_exponent(&text, &exponent)) ||
        text.size > 0) {
        return false;
    }
    if (hex || n.n == 0) {
        return round_product(&n, 0, exponent - 4 * n_places, negative, out);
    }
    /* Reject what is far out of range, to bound the powers of 5. The number is
     * below 10^(exponent + n_whole), and 10^k is above 2^(3 * k). */
    if (exponent + n_whole <= DECIMAL_TOP_MIN) {
        return false;
    }
    exponent -= n_places;
    if (exponent > 0 && big_bits(&n) + 3 * exponent > TOP_MAX) {
        return false;
    }
    return round_product(&n, exponent, exponent, negative, out);
}

/* ---- adding and printing ---- */

static bool is_smaller(struct float80 a, struct float80 b)
{
    if (a.significand == 0 || b.significand == 0 || a.exponent == b.exponent) {
        return a.significand < b.significand;
    }
    return a.exponent < b.exponent;
}

bool float80_add(struct float80 a, struct float80 b, struct float80 *sum)
{
    struct float80 large = is_smaller(a, b) ? b : a;
    struct float80 small = is_smaller(a, b) ? a : b;
    int32_t distance = large.exponent - small.exponent;
    struct big n, addend;

    if (a.infinite || b.infinite) {
        return false;
    }
    /* An addend below a quarter of the larger number's last bit cannot change
     * the rounded sum. */
    if (small.significand == 0 || distance > SIGNIFICAND_BITS + 1) {
        *sum = large;
        return true;
    }
    big_set(&n, large.significand);
    big_set(&addend, small.significand);
    big_shift_left(&n, distance);
    big_add(&n, &addend, a.negative != b.negative);
    if (round_product(&n, 0, small.exponent, large.negative, sum)) {
        return true;
    }
    if (large.exponent > 0) {
        return false;
    }
    *sum = (struct float80){0}; /* the sum is too small to represent */
    return true;
}

size_t float80_format(struct float80 v, char text[FLOAT80_TEXT_MAX])
{
    char *end = text + FLOAT80_TEXT_MAX, *point = end - PLACES, *at = end;
    size_t size = 0;
    struct big n;

    assert(!v.infinite);
    big_set(&n, v.significand);
    big_multiply_fives(&n, PLACES);
    big_shift_left(&n, v.exponent + PLACES);
    big_shift_right(&n, -(v.exponent + PLACES));
    if (v.negative && n.n > 0) {
        text[size++] = '-';
    }
    /* Write the digits at the end of text, then move them to its start. */
    while (n.n > 0 || at >= point) {
        uint32_t chunk = big_divide(&n, CHUNK);
        for (int i = 0; i < CHUNK_DIGITS; i++, chunk /= 10) {
            *--at = (char)('0' + chunk % 10);
        }
    }
    while (at + 1 < point && *at == '0') {
        at++;
    }
    while (end > point && end[-1] == '0') {
        end--;
    }
    for (; at < end; at++) {
        if (at == point) {
            text[size++] = '.';
        }
        text[size++] = *at;
    }
    return size;
}
