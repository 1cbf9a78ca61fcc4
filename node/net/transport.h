/* Connections between nodes over TCP (libuv): implements send and queued_bytes
 * of struct node_io.
 *
 * Each peer has several lanes (node/wire/wire.h), and each lane two
 * connections: one that this node opens and sends on, and one that the peer
 * opens and this node receives on. So what a dying peer has sent is still
 * delivered when its other sockets are reset.
 *
 * A peer is connected while the main lane is up in both directions. It is
 * reported as disconnected after everything received from it was delivered. If
 * it connects again before that, its old connection is closed with its
 * undelivered bytes, and it is reported as disconnected and then as connected.
 * Messages keep their order while a peer is connected.
 *
 * node/wire/admission.h decides which peers are accepted, and
 * node/wire/transport_frame.h defines the bytes. Thread: the loop. */
#ifndef NODE_NET_TRANSPORT_H
#define NODE_NET_TRANSPORT_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "node/net/tls.h"
#include "node/wire/admission.h"
#include "node/wire/wire.h"
#include "util/err.h"

struct transport;

struct transport_options {
    const char *listen_address; /* borrowed */
    unsigned silence_ms;        /* limit of sent, unacknowledged bytes */
    uint64_t random_seed;
    struct tls *tls;     /* of the cluster secret, retained; NULL: none */
    bool protected_mode; /* without tls, listen only on loopback */
};

/* A handshake that ended in a refusal. All pointers are borrowed. */
struct transport_refused {
    enum handshake_reason reason;
    const char *text;
    const struct handshake_node *other; /* NULL: it has not identified itself */
    uint64_t to;        /* the id that the connecting node asked for */
    const char *dialed; /* the other node refused, at this address; or NULL */
};

struct transport_events {
    void *ctx;
    /* A frame has arrived; block: its payload, borrowed. */
    void (*receive)(void *ctx, uint64_t from, void *block, uint32_t size);
    /* More of a frame of this size has arrived, but not all. May be NULL. */
    void (*receiving)(void *ctx, uint32_t size);
    void (*peer)(void *ctx, uint64_t id, bool connected);
    /* May call transport_set_self, which a pending answer then uses, but must
     * not add or remove peers. */
    void (*refused)(void *ctx, const struct transport_refused *refused);
};

/* Listen, without connecting to any peer yet. Errors: those of listen_start and
 * acceptor_start; ERR_ACCESS protected mode. */
int transport_open(uv_loop_t *loop, const struct transport_options *options,
                   const struct transport_events *events,
                   struct transport **out, struct err_info *info);
/* Close all connections without events. The loop then runs the close callbacks,
 * which free the memory. */
void transport_close(struct transport *t);
/* Set the identity and state of this node: before the loop runs, before any
 * peer is set, and when they change. transport_open comes first, so that a port
 * in use is found before a data directory is created. */
void transport_set_self(struct transport *t, const struct admission_self *self);

/* Add a peer or change its address, and connect to it. The id of this node is
 * ignored. A seat (member_id.h) is only greeted, again and again.
 * Errors: ERR_NOMEM; ERR_INVALID malformed address; ERR_TOOBIG. */
enum { TRANSPORT_PEERS_MAX = 64 };
int transport_set_peer(struct transport *t, uint64_t id, const char *address);
/* Set another address to try, unless the peer has named one. */
void transport_set_hint(struct transport *t, uint64_t id, const char *address);
/* Why a member refuses this node as no member or without its data; "": none
 * does. Borrowed. */
const char *transport_refusal(const struct transport *t);
void transport_remove_peer(struct transport *t, uint64_t id);
/* Set the instance id that a peer with a plain id must have. */
void transport_set_instance(struct transport *t, uint64_t id,
                            const uint8_t *instance);

/* See struct node_io. */
bool transport_send(struct transport *t, uint64_t to,
                    const struct wire_frame *frame);
uint64_t transport_queued_bytes(const struct transport *t, uint64_t to,
                                enum wire_lane lane);
uint32_t transport_packet_bytes(const struct transport *t, uint64_t to);
/* Write queued frames: once, at the end of each loop iteration. */
void transport_flush(struct transport *t);
/* Get the sockets on which the main lanes of the peers arrive, only to poll
 * them now. Returns their number. */
unsigned transport_input_fds(const struct transport *t,
                             int fds[TRANSPORT_PEERS_MAX]);

struct transport_peer {
    uint64_t id;
    char address[ADDRESS_TEXT_MAX + 1];        /* where it was reached */
    uint64_t configuration;                    /* as in struct handshake_node */
    char client_address[ADDRESS_TEXT_MAX + 1]; /* "": unknown */
    bool connected;
    struct handshake_levels levels; /* as in its last handshake */
    uint64_t n_sent, n_received;    /* frames */
    uint64_t n_connects;            /* times it became connected */
};
/* Get the i-th peer in order of ids; false after the last. */
bool transport_get_peer(const struct transport *t, unsigned i,
                        struct transport_peer *out);
/* The client address of a node, borrowed; "" if it is unknown. */
const char *transport_client_address(const struct transport *t, uint64_t id);

#endif
