/* CHANGES: a linearizable read of the feed (feed.h), which may wait.
 *
 * A watcher that waits is found by the start of its prefix. It has seen all
 * that matches, so it can skip what the feed drops meanwhile.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_CHANGES_H
#define NODE_CLIENT_CHANGES_H

#include "node/client/feed.h"
#include "node/client/table.h"
#include "node/session/request.h"

enum { CHANGES_HEAD_MAX = 256 }; /* bytes of a prefix that are hashed */

/* Of all sessions. */
struct changes {
    struct feed feed;
    uint64_t newest; /* revision in the feed; 0: none */
    struct table waiting;
    uint32_t n_by_head[CHANGES_HEAD_MAX + 1]; /* waiting, by that size */
    struct list woken;
    struct list delayed; /* woken, but without memory for their replies */
};

extern const struct handler changes_handler;

/* Whether the first request of a session waits for changes. */
bool changes_is_waiting(const struct session *session);
/* Answer it now, as the input of the session has ended. */
void changes_end_session(struct session *session);

/* As store_touch_cb. */
void changes_touched(struct core *s, unsigned db, const struct bytes *key,
                     bool present);
/* A snapshot has replaced the store. */
void changes_installed(struct core *s);
/* Whether changes_serve can answer a watcher. */
bool changes_have_work(const struct core *s);
void changes_serve(struct core *s);
/* This node has not followed the log for too long. */
void changes_give_up(struct core *s);
void changes_close(struct core *s);

#endif
