/* Lines of MONITOR that the node has cut. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "cli/diagnose/traffic.h"

/* The number of keys in a line whose two last arguments have these sizes. */
static size_t count_keys(const char *name, int first, int second)
{
    static char line[70000];
    struct traffic t;
    int size = snprintf(line, sizeof line,
                        "1.0 [0 a:1] \"%s\" \"%0*d\" \"%0*d\" \"(truncated)\"",
                        name, first, 0, second, 0);

    traffic_init(&t, bytes_of(""));
    traffic_count(&t, line, (size_t)size, 1);
    size_t n = t.tables[TRAFFIC_KEYS].n_rows;
    traffic_close(&t);
    return n;
}

static void test_traffic_cut_key_counts_if_its_start_is_known(void **state)
{
    (void)state;
    assert_int_equal(count_keys("MGET", 1, 65000), 2);
    assert_int_equal(count_keys("MGET", 65000, 10), 1);
}

static void test_traffic_cut_value_is_ignored(void **state)
{
    (void)state;
    assert_int_equal(count_keys("SET", 1, 65000), 1);
    assert_int_equal(count_keys("MSET", 1, 65000), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_traffic_cut_key_counts_if_its_start_is_known),
        cmocka_unit_test(test_traffic_cut_value_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
