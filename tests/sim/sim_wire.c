/* The connections of the gateway to the nodes. They are slow, stall in either
 * direction and break. A node may receive their bytes long after the gateway
 * has left them. */
#include "tests/sim/sim_gateway.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    LATENCY_US_MAX = 3000,
    NEAR_US_MAX = 200,
    FAR_US_MIN = 1000,
    RETRY_US = 10 * 1000,
    BURST_US = RETRY_US + LATENCY_US_MAX, /* of unused bandwidth is saved */
    STALL_US_MAX = 4 * 1000 * 1000
};
enum { STALLS_UP = 1, STALLS_DOWN = 2, BREAKS = 4 };

static void carry(void *ctx, uint64_t a, uint64_t b);

static uint64_t now_us(const struct sim_gateway *g)
{
    return g->sim->clock.now_us;
}

static void schedule(struct sim_wire *w, uint64_t delay_us)
{
    bool is_near = w->node == w->owner->near_node;
    uint64_t min_us = w->owner->near_node == 0 || is_near ? 20 : FAR_US_MIN;

    if (!w->is_scheduled) {
        w->is_scheduled = true;
        delay_us += is_near ? 0 : w->owner->far_us;
        sim_clock_after(
            &w->owner->sim->clock,
            delay_us + sim_random_delay(&w->owner->random, min_us,
                                        is_near ? NEAR_US_MAX : LATENCY_US_MAX),
            carry, w, 0, 0);
    }
}

/* The bytes that the bandwidth lets arrive now. The caller consumes them. */
static struct bytes arrivals(const struct sim_gateway *g, struct sim_flow *flow)
{
    struct bytes data = buffer_bytes(&flow->bytes);
    uint64_t span_us = now_us(g) - flow->moved_us;
    uint64_t size_max =
        g->bytes_per_s * (span_us < BURST_US ? span_us : BURST_US) / 1000000;

    if (g->bytes_per_s > 0 && data.size > size_max) {
        data.size = size_max;
    }
    if (data.size > 0) {
        flow->moved_us = now_us(g);
    }
    return data;
}

/* Bytes of a dying process do not leave it. */
static void on_output(void *ctx)
{
    struct sim_wire *w = ctx;
    struct buffer *output = session_output(w->session);

    if (!w->owner->sim->nodes[w->node].dying && !w->is_broken &&
        !session_failed(w->session)) {
        buffer_move(&w->down.bytes, output);
    }
    buffer_clear(output);
    schedule(w, 0);
}

/* Each side may still get a part of what was sent. */
static void break_wire(struct sim_wire *w)
{
    struct buffer *down = &w->down.bytes;

    w->is_broken = true;
    buffer_truncate(down,
                    sim_random_below(&w->owner->random, buffer_size(down) + 1));
    schedule(w, 0);
}

static void close_session(struct sim_wire *w)
{
    if (w->session != NULL) {
        session_close(w->session);
        w->session = NULL;
    }
    buffer_clear(&w->up.bytes);
    buffer_clear(&w->input);
    break_wire(w);
}

static void submit_frames(struct sim_wire *w, struct sim_node *n)
{
    struct bytes data = arrivals(w->owner, &w->up);
    const struct bytes *argv;
    uint32_t argc;
    size_t used;

    buffer_append(&w->input, data.data, data.size);
    buffer_consume(&w->up.bytes, data.size);
    service_hold(n->service);
    while (buffer_size(&w->input) > 0 &&
           resp_parse(&w->parser, buffer_data(&w->input),
                      buffer_size(&w->input), &used, &argc,
                      &argv) == RESP_REQUEST &&
           session_admit(w->session, used, argc, argv)) {
        (void)session_submit(w->session, argc, argv);
        buffer_consume(&w->input, used);
    }
    service_release(n->service);
}

static void carry_up(struct sim_wire *w)
{
    struct sim_node *n = &w->owner->sim->nodes[w->node];

    if (!n->up && !w->is_broken) {
        close_session(w);
    }
    if ((w->is_broken && w->session == NULL) ||
        now_us(w->owner) < w->up.stall_us || !sim_node_takes_input(n) ||
        !sim_node_enter(n)) {
        return;
    }
    if (w->session == NULL) {
        if (session_open(n->service, on_output, w, &w->session) != 0) {
            abort();
        }
        /* Over loopback, CLIENT KILL finds the users by their addresses. */
        session_set_address(w->session, "127.0.0.2:1", "127.0.0.2:6379");
    }
    submit_frames(w, n);
    if ((w->is_left && buffer_size(&w->up.bytes) == 0) || w->is_broken ||
        session_finished(w->session)) {
        close_session(w);
    }
    sim_node_leave(n);
}

