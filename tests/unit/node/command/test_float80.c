/* The arithmetic of INCRBYFLOAT. Each test has a digest of all its results,
 * which must be the same on every processor and must never change. Where long
 * double has the x87 format, each result is also compared with that of the
 * processor and the C library. FLOAT80_ROUNDS=n compares n more sets of random
 * numbers. */
#include <errno.h>
#include <float.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/command/float80.h"

enum { TEXT_MAX = FLOAT80_TEXT_MAX + 1 };

static uint64_t digest, seed;

/* ---- both computations ---- */

/* Returns the sum, "invalid" or "infinite". */
static const char *sum_of(const char *a, const char *b)
{
    static char text[TEXT_MAX];
    struct float80 x, y;

    if (!float80_parse(bytes_of(a), &x) || !float80_parse(bytes_of(b), &y)) {
        return "invalid";
    }
    if (!float80_add(x, y, &x)) {
        return "infinite";
    }
    text[float80_format(x, text)] = '\0';
    return text;
}

/* valgrind computes a long double with 53 bits. */
static bool has_x87(void)
{
    volatile long double one = 1;
    volatile long double sum = one + LDBL_EPSILON;

    return LDBL_MANT_DIG == 64 && LDBL_MAX_EXP == 16384 && sum != one;
}

static bool native_parse(const char *text, long double *v)
{
    char *end;

    errno = 0;
    *v = strtold(text, &end);
    return end != text && *end == '\0' && text[0] != ' ' && !isnan(*v) &&
           !(errno == ERANGE && (isinf(*v) || *v == 0));
}

static const char *native_sum_of(const char *a, const char *b)
{
    static char text[TEXT_MAX];
    long double x, y;
    int size;

    if (!native_parse(a, &x) || !native_parse(b, &y)) {
        return "invalid";
    }
    if (!isfinite(x + y)) {
        return "infinite";
    }
    size = snprintf(text, sizeof text, "%.17Lf", x + y);
    while (text[size - 1] == '0') {
        size--;
    }
    text[size - (text[size - 1] == '.')] = '\0';
    return strcmp(text, "-0") == 0 ? "0" : text;
}

static const char *compare(const char *a, const char *b)
{
    const char *sum = sum_of(a, b);

    if (has_x87() && strcmp(sum, native_sum_of(a, b)) != 0) {
        fail_msg("%s + %s is %s, not %s", a, b, native_sum_of(a, b), sum);
    }
    for (size_t i = 0, n = strlen(sum); i <= n; i++) { /* FNV-1a */
        digest = (digest ^ (uint8_t)sum[i]) * UINT64_C(0x100000001b3);
    }
    return sum;
}

/* ---- random numbers ---- */

static unsigned below(unsigned n)
{
    seed = seed * UINT64_C(6364136223846793005) + 1442695040888963407u;
    return (unsigned)(seed >> 33) % n;
}

/* Runs of the lowest and the highest digit cause ties and long carries. */
static char *put_digits(char *at, unsigned n, unsigned base)
{
    bool runs = below(2) == 0;
    unsigned digit = below(base);

    for (; n > 0; n--) {
        if (!runs || below(8) == 0) {
            digit = runs && below(4) > 0 ? below(2) * (base - 1) : below(base);
        }
        *at++ = "0123456789abcdef"[digit];
    }
    return at;
}

/* A number near 2^top with up to 2 * n_digits + 1 digits. */
static void put_number(char *at, int top, unsigned n_digits)
{
    bool hex = below(2) == 0;
    unsigned n_whole = 1 + below(n_digits);

    at = stpcpy(at, below(2) == 0 ? "-" : "");
    at = stpcpy(at, hex ? "0x" : "");
    at = stpcpy(put_digits(at, n_whole, hex ? 16 : 10), ".");
    at = put_digits(at, below(n_digits + 2), hex ? 16 : 10);
    (void)sprintf(at, hex ? "p%d" : "e%d",
                  hex ? top - 4 * (int)n_whole
                      : top * 30103 / 100000 - (int)n_whole);
}

/* top is at least top_min, and less than top_min + n_tops. */
static void compare_random(unsigned n, int top_min, unsigned n_tops,
                           unsigned n_digits)
{
    char a[TEXT_MAX], b[TEXT_MAX];

    for (; n > 0; n--) {
        int top = top_min + (int)below(n_tops);
        put_number(a, top, n_digits);
        put_number(b, top - (int)below(below(2) == 0 ? 4 : 72), n_digits);
        (void)compare(a, b);
    }
}

/* Odd integers between 2^64 and 2^65 are exactly between two numbers. */
static void compare_decimal_ties(unsigned n)
{
    static const char *const tails[] = {"", ".0000000000000000000000000001",
                                        ".9999999999999999999999999999"};
    char a[64] = "2";

    for (; n > 0; n--) {
        char *end = put_digits(a + 1, 19, 10);
        (void)stpcpy(end, tails[below(3)]);
        (void)compare(a, "0");
    }
}

