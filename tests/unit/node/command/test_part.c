/* Commands that return a part of a backlog which exceeds PART_BYTES. */
#include "node/command/part.h"
#include "tests/unit/node/command/command_fixture.h"

/* A part has 15 elements of a MiB. */
enum { MIB = 1024 * 1024, N = 40 };

/* Run a command whose last argument has `size` bytes, and begins with i. */
static void add(struct fixture *f, const char *words[], unsigned i, size_t size)
{
    uint8_t *value = calloc(1, size);
    struct bytes argv[5];
    uint32_t argc = 0;

    value[0] = (uint8_t)i;
    for (; words[argc] != NULL; argc++) {
        argv[argc] = bytes_of(words[argc]);
    }
    argv[argc++] = (struct bytes){value, size};
    run_args(f, argc, argv);
    free(value);
    assert_int_not_equal(buffer_data(&f->reply)[0], '-');
}

/* A stream with the ids 1 to n and the group g. */
static void fill(struct fixture *f, const char *key, unsigned n, size_t size)
{
    char line[64];

    use_level(f, LEVEL_4);
    for (unsigned i = 1; i <= n; i++) {
        snprintf(line, sizeof line, "%u", i);
        add(f, (const char *[]){"XADD", key, line, "f", NULL}, i, size);
    }
    snprintf(line, sizeof line, "XGROUP CREATE %s g 0", key);
    check(f, line, OK);
    f->env.reply_max = 32 * MIB;
}

static void check_start(struct fixture *f, const char *line, const char *want)
{
    run(f, line);
    assert_reply_prefix(f, want);
}

#define FROM(key) "*2\r\n$1\r\n" key "\r\n"

static void test_part_of_one_stream_drains_it(void **state)
{
    static const char read[] = "XREADGROUP GROUP g c STREAMS s >";
    struct fixture *f = *state;

    fill(f, "s", N, MIB);
    check_start(f, "XREAD STREAMS s 0", "*1\r\n" FROM("s") "*15\r\n");
    check_start(f, read, "*1\r\n" FROM("s") "*15\r\n*2\r\n$3\r\n1-0");
    check_start(f, "XPENDING s g", "*4\r\n:15\r\n");
    check_start(f, read, "*1\r\n" FROM("s") "*15\r\n*2\r\n$4\r\n16-0");
    check_start(f, read, "*1\r\n" FROM("s") "*10\r\n*2\r\n$4\r\n31-0");
    check(f, read, "*-1\r\n");
    check_start(f, "XREADGROUP GROUP g c STREAMS s 15",
                "*1\r\n" FROM("s") "*15\r\n*2\r\n$4\r\n16-0");
}

static void test_part_is_not_returned_by_old_entries(void **state)
{
    struct fixture *f = *state;

    fill(f, "s", N, MIB);
    use_level(f, LEVEL_3);
    check_refused(f, "XREADGROUP GROUP g c STREAMS s >", TOO_LONG);
    check_start(f, "XREADGROUP GROUP g c COUNT 20 STREAMS s >",
                "*1\r\n" FROM("s") "*20\r\n");
}

static void test_part_is_shared_only_if_all_does_not_fit(void **state)
{
    struct fixture *f = *state;

    fill(f, "s", N, MIB);
    fill(f, "t", N, MIB);
    check_start(f, "XREAD STREAMS s t 26 39", "*2\r\n" FROM("s") "*14\r\n");
    check_start(f, "XREADGROUP GROUP g c STREAMS s t > >", "*2\r\n");
    check_start(f, "XPENDING s g", "*4\r\n:7\r\n");
    check_start(f, "XPENDING t g", "*4\r\n:7\r\n");
    run(f, "XREADGROUP GROUP g c STREAMS s s s > > >");
    assert_in_range(buffer_size(&f->reply), MIB, PART_BYTES);
}

static void test_part_of_one_large_entry_starves_no_stream(void **state)
{
    static const char *const reads[] = {"XREADGROUP GROUP g c STREAMS s t > >",
                                        "XREADGROUP GROUP g c STREAMS s t 0 0"};
    struct fixture *f = *state;

    fill(f, "s", 2, PART_BYTES / 2);
    fill(f, "t", 2, PART_BYTES / 2);
    for (unsigned i = 0; i < 2; i++) {
        check_start(f, reads[i], "*1\r\n" FROM("s") "*1\r\n");
        f->env.now_ms++;
        check_start(f, reads[i], "*1\r\n" FROM("t") "*1\r\n");
        f->env.now_ms++;
    }
}

static void test_part_of_a_claim_leaves_the_rest_pending(void **state)
{
    struct fixture *f = *state;

    fill(f, "s", 20, MIB);
    run(f, "XREADGROUP GROUP g c STREAMS s >");
    run(f, "XREADGROUP GROUP g c STREAMS s >");
    check_start(f, "XAUTOCLAIM s g d 0 0", "*3\r\n$4\r\n16-0\r\n*15\r\n");
    check_start(f, "XPENDING s g - + 20 c", "*5\r\n");
    check_start(f, "XCLAIM s g e 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17",
                "*15\r\n");
    check_start(f, "XPENDING s g - + 20 c", "*5\r\n");
    check_start(f, "XAUTOCLAIM s g d 0 0 JUSTID", "*3\r\n$3\r\n0-0\r\n*20\r\n");
}

static void test_part_of_a_blocking_pop_leaves_the_rest(void **state)
{
    struct fixture *f = *state;

    use_level(f, LEVEL_4);
    f->env.reply_max = 32 * MIB;
    for (unsigned i = 0; i < N; i++) {
        add(f, (const char *[]){"RPUSH", "l", NULL}, i, i < 20 ? MIB : 1);
        add(f, (const char *[]){"ZADD", "z", "0", NULL}, i, i < 20 ? 1 : MIB);
    }
    check_start(f, "BLMPOP 0 2 none l LEFT COUNT 99", FROM("l") "*15\r\n");
    check_start(f, "BZMPOP 0 2 none z MAX COUNT 99", FROM("z") "*15\r\n");
    check(f, "LLEN l", ":25\r\n");
    check(f, "ZCARD z", ":25\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_part_of_one_stream_drains_it),
        TEST(test_part_is_not_returned_by_old_entries),
        TEST(test_part_is_shared_only_if_all_does_not_fit),
        TEST(test_part_of_one_large_entry_starves_no_stream),
        TEST(test_part_of_a_claim_leaves_the_rest_pending),
        TEST(test_part_of_a_blocking_pop_leaves_the_rest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
