/* Failed allocations: the script runs with the n-th allocation failing, for
 * every n. The sources of the store are compiled into this program with their
 * own allocator. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static long allocations_left = -1; /* negative: no limit */

static int allocation_fails(void)
{
    return allocations_left >= 0 && allocations_left-- == 0;
}

static void *failing_malloc(size_t size)
{
    return allocation_fails() ? NULL : (malloc)(size);
}

static void *failing_calloc(size_t n, size_t size)
{
    return allocation_fails() ? NULL : (calloc)(n, size);
}

#define malloc(size) failing_malloc(size)
#define calloc(n, size) failing_calloc(n, size)
#include "node/store/store.c"
#include "node/store/expiry.c"
#include "node/store/garbage.c"
#include "node/store/item.c"
#include "node/store/node.c"
#include "node/store/tree.c"
#include "node/store/value.c"
#include "node/store/view.c"
#include "util/slab.c"
#undef malloc
#undef calloc

#include "node/store/collection.h"
#include "tests/lib/store_check.h"
#include "tests/unit/node/store/store_model.h"

static void arm(long n)
{
    allocations_left = n;
}

static void disarm(void)
{
    allocations_left = -1;
}

enum { N_STEPS = 400 };

/* A change; if it fails, the store must be unchanged. */
static bool changed(struct store *s, struct model *m, unsigned i)
{
    struct checksum128 before = store_hash(s);
    uint8_t key[8] = {(uint8_t)(i * 37 % 251), (uint8_t)(i % 7)};
    uint8_t value[100] = {(uint8_t)i};
    struct bytes k = model_bytes(key, 2);
    struct bytes v = model_bytes(value, i * 13 % 100);
    bool drop = i % 5 == 4;
    int rc = drop ? store_delete(s, 0, k) : store_set(s, 0, k, v, 0, i % 3);

    if (rc == ERR_NOMEM) {
        long left = allocations_left;
        disarm();
        store_check(s);
        arm(left);
        assert_true(store_hash(s).low == before.low);
        assert_int_equal(store_count(s), m->n);
        return false;
    }
    if (drop) {
        assert_int_equal(rc, model_delete(m, k) ? 0 : ERR_NOTFOUND);
    } else {
        assert_int_equal(rc, 0);
        model_set(m, k, v);
    }
    return true;
}

/* Run the script with the n-th allocation failing, and repeat the step that
 * failed. True if there was an n-th allocation. */
static bool run(long n)
{
    struct store *s = NULL;
    struct store_view *v = NULL;
    struct model m = {NULL, 0, 0};
    bool failed = false;
    int rc;

    arm(n);
    rc = store_new(&s);
    if (rc != 0) {
        assert_int_equal(rc, ERR_NOMEM);
        assert_null(s);
        disarm();
        return true;
    }
    for (unsigned i = 0; i < N_STEPS; i++) {
        if (i == N_STEPS / 2) {
            rc = store_view_open(s, false, &v);
            if (rc != 0) {
                assert_int_equal(rc, ERR_NOMEM);
                failed = true;
                assert_int_equal(store_view_open(s, false, &v), 0);
            }
        }
        if (!changed(s, &m, i)) {
            failed = true;
            assert_true(changed(s, &m, i));
        }
    }
    disarm();
    for (size_t i = 0; i < m.n; i++) {
        struct store_item *item =
            store_get(s, 0, model_bytes(m.pairs[i].key, m.pairs[i].key_size));
        assert_non_null(item);
        assert_true(model_pair_is(&m.pairs[i], item));
    }
    store_check(s);
    store_view_close(v, false);
    store_free(s);
    model_clear(&m);
    return failed;
}

static void test_store_failed_allocation_changes_nothing(void **state)
{
    long n = 0;

    (void)state;
    while (run(n)) {
        n++;
    }
    /* Fewer would mean that the script does not allocate all kinds of objects.
     */
    assert_in_range(n, 300, 2000);
}

/* False as soon as a step reports that it lacked memory. */
static bool change_fields(struct store *s)
{
    struct bytes key = bytes_of("h");
    struct collection c;
    size_t n;

    for (uint8_t now = 1; now <= 30; now++) {
        uint8_t name = now % 7;

        collection_open(&c, s, 0, key, STORE_HASH, store_get(s, 0, key));
        collection_hide_expired(&c, now);
        (void)collection_put_field(&c, (struct bytes){&name, 1}, key,
                                   now % 4 == 1 ? 0 : now + 3U);
        if (collection_save(&c) != 0 ||
            (now % 10 == 0 && store_expire(s, now, 2, &n) != 0)) {
            return false;
        }
    }
    return true;
}

static void test_store_failed_allocation_for_a_field_is_reported(void **state)
{
    struct checksum128 expected = {0, 0};
    bool has_failed = true;
    long n = -1;

    (void)state;
    for (; has_failed; n++) {
        struct store *s;
        bool is_done;

        assert_int_equal(store_new(&s), 0);
        arm(n);
        is_done = change_fields(s);
        has_failed = allocations_left < 0;
        disarm();
        expected = n < 0 ? store_hash(s) : expected;
        if (is_done) {
            store_check(s);
            assert_true(checksum128_equal(store_hash(s), expected));
        }
        store_free(s);
    }
    assert_true(n > 30);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_store_failed_allocation_changes_nothing),
        cmocka_unit_test(test_store_failed_allocation_for_a_field_is_reported),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
