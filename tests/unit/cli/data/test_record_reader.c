/* Reading records from a descriptor: lines, limits, positions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <sys/mman.h>
#include <unistd.h>

#include "cli/data/record_reader.h"

static int file_of(const char *data, size_t size)
{
    int fd = memfd_create("input", MFD_CLOEXEC);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, data, size), size);
    assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
    return fd;
}

/* The next record, reading as needed; 0 at the end. */
static int next(struct record_reader *r, struct record *record,
                struct err_info *info)
{
    for (;;) {
        int rc = record_reader_next(r, record, info);
        if (rc != 0 || r->at_end) {
            /* At the end there may be a last line without newline. */
            return rc != 0 ? rc : record_reader_next(r, record, info);
        }
        rc = record_reader_fill(r, info);
        if (rc != 0) {
            return rc;
        }
    }
}

static void test_record_reader_lines_have_numbers_and_offsets(void **state)
{
    (void)state;
    static const char text[] = "a\t1\n\n\r\nb\t2\r\nc\t3";
    int fd = file_of(text, sizeof(text) - 1);
    struct record_reader r;
    struct record record;
    assert_int_equal(record_reader_init(&r, fd, RECORD_AUTO, 100), 0);
    assert_int_equal(next(&r, &record, NULL), 1);
    assert_memory_equal(record.key, "a", 1);
    assert_int_equal(r.line, 1);
    assert_int_equal(r.offset, 4);
    assert_int_equal(next(&r, &record, NULL), 1);
    assert_memory_equal(record.key, "b", 1);
    assert_int_equal(record.value_size, 1);
    assert_int_equal(r.line, 4);
    assert_int_equal(next(&r, &record, NULL), 1);
    assert_memory_equal(record.key, "c", 1);
    assert_int_equal(r.line, 5);
    assert_int_equal(r.offset, sizeof(text) - 1);
    assert_int_equal(next(&r, &record, NULL), 0);
    assert_int_equal(r.begin, r.end);
    record_reader_close(&r);
    close(fd);
}

#define RESP_K "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3\r\na\nb\r\n"
#define RESP_SELECT "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n"

static void test_record_reader_byte_order_mark_is_ignored(void **state)
{
    (void)state;
    static const char *const texts[] = {"\xef\xbb\xbfk\tv\n",
                                        "\xef\xbb\xbf{\"key\":\"k\","
                                        "\"value\":\"v\"}\n"};
    for (size_t i = 0; i < 2; i++) {
        int fd = file_of(texts[i], strlen(texts[i]));
        struct record_reader r;
        struct record record;
        assert_int_equal(record_reader_init(&r, fd, RECORD_AUTO, 100), 0);
        assert_int_equal(next(&r, &record, NULL), 1);
        assert_int_equal(record.key_size, 1);
        record_reader_close(&r);
        close(fd);
    }
}

/* "key=value|" for each record, then any error. The input arrives in pieces. */
static const char *read_all(struct bytes text, size_t piece,
                            struct detect_hints hints)
{
    static char out[1024];
    struct record_reader r;
    struct record record;
    struct err_info info = {0, ""};
    int fds[2], rc = 0, size = 0;
    assert_int_equal(pipe(fds), 0);
    assert_int_equal(record_reader_init(&r, fds[0], RECORD_AUTO, 1000), 0);
    r.hints = hints;
    while (rc >= 0 &&
           ((rc = record_reader_next(&r, &record, &info)) != 0 || !r.at_end)) {
        if (rc > 0) {
            size += sprintf(out + size, "%.*s=%.*s|", (int)record.key_size,
                            record.key, (int)record.value_size,
                            record.value != NULL ? record.value : "");
        } else if (rc == 0) {
            size_t n = piece < text.size ? piece : text.size;
            if (!r.source.pending && fds[1] >= 0 && n == 0) {
                close(fds[1]);
                fds[1] = -1;
            } else if (!r.source.pending && n > 0) {
                assert_int_equal(write(fds[1], text.data, n), n);
                text = (struct bytes){text.data + n, text.size - n};
            }
            rc = record_reader_fill(&r, &info);
        }
    }
    strcpy(out + size, info.message);
    record_reader_close(&r);
    close(fds[0]);
    if (fds[1] >= 0) {
        close(fds[1]);
    }
    return out;
}

