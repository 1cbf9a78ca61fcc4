/* Implements collection.h. Each function passes the call to the packed form of
 * a small collection (packed.h) or to the tree form (unpacked.h). */
#include "node/store/collection.h"

#include <assert.h>
#include <string.h>

#include "node/store/elements.h"
#include "node/store/fields.h"
#include "node/store/unpacked.h"
#include "util/err.h"
#include "util/number.h"

static const struct bytes none = {NULL, 0};

static bool is_packed(const struct collection *c)
{
    return c->head.id == 0;
}

/* Count the work of one search and of n_bytes of arguments, so that a long
 * command can pause here. In the packed form, a search reads up to 4 KiB. */
static void pace(const struct collection *c, size_t n_bytes)
{
    store_pace(c->store, STORE_WORK_SEARCH + n_bytes / STORE_WORK_BYTES);
}

/* ---- the head ---- */

void collection_open(struct collection *c, struct store *s, unsigned db,
                     struct bytes key, uint8_t type,
                     const struct store_item *item)
{
    memset(c, 0, sizeof *c);
    c->type = type;
    c->store = s;
    c->db = db;
    c->key = key;
    c->packed.type = type;
    if (item == NULL) {
        return;
    }
    assert(store_item_kind(item) == type);
    c->expire_ms = store_item_expire_ms(item);
    if (store_type_is_tree(store_item_type(item))) {
        (void)head_decode(store_item_type(item), store_item_value(item),
                          &c->head);
        c->count = c->head.count;
    } else {
        c->packed.data = store_item_value(item);
        c->count = packed_count(&c->packed);
    }
}

void collection_create(struct collection *c, struct store *s, unsigned db,
                       struct bytes key, uint8_t type)
{
    collection_open(c, s, db, key, type, NULL);
    c->changed = true;
}

static void clear(struct collection *c)
{
    unpacked_clear(c);
    packed_clear(&c->packed);
}

static int write_head(struct collection *c)
{
    uint8_t space[HEAD_SIZE_MAX];
    uint8_t type = is_packed(c) ? c->type : c->type | STORE_TREE;
    int rc;

    if (c->count == 0 && c->type != STORE_STREAM) {
        rc = store_delete(c->store, c->db, c->key);
        return rc == ERR_NOTFOUND ? 0 : rc;
    }
    if (c->head.first_ms != 0) {
        fields_update_head(c);
    }
    rc = elements_begin(c->store, NULL);
    if (rc == 0) {
        rc = store_set(c->store, c->db, c->key,
                       is_packed(c) ? c->packed.data
                                    : head_encode(type, &c->head, space),
                       type, c->expire_ms);
    }
    c->owns_id &= rc != 0;
    return rc;
}

int collection_save(struct collection *c)
{
    if (c->changed && c->type == STORE_STREAM && is_packed(c)) {
        unpacked_begin(c);
    }
    if (c->changed && !c->store->has_failed && write_head(c) != 0) {
        c->store->has_failed = true;
    }
    if (c->changed && !is_packed(c)) {
        largest_note_head(c->store, c->type, &c->head);
    }
    collection_discard(c);
    return c->store->has_failed ? ERR_NOMEM : 0;
}

void collection_discard(struct collection *c)
{
    uint64_t count = c->count;

    clear(c);
    c->count = count;
    c->changed = false;
}

void collection_fail(struct collection *c)
{
    c->store->has_failed = true;
}

bool collection_exists(const struct collection *c)
{
    return c->count > 0 || (c->type == STORE_STREAM && !is_packed(c));
}

uint64_t collection_bytes(const struct collection *c)
{
    return is_packed(c) ? c->packed.data.size : c->head.bytes;
}

uint64_t collection_element_max(const struct collection *c)
{
    return is_packed(c) ? c->packed.data.size : c->head.element_max;
}

enum {
    /* Overhead of one item: its header, rounding, and its share of the tree. */
    ITEM_BYTES = 44,
    INDEX_BYTES = 18, /* the bytes of one member in the index by score */
    TIMED_BYTES = 72, /* an expiry, and a short name in the index */
    /* Bytes of each element's key that a run (run.h) does not store. */
    RUN_SAVES = 10,
    LAST_RUN_BYTES = 160, /* its header and its unused space */
    OWNED_BYTES = 70,  /* the item of a pending entry in the index by owner */
    PENDING_BYTES = 35 /* the usual key and value of a pending entry */
};

/* The memory of elements that are stored in runs if they are short. */
static uint64_t run_memory(uint64_t count, uint64_t bytes)
{
    return bytes > count * RUN_SAVES && bytes <= count * RUN_VALUE_MAX
               ? bytes - count * RUN_SAVES
               : bytes + count * ITEM_BYTES;
}

