/* Lists and streams that fill many runs: against a model, with exact deltas,
 * their memory, and a lack of memory. test_collection.c mixes all types. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static long allocations_left = -1; /* negative: no limit */

static void *failing_malloc(size_t size)
{
    return allocations_left >= 0 && allocations_left-- == 0 ? NULL
                                                            : (malloc)(size);
}

/* The store takes its items and nodes from this copy of the allocator. */
#define malloc(size) failing_malloc(size)
#include "util/slab.c" /* NOLINT(bugprone-suspicious-include) */
#undef malloc

#include "node/store/collection.h"
#include "node/store/internal.h"
#include "node/store/place.h"
#include "tests/lib/store_check.h"
#include "util/err.h"

enum { N_MAX = 6000, SHORT_BYTES = 14, SLICE_MAX = 300 };

static uint64_t seed;
static size_t even_bytes = SHORT_BYTES; /* of the values with an even number */

static unsigned draw(unsigned n)
{
    seed = seed * 6364136223846793005U + 1442695040888963407U;
    return (unsigned)(seed >> 33) % n;
}

static struct store *new_store(void)
{
    struct store *s = NULL;

    assert_int_equal(store_new(&s), 0);
    return s;
}

static void open_key(struct collection *c, struct store *s, const char *key,
                     uint8_t type)
{
    collection_open(c, s, 0, bytes_of(key), type,
                    store_get(s, 0, bytes_of(key)));
}

/* Borrowed until the next call. An odd number has a size that depends on it. */
static struct bytes value_of(unsigned number)
{
    static uint8_t data[RUN_VALUE_MAX + 1];
    size_t size = number % 2 == 0     ? even_bytes
                  : number % 331 == 0 ? RUN_VALUE_MAX + number / 2 % 2
                                      : number % 23;

    for (size_t i = 0; i < size; i++) {
        data[i] = (uint8_t)(number >> 8 * (i % 4));
    }
    return (struct bytes){data, size};
}

/* The name of an entry, borrowed until the next call. */
static struct bytes name_of(unsigned number)
{
    static uint8_t data[9] = {COLLECTION_ENTRY_TAG};

    place_put_number(data + 1, (uint64_t)number * 77);
    return (struct bytes){data, sizeof data};
}

/* Add n short elements at the end of the list or stream "q". */
static void fill(struct store *s, uint8_t type, unsigned first, unsigned n)
{
    struct collection c;

    open_key(&c, s, "q", type);
    for (unsigned i = first; i < first + n; i++) {
        if (type == STORE_LIST) {
            collection_insert(&c, c.count, value_of(2 * i));
        } else {
            (void)collection_put(&c, name_of(i), value_of(2 * i));
        }
    }
    assert_int_equal(collection_save(&c), 0);
}

static void remove_range(struct store *s, uint8_t type, uint64_t rank,
                         uint64_t n)
{
    struct collection c;

    open_key(&c, s, "q", type);
    collection_remove_range(&c, rank, n);
    assert_int_equal(collection_save(&c), 0);
}

/* ---- views ---- */

struct reader {
    struct store_view *view;
    struct store *follower; /* gets the items; may be NULL */
    struct store_item *last;
    unsigned last_map;
    unsigned n_elements, n_tombstones;
};

static struct reader open_view(struct store *s, struct store *follower)
{
    struct reader r = {.follower = follower};

    while (store_view_open(s, store_knows_changes(s), &r.view) == ERR_BUSY) {
        (void)store_reclaim(s, 100);
    }
    return r;
}

