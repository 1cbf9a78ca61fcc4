/* Lets a follower commit an entry without a second round trip to the leader.
 *
 * Of at most three voters, the leader and one other are a majority. So the
 * leader offers its persisted index (WIRE_PERSISTED) to a follower that
 * forwards writes, and the follower commits as far as it has persisted too.
 * A client may then see an entry before the leader knows that it is committed:
 * whatever must cover all acknowledged writes uses early_commit_visible.
 * README.md has the proof.
 *
 * A lost offer costs only time. Thread: the loop. */
#ifndef NODE_REPLICA_EARLY_COMMIT_H
#define NODE_REPLICA_EARLY_COMMIT_H

#include <stdbool.h>
#include <stdint.h>

struct replica;

enum {
    /* On a faster link, the message costs more than it saves. */
    EARLY_COMMIT_TRIP_US = 400,
    /* Reads wait for what was offered, so it must arrive soon. */
    EARLY_COMMIT_BYTES_MAX = 256 * 1024,
    EARLY_COMMIT_WRITER_MS = 100 /* offers follow a write for this long */
};

/* The highest offer of the latest term: sent as leader, else received. */
struct early_commit {
    uint64_t term, index;
};

struct early_commit_peer {
    uint64_t writes_until_ms;
    struct early_commit sent;
};

/* ---- as leader ---- */

/* A follower has forwarded a write. */
void early_commit_forwarded(struct replica *r, uint64_t from);
/* At the end of each loop iteration, after the entries: send the offers. */
void early_commit_flush(struct replica *r);
/* Whether this follower may get an offer. */
bool early_commit_allows(struct replica *r, uint64_t id);
/* The highest index that a node may have applied in this term. If it is above
 * the commit index, a later leader may replace its entry. */
uint64_t early_commit_visible(const struct replica *r);

/* ---- as follower ---- */

/* The leader of `term` has persisted its log through index. */
void early_commit_offered(struct replica *r, uint64_t term, uint64_t index);
/* More of the log is persisted here. */
void early_commit_persisted(struct replica *r);

#endif
