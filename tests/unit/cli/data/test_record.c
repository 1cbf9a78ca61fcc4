/* Parsing one line of an import. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cli/data/record_write.h"
#include "tests/unit/cli/printed.h"

typedef int (*parse_cb)(struct record *r, char *line, size_t size,
                        struct err_info *info);

/* Result of parsing a text. */
struct parsed {
    int rc;
    struct record r; /* points into copy */
    struct err_info info;
    size_t used; /* by a command */
    char *copy;  /* of exactly the size of the text, so that the address
                  * sanitizer finds a read after it */
};

static void parsed_init(struct parsed *p, const char *text)
{
    size_t size = strlen(text);
    memset(p, 0, sizeof(*p));
    p->copy = malloc(size > 0 ? size : 1);
    memcpy(p->copy, text, size);
}

static void parsed_free(struct parsed *p)
{
    free(p->copy);
}

static void parse(parse_cb how, const char *text, struct parsed *p)
{
    parsed_init(p, text);
    p->rc = how(&p->r, p->copy, strlen(text), &p->info);
}

/* The first command of text. */
static void parse_resp(const char *text, struct parsed *p)
{
    parsed_init(p, text);
    p->rc = record_parse_resp(&p->r, p->copy, strlen(text), &p->used, &p->info);
}

static void check(parse_cb how, const char *text, const char *key,
                  size_t key_size, const char *value, size_t value_size)
{
    struct parsed p;
    parse(how, text, &p);
    if (p.rc != 0) {
        fail_msg("%s: %s", text, p.info.message);
    }
    assert_int_equal(p.r.key_size, key_size);
    assert_memory_equal(p.r.key, key, key_size);
    assert_int_equal(p.r.value_size, value_size);
    assert_memory_equal(p.r.value, value, value_size);
    parsed_free(&p);
}

static void check_rejected(parse_cb how, const char *text, const char *words)
{
    struct parsed p;
    parse(how, text, &p);
    assert_int_equal(p.rc, ERR_INVALID);
    if (strstr(p.info.message, words) == NULL) {
        fail_msg("%s: '%s' does not say '%s'", text, p.info.message, words);
    }
    parsed_free(&p);
}

static void tsv_is(const char *text, const char *key, size_t key_size,
                   const char *value, size_t value_size)
{
    check(record_parse_tsv, text, key, key_size, value, value_size);
}

static void tsv_rejected(const char *text, const char *words)
{
    check_rejected(record_parse_tsv, text, words);
}

static void json_is(const char *text, const char *key, size_t key_size,
                    const char *value, size_t value_size)
{
    check(record_parse_json, text, key, key_size, value, value_size);
}

static void json_rejected(const char *text, const char *words)
{
    check_rejected(record_parse_json, text, words);
}

static void test_record_tsv_lines_succeed(void **state)
{
    (void)state;
    tsv_is("k\tv", "k", 1, "v", 1);
    tsv_is("k\t", "k", 1, "", 0);
    tsv_is("k\tv\r", "k", 1, "v", 1);
    tsv_is("k\tv\\r", "k", 1, "v\r", 2);
    tsv_is("a\\tb\tc\\nd\\\\e\\x00f", "a\tb", 3, "c\nd\\e\0f", 7);
    tsv_is("k\t\xff\xfe", "k", 1, "\xff\xfe", 2);
    tsv_is("k\t{\"a\":1}", "k", 1, "{\"a\":1}", 7);
}

static void test_record_tsv_invalid_line_is_rejected(void **state)
{
    (void)state;
    tsv_rejected("no tab", "no tab");
    tsv_rejected("", "no tab");
    tsv_rejected("a\tb\tc", "more than one tab");
    tsv_rejected("a\\q\tb", "column 2");
    tsv_rejected("ab\tc\\", "column 5");
}

