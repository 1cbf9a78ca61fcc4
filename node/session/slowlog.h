/* SLOWLOG: the last slow commands of the clients of this node.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_SLOWLOG_H
#define NODE_SESSION_SLOWLOG_H

#include "node/session/options.h"
#include "node/session/request.h"

/* Holds the n entries with ids below next_id, encoded as SLOWLOG GET returns
 * them. */
struct slowlog {
    struct buffer entries[SERVICE_SLOWLOG_MAX];
    uint64_t next_id, n;
};

struct slowlog_client {
    const char *address; /* "": unknown */
    struct bytes name;
};

/* The result borrows from session, which may be NULL. */
struct slowlog_client slowlog_client_of(const struct session *session);
/* Record a command that has executed for at least options.slowlog_us. Without
 * arguments, only its name is shown. All pointers are borrowed. */
void slowlog_add(struct core *s, const struct command *c, uint32_t argc,
                 const struct bytes *argv, uint64_t us,
                 struct slowlog_client client);
/* Keep only the newest n entries. */
void slowlog_trim(struct core *s, uint64_t n);
/* Execute a SLOWLOG command whose arguments have been checked. */
void slowlog_command(struct core *s, uint32_t argc, const struct bytes *argv,
                     struct buffer *reply);

#endif
