/* Helpers for the functions that implement commands. */
#ifndef NODE_COMMAND_INTERNAL_H
#define NODE_COMMAND_INTERNAL_H

#include <stdbool.h>

#include "node/command/command.h"
#include "node/command/notify.h"
#include "node/resp/resp.h"

/* Declare command_<run> and command_check_<check> for each row of the table. */
#define COMMAND_ROW(code, name, text, arity, level, flags, categories, keys,   \
                    reply, growth, check, run, ...)                            \
    command_check_cb command_check_##check;                                    \
    command_run_cb command_##run;
#include "node/command/list.h"
#undef COMMAND_ROW

/* The optional fields of rows. */
command_effects_cb command_effects_bitfield, command_effects_restore,
    command_effects_set, command_effects_setbit, command_effects_setrange;
command_effects_cb command_effects_msetex, command_effects_once;
command_effects_cb command_effects_acl, command_effects_object;
/* argv[2], if present, is the number of elements in the reply. */
command_effects_cb command_effects_counted;
/* LMPOP and ZMPOP: counted keys, a direction, and COUNT. */
command_effects_cb command_effects_mpop;
/* Lists */
command_effects_cb command_effects_lpos, command_effects_lrange,
    command_effects_lmove;

/* Sets */
command_effects_cb command_effects_sintercard;

/* Sorted sets */
command_effects_cb command_effects_zrange, command_effects_zunion,
    command_effects_zunionstore;

/* HyperLogLog, GEO and SORT */
command_effects_cb command_effects_pfadd, command_effects_pfmerge,
    command_effects_georadius, command_effects_sort;

/* Scripts */
command_effects_cb command_effects_eval, command_effects_eval_ro;
extern const struct command_subcommand command_subcommands_script[];

/* Streams */
command_effects_cb command_effects_xadd, command_effects_xgroup,
    command_effects_xrange, command_effects_xread;
extern const struct command_subcommand command_subcommands_xgroup[],
    command_subcommands_xinfo[];

extern const struct command_subcommand command_subcommands_acl[],
    command_subcommands_client[], command_subcommands_cluster[],
    command_subcommands_command[], command_subcommands_concordkv[],
    command_subcommands_config[], command_subcommands_latency[],
    command_subcommands_memory[], command_subcommands_sentinel[],
    command_subcommands_slowlog[];

extern const struct command_subcommand command_subcommands_function[],
    command_subcommands_module[], command_subcommands_object[],
    command_subcommands_pubsub[];

/* ---- the store ---- */

/* The item of a key, borrowed until the next change of the store; NULL if the
 * key does not exist or has expired. */
struct store_item *command_lookup(struct command_env *env, struct bytes key);
/* Whether a key that gets this expiry (0: none) is deleted at once. During a
 * move, only the source deletes keys. */
bool command_has_passed(const struct command_env *env, uint64_t expire_ms);
/* Whether the clock is before a stored expiry (0: none) on which the reply
 * depends. Sets env->due and env->shows_clock. */
bool command_is_before(struct command_env *env, uint64_t expire_ms);
/* False if the item has expired. For items that command_lookup did not return.
 */
bool command_is_live(struct command_env *env, const struct store_item *item);
/* Call it before a read of many keys, which must be able to pause. False after
 * writing an error reply. */
bool command_may_look_up(struct command_env *env, uint32_t n_keys,
                         struct buffer *reply);
/* As command_lookup. False after writing an error reply: not a string. */
bool command_lookup_string(struct command_env *env, struct bytes key,
                           struct store_item **item, struct buffer *reply);

/* These return false after writing an error reply. Key and value may belong to
 * an item of the store. */
bool command_stored(struct command_env *env, int rc, struct buffer *reply);
bool command_store(struct command_env *env, struct bytes key,
                   struct bytes value, uint8_t type, uint64_t expire_ms,
                   struct buffer *reply);
/* Set a key to the value of an item. O(1), see store_copy. */
bool command_copy_item(struct command_env *env, struct bytes key,
                       const struct store_item *item, uint64_t expire_ms,
                       struct buffer *reply);
/* Write a part of a large value, see store_write. */
bool command_write_part(struct command_env *env, struct bytes key,
                        uint64_t offset, struct bytes part,
                        struct buffer *reply);
/* Write a part of any string (item NULL: a new key), and keep its expiry. Zero
 * bytes fill the gap before offset. *size: the new size of the value. Calls
 * command_notify_change. */
bool command_put_part(struct command_env *env, struct bytes key,
                      const struct store_item *item, uint64_t offset,
                      struct bytes part, int64_t *size, struct buffer *reply);
/* May this command read or create n_bytes that are neither in its arguments nor
 * in its reply? Call it before: a short transaction must not create more data
 * than a node can hold, or take seconds. False after writing an error reply. */
