/* The gateway's own password. A client's gate is closed until it has sent that
 * password. Without gateway_options.passwords, this file has no effect.
 *
 * The gateway has one user, `default`. It answers a client itself until that
 * client sends the password. It then replaces that login by its own login at
 * the cluster, so no name or password of a client ever reaches a node.
 *
 * With has_other_users, a login with another name goes to the cluster as it is.
 * If the cluster refuses the first login of a client, that client is closed,
 * because its later requests have already passed the gate.
 *
 * Invariant: a node runs no other request of a client before it has accepted
 * that login. A cluster without a password would run the request with all
 * rights. */
#ifndef GATEWAY_LOGIC_GATE_H
#define GATEWAY_LOGIC_GATE_H

#include "gateway/logic/call.h"

struct link_head;
struct node;

/* The state of a client after all its requests, also unanswered ones. */
struct gate {
    bool is_open;
    unsigned n_refused; /* requests since it was last open */
};

struct gate_log {
    uint64_t due_ms, n_skipped; /* of the event for a wrong password */
};

/* Whether the client has yet to send the password. */
bool gate_is_closed(const struct caller *c);
/* Like call_classify, but applies the password first. */
struct call *gate_classify(struct caller *c, struct call_context *context,
                           uint32_t argc, const struct bytes *argv,
                           struct bytes args);
/* Whether the call must wait for the reply to a login or RESET before it. */
bool gate_holds(const struct caller *c, const struct call *call);
/* Whether this reply to the first call leaves the client without a login, so
 * that it must be closed. May replace the reply by a static text. */
bool gate_has_failed(const struct caller *c, struct bytes *reply);
/* Log a client in again, after LINK_OPEN: as its own user, or with the
 * gateway's present login. */
void gate_put_login(struct caller *c, struct node *node,
                    const struct link_head *head);

#endif