/* False: there are no more items. They must come in strict order. */
static bool read_slice(struct reader *r, size_t n_max)
{
    struct store_item *items[SLICE_MAX];
    unsigned map = 0;
    size_t n = 0;
    bool more = store_view_next(r->view, &map, items, n_max, SIZE_MAX, &n);

    for (size_t i = 0; i < n; i++) {
        struct bytes key = store_item_key(items[i]);
        uint8_t type = store_item_type(items[i]);

        r->n_elements += type == STORE_ELEMENT;
        r->n_tombstones += type == STORE_DELETED;
        assert_true(r->follower == NULL ||
                    store_load(r->follower, map, key,
                               store_item_value(items[i]), type, 0,
                               false) == 0);
        if (r->last != NULL) {
            assert_true(map > r->last_map ||
                        bytes_compare(store_item_key(r->last), key) < 0);
            store_item_unref(r->last);
        }
        r->last = items[i];
        r->last_map = map;
    }
    return more;
}

static void close_view(struct reader *r, bool saved)
{
    while (saved && read_slice(r, SLICE_MAX)) {
    }
    store_view_close(r->view, saved);
    if (r->last != NULL) {
        store_item_unref(r->last);
    }
}

static void assert_delta(struct store *s, unsigned n_elements,
                         unsigned n_tombstones)
{
    struct reader r;

    assert_true(store_knows_changes(s));
    r = open_view(s, NULL);
    close_view(&r, true);
    assert_int_equal(r.n_elements, n_elements);
    assert_int_equal(r.n_tombstones, n_tombstones);
}

/* ---- against a model ---- */

struct model {
    uint8_t type;
    unsigned n, last_name;
    struct {
        unsigned name, value;
    } at[N_MAX];
};

static void assert_model(struct store *s, const struct model *m)
{
    unsigned rank = draw(m->n + 1);
    struct collection_iter it;
    struct collection c;
    struct element e;

    store_check(s);
    open_key(&c, s, "q", m->type);
    assert_int_equal(c.count, m->n);
    for (unsigned i = 0; i < m->n; i++) {
        unsigned k = i < rank ? rank - 1 - i : i; /* backwards, then forwards */

        if (i == 0 || i == rank) {
            collection_seek(&it, &c, k, i < rank);
        }
        assert_true(collection_next(&it, &e));
        assert_int_equal(bytes_compare(e.value, value_of(m->at[k].value)), 0);
        if (m->type == STORE_STREAM) {
            assert_int_equal(bytes_compare(e.name, name_of(m->at[k].name)), 0);
            assert_int_equal(
                collection_rank_of_name(&c, name_of(m->at[k].name + 1)), k + 1);
        }
    }
}

/* Long values are not mixed with many short ones, so they fill leaves. */
static unsigned draw_value(void)
{
    return draw(1U << 20) &
           (even_bytes > SHORT_BYTES && draw(50) > 0 ? ~1U : ~0U);
}

static void insert(struct collection *c, struct model *m, unsigned rank)
{
    unsigned value = draw_value();

    rank = m->type == STORE_LIST ? rank : m->n;
    memmove(m->at + rank + 1, m->at + rank, (m->n++ - rank) * sizeof *m->at);
    m->last_name += 1 + draw(3);
    m->at[rank].name = m->last_name;
    m->at[rank].value = value;
    if (m->type == STORE_LIST) {
        collection_insert(c, rank, value_of(value));
    } else {
        (void)collection_put(c, name_of(m->last_name), value_of(value));
    }
}

/* Push n values to one end of a list with one call. */
static void push(struct collection *c, struct model *m, bool at_end, unsigned n)
{
    static uint8_t space[N_MAX][RUN_VALUE_MAX + 1];
    static struct bytes values[N_MAX];

    n = n < N_MAX - m->n ? n : N_MAX - m->n;
    if (!at_end) {
        memmove(m->at + n, m->at, m->n * sizeof *m->at);
    }
    for (unsigned i = 0; i < n; i++) {
        unsigned number = draw_value();
        struct bytes value = value_of(number);

        m->at[at_end ? m->n + i : n - 1 - i].value = number;
        values[i] = (struct bytes){memcpy(space[i], value.data, value.size),
                                   value.size};
    }
    m->n += n;
    collection_push(c, at_end, values, n);
}

