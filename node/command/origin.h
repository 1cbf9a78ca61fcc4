/* The origin of a restored or salvaged cluster, by which a gateway recognizes
 * the successor of its own cluster (gateway/logic/clusters.h).
 *
 * The origin is the first cluster in a series of restores. So it is the same
 * after a restore of a restore, and after another restore of the same backup.
 *
 * It is stored as a token that no user can name and that never expires, because
 * every release with online restores can store a token (IMPORT KEEP):
 *   u64 origin | u64 time of the last restore, in Unix ms */
#ifndef NODE_COMMAND_ORIGIN_H
#define NODE_COMMAND_ORIGIN_H

#include "node/store/store.h"

struct origin_record {
    uint64_t cluster; /* the first 8 bytes of its id; 0: there is no origin */
    uint64_t restored_ms;
};

/* During an online restore, the store has no origin yet. */
struct origin_record origin_record_get(struct store *store);
/* Record that the store, a state of the cluster with this id, is being
 * restored. Errors: ERR_NOMEM. */
int origin_record_set(struct store *store, const uint8_t *cluster_id,
                      uint64_t now_ms);

#endif
