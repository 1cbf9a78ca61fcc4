/* Searches after a prefetch, and after changes that move or free what an
 * earlier search has found. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/store/internal.h"
#include "tests/lib/store_check.h"
#include "tests/unit/node/store/store_model.h"

enum { N_KEYS = 10000, KEY_BYTES = 128 };

/* The digits follow a prefix of this many bytes. */
static struct bytes key_of(unsigned n, int prefix, char space[KEY_BYTES])
{
    int size = snprintf(space, KEY_BYTES, "%0*u", prefix + 5, n);

    return model_bytes(space, (size_t)size);
}

/* The value is the key. */
static void set(struct store *s, unsigned db, struct bytes key)
{
    assert_int_equal(store_set(s, db, key, key, STORE_STRING, 0), 0);
}

static void assert_key(struct store *s, unsigned db, struct bytes key,
                       bool exists)
{
    const struct store_item *item = store_get(s, db, key);

    assert_int_equal(item != NULL, exists);
    assert_true(!exists || bytes_compare(store_item_value(item), key) == 0);
}

/* With the even numbers below N_KEYS. */
static struct store *filled_store(int prefix)
{
    struct store *s = NULL;
    char space[KEY_BYTES];

    assert_int_equal(store_new(&s), 0);
    for (unsigned i = 0; i < N_KEYS; i += 2) {
        set(s, 0, key_of(i * 7919 % N_KEYS, prefix, space));
    }
    return s;
}

static void test_lookup_prefix_of_any_length_is_compared(void **state)
{
    char space[KEY_BYTES];

    (void)state;
    for (int prefix = 34; prefix < 44; prefix++) {
        struct store *s = filled_store(prefix);
        for (int at = 0; at < prefix; at++) {
            struct bytes key = key_of(5000, prefix, space);
            space[at] = at % 2 == 0 ? '/' : '1';
            assert_key(s, 0, key, false);
            set(s, 0, key);
            assert_int_equal(tree_rank(&s->dbs[0].tree, key),
                             at % 2 == 0 ? 0 : N_KEYS / 2);
            assert_int_equal(store_delete(s, 0, key), 0);
        }
        store_check(s);
        store_free(s);
    }
}

/* Each insertion moves keys that were prefetched with it. */
static void test_lookup_insertions_after_prefetch_are_found(void **state)
{
    struct store *s = filled_store(0);
    char spaces[STORE_PREFETCH_MAX][KEY_BYTES];
    struct bytes keys[STORE_PREFETCH_MAX];

    (void)state;
    for (unsigned first = 0; first < N_KEYS; first += STORE_PREFETCH_MAX) {
        for (unsigned i = 0; i < STORE_PREFETCH_MAX; i++) {
            keys[i] = key_of(first + i, 0, spaces[i]);
        }
        store_prefetch(s, 0, keys, STORE_PREFETCH_MAX);
        store_prefetch(s, 1, keys, STORE_PREFETCH_MAX);
        for (unsigned i = 0; i < STORE_PREFETCH_MAX; i++) {
            assert_key(s, 1, keys[i], false);
            assert_key(s, 0, keys[i], i % 2 == 0);
            set(s, 0, keys[i]);
            assert_key(s, 0, keys[i], true);
        }
    }
    assert_int_equal(store_count(s), N_KEYS);
    store_check(s);
    store_free(s);
}

/* The path of a failed search is outdated, or belongs to another key. */
static void test_lookup_insertion_with_a_wrong_path_succeeds(void **state)
{
    struct store *s = filled_store(0);
    char space[KEY_BYTES];

    (void)state;
    for (unsigned i = 1; i < N_KEYS; i += 2) {
        struct bytes key = key_of(i * 7919 % N_KEYS, 0, space);
        assert_key(s, 0, key, false);
        assert_true(s->has_missed);
        s->missed_path ^= (uint64_t)(i % 5) << (i % 3 * 7);
        assert_int_equal(store_insert(s, 0, key, key, STORE_STRING, 0), 0);
    }
    for (unsigned i = 0; i < N_KEYS; i++) {
        assert_int_equal(tree_rank(&s->dbs[0].tree, key_of(i, 0, space)), i);
    }
    store_check(s);
    store_free(s);
}

/* Deletions join leaves; the one that is freed still has its pointers. */
static void test_lookup_key_of_a_freed_leaf_is_found_again(void **state)
{
    struct store *s = filled_store(0);
    char space[KEY_BYTES], other[KEY_BYTES];
    struct bytes key = key_of(N_KEYS - 2, 0, space);

    (void)state;
    for (unsigned i = 0; i < N_KEYS - 2; i += 2) {
        assert_int_equal(store_delete(s, 0, key_of(i, 0, other)), 0);
        assert_ptr_equal(lookup_find(s, 0, key, 0),
                         tree_find(&s->dbs[0].tree, key, 0));
    }
    assert_int_equal(store_delete(s, 0, key), 0);
    assert_key(s, 0, key, false);
    store_free(s);
}

static void test_lookup_after_swap_and_clear_uses_the_new_tree(void **state)
{
    struct store *s = filled_store(0);
    char space[KEY_BYTES];
    struct bytes key = key_of(2, 0, space);

    (void)state;
    assert_key(s, 0, key, true);
    store_swap(s, 0, 1);
    assert_key(s, 0, key, false);
    assert_key(s, 1, key, true);
    store_clear(s, 1);
    assert_key(s, 1, key, false);
    store_free(s);
}

/* Else a delta would lack the change. */
static void test_lookup_change_in_a_new_epoch_marks_the_path(void **state)
{
    struct store *s = filled_store(0);
    char space[KEY_BYTES];
    struct bytes key = key_of(5000, 0, space);

    (void)state;
    assert_key(s, 0, key, true);
    store_set_saved(s);
    set(s, 0, key);
    store_check(s);
    store_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lookup_prefix_of_any_length_is_compared),
        cmocka_unit_test(test_lookup_insertions_after_prefetch_are_found),
        cmocka_unit_test(test_lookup_insertion_with_a_wrong_path_succeeds),
        cmocka_unit_test(test_lookup_key_of_a_freed_leaf_is_found_again),
        cmocka_unit_test(test_lookup_after_swap_and_clear_uses_the_new_tree),
        cmocka_unit_test(test_lookup_change_in_a_new_epoch_marks_the_path),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
