/* The counts of slots follow every kind of change, also while they are built.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "node/store/internal.h"
#include "node/store/slots.h"
#include "util/err.h"

enum { N_SLOTS = 3, SLICE = 7 };

static unsigned slot_of(struct bytes key)
{
    return key.size > 0 ? key.data[0] % (unsigned)N_SLOTS : 0;
}

static uint64_t count_directly(struct store *s, unsigned db, unsigned slot)
{
    const struct store_item *item;
    uint64_t n = 0;

    for (uint64_t i = 0; (item = store_at(s, db, i)) != NULL; i++) {
        n += slot_of(store_item_key(item)) == slot;
    }
    return n;
}

static void change(struct store *s, unsigned *seed)
{
    unsigned kind = (unsigned)rand_r(seed) % 200;
    unsigned db = (unsigned)rand_r(seed) % 2;
    uint8_t name = (uint8_t)(rand_r(seed) % 100);
    struct bytes key = {&name, name > 0};

    if (kind == 0) {
        store_clear(s, db);
    } else if (kind < 4) {
        store_swap(s, 0, 1);
    } else if (kind < 60) {
        (void)store_delete(s, db, key);
    } else {
        assert_int_equal(store_set(s, db, key, key, STORE_STRING, 0), 0);
    }
}

static void test_slots_follow_random_changes(void **state)
{
    unsigned seed = 1, n_busy = 0, n_without_visit = 0;
    struct store *s;

    (void)state;
    assert_int_equal(store_new(&s), 0);
    for (unsigned i = 0; i < 20000; i++) {
        struct slots_query q = {slot_of, i % 2, i % N_SLOTS, SLICE, 0, 0};
        int rc = i % 400 < 200 ? slots_count(s, &q) : ERR_NOTFOUND;

        n_busy += rc == ERR_BUSY;
        n_without_visit += rc == 0 && q.n_visited == 0;
        assert_true(rc != 0 || q.n_keys == count_directly(s, q.db, q.slot));
        change(s, &seed);
        if (i % 50 == 0) {
            store_trial_begin(s);
            for (unsigned k = 0; k < 20; k++) {
                change(s, &seed);
            }
            assert_int_equal(store_trial_undo(s), 0);
        }
    }
    assert_true(n_busy > 50 && n_without_visit > 5000);
    store_free(s);
}

static void test_slots_are_discarded_without_queries(void **state)
{
    struct slots_query q = {slot_of, 0, 0, SLICE, 0, 0};
    struct bytes key = bytes_of("k");
    struct store *s;

    (void)state;
    assert_int_equal(store_new(&s), 0);
    assert_int_equal(slots_count(s, &q), 0);
    assert_non_null(s->dbs[0].slots);
    for (unsigned i = 0; i < STORE_SLOTS; i++) {
        assert_int_equal(store_set(s, 0, key, key, STORE_STRING, 0), 0);
        assert_int_equal(store_delete(s, 0, key), 0);
    }
    assert_null(s->dbs[0].slots);
    store_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_slots_follow_random_changes),
        cmocka_unit_test(test_slots_are_discarded_without_queries),
    };
    return cmocka_run_group_tests_name("slots", tests, NULL, NULL);
}
