/* Asserts all invariants of a store, for tests. */
#include <assert.h>

#include "node/store/elements.h"
#include "node/store/runs.h"
#include "node/store/trimmed.h"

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
