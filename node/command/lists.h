/* Popping and moving list elements, with arguments that are already parsed.
 * Plain and blocking commands, such as LMPOP and BLMPOP, share these
 * functions. */
#ifndef NODE_COMMAND_LISTS_H
#define NODE_COMMAND_LISTS_H

#include "node/command/command.h"

enum lists_end { LISTS_LEFT, LISTS_RIGHT };

struct lists_pop {
    const struct bytes *keys; /* borrowed */
    uint32_t n_keys;
    enum lists_end end;
    uint64_t count; /* 0: pop one element, and reply with it without an array */
};

/* The two parse functions return false after writing an error reply. */
bool lists_parse_end(struct bytes text, enum lists_end *end,
                     struct buffer *reply);
/* Parse "numkeys key... LEFT|RIGHT [COUNT n]" from argv[at] on. */
bool lists_parse_pop(uint32_t argc, const struct bytes *argv, uint32_t at,
                     struct lists_pop *pop, struct buffer *reply);

/* The next two functions return false, without a reply or a change, if there is
 * no list to take from. Otherwise they write one reply, which may be an
 * error. */

/* Pop from the first key that exists; the reply is that key and the elements.
 */
bool lists_pop_first(struct command_env *env, const struct lists_pop *pop,
                     struct buffer *reply);
/* Move one element between lists, and reply with it. Source and destination may
 * be the same key. */
bool lists_move(struct command_env *env, struct bytes source,
                enum lists_end from, struct bytes destination,
                enum lists_end to, struct buffer *reply);

#endif