uint64_t collection_memory(const struct collection *c, bool with_runs)
{
    uint64_t count = c->head.count, bytes = c->head.bytes;
    uint64_t as_items = bytes + count * ITEM_BYTES;

    if (c->head.first_ms != 0) {
        return as_items + count * TIMED_BYTES;
    }
    if (c->type == STORE_ZSET) {
        return with_runs ? as_items + count * INDEX_BYTES : 2 * as_items;
    }
    return with_runs && (c->type == STORE_LIST || c->type == STORE_STREAM)
               ? run_memory(count, bytes)
               : as_items;
}

uint64_t collection_stream_memory(const struct collection *c,
                                  uint64_t n_entries)
{
    uint64_t n_others = number_excess(c->head.count, n_entries);
    uint64_t entry_bytes =
        number_excess(c->head.bytes, n_others * PENDING_BYTES);

    return run_memory(n_entries, entry_bytes) +
           (n_entries > 0 ? LAST_RUN_BYTES : 0) + c->head.bytes - entry_bytes +
           n_others * ITEM_BYTES + unpacked_count_ordered(c) * OWNED_BYTES;
}

const uint8_t *collection_state(const struct collection *c)
{
    return c->head.state;
}

void collection_set_state(struct collection *c,
                          const uint8_t state[HEAD_STATE_SIZE])
{
    memcpy(c->head.state, state, HEAD_STATE_SIZE);
    c->changed = true;
}

/* ---- changing the form ---- */

static uint8_t element_type(const struct collection *c)
{
    return c->type == STORE_ZSET ? STORE_SCORED : STORE_ELEMENT;
}

/* Convert a packed collection to the tree form, which it then keeps until it is
 * empty. Elements that were borrowed from the packed form stay valid. Returns
 * false if there is no memory. */
static bool unpack(struct collection *c)
{
    struct packed_at at;

    if (!is_packed(c)) {
        return true;
    }
    unpacked_begin(c);
    for (bool more = packed_first(&c->packed, &at);
         more && !c->store->has_failed;
         more = packed_advance(&c->packed, &at)) {
        pace(c, 0);
        if (c->type == STORE_LIST) {
            unpacked_insert(c, c->count, at.element.value);
        } else {
            unpacked_put(c, &at.element, element_type(c));
        }
    }
    return !c->store->has_failed;
}

static bool fits(const struct collection *c, const struct packed_at *old,
                 const struct element *e)
{
    return is_packed(c) && c->type != STORE_STREAM &&
           packed_fits(&c->packed, old, e);
}

static void splice(struct collection *c, const struct packed_at *at, unsigned n,
                   const struct element *e)
{
    c->store->has_failed |= packed_splice(&c->packed, at, n, e) != 0;
    c->count = packed_count(&c->packed);
    c->changed = true;
}

void collection_copy(struct collection *to, const struct collection *from)
{
    assert(to->count == 0 && is_packed(to) && to->type == from->type);
    assert(from->n_hidden == 0);
    to->changed = true;
    if (is_packed(from)) {
        to->packed.data = from->packed.data;
        to->count = from->count;
    } else if (unpack(to)) {
        collection_set_state(to, from->head.state);
        to->head.first_ms = from->head.first_ms;
        unpacked_copy(to, from, 0, from->count);
    }
}

/* ---- by name ---- */

bool collection_get(const struct collection *c, struct bytes name,
                    struct bytes *value)
{
    struct packed_at at;

    pace(c, name.size);
    if (!is_packed(c)) {
        return unpacked_get(c, name, value);
    }
    if (!packed_find(&c->packed, name, &at)) {
        return false;
    }
    if (value != NULL) {
        *value = at.element.value;
    }
    return true;
}

/* Give a member of a packed sorted set a new score, and move it to its new
 * rank. e is copied first, because it may point into the old element. */
static void move_sorted(struct collection *c, const struct packed_at *old,
                        const struct element *e)
{
    uint8_t copy[PACKED_BYTES_MAX];
    struct element moved = {{copy, e->name.size},
                            {copy + e->name.size, e->value.size}};
    struct byte_writer w = byte_writer(copy, sizeof copy);
    struct packed_at at;

    byte_put(&w, e->name.data, e->name.size);
    byte_put(&w, e->value.data, e->value.size);
    splice(c, old, 1, NULL);
    packed_find_sorted(&c->packed, &moved, &at);
    splice(c, &at, 0, &moved);
}

