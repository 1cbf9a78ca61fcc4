/* The process around the gateway's logic: its sockets and its event loop.
 *
 * Thread: the loop. */
#ifndef GATEWAY_DAEMON_H
#define GATEWAY_DAEMON_H

#include "gateway/logic/gateway.h"
#include "gateway/logic/timing.h"
#include "gateway/options.h"
#include "node/net/acceptor.h"
#include "node/net/ring_batch.h"
#include "node/net/http.h"
#include "node/net/resolver.h"
#include "node/net/stream.h"
#include "util/list.h"

enum { DAEMON_READ_BYTES = 128 * 1024 };

struct uplink;

struct secrets {
    struct gateway_passwords used;
    bool has_failed; /* the last reload */
    uint64_t due_ms; /* of the next reload; UINT64_MAX: none, or in progress */
    uv_work_t work;
    /* During a reload, these belong to its thread. */
    struct gateway_passwords next;
    struct err_info info;
    int status;
};

struct daemon {
    const struct options *options;
    uv_loop_t loop;
    struct gateway *gateway;
    uv_prepare_t flush;
    /* Active while requests are collected to be sent together. The loop then
     * does not wait for events. */
    uv_idle_t gathering;
    uv_timer_t timer;
    uv_signal_t signals[2];
    uint64_t timer_ms; /* when the timer fires; 0: it is not set */
    uint64_t used_ms;  /* when a client was last connected */
    uint64_t delay_ms; /* the end of --stop-delay-ms; 0: no signal yet */
    uint64_t stop_ms;  /* the time limit of the stop; 0: running */
    uint64_t n_lost;   /* n_elements_lost when the stop began */
    struct http *http; /* or NULL */
    struct secrets secrets;
    /* keyspace_events.c */
    struct caller *events_caller; /* or NULL; its context is NULL */
    uint64_t events_due_ms;       /* of the next try; UINT64_MAX: done */
    /* clients.c */
    struct listener listener;
    struct tls *tls;           /* or NULL */
    struct acceptor *acceptor; /* or NULL */
    bool is_accepting;
    struct list clients;
    uint64_t n_clients, max_clients, n_refused;
    uint64_t refusal_log_ms; /* no refusal is logged before this time */
    /* Clients that have timed out in the period that ends at losses_ms. */
    uint64_t n_losses, losses_ms;
    uint64_t losing_until_ms; /* the backlog is short before this time */
    struct ring_batch batch;
    /* uplink.c */
    struct tls *node_tls; /* or NULL */
    uv_work_t reload;
    uint64_t reload_ms; /* when it is due; UINT64_MAX: in progress */
    struct resolver resolver;
    struct resolver_watch watch;
    struct uplink *uplinks[GATEWAY_NODES_MAX];
    /* Which of the addresses of each node's host name to try; see
     * resolver_get. */
    unsigned turns[GATEWAY_NODES_MAX];
    /* The socket of the uplink whose output waits for more requests; else
     * -1. */
    int held_fd;
    char scratch[DAEMON_READ_BYTES];
};

/* Serve until a signal. Errors: ERR_INVALID an option is unusable; those of
 * listen_start; ERR_AGAIN the stop has left requests unanswered. */
int daemon_run(const struct options *options, struct err_info *info);

/* ---- outlet.c: writes a buffer to a stream ---- */

struct outlet {
    struct stream stream; /* first; tcp.data is the owner */
    uv_write_t write;
    uint8_t *chunk;  /* being written; or NULL */
    size_t n_unsent; /* the size of the last chunk, unless it was written */
    /* Called when more can be written. status: 0, or the error of the stream.
     */
    void (*drained)(void *owner, int status);
};

/* Write and consume data until the socket is full, and then begin to write one
 * more chunk asynchronously. has_elements: the data contain replies to pops,
 * such as LPOP, whose elements must be pushed back if they stay unsent. Returns
 * 0 or an error code of libuv. */
int outlet_write(struct outlet *o, struct buffer *data, bool has_elements);

/* ---- clients.c ---- */

struct client {
    struct outlet outlet; /* first */
    struct daemon *daemon;
    struct caller *caller; /* NULL: finished; see linger_ms */
    struct list_link link; /* finished clients are first in the list */
    bool is_reading, has_eof;
    bool sends_little; /* its last read was below RING_BATCH_BYTES_MAX */
    /* The socket has failed. The requests that have arrived still run, and
     * their replies are dropped. */
    bool is_broken;
    uint64_t linger_ms; /* when a finished client is closed */
};

/* Errors: as daemon_run. Call clients_stop_accepting in any case. */
int clients_listen(struct daemon *d, struct err_info *info);
void clients_stop_accepting(struct daemon *d);
void clients_close_all(struct daemon *d);
/* Close the finished clients that have not closed their socket in time, and
 * choose the backlog. */
void clients_timer(struct daemon *d);
/* For gateway_io. */
void clients_serve(void *client);
void clients_write(void *const *clients, unsigned n_clients);
/* For ring_batch_init. */
extern const struct ring_batch_owner clients_batch_owner;

/* ---- uplink.c: the connections to the nodes ---- */

/* Errors: ERR_INVALID. Call uplinks_close in any case. */
int uplinks_open(struct daemon *d, struct err_info *info);
void uplinks_close(struct daemon *d);
/* Read the files of TLS again, if that is due. */
void uplinks_timer(struct daemon *d);
/* For gateway_io. */
void uplink_connect(void *daemon, unsigned node, const char *address);
void uplink_disconnect(void *daemon, unsigned node);
void uplink_send(void *daemon, unsigned node);

/* ---- secrets.c: the passwords ---- */

/* Errors: ERR_INVALID. */
int secrets_open(struct daemon *d, struct err_info *info);
/* Read the files again, if that is due. */
void secrets_timer(struct daemon *d);

/* ---- keyspace_events.c ---- */

/* Call before each gateway_flush. */
void keyspace_events_sync(struct daemon *d);
void keyspace_events_close(struct daemon *d);

/* ---- pages.c ---- */

/* Errors: as http_listen. */
int pages_open(struct daemon *d, struct err_info *info);

#endif
