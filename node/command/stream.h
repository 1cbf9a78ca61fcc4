/* How a stream is stored in a collection, and functions to read and build it.
 *
 * element    name              value
 * entry      'e' id            varint n | n * (text field, text value), or
 *                              varint 0 | a text for each shared field
 * shared     'f'               varint n | n * text field
 * group      'g' name          varint number, last ms, last seq, n_read + 1
 * consumer   'm' group name    varint number, seen_ms, active_ms
 * its name   'n' group number  name
 * pending    'p' group id      u64 big-endian number of the consumer (the
 *                              owner) | varint delivered_ms, n_deliveries
 * state      u64 last ms, last seq, largest deleted ms, its seq, n_added,
 *            length, last_number, 0                           (little-endian)
 *
 * In a name, a number is u8 size and that many bytes, big-endian and without
 * leading zeros, so names sort as their numbers do. `id` is two numbers, and
 * `group` the number of a group. A text is a varint size and bytes. The shared
 * fields are those of the last entry that was added to an empty stream, unless
 * they exceed STREAM_SHARED_MAX. All this is part of the state hash and of
 * snapshots.
 *
 * Calling sequence: collection_open or collection_create of `c`, stream_load,
 * any reads and changes, and after a change stream_save or collection_discard.
 * Results and iterators are borrowed until the next change. A lack of memory is
 * handled as in collection.h. */
#ifndef NODE_COMMAND_STREAM_H
#define NODE_COMMAND_STREAM_H

#include "node/store/collection.h"

enum {
    STREAM_NAME_MAX = 4096,  /* bytes of the name of a group or consumer */
    STREAM_SHARED_MAX = 256, /* bytes of the value of the shared fields */
    STREAM_ENTRY_MAX = STORE_VALUE_MAX, /* of stream_entry_size */
    STREAM_READ_UNKNOWN = -1
};

struct stream_id {
    uint64_t ms, seq;
};

#define STREAM_ID_MIN ((struct stream_id){0, 0})
#define STREAM_ID_MAX ((struct stream_id){UINT64_MAX, UINT64_MAX})

static inline int stream_id_compare(struct stream_id a, struct stream_id b)
{
    if (a.ms != b.ms) {
        return a.ms < b.ms ? -1 : 1;
    }
    return a.seq < b.seq ? -1 : a.seq > b.seq;
}

struct stream {
    struct collection c;
    /* The caller may change these. No entry has an id after last_id. */
    struct stream_id last_id, max_deleted_id;
    uint64_t n_added; /* entries, ever */
    /* For the caller to read. */
    uint64_t length;

    uint64_t last_number; /* of a group or consumer; none is used twice */
    bool has_read_shared;
    size_t shared_size; /* 0: there are no shared fields */
    uint8_t shared[STREAM_SHARED_MAX];
};

struct stream_entry {
    struct stream_id id;
    uint64_t n_fields;
    size_t size; /* at least the bytes of its fields and values */
    bool is_shared;
    struct byte_reader fields, values;
};

struct stream_group {
    struct bytes name;
    uint64_t number;          /* 0: not stored yet */
    struct stream_id last_id; /* that was delivered */
    int64_t n_read;           /* entries through it, or STREAM_READ_UNKNOWN */
};

struct stream_consumer {
    struct bytes name;
    uint64_t number;    /* 0: not stored yet */
    uint64_t seen_ms;   /* its last read or claim */
    uint64_t active_ms; /* the last one that gave it an entry; 0: none */
};

/* An entry that was delivered and not acknowledged. It may have been deleted.
 */
struct stream_pending {
    struct stream_id id;
    uint64_t consumer; /* the number of one of the group */
    uint64_t delivered_ms, n_deliveries;
};

void stream_load(struct stream *s);
/* Errors: ERR_NOMEM, of any change. */
int stream_save(struct stream *s);

/* ---- ranges: found in O(log n), and valid until the next change ---- */

struct stream_range {
    uint64_t rank, n;
    bool by_owner;
};

