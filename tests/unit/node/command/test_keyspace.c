/* SCAN, and the limit for replies. */
#include "tests/unit/node/command/command_fixture.h"

/* ---- SCAN ---- */

/* Read the next cursor and the number of keys from a SCAN reply. */
static void scan_parse(struct fixture *f, char cursor[32], unsigned *n)
{
    const char *at = (const char *)buffer_data(&f->reply);
    size_t size = buffer_size(&f->reply);
    char text[64];
    int used = 0;

    assert_in_range(size, 10, 1000000);
    size = size < sizeof text ? size : sizeof text - 1;
    memcpy(text, at, size);
    text[size] = '\0';
    assert_int_equal(sscanf(text, "*2 $%*d %31[0-9] *%u%n", cursor, n, &used),
                     2);
    assert_true(used > 0);
}

static unsigned scan_all(struct fixture *f, const char *options,
                         unsigned *n_calls)
{
    char cursor[32] = "0";
    char line[128];
    unsigned total = 0;
    unsigned n;

    *n_calls = 0;
    do {
        (void)snprintf(line, sizeof line, "SCAN %s %s", cursor, options);
        run(f, line);
        scan_parse(f, cursor, &n);
        total += n;
        assert_in_range(++*n_calls, 1, 10000);
    } while (strcmp(cursor, "0") != 0);
    return total;
}

static void test_command_scan_of_few_keys_returns_all(void **state)
{
    struct fixture *f = *state;

    check(f, "SCAN 0", "*2\r\n$1\r\n0\r\n*0\r\n");
    check(f, "MSET b 1 a 2 c 3", OK);
    check(f, "SCAN 0",
          "*2\r\n$1\r\n0\r\n*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n");
    check(f, "SCAN \"\" COUNT 3",
          "*2\r\n$1\r\n0\r\n*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n");
    check(f, "SCAN 0 match [ac]",
          "*2\r\n$1\r\n0\r\n*2\r\n$1\r\na\r\n$1\r\nc\r\n");
    check(f, "SCAN 0 TYPE string MATCH b COUNT 100",
          "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nb\r\n");
    check(f, "SCAN 0 TYPE hash", "*2\r\n$1\r\n0\r\n*0\r\n");
}

static void test_command_scan_returns_each_key_once(void **state)
{
    struct fixture *f = *state;
    char line[64];
    unsigned n_calls;

    for (unsigned i = 0; i < 1000; i++) {
        (void)snprintf(line, sizeof line, "SET key:%u x", i);
        check(f, line, OK);
    }
    assert_int_equal(scan_all(f, "", &n_calls), 1000);
    assert_in_range(n_calls, 5, 50);
    assert_int_equal(scan_all(f, "COUNT 1", &n_calls), 1000);
    assert_in_range(n_calls, 5, 50);
    assert_int_equal(scan_all(f, "COUNT 1000000", &n_calls), 1000);
    assert_int_equal(n_calls, 1);
    assert_int_equal(scan_all(f, "MATCH key:1*", &n_calls), 111);
    assert_in_range(n_calls, 1, 4); /* only its prefix is visited */
    assert_int_equal(scan_all(f, "MATCH *:1*", &n_calls), 111);
    assert_in_range(n_calls, 5, 50);
    assert_int_equal(scan_all(f, "MATCH none", &n_calls), 0);
}

/* Add the keys key:000000 to key:<n - 1>, which share a long prefix. */
static void add_keys(struct fixture *f, unsigned n)
{
    char line[64];

    for (unsigned i = 0; i < n; i++) {
        (void)snprintf(line, sizeof line, "SET a:long:shared:prefix:%06u x", i);
        check(f, line, OK);
    }
}

/* Another node continues the scan. It has the same keys, but was restarted
 * after other changes. Also after the client has deleted all keys that it
 * received. */
static void test_command_scan_continues_on_another_node(void **state)
{
    struct fixture *f = *state;
    struct store *nodes[2] = {f->env.store, NULL};
    char cursor[32] = "0";
    char line[64];
    unsigned total = 0;
    unsigned calls = 0;
    unsigned n;

    add_keys(f, 2000);
    assert_int_equal(store_new(&nodes[1]), 0);
    f->env.store = nodes[1];
    add_keys(f, 2000);
    do {
        f->env.store = nodes[++calls % 2];
        (void)snprintf(line, sizeof line, "SCAN %s COUNT 100", cursor);
        run(f, line);
        scan_parse(f, cursor, &n);
        for (unsigned i = total; i < total + n; i++) {
            (void)snprintf(line, sizeof line, "DEL a:long:shared:prefix:%06u",
                           i);
            for (unsigned k = 0; k < 2; k++) {
                f->env.store = nodes[k];
                check(f, line, ":1\r\n");
            }
        }
        total += n;
    } while (strcmp(cursor, "0") != 0);
    assert_int_equal(total, 2000);
    assert_in_range(calls, 5, 20);
    f->env.store = nodes[0];
    store_free(nodes[1]);
}

/* If a limit ends a page, it ends at a mark too, or the cursor is valid on this
 * node only. */
