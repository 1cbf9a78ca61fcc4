/* Times as people type them, in a zone with summer time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cli/verb/moment.h"

static const uint64_t now_ms = 1798290000000; /* 2026-12-26T13:00:00Z */

static void test_moment_usual_forms_succeed(void **state)
{
    static const char *const rows[][2] = {
        {"2026-12-26T12:41:00Z", "2026-12-26T12:41:00.000Z"},
        {" 2026-12-26t12:41:00,250999z\n", "2026-12-26T12:41:00.250Z"},
        {"2026-12-26 12:41", "2026-12-26T11:41:00.000Z"},
        {"2026-07-01 12:41", "2026-07-01T10:41:00.000Z"},
        {"2026-12-26T12:41:07.5-05:00", "2026-12-26T17:41:07.500Z"},
        {"2026/12/26 12:41 UTC+02", "2026-12-26T10:41:00.000Z"},
        {"26.12.2026, 12:41 CET", "2026-12-26T11:41:00.000Z"},
        {"2026-10-25 02:30 CEST", "2026-10-25T00:30:00.000Z"},
        {"2026-12-26", "2026-12-25T23:00:00.000Z"},
        {"Sat Dec 26 12:41:00 UTC 2026", "2026-12-26T12:41:00.000Z"},
        {"Sat, 26 Dec 2026 12:41:00 +0530", "2026-12-26T07:11:00.000Z"},
        {"Sat 26 Dec 2026 12:41:00 PM UTC", "2026-12-26T12:41:00.000Z"},
        {"26 Dec 2026 12:41:00.250", "2026-12-26T11:41:00.250Z"},
        {"Dec 26 12:41:00", "2026-12-26T11:41:00.000Z"},
        {"December 31 12:00", "2025-12-31T11:00:00.000Z"},
        {"26.12.2026 13:41 +01:00", "2026-12-26T12:41:00.000Z"},
        {"13:41:30", "2026-12-26T12:41:30.000Z"},
        {"yesterday 9:30pm", "2026-12-25T20:30:00.000Z"},
        {"yesterday", "2026-12-24T23:00:00.000Z"},
        {"12:41", "2026-12-26T11:41:00.000Z"},
        {"23:30", "2026-12-25T22:30:00.000Z"},
        {"12:41Z", "2026-12-26T12:41:00.000Z"},
        {"yesterday at 9:30 PM", "2026-12-25T20:30:00.000Z"},
        {"today 12am", "2026-12-25T23:00:00.000Z"},
        {"10m ago", "2026-12-26T12:50:00.000Z"},
        {"2 hours ago", "2026-12-26T11:00:00.000Z"},
        {"-90s", "2026-12-26T12:58:30.000Z"},
        {"now", "2026-12-26T13:00:00.000Z"},
        {"@1798288860.25", "2026-12-26T12:41:00.250Z"},
        {"@1798288860250", "2026-12-26T12:41:00.250Z"}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char text[MOMENT_TEXT_MAX];
        struct err_info info;
        uint64_t ms = 0;
        if (moment_parse(rows[i][0], now_ms, &ms, &info) != 0) {
            fail_msg("%s", info.message);
        }
        assert_string_equal(moment_format(text, ms), rows[i][1]);
    }
}

