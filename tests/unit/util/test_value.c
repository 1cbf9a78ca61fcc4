/* Numbers, sizes, times, choices and lists as people type them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "util/value.h"

static int parse(const char *text, enum value_kind kind, uint64_t *out)
{
    return value_parse(bytes_of(text), kind, 0, UINT64_MAX, out, NULL);
}

static void test_value_quantities_are_converted(void **state)
{
    static const struct {
        enum value_kind kind;
        const char *text;
        uint64_t value;
    } cases[] = {
        {VALUE_NUMBER, " 010\r\n", 10},
        {VALUE_NUMBER, "18446744073709551615", UINT64_MAX},
        {VALUE_NUMBER, "10.0", 10},
        {VALUE_SIZE, "0", 0},
        {VALUE_SIZE, "512 B", 512},
        {VALUE_SIZE, "1k", 1024},
        {VALUE_SIZE, "100mb", 100 << 20},
        {VALUE_SIZE, "1GiB", 1 << 30},
        {VALUE_SIZE, "1.5Gi", 3 << 29},
        {VALUE_SIZE, "1.4 MiB", 1468006},
        {VALUE_SIZE, "1T", UINT64_C(1) << 40},
        {VALUE_RATE, "2 MiB/s", 2 << 20},
        {VALUE_US, "1.001ms", 1001},
        {VALUE_MS, "300", 300},
        {VALUE_MS, "1.001s", 1001},
        {VALUE_MS, "2m 05s", 125000},
        {VALUE_S, "7d", 604800},
        {VALUE_S, "1H30M", 5400},
        {VALUE_S, "2 weeks", 1209600},
        {VALUE_S, "2000ms", 2},
        {VALUE_TIME, "604800", 604800000},
        {VALUE_TIME, "0", 0},
        {VALUE_TIME, "2.000", 2000},
        {VALUE_TIME, "1h", 3600000},
        {VALUE_TIME, "1.001", 1001},
        /* As in release 0.2. */
        {VALUE_TIME, "1m", 60000},
        {VALUE_TIME, "5.", 5000},
        {VALUE_TIME, ".5", 500},
        {VALUE_TIME, "0.3333333", 333},
        {VALUE_TIME, "1.5ms", 1},
        {VALUE_TIME, "1e-2", 10},
        {VALUE_TIME, "1e3ms", 1000},
        {VALUE_TIME, "0x1d", 29000},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char text[VALUE_TEXT_MAX];
        uint64_t v = 7;

        assert_int_equal(parse(cases[i].text, cases[i].kind, &v), 0);
        assert_int_equal(v, cases[i].value);
        value_print(text, cases[i].kind, v);
        assert_int_equal(parse(text, cases[i].kind, &v), 0);
        assert_int_equal(v, cases[i].value);
    }
}

static void test_value_inexact_or_malformed_is_rejected(void **state)
{
    static const char *const cases[][2] = {
        [VALUE_NUMBER] = {"1.5|1k|1e3|0x10|1,000|1.000|1 2|-1|.|+",
                          "18446744073709551616"},
        [VALUE_SIZE] = {"1.5|4.000|1.5b|1kbb|1m1k|1s|1m/s|0.0001k|k",
                        "16777216t"},
        [VALUE_RATE] = {"/s|1m/h", ""},
        [VALUE_US] = {"0.5|1ns", "18446744073709551615s"},
        [VALUE_MS] = {"1.5|1500us|1.0000001s|1m30|1s1m|1s1s|1mb", " "},
        [VALUE_S] = {"1500ms|1y|1..5|1h-5m", "30000000w 9000000d"},
        [VALUE_TIME] = {"nan|inf|5x|-1|1,5|500us|0.5ms|0.1us",
                        "1e300s 1e300ms"},
    };
    uint64_t v = 7;

    (void)state;
    for (enum value_kind kind = VALUE_NUMBER; kind <= VALUE_TIME; kind++) {
        struct bytes rest = bytes_of(cases[kind][0]), item;

        while (value_next(&rest, '|', &item)) {
            assert_int_equal(value_parse(item, kind, 0, UINT64_MAX, &v, NULL),
                             ERR_INVALID);
        }
        assert_int_equal(parse(cases[kind][1], kind, &v), ERR_INVALID);
    }
    assert_int_equal(value_parse((struct bytes){(const uint8_t *)"1\0k", 3},
                                 VALUE_SIZE, 0, 9999, &v, NULL),
                     ERR_INVALID);
    assert_int_equal(v, 7);
}

static void test_value_out_of_range_is_reported(void **state)
{
    struct err_info info;
    uint64_t v;

    (void)state;
    assert_int_equal(
        value_parse(bytes_of("1m"), VALUE_MS, 50, 60000, &v, &info), 0);
    assert_int_equal(
        value_parse(bytes_of("49"), VALUE_MS, 50, 60000, &v, &info),
        ERR_INVALID);
    assert_int_equal(
        value_parse(bytes_of("61s"), VALUE_MS, 50, 60000, &v, &info),
        ERR_INVALID);
    assert_string_equal(info.message, "\"61s\" is not a time from 50ms to 1m "
                                      "in whole ms; units: ms, s, m, h, d");
}

static void test_value_choice_in_any_case_succeeds(void **state)
{
    struct bytes word;

    (void)state;
    assert_int_equal(value_choose(bytes_of(" Bb "), "b|bb", &word, NULL), 1);
    assert_true(bytes_is(word, "bb"));
    assert_int_equal(value_choose(bytes_of("ON"), "yes|no", &word, NULL), 0);
    assert_true(bytes_is(word, "yes"));
    assert_int_equal(value_choose(bytes_of("0"), "yes|no", NULL, NULL), 1);
    assert_int_equal(value_choose(bytes_of("on"), "a|b", NULL, NULL),
                     ERR_INVALID);
    assert_int_equal(value_choose(bytes_of(""), "yes|no", NULL, NULL),
                     ERR_INVALID);
}

static void test_value_list_last_comma_is_ignored(void **state)
{
    static const char *const items[] = {"a b", "", "c"};
    struct bytes rest = bytes_of(" a b ,,\tc, \n"), item;

    (void)state;
    for (size_t i = 0; i < sizeof items / sizeof *items; i++) {
        assert_true(value_next(&rest, ',', &item));
        assert_true(bytes_is(item, items[i]));
    }
    assert_false(value_next(&rest, ',', &item));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_value_quantities_are_converted),
        cmocka_unit_test(test_value_inexact_or_malformed_is_rejected),
        cmocka_unit_test(test_value_out_of_range_is_reported),
        cmocka_unit_test(test_value_choice_in_any_case_succeeds),
        cmocka_unit_test(test_value_list_last_comma_is_ignored),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
