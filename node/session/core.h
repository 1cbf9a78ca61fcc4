/* The state that all sessions (client connections) share: options, replica,
 * counters, and the budget of work for one loop iteration. struct core also
 * embeds the state of the other files of node/session; each file changes only
 * its own part.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_CORE_H
#define NODE_SESSION_CORE_H

#include "node/command/absent.h"
#include "node/session/forward.h"
#include "node/session/forward_leader.h"
#include "node/session/intake.h"
#include "node/session/operation.h"
#include "node/session/options.h"
#include "node/session/reply_space.h"
#include "node/session/request.h"
#include "node/session/scan_work.h"
#include "node/session/session.h"
#include "node/session/slowlog.h"
#include "node/session/timing.h"
#include "node/session/stats.h"
#include "node/session/timeout.h"
#include "node/session/upgrade.h"
#include "node/replica/replica.h"
#include "util/histogram.h"

#define SERVICE_ERROR_NOT_FOLLOWING                                            \
    "CLUSTERDOWN this node has not followed a leader for %u ms; ask another "  \
    "node"

enum {
    /* A client may always hold this much of a memory limit that all clients
     * share; see core_may_hold. */
    SERVICE_SMALL_BYTES = 16 * 1024,
    /* How often a node with waiting clients checks that it keeps up with the
     * leader's log. */
    SERVICE_FOLLOW_CHECK_MS = 250,
    /* Refused work is retried at this interval, in case no event triggers a
     * retry. */
    SERVICE_RETRY_MS = 20,
    /* The work that requests may do in one loop iteration, about 10 ms. It is
     * counted in "steps" of a few nanoseconds each. The command that exceeds
     * the budget still runs to its end; COMMAND_READ_WORK_MAX bounds a single
     * read. */
    SERVICE_STEP_BUDGET = 4 * 1000 * 1000,
    /* The steps that are charged for each argument of a command, because it may
     * need a key lookup. */
    SERVICE_ARGUMENT_STEPS = 64,
    SERVICE_STEPS_PER_US = 400, /* converts measured time to steps */
    SERVICE_STEP_BYTES = 16     /* bytes copied per step */
};

struct admin;
struct clients;
struct links;

/* Show a command to the clients of MONITOR; see struct call_event. */
typedef void core_monitor_cb(struct core *s, const struct session *from,
                             unsigned db, const struct command *command,
                             uint32_t argc, const struct bytes *argv);
/* Whether CLIENT PAUSE keeps a request from beginning. */
typedef bool core_holds_cb(const struct request *r);

struct core {
    struct service_options options;
    /* The limits of a read, set from the options. */
    struct command_limits read_limits;
    struct node_io io;
    struct replica *replica; /* NULL: not attached yet */
    struct leader *leader;   /* owned */
    struct machine *machine; /* the replica's state machine */
    uint64_t self_id;
    service_local_cb local;
    void *local_ctx;
    /* Points to advance_all, so that lower files can call it without including
     * advance.h. */
    void (*advance)(struct core *s);
    /* Called first by advance_all, to wake blocked clients. */
    void (*serve)(struct core *s);
    core_monitor_cb *monitor;       /* NULL while no client monitors */
    core_holds_cb *holds;           /* NULL while there is no pause */
    const struct command *commands; /* all commands, from command_table */
    struct clients *clients;        /* the state of node/client */
    struct admin *admin;            /* the state of node/admin */
    struct links *links;            /* the connections of gateways */
    /* drained: this node has tried to hand over its leadership, and is about to
     * exit. stopping: the replica has stopped. */
    bool drained, stopping;
    /* Why this node refuses the commands that need the cluster, as the text
     * after -CLUSTERDOWN; "": it accepts them. */
    char refusal[ERR_MESSAGE_MAX];
    /* Between service_hold and service_release: advance_all does nothing, so
     * that a batch of requests is handled at once. */
    bool held;
    /* The arrival time that all requests of one read from a socket share; 0:
     * the clock was not read yet. */
    uint64_t arrival_us;
    /* Likewise the leader's clock, once core_read_at_once has passed. */
    uint64_t read_clock_ms;
    /* When to retry refused work; UINT64_MAX: no retry is scheduled. */
    uint64_t retry_ms;
    /* The work that requests have done in this loop iteration; see
     * SERVICE_STEP_BUDGET. */
    uint64_t steps_used;
    /* Clients that wait for the writes of others, such as subscribers and
     * clients in BLPOP. */
    uint64_t n_listeners;
    /* While n_listeners > 0: when to check next that this node keeps up with
     * the leader's log, and when that check last succeeded. */
    uint64_t follow_check_ms, following_ms;
    /* Counts the loop iterations, each of which gets a new work budget from
     * core_new_budget. */
    uint64_t n_budgets;

