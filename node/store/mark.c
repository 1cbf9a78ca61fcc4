/* Marks: keys that a SCAN cursor can represent on every node.
 *
 * One in MARK_EVERY keys is a mark. Which ones, and their numbers, depends only
 * on the key, so all nodes agree without storing anything in the log or in
 * snapshots. A tree for each database finds a mark by its number.
 *
 * A client may delete the keys that it has received before it continues its
 * scan. So the store keeps the last STORE_OLD_MARKS marks that were
 * deleted.
 *
 * A cursor is the number of a mark, or its short form: the number without its
 * lowest STORE_MARK_SHIFT bits. The short form begins at feature level 6. */
#include <string.h>

#include "node/store/internal.h"
#include "util/err.h"

enum { MARK_EVERY = 64, NUMBER_BITS = 53 };

/* Below 2^53, which every client language can hold. */
static uint64_t number_of(struct bytes key, bool *is_mark)
{
    uint64_t hash = checksum(key.data, key.size, 0);

    *is_mark = (hash >> NUMBER_BITS) % MARK_EVERY == 0;
    return hash & ((UINT64_C(1) << NUMBER_BITS) - 1);
}

uint64_t store_mark_number(struct bytes key)
{
    bool is_mark;
    uint64_t number = number_of(key, &is_mark);

    return is_mark ? number : 0;
}

int mark_add(struct store *s, struct store_db *db, struct bytes key)
{
    uint64_t number = store_mark_number(key);

    /* Another scan can now get this cursor, and must learn of its loss too. */
    if (number != 0 && s->n_refused_cursors > 0) {
        store_clear_refusal(s, key);
    }
    return number != 0 ? index_add(s, &db->marks, key, number) : 0;
}

static void keep(struct store *s, uint64_t number, struct store_item *item)
{
    struct old_mark *old = &s->old_marks[s->next_old_mark];

    s->next_old_mark = (s->next_old_mark + 1) % STORE_OLD_MARKS;
    if (old->item != NULL) {
        store_item_unref(old->item);
    }
    old->number = number;
    old->item = item;
}

void mark_remove(struct store *s, struct store_db *db, struct bytes key)
{
    uint64_t number = store_mark_number(key);

    if (number != 0 && s->is_undoing) {
        store_item_unref(index_take(s, &db->marks, key, number));
    } else if (number != 0) {
        keep(s, number, index_take(s, &db->marks, key, number));
    }
}

void mark_free_old(struct store *s)
{
    for (unsigned i = 0; i < STORE_OLD_MARKS; i++) {
        if (s->old_marks[i].item != NULL) {
            store_item_unref(s->old_marks[i].item);
        }
    }
}

static bool stands_for(uint64_t cursor, uint64_t number)
{
    return cursor == number || cursor == number >> STORE_MARK_SHIFT;
}

int store_find_mark(struct store *s, unsigned db, uint64_t cursor,
                    struct bytes *key)
{
    const struct store_item *item = index_find(&s->dbs[db].marks, cursor);

    if (item == NULL) {
        item = index_find_from(&s->dbs[db].marks, cursor << STORE_MARK_SHIFT);
        item = item != NULL && stands_for(cursor, index_item_number(item))
                   ? item
                   : NULL;
    }
    /* The latest one first, as keys can have the same number. */
    for (unsigned i = 1; i <= STORE_OLD_MARKS && item == NULL; i++) {
        const struct old_mark *old =
            &s->old_marks[(s->next_old_mark + STORE_OLD_MARKS - i) %
                          STORE_OLD_MARKS];
        item = stands_for(cursor, old->number) ? old->item : NULL;
    }
    if (item == NULL) {
        return ERR_NOTFOUND;
    }
    *key = index_item_key(item);
    return 0;
}

uint64_t store_keep_mark(struct store *s, struct bytes key)
{
    bool is_mark;
    uint64_t number = number_of(key, &is_mark);
    struct store_item *item = index_item_new(s, key, number);

    if (item == NULL) {
        return 0;
    }
    keep(s, number, item);
    return number;
}

bool store_refuse_cursor(struct store *s, uint64_t cursor)
{
    for (unsigned i = 0; i < STORE_REFUSED_CURSORS; i++) {
        if (s->refused_cursors[i] == cursor) {
            return false;
        }
    }
    s->refused_cursors[s->n_refused_cursors++ % STORE_REFUSED_CURSORS] = cursor;
    return true;
}

void store_clear_refusal(struct store *s, struct bytes key)
{
    bool is_mark;
    uint64_t number = number_of(key, &is_mark);

    for (unsigned i = 0; i < STORE_REFUSED_CURSORS; i++) {
        if (stands_for(s->refused_cursors[i], number)) {
            s->refused_cursors[i] = 0;
        }
    }
}
