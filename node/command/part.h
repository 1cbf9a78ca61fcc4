/* Limits how much one command, such as XREADGROUP or BLMPOP, returns from a
 * long queue. The command returns a "part" of at most PART_BYTES, instead of
 * failing because its reply is too large. So a consumer makes progress however
 * far behind it is.
 *
 * All nodes must take the same elements, so the size of a part does not depend
 * on a node's options. It is below the lowest possible limit on replies. */
#ifndef NODE_COMMAND_PART_H
#define NODE_COMMAND_PART_H

#include "node/command/command.h"

enum {
    PART_BYTES = 16 * 1024 * 1024,
    /* What each field of a stream entry counts in addition to its bytes. */
    PART_FIELD_BYTES = 64
};

struct part {
    uint64_t bytes_left;
    bool has_element;
};

#define PART_EMPTY ((struct part){PART_BYTES, false})

/* Whether the command returns only a part. In log entries of format version 1
 * and 2, it returns all elements or an error instead. */
static inline bool part_applies(const struct command_env *env)
{
    return command_since(env, LEVEL_4);
}

/* Count an element of this size against the part, or return false if it does
 * not fit. The first element always fits. */
static inline bool part_take(struct part *p, uint64_t bytes)
{
    bytes += STORE_ELEMENT_BYTES;
    if (p->has_element && bytes > p->bytes_left) {
        return false;
    }
    p->bytes_left -= bytes < p->bytes_left ? bytes : p->bytes_left;
    p->has_element = true;
    return true;
}

#endif