    struct session_list sessions;
    struct request_list requests;
    struct reply_space reply_space;
    uint64_t data_bytes; /* these two: see service_set_memory */
    bool is_short_of_memory;
    struct reply_turns reply_turns; /* throttles large replies */
    struct intake intake;
    struct scan_work scan_work;
    struct forward forward;
    struct forward_leader forwarded;
    struct wake_rounds wakes; /* waits for the pops of woken clients */
    struct operation_list operations;
    struct slowlog slowlog;
    struct timing timing;
    struct timeout timeout;
    struct upgrade upgrade;

    /* When commands_per_s was last computed, and n_commands at that time. */
    uint64_t rate_ms, rate_from;

    /* For each limit, the earliest time at which core_count_limit may write
     * another warning to the server log. */
    uint64_t limit_log_ms[N_LIMITS];

    /* Counters for INFO and the metrics; any file may update them. */
    struct service_stats stats;
    struct histogram read_us, write_us; /* from request to reply */
    struct service_calls *calls;        /* in the order of command_table */
    struct buffer scratch; /* reply that session_submit is writing */
    /* The accepted command that session_submit is handling; or NULL. */
    const struct command *submitted;
    struct absent_seen missing;
};

/* Initialize a zeroed core. io is copied; the other pointers are retained.
 * Errors: ERR_NOMEM. */
int core_init(struct core *s, const struct node_io *io,
              const struct leader_events *events, service_local_cb local,
              void *local_ctx);
/* Give the core its pointers to the higher layers (node/client, node/admin,
 * node/service). The pointers are retained. */
void core_bind(struct core *s, void (*advance)(struct core *s),
               void (*serve)(struct core *s), struct clients *clients,
               struct admin *admin, struct links *links);
void core_close(struct core *s);

/* These only store their values in the core. The service_ functions of the same
 * names (node/service/service.h) call them, and do any further work. */
void core_configure(struct core *s, const struct service_options *o);
void core_attach(struct core *s, struct replica *r);
/* The replica is closed, or about to be. */
void core_detach(struct core *s);
void core_refuse_clients(struct core *s, const char *reason);
void core_reset_stats(struct core *s);
void core_set_held(struct core *s, bool held);
void core_set_monitor(struct core *s, core_monitor_cb *monitor);
void core_set_holds(struct core *s, core_holds_cb *holds);
void core_set_submitted(struct core *s, const struct command *command);
/* The arrival time to record for a new request. Requests that came in the same
 * read from a socket get the same time, which saves calls of the clock. */
uint64_t core_arrival_us(struct core *s);
/* replica_read_at_once for a read that has arrived; once in a hold. */
bool core_read_at_once(struct core *s, uint64_t *clock_ms);
void core_set_drained(struct core *s);
/* Begin no more requests, because the replica has stopped. */
void core_set_stopping(struct core *s);

static inline uint64_t core_now_ms(const struct core *s)
{
    return s->io.now_ms(s->io.ctx);
}

/* See node_io.fine_us. */
static inline uint64_t core_fine_us(const struct core *s)
{
    return s->io.fine_us(s->io.ctx);
}

/* Unlike core_now_ms, this counts the pauses of this process. Use it for the
 * timeout that a client gives, and for a limit that protects data. */
uint64_t core_real_ms(const struct core *s);
/* The time of core_now_ms at which core_real_ms reaches real_ms, unless another
 * pause comes first. UINT64_MAX stays unchanged. */
uint64_t core_due_ms(const struct core *s, uint64_t real_ms);

/* The feature level (node/command/level.h) of the entries applied on this node.
 * It may be called even while work on the store has paused. The value can be
 * lower than the cluster's level, for example after a restart, so the leader
 * makes the final check of each write. */
