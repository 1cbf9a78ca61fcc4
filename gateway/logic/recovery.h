/* Answers the calls that no node answers: from their stored replies after a
 * failover, or with an error when they have waited too long.
 *
 * By the invariant of dispatch.h, the calls through the last write with a
 * stored reply must not be repeated, and all later calls have had no effect. */
#ifndef GATEWAY_LOGIC_RECOVERY_H
#define GATEWAY_LOGIC_RECOVERY_H

#include "gateway/logic/gateway.h"

/* The active link is lost. served_ms: when its node was last known to serve. */
void recovery_link_lost(struct caller *c, uint64_t served_ms);
/* Answer the calls in doubt that have run, and let the others be sent again.
 * Call it when none of them can still run, and the stored replies have arrived.
 */
void recovery_resolve(struct caller *c);
/* Answer the first calls that need no node, will never be sent, or have waited
 * for wait_ms. */
void recovery_answer(struct caller *c);

#endif
