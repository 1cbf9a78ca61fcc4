/* Executes client commands on any node: answers them locally, proposes them, or
 * forwards them to the leader.
 *
 * A session is a client connection without its socket. Replies are sent in
 * request order. Consecutive reads run together, and so do consecutive writes.
 * A read waits for the writes before it, and a write takes effect after the
 * reads before it, so a client sees its program order.
 *
 * A write has a request id, which is unique for this node and boot and ascends.
 * It is proposed or forwarded in one term. It is answered when its entry is
 * applied here, or earlier by the leader's FORWARD_RESULT.
 *
 * Failure cases:
 * - Another leader: once an entry of a higher term is applied here, a write
 *   that was not applied can never be committed, because terms in a log do not
 *   decrease. It is sent again, in order, so it is neither lost nor executed
 *   twice.
 * - The connection to the leader breaks: unanswered writes are sent again in
 *   the same term. The leader drops ids that it has already seen.
 * - A write that was sent reaches its time limit, or a snapshot replaces the
 *   entries that may contain it: -UNKNOWN.
 *
 * Thread: the loop. */
#ifndef NODE_SERVICE_SERVICE_H
#define NODE_SERVICE_SERVICE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/resp/buffer.h"
#include "node/command/command.h"
#include "node/replica/replica.h"
#include "node/session/options.h"
#include "node/session/stats.h"
#include "node/session/upgrade.h"

struct core; /* node/session/core.h */
struct passwords;
struct service;
struct session;
struct info_process; /* node/report/info.h */

int service_new(const struct service_options *options, const struct node_io *io,
                service_local_cb local, void *local_ctx, struct service **out);
/* Get the events for replica_open, then attach the replica when it is open. */
void service_events(struct service *s, struct replica_events *out);
/* Owned by the service; usable after service_attach. */
struct leader *service_leader(const struct service *s);
void service_attach(struct service *s, struct replica *r);
void service_free(struct service *s); /* close all sessions first */
/* The state of the lower layers, for node/service and for tests. */
struct core *service_core(struct service *s);
struct service *service_of(struct core *core);

/* Change the limits. They apply from the next request on, and a lower time
 * limit also to waiting requests. */
void service_configure(struct service *s, const struct service_options *o);

/* Refuse the commands that need the cluster with -CLUSTERDOWN and this reason,
 * because the node does not belong to it. "": accept them. */
void service_refuse_clients(struct service *s, const char *reason);

/* Set the passwords that the default user may log in with, borrowed; empty:
 * none, as at first. Open sessions keep their logins. Returns whether anything
 * has changed. */
bool service_set_passwords(struct service *s, const struct passwords *p);
/* Report the highest feature level that the members allow: whenever it changes,
 * and regularly. Before the first call, the limit is LEVEL_SERVED. */
void service_set_level_limit(struct service *s, const struct upgrade_limit *l);
/* Report the state of the members regularly, for the events of Sentinel. */
struct cluster_facts;
void service_observe(struct service *s, const struct cluster_facts *f);
/* Report the id of the cluster to the gateways if it has changed. Call it
 * before replies are sent: a gateway must know which cluster has served it. */
void service_set_cluster(struct service *service, const uint8_t *cluster_id);
/* As core_level. */
unsigned service_level(const struct service *s);
/* Call in each iteration of the loop, so that a freeze is noticed. */
void service_note_running(struct service *s);
/* A client has sent this many bytes that are not submitted yet. */
void service_expect_input(struct service *s, size_t size);

/* Delay what requests and events make possible until service_release, so that
 * many of them cost little more than one. The requests must have arrived
 * before service_hold. Calls do not nest. */
void service_hold(struct service *s);
void service_release(struct service *s);

/* Call service_timer at service_deadline_ms (UINT64_MAX: never). */
uint64_t service_deadline_ms(const struct service *s);
void service_timer(struct service *s);
/* Whether events.drained was reported: the process may end after SIGTERM. */
bool service_drained(const struct service *s);
uint64_t service_pending(const struct service *s);  /* waiting requests */
uint64_t service_n_reads(const struct service *s);  /* as in its stats */
uint64_t service_n_writes(const struct service *s); /* likewise */
/* The writes of this node, from the oldest that has no reply to the newest. */
uint64_t service_pending_writes(const struct service *s);

int session_open(struct service *s, session_output_cb output, void *ctx,
                 struct session **out);
/* Set the addresses of client and node, before the first request. The port of
 * the second shows whether the node is a Sentinel for this client. */
void session_set_address(struct session *session, const char *address,
                         const char *local);
