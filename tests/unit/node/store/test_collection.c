/* Collections against a model of plain arrays: random changes in both forms,
 * with drops, trials, and views whose items must rebuild the state. */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "node/store/collection.h"
#include "node/store/internal.h"
#include "node/store/place.h"
#include "tests/lib/store_check.h"
#include "util/err.h"

enum { N_KEYS = 6, N_DBS = 2, N_NAMES = 400, N_LIST_MAX = 600, N_STATES = 4 };

/* Names and values are numbers; see name_of and value_of. */
struct entry {
    unsigned name, value;
};

struct model_key {
    uint8_t type; /* STORE_STRING: absent, or a string */
    unsigned n;
    struct entry entries[N_LIST_MAX]; /* lists in order, others by name */
};

struct model {
    struct model_key keys[N_DBS][N_KEYS];
};

struct text {
    uint8_t data[STORE_ITEM_INLINE_MAX + 100];
};

static uint64_t seed;

static unsigned draw(unsigned n)
{
    seed = seed * 6364136223846793005U + 1442695040888963407U;
    return (unsigned)(seed >> 33) % n;
}

static struct bytes key_of(unsigned key)
{
    return (struct bytes){(const uint8_t *)"abcdefgh" + key, 1};
}

static struct bytes name_of(unsigned name, struct text *t)
{
    return (struct bytes){t->data,
                          (size_t)sprintf((char *)t->data, "n%04u", name)};
}

/* In a stream, most names are those of entries, and a few of them are too long
 * for a run. */
static struct bytes name_for(uint8_t type, unsigned name, struct text *t)
{
    struct bytes text = name_of(name, t);

    if (type == STORE_ZSET && name % 61 < 2) { /* at the limit of the index */
        memset(t->data + text.size, 'x', TREE_NAME_MAX);
        text.size = TREE_NAME_MAX + name % 61;
    }
    if (type == STORE_STREAM && name < N_NAMES * 7 / 8) {
        t->data[0] = COLLECTION_ENTRY_TAG;
        memset(t->data + text.size, 'x', 11);
        text.size += name % 61 == 0 ? 11 : name % 7 == 0 ? 10 : 0;
    }
    return text;
}

static bool is_owned(unsigned name)
{
    return name % (name < N_NAMES * 7 / 8 ? 50 : 2) == 0;
}

/* Begins with a number of 8 bytes. A few are large, or at the limit of a run.
 */
static struct bytes value_of(uint8_t type, unsigned value, struct text *t)
{
    size_t size = type == STORE_SET                ? 0
                  : type == STORE_ZSET             ? 8
                  : value % 499 == 0               ? sizeof t->data
                  : value > 200 && value % 41 == 0 ? RUN_VALUE_MAX + value % 2
                                                   : 8 + value % 20;

    memset(t->data, (int)(value & 255), size);
    place_put_number(t->data, value % 50);
    return (struct bytes){t->data, size};
}

static struct store *new_store(void)
{
    struct store *s = NULL;

    assert_int_equal(store_new(&s), 0);
    return s;
}

static void open_key(struct collection *c, struct store *s, unsigned db,
                     unsigned key, uint8_t type)
{
    const struct store_item *item = store_get(s, db, key_of(key));

    collection_open(c, s, db, key_of(key), type,
                    item != NULL && store_item_kind(item) == type ? item
                                                                  : NULL);
}

/* ---- the model ---- */

static void insert_entry(struct model_key *m, unsigned at, struct entry e)
{
    memmove(m->entries + at + 1, m->entries + at, (m->n++ - at) * sizeof e);
    m->entries[at] = e;
}

static void remove_entries(struct model_key *m, unsigned at, unsigned n)
{
    m->n -= n;
    memmove(m->entries + at, m->entries + at + n,
            (m->n - at) * sizeof *m->entries);
}

static bool find_entry(const struct model_key *m, unsigned name, unsigned *at)
{
    for (*at = 0; *at < m->n && m->entries[*at].name < name; (*at)++) {
    }
    return *at < m->n && m->entries[*at].name == name;
}

static unsigned name_in(struct bytes name)
{
    unsigned n = 0;

    assert_true(name.size >= 5);
    for (unsigned i = 1; i < 5; i++) {
        n = n * 10 + name.data[i] - '0';
    }
    return n;
}

