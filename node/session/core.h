/* The state that all sessions share: options, replica, counters, and the budget
 * of work for one loop iteration. It also contains the state of the other files
 * of node/session, each of which changes only its own.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_CORE_H
#define NODE_SESSION_CORE_H

#include "node/session/forward.h"
#include "node/session/forward_leader.h"
#include "node/session/operation.h"
#include "node/session/options.h"
#include "node/session/request.h"
#include "node/session/session.h"
#include "node/session/slowlog.h"
#include "node/session/stats.h"
#include "node/session/upgrade.h"
#include "node/replica/replica.h"
#include "util/histogram.h"

#define SERVICE_ERROR_NOT_FOLLOWING                                            \
    "CLUSTERDOWN this node has not followed a leader for %u ms; ask another "  \
    "node"

enum {
    SERVICE_SMALL_BYTES = 16 * 1024, /* see core_may_hold */
    SERVICE_FOLLOW_CHECK_MS = 250,   /* see core_has_lost_log */
    SERVICE_RETRY_MS = 20, /* retry interval if no event may follow a refusal */
    /* Work that reads may do in one loop iteration before other work continues,
     * in steps of a few nanoseconds: about 10 ms. The command that exceeds it
     * is completed, see COMMAND_READ_WORK_MAX. */
    SERVICE_STEP_BUDGET = 4 * 1000 * 1000,
    SERVICE_ARGUMENT_STEPS = 64, /* per argument, which may need a key lookup */
    SERVICE_STEPS_PER_US = 400,  /* for work that is timed, not counted */
    SERVICE_STEP_BYTES = 16      /* bytes copied per step */
};

struct admin;
struct clients;
struct links;

struct core {
    struct service_options options;
    struct command_limits read_limits; /* from the options */
    struct node_io io;
    struct replica *replica; /* NULL: not attached yet */
    struct machine *machine; /* of that replica */
    uint64_t self_id;
    service_local_cb local;
    void *local_ctx;
    void (*advance)(struct core *s); /* advance_all, for the files below it */
    void (*serve)(struct core *s);   /* its first step: wakes blocked clients */
    const struct command *commands;  /* command_table */
    struct clients *clients;         /* the state of node/client */
    struct admin *admin;             /* the state of node/admin */
    struct links *links;             /* the connections of gateways */
    bool drained, stopping;
    char refusal[ERR_MESSAGE_MAX]; /* see service_refuse_clients */
    bool held;            /* between service_hold and service_release */
    uint64_t arrival_us;  /* see core_arrival_us; 0: not read yet */
    uint64_t retry_ms;    /* UINT64_MAX: not armed */
    uint64_t steps_used;  /* since core_new_budget; see SERVICE_STEP_BUDGET */
    uint64_t n_listeners; /* see core_add_listener */
    /* While there are some: the next check that this node follows the log, and
     * the last one that succeeded. */
    uint64_t follow_check_ms, following_ms;
    uint64_t n_budgets; /* how often it was reset */

    struct session_list sessions;
    struct request_list requests;
    struct forward forward;
    struct forward_leader forwarded;
    struct operation_list operations;
    struct slowlog slowlog;
    struct upgrade upgrade;

    /* When commands_per_s was computed, and n_commands then. */
    uint64_t rate_ms, rate_from;

    uint64_t limit_log_ms[N_LIMITS]; /* when core_count_error may log again */

    /* Updated by all files. */
    struct service_stats stats;
    struct histogram read_us, write_us; /* from request to reply */
    struct service_calls *calls;        /* in the order of command_table */
    struct buffer scratch; /* reply that session_submit is writing */
};

/* Initialize a zeroed core. io is copied; the other pointers are retained.
 * Errors: ERR_NOMEM. */
int core_init(struct core *s, const struct node_io *io, service_local_cb local,
              void *local_ctx);
/* Connect the core to the code above it. The pointers are retained. */
void core_bind(struct core *s, void (*advance)(struct core *s),
               void (*serve)(struct core *s), struct clients *clients,
               struct admin *admin, struct links *links);
void core_close(struct core *s);

/* As the functions of node/service/service.h with these names, but they only
 * store the values. */
void core_configure(struct core *s, const struct service_options *o);
void core_attach(struct core *s, struct replica *r);
void core_refuse_clients(struct core *s, const char *reason);
void core_reset_stats(struct core *s);
void core_set_held(struct core *s, bool held);
/* The time for a new request. Those of one read from a socket share it. */
uint64_t core_arrival_us(struct core *s);
void core_set_drained(struct core *s);
/* Begin no more requests, because the replica has stopped. */
void core_set_stopping(struct core *s);

static inline uint64_t core_now_ms(const struct core *s)
{
    return s->io.now_ms(s->io.ctx);
}

/* The feature level of the applied state, in any state of the store. It can lag
 * behind the cluster's, also after a restart; the leader decides. */
static inline unsigned core_level(const struct core *s)
{
    return s->upgrade.level;
}

/* Whether this node knows a leader, and does not load a snapshot. */
bool core_can_serve(const struct core *s);
/* Count a client that waits for the writes of others, or does so no longer.
 * While there is one, this node learns of each commit at once. */
void core_add_listener(struct core *s);
void core_remove_listener(struct core *s);
/* Call it at follow_check_ms. True: this node has not followed the log for
 * request_timeout_ms, so its listeners could wait for ever. */
bool core_has_lost_log(struct core *s);

/* Whether reads with these flags must go through the log, to begin revisions.
 */
static inline bool core_must_log(struct core *s, uint64_t flags)
{
    return (flags & COMMAND_REVISES) != 0 &&
           (s->replica == NULL || !machine_is_committed(s->machine) ||
            store_revision(machine_store(s->machine)) == 0);
}

/* Let service_timer retry refused work within SERVICE_RETRY_MS. */
void core_arm_retry(struct core *s);
/* Whether that time has come; true only once. */
bool core_take_retry(struct core *s, uint64_t now_ms);
/* Send a message. body is a borrowed block, or NULL. Returns false if the
 * message was dropped. */
bool core_send(struct core *s, uint64_t to, const struct wire_message *m,
               void *body, uint32_t body_size);
/* Whether a client that holds `held` of the `used` bytes may add more to them.
 * Each may hold as much as is still free, and small amounts are always allowed,
 * so no client can use up the total. One addition may exceed it. */
bool core_may_hold(uint64_t held, uint64_t more, uint64_t used, uint64_t total);

/* Count work of this loop iteration. */
static inline void core_spend(struct core *s, uint64_t n_steps)
{
    s->steps_used += n_steps;
}

/* Whether this loop iteration has used SERVICE_STEP_BUDGET. Active sessions
 * then wait for service_timer, which is due at once. */
static inline bool core_budget_spent(const struct core *s)
{
    return s->steps_used >= SERVICE_STEP_BUDGET;
}

void core_new_budget(struct core *s);

/* Count an error reply. One for a limit is logged too, at a bounded rate. */
void core_count_error(struct core *s, struct bytes reply);

static inline void core_count_reply(struct core *s, struct bytes reply)
{
    if (reply.size > 0 && reply.data[0] == '-') {
        core_count_error(s, reply);
    }
}

/* Count a command that has arrived. Returns core_now_ms. */
uint64_t core_count_command(struct core *s);

static inline struct service_calls *core_calls(struct core *s,
                                               const struct command *command)
{
    return &s->calls[command - s->commands];
}

#endif
