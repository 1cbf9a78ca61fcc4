/* Builds, reads and changes runs; run.h has the layout. */
#include "node/store/run.h"

#include <assert.h>
#include <string.h>

#include "node/store/head.h"
#include "node/store/place.h"
#include "node/store/value.h"
#include "util/slab.h"

enum {
    BODY_HEADER = 8, /* the two size words of an item */
    HEADER_BYTES = sizeof(struct store_item) + RUN_BODY_OFFSET +
                   offsetof(struct run, slots),
    SLOT_BYTES = sizeof(uint16_t),
    BODY_MAX = BODY_HEADER + RUN_KEY_MAX + RUN_VALUE_MAX,
    /* A run grows up to this size. A part that run_slice copies can be larger:
     * it has another key, so each record may need 15 more bytes. Its offsets
     * still fit in OFFSET_MASK. */
    BYTES_MAX = 4096,
    /* A clone gets 1/8 more space than it needs, for later elements. */
    SLACK_SHARE = 8,
    OFFSET_MASK = 0x3fff,
    DIRTY_EARLIER = 0x4000,
    DIRTY_NOW = 0x8000,
    DIRTY_BITS = DIRTY_EARLIER | DIRTY_NOW
};

static const struct bytes none = {NULL, 0};

static struct run *writable(struct store_item *item)
{
    return (void *)(item->body + RUN_BODY_OFFSET);
}

static const uint8_t *anchor_of(const struct store_item *item)
{
    return item->body + BODY_HEADER;
}

static size_t used_bytes(const struct run *r)
{
    return HEADER_BYTES + (size_t)r->count * SLOT_BYTES + r->record_bytes;
}

/* ---- records ---- */

static const uint8_t *record_at(const struct store_item *item, unsigned i)
{
    const struct run *r = run_of(item);

    return (const uint8_t *)item + r->size - (r->slots[i] & OFFSET_MASK);
}

static size_t record_shared(const uint8_t *record)
{
    return RUN_ID_SIZE + (record[0] >> 4U);
}

static size_t record_suffix(const uint8_t *record)
{
    return record[0] & 15U;
}

static struct bytes record_value(const uint8_t *record)
{
    const uint8_t *size = record + 1 + record_suffix(record);

    return (struct bytes){size + 1, *size};
}

static size_t record_size(const uint8_t *record)
{
    return 2 + record_suffix(record) + record_value(record).size;
}

/* Write the key of a record's element to `out`, which has the size of a struct
 * run_key. Returns the size of the key. */
static inline size_t record_key(const struct store_item *item,
                                const uint8_t *record, uint8_t *out)
{
    size_t shared = record_shared(record), n = record_suffix(record);

    memcpy(out, anchor_of(item), sizeof(struct run_key));
    for (size_t i = 0; i < n; i++) {
        out[shared + i] = record[1 + i];
    }
    return shared + n;
}

/* The length of the prefix that a key shares with the run's own key. Both must
 * begin with the same id. */
static size_t shared_with(const struct store_item *item, struct bytes key)
{
    const uint8_t *anchor = anchor_of(item);
    size_t size = item->body[0] < key.size ? item->body[0] : key.size;
    size_t n = RUN_ID_SIZE;

    while (n < size && anchor[n] == key.data[n]) {
        n++;
    }
    return n;
}

/* Write the body that an element would have as an item (item.h), and return its
 * size. The hash of the element is that of this body. */
static inline size_t body_of(const struct store_item *item, unsigned i,
                             uint8_t out[BODY_MAX + 1])
{
    const uint8_t *record = record_at(item, i);
    struct bytes value = record_value(record);
    size_t key_size = record_key(item, record, out + BODY_HEADER);
    uint64_t words = htole64(key_size | (uint64_t)STORE_ELEMENT << 24U |
                             (uint64_t)value.size << 32U);

    memcpy(out, &words, sizeof words);
    memmove(out + BODY_HEADER + key_size, value.data, value.size);
    return BODY_HEADER + key_size + value.size;
}

struct totals {
    struct checksum128 sum;
    size_t data_bytes, element_max;
};

/* Sum the hashes and sizes of n elements, starting at index i. Several elements
 * are written to `bodies` before any is hashed, because a processor stalls when
 * it reads a word that it has just written in parts. */
