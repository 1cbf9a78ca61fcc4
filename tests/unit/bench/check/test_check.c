/* Planted anomalies of each kind are found, and explained by the operations
 * that contradict each other. Correct histories pass. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "bench/check/check.h"

enum { LINES_MAX = 8 };

struct expected {
    uint64_t lost, duplicated, stale, invented;
    bool linearizable;
    size_t lines[LINES_MAX]; /* of the explanation, by start; 0: end */
};

/* "CLIENT OP START END RESULT" of key k, with the arguments after OP; OP? has
 * an unknown outcome, and OP! an error. */
static void write_op(FILE *out, const char *text)
{
    char op[8], a[16], b[16] = "", result[16] = "";
    unsigned start, end;
    size_t size;

    if (sscanf(text, "%u %u %7s %15s %15s %15s", &start, &end, op, a, b,
               result) < 3) {
        fail_msg("%s", text);
    }
    size = strcspn(op, "?!");
    fprintf(out, "{\"client\":1,\"op\":\"%.*s\",\"key\":\"k\",", (int)size, op);
    if (strncmp(op, "set", 3) == 0 || strncmp(op, "cas", 3) == 0) {
        fprintf(out, "\"value\":\"%s\",", op[0] == 's' ? a : b);
    }
    if (strncmp(op, "cas", 3) == 0) {
        fprintf(out, "\"expected\":\"%s\",\"result\":%s,", a,
                op[size] == '\0' ? result : "null");
    } else if (strncmp(op, "set", 3) != 0 && op[size] == '\0') {
        fprintf(out, "\"result\":%s,", a);
    }
    fprintf(out, "\"start\":%u,\"end\":%u,\"outcome\":\"%s\"}\n", start, end,
            op[size] == '?'   ? "unknown"
            : op[size] == '!' ? "error"
                              : "ok");
}

static void read_and_check(const char *const *ops, struct history *h,
                           struct check_report *r)
{
    struct err_info info = {0};
    FILE *file = tmpfile();

    assert_non_null(file);
    for (size_t i = 0; ops[i] != NULL; i++) {
        write_op(file, ops[i]);
    }
    rewind(file);
    assert_int_equal(history_read(h, file, &info), 0);
    assert_int_equal(check_history(h, r, &info), 0);
    fclose(file);
}

static void check(const char *const *ops, struct expected e)
{
    struct check_report r;
    struct history h;

    read_and_check(ops, &h, &r);
    assert_int_equal(r.anomalies.lost, e.lost);
    assert_int_equal(r.anomalies.duplicated, e.duplicated);
    assert_int_equal(r.anomalies.stale, e.stale);
    assert_int_equal(r.anomalies.invented, e.invented);
    assert_int_equal(r.n_wrong, !e.linearizable);
    assert_int_equal(r.n_undecided, 0);
    for (size_t i = 0; i < r.n_violation; i++) {
        assert_int_equal(r.violation[i]->line, e.lines[i]);
    }
    assert_int_equal(e.lines[r.n_violation], 0);
    check_report_free(&r);
    history_free(&h);
}

static void check_exact(const char *const *ops, bool is_exact,
                        uint64_t n_increments, uint64_t n_counted)
{
    struct check_report r;
    struct history h;

    read_and_check(ops, &h, &r);
    assert_int_equal(check_is_exact(&h, &r), is_exact);
    assert_int_equal(r.n_increments, n_increments);
    assert_int_equal(r.n_counted, n_counted);
    check_report_free(&r);
    history_free(&h);
}

#define OPS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define FINE ((struct expected){.linearizable = true})

static void test_check_lost_writes_are_found(void **state)
{
    (void)state;
    check(OPS("1 2 set a", "3 4 set b", "5 6 get \"a\"", "7 8 get \"a\""),
          (struct expected){.lost = 1, .lines = {1, 2, 3}});
    check(OPS("1 2 set a", "3 4 get null"),
          (struct expected){.lost = 1, .lines = {1, 2}});
    check(OPS("1 2 set a", "3 4 del true", "5 6 get \"a\""),
          (struct expected){.lost = 1, .lines = {1, 2, 3}});
    check(OPS("1 2 set a", "3 6 cas a b true", "4 5 cas a c true"),
          (struct expected){.lost = 1, .lines = {2, 3}});
    check(OPS("1 2 incr 1", "3 4 incr 2", "5 6 incr 3", "7 8 get \"1\"",
              "9 10 incr 2"),
          (struct expected){.lost = 2, .lines = {3, 4}});
}