/* By id, from first through last. The first entry of a stream has rank 0. */
struct stream_range stream_entries(const struct stream *s,
                                   struct stream_id first,
                                   struct stream_id last);
/* By name. */
struct stream_range stream_groups(const struct stream *s);
struct stream_range stream_consumers(const struct stream *s,
                                     const struct stream_group *g);
/* By id. consumer: its number; 0: those of all consumers. */
struct stream_range stream_pendings(const struct stream *s,
                                    const struct stream_group *g,
                                    uint64_t consumer, struct stream_id first,
                                    struct stream_id last);
static inline struct stream_range
stream_all_pendings(const struct stream *s, const struct stream_group *g,
                    uint64_t consumer)
{
    return stream_pendings(s, g, consumer, STREAM_ID_MIN, STREAM_ID_MAX);
}

struct stream_iter {
    struct stream *stream;
    uint64_t n_left;
    struct collection_iter elements;
};

/* reverse: start at the end; not for the pending entries of one consumer. */
void stream_seek(struct stream_iter *it, struct stream *s,
                 struct stream_range range, bool reverse);
/* The one that fits the range. False at its end. */
bool stream_next_entry(struct stream_iter *it, struct stream_entry *out);
bool stream_next_group(struct stream_iter *it, struct stream_group *out);
bool stream_next_consumer(struct stream_iter *it, struct stream_consumer *out);
bool stream_next_pending(struct stream_iter *it, struct stream_pending *out);

/* ---- entries ---- */

/* out may be NULL. */
bool stream_get_entry(struct stream *s, struct stream_id id,
                      struct stream_entry *out);
/* Call it n_fields times. */
void stream_next_field(struct stream_entry *e, struct bytes *field,
                       struct bytes *value);
/* Of the first or last entry; STREAM_ID_MIN if there is none. */
struct stream_id stream_end_id(struct stream *s, bool last);

/* pairs: a field, its value, and so on; n_fields is at least 1. */
uint64_t stream_entry_size(uint64_t n_fields, const struct bytes *pairs);
/* Add an entry of at most STREAM_ENTRY_MAX, whose id follows that of all
 * others. Sets last_id, and counts it in n_added. */
void stream_add(struct stream *s, struct stream_id id, uint64_t n_fields,
                const struct bytes *pairs);
/* True if it existed. Updates max_deleted_id. */
bool stream_delete(struct stream *s, struct stream_id id);
/* Remove the first n entries, which must exist. */
void stream_trim(struct stream *s, uint64_t n);

/* ---- groups. The get functions return false, and a new one with this name,
 * if there is none. The put functions add or replace, and give a new one its
 * number; its name must not exceed STREAM_NAME_MAX. ---- */

bool stream_get_group(const struct stream *s, struct bytes name,
                      struct stream_group *out);
void stream_put_group(struct stream *s, struct stream_group *g);
/* With its consumers and pending entries. */
void stream_remove_group(struct stream *s, const struct stream_group *g);

bool stream_get_consumer(const struct stream *s, const struct stream_group *g,
                         struct bytes name, struct stream_consumer *out);
struct bytes stream_consumer_name(const struct stream *s,
                                  const struct stream_group *g,
                                  uint64_t number);
void stream_put_consumer(struct stream *s, const struct stream_group *g,
                         struct stream_consumer *consumer);
/* With its pending entries, whose number it returns. */
uint64_t stream_remove_consumer(struct stream *s, const struct stream_group *g,
                                const struct stream_consumer *consumer);

/* If there is none, *out has the id and zeros. */
bool stream_get_pending(const struct stream *s, const struct stream_group *g,
                        struct stream_id id, struct stream_pending *out);
/* True if it is new. */
bool stream_put_pending(struct stream *s, const struct stream_group *g,
                        const struct stream_pending *p);
/* True if it existed. */
bool stream_remove_pending(struct stream *s, const struct stream_group *g,
                           struct stream_id id);

#endif