static void test_moment_unclear_forms_are_rejected(void **state)
{
    static const char *const rows[][2] = {
        {"", "is not a time"},
        {"10m", "is not a time"},
        {"10 ago", "is not a time"},
        {"1/2/2026", "is not a time"},
        {"12.41", "is not a time"},
        {"Friday 12:41", "is not a time"},
        {"12:41 PST", "is not a time"},
        {"12:41 13:00", "is not a time"},
        {"13:00pm", "is not a time"},
        {"12:41+25", "is not a time"},
        {"yesterday 2026-12-26", "is not a time"},
        {"24:61", "is not a time"},
        {"12:4", "is not a time"},
        {"12:41:75", "is not a time"},
        {"12:41.5", "is not a time"},
        {"Dec 41:00", "is not a time"},
        {"26 Dec 12:41", "is not a time"},
        {"Dec 2026", "is not a time"},
        {"2026-12-261:00", "is not a time"},
        {"2026-12-26 12", "is not a time"},
        {"2026-12-26 12:41 2025", "is not a time"},
        {"2026-12-26 +01:00", "is not a time"},
        {"12:41 2026-12-26", "is not a time"},
        {"12:41 UTC+2", "is not a time"},
        {"12:41+01:75", "is not a time"},
        {"26.12.26 12:41", "not after 1970"},
        {"@", "is not a time"},
        {"\xff\xfe", "is not a time"},
        {"2026-02-30 12:00Z", "does not exist"},
        {"12:41:60", "does not exist"},
        {"2026-03-29 02:30", "does not exist"},
        {"2026-10-25 02:30", "occurs twice"},
        {"1969-12-31", "not after 1970"}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct err_info info = {0, ""};
        uint64_t ms = 0;
        if (moment_parse(rows[i][0], now_ms, &ms, &info) != ERR_INVALID ||
            strstr(info.message, rows[i][1]) == NULL) {
            fail_msg("'%s': %s", rows[i][0], info.message);
        }
    }
}

static void test_moment_local_time_in_unknown_zone_is_rejected(void **state)
{
    /* TZ, and 12:41 in it; NULL: the zone is unknown. */
    static const char *const rows[][2] = {{"", NULL},
                                          {"Etc/UTC", "12:41"},
                                          {":UTC", "12:41"},
                                          {"EST5EDT", "17:41"},
                                          {"IST-5:30", "07:11"},
                                          {"<+03>-3", "09:41"},
                                          {"Own", "11:41"},
                                          {":Own", "11:41"},
                                          {"US/Eastern", NULL},
                                          {"Asia/Calcutta", NULL},
                                          {"CET", NULL},
                                          {"+02:00", NULL},
                                          {"UTC+0530", NULL},
                                          {"Etc/GMT+5", NULL},
                                          {"/dev/null", NULL},
                                          {".", NULL}};
    /* RFC 8536, version 1: no transitions, and one type at +01:00. */
    static const char zone[54] = {
        'T',         'Z',  'i',        'f', [39] = 1, [43] = 4,
        [46] = 0x0e, 0x10, [50] = 'O', 'W', 'N'};
    char dir[] = "/tmp/concordkv-zones-XXXXXX", path[sizeof dir + 4];
    (void)state;
    assert_non_null(mkdtemp(dir));
    (void)snprintf(path, sizeof path, "%s/Own", dir);
    FILE *file = fopen(path, "w");
    assert_int_equal(fwrite(zone, sizeof zone, 1, file), 1);
    assert_int_equal(fclose(file), 0);
    setenv("TZDIR", dir, 1);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char text[MOMENT_TEXT_MAX];
        struct err_info info = {0, ""};
        uint64_t ms = 0;
        setenv("TZ", rows[i][0], 1);
        int rc = moment_parse("2026-12-25 12:41", now_ms, &ms, &info);
        if (rows[i][1] != NULL
                ? rc != 0 || strstr(moment_format(text, ms), rows[i][1]) == NULL
                : rc == 0 || strstr(info.message, "TZ names no") == NULL) {
            fail_msg("TZ=%s: %s", rows[i][0], info.message);
        }
        assert_int_equal(moment_parse("12:41 -05:00", now_ms, &ms, &info), 0);
        assert_int_equal(moment_parse("10m ago", now_ms, &ms, &info), 0);
    }
    assert_int_equal(remove(path), 0);
    assert_int_equal(remove(dir), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_moment_usual_forms_succeed),
        cmocka_unit_test(test_moment_unclear_forms_are_rejected),
        cmocka_unit_test(test_moment_local_time_in_unknown_zone_is_rejected),
    };
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
