/* What the commands on collections share: opening a key, limits, and replies
 * with elements. README.md has the rules for such a command.
 *
 * "Work" is an estimate of running time, which is limited for each request.
 *
 * Functions that return bool return false after writing an error reply. */
#ifndef NODE_COMMAND_ELEMENTS_H
#define NODE_COMMAND_ELEMENTS_H

#include "node/command/internal.h"
#include "node/store/collection.h"
#include "node/store/large.h"

/* Open a key of this type, or an empty collection if it is absent. */
bool command_open(struct command_env *env, struct bytes key, uint8_t type,
                  struct collection *c, struct buffer *reply);
/* The same for a hash that is read only with command_get_field. A read must
 * wait if its data has expired by the leader's clock, but not yet by the clock
 * in the log. With this function, only the fields that the read names cause
 * that wait. */
bool command_open_fields(struct command_env *env, struct bytes key,
                         struct collection *c, struct buffer *reply);
/* As collection_get; it writes no reply. */
bool command_get_field(struct command_env *env, const struct collection *c,
                       struct bytes name, struct bytes *value);
/* Reply with the values of n fields, as HMGET does (hash.c). */
bool command_reply_fields(struct command_env *env, const struct collection *c,
                          const struct bytes *names, uint32_t n,
                          struct buffer *reply);
/* Make a hash skip its expired fields, and record in env whether the reply
 * depends on an expiry time. Call it after collection_open of a key that may be
 * a hash, as command_open does. */
void command_hide_expired(struct command_env *env, struct collection *c);
/* Call collection_save, which must follow every change. If the collection has
 * changed, also send the keyspace notification `event`, such as "hset". It
 * follows "new" if the key is created, and precedes "del" if the key is
 * deleted. If `event` is NULL, only "new" or "del" is sent. */
bool command_save(struct command_env *env, struct collection *c,
                  const char *event, struct buffer *reply);
/* Like command_save, for a command that has already written its reply from the
 * offset `start` on. If saving fails, an error replaces that reply. */
void command_save_replied(struct command_env *env, struct collection *c,
                          const char *event, struct buffer *reply,
                          size_t start);
/* Like command_save, for a result that was built with collection_create, as in
 * SUNIONSTORE. Replies with the number of its elements. `event` is not sent if
 * the result is empty. */
void command_save_result(struct command_env *env, struct collection *c,
                         const char *event, struct buffer *reply);
/* Call collection_remove_range, and count the work of the removal. */
void command_remove_range(struct command_env *env, struct collection *c,
                          uint64_t rank, uint64_t n);
/* Run HDEL, SREM or ZREM, depending on `type`. */
void command_remove_names(struct command_env *env, uint8_t type, uint32_t argc,
                          const struct bytes *argv, struct buffer *reply);

/* ---- limits: see struct command_limits ---- */

enum { /* costs, in the units of work that work_max limits */
       COMMAND_WORK_VISIT = 1,   /* stepping to the next element */
       COMMAND_WORK_SEARCH = 16, /* finding an element, and changing it */
       COMMAND_WORK_BYTES = 256  /* this many bytes cost one unit */
};

static inline uint64_t command_visit_work(const struct element *e)
{
    return COMMAND_WORK_VISIT +
           (e->name.size + e->value.size) / COMMAND_WORK_BYTES;
}

/* Whether a and b are equal. Compares the sizes first, so that large values of
 * different sizes cost nothing. */
static inline bool command_same_bytes(struct bytes a, struct bytes b)
{
    return a.size == b.size && bytes_compare(a, b) == 0;
}

/* Count `work` against work_max, and refuse it if it exceeds that limit. Use it
 * for work that can be much larger than the command's arguments. Call it before
 * doing the work, and before changing any key. */
bool command_may_work(struct command_env *env, uint64_t work,
                      struct buffer *reply);
/* Count work without ever refusing it. Commands that remove elements use this,
 * so that a key of any size can be shrunk. */
void command_did_work(struct command_env *env, uint64_t work);
/* Count elements that the command may add against the memory limit of a request
 * (processed_max), and refuse them if they exceed that limit. n_bytes is the
 * size of their names and values. Call it before changing any key. */
bool command_may_add(struct command_env *env, uint64_t n_elements,
                     uint64_t n_bytes, struct buffer *reply);
/* Whether a command may allocate n_bytes of temporary memory while it runs.
 * Always true in log entries of format version 1 and 2, which had no such
 * limit. */
bool command_may_allocate(const struct command_env *env, uint64_t n_bytes,
                          struct buffer *reply);
/* Call command_may_add for n_elements whose bytes are the arguments from
 * argv[first] on. */
bool command_may_add_arguments(struct command_env *env, uint64_t n_elements,
                               uint32_t first, uint32_t argc,
                               const struct bytes *argv, struct buffer *reply);
/* Count `work`, and check the size of the reply that began at the offset
 * `start`. At either limit, an error replaces that reply. Call it after writing
 * each element, and before changing any key. */
bool command_reply_fits(struct command_env *env, uint64_t work,
                        struct buffer *reply, size_t start);

/* ---- arguments ---- */

extern const char command_error_positive[], command_error_numkeys[];

bool command_parse_integer(struct bytes text, int64_t *out,
                           struct buffer *reply);
