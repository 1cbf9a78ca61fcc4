/* What the commands on collections share: opening a key, limits, and replies
 * with elements. README.md has the rules for such a command.
 *
 * Functions that return bool return false after writing an error reply. */
#ifndef NODE_COMMAND_ELEMENTS_H
#define NODE_COMMAND_ELEMENTS_H

#include "node/command/internal.h"
#include "node/store/collection.h"

/* Open a key of this type, or an empty collection if it is absent. */
bool command_open(struct command_env *env, struct bytes key, uint8_t type,
                  struct collection *c, struct buffer *reply);
/* collection_save, which must follow every change. If there was one, it sends
 * the event in the class of the type, after `new` or before `del`. event NULL:
 * only those. */
bool command_save(struct command_env *env, struct collection *c,
                  const char *event, struct buffer *reply);
/* The same after the reply was written, from the offset `start` on. */
void command_save_replied(struct command_env *env, struct collection *c,
                          const char *event, struct buffer *reply,
                          size_t start);
/* The same for a result of collection_create, whose size is the reply. An empty
 * one has no event of its own. */
void command_save_result(struct command_env *env, struct collection *c,
                         const char *event, struct buffer *reply);
/* collection_remove_range, which counts its work. */
void command_remove_range(struct command_env *env, struct collection *c,
                          uint64_t rank, uint64_t n);
/* HDEL, SREM or ZREM. */
void command_remove_names(struct command_env *env, uint8_t type, uint32_t argc,
                          const struct bytes *argv, struct buffer *reply);

/* ---- limits: see struct command_limits ---- */

enum {                           /* units of work */
       COMMAND_WORK_VISIT = 1,   /* of the next element */
       COMMAND_WORK_SEARCH = 16, /* for an element, with its change */
       COMMAND_WORK_BYTES = 256  /* are one unit */
};

static inline uint64_t command_visit_work(const struct element *e)
{
    return COMMAND_WORK_VISIT +
           (e->name.size + e->value.size) / COMMAND_WORK_BYTES;
}

/* Values of different sizes are not read. */
static inline bool command_same_bytes(struct bytes a, struct bytes b)
{
    return a.size == b.size && bytes_compare(a, b) == 0;
}

/* Count work that the size of the arguments does not bound. Call it before the
 * work, and before any change of a key. */
bool command_may_work(struct command_env *env, uint64_t work,
                      struct buffer *reply);
/* Count the work of removing elements, which is never refused. */
void command_did_work(struct command_env *env, uint64_t work);
/* Count elements that may be new, with the bytes of their names and values,
 * against processed_max. Call it before any change of a key. */
bool command_may_add(struct command_env *env, uint64_t n_elements,
                     uint64_t n_bytes, struct buffer *reply);
/* Whether a command may take this memory while it runs. Old entries may. */
bool command_may_allocate(const struct command_env *env, uint64_t n_bytes,
                          struct buffer *reply);
/* command_may_add for n_elements that are the arguments from argv[first] on. */
bool command_may_add_arguments(struct command_env *env, uint64_t n_elements,
                               uint32_t first, uint32_t argc,
                               const struct bytes *argv, struct buffer *reply);
/* Count work for a reply that began at the offset `start`, and check its size.
 * An error replaces it. Call it after each element, and before any change. */
bool command_reply_fits(struct command_env *env, uint64_t work,
                        struct buffer *reply, size_t start);

/* ---- arguments ---- */

extern const char command_error_positive[], command_error_numkeys[];

bool command_parse_integer(struct bytes text, int64_t *out,
                           struct buffer *reply);
/* error: the reply; NULL: there is none. */
static inline bool command_accept(const char *error, struct buffer *reply)
{
    if (error != NULL) {
        resp_error(reply, error);
    }
    return error == NULL;
}
/* An integer of at least `min`; else `error` is the reply. */
bool command_parse_at_least(struct bytes text, int64_t min, const char *error,
                            int64_t *out, struct buffer *reply);
/* Turn inclusive indexes, of which negative ones count from the end, into the
 * first rank and the number of elements, which it returns. */
uint64_t command_clamp_range(int64_t start, int64_t stop, uint64_t count,
                             uint64_t *rank);
/* For effects: the keys follow their number in argv[at], and argv[1] is a
 * destination if at is 2. There are none of them if that number is invalid. */
void command_counted_keys(uint32_t argc, const struct bytes *argv, uint32_t at,
                          uint8_t access, struct command_effects *effects);
/* For effects: argv[at], if present, is the number of elements in the reply. */
void command_counted_reply(uint32_t argc, const struct bytes *argv, uint32_t at,
                           struct command_effects *effects);
/* For effects, with COMMAND_MAY_STORE: argv[at] is the destination of the
 * result; 0: the result is the reply. */
void command_optional_destination(uint32_t at, struct command_effects *effects);

/* ---- replies ---- */

/* How a reply shows an element. */
struct element_form {
    void (*write)(const struct command_env *env, const struct element *e,
                  struct buffer *reply);
    unsigned n_parts; /* replies that `write` writes: 1 or 2 */
    /* In RESP3: the elements are a map or a set, or each is an array. */
    enum { FORM_ARRAY, FORM_MAP, FORM_SET, FORM_NESTED } resp3;
};
extern const struct element_form element_form_name, element_form_member,
    element_form_value;
/* A member with its score. They are an array of two in RESP3; never; always. */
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
/* The start of a reply with n elements, and each of them. */
void command_reply_head(const struct command_env *env,
                        const struct element_form *form, uint64_t n,
                        struct buffer *reply);
void command_reply_element(const struct command_env *env,
                           const struct element_form *form,
                           const struct element *e, struct buffer *reply);
/* Reply with n elements from a rank on, which must exist. An error replaces
 * what was written from the offset `start` on. */
bool command_reply_range(struct command_env *env, const struct collection *c,
                         uint64_t rank, uint64_t n, bool reverse,
                         const struct element_form *form, struct buffer *reply,
                         size_t start);

/* The same for one element: the value in a list, the name in other types. */
bool command_reply_at(struct command_env *env, const struct collection *c,
                      uint64_t rank, struct buffer *reply, size_t start);
/* Put the start of a reply before the n elements that were written from the
 * offset `start` on. */
void command_insert_head(struct command_env *env,
                         const struct element_form *form, uint64_t n,
                         struct buffer *reply, size_t start);

/* HSCAN, SSCAN or ZSCAN (scan.c). form: that of FORM_ARRAY. */
void command_scan_elements(struct command_env *env, uint8_t type,
                           const struct element_form *form, uint32_t argc,
                           const struct bytes *argv, struct buffer *reply);

/* ---- random elements (random.c) ---- */

/* n different ranks below count, ascending; the caller frees them. NULL after
 * an error reply. Counts the work of visiting them. */
uint64_t *command_sample(struct command_env *env, uint64_t count, uint64_t n,
                         struct buffer *reply);
/* Reply with the elements of n ranks. ranks NULL: random ones, with
 * repetitions. */
bool command_reply_ranks(struct command_env *env, const struct collection *c,
                         const uint64_t *ranks, uint64_t n,
                         const struct element_form *form, struct buffer *reply);
/* HRANDFIELD, SRANDMEMBER or ZRANDMEMBER. option: the upper case word that
 * selects the form `with`; NULL: there is none. */
void command_reply_random(struct command_env *env, uint8_t type,
                          const char *option, const struct element_form *with,
                          uint32_t argc, const struct bytes *argv,
                          struct buffer *reply);

#endif
