/* The channels among the arguments of a command. Pure. */
#ifndef NODE_COMMAND_CHANNELS_H
#define NODE_COMMAND_CHANNELS_H

#include "node/command/command.h"

/* The event that each node publishes when another node leads. */
#define CHANNELS_SWITCH_MASTER "+switch-master"

/* Each kind has names of its own. */
enum channel_kind { CHANNEL_PLAIN, CHANNEL_PATTERN, CHANNEL_SHARD };
enum { CHANNEL_KINDS = 3 };

/* Of a command that publishes, subscribes or unsubscribes. */
enum channel_kind channels_kind(const struct command *c);
bool channels_subscribes(const struct command *c);
/* The number of arguments, from argv[1] on, that need the right to a channel.
 */
uint32_t channels_count(const struct command *c, uint32_t argc);
/* Whether a subscription is that of a client of Sentinel. It needs neither a
 * leader nor a rule, and receives only the events of its node. Release 0.2 had
 * no others, and its users have no rules about channels. */
bool channels_are_for_sentinel(const struct command *c, uint32_t argc,
                               const struct bytes *argv, bool has_rules);

#endif