struct example {
    struct bytes text;
    const char *result; /* an error only up to its cause */
    struct detect_hints hints;
};
#define TEXT(literal) .text = {(const uint8_t *)(literal), sizeof(literal) - 1}
#define BOTH "a=1|b=2|"

static void check_examples(const struct example *rows, size_t n)
{
    static const size_t pieces[] = {1, 3, 1000};
    for (size_t i = 0; i < n * 3; i++) {
        const struct example *e = &rows[i / 3];
        const char *got = read_all(e->text, pieces[i % 3], e->hints);
        size_t size = strlen(e->result);
        if (strncmp(got, e->result, size + (e->result[size - 1] == '|')) != 0) {
            fail_msg("'%s' in pieces of %zu gives '%s'", e->text.data,
                     pieces[i % 3], got);
        }
    }
}

static void test_record_reader_tables_are_detected(void **state)
{
    (void)state;
    static const struct example rows[] = {
        {TEXT("a,1\n  \nb,2"), .result = BOTH},
        {TEXT("a;1\r\n;\r\n\r\nb;2;;\r\n"), .result = BOTH},
        {TEXT("a,1\rb,2\r"), .result = BOTH},
        {TEXT("a\t1\rb\t2\r"), .result = BOTH},
        {TEXT("\"Key\",\"VALUE\"\n\"a\",\"1\"\nb,2\n"), .result = BOTH},
        {TEXT("Copy of data,\n\nvalue,key\n1,a\n2,b\n"), .result = BOTH},
        {TEXT("Date,today\n,\nkey,value\na,1\nkey,value\nb,2\n"),
         .result = BOTH, .hints = {.header = DETECT_HEADER_YES}},
        {TEXT("Title\t\nkey\tvalue\n\t\na\t\"1\"\nb\t2\n"), .result = BOTH},
        {TEXT("key, value\na, 1\nb, \"2\"\n"), .result = BOTH},
        {TEXT("key|value\na|1\nb|2\n"), .result = BOTH},
        {TEXT("sep=;\na;1,5\n"), .result = "a=1,5|"},
        {TEXT("a;1,5\nb;2\n"), .result = "a=1,5|b=2|"},
        {TEXT("a,\"x\t\"\"y\"\"\r\nz\"\r\nb,5\" C:\\n\r\n"),
         .result = "a=x\t\"y\"\r\nz|b=5\" C:\\n|"},
        {TEXT("sku,price\na,1\nb,2\n"), .result = BOTH,
         .hints = {.header = DETECT_HEADER_YES}},
        {TEXT("key,value\n"), .result = "key=value|",
         .hints = {.header = DETECT_HEADER_NO}},
        {TEXT("a:1\nb:2\n"), .result = BOTH, .hints = {.delimiter = ':'}},
        {TEXT("a\t\"\\n\"\n"), .result = "a=\\n|",
         .hints = {.format = RECORD_CSV}},
        {TEXT("key\tvalue\n\"a\t\\x31\n"), .result = "\"a=1|",
         .hints = {.format = RECORD_TSV, .header = DETECT_HEADER_YES}},
        {TEXT("\xff\xfe"
              "a\0\t\0\"\0\xfc\0\"\0\r\0\n\0"),
         .result = "a=\xc3\xbc|"},
        {TEXT("\0a\0,\0\\\0\n"), .result = "a=\\|"}};
    check_examples(rows, sizeof(rows) / sizeof(rows[0]));
}

