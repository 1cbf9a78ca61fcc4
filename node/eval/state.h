/* The state of node/eval, for the files of this folder. */
#ifndef NODE_EVAL_STATE_H
#define NODE_EVAL_STATE_H

#include "node/command/rights.h"
#include "node/eval/eval.h"

#define EVAL_ERROR_MEMORY                                                      \
    "ERR script found no free memory and had no effect" LIMIT_MARK_MEMORY
#define EVAL_ERROR_FULL                                                        \
    COMMAND_ERROR_MEMORY " The request had no effect." LIMIT_MARK_MEMORY

enum { EVAL_USE_SLOTS = 1 << 16 };

/* Of the running request. */
struct eval_request {
    const struct eval_host *host;
    struct command_env *env;
    uint64_t seed;
    uint64_t n_calls, n_effects;
    uint64_t n_work, n_processed; /* of the effects; see struct command_env */
    uint64_t memory_before;       /* store_memory */
    uint64_t memory_last;         /* the same, after the last command */
    uint64_t added_bytes;         /* by the commands that made it larger */
    uint64_t entry_max;           /* bytes of the effects and the reply */
    bool has_script;              /* one has begun */
    bool has_effect;              /* a command was recorded */
    uint64_t written_flags;       /* of the commands that have changed keys */
    uint64_t argument_bytes;      /* of a plain request, so far */
    bool ends_trial;              /* it has a command with COMMAND_NO_TRIAL */
    bool has_pushed;              /* above the limit, so it must take too */
    unsigned actions;             /* enum worker_action, of its writes */
    const struct rights *rights;  /* NULL: all */
};

struct eval {
    struct script_engine *engine;
    struct eval_request request;
    struct buffer effects, reply;
    struct buffer limit;     /* the error of a limit; empty: none is reached */
    struct store_item *user; /* a reference: the last one; or NULL */
    struct rights rights;    /* of that user */
    bool is_late;            /* `pace` has failed */
    /* When this node last used a script, by the start of its SHA-1. */
    uint32_t n_uses, used[EVAL_USE_SLOTS];
};

static inline bool eval_lacks_memory(struct eval *e, struct oom_demand demand)
{
    bool lacks;

    demand.actions |= e->request.actions;
    if (demand.step == OOM_KEEP && e->request.has_pushed) {
        demand.flags |= COMMAND_TAKES; /* or OOM_END refuses it */
    }
    lacks = oom_refuses(&e->request.host->memory, &demand);
    if (lacks && oom_may_begin_move(&demand)) {
        e->request.has_pushed = true;
        return false;
    }
    return lacks;
}

/* ---- allowance.c ---- */

/* The bytes that the effects and the reply may have now. */
uint64_t allowance_entry_max(const struct eval *e);
/* The bytes of the heap of a script that begins now. */
uint64_t allowance_lua_max(const struct eval *e);
/* Whether the heap has more than the data that the script has added leave. */
bool allowance_lua_is_exceeded(const struct eval *e);

/* ---- record.c ---- */

/* End the request with an error, unless it has ended. The first sets the text;
 * the second takes the reply from this offset on. */
void record_limit(struct eval *e, const char *error);
void record_limit_reply(struct eval *e, struct buffer *reply, size_t start);
/* End the request if the reply from this offset on reports a limit, or if the
 * data have grown too much. */
void record_check(struct eval *e, struct buffer *reply, size_t start);
/* End it if its effects and a reply of this size are too large for an entry. */
void record_check_size(struct eval *e, uint64_t reply_bytes);
/* Run a command of a request that is only checked, as applying will. */
void record_plain(struct eval *e, const struct command *c, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply);
/* The worker_action bits of a command; 0 while the data are below the limit. */
unsigned record_actions(const struct eval *e, const struct command *c,
                        uint32_t argc, const struct bytes *argv);
/* Run a command that is no script in the selected database, and record it if it
 * has an effect. */
void record_command(struct eval *e, const struct command *c, bool resp3,
                    uint32_t argc, const struct bytes *argv,
                    struct buffer *reply);
/* Execute and record an effect that is no command. */
void record_item(struct eval *e, const struct effect *effect);

/* ---- sources.c: the stored scripts. A sha has SCRIPT_SHA_SIZE digits. ---- */

/* A reference to the item of a script, which counts as used; NULL: none. */
struct store_item *sources_find(struct eval *e, const char *sha);
struct bytes sources_text(const struct store_item *item);
/* Store a script unless it is stored, and drop others if there are too many.
 * is_loaded: by SCRIPT LOAD. */
void sources_keep(struct eval *e, const char *sha, struct bytes source,
                  bool is_loaded);
void sources_flush(struct eval *e);

/* ---- tokens.c, for a request with a token ---- */

/* Write the reply if the token is known. False: it is not. */
bool tokens_answer(struct eval *e, const struct proposal *p);
/* The request has run. */
void tokens_keep(struct eval *e, const struct proposal *p);

/* ---- scripts.c ---- */

/* Run a command with COMMAND_TRIAL. */
void scripts_run(struct eval *e, const struct command *c, uint32_t argc,
                 const struct bytes *argv, struct buffer *reply);

#endif
