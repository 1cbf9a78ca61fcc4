#include "tests/sim/sim_gateway.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    LATENCY_US_MAX = 3000,
    RETRY_US = 10 * 1000,
    STALL_US_MAX = 4 * 1000 * 1000,
    FAULT_GAP_US_MAX = 2 * 1000 * 1000,
    FINISH_US_MAX = 60 * 1000 * 1000,
    REPLIES_MIN = 20
};

static uint64_t now_us(const struct sim_gateway *g)
{
    return g->sim->clock.now_us;
}

static void tick(void *ctx, uint64_t due_ms, uint64_t unused)
{
    struct sim_gateway *g = ctx;

    (void)unused;
    if (due_ms == g->timer_ms && g->gateway != NULL) {
        g->timer_ms = 0;
        gateway_timer(g->gateway);
        sim_gateway_flush(g);
    }
}

void sim_gateway_flush(struct sim_gateway *g)
{
    uint64_t due_ms;

    gateway_flush(g->gateway);
    due_ms = gateway_deadline_ms(g->gateway);
    if (due_ms != g->timer_ms) {
        g->timer_ms = due_ms;
        sim_clock_after(&g->sim->clock,
                        due_ms * 1000 > now_us(g) ? due_ms * 1000 - now_us(g)
                                                  : 0,
                        tick, g, due_ms, 0);
    }
}

/* ---- wires ---- */

static void carry(void *ctx, uint64_t a, uint64_t b);

static void schedule(struct sim_wire *w, uint64_t delay_us)
{
    if (!w->is_scheduled) {
        w->is_scheduled = true;
        sim_clock_after(
            &w->owner->sim->clock,
            delay_us + sim_random_delay(&w->owner->random, 20, LATENCY_US_MAX),
            carry, w, 0, 0);
    }
}

/* Bytes of a dying process do not leave it. */
static void on_output(void *ctx)
{
    struct sim_wire *w = ctx;
    struct buffer *output = session_output(w->session);

    if (!w->owner->sim->nodes[w->node].dying && !w->is_broken &&
        !session_failed(w->session)) {
        buffer_move(&w->down, output);
    }
    buffer_clear(output);
    schedule(w, 0);
}

/* Each side may still get a part of what was sent. */
static void break_wire(struct sim_wire *w)
{
    struct sim_random *random = &w->owner->random;

    w->is_broken = true;
    buffer_truncate(&w->down,
                    sim_random_below(random, buffer_size(&w->down) + 1));
    schedule(w, 0);
}

static void close_session(struct sim_wire *w)
{
    if (w->session != NULL) {
        session_close(w->session);
        w->session = NULL;
    }
    buffer_clear(&w->up);
    break_wire(w);
}

static void submit_frames(struct sim_wire *w, struct sim_node *n)
{
    const struct bytes *argv;
    uint32_t argc;
    size_t used;

    service_hold(n->service);
    while (buffer_size(&w->up) > 0 &&
           resp_parse(&w->parser, buffer_data(&w->up), buffer_size(&w->up),
                      &used, &argc, &argv) == RESP_REQUEST &&
           session_admit(w->session, used, argc, argv)) {
        (void)session_submit(w->session, argc, argv);
        buffer_consume(&w->up, used);
    }
    service_release(n->service);
}

static void carry_up(struct sim_wire *w)
{
    struct sim_node *n = &w->owner->sim->nodes[w->node];

    if (!n->up && !w->is_broken) {
        close_session(w);
    }
    if ((w->is_broken && w->session == NULL) || now_us(w->owner) < w->up_us ||
        n->paused || n->busy || !sim_node_enter(n)) {
        return;
    }
    if (w->session == NULL &&
        session_open(n->service, on_output, w, &w->session) != 0) {
        abort();
    }
    submit_frames(w, n);
    if (w->is_left || w->is_broken || session_finished(w->session)) {
        close_session(w);
    }
    sim_node_leave(n);
}

