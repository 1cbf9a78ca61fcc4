/* An intrusive hash table with separate chaining. A zeroed table is empty, and
 * an empty one holds no memory. The caller hashes and compares its items:
 *
 *     LIST_FOR_EACH (struct thing, t, table_chain(table, hash), link.chain) {
 *         if (t->link.hash == hash && ...
 *
 * Thread: the event loop. */
#ifndef UTIL_TABLE_H
#define UTIL_TABLE_H

#include <stdint.h>

#include "util/list.h"

struct table_link {
    struct list_link chain;
    uint64_t hash;
};

struct table {
    struct list *chains;
    uint64_t n_chains; /* in use: at least half of the capacity */
    uint64_t capacity; /* 0 or a power of two */
    uint64_t n;        /* items */
};

/* The chain that holds all items with this hash, and possibly others. It is
 * valid until the table changes. */
const struct list *table_chain(const struct table *t, uint64_t hash);
/* False: out of memory. */
bool table_add(struct table *t, struct table_link *link, uint64_t hash);
void table_remove(struct table *t, struct table_link *link);

#endif