/* ---- comparing ---- */

static void assert_element(const struct model_key *m, unsigned rank,
                           const struct element *e)
{
    static struct text t;
    unsigned at = rank;

    if (m->type != STORE_LIST) {
        assert_true(find_entry(m, name_in(e->name), &at));
        assert_true(m->type != STORE_STREAM || at == rank);
    }
    assert_int_equal(
        bytes_compare(e->value, value_of(m->type, m->entries[at].value, &t)),
        0);
}

static bool count_visit(void *ctx, const struct element *e)
{
    ((uint8_t *)ctx)[name_in(e->name)]++;
    return true;
}

static void assert_scan(const struct collection *c, const struct model_key *m)
{
    uint8_t seen[N_NAMES] = {0};
    uint64_t cursor = 0;

    do {
        cursor = collection_scan(c, CURSORS_31_BIT, cursor, 1 + draw(60),
                                 count_visit, seen);
    } while (cursor != 0);
    for (unsigned i = 0; i < m->n; i++) {
        assert_int_equal(seen[m->entries[i].name], 1);
    }
}

static void assert_owned(const struct collection *c, const struct model_key *m)
{
    struct collection_iter it;
    struct element e;
    unsigned n = 0, n_owned = 0;

    for (unsigned i = 0; i < m->n; i++) {
        n_owned += is_owned(m->entries[i].name);
    }
    collection_seek_owned(&it, c, 0);
    while (collection_next(&it, &e)) {
        assert_int_equal(collection_rank_of_number(c, e.value.data, e.name),
                         n++);
    }
    assert_int_equal(n, n_owned);
    for (uint64_t owner = 0; owner <= 50; owner++) {
        n = 0;
        for (unsigned i = 0; i < m->n; i++) {
            n += is_owned(m->entries[i].name) &&
                 m->entries[i].value % 50 == owner;
        }
        assert_int_equal(collection_count_owned(c, owner), n);
    }
}

static void assert_key(struct store *s, unsigned db, unsigned key,
                       const struct model_key *m)
{
    const struct store_item *item = store_get(s, db, key_of(key));
    struct collection_iter it, back;
    struct element e, before = {{NULL, 0}, {NULL, 0}};
    struct collection c;

    assert_int_equal(item != NULL ? store_item_kind(item) : 0, m->type);
    if (m->type == STORE_STRING) {
        return;
    }
    open_key(&c, s, db, key, m->type);
    assert_int_equal(c.count, m->n);
    collection_seek(&it, &c, 0, false);
    for (unsigned rank = 0; rank < m->n; rank++) {
        assert_true(collection_next(&it, &e));
        assert_element(m, rank, &e);
        if (m->type == STORE_ZSET) {
            assert_true(bytes_compare(before.value, e.value) <= 0);
            assert_int_equal(
                collection_rank_of_number(&c, e.value.data, e.name), rank);
        }
        if (m->type == STORE_STREAM) {
            struct bytes value;
            assert_int_equal(collection_rank_of_name(&c, e.name), rank);
            assert_true(collection_get(&c, e.name, &value));
            assert_ptr_equal(value.data, e.value.data);
        }
        if (rank > 0 && draw(8) == 0) {
            struct element other;
            collection_seek(&back, &c, rank, true);
            assert_true(collection_next(&back, &other));
            assert_ptr_equal(other.value.data, e.value.data);
            assert_true(collection_next(&back, &other));
            assert_ptr_equal(other.value.data, before.value.data);
        }
        before = e;
    }
    assert_false(collection_next(&it, &e));
    if (m->type == STORE_STREAM) {
        assert_owned(&c, m);
    } else if (m->type != STORE_LIST) {
        assert_scan(&c, m);
    }
}

static void assert_state(struct store *s, const struct model *m)
{
    store_check(s);
    for (unsigned db = 0; db < N_DBS; db++) {
        for (unsigned key = 0; key < N_KEYS; key++) {
            assert_key(s, db, key, &m->keys[db][key]);
        }
    }
}

/* ---- changing ---- */

