/* The diagnosis of voter 0, from tables of measurements. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/replica/sickness.h"

enum { MS = 1000 };

static struct sickness_cluster c;

/* Links of 1 ms, and disks of 2 ms. */
static void make_healthy(unsigned n)
{
    c = (struct sickness_cluster){.n_voters = n, .margin_us = 10 * MS};
    for (unsigned i = 0; i < n; i++) {
        c.voters[i] = (struct sickness_voter){
            .is_known = true, .can_help = true, .disk_us = 2 * MS};
        for (unsigned to = 0; to < n; to++) {
            c.voters[i].links[to].trip_us = MS;
        }
    }
}

static void set_link(unsigned a, unsigned b, struct sickness_link link)
{
    c.voters[a].links[b] = c.voters[b].links[a] = link;
}

static void set_links(unsigned a, struct sickness_link link)
{
    for (unsigned b = 0; b < c.n_voters; b++) {
        set_link(a, b, link);
    }
}

static struct sickness_link trip(uint32_t ms)
{
    return (struct sickness_link){.trip_us = ms * MS};
}

static void assert_judged(bool is_slow, enum sickness_cause cause)
{
    struct sickness s = sickness_judge(&c, 0);

    assert_int_equal(s.is_slow, is_slow);
    assert_string_equal(sickness_cause_name(s.cause),
                        sickness_cause_name(cause));
}

static void test_sickness_above_twice_plus_the_margin_is_slow(void **state)
{
    (void)state;
    for (unsigned n = 3; n <= 5; n++) {
        make_healthy(n);
        assert_int_equal(sickness_judge(&c, 0).commit_us, 3 * MS);
        set_links(0, trip(14)); /* 14 + 2 = 2 * 3 + 10 */
        assert_judged(false, SICKNESS_NONE);
        set_links(0, trip(15));
        assert_judged(true, SICKNESS_LINK);
        assert_int_equal(sickness_judge(&c, 0).others_us, 3 * MS);
        assert_false(sickness_judge(&c, 1).is_slow);
    }
}

static void
test_sickness_of_links_that_no_majority_needs_is_ignored(void **state)
{
    (void)state;
    make_healthy(5);
    set_link(0, 1, trip(500));
    set_link(0, 2, trip(500));
    assert_judged(false, SICKNESS_NONE);
    set_link(0, 3, trip(500));
    assert_judged(true, SICKNESS_LINK);
}

static void test_sickness_of_all_voters_is_ignored(void **state)
{
    (void)state;
    make_healthy(3);
    set_links(0, trip(60));
    set_link(1, 2, trip(30));
    assert_judged(false, SICKNESS_NONE);
}

static void test_sickness_without_another_majority_is_ignored(void **state)
{
    (void)state;
    for (unsigned way = 0; way < 6; way++) {
        make_healthy(way == 0 ? 2 : 3);
        set_links(0, trip(100));
        c.voters[2].is_known = way != 1;
        c.voters[2].can_help = way != 2;
        c.voters[2].disk_us = way == 3 ? 100 * MS : 0;
        if (way == 1 || way == 4) {
            set_link(1, 2, (struct sickness_link){.trip_us = SICKNESS_UNKNOWN});
        }
        if (way == 5) { /* a shorter wait is no better */
            set_links(0, (struct sickness_link){MS, 1200, false});
            set_link(1, 2, (struct sickness_link){MS, 300, false});
        }
        assert_judged(false, SICKNESS_NONE);
    }
}

static void test_sickness_of_unmeasured_links_is_ignored(void **state)
{
    (void)state;
    make_healthy(3);
    set_links(0, (struct sickness_link){.trip_us = SICKNESS_UNKNOWN});
    assert_judged(false, SICKNESS_NONE);
}

static void test_sickness_of_the_disk_is_reported_but_not_slow(void **state)
{
    (void)state;
    make_healthy(3);
    c.voters[0].disk_us = 100 * MS;
    assert_judged(false, SICKNESS_DISK);
}

static void test_sickness_by_own_work_is_ignored(void **state)
{
    (void)state;
    make_healthy(3);
    set_links(0, trip(30));
    c.voters[0].work_us = 10 * MS;
    assert_judged(false, SICKNESS_NONE);
    c.voters[0].work_us = 0;
    c.voters[0].stall_us = 20 * MS;
    assert_judged(true, SICKNESS_PROCESSOR);
}

static void test_sickness_with_overdue_probes_is_stuck(void **state)
{
    (void)state;
    make_healthy(3);
    set_link(0, 1, (struct sickness_link){MS, 900, true});
    assert_int_equal(sickness_judge(&c, 0).stuck_ms, 0);
    set_link(0, 2, (struct sickness_link){MS, 400, false});
    assert_int_equal(sickness_judge(&c, 0).stuck_ms, 400);
    assert_judged(true, SICKNESS_LINK);
    set_link(0, 2, (struct sickness_link){MS, 400, true});
    assert_judged(true, SICKNESS_LARGE_PACKETS);
    /* A voter without a report counts while the other one reaches it. */
    c.voters[2].is_known = false;
    assert_judged(true, SICKNESS_LARGE_PACKETS);
    /* It is still named if no other majority is left, but not if all are dead.
     */
    set_link(1, 2, (struct sickness_link){MS, 400, false});
    assert_judged(false, SICKNESS_LARGE_PACKETS);
    c.voters[1].is_known = false;
    assert_judged(false, SICKNESS_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sickness_above_twice_plus_the_margin_is_slow),
        cmocka_unit_test(
            test_sickness_of_links_that_no_majority_needs_is_ignored),
        cmocka_unit_test(test_sickness_of_all_voters_is_ignored),
        cmocka_unit_test(test_sickness_without_another_majority_is_ignored),
        cmocka_unit_test(test_sickness_of_unmeasured_links_is_ignored),
        cmocka_unit_test(test_sickness_of_the_disk_is_reported_but_not_slow),
        cmocka_unit_test(test_sickness_by_own_work_is_ignored),
        cmocka_unit_test(test_sickness_with_overdue_probes_is_stuck),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
