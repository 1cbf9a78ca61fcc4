/* What the three parts of forwarding share: forward.c keeps the ring of writes,
 * forward_send.c sends them, and forward_answer.c ends them. */
#ifndef NODE_SESSION_FORWARD_RING_H
#define NODE_SESSION_FORWARD_RING_H

#include <assert.h>

#include "node/session/core.h"

static inline struct write *forward_slot(const struct core *s, uint64_t id)
{
    return &s->forward.ring[id & (s->forward.ring_size - 1)];
}

/* Mark the writes from id on as not sent. */
void forward_mark_unsent(struct core *s, uint64_t id);
/* Remove a write and return its request. */
struct request *forward_take(struct core *s, uint64_t id);
/* Replace the batch at next_id by its writes. None of its sendings may still be
 * executed. False: out of memory; nothing has changed. */
bool forward_split(struct core *s);
/* Send nothing for SERVICE_RETRY_MS. */
void forward_delay_sending(struct core *s);
/* Answer a write that was refused permanently and was not executed. text: the
 * reason that the leader gave, if any. */
void forward_refuse(struct core *s, uint64_t id, int status, struct bytes text);

#endif
