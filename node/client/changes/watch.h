/* The watched keys of all sessions.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_CHANGES_WATCH_H
#define NODE_CLIENT_CHANGES_WATCH_H

#include "util/table.h"
#include "node/command/transaction.h"
#include "node/session/request.h"
#include "util/list.h"

#define WATCH_ERROR_BUSY                                                       \
    "BUSY too many watched keys and queued commands in this node; "            \
    "retry" LIMIT_SUFFIX_CLIENTS

/* The watches of all sessions, by key */
struct watch_table {
    struct table by_key;
    uint64_t n_sessions; /* the sessions that watch a key */
    /* The latest changes, for the watches and caches that a gateway brings from
     * another node; NULL: none are kept. */
    struct watch_changes *changes;
    uint64_t n_changes, names_end; /* changes and bytes of names ever added */
    uint64_t after; /* changes through this log index may be missing */
    uint64_t flushed[STORE_DATABASES]; /* when all keys last changed */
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

/* Execute WATCH on the current state. On an error, or if env->due is set (a key
 * must expire first), no watch is added. */
void watch_keys(struct session *session, struct command_env *env, uint32_t argc,
                const struct bytes *argv, struct buffer *reply);
/* Drop all watches and clear `broken`. */
void watch_clear(struct session *session);
/* Treat the session's watches as if they had begun at this log index. They
 * break unless the kept changes show that no key has changed since. 0: they
 * break. */
void watch_backdate(struct session *session, uint64_t index);
/* Visit the kept changes of single keys after a log index, newest first, while
 * cb returns true. key is borrowed. False: some changes were not visited. */
typedef bool watch_change_cb(struct session *session, unsigned db,
                             struct bytes key);
bool watch_visit_changes(struct session *session, uint64_t index,
                         watch_change_cb *cb);
/* Begin or stop keeping the latest changes. has_gap: some were not seen. */
void watch_keep_changes(struct core *s, bool is_on, bool has_gap);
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
