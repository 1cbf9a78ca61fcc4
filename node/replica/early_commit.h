/*
 * Lets a follower commit an entry without a second round trip to the leader.
 *
 * With at most three voters, the leader and one other voter are a majority. So
 * the leader sends its persisted index to a follower that forwards writes; that
 * message (WIRE_PERSISTED) is called an offer. The follower commits the offered
 * entries as soon as it has persisted them too.
 *
 * A client of that follower may then see an entry before the leader knows that
 * the entry is committed. Code that must cover all acknowledged writes
 * therefore uses early_commit_visible instead of the commit index. README.md
 * has the proof.
 *
 * A lost offer only delays a reply. Thread: the loop.
 */
#ifndef NODE_REPLICA_EARLY_COMMIT_H
#define NODE_REPLICA_EARLY_COMMIT_H

#include <stdbool.h>
#include <stdint.h>

struct replica;

enum {
    /* Send no offers while a voter has a shorter round trip than this: the
     * additional message would cost more time than it saves. */
    EARLY_COMMIT_TRIP_US = 400,
    /* Send no offers while more bytes than this are uncommitted. Reads wait for
     * the offered entries, so these must reach the followers soon. */
    EARLY_COMMIT_BYTES_MAX = 256 * 1024,
    /* A follower gets offers for this long after it has forwarded a write. */
    EARLY_COMMIT_WRITER_MS = 100
};

/* The highest index that was offered in the latest term. A leader records the
 * offers that it has sent, and a follower those that it has received. */
struct early_commit {
    uint64_t term, index;
};

struct early_commit_peer {
    uint64_t writes_until_ms;
    struct early_commit sent;
};

/* ---- as leader ---- */

/* Record that the follower `from` has forwarded a write, so that it gets offers
 * for the next EARLY_COMMIT_WRITER_MS. */
void early_commit_forwarded(struct replica *r, uint64_t from);
/* Send the leader's persisted index to the followers that forward writes. Call
 * at the end of each loop iteration, after the entries were sent. */
void early_commit_flush(struct replica *r);
/* Whether it is safe to let this follower commit entries itself: the follower
 * and the leader must be a majority of a committed configuration. */
bool early_commit_allows(struct replica *r, uint64_t id);
/* The highest index that any node may have applied in this term: the commit
 * index, or the highest offer. An entry above the commit index may still be
 * replaced by a later leader. */
uint64_t early_commit_visible(const struct replica *r);

/* ---- as follower ---- */

/* Handle an offer: the leader of `term` has persisted its log through index. */
void early_commit_offered(struct replica *r, uint64_t term, uint64_t index);
/* Commit the offered entries that this follower has persisted too. Call when
 * more of its log is persisted. */
void early_commit_persisted(struct replica *r);

#endif
