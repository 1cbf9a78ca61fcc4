/* State of the node process; internal to node/daemon. */
#ifndef NODE_DAEMON_PRIVATE_H
#define NODE_DAEMON_PRIVATE_H

#include <uv.h>

#include "node/daemon/daemon.h"
#include "node/daemon/peer_book.h"
#include "node/replica/replica.h"
#include "node/net/http.h"
#include "node/net/server.h"
#include "node/service/service.h"
#include "node/net/transport.h"

enum {
    DAEMON_TICK_MS = 250, /* check for changes of membership */
    /* With the default of --drain-timeout-ms, a node ends within the 10 s that
     * containers get. */
    DAEMON_CLOSE_MAX_S = 4,
    DAEMON_FLUSHES_MAX = 4 /* in one loop iteration */
};

enum daemon_phase {
    DAEMON_RUNNING,
    DAEMON_DRAINING, /* transfers leadership */
    DAEMON_ENDING,   /* answers what clients have sent */
    DAEMON_STOPPED
};

struct daemon {
    uv_loop_t loop;
    struct config *config;
    struct file *lock; /* of the data directory */
    enum daemon_phase phase;
    bool shutdown_requested; /* by a client; the next tick begins it */
    bool was_signalled;
    uint64_t end_ms; /* limit of DRAINING and ENDING */
    struct node_io io;
    uint64_t random;
    uint64_t start_ms;
    uint64_t clients_max;    /* that the limit of open files allows */
    unsigned handshakes_max; /* of TLS clients, likewise */
    uint64_t resident_max;   /* above it, no data is added; 0: not computed */
    uint64_t memory_limit;   /* as last read; 0: not yet */
    uint64_t memory_limit_due_ms;
    /* Busy time of loop iterations. */
    struct histogram iteration_us;
    uint64_t iteration_us_max;
    uint64_t iteration_ns, idle_ns; /* clocks at the end of the last one */
    uint64_t iteration_cpu_us_max;
    uint64_t cpu_us, cpu_read_ns; /* of this thread, and when it was read */
    unsigned n_jobs;              /* in the thread pool */
    struct handshake_node self;
    struct replica *replica;
    struct service *service;
    struct transport *transport;
    struct server *server;
    struct http *http;                 /* NULL: no --listen-http */
    struct tls *peer_tls, *client_tls; /* NULL: none */
    uv_timer_t deadline;               /* of replica and service */
    uint64_t deadline_ms;
    uv_timer_t tick;
    uv_prepare_t prepare;
    uv_poll_t log_poll;
    uv_signal_t signals[2];
    struct peer_book book;
    bool book_changed, book_saving;
    uint64_t password_due_ms; /* of the next reload; UINT64_MAX: none */
    bool password_failed;     /* the last reload */
    const char *standing;     /* as last logged */
    uint64_t next_id;         /* start again with this id; 0: no */
};

/* io.c */
int daemon_io_init(struct daemon *d);
uint64_t daemon_now_ms(void);

/* options.c */
void daemon_service_options(const struct config *c,
                            struct service_options *out);
void daemon_replica_options(const struct config *c,
                            struct replica_options *out);
void daemon_server_options(const struct daemon *d, struct server_options *out);
/* Report to the replica how much more memory the process may use. */
void daemon_check_memory(struct daemon *d);
/* Log a warning if the sync policy is relaxed. */
void daemon_warn_relaxed_sync(const struct config *c);
/* Apply changed options; ctx is the daemon. */
void daemon_configure(void *ctx);

/* local.c: execute a command about the process; ctx is the daemon. */
void daemon_local(void *ctx, const struct command *command, bool resp3,
                  uint32_t argc, const struct bytes *argv,
                  struct buffer *reply);

/* The client address of a node, borrowed; "": unknown. ctx is the daemon. */
const char *daemon_client_address(void *ctx, uint64_t id);

/* Get the facts for INFO and metrics, valid in this loop callback. */
void daemon_describe(struct daemon *d, struct info_process *out);

/* pages.c */
/* Serve --listen-http, if it is set. Errors: as http_open and http_listen. */
int daemon_open_http(struct daemon *d, struct err_info *info);
/* Why clients should use another node, as "token: text"; NULL: it is ready. */
const char *daemon_unready(struct daemon *d);

/* password.c */
/* Read the passwords and pass them to the service. Errors: ERR_INVALID. */
int daemon_password_load(struct daemon *d, struct err_info *info);
/* Begin to read them again if that is due. Call it regularly. */
void daemon_password_reload(struct daemon *d);

/* peers.c */
void daemon_peers_load(struct daemon *d);
void daemon_peers_sync(struct daemon *d);
void daemon_peer_learned(void *ctx, uint64_t id, const uint8_t *instance);

/* standing.c */
/* Why this node does not take part: "waiting" for data, or "removed"; NULL: it
 * does. */
const char *daemon_standing(const struct daemon *d,
                            const struct replica_status *s);
void daemon_standing_sync(struct daemon *d, const struct replica_status *s);
/* Event of the transport; ctx is the daemon. */
bool daemon_renumbered(void *ctx, uint64_t id);
/* The i-th node that waits to be added, with the id that it gets. */
bool daemon_get_waiting(const struct daemon *d, const struct replica_status *s,
                        unsigned i, struct cluster_member *out);

#endif
