/* CONCORDKV LEADER TRANSFER, which operator.c calls, and the messages between
 * nodes that carry it to the leader.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_TRANSFER_H
#define NODE_ADMIN_TRANSFER_H

#include "node/replica/replica.h"
#include "node/session/request.h"

struct transfer_list {
    /* As leader: the node that requested the transfer in progress (0: none),
     * and the id of that request on that node. */
    uint64_t from, id;
};

void transfer_begin(struct request *r, uint32_t argc, const struct bytes *argv);
void transfer_message(struct core *s, const struct wire_message *m);
/* Handle the replica's event `transferred`: a transfer has ended. `done` is
 * false if it timed out. */
void transfer_ended(struct core *s, bool done);

#endif
