/* Linearizable reads by ReadIndex (Raft thesis, 6.4), without leases.
 *
 * On the leader a round records the visible index and asks every voter for its
 * term. When a majority has answered with the leader's term, everything that
 * was requested before the round may be read once that index is applied.
 * Another node asks the leader for the index. Requests that arrive before the
 * next round share it. README.md has the proof.
 *
 * A round also returns the leader's clock at its start, which decides which
 * keys have expired. If a read finds that the clock of the state lags behind,
 * it asks again with `settle`: that round ends when an entry has advanced the
 * state's clock.
 *
 * Calling sequence:
 *   read_barrier_add      request a read
 *   read_barrier_message, _applied, _changed, _peer   report events
 *   read_barrier_timer    at read_barrier_deadline_ms
 *   read_barrier_flush    at the end of each loop iteration: starts a round
 *   read_barrier_close
 * Callbacks may come from all of these except read_barrier_add. They may call
 * only read_barrier_add. Thread: the loop. */
#ifndef NODE_REPLICA_READ_BARRIER_H
#define NODE_REPLICA_READ_BARRIER_H

#include <stdbool.h>
#include <stdint.h>

#include "node/wire/io.h"
#include "node/wire/wire.h"

struct read_barrier;

enum {
    READ_BARRIER_VOTERS_MAX = 16,
    READ_BARRIER_READS_MAX = 1 << 20, /* waiting at a time */
    READ_BARRIER_RESEND_MS = 500      /* without an answer */
};

/* Asked whenever an answer is needed: a cached term or role could be outdated.
 */
struct read_barrier_node {
    void *ctx;
    /* Current term, durable or not. */
    uint64_t (*term)(void *ctx);
    /* True also during a leadership transfer. */
    bool (*is_leader)(void *ctx);
    /* Leader of the current term; 0: unknown. Not called on the leader. */
    uint64_t (*leader_id)(void *ctx);
    /* Never decreases. */
    uint64_t (*commit_index)(void *ctx);
    /* As leader: the commit index, or a higher one that followers may have
     * committed (early_commit.h). */
    uint64_t (*visible_index)(void *ctx);
    /* As leader: whether this peer may get such a higher one. */
    bool (*may_offer)(void *ctx, uint64_t id);
    uint64_t (*applied_index)(void *ctx);
    uint64_t (*applied_term)(void *ctx);
    /* commit_index() covers an entry of term(). */
    bool (*own_term_committed)(void *ctx);
    /* Clock of this node as leader; never decreases. */
    uint64_t (*clock_ms)(void *ctx);
    /* As leader: advance the clock of the state to clock_ms by an entry. False:
     * one is on its way, and read_barrier_applied follows. True: the clock is
     * there, or no entry can be written now. */
    bool (*settle)(void *ctx, uint64_t clock_ms);
    /* Voters of the latest configuration, committed or not; returns how many,
     * at most max. */
    unsigned (*voters)(void *ctx, uint64_t *ids, unsigned max);
    /* Send, in any order. False: dropped; it is repeated. m is borrowed and
     * has no body. */
    bool (*send)(void *ctx, uint64_t to, const struct wire_message *m);
    /* The leader of `term` has committed through commit_index. Called before
     * the callbacks of the reads; may call only read_barrier_applied. May be
     * NULL. */
    void (*learned)(void *ctx, uint64_t term, uint64_t commit_index);
};

/* status: 0 the store may be read from now on; ERR_NOTLEADER not confirmed,
 * request it again; ERR_STOPPED. clock_ms: of the leader at the start of the
 * round; 0 unless status is 0. */
typedef void (*read_barrier_cb)(void *ctx, int status, uint64_t clock_ms);

/* io (now_ms and random are used) and node are copied. Errors: ERR_NOMEM. */
int read_barrier_new(const struct node_io *io, uint64_t self_id,
                     const struct read_barrier_node *node,
                     struct read_barrier **out);
/* Call all waiting reads with ERR_STOPPED, then free. */
void read_barrier_close(struct read_barrier *b);
/* Free without callbacks (a crash in the simulator). */
void read_barrier_abandon(struct read_barrier *b);

/* Errors: ERR_NOMEM; ERR_BUSY READ_BARRIER_READS_MAX are waiting. */
int read_barrier_add(struct read_barrier *b, bool settle, read_barrier_cb cb,
                     void *ctx);
/* The number of the last round that has started. While it is unchanged, the
 * reads that were added since wait for a round that is yet to start. */
uint64_t read_barrier_round(const struct read_barrier *b);
/* Whether a round that started now would end at once, because this node is the
 * only voter. If so, the store may be read, and *clock_ms is set. */
bool read_barrier_passes(const struct read_barrier *b, uint64_t *clock_ms);
/* m is borrowed; other types are ignored. */
void read_barrier_message(struct read_barrier *b, const struct wire_message *m);
void read_barrier_applied(struct read_barrier *b);
void read_barrier_changed(struct read_barrier *b);
void read_barrier_peer(struct read_barrier *b, uint64_t id, bool connected);
/* In io's now_ms; UINT64_MAX: never; 0: a flush is due. */
uint64_t read_barrier_deadline_ms(const struct read_barrier *b);
void read_barrier_timer(struct read_barrier *b);
void read_barrier_flush(struct read_barrier *b);

#endif
