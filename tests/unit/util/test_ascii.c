/* Letters and numbers in ASCII text. */
#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "util/ascii.h"

static void test_ascii_lower_changes_only_capitals(void **state)
{

    (void)state;
    for (int c = 0; c <= UINT8_MAX; c++) {
        assert_int_equal(ascii_lower(c), tolower(c));
    }
}

static void test_ascii_digits_up_to_the_maximum_are_parsed(void **state)
{
    uint64_t n = 0;

    (void)state;
    assert_true(ascii_parse_digits(bytes_of("0019"), &n));
    assert_int_equal(n, 19);
    assert_true(ascii_parse_digits(bytes_of("18446744073709551615"), &n));
    assert_int_equal(n, UINT64_MAX);
}

static void test_ascii_invalid_digits_leave_the_result_unchanged(void **state)
{
    static const char *const texts[] = {"",
                                        "-1",
                                        " 1",
                                        "1/",
                                        "1:",
                                        "18446744073709551616",
                                        "18446744073709551620"};
    uint64_t n = 7;

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        assert_false(ascii_parse_digits(bytes_of(texts[i]), &n));
        assert_int_equal(n, 7);
    }
}

static void test_ascii_hex_accepts_only_hexadecimal_digits(void **state)
{

    (void)state;
    for (int c = 0; c <= UINT8_MAX; c++) {
        const char text[] = {(char)c, '\0'};
        assert_int_equal(ascii_parse_hex(text, 1),
                         isxdigit(c) ? strtol(text, NULL, 16) : -1);
    }
}

static void test_ascii_hex_stops_at_the_count_or_a_nul(void **state)
{

    (void)state;
    assert_int_equal(ascii_parse_hex("fEdC0987", 7), 0xfedc098);
    assert_int_equal(ascii_parse_hex("a", 7), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ascii_lower_changes_only_capitals),
        cmocka_unit_test(test_ascii_digits_up_to_the_maximum_are_parsed),
        cmocka_unit_test(test_ascii_invalid_digits_leave_the_result_unchanged),
        cmocka_unit_test(test_ascii_hex_accepts_only_hexadecimal_digits),
        cmocka_unit_test(test_ascii_hex_stops_at_the_count_or_a_nul),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
