/* Decides which clients blocked in XREADGROUP must be checked after a write. It
 * marks their queues (waiter.h), in a time that does not depend on how many
 * other consumer groups have waiters.
 *
 * The key's state shows whether the stream has a new entry or was replaced. A
 * change of a single group, as by XGROUP SETID, does not show there, so it is
 * found by inspecting the applied command.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_BLOCKING_GROUPS_H
#define NODE_CLIENT_BLOCKING_GROUPS_H

struct core;
struct proposal;
struct waiter_key;

/* Mark the queues of a changed key's consumer groups, if the stream has a new
 * entry, or was replaced or deleted. */
void groups_check(struct core *s, struct waiter_key *k);
/* Mark the queues of the consumer groups that the commands of an applied entry
 * name. p may be NULL. */
void groups_applied(struct core *s, const struct proposal *p);

#endif
