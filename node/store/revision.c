/*
 * Revisions: the numbers that the store gives to its changes, in rising order.
 * Two items of STORE_SETTINGS hold them, as little-endian u64:
 *
 *   revision: the revision of the last change
 *   revision_min: for each database, the lowest revision that its keys report
 *
 * A key reports the minimum of its database if its own revision is missing or
 * lower. That applies to keys from before revisions began, keys that store_swap
 * has moved, and restored keys. The first revision is the time in microseconds.
 * So the revisions of a cluster that was restored, or created again from
 * scratch, exceed all earlier ones.
 */
#include "node/store/internal.h"
#include "util/err.h"

enum { NUMBER_BYTES = 8, MINIMUMS_BYTES = NUMBER_BYTES * STORE_DATABASES };

static const char revision_key[] = "revision", minimums_key[] = "revision_min";

/* Read the i-th u64 in the value of a setting; 0 if it does not exist. */
static uint64_t get(struct store *s, const char *key, unsigned i)
{
    const struct store_item *item = store_get(s, STORE_SETTINGS, bytes_of(key));
    struct byte_reader r;

    if (item == NULL) {
        return 0;
    }
    r = byte_reader(store_item_value(item).data, store_item_value(item).size);
    (void)byte_get(&r, (size_t)i * NUMBER_BYTES);
    return byte_get_u64(&r);
}

/* Write numbers to a setting, as a side effect of another change. The write
 * must not count in n_replaced, and must not share the value of s->source, the
 * item that an enclosing store_copy may be copying. */
static int put(struct store *s, const char *key, const uint64_t *numbers,
               size_t n)
{
    const struct store_item *source = s->source;
    uint64_t n_replaced = s->counts.n_replaced;
    uint8_t value[MINIMUMS_BYTES];
    struct byte_writer w = byte_writer(value, sizeof value);
    int rc;

    for (size_t i = 0; i < n; i++) {
        byte_put_u64(&w, numbers[i]);
    }
    s->source = NULL;
    rc = store_set(s, STORE_SETTINGS, bytes_of(key),
                   (struct bytes){value, n * NUMBER_BYTES}, STORE_STRING, 0);
    s->source = source;
    s->counts.n_replaced = n_replaced;
    return rc;
}

uint64_t store_revision(struct store *s)
{
    return get(s, revision_key, 0);
}

uint64_t store_key_revision(struct store *s, unsigned db,
                            const struct store_item *item)
{
    uint64_t minimum = get(s, minimums_key, db);

    return store_item_revision(item) > minimum ? store_item_revision(item)
                                               : minimum;
}

/* Set the minimum revision of some databases. Bit i of dbs selects database
 * i. */
static int raise_minimums(struct store *s, unsigned dbs, uint64_t revision)
{
    uint64_t minimums[STORE_DATABASES];

    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        minimums[i] = (dbs >> i & 1) != 0 ? revision : get(s, minimums_key, i);
    }
    return put(s, minimums_key, minimums, STORE_DATABASES);
}

int store_begin_revisions(struct store *s, uint64_t now_ms)
{
    uint64_t last = store_revision(s);
    /* A cluster makes less than one change per microsecond. So the time in
     * microseconds exceeds all revisions of an earlier cluster, unless a clock
     * was wrong. */
    uint64_t first = now_ms * 1000 > last ? now_ms * 1000
                     : last != 0          ? last + (UINT64_C(1) << 32)
                                          : 1;
    int rc;

    store_next_change(s);
    s->may_have_revisions = true;
    rc = put(s, revision_key, &first, 1);
    return rc != 0 ? rc : raise_minimums(s, UINT16_MAX, first);
}

void store_next_change(struct store *s)
{
    s->is_changing = false;
}

struct store_change store_change(const struct store *s)
{
    return s->change;
}

void revision_loading(struct store *s, struct bytes key)
{
    s->may_have_revisions |= bytes_is(key, revision_key);
}

/* Give the current change the next revision, unless it has one already or
 * undoes a tentative change (trial.c). */
int revision_take(struct store *s)
{
    if (s->is_changing || s->is_undoing) {
        return 0;
    }
    s->is_changing = true;
    s->change.revision = s->may_have_revisions ? store_revision(s) : 0;
    if (s->change.revision == 0) {
        return 0;
    }
    s->change.revision++;
    return put(s, revision_key, &s->change.revision, 1);
}

int revision_swapped(struct store *s, unsigned a, unsigned b)
{
    int rc = revision_take(s);

    return rc != 0 || s->change.revision == 0
               ? rc
               : raise_minimums(s, 1U << a | 1U << b, s->change.revision);
}

uint64_t store_split_revision(struct bytes *value, uint8_t *type)
{
    struct byte_reader r;

    if (*type == STORE_DELETED || (*type & STORE_REVISED) == 0 ||
        value->size < NUMBER_BYTES) {
        return 0;
    }
    *type &= (uint8_t)~STORE_REVISED;
    value->size -= NUMBER_BYTES;
    r = byte_reader(value->data + value->size, NUMBER_BYTES);
    return byte_get_u64(&r);
}
