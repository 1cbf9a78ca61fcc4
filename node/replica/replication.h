/* Sends the log of a leader to its followers.
 *
 * An AppendEntries of libraft names a range of the log. It extends the range
 * that the follower is to get, which is sent in order, each entry once. The
 * rest of the range waits
 *   - for a read, if it is only on disk or too long for one loop iteration;
 *   - for acknowledgements, while REPLICATION_WINDOW_BYTES are in flight. Below
 *     that, TCP adapts to the link;
 *   - for an acknowledgement, after a repeated rejection;
 *   - for up to SPARE_DELAY_MS, if the follower is spare (README.md).
 * The range is dropped when the follower rejects entries or disconnects, and
 * when the term ends. libraft then names another one. */
#ifndef NODE_REPLICA_REPLICATION_H
#define NODE_REPLICA_REPLICATION_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

struct raftlog_entry;
struct replica;
struct replica_peer;

enum {
    REPLICATION_STEP_BYTES = 4 * 1024 * 1024, /* encoded at a time */
    /* The same for a follower that catches up, while no commit needs it and the
     * log does not grow. */
    REPLICATION_CATCH_UP_BYTES = 64 * 1024,
    /* Per follower; the last message may exceed it. */
    REPLICATION_WINDOW_BYTES = 32 * 1024 * 1024,
    REPLICATION_WINDOW_PARTS = 32
};

/* What one follower is to get: the entries after `sent`, through `end`. */
struct replication_range {
    uint64_t term;  /* of this leader; 0: no range */
    uint64_t start; /* the first value of `sent` */
    uint64_t sent, sent_term;
    uint64_t end;
    uint64_t commit;           /* the highest that was sent with its entry */
    uint64_t sent_ms;          /* when entries were last sent */
    uint64_t delayed_until_ms; /* 0: not delayed */
    uint64_t n_bytes;          /* sent */
    uint64_t appended_bytes;   /* of the driver, at the last step */
    /* Ring: the last entry of each part of the window. */
    uint64_t part_ends[REPLICATION_WINDOW_PARTS];
    bool spare;  /* what it acknowledged last was already committed */
    bool paused; /* by a repeated rejection */
};

struct replication {
    struct replication_range range;
    bool reading;
    uint64_t read_term;       /* range.term when the read began */
    uint64_t retry_ms;        /* until then, a rejection is a repeated one */
    uint64_t prompt_until_ms; /* see replication_expedite */
    uint64_t notify_until_ms; /* see replication_notify */
    uint64_t announced_term;  /* by replication_announce_term */
};

/* As leader, before a batch is appended: compress it for followers and log. */
void replication_prepare(struct replica *r, uint64_t first,
                         const struct raftlog_entry *entries, size_t n);
/* Carry out an AppendEntries of libraft. */
void replication_send(struct replica *r, struct replica_peer *peer,
                      const struct raft_append_entries *args);
/* Call before a follower's answer is stepped. */
void replication_answered(struct replica *r, struct replica_peer *peer,
                          const struct raft_append_entries_result *result);
/* A client waits for this follower: do not delay its entries for a while. */
void replication_expedite(struct replica *r, uint64_t id);
/* The follower gets commit notices until this time, and no delayed entries. */
void replication_notify(struct replica *r, struct replica_peer *peer,
                        uint64_t until_ms);
/* The commit index as far as its entries were sent to the follower. 0: that was
 * sent with entries, or returned before. */
uint64_t replication_take_commit(struct replica *r, struct replica_peer *peer);
/* At the end of each loop iteration: send what waits no longer, and evict the
 * entries that all members have from the cache of the log. */
void replication_flush(struct replica *r);
/* When a flush is due; UINT64_MAX: after an event. */
uint64_t replication_deadline_ms(const struct replica *r);
/* Drop the range. */
void replication_reset(struct replica_peer *peer);
/* As leader: send a heartbeat to each follower in a lane of its own. Those of
 * libraft may wait for entries, but show which are missing. */
void replication_heartbeat(struct replica *r);
/* As leader with a committed entry of its own term: tell each follower that has
 * it, once. What its clients sent to the last leader waits for that. Returns
 * whether all connected followers know. */
bool replication_announce_term(struct replica *r);

#endif
