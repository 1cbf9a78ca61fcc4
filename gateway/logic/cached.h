/* Keeps the names of the keys that a client with CLIENT TRACKING has read, and
 * invalidates them when its node stops tracking them.
 *
 * The one message that invalidates all keys would need no names. But the Go
 * client libraries rueidisaside and rueidislock can hang when that message
 * arrives on an open connection. */
#ifndef GATEWAY_LOGIC_CACHED_H
#define GATEWAY_LOGIC_CACHED_H

#include "gateway/logic/call.h"
#include "node/command/tracked.h"

/* Record the keys of a call, after its reply and before settings_note.
 * has_undeclared_keys: the reply was recovered after a failover, and its script
 * has read keys outside KEYS, whose names are lost. All keys are then
 * invalidated. */
void cached_note(struct caller *c, const struct call *call,
                 bool has_undeclared_keys);
/* Record a key outside KEYS that a script has read, as a node reports it with
 * LINK_TRACKED. */
void cached_note_key(struct caller *c, struct bytes key);
/* Invalidate everything that the client may have cached. */
void cached_invalidate(struct caller *c);
/* Free the recorded keys, without a message. */
void cached_clear(struct caller *c);

#endif
