/* The interface between a replica and its writer: the layer that puts commands
 * into the log while this node leads (node/leader).
 *
 * The writer stages and submits batches, confirms results by the read barrier,
 * and reads the indexes and the free space of the log. The replica calls it as
 * struct replica_writer says. Thread: the loop. */
#ifndef NODE_REPLICA_WRITER_H
#define NODE_REPLICA_WRITER_H

#include "node/replica/replica.h"

struct replica_writer {
    void *ctx;
    /* Submit a batch if one is due. force: submit all that is ready, as before
     * a transfer of leadership or a change of members. */
    void (*submit)(void *ctx, bool force);
    uint64_t (*deadline_ms)(void *ctx);
    /* Called in each replica_timer; every REPLICA_TICK_MS. */
    void (*timer)(void *ctx), (*tick)(void *ctx);
    /* A committed entry of any kind is next; a command was applied. */
    void (*applying)(void *ctx, uint64_t index, uint64_t term);
    void (*applied)(void *ctx, uint64_t term, const struct proposal *p,
                    const struct machine_outcome *outcome);
    /* Role or term has changed, or the replica closes: drop all that is not
     * submitted, and let a paused trial end soon. */
    void (*reset)(void *ctx);
    /* A message that is meant for the writer; borrowed. */
    void (*message)(void *ctx, const struct wire_message *m);
    /* For the read barrier: clock_ms returns the leader's clock, and settle
     * advances the replicated clock to that time by a log entry. See struct
     * read_barrier_node. */
    uint64_t (*clock_ms)(void *ctx);
    bool (*settle)(void *ctx, uint64_t clock_ms);
};

/* The replica's part. */
struct writer {
    struct replica_writer calls;
    struct raft_entry *staged;
    size_t n_staged, capacity;
    uint64_t unapplied_bytes; /* of the commands of this term */
    bool awaits_space;        /* see replica_await_space */
};

/* Call it before the first event after replica_open. w is copied, and its ctx
 * is retained until the replica is closed. Returns the io of the replica. */
const struct node_io *replica_set_writer(struct replica *r,
                                         const struct replica_writer *w);

/* ---- admission ---- */

/* Whether this node takes writes for `term`. Errors: ERR_NOTLEADER; ERR_AGAIN
 * leadership is being transferred. */
int replica_check_term(const struct replica *r, uint64_t term);
/* How much of a filling disk a write may use; each more than the one before. */
enum write_space {
    WRITE_SPACE_GROWS, /* it may add data */
    /* A queue worker moves or records a job, which adds little. */
    WRITE_SPACE_JOB,
    WRITE_SPACE_DELETES, /* it adds no data, so it needs only the log */
    WRITE_SPACE_LAST     /* it flushes, or changes users or settings */
};
/* Whether the disks can store an entry of `size` after the submitted entries
 * and queued_bytes more. Errors: ERR_NOSPACE this disk is full, or no majority
 * has space; ERR_BUSY there may be space in a moment. */
int replica_check_space(struct replica *r, uint64_t queued_bytes, uint64_t size,
                        enum write_space use);
/* Whether another write may wait, in addition to n with this many bytes that
 * are not submitted. It limits the uncommitted entries, and the bytes and the
 * work of the unapplied ones. n_batched: the further writes in the batches
 * among all those. */
bool replica_has_window(const struct replica *r, uint64_t n, uint64_t bytes,
                        uint64_t n_batched);
/* A write was refused: call events.room when it may be accepted. */
void replica_await_space(struct replica *r);

/* ---- batches ---- */

/* Whether this node leads, and has not begun to elect its successor. */
bool replica_may_submit(const struct replica *r);
/* Add a command to the next batch. Takes ownership of the block. */
void replica_stage(struct replica *r, void *block, uint32_t size);
size_t replica_n_staged(const struct replica *r);
/* Append the staged commands to the log, before the next event. */
void replica_submit(struct replica *r);
/* Start a round of the read barrier for the reads that wait. */
void replica_flush_reads(struct replica *r);

/* ---- the log and the peers ---- */

/* Monotonic; never decreases, as libraft requires. */
uint64_t replica_now(struct replica *r);
/* Whether proposals are accepted. */
bool replica_accepts(const struct replica *r);
/* In the current configuration. */
bool replica_is_voter(const struct replica *r, uint64_t id);
unsigned replica_n_voters(const struct replica *r);
/* Whether this node forms a majority with the voters whose round trip is known
 * to be below EARLY_COMMIT_TRIP_US. */
bool replica_has_near_majority(const struct replica *r);
/* The last index of the log, without the staged commands. */
uint64_t replica_last_index(const struct replica *r);
/* Decode an entry. The caller clears p, and then releases the block to which p
 * refers. Errors: ERR_INVALID it is no command; those of raftlog_get and
 * proposal_decode_entry. */
int replica_get_command(struct replica *r, uint64_t index, struct proposal *p,
                        void **block);
/* The size of an entry; 0: it is not in memory. */
uint64_t replica_entry_bytes(struct replica *r, uint64_t index);
/* The commit index, or a higher one that a follower may have committed. */
uint64_t replica_visible(const struct replica *r);
uint64_t replica_applied_term(const struct replica *r);
uint64_t replica_unapplied_bytes(const struct replica *r);
/* Whether the log has entries that are not persisted yet. */
bool replica_is_writing(const struct replica *r);
/* The peer in a slot below CLUSTER_MEMBERS_MAX; 0: none is connected there, or
 * it is silent (health.h). */
uint64_t replica_peer_in(const struct replica *r, unsigned slot);
void replica_send_message(struct replica *r, uint64_t to,
                          const struct wire_message *m);
/* Report an error that ends the process. */
void replica_fail(struct replica *r, int code, const char *text);

/* ---- for the other files of the replica ---- */

/* The entry in r->apply was applied. */
void writer_applied(struct replica *r, const struct machine_outcome *outcome);
void writer_reset(struct replica *r);
/* Call events.room if a write was refused. */
void writer_report_space(struct replica *r);

#endif
