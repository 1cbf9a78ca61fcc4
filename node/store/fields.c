/* The expiry of the fields of a hash.
 *
 * The place of an item is its key without the id of the hash; in the index
 * `order`, it is the expiry and the name. */
#include "node/store/fields.h"

#include <assert.h>

#include "node/store/unpacked_private.h"

/* The item of c that has this rank among its items in a tree. */
static const struct store_item *item_at(const struct collection *c,
                                        const struct tree *t, uint64_t rank)
{
    struct tree_iter it;

    (void)tree_seek_rank(&it, t, first_rank(t, c->head.id) + rank);
    return tree_here(&it);
}

/* The expiry with this rank among those of c, which must exist. */
static uint64_t expiry_at(const struct collection *c, uint64_t rank)
{
    return place_get_number(place_of(item_at(c, &map_of(c)->order, rank)).data);
}

/* Count the fields that have expired at now_ms. It cannot fail. */
static uint64_t count_expired(const struct collection *c, uint64_t now_ms)
{
    const struct tree *order = &map_of(c)->order;
    uint8_t end[ELEMENTS_ID_SIZE + ELEMENTS_NUMBER_SIZE];

    place_put_number(end, c->head.id);
    place_put_number(end + ELEMENTS_ID_SIZE, now_ms + (now_ms < UINT64_MAX));
    return tree_rank(order, (struct bytes){end, sizeof end}) -
           first_rank(order, c->head.id);
}

void collection_hide_expired(struct collection *c, uint64_t now_ms)
{
    if (c->head.first_ms != 0) {
        c->hidden_ms = now_ms;
        c->n_hidden = count_expired(c, now_ms);
        c->count = c->head.count - c->n_hidden;
    }
}

uint64_t collection_next_expiry(const struct collection *c)
{
    if (c->n_hidden == 0) {
        return c->head.first_ms;
    }
    return c->n_hidden < unpacked_count_ordered(c) ? expiry_at(c, c->n_hidden)
                                                   : 0;
}

uint64_t collection_field_expiry(const struct collection *c, struct bytes name)
{
    const struct store_item *item =
        c->head.first_ms != 0 ? unpacked_find_field(c, name) : NULL;

    return item != NULL && !is_hidden(c, item) ? store_item_expire_ms(item) : 0;
}

void fields_put(struct collection *c, const struct element *e,
                uint64_t expire_ms)
{
    const struct store_item *old = unpacked_find_field(c, e->name);

    assert(expire_ms == 0 || expire_ms > c->hidden_ms);
    if (c->store->has_failed) {
        return;
    }
    if (old != NULL && is_hidden(c, old)) {
        c->n_hidden--;
        c->replaced_hidden = true;
    }
    if (old != NULL && store_item_value(old).data == e->value.data &&
        store_item_value(old).size == e->value.size) {
        c->store->source = old;
    }
    unpacked_put_field(c, e, expire_ms);
    c->store->source = NULL;
    if (c->head.first_ms == 0) {
        c->head.first_ms = expire_ms;
    }
}

/* If the element at a position is hidden, and is number i in the order of
 * expiry, continue the search at position count + i. No search starts at such a
 * position, and only one field leads to it. So no search has a cycle, and no
 * two meet. */
struct element fields_at(const struct collection *c, uint64_t rank)
{
    uint8_t expiry[ELEMENTS_NUMBER_SIZE];

    while (!c->store->has_failed) {
        const struct store_item *item = item_at(c, &map_of(c)->tree, rank);
        struct bytes name = bytes_after(place_of(item), ELEMENTS_HASH_SIZE);

        store_pace(c->store, (uint64_t)2 * STORE_WORK_SEARCH);
        if (!is_hidden(c, item)) {
            return (struct element){name, store_item_value(item)};
        }
        place_put_number(expiry, store_item_expire_ms(item));
        rank = c->count +
               unpacked_rank(c, (struct bytes){expiry, sizeof expiry}, name);
    }
    return (struct element){{NULL, 0}, {NULL, 0}};
}

void fields_update_head(struct collection *c)
{
    uint64_t n = unpacked_count_ordered(c);

    c->head.first_ms = n > 0 ? expiry_at(c, 0) : 0;
    c->head.last_ms = n == c->head.count ? expiry_at(c, n - 1) : 0;
}

int fields_expire(struct store *s, unsigned db, struct bytes key,
                  uint64_t now_ms, size_t n_max, size_t *n)
{
    struct collection c;
    uint64_t n_expired;

    collection_open(&c, s, db, key, STORE_HASH, store_get(s, db, key));
    n_expired = count_expired(&c, now_ms);
    assert(n_expired > 0 && n_max > 0);
    for (*n = 0; *n < n_expired && *n < n_max && !s->has_failed; (*n)++) {
        const struct store_item *entry = item_at(&c, &map_of(&c)->order, 0);

        (void)collection_remove(
            &c, bytes_after(place_of(entry), ELEMENTS_NUMBER_SIZE));
    }
    return collection_save(&c);
}
