/* Runs commands as applying will, and records those that have an effect. */
#include "node/eval/state.h"
#include "node/resp/resp.h"
#include "util/err.h"

void record_limit(struct eval *e, const char *error)
{
    if (e->request.env->error == 0) {
        e->request.env->error = ERR_STOPPED;
        resp_error(&e->limit, error);
    }
}

void record_limit_reply(struct eval *e, struct buffer *reply, size_t start)
{
    if (reply->failed || buffer_size(reply) == start) {
        record_limit(e, EVAL_ERROR_MEMORY);
    } else if (e->request.env->error == 0) {
        e->request.env->error = ERR_STOPPED;
        buffer_append(&e->limit, buffer_data(reply) + start,
                      buffer_size(reply) - start);
    }
}

static uint64_t n_changes(const struct store *store)
{
    struct store_counts counts;

    store_get_counts(store, &counts);
    return counts.n_changes;
}

/* The effects may take as long to apply as any entry. */
static void record(struct eval *e, const struct effect *effect)
{
    struct eval_request *q = &e->request;

    effect_put(&e->effects, effect);
    q->n_effects++;
    q->has_effect |= effect->kind == EFFECT_COMMAND;
    if (buffer_size(&e->effects) > EVAL_ENTRY_MAX ||
        q->n_processed > COMMAND_PROCESSED_MAX ||
        (q->n_work > COMMAND_WORK_MAX && q->n_effects > 1)) {
        record_limit(e, "ERR script wrote more than one request may, and had "
                        "no effect; split it");
    }
}

void record_command(struct eval *e, const struct command *c, bool resp3,
                    uint32_t argc, const struct bytes *argv,
                    struct buffer *reply)
{
    struct eval_request *q = &e->request;
    struct command_env *env = q->env;
    const struct effect effect = {.kind = EFFECT_COMMAND,
                                  .db = (uint8_t)env->db,
                                  .resp3 = resp3,
                                  .command = c,
                                  .argc = argc,
                                  .argv = argv};
    bool writes = (c->flags & COMMAND_WRITE) != 0;
    bool client_resp3 = env->resp3;
    uint64_t before = n_changes(env->store);
    size_t start = buffer_size(reply);

    if ((c->flags & COMMAND_NO_TRIAL) != 0) { /* alone in its request */
        q->has_skipped = c->check(argc, argv, reply);
        if (q->has_skipped) {
            resp_simple(reply, "OK");
            record(e, &effect);
        }
        return;
    }
    if (command_may_stall(c) && q->host->expect_stall != NULL) {
        q->host->expect_stall(q->host->ctx);
    }
    /* Reads draw other numbers than any write. */
    effect_run(&effect, q->seed, writes ? q->n_effects : ~q->n_calls++, env,
               reply);
    env->resp3 = client_resp3;
    if (n_changes(env->store) != before) {
        q->written_flags |= command_called_flags(c, argc, argv);
        q->n_work += env->n_work;
        q->n_processed += env->n_processed;
        record(e, &effect);
    } else if ((c->flags & COMMAND_PUBLISHES) != 0 &&
               buffer_size(reply) > start && buffer_data(reply)[start] != '-') {
        record(e, &effect);
    }
}

void record_item(struct eval *e, const struct effect *effect)
{
    struct eval_request *q = &e->request;
    uint64_t before = store_memory(q->env->store);

    record(e, effect); /* first, as the effect may free its key */
    effect_run(effect, 0, 0, q->env, NULL);
    /* These have limits of their own, so that a lock can be released. */
    q->memory_before += store_memory(q->env->store) - before;
}