static struct totals totals_of(const struct store_item *item, unsigned i,
                               unsigned n)
{
    enum { BATCH = 8 };
    uint8_t bodies[BATCH][BODY_MAX + 1];
    struct totals t = {{0, 0}, 0, 0};
    size_t sizes[BATCH];

    while (n > 0) {
        unsigned n_batch = n < BATCH ? n : BATCH;

        for (unsigned k = 0; k < n_batch; k++) {
            sizes[k] = body_of(item, i++, bodies[k]);
        }
        for (unsigned k = 0; k < n_batch; k++) {
            size_t size = sizes[k] - BODY_HEADER;

            hash_add(&t.sum, item_hash_element(bodies[k], sizes[k]));
            t.data_bytes += size;
            t.element_max = size > t.element_max ? size : t.element_max;
        }
        n -= n_batch;
    }
    return t;
}

/* ---- reading ---- */

struct bytes run_key(const struct store_item *item, unsigned i,
                     struct run_key *space)
{
    return (struct bytes){space->data,
                          record_key(item, record_at(item, i), space->data)};
}

struct bytes run_value(const struct store_item *item, unsigned i)
{
    return record_value(record_at(item, i));
}

/* Compare the key of element i with `key`, as memcmp does. `shared` is the
 * length of the prefix that `key` shares with the run's own key. */
static inline int compare_at(const struct store_item *item, unsigned i,
                             struct bytes key, size_t shared)
{
    const uint8_t *record = record_at(item, i);
    size_t own = record_shared(record), size = own + record_suffix(record);
    size_t at = own < shared ? own : shared;

    for (; at < size && at < key.size; at++) {
        int byte = at < own ? anchor_of(item)[at] : record[1 + at - own];

        if (byte != key.data[at]) {
            return byte - key.data[at];
        }
    }
    return size < key.size ? -1 : size > key.size;
}

/* This binary search tests the last and the first element before the others,
 * because queues change at their ends. */
unsigned run_find(const struct store_item *item, struct bytes key, bool *found)
{
    unsigned count = run_of(item)->count, low = 0, high = count;
    size_t shared;

    *found = false;
    if (key.size < RUN_ID_SIZE ||
        memcmp(key.data, anchor_of(item), RUN_ID_SIZE) != 0) {
        return bytes_compare(key, store_item_key(item)) < 0 ? 0 : count;
    }
    shared = shared_with(item, key);
    while (low < high) {
        unsigned i = high == count ? high - 1 : low == 0 ? 0 : (low + high) / 2;
        int order = compare_at(item, i, key, shared);

        if (order == 0) {
            *found = true;
            return i;
        }
        if (order < 0) {
            low = i + 1;
        } else {
            high = i;
        }
    }
    return low;
}

unsigned run_next_change(const struct store_item *item, unsigned i,
                         uint32_t since)
{
    const struct run *r = run_of(item);
    unsigned dirty_bits = (item->epoch >= since ? DIRTY_NOW : 0) |
                          (r->earlier_epoch >= since ? DIRTY_EARLIER : 0);

    while (since > 0 && i < r->count && (r->slots[i] & dirty_bits) == 0) {
        i++;
    }
    return i;
}

struct store_item *run_element(const struct store_item *item, unsigned i,
                               uint8_t type)
{
    struct run_key space;

    return store_item_new(run_key(item, i, &space),
                          type == STORE_DELETED ? none : run_value(item, i),
                          type, 0, item->epoch);
}

/* ---- changing ---- */

size_t run_bytes_for(const struct store_item *item, struct bytes key,
                     size_t value_size)
{
    return SLOT_BYTES + 2 + key.size - shared_with(item, key) + value_size;
}

static size_t free_bytes(const struct run *r)
{
    return r->size - HEADER_BYTES - (size_t)r->count * SLOT_BYTES -
           r->heap_bytes;
}

bool run_may_grow(const struct store_item *item, size_t extra)
{
    const struct run *r = run_of(item);
    bool has_holes = r->heap_bytes > r->record_bytes;
    size_t size = used_bytes(r) + extra;

    return r->count < RUN_COUNT_MAX &&
           (has_holes && free_bytes(r) < extra ? size + size / SLACK_SHARE
                                               : size) <= BYTES_MAX;
}

