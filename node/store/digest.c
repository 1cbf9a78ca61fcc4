/* Computes and checks the state hash, for a store or for the records of a
 * snapshot that is not loaded. */
#include <endian.h>

#include "node/store/head.h"
#include "node/store/internal.h"
#include "util/err.h"

/* Add the sum of a map to the state hash. Except for database 0, each sum is
 * hashed with the number of its map, so that a key in the wrong database
 * changes the result. An empty map adds nothing. */
static inline void add_map(struct checksum128 *hash, unsigned map,
                           struct checksum128 sum)
{
    if (map > 0 && (sum.low | sum.high) != 0) {
        const uint64_t encoded[] = {htole64(sum.low), htole64(sum.high)};

        sum = checksum128(encoded, sizeof encoded, map);
    }
    hash_add(hash, sum);
}

/* The maps of elements are left out, because the head of each collection has
 * the sum of its elements. */
struct checksum128 store_digest_hash(const struct store_digest *d)
{
    struct checksum128 hash = {0, 0};

    for (unsigned i = 0; i < STORE_ELEMENTS; i++) {
        add_map(&hash, i, d->dbs[i]);
    }
    return hash;
}

/* The old hash differs for large values (store_item_old_hash). Add the
 * difference between an item's old and current hash to d->to_old, so that a
 * recorded old hash can be checked. It covers only database 0. */
static int add_old_hash(struct store_digest *d, const struct store_item *item)
{
    struct checksum128 old;

    if (!store_item_is_large(item)) {
        return 0;
    }
    if (store_item_old_hash(item, &old) != 0) {
        return ERR_NOMEM;
    }
    hash_add(&d->to_old, old);
    hash_subtract(&d->to_old, store_item_hash(item));
    return 0;
}

int store_digest_check(const struct store_digest *d,
                       struct checksum128 recorded)
{
    struct checksum128 hash = store_digest_hash(d);
    struct checksum128 old = hash;

    for (unsigned i = STORE_ELEMENTS; i < STORE_MAPS; i++) {
        if (!checksum128_equal(d->heads_sums[i - STORE_ELEMENTS], d->dbs[i])) {
            return ERR_CORRUPT;
        }
    }
    hash_add(&old, d->to_old);
    return checksum128_equal(hash, recorded) || checksum128_equal(old, recorded)
               ? 0
               : ERR_CORRUPT;
}

int store_digest_add(struct store_digest *d, unsigned db, struct bytes key,
                     struct bytes value, uint8_t type, uint64_t expire_ms)
{
    uint64_t revision =
        db < STORE_DATABASES ? store_split_revision(&value, &type) : 0;
    struct checksum128 hash, old;
    struct head head;

    if (item_hash_record(key, value, type, expire_ms, revision, &hash,
                         db == 0 ? &old : NULL) != 0) {
        return ERR_NOMEM;
    }
    hash_add(&d->dbs[db], hash);
    if (db < STORE_DATABASES && store_type_is_tree(type) &&
        head_decode(type, value, &head)) {
        hash_add(&d->heads_sums[head_map(db, head.id) - STORE_ELEMENTS],
                 head.sum);
    }
    if (db == 0) { /* see add_old_hash */
        hash_add(&d->to_old, old);
        hash_subtract(&d->to_old, hash);
    }
    return 0;
}

static struct store_digest digest_of(const struct store *s)
{
    struct store_digest d = {.to_old = {0, 0}};

    for (unsigned i = 0; i < STORE_MAPS; i++) {
        d.dbs[i] = s->dbs[i].hash;
    }
    for (unsigned i = STORE_ELEMENTS; i < STORE_MAPS; i++) {
        d.heads_sums[i - STORE_ELEMENTS] = s->dbs[i].heads_sum;
    }
    return d;
}

/* omitted: a map; STORE_MAPS: none. */
static struct checksum128 hash_without(const struct store *s, unsigned omitted)
{
    struct checksum128 hash = {0, 0};

    for (unsigned i = 0; i < STORE_ELEMENTS; i++) {
        if (i != omitted) {
            add_map(&hash, i, s->dbs[i].hash);
        }
    }
    return hash;
}

struct checksum128 store_hash(const struct store *s)
{
    return hash_without(s, STORE_MAPS);
}

struct checksum128 store_data_hash(const struct store *s)
{
    return hash_without(s, STORE_TOKENS);
}

int store_check_hash(struct store *s, struct checksum128 recorded)
{
    struct store_digest d;
    struct store_item *item;
    struct tree_iter it;

    /* First free the elements of deleted collections, which are not part of the
     * hash. */
    (void)store_reclaim(s, SIZE_MAX);
    d = digest_of(s);
    if (store_digest_check(&d, recorded) == 0) {
        return 0;
    }
    tree_seek(&it, &s->dbs[0].tree, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        if (add_old_hash(&d, item) != 0) {
            return ERR_NOMEM;
        }
    }
    return store_digest_check(&d, recorded);
}
