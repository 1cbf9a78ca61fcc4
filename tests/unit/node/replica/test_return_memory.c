/* When a node returns freed memory to the system. */
#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

#include "tests/lib/harness.h"

static struct harness s;
static unsigned n_trims;

/* Replaces that of the C library: as slow as with many gaps. */
int malloc_trim(size_t pad)
{
    clock_t end = clock() + CLOCKS_PER_SEC / 20;
    (void)pad;
    while (clock() < end) {
    }
    n_trims++;
    return 0;
}

static void set(unsigned key, size_t size)
{
    static uint8_t value[STORE_VALUE_MAX];
    assert_int_equal(store_set(s.r->store, 0,
                               (struct bytes){(uint8_t *)&key, sizeof key},
                               (struct bytes){value, size}, STORE_STRING, 0),
                     0);
    install_tick(s.r);
}

static void test_return_memory_that_is_slow_waits_for_few_keys(void **state)
{
    enum { N_LARGE = 10, N_KEYS = 5000 };
    (void)state;
    harness_open(&s, 1, 1);
    harness_settle(&s);
    for (unsigned i = 0; i < N_KEYS; i++) {
        set(i, i < N_LARGE ? STORE_VALUE_MAX : 1);
    }
    for (unsigned i = 0; i < N_LARGE; i++) {
        set(i, 1);
    }
    assert_int_equal(n_trims, 1);
    store_clear_all(s.r->store);
    install_tick(s.r);
    assert_int_equal(n_trims, 2);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_return_memory_that_is_slow_waits_for_few_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