static inline unsigned core_level(const struct core *s)
{
    return s->upgrade.level;
}

/* Whether this node knows a leader and is not loading a snapshot. */
bool core_can_serve(const struct core *s);
/* Add or remove a "listener": a client that waits for the writes of other
 * clients, such as a subscriber or a client in BLPOP. While this node has a
 * listener, the leader notifies it of each commit at once. */
void core_add_listener(struct core *s);
void core_remove_listener(struct core *s);
/* Check that this node keeps up with the leader's log; call it at
 * follow_check_ms. Returns true if the node has not done so for
 * request_timeout_ms, so that its listeners could wait forever. */
bool core_has_lost_log(struct core *s);

/* Whether a read with these command flags must be logged like a write. The
 * store starts counting revisions at the first logged command with
 * COMMAND_REVISES, so such commands are logged until counting is known to have
 * started. */
static inline bool core_must_log(struct core *s, uint64_t flags)
{
    return (flags & COMMAND_REVISES) != 0 &&
           (s->replica == NULL || !machine_is_committed(s->machine) ||
            store_revision(machine_store(s->machine)) == 0);
}

/* Let service_timer retry refused work within SERVICE_RETRY_MS. */
void core_arm_retry(struct core *s);
/* Whether the retry that core_arm_retry scheduled is due. If so, the retry is
 * cleared. */
bool core_take_retry(struct core *s, uint64_t now_ms);
/* Send a message. body is a borrowed block, or NULL. Returns false if the
 * message was dropped. */
bool core_send(struct core *s, uint64_t to, const struct wire_message *m,
               void *body, uint32_t body_size);
/* Whether a client may take `more` bytes from a memory limit that all clients
 * share. `total` is the limit, `used` the bytes of all clients, and `held` this
 * client's part. A client may grow while it holds no more than is still free,
 * so a single client stops at about half of the total. Small amounts are always
 * allowed. `more` is not compared with the total, so one addition may exceed
 * it. */
bool core_may_hold(uint64_t held, uint64_t more, uint64_t used, uint64_t total);
void core_set_memory(struct core *s, uint64_t data_bytes, bool is_short);
/* The memory limit for incomplete and queued commands. They mostly become data,
 * so it is the memory that is free for data, but at least total_input_bytes. */
uint64_t core_input_max(const struct core *s);

/* The part of a memory limit above which large requests or replies wait for
 * each other. */
static inline uint64_t core_throttle_bytes(const struct core *s,
                                           uint64_t budget)
{
    return s->is_short_of_memory ? budget / 8 : budget / 2;
}

/* The bytes of watched keys and subscriptions. The node cannot free them, so
 * they stay within total_input_bytes. */
static inline uint64_t core_unevictable_bytes(const struct core *s)
{
    return s->stats.transaction_bytes - s->stats.queued_bytes;
}

/* Count work of this loop iteration. */
static inline void core_charge_work(struct core *s, uint64_t n_steps)
{
    s->steps_used += n_steps;
}

/* Whether this loop iteration has used up SERVICE_STEP_BUDGET. Sessions with
 * remaining work then continue in service_timer, in the next iteration. */
static inline bool core_budget_spent(const struct core *s)
{
    return s->steps_used >= SERVICE_STEP_BUDGET;
}

void core_new_budget(struct core *s);

/* If an error reports that a limit was reached, count that refusal and write a
 * warning to the server log, at most once in 10 s for each limit. */
void core_count_limit(struct core *s, struct bytes reply);
/* Call core_count_limit for a client that is closed to free its memory. */
void core_count_eviction(struct core *s);
/* Log the name of a Redis command that is not implemented here, at its first
 * call. */
void core_log_missing_command(struct core *s, uint32_t argc,
                              const struct bytes *argv);
/* Update commands_per_s if it is due. Returns core_now_ms. */
uint64_t core_measure_rate(struct core *s);
/* Record the time for which a call has executed. */
void core_time_call(struct core *s, const struct command *command, uint64_t us);

static inline struct service_calls *core_calls(struct core *s,
                                               const struct command *command)
{
    return &s->calls[command - s->commands];
}

#endif