static void put_one(struct collection *c, struct model_key *m)
{
    static struct text name, text;
    struct entry e = {draw(N_NAMES), 1 + draw(5000)};
    struct bytes value = value_of(m->type, e.value, &text);
    unsigned at = draw(3) == 0 ? draw(m->n + 1) : draw(2) * m->n;
    bool found;

    if (m->type == STORE_LIST && at < m->n && draw(4) == 0) {
        collection_replace(c, at, value);
        m->entries[at] = e;
    } else if (m->type == STORE_LIST && m->n < N_LIST_MAX) {
        collection_insert(c, at, value);
        insert_entry(m, at, e);
    } else if (m->type != STORE_LIST) {
        found = find_entry(m, e.name, &at);
        assert_int_equal(
            (m->type == STORE_STREAM && is_owned(e.name)
                 ? collection_put_owned
                 : collection_put)(c, name_for(m->type, e.name, &name), value),
            !found);
        remove_entries(m, at, found);
        insert_entry(m, at, e);
    }
}

static void remove_some(struct collection *c, struct model_key *m)
{
    static struct text text;
    unsigned rank = draw(m->n + 1), name = draw(N_NAMES), at;
    unsigned n = draw(1 + (m->n - rank) / (1 + draw(8)));

    if (draw(40) == 0) {
        rank = 0;
        n = m->n;
    } else if (m->type != STORE_LIST && draw(2) == 0) {
        bool found = find_entry(m, name, &at);
        assert_int_equal(
            collection_get(c, name_for(m->type, name, &text), NULL), found);
        assert_int_equal(collection_remove(c, name_for(m->type, name, &text)),
                         found);
        remove_entries(m, at, found);
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        at = rank;
        if (m->type != STORE_LIST && m->type != STORE_STREAM) {
            assert_true(
                find_entry(m, name_in(collection_at(c, rank + i).name), &at));
        }
        remove_entries(m, at, 1);
    }
    collection_remove_range(c, rank, n);
}

static void change_elements(struct store *s, unsigned db, unsigned key,
                            struct model_key *m)
{
    bool replaces = m->type == STORE_STRING || draw(30) == 0;
    static struct model_key before;
    struct collection c;

    before = *m;
    if (replaces) {
        m->type = (uint8_t)(STORE_HASH + draw(5));
        m->n = 0;
        collection_create(&c, s, db, key_of(key), m->type);
    } else {
        open_key(&c, s, db, key, m->type);
    }
    for (unsigned n = draw(6) == 0 ? draw(250) : 1 + draw(3); n > 0; n--) {
        if (draw(n > 3 ? 100 : 4) == 0) {
            remove_some(&c, m);
        } else {
            put_one(&c, m);
        }
        assert_int_equal(c.count, m->n);
    }
    if (replaces && draw(5) == 0) {
        collection_discard(&c);
        *m = before;
        return;
    }
    assert_int_equal(collection_save(&c), 0);
    m->type = m->n > 0 || m->type == STORE_STREAM ? m->type : STORE_STRING;
}

/* Replace a list by a copy of a part of it, as LTRIM does. */
static void keep_part(struct store *s, unsigned db, unsigned key,
                      struct model_key *m)
{
    unsigned rank = draw(1 + m->n / 4), n = m->n - rank - draw(1 + m->n / 4);
    struct collection from, copy;

    open_key(&from, s, db, key, STORE_LIST);
    collection_create(&copy, s, db, key_of(key), STORE_LIST);
    collection_append(&copy, &from, rank, n);
    assert_int_equal(collection_save(&copy), 0);
    remove_entries(m, rank + n, m->n - rank - n);
    remove_entries(m, 0, rank);
}

