/* Checks the unanswered requests of a user again, when this node applies a
 * change that takes rights from that user.
 *
 * None of these requests has a log entry before the change, or it would be
 * answered. None has an entry after it either, because the leader refuses a
 * write that was checked before the change (node/leader/users.h). So each can
 * still be refused:
 * - A request that is no longer allowed gets -NOPERM.
 * - EXEC gets -EXECABORT, whichever right was lost. So does the batch of a
 *   gateway, which then sends its requests singly.
 * - The batch of a direct client is split, and each part is then checked.
 * - The session is closed instead if its user was deleted, or if such a request
 *   is blocked or has begun its reply.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_ACCESS_REVOKE_H
#define NODE_CLIENT_ACCESS_REVOKE_H

struct core;
struct request;

/* Call it after access_update_users has returned true. The writes that an
 * installed snapshot may contain must be answered already. */
void revoke_requests(struct core *s);
/* Check a request that cannot have a log entry yet against the present rights
 * of its user, if it has one. This may free r. */
void revoke_check(struct request *r);

#endif
