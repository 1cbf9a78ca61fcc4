/* State of the node process; internal to node/daemon. */
#ifndef NODE_DAEMON_PRIVATE_H
#define NODE_DAEMON_PRIVATE_H

#include <uv.h>

#include "node/daemon/daemon.h"
#include "node/daemon/data_dir.h"
#include "node/daemon/nap.h"
#include "node/daemon/peer_book.h"
#include "node/daemon/saver.h"
#include "node/replica/replica.h"
#include "node/daemon/yield.h"
#include "node/net/http.h"
#include "node/net/server.h"
#include "node/report/overview.h"
#include "node/service/service.h"
#include "node/net/transport.h"
#include "raftlog/damage.h"

enum {
    DAEMON_TICK_MS = 250, /* check for changes of membership */
    /* With the default of --drain-timeout-ms, a node ends within the 10 s that
     * containers get. */
    DAEMON_CLOSE_MAX_S = 4,
    /* The time limit of requests while a stopping node has no majority, as when
     * all nodes stop. */
    DAEMON_CUT_OFF_MS = 300,
    DAEMON_FLUSHES_MAX = 4 /* in one loop iteration */
};

enum daemon_phase {
    DAEMON_RUNNING,
    DAEMON_DRAINING, /* transfers leadership */
    DAEMON_ENDING,   /* answers what clients have sent */
    DAEMON_STOPPED
};

/* Why a node does not take part in a cluster; see standing.c. */
struct standing {
    const char *name; /* NULL: it does */
    bool refuses;     /* its clients; else their requests wait */
    char text[ERR_MESSAGE_MAX];
};

enum { WAITING_MAX = CLUSTER_MEMBERS_MAX };

/* See waiting.c. */
struct waiting {
    struct waiting_node {
        uint64_t id, seen_ms;
        uint64_t answered_ms; /* at the address; 0: it only advertises it */
        bool at_seat;         /* that is the address of the seat for it */
        char address[ADDRESS_TEXT_MAX + 1];
    } nodes[WAITING_MAX];
    uint64_t configuration; /* index of the one with those seats */
    struct cluster_member search;
    uint64_t search_until_ms;
};

/* Of jemalloc(3); NULL under a sanitizer, which has its own allocator. */
int mallctl(const char *name, void *old, size_t *old_size, void *new,
            size_t new_size) __attribute__((weak));

