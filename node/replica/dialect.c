#include "node/replica/dialect.h"

#include <string.h>

#include "node/replica/state.h"

void dialect_learn(struct replica *r, uint64_t id, const char *release)
{
    struct replica_peer *peer = replica_find_peer(r, id);

    if (peer != NULL && peer->connected && strverscmp(release, "0.8") >= 0) {
        peer->dialect = DIALECT_0_8;
    }
}

void dialect_reset(struct replica_peer *peer)
{
    peer->dialect = DIALECT_BASIC;
}

enum dialect dialect_of(struct replica *r, uint64_t id)
{
    const struct replica_peer *peer = replica_find_peer(r, id);

    return peer != NULL ? peer->dialect : DIALECT_BASIC;
}
