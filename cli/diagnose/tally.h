/* The heaviest of any number of names, in bounded memory. Pure.
 *
 * If each name comes once, tally_offer keeps exactly the heaviest. If names
 * repeat, tally_add uses Space-Saving (Metwally, Agrawal and El Abbadi, 2005):
 * a new name replaces the lightest. It then keeps every name that has more than
 * 1/capacity of all weight, and knows by how much its sums may be too low.
 *
 * A tally with only its capacity set is empty. */
#ifndef CLI_DIAGNOSE_TALLY_H
#define CLI_DIAGNOSE_TALLY_H

#include "util/byte.h"
#include "util/table.h"

enum { TALLY_SUMS = 3 };

struct tally_row {
    struct table_link link;
    size_t place; /* in the heap */
    unsigned db;
    double sums[TALLY_SUMS]; /* the first is the weight */
    double missed; /* the most weight that it had before it got this row */
    size_t size;
    uint8_t name[];
};

struct tally {
    size_t capacity; /* rows, at least 1 */
    /* A heap with the lightest first; after tally_sort, the heaviest first. */
    struct tally_row **rows;
    size_t n_rows, n_rows_max;
    struct table by_name;
    bool failed; /* out of memory: the rows are incomplete */
};

/* The name is borrowed. Names of different databases have different rows. */
void tally_add(struct tally *t, unsigned db, struct bytes name,
               const double sums[TALLY_SUMS]);
void tally_offer(struct tally *t, unsigned db, struct bytes name,
                 const double sums[TALLY_SUMS]);
/* Nothing may be added afterwards. */
void tally_sort(struct tally *t);
/* Free all rows. The tally can be used again. */
void tally_clear(struct tally *t);

static inline struct bytes tally_name(const struct tally_row *row)
{
    return (struct bytes){row->name, row->size};
}

#endif
