/* The condition IFREV, and the arguments of CHANGES. A function with a `reply`
 * returns false after writing an error to it.
 *
 * A revision is a number that grows with every change of the store; each key
 * has that of its last change. REVISION returns it, IFREV makes a write depend
 * on it, and CHANGES lists the changes after it. */
#ifndef NODE_COMMAND_REVISION_H
#define NODE_COMMAND_REVISION_H

#include "node/command/command.h"

/* Validate the argument of IFREV. */
bool revision_check(struct bytes text, struct buffer *reply);
/* Compare the argument of IFREV with the revision of a key. An absent key has
 * the revision 0. */
bool revision_compare(struct command_env *env, struct bytes key,
                      struct bytes text, bool *is_equal, struct buffer *reply);

struct changes_call {
    struct bytes prefix; /* borrowed */
    uint64_t after, count;
    uint64_t block_ms; /* the BLOCK option; 0: wait without a time limit */
    bool blocks, with_values;
};

bool changes_parse(uint32_t argc, const struct bytes *argv,
                   struct changes_call *out, struct buffer *reply);
/* Whether a valid call of CHANGES has BLOCK. */
bool changes_may_wait(uint32_t argc, const struct bytes *argv);

#endif
