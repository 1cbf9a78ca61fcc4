/* Finds and changes elements in a tree that has runs. */
#include "node/store/runs.h"

#include <assert.h>

#include "node/store/elements.h"
#include "node/store/place.h"
#include "util/err.h"

static const struct bytes none = {NULL, 0};

/* The tree that a function of this file changes. */
struct target {
    struct store *store;
    struct tree *tree;
    /* The map whose elements the tree holds; NULL if it holds deleted keys. */
    struct store_db *map;
};

/* ---- searching ---- */

static bool has_id_of(const struct store_item *item, struct bytes key)
{
    return memcmp(store_item_key(item).data, key.data, RUN_ID_SIZE) == 0;
}

/* The two items around a key: `before` is the last item whose own key is less
 * or equal, and `after` is the next item. */
struct around {
    struct runs_spot before, after;
    /* The item whose range of keys contains the key, or NULL. */
    struct runs_spot *owner;
    bool found; /* that item has an element with exactly this key */
};

static void look_around(const struct tree *t, struct bytes key,
                        struct around *a)
{
    struct runs_spot *before = &a->before, *after = &a->after;

    tree_seek(&before->it, t, &key, false);
    tree_iter_copy(&after->it, &before->it);
    before->item = tree_previous(&before->it);
    after->item = tree_here(&after->it);
    before->at = after->at = 0;
    a->owner = NULL;
    a->found = false;
    if (before->item != NULL) {
        bool is_key = bytes_compare(store_item_key(before->item), key) == 0;

        if (item_is_run(before->item)) {
            before->at = run_find(before->item, key, &a->found);
        } else {
            a->found = is_key;
            before->at = !is_key;
        }
        if (is_key || before->at < item_weight(before->item)) {
            a->owner = before;
            return;
        }
    }
    if (after->item != NULL && item_is_run(after->item)) {
        after->at = run_find(after->item, key, &a->found);
        a->owner = after->at > 0 || a->found ? after : NULL;
    }
}

bool runs_find(const struct tree *t, struct bytes key, struct runs_spot *out)
{
    struct around a;

    look_around(t, key, &a);
    if (a.found) {
        tree_iter_copy(&out->it, &a.owner->it);
        out->item = a.owner->item;
        out->at = a.owner->at;
    }
    return a.found;
}

uint64_t runs_rank(const struct tree *t, struct bytes key)
{
    const struct runs_spot *spot;
    struct around a;

    look_around(t, key, &a);
    spot = a.owner != NULL ? a.owner : &a.before;
    return spot->item != NULL ? tree_iter_rank(&spot->it) + spot->at : 0;
}

/* ---- changing items ---- */

/* Call before a run is changed or removed. If a trial or an open view still
 * needs the current contents of the run, give it a reference to the run. */
static int preserve(const struct target *t, struct store_item *run)
{
    struct store *s = t->store;

    if (t->map == NULL) {
        return 0;
    }
    return s->in_trial ? trial_save(s, t->map, store_item_key(run), run)
                       : store_view_keep(s, t->map, run);
}

/* Replace the run at `spot` by a copy that has `extra` free bytes. */
static int renew(const struct target *t, struct runs_spot *spot, size_t extra)
{
    struct store_item *clone = run_clone(spot->item, extra);

    if (clone == NULL) {
        return ERR_NOMEM;
    }
    store_item_unref(tree_swap(t->tree, tree_slot(&spot->it), clone));
    spot->item = clone;
    return 0;
}

/* Prepare the run at `spot` for a change in place. The run is first replaced by
 * a copy if it has another reference, or fewer than `extra` free bytes. */
static int prepare(const struct target *t, struct runs_spot *spot, size_t extra)
{
    int rc = preserve(t, spot->item);

    if (rc == 0 && (store_item_shared(spot->item) ||
                    (extra > 0 && run_needs_clone(spot->item, extra)))) {
        rc = renew(t, spot, extra);
    }
    if (rc == 0) {
        /* Record the change for the current epoch. */
        run_touch(spot->item, t->store->epoch, t->store->saved_epoch);
    }
    return rc;
}

/* Insert a new run into the tree, without updating the counts of the store.
 * Takes ownership of the run. If run is NULL, its allocation has failed, and
 * the result is ERR_NOMEM. */