bool command_may_process(struct command_env *env, uint64_t n_bytes,
                         struct buffer *reply);
/* Set a string, and keep the expiry of its item (NULL: a new key). */
bool command_update_string(struct command_env *env, struct bytes key,
                           const struct store_item *item, struct bytes value,
                           struct buffer *reply);
/* Delete a key if it exists. */
bool command_delete(struct command_env *env, struct bytes key,
                    struct buffer *reply);
/* A write failed for lack of memory: write an error reply and set env->error.
 */
void command_out_of_memory(struct command_env *env, struct buffer *reply);

/* ---- notifications (keyspace.c). ---- */

enum command_change {
    COMMAND_SETS,      /* `new` unless the key exists */
    COMMAND_RECREATES, /* `new` in any case */
    COMMAND_DELETES    /* `del` if the key exists */
};
/* Call it before each write that may find its key absent or expired, when no
 * limit can refuse it any more. It sends `expired` for an item that no sweep
 * will see, and then the event of the change. */
void command_notify_change(struct command_env *env, struct bytes key,
                           enum command_change change);
/* command_store of a string, and command_delete, with their events. */
bool command_set_string(struct command_env *env, struct bytes key,
                        struct bytes value, uint64_t expire_ms,
                        const char *event, struct buffer *reply);
bool command_remove_key(struct command_env *env, struct bytes key,
                        struct buffer *reply);

/* A number below n; advances env->random (random.c). */
uint64_t command_random(struct command_env *env, uint64_t n);

/* ---- expiry (expire.c) ---- */

/* EX, PX, EXAT or PXAT with its time. */
struct command_expiry {
    struct bytes time; /* data NULL: not given */
    bool seconds, absolute;
};
/* Parse argv[i], which may be one of these options: 0 it is not; 1 it is, and
 * argv[i + 1] is its time; -1 the time is missing, or another of these options
 * was given before. */
int command_expiry_option(struct command_expiry *e, uint32_t argc,
                          const struct bytes *argv, uint32_t i);
/* The time to live that a reply shows. While the clocks disagree, it counts
 * from the latest, but is at least 1 ms until the expiry. */
uint64_t command_time_left_ms(const struct command_env *env, uint64_t at_ms);
/* Compute the time of expiry; now_ms 0: only validate. False after writing an
 * error reply, which contains the name in lower case. */
bool command_expiry_at(const struct command_expiry *e, uint64_t now_ms,
                       const char *name, uint64_t *at_ms, struct buffer *reply);
/* The flag for NX, XX, GT or LT; 0 for another word. */
int command_expiry_condition(struct bytes word);
/* The error for flags that exclude each other; NULL if they do not. */
const char *command_expiry_conflict(int flags);
/* Do such flags allow to replace the expiry has_ms? 0, no expiry, is later than
 * any other. */
bool command_expiry_allowed(int flags, uint64_t has_ms, int64_t at_ms);
/* Set the expiry of an item (0: none), or delete it if that time has passed.
 * Sends the event. False after writing an error reply. */
bool command_expire_item(struct command_env *env, const struct store_item *item,
                         uint64_t at_ms, struct buffer *reply);

/* ---- arguments and replies ---- */

extern const char command_error_syntax[];
extern const char command_error_integer[];
extern const char command_error_float[];
extern const char command_error_type[];
extern const char command_error_pattern[];
extern const char command_error_slow[]; /* glob_match gave up */
enum { COMMAND_PATTERN_MAX = 4096 };
/* Beyond this size of a string, Redis gives the error too. */
enum { COMMAND_REDIS_VALUE_MAX = 512 * 1024 * 1024 };
/* Whether a string may have this bit. False after writing an error reply. */
bool command_bit_fits(const struct command_env *env, uint64_t offset,
                      struct buffer *reply);

/* The value of an item, null for NULL. */
void command_reply_item(const struct command_env *env,
                        const struct store_item *item, struct buffer *reply);
/* Remove the suffix of a limit from the reply at this offset. */
void command_unmark(struct buffer *reply, size_t start);
/* A bulk string, or an error if it is longer than env->reply_max. */
void command_reply_value(const struct command_env *env, struct bytes value,
                         struct buffer *reply);
void command_reply_too_long(const struct command_env *env,
                            struct buffer *reply);
/* "wrong number of arguments for '<name>' command"; the name in any case. */
void command_reply_arity(struct buffer *reply, const char *name);

/* Reply that a subcommand has invalid options. `name` is the command, such as
 * "XGROUP". */
void command_reply_bad_subcommand(const char *name, struct bytes subcommand,
                                  struct buffer *reply);

/* Refuse KEEPREF, DELREF and ACKED in XADD and XTRIM, as entries below level 6
 * do. False after writing an error reply. */
bool command_check_no_rule(const struct command *c, uint32_t argc,
                           const struct bytes *argv, struct buffer *reply);

#endif
