/*
 * The health report that each node sends to its peers: whether the node is
 * ready for clients. If its disk is small (has less than 256 MiB of space), the
 * report says how much the data may grow; if it is full, how many bytes its log
 * can still store.
 *
 * A report is a hint, and valid until the next report or the end of the
 * connection. The connection of a frozen process stays open, so a peer without
 * a report for HEALTH_SILENT_MS is not ready, and its memory limit and state
 * hashes stop counting. No rule of Raft depends on it: the leader uses it only
 * to refuse a write before the write is in the log. Thread: the loop.
 */
#ifndef NODE_REPLICA_HEALTH_H
#define NODE_REPLICA_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

struct replica;
struct replica_peer;
struct wire_message;

enum { HEALTH_SILENT_MS = 5000 };

/* The last health report of a peer. All fields are 0 on a new connection. */
struct health {
    uint64_t received_ms;
    uint64_t n_ticks; /* since then; a pause of this node counts as one */
    bool known;       /* the peer has sent a report */
    bool ready;
    /* From the last report of diagnosis.h. A learner sends few of those, so
     * `ready` sets this too. */
    bool has_loaded;
    bool full;
    /* The bytes that the peer's log can still store; valid only if `full` is
     * set. */
    uint64_t space_bytes;
    /* Its disk is small, and the next two fields are valid. growth_bytes may
     * be added to its data if it compacts when it has to, and spare_bytes may
     * be added at once. All sizes count from the moment at which the leader had
     * logged logged_bytes, before compression. */
    bool is_small;
    uint64_t growth_bytes, spare_bytes, logged_bytes;
};

struct health_write {
    bool grows;            /* it may add data */
    uint64_t size;         /* of its entry */
    uint64_t queued_bytes; /* of earlier writes that are not in the log yet */
    uint64_t log_bytes;    /* that a log needs for it after the commit index */
};

/* Retain the log for a peer whose reports have stopped. */
void health_tick(struct replica *r);
bool health_is_silent(const struct replica *r, const struct health *h);
void health_received(struct replica *r, const struct wire_message *m);
void health_set_loaded(struct replica_peer *peer, bool has_loaded);
/* As leader: whether the peer's disk is too full to catch up from the log. */
bool health_needs_snapshot(const struct replica *r,
                           const struct replica_peer *peer);
/* As leader: check that the disks of a connected majority can store a write.
 * Errors: ERR_NOSPACE; ERR_BUSY their next reports may allow it. */
int health_check_space(const struct replica *r, const struct health_write *w);

#endif