static int attach(const struct target *t, struct store_item *run)
{
    struct store *s = t->store;
    int rc = 0;

    if (run == NULL) {
        return ERR_NOMEM;
    }
    run_touch(run, s->epoch, s->saved_epoch);
    if (t->map != NULL) {
        store_use(s, t->map);
        rc = s->in_trial ? trial_save(s, t->map, store_item_key(run), NULL) : 0;
    }
    rc = rc == 0 ? tree_insert(t->tree, run) : rc;
    if (rc != 0) {
        store_item_unref(run);
    }
    return rc;
}

/* Split a run into two: the elements before the position `spot`, and the
 * rest. */
static int split(const struct target *t, const struct runs_spot *spot)
{
    struct store_item *run = spot->item;
    unsigned n_after = run_of(run)->count - spot->at;
    int rc = preserve(t, run);

    if (rc != 0) {
        return rc;
    }
    (void)tree_remove(t->tree, store_item_key(run));
    lookup_invalidate(t->store);
    if (spot->at > 0) {
        rc = attach(t, run_slice(run, 0, spot->at, t->map != NULL));
    }
    if (rc == 0 && n_after > 0) {
        rc = attach(t, run_slice(run, spot->at, n_after, t->map != NULL));
    }
    store_item_unref(run);
    return rc;
}

/* ---- adding an element ---- */

/* Whether the key has the form used by hashes and sets: the hash of a name,
 * then the name. Such elements get no run, because they change in random order
 * and callers keep pointers to their names. */
static bool has_hashed_name(struct bytes key)
{
    struct bytes name = bytes_after(key, ELEMENTS_ID_SIZE + ELEMENTS_HASH_SIZE);
    uint32_t hash = htobe32((uint32_t)checksum(name.data, name.size, 0));

    return key.size >= ELEMENTS_ID_SIZE + sizeof hash &&
           memcmp(key.data + ELEMENTS_ID_SIZE, &hash, sizeof hash) == 0;
}

/* Whether an item is a run to which an element with this key may be added. A
 * run holds only entries of one stream, or only elements of one list. */
static bool may_join(const struct store_item *item, struct bytes key)
{
    return item != NULL && item_is_run(item) && has_id_of(item, key) &&
           (store_item_key(item).data[RUN_ID_SIZE] == COLLECTION_ENTRY_TAG) ==
               (key.data[RUN_ID_SIZE] == COLLECTION_ENTRY_TAG);
}

/* Whether a key between two runs is closer to the second run. Keys that arrive
 * in descending order must join the second run, or the first run would be split
 * again and again. */
static bool is_closer_to_after(const struct around *a, struct bytes key)
{
    struct run_key low_space, high_space;
    struct bytes low = run_key(a->before.item, a->before.at - 1, &low_space);
    struct bytes high = run_key(a->after.item, 0, &high_space);
    const struct bytes keys[3] = {low, key, high};
    uint64_t numbers[3] = {0, 0, 0};
    size_t skip = RUN_ID_SIZE;

    while (skip < low.size && skip < high.size &&
           low.data[skip] == high.data[skip]) {
        skip++;
    }
    for (unsigned k = 0; k < 3; k++) {
        for (size_t i = skip; i < skip + sizeof numbers[k]; i++) {
            numbers[k] =
                numbers[k] << 8U | (i < keys[k].size ? keys[k].data[i] : 0);
        }
    }
    return numbers[2] - numbers[1] < numbers[1] - numbers[0];
}

/* Choose the neighboring run to which a new element is added. Returns the
 * position in that run, or NULL if no run can take the element. Sets *extra to
 * the bytes that the element needs there. */
static struct runs_spot *choose_run(struct around *a, struct bytes key,
                                    size_t value_size, size_t *extra)
{
    struct runs_spot *spot = a->owner;

    if (spot == NULL) {
        spot =
            may_join(a->after.item, key) && (!may_join(a->before.item, key) ||
                                             is_closer_to_after(a, key))
                ? &a->after
                : &a->before;
    }
    if (!may_join(spot->item, key)) {
        return NULL;
    }
    *extra = run_bytes_for(spot->item, key, value_size);
    return run_may_grow(spot->item, *extra) ? spot : NULL;
}

/* Add a new element to a run if possible, and set *hash and *is_added.
 * Otherwise the caller must add the element as an item of its own; if the key
 * lies inside a run, that run has been split for it. is_short: the element is
 * small enough for a run. */
