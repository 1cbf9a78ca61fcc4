/* The command CHANGES: a linearizable read of the recent changes of keys
 * (feed.h), which can wait for the next change.
 *
 * A "watcher" is a client that waits in CHANGES. Watchers are found by a hash
 * of the first bytes of their key prefix. A waiting watcher has seen every
 * change that matches its prefix, so it misses nothing if the feed drops older
 * changes while it waits.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_CHANGES_CHANGES_H
#define NODE_CLIENT_CHANGES_CHANGES_H

#include "node/client/changes/feed.h"
#include "util/table.h"
#include "node/session/request.h"

enum { CHANGES_HASHED_BYTES_MAX = 256 }; /* bytes of a prefix that are hashed */

/* The state of CHANGES that all sessions share. */
struct changes {
    struct feed feed;
    uint64_t newest; /* the latest revision in the feed; 0: none */
    struct table waiting;
    /* The number of waiting watchers for each length of hashed prefix. */
    uint32_t n_by_head[CHANGES_HASHED_BYTES_MAX + 1];
    struct list woken;
    /* Clients that were woken, but must wait for memory for their replies. */
    struct list delayed;
};

extern const struct handler changes_handler;

/* Whether the first request of a session waits for changes. */
bool changes_is_waiting(const struct session *session);
/* Answer the session's waiting CHANGES without further waiting, because the
 * client has closed its input. */
void changes_end_session(struct session *session);

/* Add a changed key to the feed, and wake the watchers whose prefix matches.
 * The arguments are those of store_touch_cb. */
void changes_touched(struct core *s, unsigned db, const struct bytes *key,
                     bool present);
/* Clear the feed and wake all watchers, because a snapshot has replaced the
 * store. */
void changes_installed(struct core *s);
/* Whether changes_serve can answer a watcher. */
bool changes_have_work(const struct core *s);
void changes_serve(struct core *s);
/* Answer all watchers with -CLUSTERDOWN, because this node has not kept up with
 * the leader's log for too long. */
void changes_give_up(struct core *s);
void changes_close(struct core *s);

#endif