/* Replace "q" by a copy; of a list, by a copy of its last elements. */
static void copy(struct collection *c, struct model *m)
{
    unsigned rank = m->type == STORE_LIST && draw(2) == 0 ? m->n / 3 : 0;
    struct collection from = *c;

    collection_create(c, from.store, 0, from.key, m->type);
    if (rank > 0) {
        m->n -= rank;
        memmove(m->at, m->at + rank, m->n * sizeof *m->at);
        collection_append(c, &from, rank, m->n);
    } else {
        collection_copy(c, &from);
    }
}

/* Returns the result of collection_save. */
static int change(struct store *s, struct model *m)
{
    unsigned n = 1 + draw(draw(8) == 0 ? 900 : 3), what = draw(100);
    unsigned rank = draw(4) == 0 ? draw(m->n + 1) : draw(2) * m->n;
    struct collection c;

    open_key(&c, s, "q", m->type);
    if (what < 20 && m->type == STORE_LIST) {
        push(&c, m, what % 2 == 0, n);
    } else if (what < 50) {
        bool at_end = rank == m->n;

        n = rank > 0 && !at_end ? 1 + n % 3 : n;
        while (n-- > 0 && m->n < N_MAX) {
            insert(&c, m, at_end ? m->n : rank);
        }
    } else if (what < 88) {
        n = n < m->n ? n : m->n / 2;
        rank = rank + n <= m->n ? rank : m->n - n;
        m->n -= n;
        memmove(m->at + rank, m->at + rank + n, (m->n - rank) * sizeof *m->at);
        collection_remove_range(&c, rank, n);
    } else if (what == 88) {
        copy(&c, m);
    } else if (rank < m->n && m->type == STORE_LIST) {
        m->at[rank].value = draw(1U << 20);
        collection_replace(&c, rank, value_of(m->at[rank].value));
    }
    return collection_save(&c);
}

static unsigned n_steps_with_trimmed;

static void step(struct store *s, struct model *m)
{
    static struct model tried;

    assert_int_equal(change(s, m), 0);
    n_steps_with_trimmed += s->n_trimmed > 0;
    if (draw(10) == 0) {
        struct checksum128 hash = store_hash(s);

        tried = *m;
        store_trial_begin(s);
        for (unsigned n = draw(6); n > 0; n--) {
            assert_int_equal(change(s, &tried), 0);
        }
        assert_int_equal(store_trial_undo(s), 0);
        assert_true(checksum128_equal(store_hash(s), hash));
    }
    if (draw(5) == 0) {
        (void)store_reclaim(s, draw(20));
    }
}

static void run_model(uint8_t type, bool is_movable)
{
    struct store *s = new_store(), *follower = new_store();
    static struct model m, frozen;

    m = (struct model){.type = type};
    assert_true(!is_movable || store_begin_movable(s) == 0);
    for (unsigned round = 0; round < 60; round++) {
        bool saves = round == 0 || draw(4) > 0;
        struct checksum128 hash;
        struct reader r;

        for (unsigned n = draw(25); n > 0; n--) {
            step(s, &m);
        }
        hash = store_hash(s);
        frozen = m;
        assert_true(round == 0 || store_knows_changes(s));
        r = open_view(s, saves ? follower : NULL);
        for (unsigned n = draw(20); n > 0; n--) {
            step(s, &m);
            (void)read_slice(&r, 1 + draw(draw(2) == 0 ? 3 : SLICE_MAX));
        }
        assert_model(s, &m);
        close_view(&r, saves);
        if (saves) {
            assert_int_equal(store_check_hash(follower, hash), 0);
            assert_model(follower, &frozen);
        }
    }
    store_free(follower);
    store_free(s);
}

