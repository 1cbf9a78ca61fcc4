/* A client: a session with its login, transaction, watches and subscriptions.
 * Every struct session is the first member of a struct client. Each member is
 * changed only by the file whose header declares its type.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_CLIENT_H
#define NODE_CLIENT_CLIENT_H

#include "node/client/access/access.h"
#include "node/client/blocking/attempt.h"
#include "node/client/blocking/blocked.h"
#include "node/client/changes/changes.h"
#include "node/client/pubsub/channel.h"
#include "node/client/access/denial.h"
#include "node/client/freeze.h"
#include "node/client/pubsub/remote_subscribers.h"
#include "node/client/pubsub/monitor.h"
#include "node/client/commands/pause.h"
#include "node/client/access/popped.h"
#include "node/client/pubsub/publish.h"
#include "node/client/pubsub/pubsub.h"
#include "node/client/blocking/round.h"
#include "node/client/scope.h"
#include "node/client/peer_query.h"
#include "node/client/pubsub/publish_count.h"
#include "node/client/pubsub/tracking_redirect.h"
#include "node/client/changes/tracking.h"
#include "node/client/commands/transaction.h"
#include "node/client/blocking/turn.h"
#include "node/client/commands/wait.h"
#include "node/client/changes/watch.h"
#include "node/client/trial_times.h"
#include "node/session/core.h"

struct client {
    struct session session;
    struct access_login login;
    struct transaction_state transaction;
    struct watch_set watches;
    struct subscriber subscriber;
    struct pubsub_progress pubsub;
    struct scope scope;        /* whose clients CLIENT LIST and PUBSUB cover */
    struct pause_hold hold;    /* whether CLIENT PAUSE delays it */
    struct wait_change change; /* its ACL change that waits for peers */
    struct monitor monitor;
    struct tracker tracker;
    struct tracking_redirect redirect;
};

/* What all clients share; core.clients points to it. */
struct clients {
    struct access access;
    struct channel_index channels;
    struct publisher publisher;
    struct trial_times trial_times;
    struct changes changes; /* the command CHANGES */
    struct watch_table watches;
    struct wait_list waits;
    struct blocked_clients blocked;
    struct attempt_list attempts; /* popped elements to put back */
    struct peers peers;
    struct peer_query_list peer_queries;
    struct publish_count publish_count;
    struct remote_subscribers remote;
    struct turn_index turns; /* the order of the blocked clients of all nodes */
    struct round round;      /* the wait until woken clients have popped */
    struct pause pause;
    struct freeze freeze; /* suspensions of this process */
    struct monitor_list monitors;
    struct denial_log denials; /* ACL LOG */
    struct tracking tracking;
    struct popped popped; /* pops that a gateway may undo */
};

static inline struct client *client_of(const struct session *session)
{
    return (struct client *)(uintptr_t)session;
}

static inline struct waiter_index *waiters_of(const struct core *s)
{
    return &s->clients->blocked.waiters;
}

/* The id that CLIENT ID and CLIENT LIST show. Each node has its own range of
 * 10^12 ids, so ids are unique in the cluster. For node numbers up to 9,000, an
 * id fits exactly into a double, as JavaScript and Lua clients need. */
static inline uint64_t client_id(const struct session *session)
{
    uint64_t number = member_number(session->core->self_id);

    return (number > 0 ? (number - 1) % 9000000 : 0) * 1000000000000 +
           session->id;
}

/* For a client of a gateway, this includes the time before it came to this
 * node. */
static inline uint64_t client_age_s(const struct session *of)
{
    return (core_now_ms(of->core) - of->opened_ms +
            (of->relay != NULL ? of->relay->age_ms : 0)) /
           1000;
}

static inline bool client_is_subscriber(const struct session *of)
{
    return subscriber_count(&client_of(of)->subscriber) > 0;
}

/* Whether the reads of the client's next command may be tracked. */
static inline bool client_tracks_next(const struct session *session)
{
    return session->tracking != NULL &&
           (client_of(session)->tracker.mode.flags &
            (TRACKING_OPTIN | TRACKING_YES)) != TRACKING_OPTIN;
}

#endif
