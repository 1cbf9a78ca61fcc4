/* The subcommands of CONCORDKV MEMBER, which operator.c calls, and the messages
 * between nodes that carry them to the leader.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_MEMBER_H
#define NODE_ADMIN_MEMBER_H

#include "node/replica/replica.h"
#include "node/session/request.h"

void member_add(struct request *r, uint32_t argc, const struct bytes *argv);
void member_find(struct request *r, uint32_t argc, const struct bytes *argv);
void member_promote(struct request *r, uint32_t argc, const struct bytes *argv);
void member_demote(struct request *r, uint32_t argc, const struct bytes *argv);
void member_remove(struct request *r, uint32_t argc, const struct bytes *argv);
void member_message(struct core *s, const struct wire_message *m);

#endif
