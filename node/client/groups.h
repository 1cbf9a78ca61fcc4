/* Finds the consumer groups whose waiters a write may wake (waiter.h), in a
 * time that does not depend on the number of the other groups.
 *
 * The state of a key shows a new entry or another stream. A change of one group
 * shows only in the command that makes it.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_GROUPS_H
#define NODE_CLIENT_GROUPS_H

struct core;
struct proposal;
struct waiter_key;

/* Mark the groups of a changed key, if its state concerns them. */
void groups_check(struct core *s, struct waiter_key *k);
/* Mark the groups that an applied entry names. p may be NULL. */
void groups_applied(struct core *s, const struct proposal *p);

#endif
