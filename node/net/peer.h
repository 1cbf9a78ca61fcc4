/* A peer of the transport and its connections; internal to transport.c, peer.c,
 * peer_in.c and peer_out.c.
 *
 * peer_out is a connection that this node opens: resolve, connect, send hello,
 * receive welcome, send frames. A failed attempt is repeated after a delay that
 * doubles from 10 to 500 ms, with jitter; after a rejection it is 500 ms at
 * once. Each attempt tries the next address of the name (see resolver.h). A
 * peer that has moved is found at the address that it names in its hello:
 * failed attempts alternate between that one and the configured one.
 *
 * peer_in is a connection that was accepted: receive hello, send welcome,
 * receive frames. It belongs to no peer until its hello is accepted.
 *
 * A hello from a second process with the id of a connected peer is a rival: the
 * peer has restarted or moved, or its data directory was copied. The urgent
 * lane dials the configured address again. If the first process still answers
 * there, the rival is refused as a clone; else it takes over.
 *
 * With a cluster secret, a TLS handshake precedes the hello.
 *
 * Objects with libuv handles are freed in the close callback of the last. */
#ifndef NODE_NET_PEER_H
#define NODE_NET_PEER_H

#include "node/net/acceptor.h"
#include "node/net/resolver.h"
#include "node/net/stream.h"
#include "node/net/transport.h"
#include "node/wire/transport_frame.h"

enum {
    PEER_BACKOFF_MIN_MS = 10,
    PEER_BACKOFF_MAX_MS = 500,
    PEER_ATTEMPT_MS = 2000, /* limit of connect and handshake */
    PEER_GRACE_MS = 10,     /* wait for the last bytes of a lost peer */
    PEER_PENDING_MAX = 64,  /* incoming connections before their hello */
    PEER_KEEPALIVE_S = 5,
    PEER_REFUSAL_LOG_MS = 10000, /* interval of equal peer_refused events */
    PEER_FAILURE_LOG_MS = 60000, /* and of equal peer_unreachable events */
    PEER_SCRATCH_BYTES = 256 * 1024,
    PEER_SMALL_BODY_BYTES = 512,         /* are copied, not referenced */
    PEER_FRONT_BYTES = 8000,             /* collect small frames */
    PEER_WRITE_FRAMES = 256,             /* parts of one write */
    PEER_WRITE_BYTES = 1024 * 1024,      /* of one write */
    PEER_QUEUE_BYTES = 128 * 1024 * 1024 /* of each lane */
};

/* A part of the queue: small frames, and perhaps the start of a large one. */
struct peer_frame {
    struct peer_frame *next;
    void *body; /* block */
    const void *body_at;
    uint32_t body_size;
    uint32_t front_size, front_capacity;
    uint32_t n_frames;
    uint8_t front[];
};

enum peer_out_state { OUT_WAITING, OUT_CONNECTING, OUT_GREETING, OUT_UP };

/* Limits how often an event with the same reason is logged. */
struct peer_log_limit {
    unsigned reason;
    uint64_t last_ms;
};

struct peer_dial; /* the socket of one attempt */

struct peer_out {
    struct peer *peer;
    enum wire_lane lane;
    enum peer_out_state state;
    struct peer_dial *dial;
    uv_timer_t timer; /* OUT_WAITING: the delay; else the attempt's limit */
    unsigned backoff_ms;
    unsigned n_attempts;
    struct resolver_watch watch;
    bool elsewhere; /* dial the address that the peer advertises */
    struct peer_log_limit failures;
    struct peer_frame *first, *last;
    uint64_t queued_bytes;
    uint64_t largest_bytes; /* of the frames since the queue was empty */
    size_t first_sent;      /* bytes of the first frame */
    size_t n_writing;       /* bytes of the uv_write in progress */
    bool dirty;
    struct list_link dirty_link;
};

struct peer_in {
    struct transport *transport;
    struct peer *peer; /* NULL until the hello is accepted */
    enum wire_lane lane;
    struct stream stream;
    uv_write_t welcome;
    uint8_t buffer[HANDSHAKE_MAX]; /* hello, then welcome */
    size_t n_buffer;
    struct frame_reader reader;
    uint64_t since_ms; /* when it was accepted */
    uint64_t run;      /* of the process that has opened it */
    bool refused;      /* close when the welcome is sent */
    bool closing;
    bool is_pending; /* `link` is in transport->pending */
    struct list_link link;
};