static void change(struct store *s, struct model *model)
{
    unsigned db = draw(N_DBS), key = draw(N_KEYS), what = draw(40);
    unsigned to_db = draw(N_DBS), to = (key + 1 + draw(N_KEYS - 1)) % N_KEYS;
    struct model_key *m = &model->keys[db][key];
    const struct store_item *item = store_get(s, db, key_of(key));
    struct collection from, copy;

    if (what > 8 || m->type == STORE_STRING) {
        change_elements(s, db, key, m);
    } else if (what > 6 && m->type == STORE_LIST) {
        keep_part(s, db, key, m);
    } else if (what > 4 && store_item_is_movable(item)) {
        assert_int_equal(store_move(s, db, (db + 1) % N_DBS, key_of(key)), 0);
        model->keys[(db + 1) % N_DBS][key] = *m;
        m->type = STORE_STRING;
    } else if (what == 0) {
        assert_int_equal(store_delete(s, db, key_of(key)), 0);
        m->type = STORE_STRING;
    } else if (what == 1) {
        assert_int_equal(store_set(s, db, key_of(key), key_of(0), 0, 0), 0);
        m->type = STORE_STRING;
    } else if (what == 2) { /* EXPIRE */
        assert_int_equal(store_copy(s, db, key_of(key), item, draw(3)), 0);
    } else if (what == 3) {
        assert_int_equal(store_rename(s, db, key_of(key), key_of(to)), 0);
        model->keys[db][to] = *m;
        m->type = STORE_STRING;
    } else {
        open_key(&from, s, db, key, m->type);
        collection_create(&copy, s, to_db, key_of(to), m->type);
        collection_copy(&copy, &from);
        assert_int_equal(collection_save(&copy), 0);
        model->keys[to_db][to] = *m;
    }
}

/* Another database has so much data that a delta can clear or swap those of the
 * model. */
static bool has_ballast;

static void add_ballast(struct store *s)
{
    static uint8_t zeros[256 * 1024];

    assert_int_equal(store_set(s, N_DBS, key_of(0),
                               (struct bytes){zeros, sizeof zeros}, 0, 0),
                     0);
}

static void clear_or_swap(struct store *s, struct model *m)
{
    static struct model before;

    before = *m;
    if (!has_ballast && draw(8) == 0) {
        store_clear_all(s);
        memset(m, 0, sizeof *m);
    } else if (draw(2) == 0) {
        store_clear(s, 0);
        memset(m->keys[0], 0, sizeof m->keys[0]);
    } else {
        store_swap(s, 0, 1);
        memcpy(m->keys[0], before.keys[1], sizeof m->keys[0]);
        memcpy(m->keys[1], before.keys[0], sizeof m->keys[0]);
    }
}

static void try_changes(struct store *s, const struct model *m)
{
    struct checksum128 hash = store_hash(s);
    struct store_counts before, after;
    static struct model tried;

    tried = *m;
    store_get_counts(s, &before);
    store_trial_begin(s);
    for (unsigned n = draw(12); n > 0; n--) {
        (draw(50) == 0 ? clear_or_swap : change)(s, &tried);
    }
    assert_int_equal(store_trial_undo(s), 0);
    store_get_counts(s, &after);
    assert_true(checksum128_equal(store_hash(s), hash));
    assert_memory_equal(&before, &after, sizeof before);
}

/* ---- views ---- */

/* Apply some items of a view to stores. False: there are no more. */
static bool load_slice(struct store_view *v, struct store **to, unsigned n_to)
{
    struct store_item *items[200];
    unsigned map = 0;
    size_t n = 0;
    bool more = store_view_next(v, &map, items, 1 + draw(200), SIZE_MAX, &n);

    for (size_t i = 0; i < n; i++) {
        for (unsigned k = 0; k < n_to; k++) {
            assert_int_equal(store_load(to[k], map, store_item_key(items[i]),
                                        store_item_value(items[i]),
                                        store_item_type(items[i]),
                                        store_item_expire_ms(items[i]), false),
                             0);
        }
        store_item_unref(items[i]);
    }
    return more;
}

/* The source, and a twin that makes the same changes and can give its state to
 * a follower without disturbing the views of the source. */
struct world {
    struct store *store, *twin;
    struct model model, twin_model;
    struct store *followers[N_STATES]; /* in the range of the next delta */
    unsigned n_followers;
    bool has_movable;
};

static void step(struct world *w)
{
    uint64_t start = seed;

    for (unsigned i = 0; i < 2; i++) {
        seed = start;
        if (w->has_movable) {
            assert_int_equal(store_begin_movable(i == 0 ? w->store : w->twin),
                             0);
        }
        (draw(has_ballast ? 25 : 150) == 0 ? clear_or_swap : change)(
            i == 0 ? w->store : w->twin, i == 0 ? &w->model : &w->twin_model);
    }
    if (draw(8) == 0) {
        try_changes(w->store, &w->model);
    }
    if (draw(3) == 0) {
        (void)store_reclaim(w->store, draw(300));
    }
    assert_true(checksum128_equal(store_hash(w->store), store_hash(w->twin)));
}

