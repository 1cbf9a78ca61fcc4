/* For logs.py: a cluster test whose assertion fails if FAILS is set. */
#include "tests/cluster/group.h"

static int setup(void **state)
{
    (void)state;
    return group_start(&(struct cluster_options){.n_nodes = 1});
}

static void test_variable_is_unset(void **state)
{
    (void)state;
    assert_null(getenv("FAILS"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_variable_is_unset)};

    return cmocka_run_group_tests(tests, setup, group_teardown);
}
