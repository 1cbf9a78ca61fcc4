/* Text and JSON form of a log entry: a proposal of a node, or an operation of
 * the embedding API. */
#ifndef CLI_INSPECT_ENTRY_H
#define CLI_INSPECT_ENTRY_H

#include <stdio.h>

#include "cli/output/json_write.h"
#include "raftlog/raftlog.h"

enum { INSPECT_KIND_COMMAND = 1 }; /* of raft.h */

/* The replicated clock after an entry, given the clock before it. The data may
 * be only the first piece of the entry. */
uint64_t inspect_entry_clock(const struct raftlog_entry *e, uint64_t before_ms);

/* Without a newline; long values are shortened. */
void inspect_entry_print(FILE *out, const struct raftlog_entry *e);
/* Write members of the open object. */
void inspect_entry_json(struct json_writer *w, const struct raftlog_entry *e);

#endif