static int add(const struct target *t, struct around *a, struct bytes key,
               struct bytes value, bool is_short, struct checksum128 *hash,
               bool *is_added)
{
    size_t extra = 0;
    struct runs_spot *spot =
        is_short ? choose_run(a, key, value.size, &extra) : NULL;
    struct store_item *run;
    int rc;

    *is_added = false;
    if (spot == NULL && a->owner != NULL) {
        rc = split(t, a->owner);
        if (rc != 0) {
            return rc;
        }
        look_around(t->tree, key, a);
        spot = is_short ? choose_run(a, key, value.size, &extra) : NULL;
    }
    if (spot != NULL) {
        rc = prepare(t, spot, extra);
        if (rc == 0) {
            *hash =
                run_insert(spot->item, spot->at, key, value, t->map != NULL);
            tree_recount(t->tree, &spot->it, 1);
            *is_added = true;
        }
        return rc;
    }
    if (!is_short || has_hashed_name(key)) {
        return 0;
    }
    run = run_new(key, value.size, t->store->epoch);
    if (run != NULL) {
        *hash = run_insert(run, 0, key, value, t->map != NULL);
    }
    rc = attach(t, run);
    *is_added = rc == 0;
    return rc;
}

/* ---- the elements of a map ---- */

/* Remove elements as runs_remove does, but do not record their keys as deleted
 * or count them as changes. */
static int erase(const struct target *t, struct runs_spot *spot, unsigned n)
{
    struct store *s = t->store;
    bool is_all = n == run_of(spot->item)->count;
    int rc = is_all ? preserve(t, spot->item) : prepare(t, spot, 0);
    struct checksum128 sum;
    uint64_t n_bytes;

    if (rc != 0) {
        return rc;
    }
    if (is_all) {
        (void)tree_remove(t->tree, store_item_key(spot->item));
        lookup_invalidate(s);
        store_uncount(s, t->map, spot->item);
        store_item_unref(spot->item);
        return 0;
    }
    sum = run_of(spot->item)->sum;
    n_bytes = run_of(spot->item)->data_bytes;
    run_erase(spot->item, spot->at, n);
    tree_recount(t->tree, &spot->it, -(int)n);
    hash_subtract(&t->map->hash, sum);
    hash_add(&t->map->hash, run_of(spot->item)->sum);
    n_bytes -= run_of(spot->item)->data_bytes;
    t->map->data_bytes -= n_bytes;
    s->counts.data_bytes -= n_bytes;
    s->counts.n_elements -= n;
    if (run_needs_clone(spot->item, 0)) {
        (void)renew(t, spot, 0); /* on failure, keep the larger run */
    }
    return 0;
}

int runs_remove(struct store *s, struct store_db *map, struct runs_spot *spot,
                unsigned n)
{
    struct target t = {s, &map->tree, map};

    deleted_add_run(s, map, spot->item, spot->at, n);
    s->counts.n_replaced += n;
    s->counts.n_changes += n;
    return erase(&t, spot, n);
}

int runs_remove_whole(struct store *s, struct store_db *map,
                      const struct runs_spot *spot, uint64_t n_max)
{
    struct store_item *const *slots = tree_slot(&spot->it);
    unsigned n_slots = tree_prefetch_slots(&spot->it, n_max), n = 0;
    struct target t = {s, &map->tree, map};
    struct store_item *runs[TREE_WIDTH];
    uint64_t n_elements = 0;

    for (; n < n_slots && item_is_run(slots[n]) &&
           n_elements + item_weight(slots[n]) <= n_max;
         n++) {
        runs[n] = slots[n];
        n_elements += item_weight(runs[n]);
        if (preserve(&t, runs[n]) != 0) {
            return ERR_NOMEM;
        }
    }
    deleted_add_runs(s, map, runs, n);
    tree_remove_at(t.tree, &spot->it, n);
    lookup_invalidate(s);
    for (unsigned i = 0; i < n; i++) {
        store_uncount(s, map, runs[i]);
        store_item_unref(runs[i]);
    }
    s->counts.n_replaced += n_elements;
    s->counts.n_changes += n_elements;
    return 0;
}

/* Replace a value by one of the same size. */
static int overwrite(const struct target *t, struct runs_spot *spot,
                     struct bytes value)
{
    int rc = prepare(t, spot, 0);

