/* The origin of a cluster, by which a gateway recognizes the successor of its
 * own cluster (gateway/logic/clusters.h).
 *
 * A new cluster's origin is the bytes 4 to 7 of its id. A restore or salvage
 * passes on the origin of its source, and records its own time. So a restore of
 * a restore has that origin too, as has another restore of the same backup.
 *
 * A restore into a directory must keep the state hash, so it uses the new id:
 *   4 random bytes | u32 origin | u32 Unix time | mark (node/wire/cluster.h)
 * An online restore and a salvage cannot use the id. They store a token that no
 * user can name, because older nodes can store one too (IMPORT KEEP):
 *   u64 origin | u64 Unix time in ms
 *
 * Each cluster_id is borrowed, and has 16 bytes. */
#ifndef NODE_COMMAND_ORIGIN_H
#define NODE_COMMAND_ORIGIN_H

#include "node/store/store.h"

struct origin_record {
    uint32_t origin;
    uint64_t restored_ms; /* 0: none is recorded */
};

/* Read the token; without one, the origin is that of the id. */
struct origin_record origin_record_get(struct store *store,
                                       const uint8_t *cluster_id);
/* Store the token in a state of this cluster. Errors: ERR_NOMEM. */
int origin_record_set(struct store *store, const uint8_t *cluster_id,
                      uint64_t now_ms);

void origin_record_to_id(struct origin_record record, uint8_t *cluster_id);
struct origin_record origin_record_from_id(const uint8_t *cluster_id);

#endif