struct daemon {
    uv_loop_t loop;
    struct config *config;
    struct config first_config; /* as it was at the start */
    /* The names of the options that differ from it, separated by commas. */
    char changed_options[CONFIG_TEXT_MAX];
    struct data_dir dir;
    struct raftlog_mark log_mark;
    enum daemon_phase phase;
    bool has_started; /* the data are loaded, and clients are accepted */
    bool has_failed;  /* to start, while the loop ran */
    struct err_info failure;
    bool shutdown_requested; /* by a client; the next tick begins it */
    bool was_signalled;
    uint64_t end_ms;    /* limit of DRAINING and ENDING */
    uint64_t extend_ms; /* when to ask systemd for more time again */
    bool is_cut_off;    /* while stopping; see DAEMON_CUT_OFF_MS */
    struct node_io io;
    uint64_t random;
    uint8_t run_id[INFO_RUN_ID_SIZE];
    uint64_t start_ms;
    uint64_t listening_ms;   /* since when peers get an answer; 0: not yet */
    uint64_t clients_max;    /* that the limit of open files allows */
    unsigned handshakes_max; /* of TLS clients, likewise */
    uint64_t memory_limit;   /* as last read; 0: not yet */
    uint64_t memory_limit_due_ms;
    uint64_t checked_bytes; /* data and buffers, at daemon_check_memory */
    bool is_purging;        /* the thread pool returns the pages of jemalloc */
    uint64_t allocated_bytes, allocated_due_ms; /* as last read */
    /* The traffic of clients in the last second; see daemon_measure_traffic. */
    struct {
        uint64_t at_ms, in_bytes, out_bytes, in_per_s, out_per_s;
    } traffic;
    char os[3 * sizeof(uv_utsname_t) / 4]; /* for INFO; empty until then */
    /* Busy time of loop iterations. */
    struct histogram iteration_us;
    uint64_t iteration_us_max;
    uint64_t iteration_ns, idle_ns; /* clocks at the end of the last one */
    uint64_t iteration_cpu_us_max;
    uint64_t cpu_us, cpu_read_ns; /* of this thread, and when it was read */
    struct nap nap;
    struct yield yield;
    unsigned n_jobs; /* in the thread pool */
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
    /* An empty node gets another log when it enters a cluster, and any other
     * when its load fails. */
    uv_poll_t log_polls[2];
    unsigned n_log_polls;
    uv_signal_t signals[2];
    struct peer_book book;
    uint64_t password_due_ms;       /* of the next reload; UINT64_MAX: none */
    struct session *events_session; /* sets --keyspace-events; or NULL */
    bool has_set_events;
    bool has_password;
    bool password_failed;     /* the last reload */
    struct founding founding; /* of an empty node */
    struct waiting waiting;
    struct standing standing;   /* as last logged */
    char halt[ERR_MESSAGE_MAX]; /* "reason: text"; "": it has not halted */
    bool has_moved;     /* its address was not the recorded one at the start */
    bool has_alias;     /* but it has reached itself there */
    bool peers_changed; /* daemon_peers_update is due */
    uint64_t peers_version; /* replica_members_version at the last one */
    struct overview overview;
    struct saver saver;
    uint64_t summary_due_ms;
    enum store_source source; /* when the store was last readable */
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
/* The same, and to the peers, if the size of the data and the buffers of
 * clients has changed much since. */
void daemon_follow_data(struct daemon *d);
/* Log a warning if the sync policy is relaxed. */
void daemon_warn_relaxed_sync(const struct config *c);
/* Apply changed options; ctx is the daemon. */
void daemon_configure(void *ctx);

/* local.c: execute a command about the process; ctx is the daemon. */
void daemon_local(void *ctx, const struct command *command, struct audience to,
                  uint32_t argc, const struct bytes *argv,
                  struct buffer *reply);

/* The client address of a node, borrowed; "": unknown. ctx is the daemon. */
const char *daemon_client_address(void *ctx, uint64_t id, bool external);

/* Let the service publish the events of Sentinel; call it regularly. */
void daemon_observe(struct daemon *d);

/* Get the facts for INFO and metrics, valid in this loop callback. */
void daemon_describe(struct daemon *d, struct info_process *out);
/* Update the rates of traffic, if a second has passed. */
void daemon_measure_traffic(struct daemon *d);

/* level.c */
/* The highest feature level that --feature-level-max allows. */
uint8_t daemon_level_allowed(const struct daemon *d);
/* The feature level that a peer must support. */
unsigned daemon_level_needed(const struct daemon *d);
/* Report to the service which level the members allow. */
void daemon_level_sync(struct daemon *d);
/* Errors: ERR_VERSION, the state has a level that this release lacks. */
int daemon_level_check(const struct daemon *d, struct err_info *info);

/* pages.c */
/* Serve --listen-http, if it is set. Errors: as http_open and http_listen. */
int daemon_open_http(struct daemon *d, struct err_info *info);
/* Why clients should use another node, as "token: text"; NULL: it is ready. */
const char *daemon_unready(struct daemon *d);

/* pages_status.c */
/* Write the status page or its data. Returns false for another path. */
bool daemon_status_page(struct daemon *d, const char *path,
                        struct http_page *page);
/* Record the leader and the phase of a move. Call it in each iteration. */
void daemon_status_note(struct daemon *d);
/* Set p->condition; p->connected must be set. */
void daemon_status_assess(struct daemon *d, const struct replica_status *st,
                          struct info_process *p);
/* Send the summary of this node to the peers, and set summary_due_ms. */
void daemon_summary_send(struct daemon *d);
/* replica_events.summary */
void daemon_summary_received(void *daemon, uint64_t from, struct bytes body);

/* password.c */
/* Read the passwords and pass them to the service. Errors: ERR_INVALID. */
int daemon_password_load(struct daemon *d, struct err_info *info);
/* Begin to read them again if that is due. Call it regularly. */
void daemon_password_reload(struct daemon *d);

/* daemon.c: give the replica of an empty node the log for its cluster. */
int daemon_enter_cluster(struct daemon *d, struct err_info *info);

/* stop.c */
/* signal_number 0: for SHUTDOWN. The tick then calls daemon_stop_continue,
 * which ends the loop when all is done or the time is over. */
void daemon_stop_begin(struct daemon *d, int signal_number);
void daemon_stop_continue(struct daemon *d);
/* For SIGTERM and SIGINT; the data of the handle is the daemon. */
void daemon_stop_signalled(uv_signal_t *handle, int number);
/* Close the handles and ports at once, also after a failed start. */
void daemon_close_handles(struct daemon *d);
/* Whether files are damaged and not yet healed. */
bool daemon_is_damaged(struct daemon *d);

/* peers.c */
void daemon_peers_load(struct daemon *d);
/* Make the standing and the peers of the transport follow the replica. */
void daemon_peers_update(struct daemon *d);
/* The same, and send the periodic messages. */
void daemon_peers_sync(struct daemon *d);
/* Report readiness and space to the connected peers. */
void daemon_peers_send_health(struct daemon *d);
bool daemon_is_listed(const struct cluster_member *members, unsigned n,
                      uint64_t id);

/* standing.c */
/* End the process if someone has put a copy over the data directory. Blocks. */
void daemon_exit_if_replaced(struct daemon *d);
/* Note the start, and read whether the node has halted. Errors: those of
 * file_read_all. */
int daemon_standing_open(struct daemon *d, struct err_info *info);
void daemon_standing(const struct daemon *d, const struct replica_status *s,
                     struct standing *out);
/* Pass it on to service and transport. */
void daemon_standing_sync(struct daemon *d, const struct replica_status *s);
/* Until daemon_has_waited: this node's entry in the configuration, if it has
 * another address. The node has moved, or is a copy of one that runs there. */
const struct cluster_member *daemon_former_self(const struct daemon *d,
                                                const struct replica_status *s);
/* As in struct handshake_node. */
uint64_t daemon_settled(const struct replica_status *s);
/* Stop serving and voting, permanently. May be called from any event. */
void daemon_halt(struct daemon *d, const char *reason, const char *text);
/* replica_events.diverged */
void daemon_diverged(void *daemon, const char *text);
/* Whether it has halted for that reason, also in an earlier run. */
bool daemon_has_diverged(const struct daemon *d);
/* Event of the transport; ctx is the daemon. */
void daemon_refused(void *ctx, const struct transport_refused *r);

/* joining.c */
/* After the directory was opened or formatted: fill d->self. An empty node that
 * need not wait founds its cluster. Errors: those of data_dir_enter. */
int daemon_joining_open(struct daemon *d, struct err_info *info);
/* Whether --bootstrap-wait-ms has passed since the start. */
bool daemon_has_waited(const struct daemon *d);
void daemon_joining_refused(struct daemon *d,
                            const struct transport_refused *r);
struct founders daemon_joining_announce(const struct daemon *d);
/* Enter the cluster, if this node is empty and has found one. */
void daemon_joining_sync(struct daemon *d);
/* The addresses that an empty node greets, as seats. */
unsigned
daemon_joining_contacts(const struct daemon *d,
                        struct cluster_member out[CLUSTER_MEMBERS_MAX]);
void daemon_joining_describe(const struct daemon *d, struct standing *out);

/* waiting.c */
void daemon_waiting_refused(struct daemon *d,
                            const struct transport_refused *r);
/* As leader, give a seat to the node that has answered there. */
void daemon_waiting_bind(struct daemon *d, const struct replica_status *s);
unsigned daemon_waiting_list(const struct daemon *d,
                             const struct replica_status *s,
                             struct cluster_member out[CLUSTER_MEMBERS_MAX]);
/* Greet this address for some seconds. Errors: ERR_INVALID. */
int daemon_waiting_search(struct daemon *d, struct bytes address,
                          struct err_info *info);
/* That address as a seat, borrowed; NULL: none. */
const struct cluster_member *daemon_waiting_searched(const struct daemon *d);

/* ---- keyspace_events.c ---- */

void daemon_events_sync(struct daemon *d); /* at the start, and regularly */
void daemon_events_close(struct daemon *d);

#endif
