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

/* "ms-seq", or "ms" with this seq. False, without a reply, if it is neither. */
bool stream_scan_id(struct bytes text, uint64_t seq, struct stream_id *out);
/* The same with seq 0. */
bool stream_parse_id(struct bytes text, struct stream_id *out,
                     struct buffer *reply);
/* Are all of these arguments ids? */
bool stream_check_ids(uint32_t n, const struct bytes *texts,
                      struct buffer *reply);
/* The start or end of a range: also "-", "+", or "(" before an excluded id. */
bool stream_parse_bound(struct bytes text, bool is_end, struct stream_id *out,
                        struct buffer *reply);
/* Change to the next id. False if there is none. */
bool stream_id_advance(struct stream_id *id);

/* ---- streams and groups ---- */

/* As command_open and command_save, but without events. */
bool command_open_stream(struct command_env *env, struct bytes key,
                         struct stream *s, struct buffer *reply);
bool command_save_stream(struct command_env *env, struct stream *s,
                         struct buffer *reply);
/* Open a stream and one of its groups, which must exist. suffix: of the error
 * that they do not. */
bool command_open_group(struct command_env *env, struct bytes key,
                        struct bytes name, const char *suffix, struct stream *s,
                        struct stream_group *g, struct buffer *reply);
/* Get a group of an open stream, for XGROUP and XINFO. */
bool stream_require_group(const struct stream *s, struct bytes name,
                          struct stream_group *g, struct buffer *reply);
/* command_may_add for a group or consumer, whose name may be too long. */
bool stream_may_add_name(struct command_env *env, struct bytes name,
                         struct buffer *reply);
/* Store that a consumer, which may be new, reads or claims now. Sends the
 * event of a new one. */
void stream_touch_consumer(const struct command_env *env, struct stream *s,
                           const struct stream_group *g,
                           struct stream_consumer *consumer, bool gets_entries);
/* The time since then, at least 0. */
int64_t stream_idle_ms(const struct command_env *env, uint64_t since_ms);

/* The entries that were ever added through an id, or STREAM_READ_UNKNOWN.
 * first_id: of the first entry. n_known: the result by counting, or
 * STREAM_READ_UNKNOWN; it holds unless XDEL has left a gap from the id on. */
int64_t stream_count_through(const struct stream *s, struct stream_id first_id,
                             struct stream_id id, int64_t n_known);

/* ---- replies. start: as in command_reply_fits. ---- */

/* At most the first `count` of a range, or the last ones; 0: all. */
struct stream_range stream_limit(struct stream_range range, uint64_t count,
                                 bool reverse);
void stream_reply_id(struct stream_id id, struct buffer *reply);
/* Returns its work, for command_reply_fits. */
uint64_t stream_reply_entry(const struct command_env *env,
                            struct stream_entry *e, struct buffer *reply);
/* Its size for part_take. Reads its fields, as stream_reply_entry does. */
uint64_t stream_part_bytes(const struct command_env *env,
                           struct stream_entry *e);
/* The same by its id; 0 if it was deleted. */
uint64_t stream_part_bytes_of(const struct command_env *env, struct stream *s,
                              struct stream_id id);
/* An array of entries. */
bool stream_reply_entries(struct command_env *env, struct stream *s,
                          struct stream_range range, bool reverse,
                          struct buffer *reply, size_t start);
/* Insert the start of an array or map before its n elements, which begin at
 * the offset `at`. */
void stream_reply_head(size_t at, uint64_t n, bool is_map,
                       struct buffer *reply);
/* Keep only the error that begins at the offset `at`. */
void stream_reply_only_error(size_t start, size_t at, struct buffer *reply);
/* consumer: its name; NULL: omit it. time_ms: idle, or of the delivery. */
void stream_reply_pending(const struct stream_pending *p,
                          const struct bytes *consumer, int64_t time_ms,
                          struct buffer *reply);
/* The work of listing this name with the result of one search. */
static inline uint64_t stream_name_work(struct bytes name)
{
    return COMMAND_WORK_SEARCH + name.size / COMMAND_WORK_BYTES;
}
/* The options of a subcommand are invalid. name: of the command. */
void stream_reply_bad_subcommand(const char *name, struct bytes subcommand,
                                 struct buffer *reply);

#endif
