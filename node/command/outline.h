/* The facts about all commands of a proposal together. Decoding collects them,
 * so that most writes are admitted and scheduled without another pass over
 * their commands. They depend only on the commands, not on the store. */
#ifndef NODE_COMMAND_OUTLINE_H
#define NODE_COMMAND_OUTLINE_H

#include "node/command/command.h"

/* Elements and bytes that take about a millisecond. */
enum { OUTLINE_SHORT_ARGS_MAX = 256, OUTLINE_SHORT_BYTES_MAX = 1 << 20 };

/* What at least one of the commands does. */
enum outline_trait {
    OUTLINE_SCANS = 1,    /* see command_effects.is_long */
    OUTLINE_IS_LARGE = 2, /* its arguments alone may take long */
    OUTLINE_RETURNS = 4,  /* its reply may have stored data */
    OUTLINE_TAKES_JOB = 8 /* it takes or delivers from a list or stream */
};

/* Zeroed: no commands. */
struct outline {
    uint64_t flags;               /* see command_called_flags */
    struct command_growth growth; /* bytes: at most COMMAND_PROCESSED_MAX */
    uint64_t n_args;              /* with the names */
    uint32_t n_moves;             /* commands with COMMAND_MOVES */
    uint32_t categories;
    unsigned traits; /* enum outline_trait */
};

/* Add a command whose arity fits, and whose encoded arguments have this size.
 * argv is borrowed. */
void outline_add(struct outline *o, const struct command *c, uint32_t argc,
                 const struct bytes *argv, size_t size);
/* The same for the arguments that follow command_decode (encoding.h), which
 * this validates and skips. Errors: ERR_CORRUPT; ERR_NOMEM. */
int outline_read(struct outline *o, const struct command *c, uint32_t argc,
                 struct byte_reader *r);
/* Whether the arguments alone bound the time, reply and memory of each command.
 */
bool outline_is_plain(const struct outline *o);

#endif
