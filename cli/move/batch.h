/* Sends the commands of a move to the cluster, so that each takes effect
 * exactly once.
 *
 * A batch is one transaction that carries a run and a step. The run is the
 * random id of the copying process, and the step is the sequence number of the
 * batch. A batch is repeated until it gets a reply, and the cluster ignores a
 * step that it has already applied. Only one batch is in flight, so batches
 * grow when the cluster is slow. A batch that reaches a limit is split in
 * halves; if a single command still fails, the error names it. */
#ifndef CLI_MOVE_BATCH_H
#define CLI_MOVE_BATCH_H

#include "cli/move/move.h"

/* A group of commands that always stay together in one batch. */
struct batch_part {
    size_t end; /* the offset in batch.text at which the commands end */
    size_t n_commands;
    /* The position in the replication stream of the source after these
     * commands. */
    uint64_t offset, db;
};

/* The caller sets `move` and `run`, and zeroes the other fields. */
struct batch {
    struct move *move; /* retained */
    uint64_t run, step;
    struct buffer text; /* encoded commands */
    struct batch_part *parts;
    size_t n_parts, capacity, n_commands;
    bool has_select; /* the part that is being added begins with SELECT */
    struct buffer request;
};

/* To add a part, call batch_begin, append commands for the database db to
 * b->text, and call batch_end with their number and the position after them. */
void batch_begin(struct batch *b, uint64_t db);
void batch_end(struct batch *b, size_t n_commands,
               const struct position *after);
/* Add a part that consists of one command, which is borrowed. */
void batch_add(struct batch *b, uint32_t argc, const struct bytes *argv,
               const struct position *after);
/* Return true if the batch has reached `factor` times the usual size. */
bool batch_is_full(const struct batch *b, unsigned factor);

/* Send the batch, even if it is empty, and clear it. The cluster stores `end`
 * as its position in the stream; end->id is empty during the initial copy.
 * Returns an exit code. */
int batch_send(struct batch *b, const struct position *end);
void batch_close(struct batch *b);

/* Set `info` to "cannot move <command> on key <key>...: <why>". */
void batch_set_command_error(struct move *m, uint32_t argc,
                             const struct bytes *argv, uint64_t db,
                             const char *why);
/* Append a number as a word of a command. */
void batch_put_number(struct buffer *out, uint64_t n);

#endif