static void test_runs_random_changes_match_the_model(void **state)
{
    (void)state;
    seed = getenv("SEED") != NULL ? strtoull(getenv("SEED"), NULL, 10) : 1;
    for (unsigned is_movable = 0; is_movable < 2; is_movable++) {
        run_model(STORE_LIST, is_movable);
        run_model(STORE_STREAM, is_movable);
    }
}

/* Removals now cover complete leaves: of runs, and of single items. */
static void
test_runs_random_changes_of_long_values_match_the_model(void **state)
{
    (void)state;
    seed = getenv("SEED") != NULL ? strtoull(getenv("SEED"), NULL, 10) : 1;
    for (unsigned i = 0; i < 2; i++) {
        even_bytes = RUN_VALUE_MAX + i;
        n_steps_with_trimmed = 0;
        run_model(STORE_LIST, true);
        run_model(STORE_STREAM, i == 0);
        assert_true(n_steps_with_trimmed > 0);
    }
    even_bytes = SHORT_BYTES;
}

/* ---- deltas ---- */

static void test_runs_delta_has_only_what_changed(void **state)
{
    struct store *s = new_store();
    struct collection c;
    struct reader r;

    (void)state;
    fill(s, STORE_LIST, 0, 5000);
    store_set_saved(s);
    fill(s, STORE_LIST, 0, 3);
    remove_range(s, STORE_LIST, 0, 1002);
    assert_delta(s, 3, 1002);
    open_key(&c, s, "q", STORE_LIST);
    collection_replace(&c, 1000, value_of(2));
    collection_replace(&c, 2000, value_of(3));
    collection_insert(&c, 3000, value_of(4));
    assert_int_equal(collection_save(&c), 0);
    assert_delta(s, 3, 0);
    for (unsigned saves = 0; saves < 2; saves++) {
        fill(s, STORE_LIST, 0, 5);
        r = open_view(s, NULL);
        fill(s, STORE_LIST, 0, 2); /* into the same run */
        close_view(&r, saves);
        assert_delta(s, saves ? 2 : 5 + 2, 0);
    }
    store_free(s);
}

/* The runs fill several leaves. Those with long values are not kept as deleted
 * keys, and the second removal meets the deleted keys of the first. */
static void test_runs_removal_of_many_runs_reaches_a_follower(void **state)
{
    enum { N = 20000 };
    static const uint8_t data[100];

    (void)state;
    for (size_t size = SHORT_BYTES; size <= sizeof data; size += 80) {
        struct store *s = new_store(), *follower = new_store();
        struct collection c;
        struct reader r;

        assert_int_equal(store_begin_movable(s), 0);
        open_key(&c, s, "q", STORE_LIST);
        for (unsigned i = 0; i < N; i++) {
            collection_insert(&c, i, (struct bytes){data, size});
        }
        assert_int_equal(collection_save(&c), 0);
        r = open_view(s, follower);
        close_view(&r, true);
        remove_range(s, STORE_LIST, N / 2, 1000);
        remove_range(s, STORE_LIST, 7, N - 1000 - 20);
        store_check(s);
        (void)store_reclaim(s, SIZE_MAX);
        assert_true(store_memory(s) < N * DELETED_KEY_BYTES);
        r = open_view(s, follower);
        close_view(&r, true);
        assert_int_equal(r.n_tombstones, N - 20);
        assert_int_equal(store_check_hash(follower, store_hash(s)), 0);
        store_free(follower);
        store_free(s);
    }
}

static void test_runs_reclaim_counts_their_elements(void **state)
{
    enum { N = 100000 };
    struct store *s = new_store();
    struct store_counts counts;

    (void)state;
    fill(s, STORE_LIST, 0, N);
    assert_int_equal(store_delete(s, 0, bytes_of("q")), 0);
    store_reclaim_elements(s, N / 4);
    store_get_counts(s, &counts);
    assert_in_range(counts.n_elements, N / 4, N - N / 4);
    store_free(s);
}

/* The keys of trimmed leaves are recorded as deleted only after new elements
 * have taken the same places. */
