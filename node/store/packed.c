/* The packed form of a small collection: all elements are encoded in one
 * value. */
#include "node/store/packed.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/store/place.h"
#include "node/store/store.h"
#include "util/err.h"

enum { COUNT_SIZE = 1, NUMBER_SIZE = 8 };

static inline struct bytes get_sized(struct byte_reader *r)
{
    struct bytes b;

    b.size = (size_t)byte_get_varint(r);
    b.data = byte_get(r, b.size);
    b.size = r->failed ? 0 : b.size;
    return b;
}

/* Decode the element at an offset, and return its encoded size; 0 if there is
 * no element. */
static inline __attribute__((always_inline)) size_t
decode(const struct packed *p, size_t offset, struct element *e)
{
    struct byte_reader r;

    memset(e, 0, sizeof *e);
    if (offset >= p->data.size) {
        return 0;
    }
    r = byte_reader(p->data.data + offset, p->data.size - offset);
    if (p->type != STORE_LIST) {
        e->name = get_sized(&r);
    }
    if (p->type == STORE_ZSET) {
        e->value.data = byte_get(&r, NUMBER_SIZE);
        e->value.size = r.failed ? 0 : NUMBER_SIZE;
    } else if (p->type != STORE_SET) {
        e->value = get_sized(&r);
    }
    return r.failed ? 0 : p->data.size - offset - byte_left(&r);
}

static size_t encoded_size(uint8_t type, const struct element *e)
{
    size_t size = e->name.size + e->value.size;

    if (type != STORE_LIST) {
        size += byte_varint_size(e->name.size);
    }
    if (type == STORE_HASH || type == STORE_LIST) {
        size += byte_varint_size(e->value.size);
    }
    return size;
}

static void encode(uint8_t type, const struct element *e, struct byte_writer *w)
{
    if (type != STORE_LIST) {
        byte_put_varint(w, e->name.size);
        byte_put(w, e->name.data, e->name.size);
    }
    if (type == STORE_HASH || type == STORE_LIST) {
        byte_put_varint(w, e->value.size);
    }
    byte_put(w, e->value.data, e->value.size);
}

/* ---- searching ---- */

unsigned packed_count(const struct packed *p)
{
    unsigned n = p->data.size > 0 ? p->data.data[0] : 0;

    return n < PACKED_COUNT_MAX ? n : PACKED_COUNT_MAX;
}

static size_t end_offset(const struct packed *p)
{
    return p->data.size > 0 ? p->data.size : COUNT_SIZE;
}

/* The searches inline this and step through a local position, which then stays
 * in registers. */
static inline __attribute__((always_inline)) bool
advance(const struct packed *p, struct packed_at *at)
{
    at->rank++;
    at->offset += at->size;
    at->size = decode(p, at->offset, &at->element);
    return at->size > 0;
}

static const struct packed_at before_first = {.rank = -1U,
                                              .offset = COUNT_SIZE};

bool packed_advance(const struct packed *p, struct packed_at *at)
{
    return advance(p, at);
}

bool packed_first(const struct packed *p, struct packed_at *at)
{
    *at = before_first;
    return packed_advance(p, at);
}

/* Names often begin alike, so their endings are compared first. */
static inline bool is_same_name(struct bytes a, struct bytes b)
{
    return a.size == b.size &&
           (a.size < 2 ||
            memcmp(a.data + a.size - 2, b.data + b.size - 2, 2) == 0) &&
           bytes_compare(a, b) == 0;
}

bool packed_find(const struct packed *p, struct bytes name,
                 struct packed_at *at)
{
    struct packed_at here = before_first;

    while (advance(p, &here) && !is_same_name(here.element.name, name)) {
    }
    *at = here;
    return here.size > 0;
}

bool packed_find_rank(const struct packed *p, uint64_t rank,
                      struct packed_at *at)
{
    struct packed_at here = before_first;

    if (rank >= packed_count(p)) {
        memset(at, 0, sizeof *at);
        at->rank = packed_count(p);
        at->offset = end_offset(p);
        return false;
    }
    while (advance(p, &here) && here.rank < rank) {
    }
    *at = here;
    return here.size > 0;
}

static bool is_before(const struct element *a, const struct element *b)
{
    uint64_t x = place_get_number(a->value.data);
    uint64_t y = place_get_number(b->value.data);

    return x != y ? x < y : bytes_compare(a->name, b->name) < 0;
}

void packed_find_sorted(const struct packed *p, const struct element *e,
                        struct packed_at *at)
{
    struct packed_at here = before_first;

    while (advance(p, &here) && is_before(&here.element, e)) {
    }
    *at = here;
}

/* ---- changing ---- */

bool packed_fits(const struct packed *p, const struct packed_at *old,
                 const struct element *e)
{
    size_t rest = end_offset(p) - (old != NULL ? old->size : 0);

    return (old != NULL || packed_count(p) < PACKED_COUNT_MAX) &&
           rest + encoded_size(p->type, e) <= PACKED_BYTES_MAX;
}

static int make_copy(struct packed *p)
{
    size_t size = end_offset(p);

    if (p->copy != NULL) {
        return 0;
    }
    p->copy = malloc(size > PACKED_BYTES_MAX ? size : PACKED_BYTES_MAX);
    if (p->copy == NULL) {
        return ERR_NOMEM;
    }
    p->copy[0] = 0;
    if (p->data.size > 0) {
        memcpy(p->copy, p->data.data, size);
    }
    p->data = (struct bytes){p->copy, size};
    return 0;
}

int packed_splice(struct packed *p, const struct packed_at *at, unsigned n,
                  const struct element *e)
{
    /* Encode e here first, because it may point into the bytes that are moved
     * below. */
    uint8_t encoded[PACKED_BYTES_MAX];
    struct byte_writer w = byte_writer(encoded, sizeof encoded);
    struct packed_at end = *at;
    size_t size;

    if (e != NULL) {
        encode(p->type, e, &w);
    }
    assert(!w.failed);
    size = (size_t)(w.at - encoded);
    for (unsigned i = 0; i < n; i++) {
        (void)packed_advance(p, &end);
    }
    if (make_copy(p) != 0) {
        return ERR_NOMEM;
    }
    memmove(p->copy + at->offset + size, p->copy + end.offset,
            p->data.size - end.offset);
    memcpy(p->copy + at->offset, encoded, size);
    p->data.size = p->data.size - (end.offset - at->offset) + size;
    p->copy[0] = (uint8_t)(p->copy[0] - n + (e != NULL));
    return 0;
}

void packed_clear(struct packed *p)
{
    free(p->copy);
    p->copy = NULL;
    p->data = (struct bytes){NULL, 0};
}

/* ---- visiting ---- */

void packed_seek(struct packed_iter *it, const struct packed *p, unsigned rank)
{
    struct packed_at at;

    assert(rank < PACKED_COUNT_MAX);
    (void)packed_first(p, &at);
    it->offsets[0] = (uint16_t)at.offset;
    while (at.rank < rank) {
        (void)packed_advance(p, &at);
        it->offsets[at.rank] = (uint16_t)at.offset;
    }
    it->rank = rank;
    it->offset = at.offset;
}

void packed_next(struct packed_iter *it, const struct packed *p, bool reverse,
                 struct element *e)
{
    if (reverse) {
        (void)decode(p, it->offsets[it->rank--], e);
    } else {
        it->offset += decode(p, it->offset, e);
    }
}
