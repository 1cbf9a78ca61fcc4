/* Passes the events of the service to its features, such as blocking commands
 * and subscriptions. Each feature is one row of FEATURES in features.c, where
 * struct feature describes the events. All pointers are borrowed.
 *
 * Thread: the loop. */
#ifndef NODE_SERVICE_FEATURES_H
#define NODE_SERVICE_FEATURES_H

#include "node/session/core.h"

void features_init(struct core *s);
void features_close(struct core *s);
/* A key has changed (a store_touch_cb); ctx is the struct core. */
void features_touched(void *ctx, unsigned db, const struct bytes *key,
                      bool present);
void features_applied(struct core *s, uint64_t index, const struct proposal *p,
                      const struct buffer *reply);
/* As leader, this node has accepted its own write (a forward_proposed_cb). */
void features_proposed(struct core *s, const struct write *w);
/* Wake the waiting clients, before the sessions run their requests. */
void features_serve(struct core *s);
/* When features_timer is due, or ms if that is earlier. */
uint64_t features_deadline_ms(const struct core *s, uint64_t ms);
void features_timer(struct core *s);
/* A snapshot has replaced the store. */
void features_installed(struct core *s);
/* The role, term or leader has changed. */
void features_changed(struct core *s);
/* This node is about to exit. */
void features_drained(struct core *s);
void features_peer(struct core *s, uint64_t id, bool connected);
void features_message(struct core *s, const struct wire_message *m);

#endif
