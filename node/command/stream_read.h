/* The arguments of XREAD and XREADGROUP. */
#ifndef NODE_COMMAND_STREAM_READ_H
#define NODE_COMMAND_STREAM_READ_H

#include "node/command/command.h"

struct stream_read {
    uint32_t n_keys;
    const struct bytes *keys, *ids; /* n_keys each; borrowed from argv */
    uint64_t count;   /* the most entries from each stream; 0: all */
    int64_t block_ms; /* -1: without BLOCK */
    bool has_group, no_ack;
    struct bytes group, consumer;
};

/* Parse the arguments, except the ids: the command checks each id when it opens
 * the id's key. Returns false after writing an error reply. */
bool stream_read_parse(uint32_t argc, const struct bytes *argv,
                       struct stream_read *out, struct buffer *reply);

#endif
