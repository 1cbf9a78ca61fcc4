/*
 * The packed form of a small collection: all elements in the value of its key.
 *
 * The value is a u8 count, followed by the elements in order. An element is:
 *   hash: name, value
 *   set: name
 *   list: value
 *   sorted set: name, number
 *
 * A name or value is its size as a varint, followed by its bytes; a number is 8
 * bytes. This layout and the two limits below are part of the state hash and of
 * snapshots, so they must not change.
 */
#ifndef NODE_STORE_PACKED_H
#define NODE_STORE_PACKED_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

enum { PACKED_COUNT_MAX = 128, PACKED_BYTES_MAX = 4096 };

/* A list element has an empty name, and a member of a set an empty value. */
struct element {
    struct bytes name, value;
};

struct packed {
    uint8_t type;
    /* The encoded elements, borrowed or in `copy`; size 0: no elements. */
    struct bytes data;
    /* A writable copy of the data, made by the first change; NULL: none. */
    uint8_t *copy;
};

/* The position of an element, or of the end. */
struct packed_at {
    unsigned rank;
    size_t offset, size;
    struct element element; /* borrowed until the next change */
};

unsigned packed_count(const struct packed *p);
/* Move to the first or to the next element. False at the end. */
bool packed_first(const struct packed *p, struct packed_at *at);
bool packed_advance(const struct packed *p, struct packed_at *at);
/* Find an element by name or by rank. If there is none, return false and set
 * *at to the end. */
bool packed_find(const struct packed *p, struct bytes name,
                 struct packed_at *at);
bool packed_find_rank(const struct packed *p, uint64_t rank,
                      struct packed_at *at);
/* In a sorted set, set *at to the first element that does not sort before e, by
 * value and then by name; or to the end if there is none. */
void packed_find_sorted(const struct packed *p, const struct element *e,
                        struct packed_at *at);

/* Whether the packed form has space for e. old: the element that e replaces, or
 * NULL. */
bool packed_fits(const struct packed *p, const struct packed_at *old,
                 const struct element *e);
/* Remove n elements at a position, and put e there unless it is NULL. e must
 * fit, and may borrow from p. Errors: ERR_NOMEM. */
int packed_splice(struct packed *p, const struct packed_at *at, unsigned n,
                  const struct element *e);
/* Free the writable copy, and make p empty. */
void packed_clear(struct packed *p);

/* Visits the elements in either direction. */
struct packed_iter {
    unsigned rank; /* the position of the next element */
    /* For the reverse direction: the offsets of the elements 0 to rank. */
    uint16_t offsets[PACKED_COUNT_MAX];
    /* For the forward direction: the offset of the next element. */
    size_t offset;
};
/* Start at a rank, which must exist. Call packed_next only while an element is
 * left. */
void packed_seek(struct packed_iter *it, const struct packed *p, unsigned rank);
void packed_next(struct packed_iter *it, const struct packed *p, bool reverse,
                 struct element *e);

#endif
