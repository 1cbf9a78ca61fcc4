/* A "long read" visits more than COMMAND_READ_WORK_MAX elements, so it runs as
 * a task that can pause. */
#include "node/session/long_read.h"

#include <stdlib.h>

#include "node/command/encoding.h"
#include "node/resp/resp.h"
#include "node/session/core.h"

/* A long read in progress. It has its own copies of the commands, because the
 * client may disconnect while the read is paused. */
struct long_read {
    struct core *core;
    struct command_env env;
    bool is_plain; /* a single command, not a transaction */
    uint64_t us;   /* for which that command has executed */
    struct transaction transaction;
    struct buffer watches, commands, reply;
    struct bytes argv[];
};

static void long_read_free(struct long_read *l)
{
    buffer_close(&l->watches);
    buffer_close(&l->commands);
    buffer_close(&l->reply);
    free(l);
}

/* NULL: out of memory. */
static struct long_read *long_read_new(const struct request *r,
                                       const struct transaction *t)
{
    uint32_t argc_max = t != NULL ? t->argc_max : r->argc;
    struct long_read *l = calloc(1, sizeof *l + argc_max * sizeof *l->argv);

    if (l == NULL) {
        return NULL;
    }
    l->core = r->core;
    l->is_plain = t == NULL;
    if (l->is_plain) {
        transaction_put_command(&l->commands, r->command, r->argc, r->argv);
    } else {
        l->transaction = *t;
        buffer_append(&l->watches, t->watches.data, t->watches.size);
        buffer_append(&l->commands, t->commands.data, t->commands.size);
    }
    l->transaction.watches = buffer_bytes(&l->watches);
    l->transaction.commands = buffer_bytes(&l->commands);
    if (l->watches.failed || l->commands.failed) {
        long_read_free(l);
        return NULL;
    }
    return l;
}

static void run(void *ctx)
{
    struct long_read *l = ctx;
    struct bytes encoded = buffer_bytes(&l->commands);
    struct byte_reader r = byte_reader(encoded.data, encoded.size);
    const struct command *c;
    uint32_t argc;

    laps_start(l->env.laps);
    if (!l->is_plain) {
        transaction_run(&l->transaction, &l->env, l->argv, &l->reply);
    } else if (command_decode(&r, &c, &argc) == 0 &&
               command_decode_args(&r, c, argc, l->argv)) {
        command_run(c, &l->env, argc, l->argv, &l->reply);
        l->us = laps_take_us(l->env.laps);
    } else {
        resp_error(&l->reply, "ERR cannot repeat the read");
    }
}

static void done(void *ctx, int error)
{
    struct long_read *l = ctx;
    struct request *r = l->core->requests.running;

    (void)error; /* a read cannot fail */
    /* Activate the other sessions that waited for this read first, so that they
     * run before this client's next read. */
    if (r != NULL) {
        session_set_stalled(r->session, false);
    }
    session_activate_stalled(l->core);
    if (r != NULL && l->env.due) {
        request_await_newer_clock(r);
    } else if (r != NULL) {
        if (l->is_plain) {
            request_ran(r, l->us);
        } else {
            timing_record_reads(r, &l->transaction, l->argv);
        }
        buffer_move(&r->reply, &l->reply);
        request_done(r);
    }
    request_set_running(l->core, NULL);
    long_read_free(l);
}

bool long_read_begin(struct request *r, const struct command_env *env,
                     const struct transaction *t)
{
    struct long_read *l;

    if (!env->is_too_long || env->due) {
        return false;
    }
    /* The reply may be large, so wait while other large replies fill the memory
     * (reply_turn.h). */
    if (!r->turn.has_waited && reply_turn_delays_read(r)) {
        return true;
    }
    l = long_read_new(r, t);
    if (l == NULL) {
        return false;
    }
    l->env = (struct command_env){.store = env->store,
                                  .version = env->version,
                                  .limits = env->limits,
                                  .laps = &r->core->timing.read,
                                  .db = r->db,
                                  .now_ms = env->now_ms,
                                  .leader_ms = env->leader_ms,
                                  .latest_ms = env->latest_ms,
                                  .random = env->random,
                                  .resp3 = env->resp3,
                                  .is_unlogged = true,
                                  .may_pause = true,
                                  .reply_max = env->reply_max};
    request_set_running(r->core, r);
    machine_read(r->core->machine, &(struct machine_task){l, run, done});
    return true;
}

bool long_read_is_running(const struct session *session)
{
    const struct request *r = session->core->requests.running;

    return r != NULL && r->session == session;
}
