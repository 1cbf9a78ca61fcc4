/* Delivers published messages and keyspace notifications to the subscribers of
 * this node, while the node applies the log entry that causes them. So all
 * subscribers get messages in log order, and a failover neither loses nor
 * repeats a message.
 *
 * A subscriber that would miss a message is disconnected instead. This happens
 * if it has too much unread output, if its pattern takes too long to match, or
 * through publish_close_all.
 *
 * Thread: the loop. A long delivery may pause, so that heartbeats continue. */
#ifndef NODE_CLIENT_PUBSUB_PUBLISH_H
#define NODE_CLIENT_PUBSUB_PUBLISH_H

#include "node/client/pubsub/pubsub_history.h"
#include "node/command/notify.h"
#include "node/session/options.h"

struct core;
struct proposal;
struct session;

enum { PUBLISH_OUTPUT_MAX = 32 * 1024 * 1024 }; /* unread bytes, as in Redis */

/* The state of publishing that all sessions share. */
struct publisher {
    struct command_events events;
    bool is_trial; /* see publish_events */
    /* The entry that is being applied is a transaction from this node. */
    bool is_own_transaction;
    struct pubsub_history history;
    struct buffer channel; /* scratch space for a notification's channel name */
};

/* Call it before an entry is applied. */
void publish_applying(struct core *s, const struct proposal *p);
/* The callbacks through which the next applied command publishes messages and
 * notifications; NULL if nobody would receive them. With is_trial, the leader
 * runs a script only to record its effects, so receivers are only counted.
 * Trials and this node's transactions also count the receivers on other nodes
 * (remote_subscribers.h). Implements replica_events.listeners. */
const struct command_events *publish_events(struct core *s, bool is_trial);
/* Publish a Sentinel event, such as +switch-master, to the subscribers whose
 * face and kind of addresses (internal or external) match `to`. to.resp3 is
 * ignored. The texts are borrowed. */
void publish_event(struct core *s, struct audience to, const char *channel,
                   const char *message);
/* Set whether to keep the messages of the entries applied from now on, for
 * publish_replay. has_gap: this node has skipped entries, so discard the
 * messages kept so far. */
void publish_keep_history(struct core *s, bool is_on, bool has_gap);
/* Send a subscriber that has moved here from another node the messages of all
 * applied entries after `index`. If some are no longer kept, disconnect it and
 * return false. */
bool publish_replay(struct session *session, uint64_t index);
/* Whether a client has too much unread output to get another push. */
bool publish_is_slow(const struct session *session);
/* Disconnect one client that would miss a message, and log the reason. */
void publish_disconnect(struct session *session, const char *reason);
/* Disconnect all subscribers except those of Sentinel events, because they
 * would miss messages: this node has skipped entries, or cannot keep up with
 * the log. `reason` goes to the server log. */
void publish_close_all(struct core *s, const char *reason);
void publish_close(struct core *s);

/* Write the header of a message or of a subscription's confirmation, with n
 * elements: a push in RESP3, an array in RESP2. */
void publish_put_head(const struct session *session, size_t n,
                      struct buffer *out);

#endif