/* TSV without a header has no quotes, and any key. */
static void test_record_reader_tsv_is_not_taken_for_another_format(void **state)
{
    (void)state;
    static const struct example rows[] = {
        {TEXT("a\t\"1\"\nkey\tvalue\n"), .result = "a=\"1\"|key=value|"},
        {TEXT("key\tvalue\n"), .result = "key=value|"},
        {TEXT("key\tvalue\na\t1\n"), .result = "key=value|a=1|",
         .hints = {.format = RECORD_TSV}},
        {TEXT("\t\na\t\n"), .result = "=|a=|"},
        {TEXT("\t\r\na\t\r\n"), .result = "a=|"},
        {TEXT("\t\na\t\n"), .hints.format = RECORD_TSV, .result = "=|a=|"},
        {TEXT("a\t1\n\t\n\t\r\n\t\t\nb\t2\n\t"), .result = BOTH},
        {TEXT("key,value\t1\n"), .result = "key,value=1|"},
        {TEXT("a,b\t1,2\n"), .result = "a,b=1,2|"},
        {TEXT("SET a b\t1\n"), .result = "SET a b=1|"},
        {TEXT("{user}:1\tv\n"), .result = "{user}:1=v|"},
        {TEXT("[\"a\"]\tv\n"), .result = "[\"a\"]=v|"},
        {TEXT("{\"a\":1}\tv\n"), .result = "{\"a\":1}=v|",
         .hints = {.named = RECORD_TSV}}};
    check_examples(rows, sizeof(rows) / sizeof(rows[0]));
}

#define JSON_A "{\"key\":\"a\",\"value\":\"1\"}"
#define JSON_B "{\n\t\"key\": \"b\",\r\n\t\"value\": 2\n}"

static void test_record_reader_json_and_commands_are_detected(void **state)
{
    (void)state;
    static const struct example rows[] = {
        {TEXT("[" JSON_A "," JSON_B "]"), .result = BOTH},
        {TEXT(" [\n" JSON_A ",\n" JSON_B "\n]\n"), .result = BOTH},
        {TEXT(JSON_B JSON_A), .result = "b=2|a=1|"},
        {TEXT(JSON_A "\n"), .result = "a=1|", .hints = {.named = RECORD_CSV}},
        {TEXT("{\"key\":\"}\\\"{\\\\\",\"value\":\"\"}"), .result = "}\"{\\=|"},
        {TEXT("set \"a b\" 1\r\n\r\n" RESP_K "\nDEL c"),
         .result = "a b=|k=|c=|"}};
    check_examples(rows, sizeof(rows) / sizeof(rows[0]));
}

static void test_record_reader_unclear_input_is_rejected(void **state)
{
    (void)state;
    static const struct example rows[] = {
        {TEXT("a;1,5\nb;2,5\n"), .result = "both comma and semicolon"},
        {TEXT("name,value\na,1\n"), .result = "line 1, this may be a header"},
        {TEXT("Title,\na,1\n"), .result = "line 1, this may be a header"},
        {TEXT("a 1\n"), .result = "line 1, no tab, comma or semicolon"},
        {TEXT("a,\"1\n\"\nb,\"2\n"),
         .result = "a=1\n|line 3, a quote is not closed"},
        {TEXT("a,1\nb,\"2\"x\n"),
         .result = "a=1|line 2, text after a closing quote"},
        {TEXT("a,1\nb,2,3\n"), .result = "a=1|line 2, 3 columns instead of 2"},
        {TEXT("id,name,email\n1,Ada,a@b\n"),
         .result = "line 1, 3 columns instead of 2; quote a value that "
                   "contains the delimiter, or use the header key,value (for "
                   "hashes: key,field,value)"},
        {TEXT("a,1\nb\n"), .result = "a=1|line 2, only 1 of 2 columns"},
        {TEXT("a,1\nkey,value\n"),
         .result = "a=1|line 2, a header after other rows"},
        {TEXT("a,1\n\nkey,value\nb,2\n"),
         .result = "line 3, a header after other rows"},
        {TEXT("id,value,key\n7,1,a\n"),
         .result = "line 1, cannot import column 1, 'id'"},
        {TEXT("key,value,value\na,1,2\n"),
         .result = "line 1, cannot import column 3, 'value'"},
        {TEXT("a,\xfc\n"), .result = "line 1, the text is not UTF-8"},
        {TEXT("key\tvalue\na\tC:\\new\n"),
         .result = "line 2, a backslash may be"},
        {TEXT("key,value,expire_at_ms\na,1,4.10244E+12\n"),
         .result = "line 2, a spreadsheet has rounded"},
        {TEXT("[" JSON_A ","),
         .result = "a=1|element 2, the input ends inside"},
        {TEXT("[[\"a\",\"1\"]]"),
         .result = "element 1, expected a JSON object"},
        {TEXT(JSON_A "\n{\"key\":\"b\"\n" JSON_A),
         .result = "a=1|line 2, invalid JSON"},
        {TEXT("SET a 1\nINCR a\n"), .result = "a=|command 2, command 'INCR'"},
        {TEXT("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$67174401\r\n"),
         .result = "command 1, an argument has 67174401 bytes; the limit is 64 "
                   "MiB plus 64 KiB"},
        {TEXT("\xff\xfe"
              "a\0\t\0b"),
         .result = "the text is not valid UTF-16LE"},
        {TEXT("PK\3\4\24\0\0\0\0\0"), .result = "the input is a ZIP archive"}};
    check_examples(rows, sizeof(rows) / sizeof(rows[0]));
}