static void test_check_increments_applied_twice_are_found(void **state)
{
    (void)state;
    check(OPS("1 2 incr 1", "3 4 incr 3", "5 6 get \"3\""),
          (struct expected){.duplicated = 1, .lines = {2}});
    check(OPS("1 2 incr 1", "1 2 incr?", "3 4 get \"2\""), FINE);
    check(OPS("1 2 incr 1", "1 2 incr!", "3 4 get \"2\""),
          (struct expected){.duplicated = 1, .lines = {3}});
}

static void test_check_stale_reads_are_found(void **state)
{
    (void)state;
    check(OPS("1 2 set a", "3 4 set b", "5 6 get \"a\"", "7 8 get \"b\""),
          (struct expected){.stale = 1, .lines = {1, 2, 3}});
    check(OPS("1 2 incr 1", "3 4 incr 2", "5 6 get \"1\"", "7 8 incr 3"),
          (struct expected){.stale = 1, .lines = {2, 3}});
}

static void test_check_values_never_written_are_found(void **state)
{
    (void)state;
    check(OPS("1 2 set a", "3 4 get \"b\""),
          (struct expected){.invented = 1, .lines = {2}});
    check(OPS("1 2 set! a", "3 4 get \"a\""),
          (struct expected){.invented = 1, .lines = {2}});
    check(OPS("1 2 get \"a\"", "3 4 set a"),
          (struct expected){.invented = 1, .lines = {1, 2}});
}

/* No single read is too old, but two clients saw the writes in different order.
 */
static void test_check_reads_that_change_their_order_are_found(void **state)
{
    (void)state;
    check(OPS("1 2 set x", "3 9 set a", "3 9 set b", "10 11 get \"a\"",
              "12 13 get \"b\"", "14 15 get \"b\""),
          (struct expected){.lines = {3, 4, 5}});
    check(OPS("1 2 set a", "3 4 cas a b false"),
          (struct expected){.lines = {1, 2}});
}

static void test_check_correct_histories_pass(void **state)
{
    (void)state;
    check(OPS("1 9 set a", "2 8 set b", "3 4 get \"b\"", "5 6 get \"a\"",
              "10 11 cas a c true", "12 13 cas a d false", "14 15 del true",
              "16 17 get null"),
          FINE);
    /* After an unknown outcome, a write may take effect late, or never. */
    check(OPS("1 2 set? a", "3 4 get null", "5 6 set b", "7 8 get \"a\"",
              "9 10 set? c", "11 12 get \"a\""),
          FINE);
    check(OPS("1 2 incr?", "3 4 incr 1", "5 6 incr 3", "7 8 get \"3\""), FINE);
    /* At the same time: they overlap. */
    check(OPS("1 2 set a", "2 3 get null"), FINE);
}

/* Many clients on one key: no choice of the search may need exponential time.
 */
static void test_check_one_key_of_many_clients_succeeds(void **state)
{
    enum { CLIENTS = 100, ROUNDS = 200 };
    struct err_info info = {0};
    struct check_report r;
    struct history h;
    FILE *file = tmpfile();

    (void)state;
    for (unsigned i = 0; i < CLIENTS * ROUNDS; i++) {
        /* All writes of a round overlap; one is read after them. */
        unsigned round = i / CLIENTS * 10;
        fprintf(file,
                "{\"op\":\"set\",\"key\":\"k\",\"value\":\"%u\",\"start\":%u,"
                "\"end\":%u,\"outcome\":\"ok\"}\n",
                i, round, round + 5);
        if (i % CLIENTS == i / CLIENTS % CLIENTS) {
            fprintf(file,
                    "{\"op\":\"get\",\"key\":\"k\",\"result\":\"%u\","
                    "\"start\":%u,\"end\":%u,\"outcome\":\"ok\"}\n",
                    i, round + 6, round + 7);
        }
    }
    rewind(file);
    assert_int_equal(history_read(&h, file, &info), 0);
    assert_int_equal(check_history(&h, &r, &info), 0);
    assert_int_equal(r.n_wrong + r.n_undecided, 0);
    check_report_free(&r);
    history_free(&h);
    fclose(file);
}

static void refuse(const char *text, const char *message)
{
    struct err_info info = {0};
    struct check_report r = {0};
    struct history h;
    FILE *file = tmpfile();

    fputs(text, file);
    rewind(file);
    if (history_read(&h, file, &info) == 0) {
        assert_int_not_equal(check_history(&h, &r, &info), 0);
    }
    assert_non_null(strstr(info.message, message));
    check_report_free(&r);
    history_free(&h);
    fclose(file);
}

