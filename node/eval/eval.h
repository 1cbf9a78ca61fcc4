/* Runs a request with scripts or a token, and records its effects (effects.h)
 * for the log. The caller has begun a trial of the store, and undoes it.
 *
 * Thread: one at a time. eval_run may be paused in `pace` or store_pace, and
 * needs a stack of SCRIPT_STACK_BYTES. */
#ifndef NODE_EVAL_EVAL_H
#define NODE_EVAL_EVAL_H

#include "node/machine/oom.h"
#include "node/script/script.h"

enum {
    /* Of the effects and the reply of a request, whatever its limits are. */
    EVAL_ENTRY_MAX = 1024 * 1024 * 1024
};

struct eval_host {
    void *ctx;
    /* As in struct script_host. */
    bool (*pace)(void *ctx);
    void (*log)(void *ctx, enum script_log_level level, struct bytes text);
    /* A command with command_may_stall follows. May be NULL. */
    void (*expect_stall)(void *ctx);
    /* A command has failed, and its script has continued. error is borrowed,
     * and may be cut. May be NULL. */
    void (*caught)(void *ctx, struct bytes error);
    struct oom_memory memory; /* before the request */
    uint64_t lua_bytes_max;   /* 0: 128 MiB */
    uint64_t token_bytes_max; /* of all tokens; 0: a share of memory.max */
    const bool *is_cancelled; /* `pace` then fails, and no script is at fault */
    /* Whether a script may exceed the limit of its writes and its reply, and
     * lua_bytes_max, by what is free below memory.max (allowance.c). */
    bool entry_may_grow, lua_may_grow;
};

struct eval;

/* NULL: out of memory. */
struct eval *eval_new(void);
/* NULL is allowed. */
void eval_free(struct eval *e);

/* Run a decoded request. env has the store, the clock, the limits and the
 * events. Without needs_trial, it is only checked: *out is valid if it is
 * refused. *out is borrowed until eval_end. False: the store does not have the
 * state that *out gives, as after a limit; the trial must be undone before
 * anything else runs. See env->error. */
bool eval_run(struct eval *e, const struct proposal *p, struct command_env *env,
              const struct eval_host *host, struct effects *out);
/* Whether the last request has reached a limit. */
bool eval_has_refused(const struct eval *e);
/* Free the memory of the last request. */
void eval_end(struct eval *e);
/* The size of the effects and the reply of the request so far. */
uint64_t eval_recorded_bytes(const struct eval *e);

#endif