bool run_needs_clone(const struct store_item *item, size_t extra)
{
    const struct run *r = run_of(item);

    return extra > 0 ? free_bytes(r) < extra : used_bytes(r) < r->size / 2U;
}

void run_touch(struct store_item *item, uint32_t epoch, uint32_t saved_epoch)
{
    struct run *r = writable(item);
    unsigned unsaved;

    if (item->epoch == epoch) {
        return;
    }
    unsaved = (item->epoch >= saved_epoch ? DIRTY_NOW : 0) |
              (r->earlier_epoch >= saved_epoch ? DIRTY_EARLIER : 0);
    for (unsigned i = 0; i < r->count; i++) {
        r->slots[i] = (uint16_t)((r->slots[i] & OFFSET_MASK) |
                                 (r->slots[i] & unsaved ? DIRTY_EARLIER : 0));
    }
    r->earlier_epoch = item->epoch;
    item->epoch = epoch;
}

/* Insert a slot at index i, and return the address at which the caller must
 * write the element's record. */
static inline uint8_t *add_slot(struct store_item *item, unsigned i,
                                size_t record_bytes, unsigned dirty_bits)
{
    struct run *r = writable(item);

    assert(free_bytes(r) >= SLOT_BYTES + record_bytes);
    if (i < r->count) {
        memmove(&r->slots[i + 1], &r->slots[i],
                (size_t)(r->count - i) * SLOT_BYTES);
    }
    r->count++;
    r->heap_bytes = (uint16_t)(r->heap_bytes + record_bytes);
    r->record_bytes = (uint16_t)(r->record_bytes + record_bytes);
    r->slots[i] = (uint16_t)(r->heap_bytes | dirty_bits);
    return (uint8_t *)item + r->size - r->heap_bytes;
}

static void add_element(struct store_item *item, unsigned i, struct bytes key,
                        struct bytes value, unsigned dirty_bits)
{
    struct run *r = writable(item);
    size_t shared = shared_with(item, key), suffix = key.size - shared;
    uint8_t *at = add_slot(item, i, 2 + suffix + value.size, dirty_bits);

    *at++ = (uint8_t)((shared - RUN_ID_SIZE) << 4U | suffix);
    for (size_t k = shared; k < key.size; k++) {
        *at++ = key.data[k];
    }
    *at++ = (uint8_t)value.size;
    if (value.size > 0) {
        memcpy(at, value.data, value.size);
    }
    r->data_bytes = (uint16_t)(r->data_bytes + key.size + value.size);
}

struct checksum128 run_insert(struct store_item *item, unsigned i,
                              struct bytes key, struct bytes value,
                              bool is_hashed)
{
    struct checksum128 hash = {0, 0};
    uint8_t body[BODY_MAX + 1];

    assert(key.size <= RUN_KEY_MAX && value.size <= RUN_VALUE_MAX);
    add_element(item, i, key, value, DIRTY_NOW);
    if (is_hashed) {
        hash = item_hash_element(body, body_of(item, i, body));
        hash_add(&writable(item)->sum, hash);
    }
    return hash;
}

struct checksum128 run_hash(struct store_item *item, unsigned i, unsigned n,
                            uint32_t *element_max)
{
    struct totals t = totals_of(item, i, n);

    hash_add(&writable(item)->sum, t.sum);
    if (t.element_max > *element_max) {
        *element_max = (uint32_t)t.element_max;
    }
    return t.sum;
}

void run_overwrite(struct store_item *item, unsigned i, struct bytes value)
{
    struct run *r = writable(item);
    struct bytes old = run_value(item, i);

    assert(value.size == old.size);
    hash_subtract(&r->sum, totals_of(item, i, 1).sum);
    if (value.size > 0) {
        memcpy(item->body + (old.data - item->body), value.data, value.size);
    }
    hash_add(&r->sum, totals_of(item, i, 1).sum);
    r->slots[i] |= DIRTY_NOW;
}

