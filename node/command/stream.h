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
    /* The most bytes in the name of a group or consumer. */
    STREAM_NAME_MAX = 4096,
    STREAM_SHARED_MAX = 256, /* the most bytes of the encoded shared fields */
    /* The largest allowed stream_entry_size. */
    STREAM_ENTRY_MAX = STORE_VALUE_MAX,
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
    /* The caller may change the next three fields. No entry may have an id
     * above last_id. */
    struct stream_id last_id, max_deleted_id;
    uint64_t n_added; /* all entries ever added, including deleted ones */
    /* The caller may read `length`, the number of entries, but not change
     * it. */
    uint64_t length;

    /* The last number given to a group or consumer; numbers are never
     * reused. */
    uint64_t last_number;
    bool has_read_shared;
    size_t shared_size; /* 0: there are no shared fields */
    uint8_t shared[STREAM_SHARED_MAX];
};

struct stream_entry {
    struct stream_id id;
    uint64_t n_fields;
    size_t size; /* an upper bound of the bytes of its fields and values */
    bool is_shared;
    struct byte_reader fields, values;
};

struct stream_group {
    struct bytes name;
    uint64_t number; /* 0: not stored yet */
    /* The id of the last entry delivered to the group. */
    struct stream_id last_id;
    /* The entries ever added up to and including last_id, or
     * STREAM_READ_UNKNOWN. */
    int64_t n_read;
};

struct stream_consumer {
    struct bytes name;
    uint64_t number;  /* 0: not stored yet */
    uint64_t seen_ms; /* the time of its last read or claim */
    /* The time of its last read or claim that got an entry; 0: never. */
    uint64_t active_ms;
};

/* An entry that was delivered to a consumer and is not acknowledged yet. The
 * entry itself may since have been deleted from the stream. */
struct stream_pending {
    struct stream_id id;
    uint64_t consumer; /* the number of the consumer that owns it */
    uint64_t delivered_ms, n_deliveries;
};

void stream_load(struct stream *s);
/* Save all changes. Errors: ERR_NOMEM, also if an earlier change ran out of
 * memory. */
int stream_save(struct stream *s);

/* ---- ranges: found in O(log n), and valid until the next change ---- */

struct stream_range {
    uint64_t rank, n;
    /* `rank` counts in the index of pending entries by consumer. */
    bool by_owner;
};

/* The entries whose ids are from `first` through `last`. The first entry of a
 * stream has rank 0. */
struct stream_range stream_entries(const struct stream *s,
                                   struct stream_id first,
                                   struct stream_id last);
/* All groups of a stream, and all consumers of a group, ordered by name. */
struct stream_range stream_groups(const struct stream *s);
struct stream_range stream_consumers(const struct stream *s,
                                     const struct stream_group *g);
/* The pending entries of a group whose ids are from `first` through `last`.
 * Only those of the consumer with the number `consumer` are included, unless
 * that is 0. */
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

/* Start iterating over a range. `reverse` starts at its end, and is not allowed
 * for the pending entries of a single consumer. */
void stream_seek(struct stream_iter *it, struct stream *s,
                 struct stream_range range, bool reverse);
/* Get the next element of the range. Use the function that matches the kind of
 * the range. Each returns false at the end. */
bool stream_next_entry(struct stream_iter *it, struct stream_entry *out);
bool stream_next_group(struct stream_iter *it, struct stream_group *out);
bool stream_next_consumer(struct stream_iter *it, struct stream_consumer *out);
bool stream_next_pending(struct stream_iter *it, struct stream_pending *out);

/* ---- entries ---- */

/* Find an entry by id; false if there is none. `out` may be NULL. */
bool stream_get_entry(struct stream *s, struct stream_id id,
                      struct stream_entry *out);
/* Get the next field of an entry, and its value. Call it e->n_fields times. */
void stream_next_field(struct stream_entry *e, struct bytes *field,
                       struct bytes *value);
/* The id of the first or last entry; STREAM_ID_MIN if the stream is empty. */
struct stream_id stream_end_id(struct stream *s, bool last);

/* The encoded size of an entry. `pairs` alternates fields and values, and
 * n_fields is at least 1. */
uint64_t stream_entry_size(uint64_t n_fields, const struct bytes *pairs);
/* Append an entry. Its size must not exceed STREAM_ENTRY_MAX, and its id must
 * be above all others. Updates last_id and n_added. */
void stream_add(struct stream *s, struct stream_id id, uint64_t n_fields,
                const struct bytes *pairs);
/* Delete an entry, and return true if it existed. Updates max_deleted_id. */
bool stream_delete(struct stream *s, struct stream_id id);
/* Remove the first n entries, which must exist. */
void stream_trim(struct stream *s, uint64_t n);

/* ---- groups and consumers. If the name does not exist, a get function returns
 * false and fills *out with a new group or consumer of that name. A put
 * function adds or replaces, and assigns a number to a new group or consumer.
 * The name must not exceed STREAM_NAME_MAX. ---- */

bool stream_get_group(const struct stream *s, struct bytes name,
                      struct stream_group *out);
void stream_put_group(struct stream *s, struct stream_group *g);
/* Remove a group with its consumers and pending entries. */
void stream_remove_group(struct stream *s, const struct stream_group *g);

bool stream_get_consumer(const struct stream *s, const struct stream_group *g,
                         struct bytes name, struct stream_consumer *out);
struct bytes stream_consumer_name(const struct stream *s,
                                  const struct stream_group *g,
                                  uint64_t number);
void stream_put_consumer(struct stream *s, const struct stream_group *g,
                         struct stream_consumer *consumer);
/* Remove a consumer and its pending entries. Returns how many pending entries
 * it had. */
uint64_t stream_remove_consumer(struct stream *s, const struct stream_group *g,
                                const struct stream_consumer *consumer);

/* Find a pending entry. If there is none, return false and fill *out with the
 * id and zeros. */
bool stream_get_pending(const struct stream *s, const struct stream_group *g,
                        struct stream_id id, struct stream_pending *out);
/* Add or replace a pending entry. Returns true if it is new. */
bool stream_put_pending(struct stream *s, const struct stream_group *g,
                        const struct stream_pending *p);
/* Remove a pending entry. Returns true if it existed. */
bool stream_remove_pending(struct stream *s, const struct stream_group *g,
                           struct stream_id id);

#endif