static void add_follower(struct world *w)
{
    struct store *copy = new_store();
    struct store_view *v = NULL;

    (void)store_reclaim(w->twin, draw(2) * SIZE_MAX);
    assert_int_equal(store_view_open(w->twin, false, &v), 0);
    while (load_slice(v, &copy, 1)) {
    }
    store_view_close(v, true);
    w->followers[w->n_followers++] = copy;
}

static void keep_followers(struct world *w, unsigned n)
{
    while (w->n_followers > n) {
        store_free(w->followers[--w->n_followers]);
    }
}

/* Returns whether it was a delta. */
static bool take_snapshot(struct world *w)
{
    bool is_delta = store_knows_changes(w->store);
    struct checksum128 hash = store_hash(w->store);
    struct store_view *v = NULL;
    static struct model frozen;

    while (store_view_open(w->store, is_delta, &v) == ERR_BUSY) {
        (void)store_reclaim(w->store, 100);
    }
    if (draw(6) == 0) { /* it fails */
        step(w);
        (void)load_slice(v, NULL, 0);
        store_view_close(v, false);
        return false;
    }
    if (!is_delta) {
        keep_followers(w, 0);
        w->followers[w->n_followers++] = new_store();
    }
    frozen = w->model;
    while (load_slice(v, w->followers, w->n_followers)) {
        step(w);
    }
    store_view_close(v, true);
    for (unsigned i = 0; i < w->n_followers; i++) {
        assert_int_equal(store_check_hash(w->followers[i], hash), 0);
        assert_state(w->followers[i], &frozen);
    }
    keep_followers(w, 1);
    return is_delta;
}

/* New collections are movable from the round first_movable on. */
static void run_rounds(unsigned n_rounds, unsigned first_movable)
{
    static struct world w;
    unsigned n_deltas = 0;

    w = (struct world){.store = new_store(), .twin = new_store()};
    if (has_ballast) {
        add_ballast(w.store);
        add_ballast(w.twin);
    }
    for (unsigned round = 0; round < n_rounds; round++) {
        w.has_movable = round >= first_movable;
        for (unsigned n = draw(50); n > 0; n--) {
            step(&w);
            if (w.n_followers < N_STATES && draw(15) == 0) {
                add_follower(&w);
            }
        }
        assert_state(w.store, &w.model);
        n_deltas += take_snapshot(&w);
    }
    assert_true(n_deltas > n_rounds / 4);
    keep_followers(&w, 0);
    store_free(w.twin);
    store_free(w.store);
}

static uint64_t first_seed(void)
{
    return getenv("SEED") != NULL ? strtoull(getenv("SEED"), NULL, 10) : 1;
}

static void test_collection_random_changes_match_the_model(void **state)
{
    (void)state;
    seed = first_seed();
    run_rounds(100, UINT_MAX);
}

/* For some rounds, each store has both kinds of collections. */
static void test_collection_movable_ones_match_the_model(void **state)
{
    (void)state;
    seed = first_seed();
    for (unsigned i = 0; i < 3; i++) {
        run_rounds(40, 8);
    }
}

static void test_collection_small_databases_match_the_model(void **state)
{
    (void)state;
    seed = first_seed();
    has_ballast = true;
    run_rounds(40, UINT_MAX);
    run_rounds(40, 8);
    run_rounds(40, 0);
    has_ballast = false;
}

/* ---- single cases ---- */

static void fill_hash(struct store *s, unsigned key, unsigned n)
{
    static struct text t;
    struct collection c;

    open_key(&c, s, 0, key, STORE_HASH);
    for (unsigned i = 0; i < n; i++) {
        (void)collection_put(&c, name_of(i, &t), key_of(n % 2));
    }
    assert_int_equal(collection_save(&c), 0);
}

static unsigned count_changes(struct store *s)
{
    struct store_item *item;
    struct store_view *v = NULL;
    unsigned map, n_items = 0;
    size_t n;
    bool more = true;

    assert_int_equal(store_view_open(s, true, &v), 0);
    while (more) {
        more = store_view_next(v, &map, &item, 1, 1, &n);
        if (n > 0) {
            store_item_unref(item);
            n_items++;
        }
    }
    store_view_close(v, true);
    return n_items;
}

