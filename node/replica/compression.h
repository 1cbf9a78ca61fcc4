/* Compresses the entries that this node sends to followers and backups.
 *
 * A piece is the compressed body of one AppendEntries. The latest pieces are
 * kept until all members have their entries, so that each is compressed once:
 * other followers get the same piece, also a spare one a few milliseconds
 * later. A follower that lags by more gets pieces of its own.
 *
 * Entries have the same encoding in a message and in the log. So the log of the
 * leader and of each follower also gets the piece (raftlog/precompressed.h).
 *
 * Thread: the loop. */
#ifndef NODE_REPLICA_COMPRESSION_H
#define NODE_REPLICA_COMPRESSION_H

#include "node/wire/compressed.h"

struct replica;

enum { COMPRESSION_PIECES_MAX = 16 };

struct compression_piece {
    uint64_t term; /* of this leader, which never changes its entries */
    uint64_t first, last, last_term;
    struct compressed_body body;
};

struct compression {
    struct compression_piece pieces[COMPRESSION_PIECES_MAX]; /* a ring */
    unsigned oldest, n_pieces;
    uint64_t n_bytes; /* given to LZ4 for followers */
    struct lz4_policy followers, backups;
};

/* The piece that begins with the entry `first` and ends by the entry `end`,
 * borrowed until the next call of this file. NULL: there is none, or messages
 * are not compressed. */
const struct compression_piece *compression_find(const struct replica *r,
                                                 uint64_t first, uint64_t end);
/* Whether to call compression_add for entries of this encoded size. */
bool compression_is_due(struct replica *r, size_t size);
/* Make a piece of the entries first..last, borrowed as above. They are encoded
 * in the block `entries`, and may be those that the log appends next. NULL:
 * they do not compress. */
const struct compression_piece *compression_add(struct replica *r,
                                                uint64_t first, uint64_t last,
                                                uint64_t last_term,
                                                void *entries);
/* Call before the entries of a compressed message are appended. The block
 * `plain` is its result of compressed_expand. */
void compression_received(struct replica *r, void *block, size_t size,
                          void *plain);
/* Drop the oldest pieces, as far as they end by this index. */
void compression_evict(struct replica *r, uint64_t index);

/* Put a reply to a backup into a frame, in the compressed form; the caller
 * clears the frame. False: send the plain reply. */
bool compression_for_backup(struct replica *r, struct bytes reply,
                            struct wire_frame *out);

#endif
