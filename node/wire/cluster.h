/* Id and first configuration of a cluster. Pure. */
#ifndef NODE_WIRE_CLUSTER_H
#define NODE_WIRE_CLUSTER_H

#include "node/wire/address.h"
#include "raftlog/raftlog.h"

enum { CLUSTER_NAME_MAX = 64 }; /* with NUL */
#define CLUSTER_NAME_DEFAULT "concordkv"

/* Stands for the name in the handshake and the identity; never 0. */
uint64_t cluster_name_hash(const char *name);

/* The id of a cluster that began with plain ids: XXH3-128 of the cluster name,
 * a zero byte and the first members in order of their ids; low half first,
 * little-endian. */
void cluster_id_compute(const char *name, const struct cluster_member *members,
                        unsigned n, uint8_t out[RAFTLOG_CLUSTER_ID_SIZE]);

/* The id of a restored cluster is random, with a fixed end. An older one may
 * lack that end. */
void cluster_id_mark_restored(uint8_t id[RAFTLOG_CLUSTER_ID_SIZE]);
bool cluster_id_is_restored(const uint8_t id[RAFTLOG_CLUSTER_ID_SIZE]);

/* Encode a configuration as Raft does. The caller frees *out. Errors:
 * ERR_INVALID two members have the same id or address; ERR_NOMEM. */
int cluster_configuration_encode(const struct cluster_member *members,
                                 unsigned n, void **out, size_t *size);

#endif
