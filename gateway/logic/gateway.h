/* The logic of the gateway, without sockets and clocks, so that it also runs in
 * the simulator. gateway/README.md has the design.
 *
 * The owner is the code that has the sockets. It passes in the bytes that its
 * sockets receive, calls gateway_timer at gateway_deadline_ms, and calls
 * gateway_flush before it sleeps. Only gateway_flush and gateway_free call
 * connect, disconnect, send and serve.
 *
 * Thread: one. */
#ifndef GATEWAY_LOGIC_GATEWAY_H
#define GATEWAY_LOGIC_GATEWAY_H

#include "gateway/logic/stats.h"
#include "node/resp/buffer.h"
#include "node/wire/address.h"
#include "node/wire/io.h"
#include "util/password.h"

enum {
    GATEWAY_ENDPOINTS_MAX = 16,
    GATEWAY_NODES_MAX = GATEWAY_ENDPOINTS_MAX + CLUSTER_MEMBERS_MAX,
    /* Below STAMP_SLOTS, the number of replies that the cluster stores for one
     * gateway, because each blocked client may need one. */
    GATEWAY_CLIENTS_MAX = 15000,
    GATEWAY_WRITES_MAX = 32
};

struct gateway;
struct caller; /* a client */

/* Nodes have a number below GATEWAY_NODES_MAX. */
struct gateway_io {
    struct node_io base; /* only ctx, now_ms, now_us, random and the events */
    /* Begin a connection. `send` may be called before it is established. */
    void (*connect)(void *ctx, unsigned node, const char *address);
    void (*disconnect)(void *ctx, unsigned node);
    /* gateway_node_output is not empty. */
    void (*send)(void *ctx, unsigned node);
    /* The output or the state of a client may have changed. The owner may call
     * caller_close for that client. */
    void (*serve)(void *caller_ctx);
    /* Called before serve, to write the output of up to GATEWAY_WRITES_MAX
     * clients together. It must close none. May be NULL. */
    void (*write)(void *const *caller_ctxs, unsigned n);
    /* Append the section that `INFO gateway` shows. May be NULL. */
    void (*describe)(struct buffer *out);
};

struct gateway_passwords {
    struct passwords own;     /* that clients must send */
    struct passwords cluster; /* for the nodes; first "": own.first */
    const char *cluster_user;
    bool has_other_users; /* the cluster checks every name but `default` */
};

struct gateway_options {
    /* A request fails if no node serves it this long. 0: its client is closed
     * after WAIT_DEFAULT_MS (timing.h). */
    uint64_t wait_ms;
    uint64_t memory_max;       /* in bytes; see memory.h */
    uint64_t stall_timeout_ms; /* see ending_check_time; 0: none */
    bool uses_nearest;         /* --route nearest; see route.h */
    bool refuses_save;         /* and BGSAVE */
    /* The passwords that the gateway checks itself (gate.h); NULL: none.
     * Retained; the owner may change the passwords. */
    const struct gateway_passwords *passwords;
};

/* Both arguments are copied. NULL: out of memory. */
struct gateway *gateway_new(const struct gateway_options *options,
                            const struct gateway_io *io);
/* Close all clients first. */
void gateway_free(struct gateway *g);
/* address: "host:port", borrowed. False: there are too many. */
bool gateway_add_endpoint(struct gateway *g, const char *address);
void gateway_flush(struct gateway *g);
uint64_t gateway_deadline_ms(const struct gateway *g);
void gateway_timer(struct gateway *g);
/* Begin to stop: finish each client once its requests are answered, and then
 * close the gateway's session in the cluster (lease.h). */
void gateway_stop(struct gateway *g);
bool gateway_has_stopped(const struct gateway *g);
/* Why no request can be served, as a static text; NULL: a node serves. */
const char *gateway_unready(const struct gateway *g);
/* Whether the node in use reports that its leader commits nothing. */
bool gateway_is_stalled(const struct gateway *g);
struct gateway_stats gateway_get_stats(const struct gateway *g);

/* data is borrowed. */
void gateway_node_input(struct gateway *g, unsigned node, struct bytes data);
/* The bytes to send to a node. The owner consumes them. */
struct buffer *gateway_node_output(struct gateway *g, unsigned node);
/* The connection has failed; `disconnect` follows. reason is borrowed. */
void gateway_node_failed(struct gateway *g, unsigned node, const char *reason);

/* ctx is retained; the addresses of the client's end and of the gateway's end
 * are borrowed, and "" for a Unix socket. NULL: out of memory. */
struct caller *caller_open(struct gateway *g, const char *address,
                           const char *local, void *ctx);
void caller_close(struct caller *c);
/* data is borrowed. */
void caller_input(struct caller *c, struct bytes data);
void caller_end_input(struct caller *c);
/* Discard the output, because the socket has failed. Call it in place of each
 * later write. The requests that have arrived still run. */
void caller_break(struct caller *c);
bool caller_wants_input(const struct caller *c);
/* Whether it has an unanswered request, other than a blocking command. */
bool caller_awaits_reply(const struct caller *c);
/* The bytes to send to a client. The owner consumes them, and then calls
 * caller_consumed. */
struct buffer *caller_output(struct caller *c);
void caller_consumed(struct caller *c);
/* Report how many of the last consumed bytes have not reached the socket. Their
 * popped elements count as lost if the client is closed. */
void caller_set_unsent(struct caller *c, size_t n_bytes);
/* Whether the output has replies to pops, such as LPOP. Their elements are
 * pushed back to their keys if they stay unsent. */
bool caller_has_elements(const struct caller *c);
/* Whether to close the client when its output is sent. */
bool caller_is_finished(const struct caller *c);
/* Whether to close the client at once, because its output was dropped. */
bool caller_is_evicted(const struct caller *c);

/* Whether the output for this node should wait for the requests of more
 * clients. The owner may ask in `send`. After true, it must call gateway_flush
 * again within about 0.1 ms. now_us: monotonic. */
bool gateway_gathers(struct gateway *g, unsigned node, uint64_t now_us);

#endif
