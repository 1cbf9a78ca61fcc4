/* MEMORY STATS, also for a caller that cannot use the store at the moment. */
#ifndef NODE_COMMAND_DIAGNOSTICS_H
#define NODE_COMMAND_DIAGNOSTICS_H

#include "node/resp/buffer.h"
#include "node/store/store.h"

/* Reply with the fields of Redis that describe the store. INFO describes the
 * process. */
void diagnostics_reply_stats(const struct store_stats *stats, bool resp3,
                             struct buffer *reply);

#endif
