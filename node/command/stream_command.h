/* What the commands on streams share: ids as text, opening a stream or a group,
 * and replies with entries.
 *
 * Functions that return bool and take a reply return false after writing an
 * error to it. */
#ifndef NODE_COMMAND_STREAM_COMMAND_H
#define NODE_COMMAND_STREAM_COMMAND_H

#include "node/command/elements.h"
#include "node/command/part.h"
#include "node/command/stream.h"

/* ---- ids ---- */

/* Parse an id of the form "ms-seq" or "ms"; the second form gets the given
 * `seq`. Returns false, without a reply, for any other text. */
bool stream_scan_id(struct bytes text, uint64_t seq, struct stream_id *out);
/* Like stream_scan_id with `seq` 0, but replies with an error for an invalid
 * id. */
bool stream_parse_id(struct bytes text, struct stream_id *out,
                     struct buffer *reply);
/* Are all of these arguments ids? */
bool stream_check_ids(uint32_t n, const struct bytes *texts,
                      struct buffer *reply);
/* Parse the start or end of a range: an id, "-", "+", or "(" followed by an id
 * that the range excludes. */
bool stream_parse_bound(struct bytes text, bool is_end, struct stream_id *out,
                        struct buffer *reply);
/* Change *id to the next higher id. Returns false if it is already the
 * highest. */
bool stream_id_advance(struct stream_id *id);

/* ---- streams and groups ---- */

/* Like command_open and command_save, but they send no keyspace
 * notifications. */
bool command_open_stream(struct command_env *env, struct bytes key,
                         struct stream *s, struct buffer *reply);
bool command_save_stream(struct command_env *env, struct stream *s,
                         struct buffer *reply);
/* Open a stream and one of its groups. If either is missing, reply with a
 * NOGROUP error that ends with `suffix`. */
bool command_open_group(struct command_env *env, struct bytes key,
                        struct bytes name, const char *suffix, struct stream *s,
                        struct stream_group *g, struct buffer *reply);
/* Get a group of an open stream, for XGROUP and XINFO. */
bool stream_require_group(const struct stream *s, struct bytes name,
                          struct stream_group *g, struct buffer *reply);
/* Check that a new group or consumer may be added: its name must not exceed
 * STREAM_NAME_MAX, and command_may_add must accept it. */
bool stream_may_add_name(struct command_env *env, struct bytes name,
                         struct buffer *reply);
/* Record that a consumer is reading or claiming at the current time. A new
 * consumer is created, and "xgroup-createconsumer" is sent for it. */
void stream_touch_consumer(const struct command_env *env, struct stream *s,
                           const struct stream_group *g,
                           struct stream_consumer *consumer, bool gets_entries);
/* The milliseconds from since_ms until the current time, or 0 if since_ms is in
 * the future. */
int64_t stream_idle_ms(const struct command_env *env, uint64_t since_ms);

/* Return how many entries were ever added up to and including `id`, or
 * STREAM_READ_UNKNOWN if deletions make that impossible to tell. first_id is
 * the id of the stream's first entry. n_known is the caller's own count, or
 * STREAM_READ_UNKNOWN; that count is returned unless XDEL has left a gap at or
 * after `id`. */
int64_t stream_count_through(const struct stream *s, struct stream_id first_id,
                             struct stream_id id, int64_t n_known);

/* ---- replies. `start` is the offset at which the whole reply began. ---- */

/* Shorten a range to its first `count` elements or, with `reverse`, to its
 * last. A `count` of 0 keeps all. */
struct stream_range stream_limit(struct stream_range range, uint64_t count,
                                 bool reverse);
void stream_reply_id(struct stream_id id, struct buffer *reply);
/* Reply with one entry. Returns the units of work, for command_reply_fits. */
uint64_t stream_reply_entry(const struct command_env *env,
                            struct stream_entry *e, struct buffer *reply);
/* The bytes that an entry counts against the size limit of one reply (part.h).
 * Like stream_reply_entry, it consumes the fields of *e, so they cannot be read
 * again. */
uint64_t stream_part_bytes(const struct command_env *env,
                           struct stream_entry *e);
/* Like stream_part_bytes, for the entry with this id; 0 if it was deleted. */
uint64_t stream_part_bytes_of(const struct command_env *env, struct stream *s,
                              struct stream_id id);
/* Reply with an array of the entries in a range. */
bool stream_reply_entries(struct command_env *env, struct stream *s,
                          struct stream_range range, bool reverse,
                          struct buffer *reply, size_t start);
/* Insert the header of an array or map before its n elements, which are already
 * written from the offset `at` on. */
void stream_reply_head(size_t at, uint64_t n, bool is_map,
                       struct buffer *reply);
/* Remove the partial reply from the offset `start` up to `at`, and keep only
 * the error that begins at `at`. */
void stream_reply_only_error(size_t start, size_t at, struct buffer *reply);
/* Reply with a pending entry. `consumer` is the name of its owner, or NULL to
 * omit that. time_ms is its idle time or its delivery time, whichever the
 * command shows. */
void stream_reply_pending(const struct stream_pending *p,
                          const struct bytes *consumer, int64_t time_ms,
                          struct buffer *reply);
/* The work of one search, and of writing this name into a reply. */
static inline uint64_t stream_name_work(struct bytes name)
{
    return COMMAND_WORK_SEARCH + name.size / COMMAND_WORK_BYTES;
}

#endif
