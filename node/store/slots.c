/* Counts the keys of each slot; see slots.h. */
#include "node/store/slots.h"

#include <stdlib.h>

#include "node/store/internal.h"
#include "util/err.h"

struct slot_counts {
    unsigned (*slot_of)(struct bytes key);
    /* Until is_complete, only the keys up to that of `last` are counted. It is
     * NULL before the first. */
    struct store_item *last;
    bool is_complete;
    uint64_t n_changes; /* since the last query */
    uint64_t n_keys[STORE_SLOTS];
};

static void set_last(struct slot_counts *c, struct store_item *last)
{
    if (c->last != NULL) {
        store_item_unref(c->last);
    }
    c->last = last;
}

void slots_discard(struct store_db *db)
{
    if (db->slots != NULL) {
        set_last(db->slots, NULL);
        free(db->slots);
        db->slots = NULL;
    }
}

void slots_update(struct store_db *db, struct bytes key, int difference)
{
    struct slot_counts *c = db->slots;

    if (++c->n_changes > db->tree.n_items + STORE_SLOTS) {
        slots_discard(db);
    } else if (c->is_complete ||
               bytes_compare(key, store_item_key(c->last)) <= 0) {
        c->n_keys[c->slot_of(key)] += (uint64_t)difference;
    }
}

static int count_more(struct store_db *db, struct slots_query *q)
{
    const struct bytes none = {NULL, 0};
    struct slot_counts *c = db->slots;
    struct bytes key = c->last != NULL ? store_item_key(c->last) : none;
    const struct store_item *item;
    struct tree_iter it;

    tree_seek(&it, &db->tree, c->last != NULL ? &key : NULL, false);
    while (q->n_visited < q->n_visited_max && (item = tree_next(&it)) != NULL) {
        key = store_item_key(item);
        c->n_keys[c->slot_of(key)]++;
        q->n_visited++;
    }
    c->is_complete = q->n_visited < q->n_visited_max;
    /* A reference to the item itself could keep a large value in memory. */
    set_last(c, store_item_new(key, none, 0, 0, 0));
    if (c->last == NULL) {
        slots_discard(db);
        return ERR_NOMEM;
    }
    return c->is_complete ? 0 : ERR_BUSY;
}

int slots_count(struct store *s, struct slots_query *q)
{
    struct store_db *db = &s->dbs[q->db];
    int rc;

    if (db->slots == NULL &&
        (db->slots = calloc(1, sizeof *db->slots)) == NULL) {
        return ERR_NOMEM;
    }
    db->slots->slot_of = q->slot_of;
    db->slots->n_changes = 0;
    rc = db->slots->is_complete ? 0 : count_more(db, q);
    q->n_keys = rc == 0 ? db->slots->n_keys[q->slot] : 0;
    return rc;
}
