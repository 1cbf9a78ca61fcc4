/* The state of node/admin that outlives a command; core.admin points to it.
 * Each part is changed only by the file whose header declares it.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_ADMIN_H
#define NODE_ADMIN_ADMIN_H

#include "node/admin/member.h"
#include "node/admin/sentinel.h"
#include "node/admin/transfer.h"
#include "node/session/core.h"

struct admin {
    struct transfer_list transfers;
    struct member_requests members;
    struct sentinel_state sentinel;
};

#endif