    if (rc == 0) {
        hash_subtract(&t->map->hash, run_of(spot->item)->sum);
        run_overwrite(spot->item, spot->at, value);
        hash_add(&t->map->hash, run_of(spot->item)->sum);
        tree_recount(t->tree, &spot->it, 0);
        t->store->counts.n_replaced++;
        t->store->counts.n_changes++;
    }
    return rc;
}

/* Count n elements that were added to a run; the largest has `largest` bytes.
 */
static void count_added(struct store *s, struct store_db *map, unsigned n,
                        struct checksum128 sum, uint64_t n_bytes,
                        uint64_t largest)
{
    hash_add(&map->hash, sum);
    map->data_bytes += n_bytes;
    s->counts.data_bytes += n_bytes;
    s->counts.n_elements += n;
    s->counts.n_changes += n;
    if (largest > s->largest.value_bytes) {
        s->largest.value_bytes = largest;
    }
}

int runs_set(struct store *s, struct store_db *map, struct bytes key,
             struct bytes value, uint8_t type, bool *is_set)
{
    bool is_short = type == STORE_ELEMENT && key.size <= RUN_KEY_MAX &&
                    value.size <= RUN_VALUE_MAX;
    struct target t = {s, &map->tree, map};
    uint64_t n_bytes = key.size + value.size;
    struct checksum128 hash;
    struct around a;
    bool replaces;
    int rc = 0;

    *is_set = false;
    look_around(t.tree, key, &a);
    replaces = a.found;
    if (replaces && !item_is_run(a.owner->item)) {
        return 0;
    }
    if (replaces && is_short &&
        run_value(a.owner->item, a.owner->at).size == value.size) {
        *is_set = true;
        return overwrite(&t, a.owner, value);
    }
    if (replaces) {
        rc = erase(&t, a.owner, 1);
        look_around(t.tree, key, &a);
    }
    rc = rc == 0 ? add(&t, &a, key, value, is_short, &hash, is_set) : rc;
    s->counts.n_replaced += replaces;
    if (*is_set) {
        count_added(s, map, 1, hash, n_bytes, n_bytes);
        s->counts.n_added += !replaces;
    }
    return rc;
}

int runs_push(struct store *s, struct store_db *map, struct runs_spot *spot,
              bool at_end, const struct bytes *values, size_t n_max,
              uint32_t *element_max)
{
    struct target t = {s, &map->tree, map};
    struct run_key space;
    struct bytes key = run_key(spot->item, spot->at, &space);
    uint8_t *place = space.data + RUN_ID_SIZE;
    uint64_t last = place_get_number(place), step = at_end ? 1 : UINT64_MAX;
    unsigned count = run_of(spot->item)->count, n = 0;
    size_t extra = 0, n_bytes = 0;
    struct checksum128 sum;
    uint32_t largest = 0;

    key.size = RUN_ID_SIZE + PLACE_NUMBER_SIZE;
    for (; n < n_max && count + n < RUN_COUNT_MAX &&
           values[n].size <= RUN_VALUE_MAX;
         n++) {
        size_t more;

        place_put_number(place, last + (n + 1) * step);
        more = extra + run_bytes_for(spot->item, key, values[n].size);
        if (!run_may_grow(spot->item, more)) {
            break;
        }
        extra = more;
    }
    if (n == 0 || prepare(&t, spot, extra) != 0) {
        return n == 0 ? 0 : ERR_NOMEM;
    }
    for (unsigned i = 0; i < n; i++) {
        place_put_number(place, last + (i + 1) * step);
        (void)run_insert(spot->item, at_end ? count + i : 0, key, values[i],
                         false);
        n_bytes += key.size + values[i].size;
    }
    tree_recount(t.tree, &spot->it, (int)n);
    sum = run_hash(spot->item, at_end ? count : 0, n, &largest);
    count_added(s, map, n, sum, n_bytes, largest);
    s->counts.n_added += n;
    *element_max = largest > *element_max ? largest : *element_max;
    return 0;
}

/* ---- deleted keys ---- */

