/* Finds the publish/subscribe channels among the arguments of a command. The
 * functions keep no state. */
#ifndef NODE_COMMAND_CHANNELS_H
#define NODE_COMMAND_CHANNELS_H

#include "node/command/command.h"

/* The event that each node publishes when the leader changes. */
#define CHANNELS_SWITCH_MASTER "+switch-master"

/* The kinds are separate namespaces: the plain channel "a" and the shard
 * channel "a" are different channels. */
enum channel_kind { CHANNEL_PLAIN, CHANNEL_PATTERN, CHANNEL_SHARD };
enum { CHANNEL_KINDS = 3 };

/* The kind of channel that a command publishes to, subscribes to or
 * unsubscribes from. */
enum channel_kind channels_kind(const struct command *c);
bool channels_subscribes(const struct command *c);
/* The number of arguments, from argv[1] on, that are channels or patterns which
 * the user's ACL rules must allow. */
uint32_t channels_count(const struct command *c, uint32_t argc);
/* Whether a SUBSCRIBE or PSUBSCRIBE asks only for Sentinel events, such as
 * "+switch-master". Such a subscription works without a leader and without an
 * ACL rule, and receives only the events of its own node. So a stored user
 * without rules about channels can subscribe to them. has_rules: the user has
 * rules about channels. */
bool channels_are_for_sentinel(const struct command *c, uint32_t argc,
                               const struct bytes *argv, bool has_rules);

#endif
