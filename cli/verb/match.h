/* Selects keys by the patterns of --match. */
#ifndef CLI_VERB_MATCH_H
#define CLI_VERB_MATCH_H

#include "cli/verb/option.h"
#include "node/command/glob.h"

/* Whether the key matches one of the patterns, or there are none. The work of
 * matching is added to *steps, unless that is NULL; see glob_match. */
static inline bool match_key(const struct option_list *patterns,
                             struct bytes key, uint64_t *steps)
{
    for (unsigned i = 0; i < patterns->n_items; i++) {
        if (glob_match(bytes_of(patterns->items[i]), key, false, steps)) {
            return true;
        }
        if (steps != NULL && *steps >= GLOB_GAVE_UP) {
            break;
        }
    }
    return patterns->n_items == 0;
}

#endif
