/* CONCORDKV LEADER TRANSFER, for operator.c, and its messages.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_TRANSFER_H
#define NODE_ADMIN_TRANSFER_H

#include "node/replica/replica.h"
#include "node/session/request.h"

struct transfer_list {
    uint64_t last_id;
    /* Node that requested the current transfer, and its id there; 0: none. */
    uint64_t from, id;
};

void transfer_init(struct core *s);
void transfer_begin(struct request *r, uint32_t argc, const struct bytes *argv);
void transfer_message(struct core *s, const struct wire_message *m);
/* Handle events.transferred. */
void transfer_ended(struct core *s, bool done);

#endif