static void
test_runs_places_used_again_after_a_trim_reach_a_follower(void **state)
{
    enum { N = 30000 };

    (void)state;
    for (size_t size = SHORT_BYTES; size <= RUN_VALUE_MAX + 1; size += 121) {
        struct store *s = new_store(), *follower = new_store();
        struct store_counts counts;
        struct reader r;

        even_bytes = size;
        assert_int_equal(store_begin_movable(s), 0);
        fill(s, STORE_LIST, 0, N);
        r = open_view(s, follower);
        close_view(&r, true);
        remove_range(s, STORE_LIST, 200, N - 200);
        store_get_counts(s, &counts);
        assert_true(s->n_trimmed > N / 2);
        /* The memory limit does not count what the trim has removed. */
        assert_true(store_memory(s) - counts.deleted_bytes < 100000);
        fill(s, STORE_LIST, N, N / 2);
        assert_true(s->n_trimmed > N / 2);
        r = open_view(s, follower);
        close_view(&r, true);
        assert_int_equal(r.n_elements, N / 2);
        assert_int_equal(r.n_tombstones, N / 2 - 200);
        assert_int_equal(store_check_hash(follower, store_hash(s)), 0);
        store_check(s);
        store_free(follower);
        store_free(s);
    }
    even_bytes = SHORT_BYTES;
}

/* Each run has changed, but has nothing to show. They exceed the steps of one
 * slice. */
static void test_runs_view_skips_runs_with_only_removals(void **state)
{
    enum { N = 200000, EVERY = 100 };
    struct store *s = new_store(), *follower = new_store();
    struct reader r;

    (void)state;
    fill(s, STORE_STREAM, 0, N);
    r = open_view(s, follower);
    close_view(&r, true);
    for (unsigned i = N / EVERY; i > 0; i--) {
        remove_range(s, STORE_STREAM, (uint64_t)i * EVERY - 1, 1);
    }
    fill(s, STORE_STREAM, N, 1);
    r = open_view(s, follower);
    close_view(&r, true);
    assert_int_equal(r.n_elements, 1);
    assert_int_equal(r.n_tombstones, N / EVERY);
    assert_int_equal(store_check_hash(follower, store_hash(s)), 0);
    store_free(follower);
    store_free(s);
}

static void test_runs_deleted_keys_are_limited_by_their_number(void **state)
{
    struct store *s = new_store();

    (void)state;
    fill(s, STORE_LIST, 0, 5000);
    store_set_saved(s);
    s->deleted_bytes_max = (uint64_t)2000 * DELETED_KEY_BYTES;
    remove_range(s, STORE_LIST, 0, 999);
    assert_false(store_has_many_deleted(s));
    remove_range(s, STORE_LIST, 0, 1);
    assert_true(store_has_many_deleted(s) && store_knows_changes(s));
    remove_range(s, STORE_LIST, 0, 2000);
    assert_false(store_knows_changes(s));
    store_free(s);
}

/* ---- memory ---- */

static void assert_small(struct store *s, unsigned n, unsigned bytes_each)
{
    struct store_counts counts;

    (void)store_reclaim(s, SIZE_MAX);
    store_get_counts(s, &counts);
    assert_in_range(store_memory(s), store_memory_min(&counts) + 1,
                    (uint64_t)n * bytes_each);
}

static void test_runs_short_elements_take_few_more_bytes(void **state)
{
    enum { N = 20000 };

    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        uint8_t type = i == 0 ? STORE_LIST : STORE_STREAM;
        struct store *s = new_store(), *follower = new_store();
        struct reader r;

        for (unsigned first = 0; first < N; first += 10) {
            fill(s, type, first, 10);
            store_set_saved(s); /* a slow queue: each run has many epochs */
        }
        assert_small(s, N, SHORT_BYTES + 7);
        deleted_lose(s);
        r = open_view(s, follower);
        close_view(&r, true);
        assert_small(follower, N, SHORT_BYTES + 7);
        for (unsigned rank = 0; rank < N / 10; rank++) {
            remove_range(follower, type, rank + 1, 9);
        }
        assert_small(follower, N / 10, 3 * (SHORT_BYTES + 7));
        store_free(follower);
        store_free(s);
    }
}

