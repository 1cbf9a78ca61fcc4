/* Statistics of a store, as copies that stay valid while the store changes. */
#include "node/store/collection.h"
#include "node/store/head.h"
#include "node/store/internal.h"
#include "node/store/large.h"
#include "node/store/run.h"

/* The overhead that is assumed for each entry of a stream, as
 * STORE_ELEMENT_BYTES is for other elements. It is larger, because a reply
 * repeats field names that entries store only once. */
enum { STREAM_ENTRY_BYTES = 512 };

void store_get_size(const struct store *s, struct store_size *out)
{
    store_get_counts(s, &out->counts);
    out->memory = store_memory(s);
    out->token_memory = store_map_memory(s, STORE_TOKENS);
}

/* Assume the best case: all elements are in runs (run.h), which store no byte
 * of their keys, and only 4 bytes in addition to each value. */
uint64_t store_memory_min(const struct store_counts *counts)
{
    uint64_t keys = counts->n_elements * RUN_KEY_MAX;

    return (counts->data_bytes > keys ? counts->data_bytes - keys : 0) +
           4 * counts->n_elements;
}

/* An upper bound of the size of a large collection, in memory or in a reply. */
static uint64_t bytes_of_head(uint8_t kind, const struct head *head)
{
    uint64_t each =
        kind == STORE_STREAM ? STREAM_ENTRY_BYTES : STORE_ELEMENT_BYTES;
    /* A sorted set stores each member twice, and a hash each name that expires.
     */
    return head->bytes * (kind == STORE_ZSET || head->first_ms != 0 ? 2 : 1) +
           head->count * each;
}

/* Raise s->largest, the upper bound for the size of any key's data, to cover a
 * large collection. */
void largest_note_head(struct store *s, uint8_t kind, const struct head *head)
{
    uint64_t bytes = bytes_of_head(kind, head);

    if (bytes > s->largest.key_bytes) {
        s->largest.key_bytes = bytes;
    }
}

void store_lower_largest(struct store *s)
{
    struct store_largest *l = &s->largest;
    uint64_t data = s->counts.data_bytes;
    uint64_t all = 2 * data + s->counts.n_elements * STREAM_ENTRY_BYTES;

    l->key_bytes = l->key_bytes < all ? l->key_bytes : all;
    l->value_bytes = l->value_bytes < data ? l->value_bytes : data;
}

struct store_largest store_get_largest(const struct store *s)
{
    /* Added to cover any small collection (packed.h), whose elements are not
     * counted. */
    enum { PACKED_BYTES = 64 * 1024 };
    struct store_largest l = s->largest;

    l.key_bytes = PACKED_BYTES +
                  (l.key_bytes > l.value_bytes ? l.key_bytes : l.value_bytes);
    return l;
}

struct store_largest store_get_largest_of(struct store *s, unsigned db,
                                          struct bytes key)
{
    const struct store_item *item = store_get(s, db, key);
    uint64_t bytes = item != NULL ? item_data_bytes(item) : 0;
    struct collection c;

    if (item == NULL || store_item_type(item) == STORE_STRING) {
        return (struct store_largest){bytes, bytes};
    }
    collection_open(&c, s, db, key, store_item_kind(item), item);
    if (!store_type_is_tree(store_item_type(item))) {
        /* It counts as the tree that it may become. */
        return (struct store_largest){
            2 * (bytes + c.count * STORE_ELEMENT_BYTES), bytes};
    }
    return (struct store_largest){bytes + bytes_of_head(c.type, &c.head),
                                  bytes + c.head.element_max};
}

static struct store_map_stats map_stats(const struct store *s, unsigned map)
{
    const struct store_db *db = &s->dbs[map];

    return (struct store_map_stats){db->tree.n_items, db->expiry.n_items,
                                    db->timed.n_items, db->expiry_sum,
                                    store_map_memory(s, map)};
}

void store_get_stats(const struct store *s, struct store_stats *out)
{
    store_get_size(s, &out->size);
    out->hash = store_hash(s);
    out->n_keys = store_count(s);
    out->next_expiry_ms = store_next_expiry(s);
    out->knows_changes = store_knows_changes(s);
    out->has_many_deleted = store_has_many_deleted(s);
    for (unsigned i = 0; i < STORE_ELEMENTS; i++) {
        out->maps[i] = map_stats(s, i);
    }
}

struct store_keyspace store_map_keyspace(const struct store_map_stats *map,
                                         uint64_t now_ms)
{
    uint64_t n = map->n_expires;
    uint64_t sum = map->expiry_sum - n * now_ms;

    return (struct store_keyspace){
        map->n_keys, n, n == 0 || sum > INT64_MAX ? 0 : sum / n, map->n_timed};
}

void store_get_keyspace(const struct store *s, unsigned db, uint64_t now_ms,
                        struct store_keyspace *out)
{
    struct store_map_stats map = map_stats(s, db);

    *out = store_map_keyspace(&map, now_ms);
}
