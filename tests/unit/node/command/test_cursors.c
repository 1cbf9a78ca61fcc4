/* Cursors of scans on both sides of feature level 6, which made them short. */
#include "tests/unit/node/command/command_fixture.h"

#include "node/command/level.h"

enum { N_NAMES = 5000, LINE_MAX_BYTES = 64, FIRST_MAX_BYTES = 32 };

struct page {
    uint64_t cursor, next;
    char first[FIRST_MAX_BYTES]; /* of the names that the cursor leads to */
};

static void add(struct fixture *f, const char *command, unsigned n,
                const char *rest)
{
    char line[LINE_MAX_BYTES];

    for (unsigned i = 0; i < n; i++) {
        (void)snprintf(line, sizeof line, "%s name%u%s", command, i, rest);
        run(f, line);
    }
}

static struct page scan(struct fixture *f, const char *command, uint64_t cursor)
{
    struct page p = {.cursor = cursor};
    char line[LINE_MAX_BYTES];
    unsigned long long next;

    (void)snprintf(line, sizeof line, "%s %llu COUNT 1", command,
                   (unsigned long long)cursor);
    run(f, line);
    buffer_append(&f->reply, "", 1);
    assert_true(sscanf((const char *)buffer_data(&f->reply),
                       "*2 $%*u %llu *%*u $%*u %31s", &next, p.first) >= 1);
    p.next = next;
    return p;
}

/* Returns the number of pages, and the highest cursor in *max. */
static unsigned scan_all(struct fixture *f, const char *command,
                         struct page *pages, uint64_t *max)
{
    uint64_t cursor = 0;
    unsigned n = 0;

    *max = 0;
    do {
        assert_true(n <= N_NAMES);
        pages[n] = scan(f, command, cursor);
        cursor = pages[n++].next;
        *max = cursor > *max ? cursor : *max;
    } while (cursor != 0);
    return n;
}

static void raise_level(struct fixture *f)
{
    assert_int_equal(level_raise(f->env.store, LEVEL_6), 0);
    use_level(f, LEVEL_6);
}

static void assert_unchanged(struct fixture *f, const char *command,
                             const struct page *pages, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        assert_string_equal(scan(f, command, pages[i].cursor).first,
                            pages[i].first);
    }
}

static void check_shortened(struct fixture *f, const char *command,
                            unsigned n_bits)
{
    static struct page earlier[N_NAMES + 1], later[N_NAMES + 1];
    uint64_t max;
    unsigned n;

    f->env.is_unlogged = true;
    n = scan_all(f, command, earlier, &max);
    assert_true(max >> n_bits != 0);
    raise_level(f);
    (void)scan_all(f, command, later, &max);
    assert_true(max >> n_bits == 0);
    assert_unchanged(f, command, earlier, n);
}

static void test_cursors_of_keys_become_short_and_stay_valid(void **state)
{
    add(*state, "SET", N_NAMES, " 1");
    check_shortened(*state, "SCAN", 46);
}

static void test_cursors_of_a_set_become_short_and_stay_valid(void **state)
{
    add(*state, "SADD s", N_NAMES, "");
    check_shortened(*state, "SSCAN s", 31);
}

static void
test_cursors_of_old_entries_that_look_short_skip_nothing(void **state)
{
    static struct page tagged[N_NAMES];
    struct fixture *f = *state;
    unsigned n = 0;

    add(f, "SADD s", 200000, "");
    for (uint64_t from = 1; from < UINT64_C(1) << 31; from += 1 << 15) {
        uint64_t cursor = scan(f, "SSCAN s", from).next;

        if (cursor % 256 == 0xa5) {
            assert_true(n < N_NAMES);
            tagged[n++] = scan(f, "SSCAN s", cursor);
        }
    }
    assert_true(n > 100);
    raise_level(f);
    assert_unchanged(f, "SSCAN s", tagged, n);
}

static void test_cursors_options_of_level_6_are_rejected_below_it(void **state)
{
    struct fixture *f = *state;

    check(f, "HSET h f v", ":1\r\n");
    check(f, "XADD s 1 f v", "$3\r\n1-0\r\n");
    check_refused(f, "HSCAN h 0 NOVALUES", SYNTAX);
    check_refused(f, "XREAD STREAMS s +", "-ERR");
    raise_level(f);
    check(f, "HSCAN h 0 NOVALUES", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nf\r\n");
    run(f, "XREAD STREAMS s +");
    assert_reply_prefix(f, "*1\r\n");
}

/* A read can precede the entry that raises the level of a cluster. */
static void test_cursors_options_outside_the_log_need_no_level(void **state)
{
    struct fixture *f = *state;

    check(f, "HSET h f v", ":1\r\n");
    check(f, "XADD s 1 f v", "$3\r\n1-0\r\n");
    f->env.is_unlogged = true;
    check(f, "HSCAN h 0 NOVALUES", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nf\r\n");
    run(f, "XREAD STREAMS s +");
    assert_reply_prefix(f, "*1\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_cursors_of_keys_become_short_and_stay_valid),
        TEST(test_cursors_of_a_set_become_short_and_stay_valid),
        TEST(test_cursors_of_old_entries_that_look_short_skip_nothing),
        TEST(test_cursors_options_of_level_6_are_rejected_below_it),
        TEST(test_cursors_options_outside_the_log_need_no_level),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
