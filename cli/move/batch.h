/* Commands on their way into the cluster, each exactly once.
 *
 * A batch is sent as one transaction with the next step of the run, and is
 * repeated until it has a reply. The cluster ignores a step that it has. One
 * batch is in transit at a time; the slower the cluster, the larger they get.
 * A batch that reaches a limit is split, until one command is left to name. */
#ifndef CLI_MOVE_BATCH_H
#define CLI_MOVE_BATCH_H

#include "cli/move/move.h"

/* Commands that stay together. */
struct batch_part {
    size_t end; /* in the text */
    size_t n_commands;
    uint64_t offset, db; /* the position after them */
};

/* Zeroed at first, except for `move` and `run`. */
struct batch {
    struct move *move; /* retained */
    uint64_t run, step;
    struct buffer text; /* encoded commands */
    struct batch_part *parts;
    size_t n_parts, capacity, n_commands;
    bool has_select; /* the open part begins with one */
    struct buffer request;
};

/* Add a part: batch_begin, append commands for that database to b->text, and
 * batch_end with their number and the position after them. */
void batch_begin(struct batch *b, uint64_t db);
void batch_end(struct batch *b, size_t n_commands,
               const struct position *after);
/* The same for one command, which is borrowed. */
void batch_add(struct batch *b, uint32_t argc, const struct bytes *argv,
               const struct position *after);
/* Whether it has `factor` times the usual size. */
bool batch_is_full(const struct batch *b, unsigned factor);

/* Send it, also if it is empty, and empty it. The cluster stores `end`, which
 * has no id during the copy. Returns an exit code. */
int batch_send(struct batch *b, const struct position *end);
void batch_close(struct batch *b);

/* Set `info` to "cannot move <command> on key <key>...: <why>". */
void batch_name(struct move *m, uint32_t argc, const struct bytes *argv,
                uint64_t db, const char *why);

#endif
