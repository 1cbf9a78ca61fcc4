/* The slots of the gateway's session. A slot is the place in the cluster that
 * stores the reply of one write. After a failover, it shows whether that write
 * has run (node/command/stamp.h).
 *
 * A write takes a slot when it is sent, and keeps it while it is on the link or
 * in doubt. The slot is free again when the write leaves those two states,
 * which queue_set_state reports by slots_release. That happens in these cases:
 * - The write is answered: by a node, from the slot, or with the gateway's
 *   error. The slot does not wait until the client has read that reply.
 * - The write is known not to have run, and waits to be sent again.
 * - Its client is finished. Only a pop in doubt keeps its slot then: a
 * push-back client takes it over, to push the elements back.
 *
 * Freeing a slot sends nothing. The cluster keeps the old reply until the next
 * write in that slot replaces it, or until a renewal of the session deletes it.
 *
 * Invariants: each slot below n_used is either in `free`, or belongs to exactly
 * one call. No sequence number is used twice, so the old reply in a slot never
 * answers a later write. */
#ifndef GATEWAY_LOGIC_SLOTS_H
#define GATEWAY_LOGIC_SLOTS_H

#include "gateway/logic/gateway.h"
#include "node/command/stamp.h"
#include "node/wire/link_frame.h"

struct call;

struct slots {
    uint64_t last_sequence;
    uint64_t large_bytes; /* of replies that the next renewal deletes */
    bool has_waiter;      /* a write waits for a free slot */
    unsigned n_used;      /* slots from here on were never taken */
    unsigned n_free;
    uint16_t free[STAMP_SLOTS];
    struct call *calls[STAMP_SLOTS];
};

/* The stamp of a call. */
struct slots_claim {
    uint64_t session, sequence; /* sequence 0: the call has no slot */
    uint16_t slot;
    bool has_undeclared_keys; /* its script has read keys outside KEYS */
    struct buffer stored;     /* its reply from the slot; empty: none */
};

/* Give a call a slot. is_pipelined: its client has another write on the link.
 * False: the call must wait; its caller is woken later. */
bool slots_take(struct gateway *g, struct call *call, bool is_pipelined);
/* Free the slot of a call, if it has one, and the reply from that slot. */
void slots_release(struct gateway *g, struct call *call);
/* Give the slot of a call, and the reply from that slot, to its copy. */
void slots_move(struct gateway *g, struct call *from, struct call *to);
/* Keep the reply of a LINK_STORED, if it is that of a call in doubt. */
void slots_store(struct gateway *g, const struct link_head *head,
                 struct bytes reply);
/* Take the stored reply of a call; the caller closes the buffer. */
struct buffer slots_take_stored(struct call *call);
/* Count a reply that is worth deleting soon from the memory of the nodes. */
void slots_count_large(struct gateway *g, uint64_t bytes);
/* For a change of the session, set one bit for each slot whose reply must stay.
 * Returns the number of bytes. */
size_t slots_list_used(struct gateway *g, uint8_t bits[STAMP_SLOTS / 8]);

#endif
