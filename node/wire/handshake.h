/* The two messages that open a connection between nodes.
 *
 * The connecting node sends a hello and, once accepted, its frames of one lane.
 * The other node sends only a welcome. Each checks the other's identity. A
 * refusal contains nothing but the reason, because the peer may be unknown.
 *
 * Layout of both (integers little-endian):
 *   8 bytes magic | u16 WIRE_VERSION | u16 body size | u32 zero |
 *   u64 XXH3-64 of the body, seeded with the version | body
 * hello body:   cluster id 16 | u64 from | u64 to | instance id 16 | u8 lane |
 *               u64 configuration |
 *               u8 size, client address | u8 size, peer address
 * welcome body: cluster id 16 | u64 id | instance id 16 | u16 reason |
 *               u64 configuration |
 *               u8 size, client address | u8 size, peer address |
 *               u8 size, text
 * The first 24 bytes are the same in all versions, so that nodes can report a
 * version that differs. Pure: no I/O.
 *
 * For rolling upgrades, a hello of WIRE_VERSION_OLD is answered in that
 * version, and a hello that is refused in it is repeated in it. It lacks the
 * configuration, which is 1: that release cannot change the members.
 *
 * The instance id is created with the data directory. A node that returns with
 * another one has lost its data, votes and acknowledged entries included, so it
 * is refused (node/replica/LIBRAFT.md, B16).
 *
 * A node that is not in the other's configuration is accepted if its own is
 * newer: the other lacks the change that added it. If it is older, the node was
 * removed. A node without data has none (0) and waits to be added. */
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
    HANDSHAKE_MAX = 1024, /* either message */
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
    X(SECRET, 9, "wrong_secret")

enum handshake_reason {
#define HANDSHAKE_ENUM(name, number, text) HANDSHAKE_##name = (number),
    HANDSHAKE_REASONS(HANDSHAKE_ENUM)
#undef HANDSHAKE_ENUM
};
const char *handshake_reason_name(unsigned reason);

/* Identity of a node. */
struct handshake_node {
    uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE];
    uint64_t id;
    uint8_t instance[HANDSHAKE_INSTANCE_SIZE];
    /* Index of its last configuration; 0: it has no data. */
    uint64_t configuration;
    char client_address[ADDRESS_TEXT_MAX + 1];
    char peer_address[ADDRESS_TEXT_MAX + 1];
    bool is_old; /* its message has WIRE_VERSION_OLD */
};

struct hello {
    struct handshake_node from;
    uint64_t to;
    enum wire_lane lane;
};

struct welcome {
    struct handshake_node from; /* a refusal has only is_old */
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

/* What a node has recorded about another one. */
struct handshake_known {
    bool member;       /* of the cluster */
    bool has_instance; /* connected before, as: */
    uint8_t instance[HANDSHAKE_INSTANCE_SIZE];
    uint64_t at_address; /* the member with its peer address; 0: none */
};

/* Whether to accept the other node. expected: id of the node that was connected
 * to; 0 if the other node connected. A refusal fills text, of
 * HANDSHAKE_TEXT_MAX
 * + 1 bytes. */
enum handshake_reason handshake_check(const struct handshake_node *self,
                                      const struct handshake_node *other,
                                      uint64_t expected,
                                      const struct handshake_known *known,
                                      char *text);

#endif
