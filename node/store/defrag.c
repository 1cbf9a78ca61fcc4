/* A pass records its position in a tree as a count of items, so it can skip
 * items if the tree changes between two steps. That does no harm: if many gaps
 * remain, another pass follows. */
#include "node/store/defrag.h"

#include <assert.h>

#include "node/store/elements.h"
#include "node/store/node.h"
#include "util/slab.h"

enum {
    /* A pass is due when the gaps exceed 1/SLOW_SHARE of the bytes of all
     * objects, and urgent when they exceed 1/URGENT_SHARE. */
    SLOW_SHARE = 16,
    URGENT_SHARE = 8,
    MAP_TREES = 13,
    N_TREES = STORE_MAPS * MAP_TREES,
    /* defrag_keep_up checks for work once in this many changes. */
    KEEP_UP_CHANGES = 64,
    /* defrag_keep_up visits this many items for every KEEP_UP_CHANGES
     * changes. */
    KEEP_UP_ITEMS = 1024
};

enum defrag_need defrag_check(struct defrag *d, bool is_short)
{
    struct slab_stats heap;
    bool is_due;

    /* After a pass that has moved nothing, skip n_rests checks. */
    if (d->n_rests > 0) {
        d->n_rests--;
        return DEFRAG_NONE;
    }
    heap = slab_get_stats();
    is_due = is_short ? heap.sparse_bytes >= DEFRAG_SHORT_BYTES_MIN
                      : heap.sparse_bytes >= DEFRAG_BYTES_MIN &&
                            heap.sparse_bytes > heap.object_bytes / SLOW_SHARE;
    if (is_due &&
        (is_short || heap.sparse_bytes > heap.object_bytes / URGENT_SHARE)) {
        d->need = DEFRAG_URGENT;
    } else if (is_due && d->need == DEFRAG_NONE) {
        d->need = DEFRAG_SLOW;
    }
    return d->need;
}

/* Return the tree with this number; NULL for a tree of a view if no view is
 * open. */
static struct tree *find_tree(struct store *s, unsigned number)
{
    struct store_db *db = &s->dbs[number / MAP_TREES];
    struct view_db *v =
        s->view != NULL ? &s->view->dbs[number / MAP_TREES] : NULL;
    struct tree *trees[MAP_TREES] = {&db->tree,
                                     &db->expiry,
                                     &db->timed,
                                     &db->marks,
                                     &db->movable,
                                     &db->deleted,
                                     &db->unsaved,
                                     &db->order,
                                     &db->dropped,
                                     v != NULL ? &v->base : NULL,
                                     v != NULL ? &v->aside : NULL,
                                     v != NULL ? &v->deleted : NULL,
                                     v != NULL ? &v->dropped : NULL};

    return trees[number % MAP_TREES];
}

struct step {
    uint64_t work; /* in units of STORE_WORK_VISIT */
    uint64_t n_moved;
};

static void *move(struct step *step, void *object, size_t size)
{
    void *moved = slab_move(object, size);

    step->work += STORE_WORK_VISIT;
    if (moved == NULL) {
        return object;
    }
    step->work += size / STORE_WORK_BYTES;
    step->n_moved++;
    return moved;
}

/* Move an item, unless another reference to it exists. A large value has pages
 * of its own, which stay where they are. */
static struct store_item *move_item(struct step *step, struct store_item *item)
{
    size_t size = store_item_bytes(item);

    if (store_item_shared(item)) {
        step->work += STORE_WORK_VISIT;
        return item;
    }
    if (store_item_is_large(item)) {
        size -= value_space(store_item_value(item).size);
    }
    return move(step, item, size);
}

/* Move a member of a sorted set. The index by score points to it too, so update
 * that pointer. */
static struct store_item *move_member(struct step *step, struct store_db *map,
                                      struct store_item *item)
{
    size_t size = store_item_bytes(item);
    struct store_item **slot;

    step->work += STORE_WORK_VISIT;
    if (store_item_refs(item) != 2 || store_item_is_large(item) ||
        !slab_would_move(item, size)) {
        return item;
    }
    step->work += STORE_WORK_SEARCH;
    slot = elements_order_slot(map, item);
    return slot != NULL ? *slot = move(step, item, size) : item;
}

/* Move the leaf that holds the item at this rank, all items of that leaf, and
 * the nodes and separators on the path to it. Returns the rank of the first
 * item after that leaf. */
static uint64_t move_leaf(struct step *step, struct store_db *db,
                          struct tree *t, uint64_t rank)
{
    struct tree_node *n = t->root = move(step, t->root, node_bytes(t->root));
    uint64_t first = 0; /* the rank of the first item below n */

    while (!n->leaf) {
        struct tree_node **children = node_children(n);
        unsigned i = 0;

        while (i + 1U < n->n && rank - first >= node_counts(n)[i]) {
            first += node_counts(n)[i++];
        }
        if (i > 0) {
            n->keys[i] = move(step, n->keys[i], separator_bytes(n->keys[i]));
        }
        n = children[i] = move(step, children[i], node_bytes(children[i]));
    }
    for (unsigned i = 0; i < n->n; i++) {
        __builtin_prefetch(n->keys[i]);
    }
    for (unsigned i = 0; i < n->n; i++) {
        struct store_item *item = n->keys[i];

        n->keys[i] =
            t == &db->tree && db->order.root != NULL && store_item_shared(item)
                ? move_member(step, db, item)
                : move_item(step, item);
    }
    return first + node_total(n);
}

bool defrag_step(struct defrag *d, struct store *s, size_t n)
{
    struct step step = {0, d->n_moved};

    assert(!s->in_trial && d->need != DEFRAG_NONE);
    lookup_invalidate(s);
    while (d->tree < N_TREES && step.work < n) {
        struct tree *t = find_tree(s, d->tree);

        if (t != NULL && d->rank < t->n_items) {
            d->rank =
                move_leaf(&step, &s->dbs[d->tree / MAP_TREES], t, d->rank);
        } else {
            d->tree++;
            d->rank = 0;
        }
    }
    /* The old marks follow the last tree. */
    for (; step.work < n && d->rank < STORE_OLD_MARKS; d->rank++) {
        struct store_item **item = &s->old_marks[d->rank].item;

        if (*item != NULL) {
            *item = move_item(&step, *item);
        }
    }
    if (d->tree < N_TREES || d->rank < STORE_OLD_MARKS) {
        d->n_moved = step.n_moved;
        return true;
    }
    *d = (struct defrag){.n_rests = step.n_moved == 0 ? DEFRAG_REST_CHECKS : 0};
    return false;
}

void defrag_keep_up(struct defrag *d, struct store *s, uint64_t n_changes)
{
    d->n_changes += n_changes;
    if (d->n_changes < KEEP_UP_CHANGES) {
        return;
    }
    n_changes = d->n_changes;
    d->n_changes = 0;
    if (d->n_rests > 0 || defrag_check(d, false) != DEFRAG_URGENT) {
        return;
    }
    while (n_changes >= KEEP_UP_CHANGES && defrag_step(d, s, KEEP_UP_ITEMS)) {
        n_changes -= KEEP_UP_CHANGES;
        store_pace(s, KEEP_UP_ITEMS);
    }
}
