/* ACL LOG: the last refused logins and commands of this node's clients, and
 * of the scripts that it runs as the leader.
 *
 * As in Redis, a refusal that equals one of the last DENIAL_GROUPED entries,
 * and comes within a minute of it, only updates that entry. The names of
 * keys and channels are truncated, so an entry takes only a few KiB.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_ACCESS_DENIAL_H
#define NODE_CLIENT_ACCESS_DENIAL_H

#include "node/eval/eval.h"
#include "node/session/request.h"

enum { DENIALS_MAX = 128, DENIAL_GROUPED = 10, DENIAL_TEXT_MAX = 128 };

/* A zeroed struct is an empty log. */
struct denial_log {
    struct list entries; /* newest first */
    uint64_t n, next_id;
};

/* Record a refusal. `reason` is "auth", "command", "key" or "channel", and is
 * retained. `object` (what was refused) and `user` are borrowed. */
void denial_add(const struct session *session, const char *reason,
                struct bytes object, struct bytes user);
/* Record and count a command that a script was not allowed to run. */
void denial_add_call(struct core *s, const struct eval_call *call);
/* Execute ACL LOG. */
void denial_command(struct request *r);
void denial_clear(struct core *s);

#endif
