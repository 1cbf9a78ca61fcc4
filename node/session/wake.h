/* Keeps the requests of a gateway's client from overtaking the pops of the
 * blocked clients that its last push wakes. A later write waits until those
 * pops are queued for the log, and a later read until they are answered. If a
 * pop may wake another client, as BLMOVE can, or belongs to another node, both
 * wait for a round (node/client/blocking/round.h).
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_WAKE_H
#define NODE_SESSION_WAKE_H

#include <stdbool.h>
#include <stdint.h>

struct core;
struct request;
struct session;

enum wake_awaited { WAKE_NONE, WAKE_PUSH, WAKE_POPS, WAKE_ROUND };

struct wake {
    enum wake_awaited awaited;
    uint64_t id; /* of that push, of the last pop, or the number of the round */
};

struct wake_rounds {
    uint64_t n_wanted, n_begun, n_ended;
    uint32_t peers; /* the set that the next round asks */
};

/* The write r, which was just added, may wake blocked clients. */
void wake_begin(const struct request *r);
/* Whether the later requests of its client wait for the write r. */
bool wake_is_awaited(const struct request *r);
/* The awaited write r wakes nobody. */
void wake_cancel(const struct request *r);
/* All pops for the write r are queued, before its commit. */
void wake_queued(const struct request *r);
/* Whether the session's next write or read must wait. If so, the session is
 * activated when that may have changed. */
bool wake_delays(struct session *session, bool is_write);

/* Let the session wait for the next round, which asks at least these peers. */
void wake_await_round(struct session *session, uint32_t peers);
/* Returns the peers to ask. */
uint32_t wake_begin_round(struct core *s);
void wake_end_round(struct core *s);

#endif
