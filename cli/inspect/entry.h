/* Text and JSON form of a log entry: a proposal of a node, or an operation of
 * the embedding API. */
#ifndef CLI_INSPECT_ENTRY_H
#define CLI_INSPECT_ENTRY_H

#include <stdio.h>

#include "cli/output/json_write.h"
#include "node/command/proposal.h"
#include "raftlog/raftlog.h"

enum { INSPECT_KIND_COMMAND = 1 }; /* of raft.h */

/* The replicated clock after an entry, given the clock before it. The data may
 * be only the first piece of the entry. */
uint64_t inspect_entry_clock(const struct raftlog_entry *e, uint64_t before_ms);

struct inspect;

/* One row of `inspect log`: an entry, or one request of a batch (batch.h). */
struct inspect_row {
    const struct raftlog_entry *entry; /* borrowed */
    uint64_t index;
    uint32_t request;  /* 0: the entry is not a batch */
    char position[32]; /* as `restore --at` takes it */
    bool is_listed, has_proposal;
    struct proposal proposal; /* reduced to the request */
    struct bytes rest;        /* the later requests */
};

/* Advance to the entry's next row that the options select. Start with a row
 * that has only `entry` and `index`, and call until the result is false. */
bool inspect_entry_next(struct inspect *i, struct inspect_row *row);
/* Without a newline; long values are shortened. */
void inspect_entry_print(FILE *out, const struct inspect_row *row);
/* Write members of the open object. */
void inspect_entry_json(struct json_writer *w, const struct inspect_row *row);

#endif