static void compare_round(void)
{
    compare_random(30000, -70, 160, 20);
    compare_random(200, -16500, 33000, 20);
    compare_random(100, 16376, 16, 20);
    compare_random(300, -16452, 80, 20);
    compare_random(100, -70, 160, 2550);
    compare_random(50, -16500, 33000, 2550);
    compare_decimal_ties(2000);
}

/* ---- tests ---- */

static void test_float80_random_sums_equal_those_of_x87(void **state)
{
    const char *rounds = getenv("FLOAT80_ROUNDS");

    (void)state;
    digest = seed = 1;
    compare_round();
    assert_int_equal(digest, UINT64_C(0x908a254f549d7699));
    for (long n = rounds != NULL ? strtol(rounds, NULL, 10) : 0; n > 0; n--) {
        compare_round();
    }
}

static void test_float80_all_short_texts_parse_as_in_c(void **state)
{
    static const char letters[] = "01.+-eXp f";
    const unsigned n_letters = sizeof letters - 1;

    (void)state;
    digest = 1;
    for (unsigned i = 0; i <= 111110; i++) { /* up to 5 letters */
        char text[16] = "0x", *at = text + 2;
        for (unsigned k = i; k > 0; k = (k - 1) / n_letters) {
            *at++ = letters[(k - 1) % n_letters];
        }
        (void)compare(text, "0");
        (void)compare(text + 2, "0");
    }
    assert_int_equal(digest, UINT64_C(0x689f6ff1cc433931));
}

static void test_float80_edges_equal_those_of_x87(void **state)
{
    static const char *const cases[][3] = {
        {"10.5", "0.1", "10.6"},
        {"1000", "0.1", "1000.09999999999999998"},
        {"-1", "1", "0"},
        {"-1e-18", "-0", "0"},
        {"0x1p-18", "0", "0.00000381469726562"},
        {"0x3p-18", "0", "0.00001144409179688"},
        {"0x1p64", "1", "18446744073709551616"},
        {"0x1p64", "3", "18446744073709551620"},
        {"0x1p64", "-0.5", "18446744073709551616"},
        {"0x1p64", "-0x1.0000000000000002p-1", "18446744073709551615"},
        {"0xffffffffffffffff.8", "0", "18446744073709551616"},
        {"0xffffffffffffffff.7fp16320", "-0xffffffffffffffffp16320", "0"},
        {"0xffffffffffffffff.8p16320", "0", "invalid"},
        {"0xffffffffffffffffp16320", "0x1p16319", "infinite"},
        {"1.18973149535723176505e4932", "-0xffffffffffffffffp16320", "0"},
        {"1.18973149535723176506e4932", "0", "invalid"},
        {"0x1p-16446", "1", "invalid"},
        {"0x1.000000000000000001p-16446", "1", "1"},
        {"1.8225997659412373012e-4951", "1", "invalid"},
        {"1.8225997659412373013e-4951", "1", "1"},
        {"0x1.8p-16446", "-0x1.4p-16446", "0"},
        {"0e99999999999999999999", "0x0p-99999999999999999999", "0"},
        {"1e99999999999999999999", "0", "invalid"},
        {"1e-99999999999999999999", "0", "invalid"},
        {"0x1p4294967296", "0", "invalid"},
        {"1e0000000000000000000001", "0", "10"},
        {"INF", "1", "infinite"},
        {"+inf", "-Infinity", "infinite"},
        {"infinit", "0", "invalid"},
        {"nan", "0", "invalid"},
        {"1,5", "0", "invalid"},
        {"1\xb1", "0", "invalid"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_string_equal(compare(cases[i][0], cases[i][1]), cases[i][2]);
        assert_string_equal(compare(cases[i][1], cases[i][0]), cases[i][2]);
    }
}

/* These need the largest integers. */
static void test_float80_longest_texts_succeed(void **state)
{
    static const char *const heads[] = {"", ".", "0x", "0x."};
    static const char *const tails[] = {"",        "e-4950", "e-4951",
                                        "e4932",   "e10044", "e-9999",
                                        "e-10062", "p-9999"};
    char text[FLOAT80_TEXT_MAX];

    (void)state;
    digest = 1;
    for (size_t h = 0; h < sizeof heads / sizeof *heads; h++) {
        for (size_t t = 0; t < sizeof tails / sizeof *tails; t++) {
            char *tail = text + sizeof text - 1 - strlen(tails[t]);
            for (const char *digit = "09"; *digit != '\0'; digit++) {
                memset(text, *digit, sizeof text);
                memcpy(text, heads[h], strlen(heads[h]));
                tail[-1] = '1';
                (void)stpcpy(tail, tails[t]);
                (void)compare(text, "1");
            }
        }
    }
    assert_int_equal(digest, UINT64_C(0xb8ea14bbff4b5fad));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_float80_random_sums_equal_those_of_x87),
        cmocka_unit_test(test_float80_all_short_texts_parse_as_in_c),
        cmocka_unit_test(test_float80_edges_equal_those_of_x87),
        cmocka_unit_test(test_float80_longest_texts_succeed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
