/* The watched keys of all sessions.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_WATCH_H
#define NODE_CLIENT_WATCH_H

#include "node/client/table.h"
#include "node/command/transaction.h"
#include "node/session/request.h"
#include "util/list.h"

#define WATCH_ERROR_BUSY                                                       \
    "BUSY too many watched keys and queued commands in this node; "            \
    "retry" LIMIT_MARK_CLIENTS

/* The watches of all sessions, by key */
struct watch_table {
    struct table by_key;
    uint64_t n_sessions; /* the sessions that watch a key */
};

/* The keys that one session watches. */
struct watch_set {
    struct list list; /* newest first */
    uint32_t n;
    uint64_t bytes; /* size of the watches in a log entry */
    bool broken;    /* a watched key has changed; no watches left */
    /* Links the sets that a change has broken, while that change is handled. */
    struct list_link broken_link;
};

/* Execute WATCH on the current state. On an error, or if env->due is set, no
 * watch is added. */
void watch_keys(struct session *session, struct command_env *env, uint32_t argc,
                const struct bytes *argv, struct buffer *reply);
/* Drop all watches and clear `broken`. */
void watch_clear(struct session *session);
/* Make the session's next EXEC fail with null, as if a watched key had
 * changed. */
void watch_break(struct session *session);
/* Break the watches on a key that has changed. The arguments are those of
 * store_touch_cb. */
void watch_touched(struct core *s, unsigned db, const struct bytes *key,
                   bool present);
/* Break all watches, because a snapshot has replaced the state. */
void watch_snapshot_installed(struct core *s);
/* Fill in the session's watches in t, for a log entry. The encoded watches are
 * appended to `out`, which must outlive t. */
void watch_put(const struct session *session, struct transaction *t,
               struct buffer *out);

#endif