static void test_command_scan_page_above_limit_is_continued(void **state)
{
    struct fixture *f = *state;
    unsigned n_calls;

    add_keys(f, 2000);
    f->env.reply_max = 5000;
    assert_int_equal(scan_all(f, "COUNT 1000", &n_calls), 2000);
    assert_in_range(n_calls, 14, 60);
    f->env.reply_max = 100;
    assert_int_equal(scan_all(f, "COUNT 1000", &n_calls), 2000);
    assert_in_range(n_calls, 500, 2000);
    f->env.reply_max = 0;
}

static void test_command_scan_after_a_key_continues(void **state)
{
    struct fixture *f = *state;

    check(f, "MSET a 1 b 1 c 1 cc 1", OK);
    check(f, "SCAN 0 AFTER b",
          "*2\r\n$1\r\n0\r\n*2\r\n$1\r\nc\r\n$2\r\ncc\r\n");
    /* The key need not exist. */
    check(f, "SCAN 0 AFTER bb MATCH cc COUNT 5",
          "*2\r\n$1\r\n0\r\n*1\r\n$2\r\ncc\r\n");
    check(f, "SCAN 0 AFTER cc", "*2\r\n$1\r\n0\r\n*0\r\n");
    check(f, "SCAN 7 AFTER b", "-ERR AFTER requires cursor 0\r\n");
}

static void test_command_scan_unknown_cursor_is_rejected(void **state)
{
    check(*state, "SCAN 12345678901",
          "-ERR unknown cursor: its key was deleted long ago; start again from "
          "0\r\n");
}

static void test_command_scan_pattern_above_limit_is_rejected(void **state)
{
    struct fixture *f = *state;
    struct bytes argv[4] = {{(const uint8_t *)"SCAN", 4},
                            {(const uint8_t *)"0", 1},
                            {(const uint8_t *)"MATCH", 5}};

    check_pattern_limit(f, 4, argv, "*2\r\n$1\r\n0\r\n*0\r\n");
}

/* ---- MEMORY ---- */

static void test_command_memory_includes_key_and_value(void **state)
{
    struct fixture *f = *state;

    check(f, "SET k 0123456789", OK);
    check(f, "MEMORY USAGE k", ":32\r\n"); /* an allocation of malloc */
    run(f, "MEMORY STATS");
    assert_reply_prefix(f, "*14\r\n$15\r\ntotal.allocated\r\n:");
    buffer_append(&f->reply, "", 1);
    assert_non_null(
        strstr((const char *)buffer_data(&f->reply), "\nkeys.count\r\n:1\r\n"));
    assert_non_null(strstr((const char *)buffer_data(&f->reply),
                           "\ndataset.bytes\r\n:11\r\n"));
}

/* ---- the limit for replies ---- */

static void test_command_reply_above_limit_is_rejected(void **state)
{
    static const char want[] =
        "-ERR reply is longer than the limit of 100 bytes\r\n";
    struct fixture *f = *state;
    char line[300];
    char value[201];
    char cursor[32];
    unsigned n;

    memset(value, 'x', 200);
    value[200] = '\0';
    (void)snprintf(line, sizeof line, "SET big %s", value);
    check(f, line, OK);
    (void)snprintf(line, sizeof line, "MSET a %.60s b %.60s", value, value);
    check(f, line, OK);
    f->env.reply_max = 100;
    check(f, "GET big", want);
    check(f, "MGET a b", want);
    check(f, "MGET a big", want);
    /* The write is executed all the same, as it has been committed. */
    check(f, "GETSET big small", want);
    check(f, "GET big", "$5\r\nsmall\r\n");
    /* SCAN returns the keys that fit, and a cursor. */
    (void)snprintf(line, sizeof line, "MSET %.90s1 v %.90s2 v", value, value);
    check(f, line, OK);
    run(f, "SCAN 0");
    scan_parse(f, cursor, &n);
    assert_in_range(n, 3, 4);
    assert_string_not_equal(cursor, "0");
}

static void test_command_mget_above_limit_copies_nothing(void **state)
{
    struct fixture *f = *state;

    check(f, "SETRANGE l 99999 x", ":100000\r\n");
    f->env.reply_max = 250000;
    check(f, "MGET l l l",
          "-ERR reply is longer than the limit of 250000 bytes\r\n");
    assert_true(f->reply.capacity < 100000);
    run(f, "MGET l none l");
    assert_int_equal(buffer_size(&f->reply), 4 + 2 * (9 + 100000 + 2) + 5);
    assert_true(f->reply.capacity < 201000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_command_scan_of_few_keys_returns_all),
        TEST(test_command_scan_returns_each_key_once),
        TEST(test_command_scan_continues_on_another_node),
        TEST(test_command_scan_page_above_limit_is_continued),
        TEST(test_command_scan_after_a_key_continues),
        TEST(test_command_scan_unknown_cursor_is_rejected),
        TEST(test_command_scan_pattern_above_limit_is_rejected),
        TEST(test_command_memory_includes_key_and_value),
        TEST(test_command_reply_above_limit_is_rejected),
        TEST(test_command_mget_above_limit_copies_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
