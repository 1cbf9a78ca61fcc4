#include "tests/lib/store_check.h"

#include <assert.h>

#include "node/store/elements.h"
#include "node/store/node.h"
#include "node/store/place.h"
#include "node/store/runs.h"

/* ---- trees ---- */

struct tree_checked {
    uint64_t n_items;
    uint64_t n_bytes;
    unsigned leaf_depth; /* 0: unknown */
};

static void tree_check_key(struct bytes key, const struct bytes *low,
                           const struct bytes *high)
{
    assert(low == NULL || bytes_compare(*low, key) <= 0);
    assert(high == NULL || bytes_compare(key, *high) < 0);
}

static void tree_check_totals(const struct tree_node *n)
{
    struct tree_totals cached, actual;
    struct tree_node copy = *n;

    node_drop_totals(&copy);
    assert(n->n <= NODE_TOTALS_AT);
    assert(node_get_totals(n, &cached) && node_get_totals(&copy, &actual));
    assert(memcmp(&cached, &actual, sizeof cached) == 0);
}

static void tree_check_leaf(const struct tree_node *n, const struct bytes *low,
                            const struct bytes *high, unsigned depth,
                            struct tree_checked *sum)
{
    assert(n->n > 0);
    assert(sum->leaf_depth == 0 || sum->leaf_depth == depth);
    sum->leaf_depth = depth;
    if ((n->flags & NODE_HAS_TOTALS) != 0) {
        tree_check_totals(n);
    }
    for (unsigned i = 0; i < n->n; i++) {
        const struct store_item *item = n->keys[i];
        struct tree_key_space space;
        struct bytes key = node_key(n, i, &space);
        bool found;
        tree_check_key(key, low, high);
        assert(i == 0 || node_compare(n, i - 1, key) < 0);
        assert(node_lower(n, key, &found) == i && found);
        assert(item->epoch >= n->oldest && item->epoch <= n->newest);
        sum->n_bytes += node_item_bytes(n, item);
        sum->n_items += item_weight(item);
    }
}

static void tree_check_node(const struct tree_node *n, const struct bytes *low,
                            const struct bytes *high, unsigned depth,
                            struct tree_checked *sum)
{
    assert(n->n <= TREE_WIDTH && depth < TREE_DEPTH_MAX);
    for (unsigned i = n->n; i < TREE_WIDTH; i++) {
        assert(n->heads[i] == UINT32_MAX);
    }
    sum->n_bytes += node_bytes(n);
    if (n->leaf) {
        tree_check_leaf(n, low, high, depth, sum);
        return;
    }
    assert(n->n > 0 && n->keys[0] == NULL);
    for (unsigned i = 0; i < n->n; i++) {
        struct bytes left = {NULL, 0};
        struct bytes right = {NULL, 0};
        if (i > 0) {
            left = node_key(n, i, NULL);
            tree_check_key(left, low, high);
            sum->n_bytes += separator_bytes(n->keys[i]);
        }
        if (i + 1u < n->n) {
            right = node_key(n, i + 1, NULL);
            assert(i == 0 || bytes_compare(left, right) < 0);
        }
        assert(node_children_const(n)[i]->newest <= n->newest);
        assert(node_total(node_children_const(n)[i]) ==
               node_counts_const(n)[i]);
        tree_check_node(node_children_const(n)[i], i > 0 ? &left : low,
                        i + 1u < n->n ? &right : high, depth + 1, sum);
    }
}

static void tree_check(const struct tree *t)
{
    struct tree_checked sum = {0, 0, 0};

    if (t->root != NULL) {
        tree_check_node(t->root, NULL, NULL, 1, &sum);
    }
    assert(sum.n_items == t->n_items);
    assert(sum.n_bytes == t->n_bytes);
}

/* ---- collections ---- */

static uint64_t id_of(const struct store_item *item)
{
    return place_get_number(store_item_key(item).data);
}

/* Whether the index `order` must have an entry for such an element. */
static bool is_ordered(uint8_t type)
{
    return type == STORE_SCORED || type == STORE_OWNED || type == STORE_TIMED;
}

/* Whether that entry must be the element's own item (elements.h). */
static bool is_own_entry(struct bytes key, uint8_t type)
{
    return type == STORE_SCORED &&
           key.size <= ELEMENTS_ID_SIZE + ELEMENTS_HASH_SIZE + TREE_NAME_MAX;
}

/* Assert that a head matches its elements, and return the number of
 * elements. */
static uint64_t check_head(const struct store_db *map, const struct head *head)
{
    uint8_t id[ELEMENTS_ID_SIZE];
    struct bytes from = {id, sizeof id};
    struct head found = {0};
    const struct store_item *item;
    struct tree_iter it;
    uint64_t n_ordered = 0, first;

    place_put_number(id, head->id);
    assert(tree_find(&map->dropped, from, 0) == NULL);
    tree_seek(&it, &map->tree, &from, true);
    while ((item = tree_next(&it)) != NULL && id_of(item) == head->id) {
        uint64_t ms = store_item_expire_ms(item);

        if (ms != 0 && (found.first_ms == 0 || ms < found.first_ms)) {
            found.first_ms = ms;
        }
        found.last_ms = ms > found.last_ms ? ms : found.last_ms;
        found.count += item_weight(item);
        found.bytes += item_data_bytes(item);
        hash_add(&found.sum, item_hash_sum(item));
        assert(!is_own_entry(store_item_key(item), store_item_type(item)) ||
               elements_order_slot(map, item) != NULL);
        n_ordered += is_ordered(store_item_type(item));
    }
    assert(found.count == head->count && found.bytes == head->bytes);
    assert(checksum128_equal(found.sum, head->sum));
    assert(head->first_ms == found.first_ms);
    assert(head->last_ms == (n_ordered == found.count ? found.last_ms : 0));
    first = tree_rank(&map->order, from);
    place_put_number(id, head->id + 1);
    assert(tree_rank(&map->order, from) - first == n_ordered);
    return found.count;
}

