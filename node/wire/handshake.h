/* The two messages that open a connection between nodes.
 *
 * The connecting node sends a hello and, once accepted, its frames of one lane.
 * The other node sends only a welcome. Each checks the other's identity
 * (admission.h). A refusal contains nothing but the reason, because the peer
 * may be unknown; only an empty node identifies itself in one.
 *
 * Layout of both (integers little-endian):
 *   8 bytes magic | u16 WIRE_VERSION | u16 body size | u32 zero |
 *   u64 XXH3-64 of the body, seeded with the version | body
 * hello body:   cluster id 16 | u64 from | u64 to | instance id 16 | u8 lane |
 *               node
 * welcome body: cluster id 16 | u64 id | instance id 16 | u16 reason | node |
 *               u8 size, text
 * node:         u64 configuration | u8 size, client address |
 *               u8 size, peer address | history | levels
 * history:      u64 each: run, name, restored_ms, term, started_ms |
 *               u8 leads | u64 settled | u64 plan | u8 n | n * u64 founder
 * levels:       u8 supported | u8 allowed
 * The first 24 bytes are the same in all versions, so that nodes can report a
 * version that differs. Pure: no I/O. */
#ifndef NODE_WIRE_HANDSHAKE_H
#define NODE_WIRE_HANDSHAKE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/wire/address.h"
#include "node/wire/wire.h"
#include "util/err.h"
#include "raftlog/raftlog.h"

enum {
    HANDSHAKE_HEADER_SIZE = 24,
    HANDSHAKE_MAX = 2048, /* either message */
    HANDSHAKE_INSTANCE_SIZE = 16,
    HANDSHAKE_TEXT_MAX = 200
};

/* X(name, number, text for the log) */
#define HANDSHAKE_REASONS(X)                                                   \
    X(ACCEPTED, 0, "accepted")                                                 \
    X(VERSION, 1, "wrong_version")                                             \
    X(CLUSTER, 2, "wrong_cluster")                                             \
    X(UNKNOWN, 3, "unknown_node")                                              \
    X(SELF, 4, "self")                                                         \
    X(TARGET, 5, "wrong_target")                                               \
    X(INSTANCE, 6, "instance_changed")                                         \
    X(MALFORMED, 8, "malformed")                                               \
    X(SECRET, 9, "wrong_secret")                                               \
    X(EMPTY, 10, "empty")                                                      \
    X(AGAIN, 11, "not_yet")                                                    \
    X(HISTORY, 12, "other_history")                                            \
    X(SUPERSEDED, 13, "superseded")                                            \
    X(CLONE, 14, "clone")                                                      \
    X(HALTED, 15, "halted")

enum handshake_reason {
#define HANDSHAKE_ENUM(name, number, text) HANDSHAKE_##name = (number),
    HANDSHAKE_REASONS(HANDSHAKE_ENUM)
#undef HANDSHAKE_ENUM
};
const char *handshake_reason_name(unsigned reason);

/* The disks that found a cluster (founding.h). */
struct founders {
    uint64_t plan; /* hash of the cluster's name and --initial-cluster */
    unsigned n;    /* 0: not known */
    uint64_t ids[CLUSTER_MEMBERS_MAX]; /* in order of their numbers */
};

/* The highest feature levels (node/command/level.h) of a node; 0: unknown. */
struct handshake_levels {
    uint8_t supported; /* by its release */
    uint8_t allowed;   /* also by its --feature-level-max */
};

/* Identity and state of a node. */
struct handshake_node {
    uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE]; /* zeros: the node is empty */
    uint64_t id;
    uint8_t instance[HANDSHAKE_INSTANCE_SIZE];
    uint64_t configuration; /* index of its last one; 0: none */
    char client_address[ADDRESS_TEXT_MAX + 1];
    char peer_address[ADDRESS_TEXT_MAX + 1];
    uint64_t run;         /* random; another one at each start */
    uint64_t name;        /* cluster_name_hash */
    uint64_t restored_ms; /* when its cluster was restored; 0: never */
    uint64_t term;
    uint64_t started_ms; /* of its process, by the wall clock */
    bool leads; /* false in a hello to another address than the recorded one */
    /* Its last configuration is committed, and holds through this index; 0: it
     * may still be rolled back. */
    uint64_t settled;
    struct founders founders;
    struct handshake_levels levels;
};

/* Whether the node belongs to no cluster yet. */
bool handshake_is_empty(const struct handshake_node *node);

struct hello {
    struct handshake_node from;
    uint64_t to;
    enum wire_lane lane;
};

struct welcome {
    struct handshake_node from; /* zeros in a refusal other than EMPTY */
    unsigned reason; /* enum handshake_reason; later versions may add some */
    char text[HANDSHAKE_TEXT_MAX + 1];
};

/* Encode; returns the size of the message. */
size_t hello_encode(const struct hello *h, uint8_t out[HANDSHAKE_MAX]);
size_t welcome_encode(const struct welcome *w, uint8_t out[HANDSHAKE_MAX]);

/* Decode; *used is the size of the message. Errors: ERR_AGAIN more bytes are
 * needed; ERR_PROTOCOL another message, or damaged; ERR_VERSION. */
int hello_decode(const uint8_t *data, size_t size, struct hello *out,
                 size_t *used, struct err_info *info);
int welcome_decode(const uint8_t *data, size_t size, struct welcome *out,
                   size_t *used, struct err_info *info);

#endif