struct peer_address {
    struct address parsed;
    char text[ADDRESS_TEXT_MAX + 1]; /* "": none */
};

struct peer {
    struct transport *transport;
    uint64_t id;
    struct peer_address address;          /* as configured */
    struct peer_address advertised;       /* by the peer, if that differs */
    uint64_t configuration;               /* as in its last handshake */
    struct handshake_levels levels;       /* likewise */
    char refusal[HANDSHAKE_TEXT_MAX + 1]; /* see transport_refusal */
    char client_address[ADDRESS_TEXT_MAX + 1];
    bool has_instance;
    uint8_t instance[HANDSHAKE_INSTANCE_SIZE];
    uint64_t run;   /* of the process that the main lane leads to */
    uint64_t rival; /* run of another one with this id; 0: none */
    bool rival_is_clone;
    struct peer_out out[WIRE_N_LANES];
    struct peer_in *in[WIRE_N_LANES];
    bool connected; /* as last reported by events.peer */
    bool broken;    /* an interruption is still to be reported */
    uv_timer_t grace;
    bool closing;
    unsigned n_handles;
    struct peer_log_limit refused_us, refused_them;
    uint64_t n_sent, n_received, n_connects;
};

struct transport {
    uv_loop_t *loop;
    struct admission_self self;
    struct transport_events events;
    unsigned silence_ms;
    uint64_t random;
    struct resolver resolver;
    struct listener listener;
    struct tls *tls;           /* NULL: no cluster secret */
    struct acceptor *acceptor; /* likewise */
    uint8_t plain_refusal[HANDSHAKE_MAX];
    uv_timer_t pending_check; /* closes connections without a hello */
    struct peer *peers[TRANSPORT_PEERS_MAX]; /* by id */
    unsigned n_peers;
    struct list pending; /* of struct peer_in, the oldest first */
    unsigned n_pending;
    struct list dirty; /* of struct peer_out */
    struct peer_log_limit refused_unknown;
    bool closing;
    unsigned n_handles; /* own handles, peers and incoming connections */
    uint8_t scratch[PEER_SCRATCH_BYTES];
};

uint64_t transport_random(struct transport *t);
struct peer *transport_find(const struct transport *t, uint64_t id);
void transport_handle_closed(struct transport *t);

/* peer.c */
int peer_new(struct transport *t, uint64_t id, struct peer **out);
void peer_close(struct peer *p);
/* Report a change of the main lane: up, down or replaced. */
void peer_update(struct peer *p);
void peer_broken(struct peer *p, enum wire_lane lane);
/* Take the addresses from an accepted handshake. */
void peer_learn(struct peer *p, const struct handshake_node *node);
/* The address that is in use, or that was tried last. */
const struct peer_address *peer_address(const struct peer *p);
/* What is known of a node, p or NULL, that names itself like this. */
struct admission_known peer_known(const struct transport *t,
                                  const struct peer *p,
                                  const struct handshake_node *node);
/* Whether a refusal is a normal step of founding or joining a cluster. */
bool peer_refusal_is_normal(unsigned reason);
bool peer_may_log(struct peer_log_limit *limit, uint64_t now_ms,
                  uint64_t interval_ms, unsigned reason);
void peer_handle_closed(struct peer *p);

/* peer_out.c */
int peer_out_init(struct peer_out *o, struct peer *p, enum wire_lane lane);
void peer_out_close(struct peer_out *o);
void peer_out_dial(struct peer_out *o);   /* now, if it is waiting */
void peer_out_redial(struct peer_out *o); /* close and connect again */
/* The same, to the configured address. */
void peer_out_dial_home(struct peer_out *o);
/* The peer is running: connect without delay. */
void peer_out_expedite(struct peer_out *o);
bool peer_out_send(struct peer_out *o, const struct wire_frame *frame);
void peer_out_flush(struct peer_out *o);
/* The maximum segment size of TCP; 0: it is not connected. */
uint32_t peer_out_packet_bytes(const struct peer_out *o);

/* peer_in.c */
/* See stream_accept. */
void peer_in_accept(struct transport *t, uv_tcp_t *socket, SSL *ssl);
void peer_in_close(struct peer_in *in);

#endif
