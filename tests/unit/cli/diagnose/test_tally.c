/* The heaviest names in bounded memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "cli/diagnose/tally.h"

enum { CAPACITY = 16, N_NAMES = 1009 };

static void test_tally_offer_of_many_names_keeps_the_heaviest(void **state)
{
    struct tally t = {.capacity = CAPACITY};

    (void)state;
    for (unsigned i = 0; i < N_NAMES; i++) {
        const double sums[TALLY_SUMS] = {i * 37 % N_NAMES};

        tally_offer(&t, i, bytes_of("name"), sums);
    }
    tally_sort(&t);
    assert_int_equal(t.n_rows, CAPACITY);
    for (unsigned i = 0; i < CAPACITY; i++) {
        assert_int_equal((unsigned)t.rows[i]->sums[0], N_NAMES - 1 - i);
    }
    tally_clear(&t);
}

static void test_tally_add_of_a_late_heavy_name_bounds_its_sum(void **state)
{
    const double one[TALLY_SUMS] = {1, 2};
    struct tally t = {.capacity = CAPACITY};
    unsigned n_heavy = 0;
    char name[16];

    (void)state;
    for (unsigned i = 0; i < N_NAMES; i++) {
        snprintf(name, sizeof(name), "%u", i);
        tally_add(&t, 0, bytes_of(name), one);
        if (i == 0 || (i > N_NAMES / 2 && i % 3 == 0)) {
            tally_add(&t, 0, bytes_of("heavy"), one);
            n_heavy++;
        }
    }
    tally_sort(&t);
    const struct tally_row *row = t.rows[0];
    assert_int_equal(t.n_rows, CAPACITY);
    assert_true(bytes_is(tally_name(row), "heavy"));
    assert_true(row->sums[0] < n_heavy);
    assert_true(row->sums[0] + row->missed >= n_heavy);
    assert_int_equal((unsigned)row->sums[1], 2 * (unsigned)row->sums[0]);
    tally_clear(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tally_offer_of_many_names_keeps_the_heaviest),
        cmocka_unit_test(test_tally_add_of_a_late_heavy_name_bounds_its_sum),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