static void carry_down(struct sim_wire *w)
{
    struct sim_gateway *g = w->owner;
    struct bytes data = buffer_bytes(&w->down);

    if (w->is_left) {
        buffer_clear(&w->down);
    } else if (now_us(g) >= w->down_us && data.size > 0) {
        if (sim_random_chance(&g->random, 100)) {
            data.size = 1 + sim_random_below(&g->random, data.size);
        }
        gateway_node_input(g->gateway, w->number, data);
        buffer_consume(&w->down, data.size);
        sim_gateway_flush(g);
    } else if (now_us(g) >= w->down_us && w->is_broken) {
        gateway_node_failed(g->gateway, w->number, "broken");
        sim_gateway_flush(g);
    }
}

static void free_wire(struct sim_wire *w)
{
    resp_parser_close(&w->parser);
    buffer_close(&w->up);
    buffer_close(&w->down);
    w->owner = NULL;
}

static void carry(void *ctx, uint64_t a, uint64_t b)
{
    struct sim_wire *w = ctx;
    bool has_ended;

    (void)a;
    (void)b;
    carry_down(w);
    carry_up(w);
    w->is_scheduled = false;
    has_ended = w->is_left || w->is_broken;
    if (w->is_left && w->is_broken && w->session == NULL) {
        free_wire(w);
    } else if (buffer_size(&w->down) > 0 && now_us(w->owner) >= w->down_us) {
        schedule(w, 0);
    } else if (has_ended || buffer_size(&w->up) + buffer_size(&w->down) > 0 ||
               (w->session != NULL && session_finished(w->session))) {
        schedule(w, RETRY_US);
    }
}

static void disturb(void *ctx, uint64_t a, uint64_t b)
{
    struct sim_gateway *g = ctx;
    const struct sim_node *leader = sim_leader(g->sim);
    uint64_t number =
        leader != NULL && sim_random_chance(&g->random, 700)
            ? leader->id - 1
            : sim_random_below(&g->random, g->sim->options.n_nodes);
    struct sim_wire *w = g->by_number[number];
    uint64_t until_us =
        now_us(g) + sim_random_delay(&g->random, 10000, STALL_US_MAX);
    uint64_t kind = sim_random_range(&g->random, 1, 7);

    (void)a;
    (void)b;
    if (g->is_ending) {
        return;
    }
    if (w != NULL) {
        sim_trace(g->sim, "gateway: fault %" PRIu64 " to n%u", kind, w->node);
        w->up_us = (kind & 1) != 0 ? until_us : w->up_us;
        w->down_us = (kind & 2) != 0 ? until_us : w->down_us;
        if ((kind & 4) != 0) {
            break_wire(w);
        }
    }
    sim_clock_after(&g->sim->clock,
                    sim_random_below(&g->random, FAULT_GAP_US_MAX), disturb, g,
                    0, 0);
}

void sim_gateway_node_down(struct sim_node *n)
{
    struct sim_gateway *g = n->sim->gateway;

    for (unsigned i = 0; g != NULL && i < SIM_WIRES_MAX; i++) {
        if (g->wires[i].owner != NULL && g->wires[i].node == n->id) {
            close_session(&g->wires[i]);
        }
    }
}

/* ---- gateway_io ---- */

static uint64_t io_now_ms(void *ctx)
{
    return now_us(ctx) / 1000;
}

static uint64_t io_random(void *ctx)
{
    return sim_random_next(&((struct sim_gateway *)ctx)->random);
}

static void io_event(void *ctx, enum event_level level, const char *line)
{
    (void)level;
    sim_trace(((struct sim_gateway *)ctx)->sim, "gateway: %s", line);
}

static void io_connect(void *ctx, unsigned number, const char *address)
{
    struct sim_gateway *g = ctx;
    struct sim_wire *w = g->wires;

    (void)address;
    while (w < g->wires + SIM_WIRES_MAX && w->owner != NULL) {
        w++;
    }
    if (w == g->wires + SIM_WIRES_MAX) {
        gateway_node_failed(g->gateway, number, "no port is free");
        return;
    }
    *w = (struct sim_wire){.owner = g, .node = number + 1, .number = number};
    resp_parser_init(&w->parser, &resp_client_limits);
    g->by_number[number] = w;
}

