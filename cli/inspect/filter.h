/* Selects log entries by the options of `inspect log`: index, time, command and
 * key. */
#ifndef CLI_INSPECT_FILTER_H
#define CLI_INSPECT_FILTER_H

#include "cli/verb/option.h"
#include "raftlog/raftlog.h"

/* Whether one of --since, --until, --command and --match is given. */
static inline bool inspect_filter_is_given(const struct options *o)
{
    return o->since != NULL || o->until != NULL || o->command != NULL ||
           o->match != NULL;
}

enum { INSPECT_FILTER_COMMANDS_MAX = 32 };

struct inspect_filter {
    uint64_t from_index;
    uint64_t since_ms, until_ms; /* both included */
    const char *pattern;         /* borrowed; NULL: any key */
    uint16_t commands[INSPECT_FILTER_COMMANDS_MAX]; /* their codes */
    unsigned n_commands;                            /* 0: any */
};

/* Errors: ERR_INVALID. */
int inspect_filter_init(struct inspect_filter *f, const struct options *o,
                        struct err_info *info);
/* Return true if the entry passes the filter. In a transaction or script, one
 * and the same command must match both --command and --match. time_ms is the
 * replicated clock after the entry. */
bool inspect_filter_takes(const struct inspect_filter *f, uint64_t index,
                          uint64_t time_ms, const struct raftlog_entry *e);

#endif
