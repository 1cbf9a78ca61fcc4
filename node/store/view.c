/* The frozen view: the state at the time of opening, or the keys that changed
 * since the last saved view, read in slices while writes continue.
 *
 * Opening a view increases the epoch of the store. Then:
 * - Items that change carry the new epoch, and the view skips them.
 * - An older item that is replaced or deleted before the view has shown it
 *   moves to `aside`.
 * - If the database is cleared, its tree moves to `base`.
 *
 * So the view consists of the older items in the tree and the items aside, and
 * no key is in both. Items are removed from `aside` when they are shown.
 *
 * A view of changes shows only items from the epoch `since` on, and a key in
 * `deleted` unless there is such an item: it was added again. Of a database
 * that was swapped since then, it shows all items.
 *
 * A run (run.h) is kept or moved aside whole. The view shows its elements as
 * items of their own, and in a view of changes only those that have changed.
 *
 * Elements whose id was dropped before the opening are skipped.
 *
 * Databases are shown in the order of the numbers that they had at the opening
 * (viewed_as), also after store_swap. */
#include <assert.h>
#include <stdlib.h>

#include "node/store/elements.h"
#include "node/store/place.h"
#include "node/store/run.h"
#include "node/store/trimmed.h"
#include "util/err.h"

/* The items and tree nodes that a slice may skip: less than 1 ms. */
enum { VIEW_STEPS_MAX = 4096 };
/* The work on trimmed leaves that store_view_open does itself: about 1 ms. */
enum { VIEW_RECLAIM_MAX = 4096 };

static void epoch_begin(struct store *s)
{
    /* Would take 2^32 snapshots in the lifetime of a process. */
    assert(s->epoch < UINT32_MAX - 2);
    /* Their keys belong to the deleted keys of the epoch that ends. */
    assert(s->n_trimmed == 0);
    s->epoch++;
}

static bool is_returning(const struct store *s)
{
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        if (s->dbs[i].unsaved.root != NULL) {
            return true;
        }
    }
    return false;
}

int store_view_open(struct store *s, bool changes, struct store_view **out)
{
    struct store_view *v;

    assert(!changes || store_knows_changes(s));
    /* Recording the keys of trimmed leaves can lose the changes. */
    if (s->view != NULL || is_returning(s) ||
        trimmed_reclaim(s, VIEW_RECLAIM_MAX) ||
        (changes && !store_knows_changes(s))) {
        return ERR_BUSY;
    }
    v = calloc(1, sizeof *v);
    if (v == NULL) {
        return ERR_NOMEM;
    }
    epoch_begin(s);
    v->store = s;
    v->since = changes ? s->saved_epoch : 0;
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        s->dbs[i].viewed_as = i;
        v->dbs[i].since = s->dbs[i].swapped_epoch < v->since ? v->since : 0;
    }
    deleted_begin(s, v);
    s->view = v;
    *out = v;
    return 0;
}

static bool view_shows(const struct store_view *v, unsigned db,
                       const struct store_item *it)
{
    return it->epoch >= v->dbs[db].since && it->epoch < v->store->epoch;
}

/* A key, or an element of a run, in one of the sources of a view. */
struct cursor {
    struct store_item *item; /* NULL: the end */
    unsigned at;             /* in a run */
    struct bytes key;
    struct run_key space;
};

/* Move to the first element of a run from `at` on that has changed `since`.
 * False if there is none; the key is then that of the item. */
static bool cursor_move(struct cursor *c, unsigned at, uint32_t since)
{
    bool is_left;

    c->at = run_next_change(c->item, at, since);
    is_left = c->at < run_of(c->item)->count;
    c->key =
        is_left ? run_key(c->item, c->at, &c->space) : store_item_key(c->item);
    return is_left;
}

/* Start at an item or at the end. False for a run that has no such element
 * after `last`, which may be NULL. */
static bool cursor_enter(struct cursor *c, struct store_item *item,
                         const struct store_item *last, uint32_t since)
{
    unsigned at = 0;
    bool found = false;

    c->item = item;
    if (item == NULL || !item_is_run(item)) {
        c->key = item != NULL ? store_item_key(item) : (struct bytes){NULL, 0};
        return true;
    }
    if (last != NULL) {
        at = run_find(item, store_item_key(last), &found);
    }
    return cursor_move(c, at + found, since);
}

/* Move to the next element of the same item. False if there is none. */
static bool cursor_advance(struct cursor *c, uint32_t since)
{
    return item_is_run(c->item) && cursor_move(c, c->at + 1, since);
}

struct tree *store_view_aside(struct store_view *v, const struct store_db *db,
                              struct store_item *item)
{
    struct tree *aside = &v->dbs[db->viewed_as].aside;
    struct cursor c;

    if (!view_shows(v, db->viewed_as, item) || db->viewed_as < v->db) {
        return NULL;
    }
    if (item_is_run(item)) {
        return cursor_enter(&c, item, db->viewed_as == v->db ? v->last : NULL,
                            v->since)
                   ? aside
                   : NULL;
    }
    return db->viewed_as > v->db || v->last == NULL ||
                   bytes_compare(store_item_key(item),
                                 store_item_key(v->last)) > 0
               ? aside
               : NULL;
}