static void io_disconnect(void *ctx, unsigned number)
{
    struct sim_gateway *g = ctx;

    if (g->by_number[number] != NULL) {
        g->by_number[number]->is_left = true;
        schedule(g->by_number[number], 0);
        g->by_number[number] = NULL;
    }
}

static void io_send(void *ctx, unsigned number)
{
    struct sim_gateway *g = ctx;
    struct sim_wire *w = g->by_number[number];
    struct buffer *output = gateway_node_output(g->gateway, number);

    if (!w->is_broken) {
        buffer_move(&w->up, output);
        schedule(w, 0);
    }
    buffer_clear(output);
}

/* ---- the run ---- */

void sim_gateway_open(struct sim *sim)
{
    struct sim_gateway *g = sim->options.gateway ? calloc(1, sizeof *g) : NULL;
    const struct gateway_io io = {.base = {.ctx = g,
                                           .now_ms = io_now_ms,
                                           .random = io_random,
                                           .event = io_event,
                                           .event_level_max = EVENT_INFO},
                                  .connect = io_connect,
                                  .disconnect = io_disconnect,
                                  .send = io_send,
                                  .serve = sim_user_serve};
    struct gateway_options options = {UINT32_MAX, UINT32_MAX};

    if (g == NULL) {
        return;
    }
    sim->gateway = g;
    g->sim = sim;
    sim_random_fork(&sim->random, "gateway", 0, &g->random);
    g->may_fail = sim_random_chance(&g->random, 250);
    if (g->may_fail) {
        options.wait_ms = sim_random_range(&g->random, 100, 2000);
    }
    g->gateway = gateway_new(&options, &io);
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        char address[16];

        (void)snprintf(address, sizeof address, "n%u:1", id);
        (void)gateway_add_endpoint(g->gateway, address);
    }
    sim_users_open(g);
    sim_refusals_observe(g);
    disturb(g, 0, 0);
    sim_gateway_flush(g);
}

void sim_gateway_finish(struct sim *sim)
{
    struct sim_gateway *g = sim->gateway;
    uint64_t limit_us = sim->clock.now_us + FINISH_US_MAX;
    struct gateway_stats stats;
    const char *missing;

    if (g == NULL) {
        return;
    }
    do {
        g->is_ending = g->n_replies >= REPLIES_MIN;
        sim_advance(sim, RETRY_US);
        missing = g->is_ending ? sim_users_missing(g) : "too few replies";
    } while (!sim->failed && missing != NULL && sim->clock.now_us < limit_us);
    if (!sim->failed && missing != NULL) {
        sim_fail(sim, "gateway: %s at the end", missing);
    }
    stats = gateway_get_stats(g->gateway);
    sim_cover_counts[SIM_COVER_gateway_failover] += stats.n_failovers;
    sim_cover_counts[SIM_COVER_gateway_repeated] += stats.n_repeated;
    sim_cover_counts[SIM_COVER_gateway_recovered] += stats.n_recovered;
    sim_cover_counts[SIM_COVER_gateway_unknown] += stats.n_unknown;
    sim_cover_counts[SIM_COVER_gateway_subscriber_closed] += stats.n_closed;
    sim_cover_counts[SIM_COVER_gateway_reply] += g->n_replies;
    sim_users_close(g);
    if (gateway_get_stats(g->gateway).memory != 0) {
        sim_fail(sim, "gateway: memory is counted without a client");
    }
    gateway_free(g->gateway);
    g->gateway = NULL;
}

void sim_gateway_close(struct sim *sim)
{
    struct sim_gateway *g = sim->gateway;

    if (g == NULL) {
        return;
    }
    sim_refusals_observe(NULL);
    if (g->gateway != NULL) {
        sim_users_close(g);
        gateway_free(g->gateway);
    }
    for (unsigned i = 0; i < SIM_WIRES_MAX; i++) {
        if (g->wires[i].owner != NULL) {
            free_wire(&g->wires[i]);
        }
    }
    free(g);
}