static void test_check_invalid_lines_are_rejected(void **state)
{
    const char *good = "{\"op\":\"set\",\"key\":\"k\",\"value\":\"a\","
                       "\"start\":1,\"end\":2,\"outcome\":\"ok\"}\n";
    char twice[512];

    (void)state;
    snprintf(twice, sizeof twice, "%s%s", good, good);
    refuse(twice, "line 2: the value was also written to key k by line 1");
    snprintf(twice, sizeof twice, "%s%.40s", good, good);
    refuse(twice, "line 2: expected");
    refuse("", "no operations");
    refuse("\n{\"fault\":\"kill\",\"start\":1,\"end\":2}\n", "no operations");
    refuse("{\"key\":\"\\x\"}\n", "expected a JSON object");
    refuse("{\"key\":\"\\u12\"}\n", "expected a JSON object");
    refuse("{\"key\":\"\\", "expected a JSON object");
    refuse("{\"x\":{\"op\":\"get\"}}\n", "expected a JSON object");
    refuse("{\"key\":[1]}\n", "expected a JSON object");
    refuse("{\"op\":\"get\"}{}\n", "expected a JSON object");
    refuse("[]\n", "line 1: expected a JSON object");
    refuse("{\"op\":\"lpush\"}\n", "op must be");
    refuse("{\"op\":\"get\",\"key\":\"k\",\"start\":3,\"end\":2}\n",
           "start and end");
    refuse("{\"op\":\"get\",\"key\":\"k\",\"start\":1,\"end\":2}\n",
           "outcome must be");
}

static void test_check_zero_bytes_are_rejected(void **state)
{
    struct err_info info = {0};
    struct history h;
    FILE *file = fmemopen((char[4096]){0}, 4096, "r");

    (void)state;
    assert_int_equal(history_read(&h, file, &info), ERR_INVALID);
    assert_non_null(strstr(info.message, "line 1: has a zero byte"));
    history_free(&h);
    fclose(file);
}

static void test_check_strings_are_compared_by_value(void **state)
{
    enum { N_EQUAL = 4 };
    static const char *const pairs[][2] = {
        {"caf\xc3\xa9/1", "caf\\u00e9\\/1"},
        {"\xf0\x9f\x98\x80\xe2\x82\xac", "\\uD83D\\ude00\\u20ac"},
        {"\\n\\\"\\\\", "\\u000a\\u0022\\u005C"},
        {"a\\u0000b", "\\u0061\\u0000b"},
        {"a\\u0000b", "a\\u0000c"},
        {"\\ud83d", "\\ud83e"},
        {"\\\\n", "\\n"}};

    (void)state;
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        struct check_report r;
        struct history h;
        FILE *file = tmpfile();
        fprintf(file,
                "\xef\xbb\xbf{\"op\":\"set\",\"key\":\"k\",\"value\":\"%s\","
                "\"start\":1,\"end\":2,\"outcome\":\"ok\"}\r\n"
                "{\"\\u006fp\":\"get\",\"key\":\"\\u006b\",\"result\":\"%s\","
                "\"start\":3,\"end\":4,\"outcome\":\"ok\"}",
                pairs[i][0], pairs[i][1]);
        rewind(file);
        assert_int_equal(history_read(&h, file, NULL), 0);
        assert_int_equal(check_history(&h, &r, NULL), 0);
        assert_int_equal(r.n_wrong, i >= N_EQUAL);
        check_report_free(&r);
        history_free(&h);
        fclose(file);
    }
}

static void test_check_inexact_histories_are_found(void **state)
{
    (void)state;
    check_exact(OPS("1 2 incr 1", "3 4 incr!", "5 6 incr 2", "7 8 get \"2\""),
                true, 2, 2);
    check_exact(OPS("1 2 set a", "3 4 get \"a\""), true, 0, 0);
    check_exact(OPS("1 2 set? a"), false, 0, 0);
    check_exact(OPS("1 2 incr 1", "3 4 incr?", "5 6 get \"1\""), false, 1, 1);
    check_exact(OPS("1 2 incr 1", "3 4 get \"2\""), false, 1, 2);
    check_exact(OPS("1 2 incr 1", "3 4 incr 1"), false, 2, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_check_lost_writes_are_found),
        cmocka_unit_test(test_check_increments_applied_twice_are_found),
        cmocka_unit_test(test_check_stale_reads_are_found),
        cmocka_unit_test(test_check_values_never_written_are_found),
        cmocka_unit_test(test_check_reads_that_change_their_order_are_found),
        cmocka_unit_test(test_check_inexact_histories_are_found),
        cmocka_unit_test(test_check_correct_histories_pass),
        cmocka_unit_test(test_check_one_key_of_many_clients_succeeds),
        cmocka_unit_test(test_check_invalid_lines_are_rejected),
        cmocka_unit_test(test_check_zero_bytes_are_rejected),
        cmocka_unit_test(test_check_strings_are_compared_by_value),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
