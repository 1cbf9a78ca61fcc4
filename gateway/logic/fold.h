/* Makes one call of a short transaction that has arrived at once: a "folded"
 * EXEC, which includes MULTI and the queued commands. It is sent as one
 * LINK_TRANSACTION, and the client gets all its replies in one piece.
 *
 * That is only for the usual case. Before the gateway answers such a call
 * itself, or sends it in another way, it unfolds it into ordinary calls.
 *
 * Invariants: only the first call of a client can be folded. Its commands
 * change no settings, pop nothing, and need only their log entry. */
#ifndef GATEWAY_LOGIC_FOLD_H
#define GATEWAY_LOGIC_FOLD_H

#include "gateway/logic/call.h"
#include "node/resp/resp.h"

/* Whether the data are short, and begin and end as a transaction does. */
bool fold_may_be_transaction(struct bytes data);
/* Whether the active node can take a folded call of this client. */
bool fold_is_possible(const struct caller *c);
/* The call for `data`, if that is exactly one transaction which can be folded.
 * Then update the context. Otherwise return NULL, and change nothing. The
 * parser must be between two requests. The caller frees the call. */
struct call *fold_parse(struct resp_parser *parser,
                        struct call_context *context, struct bytes data);
/* If the first call is folded, put its parts before it, as waiting calls. Its
 * EXEC keeps its state and slot. No call may be on the link. Returns the number
 * of new calls. Without memory, the client is finished. */
unsigned fold_undo(struct caller *c);

#endif
