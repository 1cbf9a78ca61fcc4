/* Writes with a token, which are repeated blindly on whichever nodes apply the
 * next entries. The history has each as one operation, so a second effect is
 * not linearizable. */
#include "tests/sim/sim.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/command/once.h"
#include "node/session/request.h"

bool sim_once_is_used(const struct sim *sim)
{
    return sim->options.tokens && !sim->options.majority_cuts &&
           !sim->options.lives;
}

bool sim_once_submit(struct sim_client *c, uint32_t argc,
                     const struct bytes *argv)
{
    struct sim_once *once = &c->sim->once;
    struct sim_repeat *r = &once->repeats[once->n_tokens % SIM_REPEATS];
    struct bytes call[SIM_REPEAT_ARGS] = {
        bytes_of("ONCE"), {0}, bytes_of("PX"), bytes_of("60000")};
    char token[24];

    /* A repetition could pass the earlier requests of the client. sim_ttl.c
     * follows the entries for the keys that expire. */
    if (!sim_once_is_used(c->sim) || c->n_pending > 1 ||
        argv[1].data[0] == 'e' ||
        (command_find(argv[0])->flags & COMMAND_WRITE) == 0) {
        return false;
    }
    (void)snprintf(token, sizeof token, "%" PRIu64, once->n_tokens++);
    call[1] = bytes_of(token);
    memcpy(call + 4, argv, argc * sizeof *argv);
    free(r->argv);
    *r = (struct sim_repeat){4 + argc,
                             malloc(request_args_size(4 + argc, call)), 2};
    assert(r->argv != NULL);
    request_copy_args(r->argv, r->argc, call);
    c->pending[0].has_token = true;
    (void)session_submit(c->session, r->argc, r->argv);
    return true;
}

void sim_once_note_lag(struct sim *sim, int64_t lag_ms)
{
    for (unsigned i = 0; lag_ms > ONCE_KEEP_MS_MAX && i < SIM_REPEATS; i++) {
        sim->once.repeats[i].n_left = 0;
    }
}

static void take_replies(void *ctx)
{
    struct sim_node *n = ctx;
    struct buffer *out = session_output(n->once.repeater);

    if (buffer_size(out) > 0 &&
        memmem(buffer_data(out), buffer_size(out), "-ONCEUSED", 9) != NULL) {
        sim_fail(n->sim, "node %u takes a repetition for another request",
                 n->id);
    }
    buffer_clear(out);
}

void sim_once_act(struct sim_node *n)
{
    struct sim_repeat *r =
        &n->sim->once.repeats[sim_random_below(&n->random, SIM_REPEATS)];

    if (r->n_left > 0 &&
        (n->once.repeater != NULL ||
         session_open(n->service, take_replies, n, &n->once.repeater) == 0)) {
        COVER(token_repeated);
        r->n_left--;
        (void)session_submit(n->once.repeater, r->argc, r->argv);
    }
}

void sim_once_node_down(struct sim_node *n)
{
    if (n->once.repeater != NULL) {
        session_close(n->once.repeater);
    }
    if (n->once.watcher != NULL) {
        session_close(n->once.watcher);
    }
    n->once = (struct sim_once_sessions){0};
}

void sim_once_close(struct sim *sim)
{
    for (unsigned i = 0; i < SIM_REPEATS; i++) {
        free(sim->once.repeats[i].argv);
    }
    store_free(sim->once.mirror);
}
