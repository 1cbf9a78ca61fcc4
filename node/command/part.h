/* The part of a backlog that one command returns, so that a consumer gets
 * elements however far it is behind.
 *
 * Its size is part of the replicated behavior. It is below the lowest limit of
 * a reply, and does not depend on the options of a node. */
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

/* Entries of version 1 and 2 return everything, or an error. */
static inline bool part_applies(const struct command_env *env)
{
    return env->limits != NULL;
}

/* Add an element of this size if it fits. The first one always does. */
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
