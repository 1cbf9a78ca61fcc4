/* Selects log entries by the options of `inspect log`: index, time, command and
 * key. */
#ifndef CLI_INSPECT_FILTER_H
#define CLI_INSPECT_FILTER_H

#include "cli/verb/option.h"
#include "node/command/proposal.h"

/* Whether one of --since, --until, --command and --match is given. */
static inline bool inspect_filter_is_given(const struct options *o)
{
    return o->since != NULL || o->until != NULL || o->command != NULL ||
           o->match != NULL;
}

enum { INSPECT_FILTER_COMMANDS_MAX = 32 };

struct inspect_filter {
    uint64_t from_index;
    uint64_t since_ms, until_ms;        /* both included */
    const struct option_list *patterns; /* retained; empty: any key */
    uint16_t commands[INSPECT_FILTER_COMMANDS_MAX]; /* their codes */
    unsigned n_commands;                            /* 0: any */
};

/* Errors: ERR_INVALID. */
int inspect_filter_init(struct inspect_filter *f, const struct options *o,
                        struct err_info *info);
/* Whether an entry is in the range of indexes and times. time_ms is the
 * replicated clock after the entry. */
bool inspect_filter_covers(const struct inspect_filter *f, uint64_t index,
                           uint64_t time_ms);
/* Whether one and the same command of p matches both --command and --match. p
 * is NULL for an entry without a proposal. */
bool inspect_filter_takes(const struct inspect_filter *f,
                          const struct proposal *p);

#endif