static void test_record_reader_first_asterisk_selects_commands(void **state)
{
    (void)state;
    static const char text[] = RESP_SELECT RESP_K RESP_K;
    int fd = file_of(text, sizeof(text) - 1);
    struct record_reader r;
    struct record record;
    assert_int_equal(record_reader_init(&r, fd, RECORD_AUTO, 100), 0);
    assert_int_equal(next(&r, &record, NULL), 1);
    assert_int_equal(r.format, RECORD_RESP);
    assert_int_equal(r.line, 2);
    assert_int_equal(record.command_size, strlen(RESP_K));
    assert_int_equal(next(&r, &record, NULL), 1);
    assert_int_equal(r.line, 3);
    assert_int_equal(r.offset, sizeof(text) - 1);
    assert_int_equal(next(&r, &record, NULL), 0);
    assert_int_equal(r.begin, r.end);
    record_reader_close(&r);
    close(fd);
}

/* A key may begin with an asterisk. */
static void test_record_reader_asterisk_in_a_key_is_a_line(void **state)
{
    (void)state;
    static const char text[] = "*3\tv\n";
    int fd = file_of(text, sizeof(text) - 1);
    struct record_reader r;
    struct record record;
    assert_int_equal(record_reader_init(&r, fd, RECORD_AUTO, 100), 0);
    assert_int_equal(next(&r, &record, NULL), 1);
    assert_int_equal(r.format, RECORD_TSV);
    record_reader_close(&r);
    close(fd);
}

static void test_record_reader_incomplete_command_is_an_error(void **state)
{
    (void)state;
    static const char text[] = RESP_K "*3\r\n$3\r\nSET\r\n$1\r\nk";
    int fd = file_of(text, sizeof(text) - 1);
    struct record_reader r;
    struct record record;
    struct err_info info = {0, ""};
    assert_int_equal(record_reader_init(&r, fd, RECORD_RESP, 100), 0);
    assert_int_equal(next(&r, &record, &info), 1);
    assert_int_equal(next(&r, &record, &info), ERR_INVALID);
    assert_non_null(strstr(info.message, "command 2, the input ends inside"));
    record_reader_close(&r);
    close(fd);
}