/* Returns whether more bytes can arrive at once. */
static bool carry_down(struct sim_wire *w)
{
    struct sim_gateway *g = w->owner;

    if (w->is_left) {
        buffer_clear(&w->down.bytes);
        return false;
    }
    if (now_us(g) < w->down.stall_us || !sim_gateway_is_awake(g)) {
        return false;
    }
    if (buffer_size(&w->down.bytes) > 0) {
        struct bytes data = arrivals(g, &w->down);

        if (g->bytes_per_s == 0 && sim_random_chance(&g->random, 100)) {
            data.size = 1 + sim_random_below(&g->random, data.size);
        }
        gateway_node_input(g->gateway, w->number, data);
        buffer_consume(&w->down.bytes, data.size);
        sim_gateway_flush(g);
    } else if (w->is_broken) {
        gateway_node_failed(g->gateway, w->number, "broken");
        sim_gateway_flush(g);
    }
    return g->bytes_per_s == 0 || buffer_size(&w->down.bytes) == 0;
}

static void free_wire(struct sim_wire *w)
{
    resp_parser_close(&w->parser);
    buffer_close(&w->up.bytes);
    buffer_close(&w->down.bytes);
    buffer_close(&w->input);
    w->owner = NULL;
}

static void carry(void *ctx, uint64_t a, uint64_t b)
{
    struct sim_wire *w = ctx;
    bool is_open = carry_down(w);

    (void)a;
    (void)b;
    carry_up(w);
    w->is_scheduled = false;
    if (w->is_left && w->is_broken && w->session == NULL) {
        free_wire(w);
    } else if (buffer_size(&w->down.bytes) > 0) {
        schedule(w, is_open ? 0 : RETRY_US);
    } else if (w->is_left || w->is_broken ||
               buffer_size(&w->up.bytes) + buffer_size(&w->input) > 0 ||
               (w->session != NULL && session_finished(w->session))) {
        schedule(w, RETRY_US);
    }
}

/* ---- gateway_io ---- */

void sim_wire_connect(void *ctx, unsigned number, const char *address)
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

void sim_wire_disconnect(void *ctx, unsigned number)
{
    struct sim_gateway *g = ctx;

    if (g->by_number[number] != NULL) {
        g->by_number[number]->is_left = true;
        schedule(g->by_number[number], 0);
        g->by_number[number] = NULL;
    }
}

void sim_wire_send(void *ctx, unsigned number)
{
    struct sim_gateway *g = ctx;
    struct sim_wire *w = g->by_number[number];
    struct buffer *output = gateway_node_output(g->gateway, number);

    sim_users_check_sent(g, buffer_bytes(output));
    if (!w->is_broken) {
        buffer_move(&w->up.bytes, output);
        schedule(w, 0);
    }
    buffer_clear(output);
}

/* ---- faults ---- */

void sim_wires_disturb(struct sim_gateway *g, bool may_stall)
{
    uint64_t number =
        g->used_node != 0 && sim_random_chance(&g->random, 700)
            ? g->used_node - 1
            : sim_random_below(&g->random, g->sim->options.n_nodes);
    struct sim_wire *w = g->by_number[number];
    uint64_t until_us =
        now_us(g) + sim_random_delay(&g->random, 10000, STALL_US_MAX);
    uint64_t kind =
        may_stall
            ? sim_random_range(&g->random, 1, STALLS_UP | STALLS_DOWN | BREAKS)
            : BREAKS;

    if (w == NULL) {
        return;
    }
    sim_trace(g->sim, "gateway: fault %" PRIu64 " to n%u", kind, w->node);
    w->up.stall_us = (kind & STALLS_UP) != 0 ? until_us : w->up.stall_us;
    w->down.stall_us = (kind & STALLS_DOWN) != 0 ? until_us : w->down.stall_us;
    if ((kind & BREAKS) != 0) {
        break_wire(w);
    }
}

void sim_wires_silence(struct sim_gateway *g, uint64_t duration_us)
{
    for (unsigned i = 0; i < GATEWAY_NODES_MAX; i++) {
        if (g->by_number[i] != NULL) {
            buffer_clear(&g->by_number[i]->up.bytes);
            g->by_number[i]->up.stall_us = now_us(g) + duration_us;
        }
    }
}

void sim_gateway_node_down(struct sim_node *n)
{
    for (struct sim_gateway *g = n->sim->gateway; g != NULL; g = g->neighbor) {
        sim_cache_close(&g->caches[n->id]);
        for (unsigned i = 0; i < SIM_WIRES_MAX; i++) {
            if (g->wires[i].owner != NULL && g->wires[i].node == n->id) {
                close_session(&g->wires[i]);
            }
        }
    }
}

bool sim_wires_linger(const struct sim_gateway *g)
{
    for (const struct sim_wire *w = g->wires; w < g->wires + SIM_WIRES_MAX;
         w++) {
        if (w->owner != NULL && (w->is_left || now_us(g) < w->up.stall_us ||
                                 now_us(g) < w->down.stall_us)) {
            return true;
        }
    }
    return false;
}

void sim_wires_close(struct sim_gateway *g)
{
    for (unsigned i = 0; i < SIM_WIRES_MAX; i++) {
        if (g->wires[i].owner != NULL) {
            free_wire(&g->wires[i]);
        }
    }
}
