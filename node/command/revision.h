/* The condition IFREV, and the arguments of CHANGES. All functions return false
 * after writing an error reply. */
#ifndef NODE_COMMAND_REVISION_H
#define NODE_COMMAND_REVISION_H

#include "node/command/command.h"

/* Validate the argument of IFREV. */
bool revision_check(struct bytes text, struct buffer *reply);
/* Compare it with the revision of a key, which is 0 if that is absent. */
bool revision_compare(struct command_env *env, struct bytes key,
                      struct bytes text, bool *is_equal, struct buffer *reply);

struct changes_call {
    struct bytes prefix; /* borrowed */
    uint64_t after, count;
    uint64_t block_ms; /* 0: no limit */
    bool blocks, with_values;
};

bool changes_parse(uint32_t argc, const struct bytes *argv,
                   struct changes_call *out, struct buffer *reply);

#endif
