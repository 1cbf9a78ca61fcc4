/* Popping members from sorted sets, with arguments that are already parsed.
 * ZMPOP and BZMPOP share these functions. */
#ifndef NODE_COMMAND_ZSETS_H
#define NODE_COMMAND_ZSETS_H

#include "node/command/command.h"

struct zsets_pop {
    const struct bytes *keys; /* borrowed */
    uint32_t n_keys;
    bool highest;   /* pop the highest scores, not the lowest */
    uint64_t count; /* at least 1 */
};

/* Parse "numkeys key... MIN|MAX [COUNT n]" from argv[at] on. False after
 * writing an error reply. */
bool zsets_parse_pop(uint32_t argc, const struct bytes *argv, uint32_t at,
                     struct zsets_pop *pop, struct buffer *reply);
/* Pop from the first key that exists, and reply with that key and the members,
 * or with an error. False, without a reply or a change, if none exists. */
bool zsets_pop_first(struct command_env *env, const struct zsets_pop *pop,
                     struct buffer *reply);

#endif