/* The last line, without a newline, is put back completely. */
static void
test_record_reader_end_after_the_first_asterisk_is_an_error(void **state)
{
    (void)state;
    static const char text[] = "\n*3\r";
    int fd = file_of(text, sizeof(text) - 1);
    struct record_reader r;
    struct record record;
    struct err_info info = {0, ""};
    assert_int_equal(record_reader_init(&r, fd, RECORD_AUTO, 100), 0);
    assert_int_equal(next(&r, &record, &info), ERR_INVALID);
    assert_int_equal(r.begin, 1);
    assert_int_equal(r.offset, 1);
    assert_non_null(strstr(info.message, "the input ends inside"));
    record_reader_close(&r);
    close(fd);
}

/* Larger than the buffer, in many reads, and over the limit. */
static void test_record_reader_large_command_is_complete(void **state)
{
    (void)state;
    enum { VALUE = 1000000 };
    char *text = malloc(VALUE + 100);
    size_t head = (size_t)sprintf(text, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n",
                                  (int)VALUE);
    memset(text + head, 'v', VALUE);
    memcpy(text + head + VALUE, "\r\n", 2);
    int fd = file_of(text, head + VALUE + 2);
    struct record_reader r;
    struct record record;
    struct err_info info = {0, ""};
    assert_int_equal(record_reader_init(&r, fd, RECORD_AUTO, 2 * VALUE), 0);
    assert_int_equal(next(&r, &record, &info), 1);
    assert_int_equal(record.command_size, head + VALUE + 2);
    assert_memory_equal(record.command, text, record.command_size);
    record_reader_close(&r);
    assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
    assert_int_equal(record_reader_init(&r, fd, RECORD_RESP, 300000), 0);
    assert_int_equal(next(&r, &record, &info), ERR_TOOBIG);
    assert_non_null(strstr(info.message, "command 1 is longer than"));
    record_reader_close(&r);
    close(fd);
    free(text);
}

static void test_record_reader_first_brace_selects_json_lines(void **state)
{
    (void)state;
    static const char text[] = "\n{\"key\":\"k\",\"value\":\"v\"}\n";
    int fd = file_of(text, sizeof(text) - 1);
    struct record_reader r;
    struct record record;
    assert_int_equal(record_reader_init(&r, fd, RECORD_AUTO, 100), 0);
    assert_int_equal(next(&r, &record, NULL), 1);
    assert_int_equal(r.format, RECORD_JSONL);
    assert_memory_equal(record.value, "v", 1);
    record_reader_close(&r);
    close(fd);
}

static void test_record_reader_invalid_line_is_named(void **state)
{
    (void)state;
    static const char text[] = "a\t1\nwrong\n";
    int fd = file_of(text, sizeof(text) - 1);
    struct record_reader r;
    struct record record;
    struct err_info info = {0, ""};
    assert_int_equal(record_reader_init(&r, fd, RECORD_TSV, 100), 0);
    assert_int_equal(next(&r, &record, &info), 1);
    assert_int_equal(next(&r, &record, &info), ERR_INVALID);
    assert_non_null(strstr(info.message, "line 2"));
    record_reader_close(&r);
    close(fd);
}

/* Lines around the first buffer's size, so that they are moved and grown. */
static void test_record_reader_long_lines_are_complete(void **state)
{
    (void)state;
    enum { BASE = 256 * 1024, N = 6 };
    static const size_t sizes[N] = {BASE - 3, BASE, BASE + 1,
                                    3 * BASE, 1,    BASE / 2};
    char *text = malloc(8 * BASE);
    size_t size = 0;
    for (int i = 0; i < N; i++) {
        text[size++] = (char)('a' + i);
        text[size++] = '\t';
        memset(text + size, 'A' + i, sizes[i]);
        size += sizes[i];
        text[size++] = '\n';
    }
    int fd = file_of(text, size);
    struct record_reader r;
    struct record record;
    assert_int_equal(record_reader_init(&r, fd, RECORD_TSV, 4 * BASE), 0);
    for (int i = 0; i < N; i++) {
        assert_int_equal(next(&r, &record, NULL), 1);
        assert_int_equal(record.key[0], 'a' + i);
        assert_int_equal(record.value_size, sizes[i]);
        for (size_t at = 0; at < sizes[i]; at++) {
            assert_int_equal(record.value[at], 'A' + i);
        }
    }
    assert_int_equal(next(&r, &record, NULL), 0);
    assert_int_equal(r.offset, size);
    record_reader_close(&r);
    close(fd);
    free(text);
}