/* The number of elements and the sum of hashes that one map must have,
 * according to the heads of its collections. */
struct expected {
    uint64_t count;
    struct checksum128 sum;
};

static void check_heads(const struct store *s, unsigned db,
                        struct expected maps[STORE_MAPS])
{
    const struct tree *index = &s->dbs[db].movable;
    const struct store_item *item;
    uint64_t n_movable = 0;
    struct tree_iter it;
    struct head head;

    tree_check(index);
    tree_seek(&it, &s->dbs[db].tree, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        if (head_decode(store_item_type(item), store_item_value(item), &head)) {
            unsigned map = head_map(db, head.id);

            maps[map].count += check_head(&s->dbs[map], &head);
            hash_add(&maps[map].sum, head.sum);
            n_movable += map == STORE_MOVABLE;
            assert(map != STORE_MOVABLE ||
                   bytes_compare(index_item_key(index_find(index, head.id)),
                                 store_item_key(item)) == 0);
        }
    }
    assert(n_movable == index->n_items);
}

static void check_map(const struct store_db *map, struct expected heads)
{
    const struct store_item *item;
    struct tree_iter it;

    tree_check(&map->order);
    tree_check(&map->dropped);
    assert(checksum128_equal(heads.sum, map->heads_sum));
    tree_seek(&it, &map->tree, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        if (elements_were_dropped(&map->dropped, item, UINT32_MAX)) {
            heads.count += item_weight(item);
        }
    }
    assert(heads.count == map->tree.n_items);
}

static void elements_check(const struct store *s)
{
    struct expected maps[STORE_MAPS] = {{0}};

    for (unsigned db = 0; db < STORE_DATABASES; db++) {
        check_heads(s, db, maps);
    }
    for (unsigned map = STORE_ELEMENTS; map < STORE_MAPS; map++) {
        check_map(&s->dbs[map], maps[map]);
    }
}

static void trimmed_check(const struct store *s)
{
    uint64_t n_elements = 0, n_bytes = 0;

    for (unsigned i = 0; i < STORE_MAPS; i++) {
        const struct tree_node *leaf = s->dbs[i].trimmed.first, *last = NULL;

        for (; leaf != NULL; last = leaf, leaf = leaf->next) {
            n_elements += node_total(leaf);
            n_bytes += node_bytes(leaf);
            for (unsigned k = 0; k < leaf->n; k++) {
                n_bytes += store_item_bytes(leaf->keys[k]);
            }
        }
        assert(last == s->dbs[i].trimmed.last);
    }
    assert(n_elements == s->n_trimmed && n_bytes == s->trimmed_bytes);
}

/* ---- databases ---- */

static uint64_t first_ms_of(const struct store_item *item)
{
    struct head head;

    (void)head_decode(store_item_type(item), store_item_value(item), &head);
    return head.first_ms;
}

static void expiry_index_check(const struct store_db *db)
{
    struct tree_iter it;
    const struct store_item *item;
    uint64_t n = 0, n_timed = 0;
    uint64_t sum = 0;

    tree_check(&db->expiry);
    tree_seek(&it, &db->tree, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        n += store_item_expire_ms(item) != 0;
        n_timed += first_ms_of(item) != 0;
    }
    assert(n == db->expiry.n_items);
    tree_seek(&it, &db->expiry, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        struct store_item **slot =
            tree_find(&db->tree, index_item_key(item), 0);
        assert(slot != NULL);
        assert(store_item_expire_ms(*slot) == index_item_number(item));
        sum += index_item_number(item);
    }
    assert(sum == db->expiry_sum);
    tree_check(&db->timed);
    assert(n_timed == db->timed.n_items);
    tree_seek(&it, &db->timed, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        struct store_item **slot =
            tree_find(&db->tree, index_item_key(item), 0);
        assert(slot != NULL && first_ms_of(*slot) == index_item_number(item));
    }
}

static void check_db(const struct store_db *db, bool has_keys)
{
    struct checksum128 sum = {0, 0};
    struct tree_iter it;
    struct store_item *item;
    uint64_t n_bytes = 0;
    uint64_t n_marks = 0;

    tree_check(&db->tree);
    tree_check(&db->marks);
    tree_check(&db->deleted);
    tree_check(&db->unsaved);
    runs_check(&db->tree, true);
    runs_check(&db->deleted, false);
    if (has_keys) {
        expiry_index_check(db);
    }
    tree_seek(&it, &db->tree, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        hash_add(&sum, item_hash_sum(item));
        n_bytes += item_data_bytes(item);
        n_marks += has_keys && store_mark_number(store_item_key(item)) != 0;
    }
    assert(n_marks == db->marks.n_items);
    assert(sum.low == db->hash.low && sum.high == db->hash.high);
    assert(n_bytes == db->data_bytes);
}

void store_check(const struct store *s)
{
    elements_check(s);
    trimmed_check(s);
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        check_db(&s->dbs[i], i < STORE_ELEMENTS);
        if (s->view != NULL) {
            tree_check(&s->view->dbs[i].base);
            tree_check(&s->view->dbs[i].aside);
            runs_check(&s->view->dbs[i].aside, true);
        }
    }
}
