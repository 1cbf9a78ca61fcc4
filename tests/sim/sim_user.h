/* The clients of the simulated gateway. A user is one connection; when it
 * leaves, a new user takes over its role.
 *
 * sim_user.c connects, sends, reads and leaves. sim_user_plan.c draws the
 * requests, and sim_user_check.c decides whether a reply is possible. */
#ifndef TESTS_SIM_SIM_USER_H
#define TESTS_SIM_SIM_USER_H

#include "node/resp/buffer.h"

enum {
    SIM_USERS_MAX = 64,
    SIM_USER_STEPS_MAX = 64,
    SIM_USER_ITEMS_MAX = 1 << 16, /* jobs, and notes */
    SIM_USER_FIRST_DB = 6,        /* writers use this one and the next */
    SIM_USER_SHARED_DB = 8,
    SIM_USER_POP_MAX = 2 /* jobs in one reply */
};

struct sim_gateway;

enum sim_role {
    ROLE_WRITER,  /* sends pipelines on keys of its own, and pushes jobs */
    ROLE_RETRIER, /* appends rising numbers, or "notes", to a list; times out */
    ROLE_LIST_CONSUMER, /* pops jobs; times out, and is killed */
    ROLE_ZSET_CONSUMER,
    ROLE_LISTENER /* gets the consecutive numbers that writers publish */
};

enum sim_step_kind {
    STEP_INCR,
    STEP_SCRIPT,
    STEP_GET,
    STEP_UNLOGGED_GET, /* like a large read, its reply is never stored */
    STEP_PUSH,
    STEP_POP,
    STEP_WRONG_TYPE,
    STEP_SELECT,
    STEP_NOTIFY,
    STEP_ECHO, /* a large value */
    STEP_SWAP, /* likewise */
    STEP_KILL,
    STEP_WATCH,
    STEP_REWRITE, /* a watched key, with the same value */
    STEP_FLICKER, /* create and delete a watched key */
    STEP_MULTI,
    STEP_QUEUE_INCR,
    STEP_QUEUE_SCRIPT,
    STEP_QUEUE_PUBLISH,
    STEP_EXEC,
    STEP_EXEC_WATCHED, /* no watched key was written */
    STEP_EXEC_BROKEN,
    STEP_LIST_JOB,
    STEP_PLAIN_JOB, /* without a script, so that the pop shares its commit */
    STEP_LARGE_JOB,
    STEP_ZSET_JOB,
    STEP_NOTE,
    STEP_SCRIPT_NOTE,
    STEP_LARGE_NOTE,
    STEP_READ_NOTES,
    STEP_SUBSCRIBE,
    STEP_HELLO,
    /* From here on, the steps pop jobs. */
    STEP_LPOP,
    STEP_RPOP_COUNT,
    STEP_ZPOPMIN,
    STEP_ZMPOP,
    /* From here on, they also block. */
    STEP_BLPOP,
    STEP_BRPOP,
    STEP_BLMPOP,
    STEP_BZPOPMIN
};

/* The state of the run when something happened. */
struct sim_moment {
    uint64_t us;
    uint64_t awake_us, n_freezes; /* the first excludes the freezes */
    bool ends_freeze; /* the timer of the gateway may not have run since */
    uint64_t n_failovers;
    /* Events after which a node lacks the history of changed keys: its start,
     * an installed snapshot, a new session. */
    uint64_t n_gaps;
};

/* One command of a user. */
struct sim_user_step {
    enum sim_step_kind kind;
    int64_t number;
    struct sim_moment sent;
    bool was_refused; /* see sim_refusal.c */
};

struct sim_user {
    struct sim_gateway *owner;
    unsigned id; /* names its keys and its port; 0: this entry is unused */
    enum sim_role role;
    struct caller *caller; /* NULL: not yet connected */
    enum {
        USER_OPEN,
        USER_HALF_CLOSED, /* it still needs all replies */
        USER_GAVE_UP,
        USER_BROKEN
    } state;
    bool is_scheduled, has_successor, may_be_killed;
    uint64_t reads_us;        /* it reads no reply before this time */
    struct sim_moment active; /* its last input or reply */
    struct sim_user_step steps[SIM_USER_STEPS_MAX];
    unsigned n_steps, n_sent, n_answered;

    unsigned db; /* selected */
    bool resp3;
    struct sim_user_keys {
        int64_t low, high; /* what the counter may hold */
        int64_t length;    /* of the list; -1: unknown */
        int64_t swapped;   /* the size of the large value; -1: unknown */
    } keys[2];
    struct sim_moment watched;
    bool has_broken_watch;
    bool has_error; /* since its last MULTI */
    int64_t heard;  /* the last message; 0: none, -1: not subscribed */
};

struct sim_users {
    struct sim_user all[SIM_USERS_MAX];
    unsigned last_id;
    uint64_t n_replies;
    int64_t published;
    uint64_t n_lost_pops; /* at most, by gateways that have exited */
    int64_t n_jobs, n_notes;
    int64_t first_note; /* each process of the gateway has its own list */
    /* By number; see sim_user_check.c. */
    uint8_t jobs[SIM_USER_ITEMS_MAX], notes[SIM_USER_ITEMS_MAX];
};

static inline bool sim_step_pops(const struct sim_user_step *step)
{
    return step->kind >= STEP_LPOP;
}

static inline bool sim_step_blocks(const struct sim_user_step *step)
{
    return step->kind >= STEP_BLPOP;
}

static inline bool sim_user_consumes(const struct sim_user *u)
{
    return u->role == ROLE_LIST_CONSUMER || u->role == ROLE_ZSET_CONSUMER;
}

/* ---- sim_user.c ---- */

/* Call these when a process of the gateway starts, and before it exits. */
void sim_users_open(struct sim_gateway *g);
void sim_users_close(struct sim_gateway *g);
/* For gateway_io.serve. */
void sim_user_serve(void *user);
struct sim_moment sim_user_now(const struct sim_user *u);

/* ---- sim_user_plan.c ---- */

/* Replace the steps by the next pipeline, which may be empty. May set reads_us.
 */
void sim_user_plan(struct sim_user *u);
/* Append the request of a step. */
void sim_user_encode(const struct sim_user *u, const struct sim_user_step *step,
                     struct buffer *out);
/* Append the large value of this size, as a bulk string. */
void sim_user_put_large(struct buffer *out, size_t size);

/* ---- sim_user_check.c: each check fails the run itself ---- */

/* Record a reply or a message. */
void sim_user_check_reply(struct sim_user *u, struct bytes reply);
/* The gateway closes the connection. */
void sim_user_check_close(const struct sim_user *u);
/* The user gives up its unanswered steps. */
void sim_user_abandon(struct sim_user *u);
/* The gateway sends these bytes to a node. */
void sim_users_check_sent(struct sim_gateway *g, struct bytes data);
/* The unanswered pops of jobs. */
uint64_t sim_users_count_pops(const struct sim_gateway *g);
/* What is still missing at the end; NULL: nothing. */
const char *sim_users_missing(const struct sim_gateway *g);
/* Stop expecting the jobs that are lost so far, and excuse no others. */
void sim_users_write_off_jobs(struct sim_gateway *g);

#endif
