/* The hash table, also while allocations fail. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/fault_alloc.h"
#include "util/table.h"

/* With N_MANY items, the array becomes a mapping and then grows again. */
enum { N_FEW = 300, N_MANY = 70000 };

static struct table_link links[N_MANY];

/* Two items share each hash. */
static uint64_t hash_of(unsigned i)
{
    return i / 2 * UINT64_C(0x9e3779b97f4a7c15);
}

static bool has(const struct table *t, unsigned i)
{
    LIST_FOR_EACH (struct table_link, link, table_chain(t, hash_of(i)), chain) {
        if (link == &links[i]) {
            return link->hash == hash_of(i);
        }
    }
    return false;
}

static void fill(struct table *t, unsigned n)
{
    for (unsigned i = (unsigned)t->n; i < n; i++) {
        assert_true(table_add(t, &links[i], hash_of(i)));
        assert_true(has(t, i / 2));
    }
    assert_int_equal(t->n, n);
}

static void find_and_remove_all(struct table *t)
{
    for (unsigned i = 0, n = (unsigned)t->n; i < n; i++) {
        assert_true(has(t, i));
        table_remove(t, &links[i]);
        assert_false(has(t, i));
    }
    assert_null(t->chains);
    assert_int_equal(fault_alloc_live(), 0);
}

static void test_table_growth_keeps_every_item(void **state)
{
    struct table t = {0};

    (void)state;
    fill(&t, N_MANY);
    assert_int_equal(t.n_chains, N_MANY);
    find_and_remove_all(&t);
}

static void test_table_first_add_without_memory_fails(void **state)
{
    struct table t = {0};

    (void)state;
    fault_alloc_arm(1, FAULT_ALLOC_ONCE);
    assert_false(table_add(&t, &links[0], hash_of(0)));
    assert_true(fault_alloc_disarm());
    assert_false(has(&t, 0));
    fill(&t, 1);
    find_and_remove_all(&t);
}

static void test_table_later_add_without_memory_succeeds(void **state)
{
    struct table t = {0};

    (void)state;
    fault_alloc_arm(2, FAULT_ALLOC_ONWARDS);
    fill(&t, N_FEW);
    assert_true(fault_alloc_disarm());
    assert_true(t.n_chains < N_FEW);
    fill(&t, 2 * N_FEW);
    assert_true(t.n_chains > N_FEW);
    find_and_remove_all(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_table_growth_keeps_every_item),
        cmocka_unit_test(test_table_first_add_without_memory_fails),
        cmocka_unit_test(test_table_later_add_without_memory_succeeds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
