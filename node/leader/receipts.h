/*
 * Keeps the results that the leader has sent to other nodes for writes without
 * a log entry (unlogged.h), until those nodes confirm them with a receipt.
 *
 * A node that has forwarded a write expects either the result or a log entry
 * for that write. So the leader logs the unconfirmed results, as entries
 * without effects:
 *   - before any other command, to keep the order of each node's writes;
 *   - when the node asks for the entry, because it cannot use the result;
 *   - when no receipt has arrived in time, as after a broken connection.
 *
 * In each case, the data at that entry are the data from which the result was
 * computed. Thread: the loop.
 */
#ifndef NODE_LEADER_RECEIPTS_H
#define NODE_LEADER_RECEIPTS_H

#include "node/leader/writes.h"
#include "node/wire/wire.h"

enum {
    /* Results that would exceed this total size are logged instead of kept. */
    RECEIPTS_BYTES_MAX = 1024 * 1024,
    RECEIPTS_WAIT_MS = 500
};

struct receipts {
    struct queued_write *results; /* in the order in which the writes ran */
    /* The results are at first to end - 1; a result whose block is NULL was
     * confirmed. */
    size_t first, end, capacity;
    uint64_t bytes;
    /* When to log the results if no receipt arrives; valid only if bytes >
     * 0. */
    uint64_t due_ms;
};

/* Keep a result until its receipt arrives. Takes a new reference to its block.
 * The node exits if it has no memory for this. */
void receipts_expect(struct leader *l, const struct queued_write *result);
/* Handle WIRE_RECEIPT. */
void receipts_message(struct leader *l, const struct wire_message *m);
/* The time at which the unconfirmed results must be logged; UINT64_MAX: there
 * are none. */
uint64_t receipts_deadline_ms(const struct leader *l);
/* Add all results to the next batch of log entries. */
void receipts_stage(struct leader *l);
/* Drop all results. The nodes that still wait for them send their writes again,
 * to the next leader. */
void receipts_reset(struct leader *l);

#endif
