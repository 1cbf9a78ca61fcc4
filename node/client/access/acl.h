/* The command ACL.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_ACCESS_ACL_H
#define NODE_CLIENT_ACCESS_ACL_H

#include "node/session/handler.h"

extern const struct handler acl_handler;

#endif