static void test_runs_sorted_set_holds_each_member_once(void **state)
{
    enum { N = 5000, NAME_BYTES = 200 };
    uint8_t name[NAME_BYTES] = {0};
    struct store *s = new_store();
    struct collection c;

    (void)state;
    open_key(&c, s, "z", STORE_ZSET);
    for (unsigned i = 0; i < 2 * N; i++) {
        place_put_number(name, i % N);
        (void)collection_put(&c, (struct bytes){name, sizeof name},
                             (struct bytes){name, COLLECTION_NUMBER_SIZE});
    }
    assert_int_equal(collection_save(&c), 0);
    store_check(s);
    assert_small(s, N, NAME_BYTES + 100);
    store_free(s);
}

/* A change reports the failure, or it had no effect on the result. A sanitizer
 * finds what has leaked. */
static void test_runs_failed_allocation_is_reported_or_harmless(void **state)
{
    static struct model m;
    unsigned n_failed = 0, n_harmless = 0;

    (void)state;
    for (long n = 0; n < 400; n++) {
        struct store *s = new_store();
        unsigned n_frozen;
        struct reader r;
        int rc = 0;

        seed = (uint64_t)n % 4;
        m = (struct model){.type = n % 2 == 0 ? STORE_LIST : STORE_STREAM};
        assert_true(seed < 2 || store_begin_movable(s) == 0);
        while (m.n < 500) {
            assert_int_equal(change(s, &m), 0);
        }
        n_frozen = m.n;
        r = open_view(s, NULL);
        allocations_left = n / 4;
        for (unsigned i = 0; i < 30 && rc == 0; i++) {
            rc = change(s, &m);
            (void)read_slice(&r, 1);
        }
        n_failed += rc == ERR_NOMEM;
        n_harmless += rc == 0 && allocations_left < 0;
        allocations_left = -1;
        close_view(&r, rc == 0);
        if (rc == 0) {
            assert_int_equal(r.n_elements, n_frozen);
            assert_model(s, &m);
        }
        store_free(s);
    }
    assert_true(n_failed > 20 && n_harmless > 20);
}

static void test_runs_record_with_their_type_is_rejected(void **state)
{
    struct bytes key = bytes_of("12345678e123"), value = bytes_of("x");
    struct store *s = new_store();

    (void)state;
    assert_int_equal(store_load(s, 0, key, value, STORE_RUN, 0, true),
                     ERR_INVALID);
    assert_int_equal(
        store_load(s, STORE_ELEMENTS, key, value, STORE_RUN, 0, true),
        ERR_INVALID);
    store_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_runs_random_changes_match_the_model),
        cmocka_unit_test(
            test_runs_random_changes_of_long_values_match_the_model),
        cmocka_unit_test(
            test_runs_places_used_again_after_a_trim_reach_a_follower),
        cmocka_unit_test(test_runs_delta_has_only_what_changed),
        cmocka_unit_test(test_runs_removal_of_many_runs_reaches_a_follower),
        cmocka_unit_test(test_runs_reclaim_counts_their_elements),
        cmocka_unit_test(test_runs_view_skips_runs_with_only_removals),
        cmocka_unit_test(test_runs_deleted_keys_are_limited_by_their_number),
        cmocka_unit_test(test_runs_short_elements_take_few_more_bytes),
        cmocka_unit_test(test_runs_sorted_set_holds_each_member_once),
        cmocka_unit_test(test_runs_failed_allocation_is_reported_or_harmless),
        cmocka_unit_test(test_runs_record_with_their_type_is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
