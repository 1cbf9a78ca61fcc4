/* Keeps the results without an entry (unlogged.h) that the leader sends to
 * other nodes, until these confirm them with a receipt.
 *
 * A node that has forwarded a write expects either its result or its entry. So
 * the leader logs the kept results, as entries without effects:
 * - before any other command, because the order of a node's writes must hold;
 * - when the node asks for the entry, because it cannot use the result;
 * - when no receipt has arrived in time, because a connection has broken.
 * In each case, the entry follows the state that its trial saw.
 *
 * Thread: the loop. */
#ifndef NODE_REPLICA_RECEIPTS_H
#define NODE_REPLICA_RECEIPTS_H

#include "node/replica/proposals.h"

enum {
    RECEIPTS_BYTES_MAX = 1024 * 1024, /* a further result is logged */
    RECEIPTS_WAIT_MS = 500
};

struct receipts {
    struct pending_proposal *results; /* in the order of their trials */
    size_t first, end, capacity;      /* a result without a block is done */
    uint64_t bytes;
    uint64_t due_ms; /* when the results are logged; only if bytes > 0 */
};

/* Keep a result, with a new reference to its block. No memory is fatal. */
void receipts_expect(struct replica *r, const struct pending_proposal *result);
/* Handle WIRE_RECEIPT. */
void receipts_message(struct replica *r, const struct wire_message *m);
/* When the results must be logged; UINT64_MAX: there are none. */
uint64_t receipts_deadline_ms(const struct replica *r);
/* Move all results to *out, and return their number. The caller frees the array
 * and releases the blocks. */
size_t receipts_take(struct replica *r, struct pending_proposal **out);
/* Drop all results. Their nodes send the writes to the next leader. */
void receipts_reset(struct replica *r);

#endif
