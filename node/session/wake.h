/* Lets blocked clients take the elements of a push before the pushing client
 * sees or changes their key again.
 *
 * Only a request with meets_waiters waits (blocked_meets_waiters), and only
 * after a write of its session that may have woken a client. A write begins as
 * soon as all those pops are queued for the log before it. Otherwise the
 * request waits for the earlier writes, and then for a round
 * (node/client/blocking/round.h).
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_WAKE_H
#define NODE_SESSION_WAKE_H

#include <stdbool.h>
#include <stdint.h>

struct core;
struct request;
struct session;

/* The writes of a session since its last round that may have woken a client. */
struct wake {
    bool has_woken;
    uint64_t n_unforeseen; /* those whose pops may follow later writes */
    uint32_t peers;        /* the set whose clients they may have woken */
    uint64_t key_hash;     /* of the last such key */
    uint64_t index;     /* of the last one that was answered before its apply */
    uint64_t waking_id; /* forward.waking_id before the first one */
    uint64_t round;     /* the number of the awaited round; 0: none */
};

struct wake_rounds {
    uint64_t n_wanted, n_begun, n_ended;
    uint32_t peers; /* the set that the next round asks */
    uint64_t index; /* it covers at least this entry */
};

/* The write r, which was just added, may wake blocked clients. */
void wake_begin(const struct request *r, uint32_t peers, uint64_t key_hash);
/* All pops for that write are queued, before its commit. */
void wake_queued(struct request *r);
/* The leader has answered that write, whose entry has this index. */
void wake_answered(const struct request *r, uint64_t index);
/* Whether r must not begin yet. If so, its session is activated when that may
 * have changed. */
bool wake_delays(const struct request *r);

/* Let the session wait for the next round, which asks at least these peers. */
void wake_await_round(struct session *session, uint32_t peers);
/* Returns the peers to ask. */
uint32_t wake_begin_round(struct core *s);
void wake_end_round(struct core *s);

#endif
