#include "util/table.h"

#include <stdlib.h>
#include <string.h>

#include "util/memory.h"

/* From MAPPED_CHAINS on, the array is a mapping, which grows without a copy. */
enum { CHAINS_MIN = 64, MAPPED_CHAINS = 1 << 16 };

static struct list *chain_of(const struct table *t, uint64_t hash)
{
    uint64_t i = hash & (t->capacity - 1);

    return &t->chains[i < t->n_chains ? i : i - t->capacity / 2];
}

const struct list *table_chain(const struct table *t, uint64_t hash)
{
    static const struct list none;

    return t->n > 0 ? chain_of(t, hash) : &none;
}

static void insert(struct table *t, struct table_link *link)
{
    struct list *chain = chain_of(t, link->hash);

    list_prepend(chain, &link->chain);
}

static void free_chains(struct table *t)
{
    if (t->capacity >= MAPPED_CHAINS) {
        memory_unmap(t->chains, t->capacity * sizeof *t->chains);
    } else {
        free(t->chains);
    }
}

/* False: out of memory. */
static bool double_capacity(struct table *t)
{
    size_t size = t->capacity * sizeof *t->chains;
    struct list *chains;

    if (2 * t->capacity < MAPPED_CHAINS) {
        chains = realloc(t->chains, 2 * size);
    } else if (t->capacity >= MAPPED_CHAINS) {
        chains = memory_map(t->chains, size, 2 * size);
    } else {
        chains = memory_map(NULL, 0, 2 * size);
        if (chains != NULL) {
            memcpy(chains, t->chains, size);
            free(t->chains);
        }
    }
    if (chains != NULL) {
        t->chains = chains;
        t->capacity *= 2;
    }
    return chains != NULL;
}

/* Add one chain, and split another between the two (linear hashing). To move a
 * million items at once would delay heartbeats. If the allocation fails, the
 * table keeps working with longer chains. */
static void grow(struct table *t)
{
    struct list old;

    if (t->capacity == 0) {
        t->chains = calloc(CHAINS_MIN, sizeof *t->chains);
        t->n_chains = t->capacity = t->chains != NULL ? CHAINS_MIN : 0;
        return;
    }
    if (t->n_chains == t->capacity && !double_capacity(t)) {
        return;
    }
    old = *chain_of(t, t->n_chains);
    *chain_of(t, t->n_chains) = (struct list){0};
    t->chains[t->n_chains++] = (struct list){0};
    while (!list_is_empty(&old)) {
        insert(t, LIST_ITEM(list_pop(&old), struct table_link, chain));
    }
}

bool table_add(struct table *t, struct table_link *link, uint64_t hash)
{
    if (t->n >= t->n_chains) {
        grow(t);
    }
    if (t->n_chains == 0) {
        return false;
    }
    link->hash = hash;
    insert(t, link);
    t->n++;
    return true;
}

void table_remove(struct table *t, struct table_link *link)
{
    list_remove(chain_of(t, link->hash), &link->chain);
    if (--t->n == 0) {
        free_chains(t);
        t->chains = NULL;
        t->n_chains = t->capacity = 0;
    }
}
