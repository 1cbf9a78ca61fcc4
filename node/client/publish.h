/* Delivers messages and keyspace notifications to the subscribers of this node,
 * while it applies their entry. So all subscribers see the order of the log,
 * and a failover neither loses nor repeats a message.
 *
 * A subscriber that would miss one is disconnected: if it has too much unread
 * output, if its pattern takes too long to match, or by publish_close_all.
 *
 * Thread: the loop. A delivery may pause the entry, see store_pace. */
#ifndef NODE_CLIENT_PUBLISH_H
#define NODE_CLIENT_PUBLISH_H

#include "node/client/history.h"
#include "node/command/notify.h"
#include "node/session/options.h"

struct core;
struct session;

enum { PUBLISH_OUTPUT_MAX = 32 * 1024 * 1024 }; /* unread bytes, as in Redis */

/* Of all sessions. */
struct publisher {
    struct command_events events;
    bool is_trial;
    struct history history;
    struct buffer channel; /* of a notification */
};

/* As replica_events.listeners. */
const struct command_events *publish_events(struct core *s, bool is_trial);
/* Send an event of Sentinel to the subscribers with this face and kind of
 * addresses, in their own protocol. The texts are borrowed. */
void publish_event(struct core *s, struct audience to, const char *channel,
                   const char *message);
/* Set whether the messages after the applied entry are kept. has_gap: entries
 * were skipped. */
void publish_keep_history(struct core *s, bool is_on, bool has_gap);
/* Send a subscriber the messages of the applied entries after this one. False:
 * some are not kept. */
bool publish_replay(struct session *session, uint64_t index);
/* This node has skipped entries, or cannot follow the log. */
void publish_close_all(struct core *s, const char *reason);
void publish_close(struct core *s);

/* Begin a message of n parts, or the reply to a subscription. */
void publish_put_head(const struct session *session, size_t n,
                      struct buffer *out);

#endif