int runs_add_key(struct store *s, struct tree *t, struct bytes key)
{
    struct target target = {s, t, NULL};
    struct store_item *item;
    struct checksum128 hash;
    struct around a;
    bool is_added;
    int rc;

    look_around(t, key, &a);
    if (a.found) {
        return 0;
    }
    rc = add(&target, &a, key, none, key.size <= RUN_KEY_MAX, &hash, &is_added);
    if (rc != 0 || is_added) {
        return rc;
    }
    item = store_item_new(key, none, STORE_DELETED, 0, s->epoch);
    rc = item != NULL ? tree_insert(t, item) : ERR_NOMEM;
    if (rc != 0 && item != NULL) {
        store_item_unref(item);
    }
    return rc;
}

/* The lowest key that an item covers, or with is_last the highest. For a run,
 * this considers its elements and its own key. */
static struct bytes span_end(const struct store_item *item, bool is_last,
                             struct run_key *space)
{
    struct bytes anchor = store_item_key(item), key;

    if (!item_is_run(item)) {
        return anchor;
    }
    key = run_key(item, is_last ? run_of(item)->count - 1U : 0, space);
    return (bytes_compare(key, anchor) > 0) == is_last ? key : anchor;
}

static bool ends_before(const struct store_item *a, const struct store_item *b)
{
    struct run_key a_space, b_space;

    return a == NULL || b == NULL ||
           bytes_compare(span_end(a, true, &a_space),
                         span_end(b, false, &b_space)) < 0;
}

/* Whether the tree t has no item in the range of keys from the start of the run
 * `first` to the end of the run `last`. */
static bool is_free(const struct tree *t, const struct store_item *first,
                    const struct store_item *last)
{
    struct around a;

    look_around(t, store_item_key(first), &a);
    return ends_before(a.before.item, first) && ends_before(last, a.after.item);
}

/* Insert a run with a new reference, unless the tree has an item within the
 * run's range of keys. Returns whether the run was inserted. */
static bool try_run(struct tree *t, struct store_item *run)
{
    if (!is_free(t, run, run) || tree_insert(t, run) != 0) {
        return false;
    }
    (void)store_item_ref(run);
    return true;
}

/* Whether to keep a removed run itself as the record of its deleted keys,
 * instead of copying the keys. That also keeps its values in memory, so it pays
 * only if they are short. */
static bool is_worth_keeping(const struct store_item *run)
{
    return store_item_bytes(run) <=
           (size_t)run_of(run)->count * DELETED_KEY_BYTES;
}

int runs_add_keys(struct store *s, struct tree *t, struct store_item *run,
                  unsigned i, unsigned n)
{
    enum { SLICE_MIN = 8 };
    bool is_added =
        n == run_of(run)->count && is_worth_keeping(run) && try_run(t, run);
    struct run_key space;
    int rc = 0;

    if (!is_added && n >= SLICE_MIN) {
        struct store_item *slice = run_slice(run, i, n, false);

        if (slice == NULL) {
            return ERR_NOMEM;
        }
        is_added = try_run(t, slice);
        store_item_unref(slice);
    }
    for (unsigned k = i; !is_added && rc == 0 && k < i + n; k++) {
        rc = runs_add_key(s, t, run_key(run, k, &space));
    }
    return rc;
}

/* Return a run with the same keys, which the caller releases: the run itself,
 * or a copy without values. Returns NULL if there is no memory. */
static struct store_item *keys_of(struct store_item *run)
{
    return is_worth_keeping(run) ? store_item_ref(run) : run_keys(run);
}

int runs_add_whole(struct store *s, struct tree *t,
                   struct store_item *const *runs, unsigned n)
{
    bool has_space = is_free(t, runs[0], runs[n - 1]);
    int rc = 0;

    for (unsigned i = 0; rc == 0 && i < n; i++) {
        struct store_item *keys;

        if (!has_space) {
            rc = runs_add_keys(s, t, runs[i], 0, run_of(runs[i])->count);
            continue;
        }
        keys = keys_of(runs[i]);
        rc = keys != NULL ? tree_insert(t, keys) : ERR_NOMEM;
        if (rc != 0 && keys != NULL) {
            store_item_unref(keys);
        }
    }
    return rc;
}

/* ---- invariants ---- */

void runs_check(const struct tree *t, bool is_hashed)
{
    const struct store_item *before = NULL, *item;
    struct tree_iter it;

    tree_seek(&it, t, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        if (item_is_run(item)) {
            run_check(item, is_hashed);
        }
        assert(ends_before(before, item));
        before = item;
    }
}