static void test_record_json_objects_succeed(void **state)
{
    (void)state;
    json_is("{\"key\":\"k\",\"value\":\"v\"}", "k", 1, "v", 1);
    json_is(" { \"value\" : \"\" ,\t\"key\" : \"k\" } \r", "k", 1, "", 0);
    json_is("{\"key\":\"\\\"\\\\\\/\\b\\f\\n\\r\\t\",\"value\":\"v\"}",
            "\"\\/\b\f\n\r\t", 8, "v", 1);
    json_is("{\"key\":\"\\u0041\\u00fC\\u20ac\\uD83D\\uDE00\","
            "\"value\":\"\\u0000\"}",
            "A\xc3\xbc\xe2\x82\xac\xf0\x9f\x98\x80", 10, "\0", 1);
    json_is("{\"key\":\"\xc3\xbc\",\"value\":\"\x7f\"}", "\xc3\xbc", 2, "\x7f",
            1);
    json_is("{\"key_base64\":\"AP8=\",\"value_base64\":\"\"}", "\0\xff", 2, "",
            0);
    json_is("{\"Key\":12345678901234567890123,\"value\":1.10}",
            "12345678901234567890123", 23, "1.10", 4);
    json_is("{\"key\":\"\\\\ud800\",\"value\":true}", "\\ud800", 6, "true", 4);
    /* A member's name may be escaped like any other string. */
    json_is("{\"\\u006bey\":\"k\",\"value\":\"v\"}", "k", 1, "v", 1);
}

static void test_record_json_invalid_syntax_is_rejected(void **state)
{
    (void)state;
    json_rejected("", "invalid JSON");
    json_rejected("[1]", "object");
    json_rejected("1", "object");
    json_rejected("{}", "no \"key\"");
    json_rejected("{\"key\":\"k\"", "EOF");
    json_rejected("{\"key\" \"k\"}", "colon");
    json_rejected("{\"key\":\"k\",}", "invalid JSON");
    json_rejected("{\"key\":\"k\",\"value\":\"v\"} x", "trailing");
    json_rejected("{\"key\":\"k", "EOF");
    json_rejected("{\"key\":\"k\\", "inside a string");
    json_rejected("{\"key\":\"a\nb\",\"value\":\"\"}", "invalid character");
    json_rejected("{\"key\":\"\\a\",\"value\":\"\"}", "inside a string");
}

static void test_record_json_invalid_unicode_is_rejected(void **state)
{
    (void)state;
    json_rejected("{\"key\":\"\\u12\"}", "invalid JSON");
    json_rejected("{\"key\":\"\\u12g4\"}", "invalid JSON");
    json_rejected("{\"key\":\"\\u1", "invalid JSON");
    json_rejected("{\"key\":\"\\udc00\"}", "surrogate");
    json_rejected("{\"key\":\"\\ud800\"}", "surrogate");
    json_rejected("{\"key\":\"\\ud800\\u0041\"}", "surrogate");
    json_rejected("{\"key\":\"\\ud800\\u", "surrogate");
    json_rejected("{\"key\":\"\xff\",\"value\":\"\"}", "not UTF-8");
    json_rejected("{\"key\":\"\xc3\\u0041\",\"value\":\"\"}", "not UTF-8");
}

static void test_record_json_invalid_member_is_rejected(void **state)
{
    (void)state;
    json_rejected("{\"key\":\"k\"}", "no \"value\"");
    json_rejected("{\"value\":\"v\"}", "no \"key\"");
    json_rejected("{\"key\":\"k\",\"key\":\"k\",\"value\":\"v\"}", "twice");
    json_rejected("{\"key\":\"k\",\"value\":\"v\",\"value_base64\":\"\"}",
                  "twice");
    json_rejected("{\"key\":\"k\",\"ttl\":\"5\"}", "unknown member \"ttl\"");
    json_rejected("{\"key_base64\":\"A\",\"value\":\"v\"}", "base64");
    json_rejected("{\"key\":\"k\",\"value\":null}", "\"value\" is null");
    json_rejected("{\"key\":\"k\",\"value\":{}}", "is an object");
    json_rejected("{\"key\":[],\"value\":1}", "\"key\" is an array");
}

