/* The index of the keys that clients may cache with CLIENT TRACKING; see
 * tracked.h. */
#include "node/command/tracked.h"

#include <stdlib.h>

struct tracked_set {
    void *client; /* NULL: the set only waits to be freed */
    struct list_link dropped_link;
    struct list keys;
    /* Its own table, because popular keys have long buckets in the index. */
    struct table by_hash;
};

struct key {
    struct table_link in_index, in_set;
    struct list_link link, age_link;
    struct tracked_set *set;
    size_t size;
    uint8_t name[];
};

static void remove_key(struct tracked_index *x, struct key *k, tracked_cb *cb)
{
    if (cb != NULL && k->set->client != NULL) {
        cb(k->set->client, &(struct bytes){k->name, k->size});
    }
    x->bytes -= TRACKED_KEY_BYTES + k->size;
    table_remove(&x->by_hash, &k->in_index);
    table_remove(&k->set->by_hash, &k->in_set);
    list_remove(&x->by_age, &k->age_link);
    list_remove(&k->set->keys, &k->link);
    free(k);
}

bool tracked_add(struct tracked_index *x, struct tracked_set **set,
                 void *client, uint64_t hash, struct bytes key)
{
    struct key *k;

    *set = *set != NULL ? *set : calloc(1, sizeof **set);
    if (*set == NULL) {
        return false;
    }
    (*set)->client = client;
    LIST_FOR_EACH (struct key, at, table_chain(&(*set)->by_hash, hash),
                   in_set.chain) {
        if (bytes_compare((struct bytes){at->name, at->size}, key) == 0) {
            list_remove(&x->by_age, &at->age_link);
            list_append(&x->by_age, &at->age_link);
            return true;
        }
    }
    k = malloc(sizeof *k + key.size);
    if (k != NULL && table_add(&x->by_hash, &k->in_index, hash)) {
        if (table_add(&(*set)->by_hash, &k->in_set, hash)) {
            k->set = *set;
            k->size = key.size;
            memcpy(k->name, key.data, key.size);
            list_append(&k->set->keys, &k->link);
            list_append(&x->by_age, &k->age_link);
            x->bytes += TRACKED_KEY_BYTES + key.size;
            return true;
        }
        table_remove(&x->by_hash, &k->in_index);
    }
    free(k);
    return false;
}

void tracked_remove(struct tracked_index *x, uint64_t hash, const void *spared,
                    tracked_cb *cb)
{
    struct list_link *next = table_chain(&x->by_hash, hash)->first;

    while (next != NULL) {
        struct key *k = LIST_ITEM(next, struct key, in_index.chain);

        next = next->next;
        if (k->in_index.hash == hash && k->set->client != spared) {
            remove_key(x, k, cb);
        }
    }
}

bool tracked_pop(struct tracked_index *x, struct tracked_set *set,
                 tracked_cb *cb)
{
    if (set == NULL || list_is_empty(&set->keys)) {
        return false;
    }
    remove_key(x, LIST_ITEM(set->keys.first, struct key, link), cb);
    return true;
}

uint64_t tracked_evict(struct tracked_index *x, uint64_t bytes_max,
                       tracked_cb *cb)
{
    enum { EVICTED_MAX = 1024 }; /* so that a lowered limit causes no stall */
    uint64_t n = 0;

    for (; x->bytes > bytes_max && n < EVICTED_MAX; n++) {
        remove_key(x, LIST_ITEM(x->by_age.first, struct key, age_link), cb);
    }
    return n;
}

void tracked_drop(struct tracked_index *x, struct tracked_set **set)
{
    if (*set != NULL) {
        (*set)->client = NULL;
        list_append(&x->dropped, &(*set)->dropped_link);
        *set = NULL;
    }
}

void tracked_collect(struct tracked_index *x, uint64_t n)
{
    for (; n > 0 && !list_is_empty(&x->dropped); n--) {
        struct tracked_set *set =
            LIST_ITEM(x->dropped.first, struct tracked_set, dropped_link);

        if (!tracked_pop(x, set, NULL)) {
            (void)list_pop(&x->dropped);
            free(set);
        }
    }
}
