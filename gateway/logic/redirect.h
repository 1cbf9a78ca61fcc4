/* Delivers the invalidations of a client. With REDIRECT, that client is a
 * source, and they go to another client of this gateway, the target.
 *
 * A client has a new id after each failover, so only the gateway can find a
 * target. It records the ids that its clients learn about themselves, and puts
 * '@' before a known id in CLIENT TRACKING. A node refuses an id without that
 * prefix, and otherwise sends the invalidations to the source, in RESP3. For
 * these clients, the gateway also asks each new node for the id that CLIENT
 * LIST shows.
 *
 * Invariant: no invalidation is lost unnoticed. A target that reads slowly, or
 * has not subscribed yet, gets the invalidation of all keys instead. Once a
 * target has closed, a source with RESP3 gets tracking-redir-broken, and any
 * other source is closed. */
#ifndef GATEWAY_LOGIC_REDIRECT_H
#define GATEWAY_LOGIC_REDIRECT_H

#include "gateway/logic/call.h"
#include "util/table.h"

enum { REDIRECT_IDS = 4 };

struct redirect_id {
    struct table_link link; /* the hash is the id */
    struct caller *owner;   /* NULL: unused */
};

struct redirect {
    /* As a source. */
    int64_t id;        /* follows settings.redirect */
    struct caller *to; /* NULL: it has no target, or that has closed */
    struct list_link link;
    bool has_asked, is_broken;
    /* As a target. Its ids: the first and the latest that it has read, the
     * last one used, and the one in CLIENT LIST since the last failover. */
    struct redirect_id ids[REDIRECT_IDS];
    struct list sources;
    bool has_missed; /* an invalidation came before it had subscribed */
    /* The output offset after the last invalidation of all keys. */
    uint64_t dropped_all;
};

struct redirect_table {
    struct table by_id;
};

struct node;

/* Ask a new node for the id of a client that has read an earlier one. Returns
 * whether a request was sent; pass its reply to redirect_note_id. */
bool redirect_ask_id(struct caller *c, struct node *node);
void redirect_note_id(struct caller *c, struct bytes reply);
/* call_classify, with '@' before a known id. */
struct call *redirect_classify(struct caller *c, struct call_context *context,
                               uint32_t argc, const struct bytes *argv,
                               struct bytes args);
/* Record the ids in the reply to a call. Returns the reply for the client,
 * which may be in `space`; the caller closes that buffer. */
struct bytes redirect_note_reply(struct caller *c, const struct call *call,
                                 struct bytes reply, struct buffer *space);
/* Follow the client's settings, after settings_note. */
void redirect_update(struct caller *c);
/* Deliver the body of a LINK_MESSAGES. */
void redirect_messages(struct caller *c, struct bytes body);
/* Deliver one invalidation, which is in RESP3. */
void redirect_invalidate(struct caller *c, struct bytes message);
/* Whether the client must be closed, because its target has. */
bool redirect_has_lost_target(const struct caller *c);
/* End both roles of a finished client. */
void redirect_end(struct caller *c);

#endif
