/* The slab allocator below a store. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/store/internal.h"
#include "tests/lib/store_check.h"
#include "util/slab.h"
#include "tests/unit/util/address_limit.h"
#include "tests/unit/node/store/store_model.h"

static int assert_all_freed(void **state)
{
    (void)state;
    slab_trim();
    assert_int_equal(slab_get_stats().object_bytes, 0);
    assert_int_equal(slab_get_stats().unused_bytes, 0);
    return 0;
}

/* slab_free asserts the size. */
static void test_slab_store_frees_with_the_size_of_the_allocation(void **state)
{
    static const uint8_t zeroes[2 * STORE_ITEM_INLINE_MAX];
    uint8_t space[MODEL_KEY_MAX];
    struct store *s = NULL;
    uint64_t random = 1;

    (void)state;
    assert_int_equal(store_new(&s), 0);
    for (unsigned i = 0; i < 40000; i++) {
        struct bytes key = model_key(&random, 5000, space);
        size_t size = model_random(&random) % (i % 16 ? 40 : sizeof zeroes);
        if (i == 20000) {
            assert_int_equal(store_begin_revisions(s, 1), 0);
        }
        assert_int_equal(
            store_set(s, 0, key, model_bytes(zeroes, size), 0, i % 3), 0);
        if (size > STORE_ITEM_INLINE_MAX) {
            assert_int_equal(store_write(s, 0, key, size, key), 0);
        }
        (void)store_delete(s, 0, model_key(&random, 5000, space));
    }
    store_check(s);
    store_free(s);
}

#define TEST(name) cmocka_unit_test_teardown(name, assert_all_freed)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_slab_store_frees_with_the_size_of_the_allocation),
    };
    int n_failed;

    slab_enable();
    n_failed = cmocka_run_group_tests(tests, NULL, NULL);
    if (can_limit_address_space()) {
        n_failed += cmocka_run_group_tests(tests, limit_address_space, NULL);
    }
    return n_failed;
}
