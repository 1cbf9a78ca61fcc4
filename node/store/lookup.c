/*
 * Finds the item of a key.
 *
 * A command often searches a key more than once, and store_prefetch may have
 * searched it before. So the store has a small cache of the positions of keys
 * in their trees. A cached position is used only if the key is still there. Any
 * change that may free a leaf invalidates all positions.
 *
 * For a large collection, the cache has the leaf of the last search. The next
 * one often ends there too: a command reads an element and then changes it, or
 * visits elements in their order.
 *
 * `epoch` is 0 for a read. A write passes the store's epoch, a counter that
 * each snapshot raises, so that the next incremental snapshot finds the change.
 */
#include "node/store/internal.h"
#include "node/store/node.h"
#include "node/store/place.h"

/* Prefetch only in larger trees: a small tree is already in the processor's
 * cache. */
enum { PREFETCH_ITEMS_MIN = 4096 };

static uint64_t hash_of(unsigned db, struct bytes key)
{
    return checksum(key.data, key.size, 0) + db;
}

static void cache_put(struct store *s, unsigned db, uint64_t hash,
                      struct tree_position position)
{
    s->lookups[hash % LOOKUP_CACHE_SIZE] = (struct lookup){
        position, s->lookup_generation, (uint32_t)(hash >> 32), db};
}

/* Its node is NULL if the cache has no position for this hash. */
static struct tree_position cache_get(const struct store *s, unsigned db,
                                      uint64_t hash)
{
    const struct lookup *last = &s->lookups[hash % LOOKUP_CACHE_SIZE];

    return last->tag == hash >> 32 && last->db == db &&
                   last->generation == s->lookup_generation
               ? last->position
               : (struct tree_position){NULL, 0, 0};
}

struct store_item **lookup_find(struct store *s, unsigned db, struct bytes key,
                                uint32_t epoch)
{
    uint64_t hash = hash_of(db, key);
    struct tree_position position = cache_get(s, db, hash);
    struct store_item **slot = NULL;
    bool is_known = false;

    if (position.node != NULL) {
        slot = tree_find_at(position, key, epoch);
        is_known = slot != NULL || tree_lacks_at(position, key);
    }
    if (!is_known) {
        slot = tree_locate(&s->dbs[db].tree, key, epoch, &position);
        cache_put(s, db, hash, position);
    }
    s->has_missed = slot == NULL;
    s->missed_path = position.path;
    return slot;
}

struct store_item **lookup_element(struct store *s, const struct store_db *map,
                                   struct bytes key, uint32_t epoch)
{
    unsigned db = (unsigned)(map - s->dbs);
    uint64_t id = place_get_number(key.data);
    struct tree_position position = cache_get(s, db, id);
    struct tree_node *leaf = position.node;
    struct store_item **slot = NULL;
    bool is_known = false;

    /* If the leaf has the epoch, so have all nodes above it. */
    if (leaf != NULL && leaf->newest >= epoch) {
        unsigned at = node_lower(leaf, key, &is_known);

        slot = is_known ? (struct store_item **)&leaf->keys[at] : NULL;
        is_known |= at > 0 && at < leaf->n;
    }
    if (!is_known) {
        slot = tree_locate(&map->tree, key, epoch, &position);
        cache_put(s, db, id, position);
    }
    if (slot != NULL && epoch == s->epoch) {
        node_drop_totals(position.node);
    }
    s->has_missed = slot == NULL;
    s->missed_path = position.path;
    return slot;
}

int lookup_insert(struct store *s, struct tree *t, struct store_item *item)
{
    bool has_missed = s->has_missed;

    s->has_missed = false;
    return has_missed ? tree_insert_along(t, item, s->missed_path)
                      : tree_insert(t, item);
}

struct store_item *store_get(struct store *s, unsigned db, struct bytes key)
{
    struct store_item **slot = lookup_find(s, db, key, 0);

    return slot != NULL ? *slot : NULL;
}

void store_prefetch(struct store *s, unsigned db, const struct bytes *keys,
                    unsigned n)
{
    struct tree_position positions[STORE_PREFETCH_MAX];

    if (n < 2 || s->dbs[db].tree.n_items < PREFETCH_ITEMS_MIN) {
        return;
    }
    tree_prefetch(&s->dbs[db].tree, keys, n, positions);
    for (unsigned i = 0; i < n; i++) {
        cache_put(s, db, hash_of(db, keys[i]), positions[i]);
    }
}