/* Add or replace an element in the packed form. False if it does not fit. */
static bool put_packed(struct collection *c, const struct element *e)
{
    struct packed_at at;
    bool found = packed_find(&c->packed, e->name, &at);

    if (found && c->type == STORE_SET) {
        return true;
    }
    if (!fits(c, found ? &at : NULL, e)) {
        return false;
    }
    if (c->type == STORE_ZSET && found) {
        move_sorted(c, &at, e);
        return true;
    }
    if (c->type == STORE_ZSET) {
        packed_find_sorted(&c->packed, e, &at);
    }
    splice(c, &at, found, e);
    return true;
}

static bool put(struct collection *c, const struct element *e, uint8_t type)
{
    uint64_t before = c->count;

    assert(c->type != STORE_LIST);
    assert(c->type != STORE_SET || e->value.size == 0);
    assert(c->type != STORE_ZSET || e->value.size == COLLECTION_NUMBER_SIZE);
    pace(c, e->name.size + e->value.size);
    if (c->n_hidden > 0) {
        fields_put(c, e, 0);
    } else if (!c->store->has_failed && !(is_packed(c) && put_packed(c, e)) &&
               unpack(c)) {
        unpacked_put(c, e, type);
    }
    return c->count > before;
}

bool collection_put(struct collection *c, struct bytes name, struct bytes value)
{
    return put(c, &(struct element){name, value}, element_type(c));
}

bool collection_put_field(struct collection *c, struct bytes name,
                          struct bytes value, uint64_t expire_ms)
{
    uint64_t before = c->count;

    assert(c->type == STORE_HASH);
    if (expire_ms == 0 && c->head.first_ms == 0) {
        return collection_put(c, name, value);
    }
    pace(c, name.size + value.size);
    if (!c->store->has_failed && unpack(c)) {
        fields_put(c, &(struct element){name, value}, expire_ms);
    }
    return c->count > before;
}

bool collection_put_owned(struct collection *c, struct bytes name,
                          struct bytes value)
{
    assert(c->type == STORE_STREAM && value.size >= COLLECTION_NUMBER_SIZE);
    return put(c, &(struct element){name, value}, STORE_OWNED);
}

bool collection_remove(struct collection *c, struct bytes name)
{
    uint64_t before = c->count;
    struct packed_at at;

    pace(c, name.size);
    if (c->store->has_failed ||
        (c->n_hidden > 0 && !unpacked_get(c, name, NULL))) {
        return false;
    }
    if (!is_packed(c)) {
        unpacked_remove(c, name);
    } else if (packed_find(&c->packed, name, &at)) {
        splice(c, &at, 1, NULL);
    }
    return c->count < before;
}

uint64_t collection_scan(const struct collection *c,
                         enum collection_cursors form, uint64_t cursor,
                         uint64_t count, collection_visit_cb *cb, void *ctx)
{
    struct packed_at at;
    bool more;

    pace(c, 0);
    if (!is_packed(c)) {
        return unpacked_scan(c, form, cursor, count, cb, ctx);
    }
    more = packed_first(&c->packed, &at);
    while (more && cb(ctx, &at.element)) {
        more = packed_advance(&c->packed, &at);
    }
    return 0;
}

/* ---- by rank ---- */

static void seek(struct collection_iter *it, const struct collection *c,
                 uint64_t rank, uint64_t count)
{
    pace(c, 0);
    it->collection = c;
    it->n_left = rank >= count ? 0 : it->reverse ? rank + 1 : count - rank;
    if (it->n_left == 0 || c->store->has_failed) {
        /* After a failed allocation, the index may lack elements, so return
         * none. */
        it->n_left = 0;
    } else if (is_packed(c)) {
        packed_seek(&it->packed, &c->packed, (unsigned)rank);
    } else {
        assert(c->n_hidden == 0 || (rank == 0 && !it->reverse));
        unpacked_seek(it, rank);
    }
}

void collection_seek(struct collection_iter *it, const struct collection *c,
                     uint64_t rank, bool reverse)
{
    it->reverse = reverse;
    it->by_number = c->type == STORE_ZSET;
    seek(it, c, rank, c->count);
}

void collection_seek_owned(struct collection_iter *it,
                           const struct collection *c, uint64_t rank)
{
    it->reverse = false;
    it->by_number = true;
    seek(it, c, rank, is_packed(c) ? 0 : unpacked_count_ordered(c));
}

bool collection_next(struct collection_iter *it, struct element *e)
{
    const struct collection *c = it->collection;

    if (it->n_left == 0) {
        return false;
    }
    it->n_left--;
    if (is_packed(c)) {
        packed_next(&it->packed, &c->packed, it->reverse, e);
    } else {
        unpacked_next(it, e);
    }
    store_pace(c->store, STORE_WORK_VISIT +
                             (e->name.size + e->value.size) / STORE_WORK_BYTES);
    return true;
}