/* Return true if `error` is NULL. Otherwise write it as the reply. */
static inline bool command_accept(const char *error, struct buffer *reply)
{
    if (error != NULL) {
        resp_error(reply, error);
    }
    return error == NULL;
}
/* Parse an integer that is at least `min`, or else reply with `error`. */
bool command_parse_at_least(struct bytes text, int64_t min, const char *error,
                            int64_t *out, struct buffer *reply);
/* Convert the inclusive indexes of a command such as LRANGE, where negative
 * ones count from the end, into a range within `count` elements. Sets *rank to
 * the position of its first element, and returns its length. */
uint64_t command_clamp_range(int64_t start, int64_t stop, uint64_t count,
                             uint64_t *rank);
/* For an `effects` callback: set effects->keys for the syntax "numkeys key [key
 * ...]", with numkeys in argv[at]. If `at` is 2, argv[1] is a destination key,
 * as in ZUNIONSTORE. An invalid numkeys counts as 0. */
void command_counted_keys(uint32_t argc, const struct bytes *argv, uint32_t at,
                          uint8_t access, struct command_effects *effects);
/* For an `effects` callback: take the number of elements in the reply from the
 * count in argv[at]. A missing or invalid count means 1. */
void command_counted_reply(uint32_t argc, const struct bytes *argv, uint32_t at,
                           struct command_effects *effects);
/* For the `effects` callback of a command with COMMAND_MAY_STORE, such as SORT:
 * record that it stores its result in the key argv[at]. If `at` is 0, it stores
 * nothing and returns the result. */
void command_optional_destination(uint32_t at, struct command_effects *effects);

/* ---- replies ---- */

/* A bulk string with the name or value of an element, which may be large. */
static inline void command_reply_bytes(const struct command_env *env,
                                       struct bytes data, struct buffer *reply)
{
    store_expect(env->store, data.size);
    resp_bulk(reply, data.data, data.size);
}

/* How a reply shows an element. */
struct element_form {
    void (*write)(const struct command_env *env, const struct element *e,
                  struct buffer *reply);
    /* The RESP values that `write` produces for one element: 1 or 2. */
    unsigned n_parts;
    /* The shape of the reply in RESP3: a flat array, a map, a set, or an array
     * with one nested array for each element. */
    enum { FORM_ARRAY, FORM_MAP, FORM_SET, FORM_NESTED } resp3;
};
extern const struct element_form element_form_name, element_form_member,
    element_form_value;
/* Forms that show a member with its score. The two are wrapped in an array only
 * in RESP3 (scored), never (scored_flat) or always (scored_pair). */
extern const struct element_form element_form_scored, element_form_scored_flat,
    element_form_scored_pair;
/* The work of visiting an element and writing it. */
uint64_t command_shown_work(const struct element_form *form,
                            const struct element *e);
void command_reply_score(const struct command_env *env, double score,
                         struct buffer *reply);

/* Reply with the number of elements of a key. */
void command_reply_count(struct command_env *env, struct bytes key,
                         uint8_t type, struct buffer *reply);
/* Write the header of a reply with n elements; write one of its elements. */
void command_reply_head(const struct command_env *env,
                        const struct element_form *form, uint64_t n,
                        struct buffer *reply);
void command_reply_element(const struct command_env *env,
                           const struct element_form *form,
                           const struct element *e, struct buffer *reply);
/* Reply with the n elements from position `rank` on, all of which must exist.
 * At a limit, an error replaces everything from the offset `start` on. */
bool command_reply_range(struct command_env *env, const struct collection *c,
                         uint64_t rank, uint64_t n, bool reverse,
                         const struct element_form *form, struct buffer *reply,
                         size_t start);

/* Like command_reply_range, for a single element without an array. Writes the
 * value of a list element, and the name of an element of any other type. */
bool command_reply_at(struct command_env *env, const struct collection *c,
                      uint64_t rank, struct buffer *reply, size_t start);
/* Insert the header of a reply before its n elements, which are already written
 * from the offset `start` on. For commands that learn n only at the end. */
void command_insert_head(struct command_env *env,
                         const struct element_form *form, uint64_t n,
                         struct buffer *reply, size_t start);

/* Run HSCAN, SSCAN or ZSCAN (scan.c). `form` must be a FORM_ARRAY form. */
void command_scan_elements(struct command_env *env, uint8_t type,
                           const struct element_form *form, uint32_t argc,
                           const struct bytes *argv, struct buffer *reply);

/* ---- random elements (random.c) ---- */

/* Choose n different random positions below `count`. Returns them in ascending
 * order in an array that the caller frees, or NULL after an error reply. Also
 * counts the work of visiting these elements. */
uint64_t *command_sample(struct command_env *env, uint64_t count, uint64_t n,
                         struct buffer *reply);
/* Reply with the elements at the n positions in `ranks`. If `ranks` is NULL,
 * reply with n random elements, which may repeat. */
bool command_reply_ranks(struct command_env *env, const struct collection *c,
                         const uint64_t *ranks, uint64_t n,
                         const struct element_form *form, struct buffer *reply);
/* Run HRANDFIELD, SRANDMEMBER or ZRANDMEMBER. `option` is the upper case word,
 * such as "WITHVALUES", that makes the reply use the form `with`. It is NULL if
 * the command has no such option. */
void command_reply_random(struct command_env *env, uint8_t type,
                          const char *option, const struct element_form *with,
                          uint32_t argc, const struct bytes *argv,
                          struct buffer *reply);

#endif