int store_view_keep(struct store *s, const struct store_db *db,
                    struct store_item *item)
{
    struct tree *aside =
        s->view != NULL ? store_view_aside(s->view, db, item) : NULL;

    if (aside != NULL) {
        if (tree_insert(aside, item) != 0) {
            return ERR_NOMEM;
        }
        (void)store_item_ref(item);
    }
    return 0;
}

bool store_view_detach(struct store_view *v, struct store_db *db)
{
    struct view_db *to = &v->dbs[db->viewed_as];

    if (to->detached || db->viewed_as < v->db) {
        return false;
    }
    to->base = db->tree;
    to->detached = true;
    to->dropped = db->dropped;
    db->tree = (struct tree){.caches_totals = db->tree.caches_totals};
    db->dropped = (struct tree){.root = NULL};
    return true;
}

/* Merges the sources during one slice. */
struct view_merge {
    const struct tree *tree, *dropped;
    struct tree_iter it;
    /* The next item of the tree: one to show, or the one at which the search
     * was paused. */
    struct cursor ahead;
    bool shows_ahead;
    size_t *steps; /* items and nodes that may still be skipped */
    struct tree_iter deleted_it;
    struct cursor deleted, aside;
};

static bool is_dropped(const struct store_view *v, const struct view_merge *m,
                       const struct store_item *item)
{
    return m->dropped->root != NULL &&
           elements_were_dropped(m->dropped, item, v->store->epoch);
}

static void view_search(struct store_view *v, struct view_merge *m)
{
    enum { SEEK_STEPS = 16 };
    uint8_t id[ELEMENTS_ID_SIZE];
    struct bytes next = {id, sizeof id};

    for (;;) {
        struct store_item *item =
            tree_peek(&m->it, v->dbs[v->db].since, v->store->epoch, m->steps);
        bool is_gone = item != NULL && is_dropped(v, m, item);

        m->shows_ahead = item != NULL && !is_gone &&
                         view_shows(v, v->db, item) &&
                         cursor_enter(&m->ahead, item, v->last, v->since);
        m->ahead.item = item;
        if (item == NULL || m->shows_ahead) {
            return;
        }
        m->ahead.key = store_item_key(item);
        if (*m->steps == 0) {
            return;
        }
        *m->steps -= *m->steps < SEEK_STEPS ? *m->steps : SEEK_STEPS;
        if (is_gone) {
            place_put_number(id, place_get_number(m->ahead.key.data) + 1);
            tree_seek(&m->it, m->tree, &next, true);
        } else {
            (void)tree_next(&m->it);
        }
    }
}

static void next_deleted(const struct store_view *v, struct view_merge *m)
{
    while (!cursor_enter(&m->deleted, tree_next(&m->deleted_it), v->last, 0)) {
    }
}

static void begin_deleted(const struct store_view *v, struct view_merge *m)
{
    const struct tree *t = &v->dbs[v->db].deleted;
    struct store_item *before;
    struct tree_iter it;
    struct bytes from;

    if (v->last == NULL) {
        tree_seek(&m->deleted_it, t, NULL, false);
        next_deleted(v, m);
        return;
    }
    from = store_item_key(v->last);
    tree_seek(&m->deleted_it, t, &from, false);
    tree_iter_copy(&it, &m->deleted_it);
    before = tree_previous(&it); /* a run may reach beyond its key */
    if (before == NULL || !item_is_run(before) ||
        !cursor_enter(&m->deleted, before, v->last, 0)) {
        next_deleted(v, m);
    }
}

/* Only a run with elements to show is moved aside. */
static void next_aside(const struct store_view *v, struct view_merge *m)
{
    bool is_left = cursor_enter(&m->aside, tree_first(&v->dbs[v->db].aside),
                                v->last, v->since);

    assert(is_left);
}

/* Find the trees with the remaining items of the database being shown. */
static void view_find_trees(const struct store_view *v, struct view_merge *m)
{
    const struct view_db *own = &v->dbs[v->db];
    const struct store_db *db = v->store->dbs;

    while (db->viewed_as != v->db) {
        db++;
    }
    m->tree = own->detached ? &own->base : &db->tree;
    m->dropped = own->detached ? &own->dropped : &db->dropped;
}

static void view_begin(struct store_view *v, struct view_merge *m)
{
    struct bytes from;

    view_find_trees(v, m);
    next_aside(v, m);
    if (v->since > 0) {
        begin_deleted(v, m);
    }
    if (v->tree_done) {
        return;
    }
    if (v->ahead != NULL) {
        from = store_item_key(v->ahead);
    }
    tree_seek(&m->it, m->tree, v->ahead != NULL ? &from : NULL, true);
    view_search(v, m);
}

static void view_replace(struct store_item **held, struct store_item *item)
{
    struct store_item *old = *held;

    *held = item != NULL ? store_item_ref(item) : NULL;
    if (old != NULL) {
        store_item_unref(old);
    }
}