static void test_collection_delta_has_only_what_changed(void **state)
{
    struct store *s = new_store();
    uint64_t empty;

    (void)state;
    fill_hash(s, 1, 1);
    empty = store_memory(s);
    fill_hash(s, 0, 9000);
    store_set_saved(s);
    fill_hash(s, 0, 3);
    assert_int_equal(count_changes(s), 1 + 3); /* with the head */
    assert_int_equal(store_rename(s, 0, key_of(0), key_of(2)), 0);
    assert_int_equal(count_changes(s), 2);
    fill_hash(s, 2, 9001);
    assert_int_equal(store_delete(s, 0, key_of(2)), 0);
    assert_true(store_memory(s) > 9000 * 32); /* deleting freed nothing */
    assert_int_equal(count_changes(s), 2);    /* the key and the id */
    assert_true(store_reclaim(s, 1000));
    assert_false(store_reclaim(s, SIZE_MAX));
    assert_int_equal(store_memory(s), empty);
    store_free(s);
}

static struct store *new_movable_store(void)
{
    struct store *s = new_store();

    assert_int_equal(store_begin_movable(s), 0);
    return s;
}

static void test_collection_move_changes_only_the_heads(void **state)
{
    struct store *s = new_store();

    (void)state;
    fill_hash(s, 1, 200);
    assert_int_equal(store_begin_movable(s), 0);
    fill_hash(s, 0, 9000);
    assert_false(store_item_is_movable(store_get(s, 0, key_of(1))));
    store_set_saved(s);
    assert_int_equal(store_move(s, 0, 5, key_of(0)), 0);
    assert_int_equal(count_changes(s), 2);
    store_check(s);
    store_free(s);
}

static void test_collection_clear_changes_only_keys_and_ids(void **state)
{
    struct store *s = new_store();

    (void)state;
    add_ballast(s);
    fill_hash(s, 0, 9000);
    assert_int_equal(store_begin_movable(s), 0);
    fill_hash(s, 1, 9000);
    store_set_saved(s);
    store_clear(s, 0);
    assert_int_equal(count_changes(s), 2 * 2);
    store_free(s);
}

static void test_collection_swap_changes_only_movable_heads(void **state)
{
    struct store *s = new_store();

    (void)state;
    add_ballast(s);
    fill_hash(s, 1, 200);
    store_set_saved(s);
    store_swap(s, 0, 1);
    assert_false(store_knows_changes(s));
    assert_int_equal(store_begin_movable(s), 0);
    fill_hash(s, 0, 9000);
    store_set_saved(s);
    store_swap(s, 0, 5);
    assert_int_equal(count_changes(s), 2);
    store_free(s);
}

static void test_collection_clear_frees_only_its_database(void **state)
{
    struct store *s = new_movable_store();
    uint64_t empty = store_memory(s);
    struct store_counts counts;

    (void)state;
    fill_hash(s, 0, 300);
    fill_hash(s, 1, 500);
    assert_int_equal(store_move(s, 0, 5, key_of(1)), 0);
    for (unsigned i = 0; i < 2; i++) {
        store_clear(s, 5 * i);
        assert_false(store_reclaim(s, SIZE_MAX));
        store_check(s);
        store_get_counts(s, &counts);
        assert_int_equal(counts.n_elements, i == 0 ? 500 : 0);
    }
    assert_int_equal(store_memory(s), empty);
    store_free(s);
}

/* The id is not hashed with a movable element, but the check must notice it. */
static void test_collection_element_of_other_id_fails_the_check(void **state)
{
    struct store *s = new_movable_store();
    struct store_item *item;
    uint8_t key[64];
    struct bytes moved = {key, 0};

    (void)state;
    fill_hash(s, 0, 200);
    item = store_item_ref(store_at(s, STORE_MOVABLE, 7));
    moved.size = store_item_key(item).size;
    memcpy(key, store_item_key(item).data, moved.size);
    place_put_number(key, place_get_number(key) + 1);
    assert_int_equal(store_check_hash(s, store_hash(s)), 0);
    assert_int_equal(store_load(s, STORE_MOVABLE, moved, store_item_value(item),
                                STORE_ELEMENT, 0, true),
                     0);
    assert_int_equal(store_load(s, STORE_MOVABLE, store_item_key(item),
                                key_of(0), STORE_DELETED, 0, false),
                     0);
    assert_int_equal(store_check_hash(s, store_hash(s)), ERR_CORRUPT);
    store_item_unref(item);
    store_free(s);
}

