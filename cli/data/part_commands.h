/* Turns the parts of a collection into commands that build it under a key that
 * does not exist yet. The commands work on a node and on Redis 7.0. Fields that
 * expire need Redis 7.4 or Valkey 9.
 *
 * A stream can have a pending entry whose data were deleted, but XCLAIM needs
 * an entry that exists. So the commands for groups add a placeholder for each
 * pending entry, and remove it again. They are marked `early`, and must run
 * before the others, while the stream is empty. No command can set the idle
 * time of a consumer, so that time restarts at 0. */
#ifndef CLI_DATA_PART_COMMANDS_H
#define CLI_DATA_PART_COMMANDS_H

#include "node/command/score.h"
#include "node/resp/buffer.h"
#include "node/rdb/rdb_value.h"

enum { PART_ID_TEXT_MAX = 42 };

/* A command in RESP without its key: the bytes before the key, and the bytes
 * after it. Both are borrowed. */
struct keyless_command {
    struct bytes before, after;
    bool early;
};
typedef void part_command_cb(void *ctx, const struct keyless_command *command);

/* The caller zeroes this struct before the first part_commands_begin. */
struct part_commands {
    part_command_cb *on_command;
    void *ctx;
    enum rdb_kind kind;
    /* The arguments after the key; args.failed: out of memory. */
    struct buffer args;
    size_t n_args;
    bool has_expiry; /* of a field */
    /* The ids of the last placeholder and the last entry added; 0-0: none. */
    struct rdb_id placeholder_id, entry_id;
};

void part_commands_begin(struct part_commands *c, enum rdb_kind kind,
                         part_command_cb *on_command, void *ctx);
void part_commands_add(struct part_commands *c, const struct rdb_part *part);
/* Emit the remaining commands. Errors: ERR_NOMEM, which also reports the
 * failure of an earlier call. */
int part_commands_end(struct part_commands *c);
void part_commands_close(struct part_commands *c);

/* Write "ms-seq". The result borrows from `text`. */
struct bytes part_id_format(struct rdb_id id, char text[PART_ID_TEXT_MAX]);
bool part_id_parse(struct bytes text, struct rdb_id *out);
/* Write a score that has at most six decimals as "%.15g" does, but several
 * times faster. False for any other score, and for a very small or large one.
 */
bool part_score_format(double score, char text[SCORE_TEXT_MAX]);

#endif
