/* The connections of the users. They send pipelines in pieces, read slowly,
 * close their sending half, time out and break. */
#include "tests/sim/sim_gateway.h"

enum {
    THINK_US_MAX = 400 * 1000,
    RACE_US_MAX = 5000,
    /* An end of input after 75 ms without traffic means that a consumer, or any
     * client in an outage, has given up. Other clients have 450 ms more. The
     * gateway counts in milliseconds. */
    PATIENCE_US_MIN = 77 * 1000,
    SERVED_PATIENCE_US = 450 * 1000,
    PATIENCE_US_MAX = 2 * 1000 * 1000,
    /* So does one in an outage, if a request has waited for 500 ms. */
    PIPE_US_MAX = 498 * 1000
};

enum event { ACT, READ, TIME_OUT };

static const enum sim_role roles[] = {
    ROLE_WRITER,        ROLE_WRITER,        ROLE_WRITER,
    ROLE_RETRIER,       ROLE_LIST_CONSUMER, ROLE_LIST_CONSUMER,
    ROLE_ZSET_CONSUMER, ROLE_LISTENER,      ROLE_LISTENER};

static void handle(void *ctx, uint64_t id, uint64_t event);

static bool one_in(struct sim_user *u, uint64_t n)
{
    return sim_random_below(&u->owner->random, n) == 0;
}

struct sim_moment sim_user_now(const struct sim_user *u)
{
    const struct sim_gateway *g = u->owner;
    struct sim_moment now = {
        .us = g->sim->clock.now_us,
        .awake_us = g->sim->clock.now_us - g->frozen_us,
        .n_freezes = g->n_freezes,
        .ends_freeze =
            g->n_freezes > 0 && g->sim->clock.now_us < g->thaw_us + 1000,
        .n_failovers = gateway_get_stats(g->gateway).n_failovers,
        .n_gaps = g->n_sessions_lost +
                  sim_cover_counts[SIM_COVER_snapshot_installed]};

    for (unsigned id = 1; id <= g->sim->options.n_nodes; id++) {
        now.n_gaps += g->sim->nodes[id].lifetime;
    }
    return now;
}

static void schedule(struct sim_user *u, enum event event, uint64_t delay_us)
{
    sim_clock_after(&u->owner->sim->clock, delay_us, handle, u, u->id, event);
}

static void wake(struct sim_user *u, uint64_t delay_us_max)
{
    if (!u->is_scheduled) {
        u->is_scheduled = true;
        schedule(u, ACT, sim_random_delay(&u->owner->random, 10, delay_us_max));
    }
}

/* ---- coming and leaving ---- */

/* False: there are too many users. */
static bool add_user(struct sim_gateway *g, enum sim_role role)
{
    for (unsigned i = 0; i < SIM_USERS_MAX; i++) {
        struct sim_user *u = &g->users.all[i];

        if (u->id == 0) {
            *u = (struct sim_user){.owner = g,
                                   .id = ++g->users.last_id,
                                   .role = role,
                                   .heard = -1};
            wake(u, THINK_US_MAX);
            return true;
        }
    }
    return false;
}

static void disconnect(struct sim_user *u)
{
    if (u->caller != NULL) {
        sim_trace(u->owner->sim, "u%u is closed", u->id);
        caller_close(u->caller);
    }
    u->caller = NULL;
    u->id = 0;
}

static void time_out(struct sim_user *u)
{
    struct sim_moment now = sim_user_now(u);
    bool is_patient =
        !sim_user_consumes(u) && gateway_unready(u->owner->gateway) == NULL;
    /* A freeze delays a tick of the gateway. */
    bool has_waited =
        now.awake_us >=
        u->active.awake_us + (is_patient ? SERVED_PATIENCE_US : 0) +
            PATIENCE_US_MIN * (1 + now.n_freezes - u->active.n_freezes);

    if (u->owner->is_ending || u->state != USER_OPEN ||
        u->n_answered == u->n_sent || (!has_waited && !sim_user_consumes(u)) ||
        !add_user(u->owner, u->role)) {
        return;
    }
    u->has_successor = true;
    if (sim_user_consumes(u) && one_in(u, 4)) {
        disconnect(u);
        return;
    }
    u->state = !has_waited || one_in(u, 4) ? USER_BROKEN : USER_GAVE_UP;
    COVER(gateway_given_up);
    sim_trace(u->owner->sim, "u%u %s", u->id,
              u->state == USER_BROKEN ? "breaks" : "gives up");
    sim_user_abandon(u);
    caller_end_input(u->caller);
}

void sim_users_open(struct sim_gateway *g)
{
    g->users.first_note = g->users.n_notes + 1;
    for (size_t i = 0; i < sizeof roles / sizeof *roles; i++) {
        (void)add_user(g, roles[i]);
    }
}

void sim_users_close(struct sim_gateway *g)
{
    for (unsigned i = 0; i < SIM_USERS_MAX; i++) {
        disconnect(&g->users.all[i]);
    }
}