/* Does the first cursor come before the other, or has the same key? */
static bool is_first(const struct cursor *a, const struct cursor *b)
{
    return a->item != NULL &&
           (b->item == NULL || bytes_compare(a->key, b->key) <= 0);
}

/* The source of the next item; NULL at the end, or if the search has paused. */
static struct cursor *view_choose(struct view_merge *m)
{
    if (is_first(&m->aside, &m->ahead) && is_first(&m->aside, &m->deleted)) {
        return &m->aside;
    }
    if (m->shows_ahead && is_first(&m->ahead, &m->deleted)) {
        return &m->ahead;
    }
    return is_first(&m->deleted, &m->ahead) ? &m->deleted : NULL;
}

/* The next item, which the caller releases. NULL: the end, or *pause: the
 * search has skipped too much, or memory is short. */
static struct store_item *view_take(struct store_view *v, struct view_merge *m,
                                    bool *pause)
{
    struct cursor *c = view_choose(m);
    struct store_item *item;

    if (c == NULL) {
        *pause = m->ahead.item != NULL;
        return NULL;
    }
    item = !item_is_run(c->item) ? store_item_ref(c->item)
           : c == &m->deleted    ? run_element(c->item, c->at, STORE_DELETED)
                                 : run_element(c->item, c->at, STORE_ELEMENT);
    *pause = item == NULL;
    if (item == NULL) {
        return NULL;
    }
    if (c == &m->aside && !cursor_advance(c, v->since)) {
        store_item_unref(
            tree_remove(&v->dbs[v->db].aside, store_item_key(c->item)));
        next_aside(v, m);
    } else if (c == &m->ahead && !cursor_advance(c, v->since)) {
        (void)tree_next(&m->it);
        view_search(v, m);
    }
    if (m->deleted.item != NULL &&
        bytes_compare(m->deleted.key, store_item_key(item)) == 0 &&
        !cursor_advance(&m->deleted, 0)) {
        next_deleted(v, m);
    }
    return item;
}

/* As store_view_next, in the database being shown. Returns whether it has no
 * more items. */
static bool view_slice(struct store_view *v, struct store_item **items,
                       size_t n_max, size_t bytes_max, size_t *n, size_t *steps)
{
    struct view_merge m = {.steps = steps};
    struct store_item *item;
    size_t n_bytes = 0;
    bool pause = false;
    bool at_end = false;

    view_begin(v, &m);
    while (*n < n_max && (*n == 0 || n_bytes < bytes_max)) {
        item = view_take(v, &m, &pause);
        if (item == NULL) {
            at_end = !pause;
            break;
        }
        items[(*n)++] = item;
        n_bytes += store_item_bytes(item);
    }
    if (*n > 0) {
        view_replace(&v->last, items[*n - 1]);
    }
    view_replace(&v->ahead, m.ahead.item);
    v->tree_done = m.ahead.item == NULL;
    return at_end;
}

bool store_view_next(struct store_view *v, unsigned *db,
                     struct store_item **items, size_t n_max, size_t bytes_max,
                     size_t *n)
{
    size_t steps = VIEW_STEPS_MAX;

    assert(!v->store->in_trial);
    *n = 0;
    while (*n == 0 && v->db < STORE_MAPS && n_max > 0) {
        *db = v->db;
        if (!view_slice(v, items, n_max, bytes_max, n, &steps)) {
            break;
        }
        /* From now on writes need not move its items to aside. */
        v->db++;
        view_replace(&v->last, NULL);
        view_replace(&v->ahead, NULL);
        v->tree_done = false;
    }
    return v->db < STORE_MAPS;
}

uint64_t store_view_memory(const struct store_view *v)
{
    uint64_t n = 0;

    for (uint64_t left = v->store->used_maps; left != 0; left &= left - 1) {
        const struct view_db *db = &v->dbs[__builtin_ctzll(left)];
        n += db->aside.n_bytes + db->base.n_bytes + db->dropped.n_bytes;
    }
    return n;
}

void store_view_close(struct store_view *v, bool saved)
{
    struct store *s;

    if (v == NULL) {
        return;
    }
    s = v->store;
    if (saved) {
        assert(v->db == STORE_MAPS);
        s->saved_epoch = s->epoch;
    } else {
        deleted_return(s, v);
    }
    view_replace(&v->last, NULL);
    view_replace(&v->ahead, NULL);
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        tree_discard(&v->dbs[i].aside, &s->garbage);
        tree_discard(&v->dbs[i].base, &s->garbage);
        tree_discard(&v->dbs[i].deleted, &s->garbage);
        tree_discard(&v->dbs[i].dropped, &s->garbage);
    }
    s->view = NULL;
    free(v);
}

void store_set_saved(struct store *s)
{
    assert(s->view == NULL);
    deleted_lose(s);
    (void)trimmed_reclaim(s, SIZE_MAX);
    epoch_begin(s);
    s->saved_epoch = s->epoch;
}
