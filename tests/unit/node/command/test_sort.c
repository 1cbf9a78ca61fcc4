/* SORT and the GEO searches on large collections, at limits and with expiry. */
#include "tests/unit/node/command/command_fixture.h"

#include "tests/lib/store_check.h"

/* The list l has 0 to 299 in a mixed order; g has them along a meridian. */
static void fill(struct fixture *f)
{
    for (unsigned i = 0; i < 300; i++) {
        char line[64];

        (void)snprintf(line, sizeof line, "RPUSH l %u", i * 7 % 300);
        run(f, line);
        (void)snprintf(line, sizeof line, "GEOADD g 0 0.%03u %u", i, i);
        run(f, line);
    }
}

static void test_sort_into_its_own_key_succeeds(void **state)
{
    struct fixture *f = *state;

    fill(f);
    check(f, "SORT l DESC GET # GET # STORE l", ":600\r\n");
    check(f, "LRANGE l 1 2", "*2\r\n$3\r\n299\r\n$3\r\n298\r\n");
    check(f, "GEORADIUSBYMEMBER g 299 90 km COUNT 200 STOREDIST g", ":200\r\n");
    check(f, "ZRANGE g -1 -1", "*1\r\n$3\r\n100\r\n");
    store_check(f->env.store);
}

static void test_sort_above_limit_changes_nothing(void **state)
{
    static const char *const stores[] = {"SORT l STORE d",
                                         "SORT l BY none GET x* STORE d",
                                         "GEORADIUS g 0 0 90 km STORE d"};
    struct fixture *f = *state;

    fill(f);
    check(f, "SET d old", OK);
    for (size_t i = 0; i < sizeof stores / sizeof *stores; i++) {
        f->env.n_work = COMMAND_WORK_MAX - 7000;
        f->env.n_processed = 0;
        check_refused(f, stores[i], TOO_MUCH_WORK);
        f->env.n_work = 0;
        f->env.n_processed = COMMAND_PROCESSED_MAX - 20000;
        check_refused(f, stores[i], TOO_MANY);
    }
    f->env.n_work = COMMAND_WORK_MAX - 3000;
    check_refused(f, "SORT l BY none GET x*", TOO_MUCH_WORK);
    f->env.n_work = 0;
    f->env.reply_max = 1000;
    check_refused(f, "SORT l", TOO_LONG);
    check_refused(f, "GEORADIUS g 0 0 90 km", TOO_LONG);
    store_check(f->env.store);
}

static void test_sort_pattern_follows_the_clock(void **state)
{
    struct fixture *f = *state;

    check(f, "RPUSH l a", ":1\r\n");
    check(f, "SET k_a v PX 10", OK);
    f->env.leader_ms = NOW_MS + 10;
    check(f, "SORT_RO l BY none GET k_*", "*1\r\n$1\r\nv\r\n");
    assert_true(f->env.due);
    f->env.now_ms = NOW_MS + 10;
    check(f, "SORT_RO l BY none GET k_*", "*1\r\n" NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_sort_into_its_own_key_succeeds),
        TEST(test_sort_above_limit_changes_nothing),
        TEST(test_sort_pattern_follows_the_clock),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
