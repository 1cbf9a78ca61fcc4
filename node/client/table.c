#include "node/client/table.h"

#include <stdlib.h>

enum { CHAINS_MIN = 64 };

static struct list *chain_of(const struct table *t, uint64_t hash)
{
    return &t->chains[hash & (t->n_chains - 1)];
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

/* Double the number of chains. If that allocation fails, the table keeps
 * working with longer chains. */
static void grow(struct table *t)
{
    struct list *old = t->chains;
    uint64_t n_old = t->n_chains;
    uint64_t n = n_old == 0 ? CHAINS_MIN : 2 * n_old;
    struct list *chains = calloc(n, sizeof *chains);

    if (chains == NULL) {
        return;
    }
    t->chains = chains;
    t->n_chains = n;
    for (uint64_t i = 0; i < n_old; i++) {
        while (!list_is_empty(&old[i])) {
            insert(t, LIST_ITEM(list_pop(&old[i]), struct table_link, chain));
        }
    }
    free(old);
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
        free(t->chains);
        t->chains = NULL;
        t->n_chains = 0;
    }
}
