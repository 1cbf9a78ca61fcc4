/* Indexes: trees like those of the keys, whose items have a number before the
 * key and no value. */
#include <assert.h>
#include <string.h>

#include "node/store/internal.h"
#include "util/err.h"

static void put_number(uint8_t out[INDEX_KEY_HEAD], uint64_t number)
{
    for (unsigned i = 0; i < INDEX_KEY_HEAD; i++) {
        out[i] = (uint8_t)(number >> (56 - 8 * i));
    }
}

static struct bytes index_key(struct store *s, struct bytes key,
                              uint64_t number)
{
    struct bytes out = {s->index_key, INDEX_KEY_HEAD + key.size};

    assert(key.size <= STORE_KEY_MAX);
    put_number(s->index_key, number);
    if (key.size > 0) {
        memcpy(s->index_key + INDEX_KEY_HEAD, key.data, key.size);
    }
    return out;
}

struct store_item *index_item_new(struct store *s, struct bytes key,
                                  uint64_t number)
{
    static const struct bytes none = {NULL, 0};

    return store_item_new(index_key(s, key, number), none, 0, 0, s->epoch);
}

struct bytes index_item_key(const struct store_item *item)
{
    struct bytes key = store_item_key(item);

    key.data += INDEX_KEY_HEAD;
    key.size -= INDEX_KEY_HEAD;
    return key;
}

uint64_t index_item_number(const struct store_item *item)
{
    struct bytes key = store_item_key(item);
    uint64_t number = 0;

    for (unsigned i = 0; i < INDEX_KEY_HEAD; i++) {
        number = number << 8 | key.data[i];
    }
    return number;
}

int index_add(struct store *s, struct tree *index, struct bytes key,
              uint64_t number)
{
    struct store_item *item = index_item_new(s, key, number);
    int rc;

    if (item == NULL) {
        return ERR_NOMEM;
    }
    rc = tree_insert(index, item);
    if (rc != 0) {
        store_item_unref(item);
    }
    return rc;
}

struct store_item *index_take(struct store *s, struct tree *index,
                              struct bytes key, uint64_t number)
{
    struct store_item *item = tree_remove(index, index_key(s, key, number));

    assert(item != NULL);
    return item;
}

void index_remove(struct store *s, struct tree *index, struct bytes key,
                  uint64_t number)
{
    struct store_item *item = tree_remove(index, index_key(s, key, number));

    if (item != NULL) {
        store_item_unref(item);
    }
}

struct store_item *index_find_from(const struct tree *index, uint64_t number)
{
    uint8_t head[INDEX_KEY_HEAD];
    struct bytes from = {head, sizeof head};
    struct tree_iter it;

    put_number(head, number);
    tree_seek(&it, index, &from, true);
    return tree_next(&it);
}

struct store_item *index_find(const struct tree *index, uint64_t number)
{
    struct store_item *item = index_find_from(index, number);

    return item != NULL && index_item_number(item) == number ? item : NULL;
}