static void test_record_reader_line_over_the_limit_is_refused(void **state)
{
    (void)state;
    enum { MAX = 1024, MANY = 600 * 1024 };
    char *text = malloc(MANY + 1);
    struct record_reader r;
    struct record record;
    struct err_info info = {0, ""};
    memset(text, 'x', MANY);
    text[1] = '\t';
    text[MAX] = '\n';
    int fd = file_of(text, MANY);
    assert_int_equal(record_reader_init(&r, fd, RECORD_TSV, MAX), 0);
    assert_int_equal(next(&r, &record, &info), 1); /* exactly the limit */
    assert_int_equal(next(&r, &record, &info), ERR_TOOBIG);
    assert_non_null(strstr(info.message, "line 2"));
    /* Rejected before the complete line was buffered. */
    assert_true(r.buffer_bytes < MANY / 2);
    record_reader_close(&r);
    close(fd);
    free(text);
}

static void test_record_reader_pipe_returns_available_records(void **state)
{
    (void)state;
    int fds[2];
    struct record_reader r;
    struct record record;
    assert_int_equal(pipe(fds), 0);
    assert_int_equal(record_reader_init(&r, fds[0], RECORD_TSV, 100), 0);
    assert_int_equal(write(fds[1], "a\t1\nb", 5), 5);
    assert_int_equal(record_reader_fill(&r, NULL), 0);
    assert_int_equal(record_reader_next(&r, &record, NULL), 1);
    assert_int_equal(record_reader_next(&r, &record, NULL), 0);
    assert_false(r.at_end);
    assert_int_equal(write(fds[1], "\t2", 2), 2);
    close(fds[1]);
    assert_int_equal(record_reader_fill(&r, NULL), 0);
    assert_int_equal(record_reader_fill(&r, NULL), 0);
    assert_true(r.at_end);
    assert_int_equal(record_reader_next(&r, &record, NULL), 1);
    assert_memory_equal(record.key, "b", 1);
    record_reader_close(&r);
    close(fds[0]);
}

static void test_record_reader_failed_read_is_an_error(void **state)
{
    (void)state;
    struct record_reader r;
    assert_int_equal(record_reader_init(&r, -1, RECORD_TSV, 100), 0);
    assert_int_equal(record_reader_fill(&r, NULL), ERR_IO);
    record_reader_close(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_record_reader_lines_have_numbers_and_offsets),
        cmocka_unit_test(test_record_reader_byte_order_mark_is_ignored),
        cmocka_unit_test(test_record_reader_tables_are_detected),
        cmocka_unit_test(
            test_record_reader_tsv_is_not_taken_for_another_format),
        cmocka_unit_test(test_record_reader_json_and_commands_are_detected),
        cmocka_unit_test(test_record_reader_unclear_input_is_rejected),
        cmocka_unit_test(test_record_reader_first_asterisk_selects_commands),
        cmocka_unit_test(test_record_reader_asterisk_in_a_key_is_a_line),
        cmocka_unit_test(test_record_reader_incomplete_command_is_an_error),
        cmocka_unit_test(
            test_record_reader_end_after_the_first_asterisk_is_an_error),
        cmocka_unit_test(test_record_reader_large_command_is_complete),
        cmocka_unit_test(test_record_reader_first_brace_selects_json_lines),
        cmocka_unit_test(test_record_reader_invalid_line_is_named),
        cmocka_unit_test(test_record_reader_long_lines_are_complete),
        cmocka_unit_test(test_record_reader_line_over_the_limit_is_refused),
        cmocka_unit_test(test_record_reader_pipe_returns_available_records),
        cmocka_unit_test(test_record_reader_failed_read_is_an_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
