/* Listings as tables and as JSON. */
#include "tests/unit/cli/printed.h"

#include "cli/output/listing.h"

static const struct column columns[] = {
    {"node_id", "ID", COLUMN_NUMBER}, {"name", "NAME", COLUMN_TEXT},
    {"hidden", NULL, COLUMN_NUMBER},  {"size", "SIZE", COLUMN_BYTES},
    {"share", "SHARE", COLUMN_REAL},  {0}};

/* Print two rows for a terminal of this width. */
static void check(bool json, size_t width, const char *wanted)
{
    struct printed p;
    struct listing l;
    printed_open(&p);
    struct json_writer w = json_writer(p.out);
    listing_open(&l, &w, NULL, json, columns);
    listing_number(&l, 1000);
    listing_text(&l, "\xc3\xbc\n");
    listing_number(&l, 7);
    listing_number(&l, 2048);
    listing_real(&l, 1.25);
    listing_number(&l, 7);
    listing_text(&l, "longer");
    listing_none(&l);
    listing_none(&l);
    listing_none(&l);
    listing_close_width(&l, width);
    printed_expect(&p, wanted);
}

static void test_listing_table_is_aligned(void **state)
{
    (void)state;
    check(false, 0,
          "  ID  NAME       SIZE  SHARE\n"
          "1000  \xc3\xbc\\n     2.0 KiB    1.2\n"
          "   7  longer        -      -\n");
}

static void test_listing_json_has_all_columns(void **state)
{
    (void)state;
    check(true, 10,
          "[{\"node_id\":1000,\"name\":\"\xc3\xbc\\n\",\"hidden\":7,"
          "\"size\":2048,\"share\":1.250},"
          "{\"node_id\":7,\"name\":\"longer\",\"hidden\":null,"
          "\"size\":null,\"share\":null}]\n");
}

static void test_listing_narrow_terminal_omits_last_columns(void **state)
{
    (void)state;
    check(false, 28,
          "  ID  NAME       SIZE  SHARE\n"
          "1000  \xc3\xbc\\n     2.0 KiB    1.2\n"
          "   7  longer        -      -\n");
    check(false, 27,
          "  ID NAME      SIZE SHARE\n"
          "1000 \xc3\xbc\\n    2.0 KiB   1.2\n"
          "   7 longer       -     -\n");
    check(false, 24,
          "  ID NAME      SIZE\n"
          "1000 \xc3\xbc\\n    2.0 KiB\n"
          "   7 longer       -\n");
    check(false, 3, "  ID\n1000\n   7\n");
}

static void test_listing_of_many_rows_is_complete(void **state)
{
    (void)state;
    static const struct column one[] = {{"n", "N", COLUMN_NUMBER}, {0}};
    struct printed p;
    struct listing l;
    printed_open(&p);
    struct json_writer w = json_writer(p.out);
    listing_open(&l, &w, NULL, false, one);
    for (uint64_t i = 0; i < 1000; i++) {
        listing_number(&l, i);
    }
    listing_close(&l);
    printed_end(&p);
    assert_int_equal(p.size, 1001 * 4);
    assert_non_null(strstr(p.text, "\n999\n"));
    printed_free(&p);
}

static void check_bytes(const char *data, size_t size, const char *wanted)
{
    static const struct column one[] = {{"key", "", COLUMN_TEXT}, {0}};
    struct printed p;
    struct listing l;
    printed_open(&p);
    struct json_writer w = json_writer(p.out);
    listing_open(&l, &w, NULL, false, one);
    listing_bytes(&l, (struct bytes){(const uint8_t *)data, size}, 15);
    listing_close_width(&l, 0);
    printed_expect(&p, wanted);
}

static void test_listing_wide_bytes_are_shortened(void **state)
{
    (void)state;
    check_bytes("", 0, "\n\n");
    check_bytes("0123456789abcde", 15, "\n0123456789abcde\n");
    check_bytes("0123456789abcdef", 16, "\n01234567...cdef\n");
    check_bytes("a\0\1\2\xff", 5, "\na\\x00...\\xff\n");
    check_bytes("\\x\\x\\x\\x\\x\n", 11, "\n\\\\x\\\\x\\\\...x\\n\n");
    check_bytes("0123456\xc3\xbc-----\xc3\xbcxyz", 19,
                "\n0123456\xc3\xbc...\xc3\xbcxyz\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_listing_table_is_aligned),
        cmocka_unit_test(test_listing_json_has_all_columns),
        cmocka_unit_test(test_listing_narrow_terminal_omits_last_columns),
        cmocka_unit_test(test_listing_of_many_rows_is_complete),
        cmocka_unit_test(test_listing_wide_bytes_are_shortened),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
