/* Decides whether requests of a client may be grouped, which changes only
 * speed.
 *
 * A node needs no exact knowledge of the limits for that. The leader declines a
 * batch near the limit of memory or disk (leader_propose), and its requests are
 * then sent singly. The pause and the rights are checked when a request begins.
 *
 * Thread: the loop. All pointers are borrowed. */
#ifndef NODE_LINK_GROUP_H
#define NODE_LINK_GROUP_H

#include "node/session/session.h"

enum group_kind {
    GROUP_READS,  /* share a request; see request_attach */
    GROUP_POPS,   /* blocking pops that share an attempt */
    GROUP_WRITES, /* the batch of a direct client (direct_batch.h) */
    GROUP_RELAYED /* the batch of a gateway's client (batch.h) */
};

struct group {
    enum group_kind kind;
    /* The last request of the session, which the command would join. A batch
     * that has no request yet has NULL. */
    const struct request *last;
    uint32_t n; /* of a batch: its commands so far */
    /* Only with GROUP_RELAYED: */
    bool is_in_multi;
    bool has_woken; /* an earlier request of the batch may wake a client */
    unsigned db;    /* of the command */
};

/* Whether the session's next command, which has passed the checks of
 * session_submit, may join the group. */
bool group_admits(struct session *session, const struct group *g,
                  const struct command *c, uint32_t argc,
                  const struct bytes *argv);
/* Whether a command may run among others in a log entry, although its client
 * has sent no MULTI. */
bool group_may_log(const struct command *c, uint32_t argc,
                   const struct bytes *argv);

#endif