static void test_record_json_expiry_succeeds(void **state)
{
    (void)state;
    static const char *const wrong[] = {"0",
                                        "-1",
                                        "4102444800",
                                        "1e30",
                                        "true",
                                        "1.5",
                                        "\"1\"",
                                        "",
                                        "99999999999999999999",
                                        "null,\"expire_at_ms\":1700000000123"};
    struct parsed p;
    parse(record_parse_json,
          "{\"expire_at_ms\": 1700000000123 ,\"key\":\"k\","
          "\"value\":\"v\"}",
          &p);
    assert_int_equal(p.rc, 0);
    assert_true(p.r.expire_at_ms == UINT64_C(1700000000123));
    parsed_free(&p);
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        char text[120];
        snprintf(text, sizeof(text),
                 "{\"key\":\"k\",\"value\":\"v\",\"expire_at_ms\":%s}",
                 wrong[i]);
        json_rejected(text, "");
    }
}

#define RESP_SET "*3\r\n$3\r\nset\r\n$2\r\nk1\r\n$4\r\na\r\nb\r\n"

static void test_record_resp_commands_succeed(void **state)
{
    (void)state;
    static const char *const texts[] = {
        RESP_SET,
        ("*5\r\n$3\r\nSET\r\n$2\r\nk1\r\n$0\r\n\r\n$4\r\nPXAT\r\n$1\r\n9"
         "\r\n"),
        "*4\r\n$3\r\nSET\r\n$2\r\nk1\r\n$1\r\nv\r\n$7\r\nKEEPTTL\r\n",
        "*2\r\n$3\r\nDEL\r\n$2\r\nk1\r\n",
        "*3\r\n$9\r\nPEXPIREAT\r\n$2\r\nk1\r\n$1\r\n9\r\n"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        struct parsed p;
        char longer[200];
        snprintf(longer, sizeof(longer), "%s*1", texts[i]);
        parse_resp(longer, &p);
        if (p.rc != 1) {
            fail_msg("%s: %s", texts[i], p.info.message);
        }
        assert_int_equal(p.used, strlen(texts[i]));
        assert_int_equal(p.r.command_size, p.used);
        assert_memory_equal(p.r.command, texts[i], p.used);
        assert_int_equal(p.r.key_size, 2);
        assert_memory_equal(p.r.key, "k1", 2);
        parsed_free(&p);
    }
}

static void test_record_resp_any_prefix_is_incomplete(void **state)
{
    (void)state;
    char text[sizeof(RESP_SET)];
    for (size_t size = 0; size < strlen(RESP_SET); size++) {
        struct parsed p;
        memcpy(text, RESP_SET, size);
        text[size] = '\0';
        parse_resp(text, &p);
        assert_int_equal(p.rc, 0);
        parsed_free(&p);
    }
}

static void test_record_resp_select_names_a_database(void **state)
{
    (void)state;
    struct parsed p;
    parse_resp("*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n", &p);
    assert_int_equal(p.rc, 1);
    assert_null(p.r.key);
    parsed_free(&p);
    parse_resp("*2\r\n$6\r\nSELECT\r\n$2\r\n15\r\n", &p);
    assert_int_equal(p.rc, 1);
    assert_int_equal(p.r.db, 15);
    parsed_free(&p);
    parse_resp("*2\r\n$6\r\nSELECT\r\n$2\r\n16\r\n", &p);
    assert_int_equal(p.rc, ERR_INVALID);
    parsed_free(&p);
}

static void test_record_resp_not_idempotent_is_rejected(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n",
        "*3\r\n$6\r\nAPPEND\r\n$1\r\nk\r\n$1\r\nv\r\n",
        "*4\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n$2\r\nNX\r\n",
        "*3\r\n$3\r\nDEL\r\n$1\r\na\r\n$1\r\nb\r\n",
        "*0\r\n",
        "*99\r\n$3\r\nSET\r\n",
        "*9999999\r\n",
        "*x\r\n",
        "*1\r\n:1\r\n",
        "*1\r\n$1\r\nabcd",
        "*1\n",
        "SET a b\r\n",
        "*1111111111111111111111111111"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        struct parsed p;
        parse_resp(texts[i], &p);
        if (p.rc != ERR_INVALID) {
            fail_msg("%s is not refused", texts[i]);
        }
        assert_true(p.info.message[0] != '\0');
        parsed_free(&p);
    }
}