/* Set the descriptor that CLIENT LIST shows. */
void session_set_fd(struct session *session, int fd);
/* Mark a client of --listen-external, before the first request. */
void session_set_external(struct session *session);
/* Report the name in the client's verified certificate, before the first
 * request. The session is logged in as the user of this name if there is one,
 * unless it begins with another login. */
void session_login_certificate(struct session *session, const char *name);
/* Whether the client has logged in, or needs no login. */
bool session_is_authenticated(const struct session *session);
/* Whether to submit a request of this size now. If not, submit it when
 * session_ready. Begins the login by a certificate, also if argc is 0. */
bool session_admit(struct session *session, size_t size, uint32_t argc,
                   const struct bytes *argv);
/* Submit one request. argv is borrowed. Returns false if the session is over
 * its limits: stop reading until session_ready. */
bool session_submit(struct session *session, uint32_t argc,
                    const struct bytes *argv);
/* Answer a request that was discarded with this error, after all other replies.
 * It aborts an open MULTI. */
void session_refuse(struct session *session, const char *error);
/* End the session with a protocol error, which is sent after all other replies.
 * session_finished then returns true, as after QUIT. */
void session_fail(struct session *session, const char *error);
/* End the session after the client has sent its last request. session_finished
 * returns true when all are answered, up to one that may wait for elements. */
void session_end(struct session *session);
/* The client has waited in vain before it ended its input. In an overload, its
 * waiting requests get -BUSY (node/session/intake.h). */
void session_give_up(struct session *session);
/* Whether a client has recently given up in an overload. */
bool service_loses_clients(struct service *service);
bool session_ready(const struct session *session);      /* accepts requests */
bool session_is_idle(const struct session *session);    /* has none */
bool session_finished(const struct session *session);   /* close when sent */
bool session_has_writes(const struct session *session); /* begun, or next */
/* Whether its first request waits for elements. Such a client is not idle, and
 * the end of its input must be reported at once. */
bool session_is_blocked(const struct session *session);
bool session_is_subscriber(const struct session *session); /* nor is it idle */
/* The size of its open transaction. */
uint64_t session_queued_bytes(const struct session *session);
bool session_is_gateway(const struct session *session);
/* The bytes of incomplete requests that a gateway has sent in pieces. */
uint64_t session_input_bytes(const struct session *session);
/* Whether its output may contain the reply to a write. */
bool session_has_write_reply(const struct session *session);
/* Whether a request has failed because this node has no leader, loads a
 * snapshot or refuses clients. End the session then: clients of Sentinel and of
 * load balancers look for another node only after a disconnection. */
bool session_is_stranded(const struct session *session);
/* Whether the session was killed or is out of memory: close it at once. */
bool session_failed(const struct session *session);
struct buffer *session_output(struct session *session);
/* Report that output was consumed, so that reads waiting for output space
 * continue. Without this call, they continue after a short delay. */
void session_resume(struct session *session);
/* Close a session whose client has disconnected. May be called from the output
 * callback. Writes that may be executed are completed and their replies
 * dropped. */
void session_close(struct session *session);

/* Report the memory of the data, and whether the process is short of memory. A
 * shortage lowers the budgets of buffers, and can abort open transactions. */
void service_set_memory(struct service *s, uint64_t data_bytes, bool is_short);

struct service_buffers {
    /* The budget of all input, and the part of it that sessions hold. */
    uint64_t input_max, input_bytes;
    uint64_t turn_bytes; /* with more input, large requests take turns */
    uint64_t gateway_client_bytes; /* replies that wait for the clients of
                                      gateways */
    /* Sessions with session_has_write_reply may exceed total_output_bytes by
     * this much. */
    uint64_t spare_output_bytes;
    bool is_short_of_memory;
};
struct service_buffers service_buffers(const struct service *s);
/* Count and log that a client is closed to free its memory. */
void service_count_eviction(struct service *s);

/* Get the counters for INFO. */
void service_get_stats(const struct service *s, struct service_stats *out);
/* Reset the counters. Current values, such as n_sessions, are kept. */
void service_reset_stats(struct service *s);
/* Write the reply of INFO. process: facts that only the process knows. */
void service_info(struct service *s, const struct info_process *process,
                  uint32_t argc, const struct bytes *argv,
                  struct buffer *reply);
/* Append the metrics in Prometheus' text format. */
void service_metrics(struct service *s, const struct info_process *process,
                     struct buffer *text);
/* Call `use` with the facts of INFO, which it borrows. */
struct info_facts;
typedef void (*service_facts_cb)(void *ctx, const struct info_facts *facts);
void service_describe(struct service *s, const struct info_process *process,
                      service_facts_cb use, void *ctx);

#endif
