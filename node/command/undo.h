/* The writes that undo a pop: they push its elements back at the same end of
 * the list, or with SADD or ZADD NX. The functions do not use the store. */
#ifndef NODE_COMMAND_UNDO_H
#define NODE_COMMAND_UNDO_H

#include "node/command/command.h"

/* One push has at most this many arguments for elements, or about this many
 * bytes. */
enum { UNDO_PUSH_ARGS = 4096, UNDO_PUSH_BYTES = 1024 * 1024 };

/* The elements that remain to be pushed. Set `code`, and zero the rest. */
struct undo {
    uint16_t code; /* of the command that pushes */
    /* The key; then the elements, or the members and their scores. */
    struct bytes *texts;
    size_t n_texts, capacity;
};

struct undo_push {
    struct bytes *argv; /* the caller frees it; NULL: out of memory */
    uint32_t argc, n_elements;
};

/* Return the code (enum command_code) of the command that undoes this call. The
 * arity of the call must be valid. Returns 0 if the call is no pop, or if its
 * elements stay in the store, as with LMOVE. */
uint16_t undo_code_of(const struct command *c, uint32_t argc,
                      const struct bytes *argv);
/* Whether the reply of a pop begins with its key. */
bool undo_names_key(const struct command *pop);
/* The number of elements in any reply of a pop. */
uint32_t undo_count(const struct command *pop, uint16_t code,
                    struct bytes reply);

/* Read a reply with elements. key: NULL if the reply names it. The bytes of
 * both are retained. False: out of memory. */
bool undo_parse(struct undo *u, const struct bytes *key, struct bytes reply);
size_t undo_n_elements(const struct undo *u);
/* Build the next write. The result stays the same until undo_drop has removed
 * its elements. */
struct undo_push undo_next(const struct undo *u);
void undo_drop(struct undo *u, uint32_t n_elements);
void undo_close(struct undo *u);

#endif