void run_erase(struct store_item *item, unsigned i, unsigned n)
{
    struct run *r = writable(item);
    struct totals t = totals_of(item, i, n);

    for (unsigned k = i; k < i + n; k++) {
        r->record_bytes =
            (uint16_t)(r->record_bytes - record_size(record_at(item, k)));
    }
    hash_subtract(&r->sum, t.sum);
    r->data_bytes = (uint16_t)(r->data_bytes - t.data_bytes);
    r->count = (uint16_t)(r->count - n);
    memmove(&r->slots[i], &r->slots[i + n],
            (size_t)(r->count - i) * SLOT_BYTES);
}

/* ---- new runs ---- */

/* Allocate an empty run. Its size is rounded up to one of four steps between
 * two powers of 2, so that growing runs use few sizes of slabs. */
static struct store_item *allocate(struct bytes anchor, size_t size,
                                   uint32_t epoch)
{
    size_t step = SLAB_STEP;
    struct store_item *item;

    while (8 * step < size) {
        step *= 2;
    }
    size = slab_space((size + step - 1) / step * step);
    item = store_item_blank(anchor,
                            size - sizeof *item - BODY_HEADER - anchor.size,
                            STORE_RUN, epoch);
    if (item != NULL) {
        memset(item->body + BODY_HEADER + anchor.size, 0,
               HEADER_BYTES - sizeof *item - BODY_HEADER - anchor.size);
        writable(item)->size = (uint16_t)size;
    }
    return item;
}

struct store_item *run_new(struct bytes key, size_t value_size, uint32_t epoch)
{
    return allocate(key, HEADER_BYTES + SLOT_BYTES + 2 + value_size, epoch);
}

static struct store_item *clone_as(const struct store_item *item,
                                   struct bytes anchor, size_t size)
{
    struct store_item *clone = allocate(anchor, size, item->epoch);
    const struct run *from = run_of(item);
    struct run *r;

    if (clone == NULL) {
        return NULL;
    }
    r = writable(clone);
    r->sum = from->sum;
    r->earlier_epoch = from->earlier_epoch;
    r->data_bytes = from->data_bytes;
    if (from->heap_bytes > from->record_bytes) {
        for (unsigned i = 0; i < from->count; i++) {
            const uint8_t *record = record_at(item, i);
            size_t n = record_size(record);

            memcpy(add_slot(clone, i, n, from->slots[i] & DIRTY_BITS), record,
                   n);
        }
        return clone;
    }
    r->count = from->count;
    r->heap_bytes = r->record_bytes = from->heap_bytes;
    memcpy(r->slots, from->slots, (size_t)r->count * SLOT_BYTES);
    memcpy((uint8_t *)clone + r->size - r->heap_bytes,
           (const uint8_t *)item + from->size - r->heap_bytes, r->heap_bytes);
    return clone;
}

struct store_item *run_clone(const struct store_item *item, size_t extra)
{
    size_t size = used_bytes(run_of(item)) + extra;

    assert(extra == 0 || size <= BYTES_MAX);
    /* A push of many elements pays for its own clone. */
    if (extra > 0 && extra <= BODY_MAX) {
        size += size / SLACK_SHARE;
        size = size < BYTES_MAX ? size : BYTES_MAX;
    }
    return clone_as(item, store_item_key(item), size);
}

struct store_item *run_slice(const struct store_item *item, unsigned i,
                             unsigned n, bool with_values)
{
    struct run_key first_space, space;
    struct bytes first = run_key(item, i, &first_space);
    struct bytes last = run_key(item, i + n - 1, &space);
    size_t shared = 0, size = HEADER_BYTES;
    struct store_item *slice;

    /* The keys are sorted, so the prefix that the first and the last key share
     * is common to all of them. */
    while (shared < first.size && shared < last.size &&
           first.data[shared] == last.data[shared]) {
        shared++;
    }
    for (unsigned k = i; k < i + n; k++) {
        const uint8_t *record = record_at(item, k);

        size += SLOT_BYTES + 2 + record_shared(record) + record_suffix(record) -
                shared + (with_values ? record_value(record).size : 0);
    }
    slice = allocate(first, size, item->epoch);
    if (slice == NULL) {
        return NULL;
    }
    writable(slice)->earlier_epoch = run_of(item)->earlier_epoch;
    for (unsigned k = 0; k < n; k++) {
        add_element(slice, k, run_key(item, i + k, &space),
                    with_values ? run_value(item, i + k) : none,
                    run_of(item)->slots[i + k] & DIRTY_BITS);
    }
    if (with_values) {
        writable(slice)->sum = totals_of(slice, 0, n).sum;
    }
    return slice;
}