struct element collection_at(const struct collection *c, uint64_t rank)
{
    static const uint8_t zero[COLLECTION_NUMBER_SIZE];
    struct element e = {none, {zero, c->type == STORE_ZSET ? sizeof zero : 0}};
    struct collection_iter it;

    assert(c->type != STORE_STREAM);
    assert(rank < c->count || c->store->has_failed);
    if (c->n_hidden > 0) {
        return fields_at(c, rank);
    }
    collection_seek(&it, c, rank, rank + 1 == c->count);
    (void)collection_next(&it, &e);
    return e;
}

void collection_remove_range(struct collection *c, uint64_t rank, uint64_t n)
{
    struct packed_at at;

    if (n == 0 || c->store->has_failed) {
        return;
    }
    assert(n <= c->count && rank <= c->count - n);
    pace(c, 0);
    if (n == c->count && c->type != STORE_STREAM) {
        clear(c);
        c->changed = true;
    } else if (is_packed(c)) {
        (void)packed_find_rank(&c->packed, rank, &at);
        splice(c, &at, (unsigned)n, NULL);
    } else {
        unpacked_remove_range(c, rank, n);
    }
}

/* Insert a value at a rank of a list if n_old is 0, or replace the value at
 * that rank if n_old is 1. */
static void put_at(struct collection *c, uint64_t rank, unsigned n_old,
                   struct bytes value)
{
    struct element e = {none, value};
    struct packed_at at;

    pace(c, value.size);
    if (c->store->has_failed) {
        return;
    }
    assert(c->type == STORE_LIST && rank + n_old <= c->count);
    if (is_packed(c)) {
        (void)packed_find_rank(&c->packed, rank, &at);
        if (fits(c, n_old > 0 ? &at : NULL, &e)) {
            splice(c, &at, n_old, &e);
            return;
        }
    }
    if (unpack(c)) {
        (n_old > 0 ? unpacked_replace : unpacked_insert)(c, rank, value);
    }
}

void collection_insert(struct collection *c, uint64_t rank, struct bytes value)
{
    put_at(c, rank, 0, value);
}

void collection_push(struct collection *c, bool at_end,
                     const struct bytes *values, size_t n)
{
    for (size_t i = 0; i < n && !c->store->has_failed;) {
        collection_insert(c, at_end ? c->count : 0, values[i++]);
        if (i < n && values[i].size <= RUN_VALUE_MAX && !is_packed(c) &&
            !c->store->has_failed) {
            i += unpacked_push(c, at_end, values + i, n - i);
        }
    }
}

void collection_append(struct collection *c, const struct collection *from,
                       uint64_t rank, uint64_t n)
{
    /* If c is still empty, take the elements with their sort keys (place.h).
     * Whole runs can then be moved without hashing each element again. That
     * needs a "movable" id, for which the hashes can be corrected (head.h). */
    if (c->count == 0 && is_packed(c) && n > PACKED_COUNT_MAX &&
        head_id_is_movable(from->head.id)) {
        if (unpack(c)) {
            unpacked_take(c, from, rank, n);
        }
        return;
    }
    while (n > 0 && !c->store->has_failed) {
        struct bytes values[RUN_COUNT_MAX];
        struct collection_iter it;
        struct element e;
        size_t n_values = 0;

        collection_seek(&it, from, rank, false);
        while (n_values < n && n_values < RUN_COUNT_MAX &&
               collection_next(&it, &e)) {
            values[n_values++] = e.value;
        }
        collection_push(c, true, values, n_values);
        rank += n_values;
        n -= n_values;
    }
}

void collection_replace(struct collection *c, uint64_t rank, struct bytes value)
{
    put_at(c, rank, 1, value);
}

uint64_t collection_rank_of_number(const struct collection *c,
                                   const uint8_t number[COLLECTION_NUMBER_SIZE],
                                   struct bytes name)
{
    struct element e = {name, {number, COLLECTION_NUMBER_SIZE}};
    struct packed_at at;

    pace(c, name.size);
    if (!is_packed(c)) {
        return unpacked_rank(c, e.value, name);
    }
    packed_find_sorted(&c->packed, &e, &at);
    return at.rank;
}

uint64_t collection_count_owned(const struct collection *c, uint64_t owner)
{
    pace(c, 0);
    return is_packed(c) ? 0 : unpacked_count_owned(c, owner);
}

uint64_t collection_rank_of_name(const struct collection *c, struct bytes name)
{
    assert(c->type == STORE_STREAM);
    pace(c, name.size);
    return is_packed(c) ? 0 : unpacked_rank(c, none, name);
}
