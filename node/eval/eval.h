/* Runs a request that has scripts or a ONCE token on the leader, and records
 * its effects for the log (effects.h). The request runs in a trial: the caller
 * calls store_trial_begin before, and undoes the changes afterwards.
 *
 * A request that reaches a limit ends its batch (transaction.h), but the
 * requests before it keep their results. It gets its error if it has a script
 * and would have failed alone (node/link/batch.h). Otherwise it gets no reply,
 * so that the gateway sends it again.
 *
 * Thread: one at a time. eval_run may be paused in `pace` or store_pace. It
 * needs a stack of SCRIPT_STACK_BYTES. */
#ifndef NODE_EVAL_EVAL_H
#define NODE_EVAL_EVAL_H

#include "node/command/rights.h"
#include "node/machine/oom.h"
#include "node/script/script.h"

enum {
    /* The most bytes that the effects and the reply of one request may have
     * together, whatever limits are configured. */
    EVAL_ENTRY_MAX = 1024 * 1024 * 1024
};

/* A command that a script has called. All pointers are borrowed. */
struct eval_call {
    const struct proposal *request;
    const struct command *command;
    unsigned db;
    uint32_t argc;
    const struct bytes *argv;
    uint64_t us; /* of its execution; 0 without command_env.laps */
    bool has_failed;
    enum rights_result right; /* it has run only with RIGHTS_ALLOWED */
    struct bytes denied;      /* the key or channel that was not allowed */
};

struct eval_host {
    void *ctx;
    /* As in struct script_host. */
    bool (*pace)(void *ctx);
    uint64_t (*now_us)(void *ctx);
    void (*log)(void *ctx, enum script_log_level level, struct bytes text);
    /* Called when a command has failed and its script has continued anyway, as
     * after redis.pcall. error is borrowed, and may be truncated. May be
     * NULL. */
    void (*caught)(void *ctx, struct bytes error);
    void (*called)(void *ctx, const struct eval_call *call); /* may be NULL */
    /* Called when a script of a client with CLIENT TRACKING has read a key that
     * is not in KEYS. Returns false if the log entry must name the key, because
     * another node has to track it. */
    bool (*track)(void *ctx, const struct proposal *request, struct bytes key);
    /* Start the time limit again, for the next script of a batch. */
    void (*restart)(void *ctx);
    struct oom_memory memory; /* the use of memory before the request */
    /* The memory limit of Lua values; 0 selects 128 MiB. */
    uint64_t lua_bytes_max;
    /* Limit for all ONCE tokens together; 0: an eighth of memory.max. */
    uint64_t token_bytes_max;
    /* The clock of the request may be corrected up to this time; or 0. */
    uint64_t latest_ms;
    /* True if `pace` fails because the request was cancelled, and not because
     * its script was too slow. */
    const bool *is_cancelled;
    /* True once the request has run so long that its clock is outdated. May be
     * NULL. */
    const bool *is_slow;
    /* Whether a script may use the memory that is free below memory.max to
     * exceed a limit (allowance.c): that of its writes and its reply
     * (entry_may_grow), or lua_bytes_max (lua_may_grow). */
    bool entry_may_grow, lua_may_grow;
};

struct eval;

/* Returns NULL if there is no memory. */
struct eval *eval_new(void);
/* NULL is allowed. */
void eval_free(struct eval *e);
/* The memory of Lua and of the compiled scripts. e may be NULL. */
size_t eval_lua_bytes(const struct eval *e);

/* Run a decoded request, and store its reply and effects in *out, which is
 * borrowed until eval_end. env has the store, the clock, the limits and the
 * events. A request without needs_trial is only checked against the limits;
 * *out is then valid only if eval_has_refused is true.
 *
 * Returns false if the store differs from what applying *out would give, as
 * after a script that wrote and then reached a limit. The trial must then be
 * undone before another request runs. A fatal error is left in env->error. */
bool eval_run(struct eval *e, const struct proposal *p, struct command_env *env,
              const struct eval_host *host, struct effects *out);
/* Whether the last request has reached a limit. */
bool eval_has_refused(const struct eval *e);
/* Whether the last request was a batch that a limit has ended early. */
bool eval_has_cut(const struct eval *e);
/* Whether a batch is paused outside its scripts. */
bool eval_is_between_scripts(const struct eval *e);
/* Free the memory of the last request. */
void eval_end(struct eval *e);
/* The size of the effects and the reply of the request so far. */
uint64_t eval_recorded_bytes(const struct eval *e);

#endif