struct store_item *run_keys(const struct store_item *item)
{
    const struct run *from = run_of(item);
    size_t key_bytes = 0, record_bytes = 0;
    struct store_item *keys;

    for (unsigned i = 0; i < from->count; i++) {
        const uint8_t *record = record_at(item, i);

        key_bytes += record_shared(record) + record_suffix(record);
        record_bytes += 2 + record_suffix(record);
    }
    keys =
        allocate(store_item_key(item),
                 HEADER_BYTES + (size_t)from->count * SLOT_BYTES + record_bytes,
                 item->epoch);
    if (keys == NULL) {
        return NULL;
    }
    for (unsigned i = 0; i < from->count; i++) {
        const uint8_t *record = record_at(item, i);
        size_t n = 1 + record_suffix(record);
        uint8_t *at = add_slot(keys, i, n + 1, 0);

        for (size_t k = 0; k < n; k++) {
            at[k] = record[k];
        }
        at[n] = 0; /* the size of the value */
    }
    writable(keys)->data_bytes = (uint16_t)key_bytes;
    return keys;
}

/* Mark all elements as changed. The first loop sets four slots at a time. */
static void set_all_dirty(struct run *r)
{
    unsigned count = r->count, i = 0;

    for (; i + 4 <= count; i += 4) {
        uint64_t slots;

        memcpy(&slots, &r->slots[i], sizeof slots);
        slots |= DIRTY_NOW * UINT64_C(0x0001000100010001);
        memcpy(&r->slots[i], &slots, sizeof slots);
    }
    for (; i < count; i++) {
        r->slots[i] |= DIRTY_NOW;
    }
}

/* The id is only added to each hash (item_hash_element), so the sum can be
 * corrected without hashing. */
void run_set_id(struct store_item *item, uint64_t id, uint32_t epoch)
{
    struct run *r = writable(item);

    r->sum.high += (id - place_get_number(anchor_of(item))) * r->count;
    store_item_set_id(item, id, epoch);
    set_all_dirty(r);
}

struct store_item *run_copy(const struct store_item *item, uint64_t id,
                            uint32_t epoch, uint32_t *element_max)
{
    uint64_t old_id = place_get_number(anchor_of(item));
    struct store_item *copy =
        clone_as(item, store_item_key(item), used_bytes(run_of(item)));

    if (copy == NULL) {
        return NULL;
    }
    run_set_id(copy, id, epoch);
    /* The correction of the sum is valid only for the ids of "movable"
     * collections, whose hashes do not cover the id (head.h). */
    if (!head_id_is_movable(old_id) || !head_id_is_movable(id)) {
        writable(copy)->sum = (struct checksum128){0, 0};
        (void)run_hash(copy, 0, run_of(copy)->count, element_max);
    }
    return copy;
}

/* ---- invariants ---- */

void run_check(const struct store_item *item, bool is_hashed)
{
    const struct run *r = run_of(item);
    struct checksum128 sum = {0, 0};
    size_t record_bytes = 0, data_bytes = 0;

    assert(r->count > 0 && r->count <= RUN_COUNT_MAX);
    assert(r->size == store_item_bytes(item) && r->size <= OFFSET_MASK);
    assert(r->record_bytes <= r->heap_bytes && free_bytes(r) < r->size);
    for (unsigned i = 0; i < r->count; i++) {
        struct store_item *element = run_element(item, i, STORE_ELEMENT);
        bool found;

        assert(element != NULL);
        assert(run_find(item, store_item_key(element), &found) == i && found);
        hash_add(&sum, store_item_hash(element));
        data_bytes += item_data_bytes(element);
        record_bytes += record_size(record_at(item, i));
        store_item_unref(element);
    }
    assert(record_bytes == r->record_bytes && data_bytes == r->data_bytes);
    assert(!is_hashed || checksum128_equal(sum, r->sum));
}