static void test_record_format_follows_file_name(void **state)
{
    (void)state;
    assert_int_equal(record_format_choose(RECORD_AUTO, "a.tsv"), RECORD_TSV);
    assert_int_equal(record_format_choose(RECORD_AUTO, "a.jsonl"),
                     RECORD_JSONL);
    assert_int_equal(record_format_choose(RECORD_AUTO, "a.ndjson"),
                     RECORD_JSONL);
    assert_int_equal(record_format_choose(RECORD_AUTO, "a.resp"), RECORD_RESP);
    assert_int_equal(record_format_choose(RECORD_AUTO, ".tsv"), RECORD_AUTO);
    assert_int_equal(record_format_choose(RECORD_AUTO, "-"), RECORD_AUTO);
    assert_int_equal(record_format_choose(RECORD_RESP, "a.tsv"), RECORD_RESP);
}

/* No input makes the parsers read outside the line. */
static void test_record_parse_random_bytes_stay_inside(void **state)
{
    (void)state;
    static const char alphabet[] = "{}\":,\\ukeyvalu_bs64dDcC80\t\x80\xc3\n";
    unsigned seed = 1;
    for (int round = 0; round < 20000; round++) {
        char text[48];
        size_t size = (size_t)rand_r(&seed) % (sizeof(text) - 1);
        for (size_t i = 0; i < size; i++) {
            text[i] = alphabet[(size_t)rand_r(&seed) % (sizeof(alphabet) - 1)];
        }
        text[size] = '\0';
        parse_cb how = round % 2 == 0 ? record_parse_tsv : record_parse_json;
        struct parsed p;
        parsed_init(&p, text);
        /* Error messages are optional. */
        if (how(&p.r, p.copy, size, NULL) == 0) {
            const char *end = p.copy + size;
            assert_true(p.r.key >= p.copy && p.r.key + p.r.key_size <= end);
            assert_true(p.r.value >= p.copy &&
                        p.r.value + p.r.value_size <= end);
        }
        parsed_free(&p);
    }
}

/* `import` reads what `export` and `scan --values` print. */
static void test_record_write_any_record_is_read_back(void **state)
{
    (void)state;
    unsigned seed = 2;
    for (int round = 0; round < 4000; round++) {
        char key[40];
        char value[40];
        int mask = round % 4 < 2 ? 0x7f : 0xff;
        bool json = round % 2 == 0;
        struct record r = {.key = key,
                           .key_size = 1 + (size_t)rand_r(&seed) % sizeof(key),
                           .value = value,
                           .value_size = (size_t)rand_r(&seed) % sizeof(value)};
        for (size_t i = 0; i < sizeof(key); i++) {
            key[i] = (char)(rand_r(&seed) & mask);
            value[i] = (char)(rand_r(&seed) & mask);
        }
        struct printed p;
        printed_open(&p);
        record_write(p.out, json ? RECORD_JSONL : RECORD_TSV, &r);
        printed_end(&p);
        p.text[p.size - 1] = '\0'; /* the newline */
        check(json ? record_parse_json : record_parse_tsv, p.text, key,
              r.key_size, value, r.value_size);
        printed_free(&p);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_record_write_any_record_is_read_back),
        cmocka_unit_test(test_record_tsv_lines_succeed),
        cmocka_unit_test(test_record_tsv_invalid_line_is_rejected),
        cmocka_unit_test(test_record_json_objects_succeed),
        cmocka_unit_test(test_record_json_invalid_syntax_is_rejected),
        cmocka_unit_test(test_record_json_invalid_unicode_is_rejected),
        cmocka_unit_test(test_record_json_invalid_member_is_rejected),
        cmocka_unit_test(test_record_json_expiry_succeeds),
        cmocka_unit_test(test_record_resp_commands_succeed),
        cmocka_unit_test(test_record_resp_any_prefix_is_incomplete),
        cmocka_unit_test(test_record_resp_select_names_a_database),
        cmocka_unit_test(test_record_resp_not_idempotent_is_rejected),
        cmocka_unit_test(test_record_format_follows_file_name),
        cmocka_unit_test(test_record_parse_random_bytes_stay_inside),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