static void test_collection_missing_element_fails_the_check(void **state)
{
    struct store *s = new_store();
    const struct store_item *item;

    (void)state;
    fill_hash(s, 0, 200);
    item = store_at(s, STORE_ELEMENTS, 7);
    assert_int_equal(store_check_hash(s, store_hash(s)), 0);
    assert_int_equal(store_load(s, STORE_ELEMENTS, store_item_key(item),
                                key_of(0), STORE_DELETED, 0, false),
                     0);
    assert_int_equal(store_check_hash(s, store_hash(s)), ERR_CORRUPT);
    store_free(s);
}

/* Each insertion halves the gap that the last one has left. */
static void test_collection_insertions_at_one_spot_keep_order(void **state)
{
    enum { N = 10000 };
    struct store *s = new_store();
    struct collection_iter it;
    struct collection c;
    struct element e;
    uint8_t number[8];

    (void)state;
    open_key(&c, s, 0, 0, STORE_LIST);
    for (uint64_t i = 0; i < N; i++) {
        place_put_number(number, i % 2 == 0 ? i / 2 : N - 1 - i / 2);
        collection_insert(&c, (i + 1) / 2, (struct bytes){number, 8});
    }
    assert_true(collection_element_max(&c) > PLACE_SIZE_MAX);
    assert_true(collection_element_max(&c) <= PLACE_SIZE_MAX + 16);
    collection_seek(&it, &c, 0, false);
    for (uint64_t i = 0; i < N; i++) {
        assert_true(collection_next(&it, &e));
        assert_int_equal(place_get_number(e.value.data), i);
    }
    assert_int_equal(collection_save(&c), 0);
    store_check(s);
    store_free(s);
}

/* Fill a store with each type in both forms, and free it. */
static uint64_t hash_of_all_forms(struct store *s)
{
    static const uint8_t mark[HEAD_STATE_SIZE] = {1, 2, 3};
    static struct text name, value;
    struct collection c;
    uint64_t hash;

    for (unsigned i = 0; i < 10; i++) {
        uint8_t type = (uint8_t)(STORE_HASH + i % 5);
        open_key(&c, s, i / 5, i % 5, type);
        for (unsigned k = 0; k < PACKED_COUNT_MAX + i / 5; k++) {
            if (type == STORE_LIST) {
                collection_insert(&c, k * 7 % (k + 1),
                                  value_of(type, k + 1, &value));
            } else {
                (void)collection_put(&c, name_of(k, &name),
                                     value_of(type, k + 1, &value));
            }
        }
        if (type == STORE_STREAM) {
            collection_set_state(&c, mark);
        }
        assert_int_equal(collection_save(&c), 0);
    }
    hash = store_hash(s).low;
    store_free(s);
    return hash;
}

/* The state hash is in snapshots, so these formats never change. */
static void test_collection_state_hash_never_changes(void **state)
{
    (void)state;
    assert_int_equal(hash_of_all_forms(new_store()), 0x79776b05c2a5c469);
    assert_int_equal(hash_of_all_forms(new_movable_store()),
                     0x97c682bf7464bf40);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_collection_random_changes_match_the_model),
        cmocka_unit_test(test_collection_movable_ones_match_the_model),
        cmocka_unit_test(test_collection_move_changes_only_the_heads),
        cmocka_unit_test(test_collection_small_databases_match_the_model),
        cmocka_unit_test(test_collection_clear_changes_only_keys_and_ids),
        cmocka_unit_test(test_collection_swap_changes_only_movable_heads),
        cmocka_unit_test(test_collection_clear_frees_only_its_database),
        cmocka_unit_test(test_collection_element_of_other_id_fails_the_check),
        cmocka_unit_test(test_collection_delta_has_only_what_changed),
        cmocka_unit_test(test_collection_missing_element_fails_the_check),
        cmocka_unit_test(test_collection_insertions_at_one_spot_keep_order),
        cmocka_unit_test(test_collection_state_hash_never_changes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