/* ---- requests ---- */

/* Let a user leave at about the time at which it is killed. */
static void time_out_soon(struct sim_gateway *g, int64_t id)
{
    for (unsigned i = 0; i < SIM_USERS_MAX; i++) {
        if (g->users.all[i].id == id) {
            schedule(&g->users.all[i], TIME_OUT,
                     sim_random_below(&g->random, RACE_US_MAX));
        }
    }
}

/* Send the next step, or at times a complete transaction. */
static void send_step(struct sim_user *u)
{
    bool is_complete = u->steps[u->n_sent].kind == STEP_MULTI && !one_in(u, 4);
    struct sim_user_step *step;
    struct buffer request = {0};

    do {
        step = &u->steps[u->n_sent++];
        sim_user_encode(u, step, &request);
        step->sent = u->active = sim_user_now(u);
    } while (is_complete && step->kind < STEP_EXEC);
    if (step->kind == STEP_KILL && one_in(u, 2)) {
        time_out_soon(u->owner, step->number);
    }
    caller_input(u->caller, buffer_bytes(&request));
    buffer_close(&request);
}

/* A stopping gateway takes only the rest of an open transaction. */
static bool may_send(const struct sim_user *u)
{
    enum sim_step_kind kind = u->steps[u->n_sent].kind;

    return caller_wants_input(u->caller) &&
           (!u->owner->is_stopping ||
            (kind > STEP_MULTI && kind <= STEP_EXEC_BROKEN));
}

/* Decide how the user waits for the pipeline that it has just sent. */
static void await_replies(struct sim_user *u)
{
    if (u->role == ROLE_LISTENER) {
        return;
    }
    if (one_in(u, 30) &&
        u->active.us - u->steps[u->n_answered].sent.us < PIPE_US_MAX) {
        sim_trace(u->owner->sim, "u%u closes its sending half", u->id);
        u->state = USER_HALF_CLOSED;
        caller_end_input(u->caller);
    } else if (u->role == ROLE_RETRIER ||
               (sim_user_consumes(u) && one_in(u, 4))) {
        schedule(u, TIME_OUT,
                 sim_random_delay(&u->owner->random, 0, PATIENCE_US_MAX));
    }
}

static void act(struct sim_user *u)
{
    struct sim_gateway *g = u->owner;

    u->is_scheduled = false;
    if (u->state != USER_OPEN || (u->caller == NULL && g->is_stopping)) {
        return;
    }
    if (u->caller == NULL) {
        char address[32];

        (void)snprintf(address, sizeof address, "127.0.0.1:%u", u->id);
        u->caller = caller_open(g->gateway, address, "", u);
    }
    if (u->n_answered == u->n_steps) {
        sim_user_plan(u);
        if (u->reads_us > g->sim->clock.now_us) {
            schedule(u, READ, u->reads_us - g->sim->clock.now_us);
        }
    }
    while (u->n_sent < u->n_steps && may_send(u)) {
        send_step(u);
        if (u->n_sent == u->n_steps) {
            await_replies(u);
        } else if (one_in(u, u->steps[u->n_sent].kind == STEP_MULTI ? 2 : 6)) {
            break;
        }
    }
    if (u->n_sent < u->n_steps) {
        wake(u, one_in(u, 4) ? THINK_US_MAX : THINK_US_MAX / 8);
    }
}

static void handle(void *ctx, uint64_t id, uint64_t event)
{
    struct sim_user *u = ctx;
    struct sim_gateway *g = u->owner;

    if (u->id != id) {
        return;
    }
    if (!sim_gateway_is_awake(g)) {
        schedule(u, (enum event)event,
                 g->thaw_us - g->sim->clock.now_us +
                     sim_random_below(&g->random, 1000));
        return;
    }
    if (event == ACT) {
        act(u);
    } else if (event == READ) {
        sim_user_serve(u);
    } else {
        time_out(u);
    }
    sim_gateway_flush(g);
}

/* ---- replies ---- */

void sim_user_serve(void *user)
{
    struct sim_user *u = user;
    struct buffer *output = caller_output(u->caller);

    if (u->owner->sim->clock.now_us < u->reads_us) {
        return;
    }
    if (u->state == USER_BROKEN) {
        caller_break(u->caller);
    }
    while (buffer_size(output) > 0) {
        struct bytes reply = {buffer_data(output),
                              resp_skip(buffer_bytes(output), 1)};
        bool is_last = u->n_answered + 1 == u->n_steps;

        u->active = sim_user_now(u);
        sim_user_check_reply(u, reply);
        buffer_consume(output, reply.size);
        if (is_last) {
            wake(u, sim_user_consumes(u) ? THINK_US_MAX / 2 : THINK_US_MAX);
        }
    }
    caller_consumed(u->caller);
    if (caller_is_finished(u->caller)) {
        sim_user_check_close(u);
        disconnect(u);
        if (!u->has_successor) {
            (void)add_user(u->owner, u->role);
        }
    }
}
