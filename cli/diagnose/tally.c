/* The heaviest names; see tally.h. */
#include "cli/diagnose/tally.h"

#include <assert.h>
#include <stdlib.h>

#include "util/array.h"
#include "util/checksum.h"

static double weight_max(const struct tally_row *row)
{
    return row->sums[0] + row->missed;
}

static void put(struct tally *t, size_t place, struct tally_row *row)
{
    t->rows[place] = row;
    row->place = place;
}

/* Move a row from this place to where its weight belongs. */
static void sift(struct tally *t, size_t at, struct tally_row *row)
{
    while (at > 0 && weight_max(t->rows[(at - 1) / 2]) > weight_max(row)) {
        put(t, at, t->rows[(at - 1) / 2]);
        at = (at - 1) / 2;
    }
    for (size_t child; (child = 2 * at + 1) < t->n_rows; at = child) {
        child += child + 1 < t->n_rows &&
                 weight_max(t->rows[child + 1]) < weight_max(t->rows[child]);
        if (weight_max(t->rows[child]) >= weight_max(row)) {
            break;
        }
        put(t, at, t->rows[child]);
    }
    put(t, at, row);
}

/* The weight that a name without a row can have had. */
static double floor_of(const struct tally *t)
{
    assert(t->capacity > 0);
    return t->n_rows < t->capacity ? 0 : weight_max(t->rows[0]);
}

/* Add a row; in a full tally, it replaces the lightest. */
static void insert(struct tally *t, unsigned db, struct bytes name,
                   const double sums[TALLY_SUMS], double missed)
{
    struct tally_row *row = calloc(1, sizeof(*row) + name.size);

    if (row == NULL ||
        array_reserve(&t->rows, &t->n_rows_max, t->n_rows + 1,
                      sizeof(struct tally_row *)) != 0 ||
        !table_add(&t->by_name, &row->link,
                   checksum(name.data, name.size, db))) {
        free(row);
        t->failed = true;
        return;
    }
    row->db = db;
    row->missed = missed;
    row->size = name.size;
    memcpy(row->sums, sums, sizeof(row->sums));
    if (name.size > 0) {
        memcpy(row->name, name.data, name.size);
    }
    if (t->n_rows < t->capacity) {
        sift(t, t->n_rows++, row);
    } else {
        struct tally_row *lightest = t->rows[0];

        sift(t, 0, row);
        table_remove(&t->by_name, &lightest->link);
        free(lightest);
    }
}

void tally_add(struct tally *t, unsigned db, struct bytes name,
               const double sums[TALLY_SUMS])
{
    uint64_t hash = checksum(name.data, name.size, db);

    LIST_FOR_EACH (struct tally_row, row, table_chain(&t->by_name, hash),
                   link.chain) {
        if (row->db == db && bytes_compare(tally_name(row), name) == 0) {
            for (size_t i = 0; i < TALLY_SUMS; i++) {
                row->sums[i] += sums[i];
            }
            sift(t, row->place, row);
            return;
        }
    }
    insert(t, db, name, sums, floor_of(t));
}

void tally_offer(struct tally *t, unsigned db, struct bytes name,
                 const double sums[TALLY_SUMS])
{
    if (sums[0] > floor_of(t)) {
        insert(t, db, name, sums, 0);
    }
}

static int compare_rows(const void *left, const void *right)
{
    const struct tally_row *a = *(struct tally_row *const *)left;
    const struct tally_row *b = *(struct tally_row *const *)right;

    if (a->sums[0] != b->sums[0]) {
        return a->sums[0] > b->sums[0] ? -1 : 1;
    }
    return a->db != b->db ? (int)a->db - (int)b->db
                          : bytes_compare(tally_name(a), tally_name(b));
}

void tally_sort(struct tally *t)
{
    if (t->n_rows > 0) {
        qsort(t->rows, t->n_rows, sizeof(struct tally_row *), compare_rows);
    }
}

void tally_clear(struct tally *t)
{
    for (size_t i = 0; i < t->n_rows; i++) {
        table_remove(&t->by_name, &t->rows[i]->link);
        free(t->rows[i]);
    }
    free(t->rows);
    *t = (struct tally){.capacity = t->capacity};
}
