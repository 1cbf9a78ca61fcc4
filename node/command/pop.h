/* Popping from the first of several lists or sorted sets. LMPOP, ZMPOP and the
 * blocking commands share these functions. */
#ifndef NODE_COMMAND_POP_H
#define NODE_COMMAND_POP_H

#include "node/command/elements.h"

struct pop {
    uint8_t type;             /* STORE_LIST or STORE_ZSET */
    const struct bytes *keys; /* borrowed */
    uint32_t n_keys;
    bool from_end;  /* from the right, or the highest scores */
    uint64_t count; /* 0, only for a list: one element, not in an array */
};

/* Parse "numkeys key... LEFT|RIGHT [COUNT n]" from argv[1] on; a sorted set has
 * MIN|MAX instead. False after writing an error reply. */
bool pop_parse(uint8_t type, uint32_t argc, const struct bytes *argv,
               struct pop *pop, struct buffer *reply);
/* Pop from the first key that exists. The reply is that key and the elements,
 * an error, or null if no key exists. */
void pop_first(struct command_env *env, const struct pop *pop,
               struct buffer *reply);

/* For pop_first, in lists.c and zsets.c: pop from c, which has elements, and
 * append them to the reply that began at the offset `start`. */
void lists_pop(struct command_env *env, struct collection *c,
               const struct pop *pop, struct buffer *reply, size_t start);
void zsets_pop(struct command_env *env, struct collection *c,
               const struct pop *pop, struct buffer *reply, size_t start);

#endif
