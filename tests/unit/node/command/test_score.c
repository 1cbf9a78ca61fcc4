/* Scores as text and as ordered bytes. */
#include <float.h>
#include <math.h>

#include "node/command/score.h"
#include "tests/unit/node/command/command_fixture.h"

static const struct {
    double score;
    const char *text;
} ascending[] = {
    {-INFINITY, "-inf"},
    {-DBL_MAX, "-1.7976931348623157e+308"},
    {-1e17, "-1e+17"},
    {-1, "-1"},
    {-0x1p-1074, "-4.9406564584124654e-324"},
    {0, "0"},
    {0x1p-1074, "4.9406564584124654e-324"},
    {1e-5, "1.0000000000000001e-05"},
    {0.1, "0.10000000000000001"},
    {1.5, "1.5"},
    {0x1p53, "9007199254740992"},
    {99999999999999984.0, "99999999999999984"},
    {1e17, "1e+17"},
    {0x1p63, "9.2233720368547758e+18"},
    {INFINITY, "inf"},
};

static void test_score_conversions_keep_value_and_order(void **state)
{
    uint8_t number[SCORE_SIZE], before[SCORE_SIZE] = {0};
    char text[SCORE_TEXT_MAX];
    double score;

    (void)state;
    for (size_t i = 0; i < sizeof ascending / sizeof *ascending; i++) {
        assert_true(score_parse(bytes_of(ascending[i].text), &score));
        assert_true(score == ascending[i].score);
        assert_true(bytes_is(score_format(score, text), ascending[i].text));
        assert_true(score_decode(score_encode(score, number).data) == score);
        assert_true(memcmp(before, number, SCORE_SIZE) < 0);
        memcpy(before, number, SCORE_SIZE);
    }
}

/* Snapshots contain these bytes. */
static void test_score_numbers_never_change(void **state)
{
    uint8_t n[SCORE_SIZE];

    (void)state;
    assert_memory_equal(score_encode(0.0, n).data, "\x80\0\0\0\0\0\0\0", 8);
    assert_memory_equal(score_encode(-0.0, n).data, "\x80\0\0\0\0\0\0\0", 8);
    assert_memory_equal(score_encode(1.5, n).data, "\xbf\xf8\0\0\0\0\0\0", 8);
    assert_memory_equal(score_encode(-1.5, n).data,
                        "\x40\x07\xff\xff\xff\xff\xff\xff", 8);
}

static void test_score_tie_is_rounded_to_even(void **state)
{
    double score;

    (void)state;
    assert_true(score_parse(bytes_of("9007199254740993"), &score));
    assert_true(score == 0x1p53);
    assert_true(score_parse(bytes_of("9007199254740995.0"), &score));
    assert_true(score == 0x1p53 + 4);
    assert_true(score_parse(bytes_of("9007199254740993.0000000001"), &score));
    assert_true(score == 0x1p53 + 2);
}

static void test_score_invalid_text_is_rejected(void **state)
{
    static const char *const never[] = {"nan", "1 ", " ", "1x", "e", "--1"};
    static const char *const only_bounds[] = {"", " 1", "1e999", "1e-999"};
    static uint8_t zeros[SCORE_INPUT_MAX];
    struct bytes with_nul = {(const uint8_t *)"1\0x", 3};
    double score;

    (void)state;
    for (size_t i = 0; i < sizeof never / sizeof *never; i++) {
        assert_false(score_parse(bytes_of(never[i]), &score));
        assert_false(score_parse_bound(bytes_of(never[i]), &score));
    }
    for (size_t i = 0; i < sizeof only_bounds / sizeof *only_bounds; i++) {
        assert_false(score_parse(bytes_of(only_bounds[i]), &score));
        assert_true(score_parse_bound(bytes_of(only_bounds[i]), &score));
    }
    assert_false(score_parse(with_nul, &score));
    assert_true(score_parse_bound(with_nul, &score));
    memset(zeros, '0', sizeof zeros);
    assert_true(score_parse((struct bytes){zeros, sizeof zeros - 1}, &score));
    assert_false(score_parse((struct bytes){zeros, sizeof zeros}, &score));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_score_conversions_keep_value_and_order),
        cmocka_unit_test(test_score_numbers_never_change),
        cmocka_unit_test(test_score_tie_is_rounded_to_even),
        cmocka_unit_test(test_score_invalid_text_is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
