/* When the loop lets writes gather. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/daemon/nap.h"

static void test_nap_after_a_new_write_is_due_once(void **state)
{
    struct nap nap = {0};
    (void)state;
    assert_true(nap_is_due(&nap, 1, 100, NAP_WRITES_MIN));
    assert_false(nap_is_due(&nap, 1, 100, NAP_WRITES_MIN));
    assert_false(nap_is_due(&nap, 1, 0, NAP_WRITES_MIN)); /* CONFIG RESETSTAT */
    assert_true(nap_is_due(&nap, 1, 1, NAP_WRITES_MIN));
}

static void test_nap_with_few_writes_is_not_due(void **state)
{
    struct nap nap = {0};
    (void)state;
    assert_false(nap_is_due(&nap, 1, 100, NAP_WRITES_MIN - 1));
}

static void test_nap_after_a_long_iteration_is_not_due(void **state)
{
    struct nap nap = {0};
    (void)state;
    assert_false(nap_is_due(&nap, NAP_US, 100, 1000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nap_after_a_new_write_is_due_once),
        cmocka_unit_test(test_nap_with_few_writes_is_not_due),
        cmocka_unit_test(test_nap_after_a_long_iteration_is_not_due),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
