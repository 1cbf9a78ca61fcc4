/* The state of node/admin that is kept between commands; core.admin points to
 * this struct. Each member is changed only by the file whose header declares
 * its type.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_ADMIN_H
#define NODE_ADMIN_ADMIN_H

#include "node/admin/member.h"
#include "node/admin/question.h"
#include "node/admin/sentinel.h"
#include "node/admin/transfer.h"
#include "node/session/core.h"

struct admin {
    struct transfer_list transfers;
    struct question_ids questions;
    struct sentinel_state sentinel;
};

#endif
