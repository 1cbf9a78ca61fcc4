/* The digest of a store after a delta; see forecast.h. */
#include "node/store/forecast.h"

#include <stdlib.h>

#include "node/store/elements.h"
#include "node/store/head.h"
#include "node/store/place.h"
#include "node/store/runs.h"
#include "util/array.h"
#include "util/err.h"

void store_forecast_include(struct store_forecast *f, const struct store *s)
{
    for (unsigned i = 0; i < STORE_ELEMENTS; i++) {
        hash_add(&f->digest.dbs[i], s->dbs[i].hash);
    }
    /* The hash of such a map also covers the elements of deleted collections.
     */
    for (unsigned i = STORE_ELEMENTS; i < STORE_MAPS; i++) {
        hash_add(&f->digest.dbs[i], s->dbs[i].heads_sum);
        hash_add(&f->digest.heads_sums[i - STORE_ELEMENTS],
                 s->dbs[i].heads_sum);
    }
}

static int remove_key(struct store_forecast *f, unsigned db,
                      const struct store_item *item)
{
    struct head head;

    hash_subtract(&f->digest.dbs[db], store_item_hash(item));
    if (db >= STORE_DATABASES ||
        !head_decode(store_item_type(item), store_item_value(item), &head)) {
        return 0;
    }
    if (array_reserve(&f->heads, &f->capacity, f->n_heads + 1,
                      sizeof *f->heads) != 0) {
        return ERR_NOMEM;
    }
    f->heads[f->n_heads++] = (struct store_forecast_head){head.id, head.sum};
    hash_subtract(&f->digest.heads_sums[head_map(db, head.id) - STORE_ELEMENTS],
                  head.sum);
    return 0;
}

static int compare_ids(const void *a, const void *b)
{
    const struct store_forecast_head *x = a, *y = b;

    return (x->id > y->id) - (x->id < y->id);
}

/* A delta has its keys before its elements, so all heads are known. */
static void remove_collection(struct store_forecast *f, unsigned map,
                              uint64_t id)
{
    const struct store_forecast_head wanted = {.id = id}, *head;

    if (f->n_heads == 0) {
        return;
    }
    if (!f->is_sorted) {
        qsort(f->heads, f->n_heads, sizeof *f->heads, compare_ids);
        f->is_sorted = true;
    }
    head =
        bsearch(&wanted, f->heads, f->n_heads, sizeof *f->heads, compare_ids);
    if (head != NULL) {
        hash_subtract(&f->digest.dbs[map], head->sum);
    }
}

static int remove_element(struct store_forecast *f, unsigned map,
                          const struct runs_spot *spot)
{
    struct store_item *item =
        item_is_run(spot->item)
            ? run_element(spot->item, spot->at, STORE_ELEMENT)
            : store_item_ref(spot->item);

    if (item == NULL) {
        return ERR_NOMEM;
    }
    hash_subtract(&f->digest.dbs[map], store_item_hash(item));
    store_item_unref(item);
    return 0;
}

int store_forecast_remove(struct store_forecast *f, struct store *s,
                          unsigned map, struct bytes key)
{
    struct runs_spot spot;

    if (map < STORE_ELEMENTS) {
        const struct store_item *item = store_get(s, map, key);

        return item != NULL ? remove_key(f, map, item) : 0;
    }
    if (key.size == ELEMENTS_ID_SIZE) {
        remove_collection(f, map, place_get_number(key.data));
        return 0;
    }
    return runs_find(&s->dbs[map].tree, key, &spot)
               ? remove_element(f, map, &spot)
               : 0;
}
