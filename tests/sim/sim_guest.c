/* Clients without a history; see sim_guest.h. */
#include "tests/sim/sim_guest.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/net/conn.h"
#include "tests/sim/sim_gateway.h"

enum { ARGS_MAX = 12, LINGER_US = 100 * 1000 };

static struct sim_gateway *gateway_of(const struct sim_guest *g)
{
    return g->sim->gateway->neighbor;
}

/* False: the server cannot run now. */
static bool enter(struct sim_guest *g)
{
    struct sim_node *n = &g->sim->nodes[g->node];

    return g->node == 0 ? !g->sim->failed
                        : sim_node_takes_input(n) && sim_node_enter(n);
}

static void leave(struct sim_guest *g)
{
    if (g->node == 0) {
        sim_gateway_flush(gateway_of(g));
    } else {
        sim_node_leave(&g->sim->nodes[g->node]);
    }
}

static bool is_connected(const struct sim_guest *g)
{
    return g->session != NULL || g->caller != NULL;
}

static void disconnect(struct sim_guest *g)
{
    if (g->session != NULL) {
        session_close(g->session);
    }
    if (g->caller != NULL) {
        caller_close(g->caller);
    }
    if (g->n_pending > 0) {
        (void)snprintf(g->error, sizeof g->error, "the connection is lost");
    }
    g->session = NULL;
    g->caller = NULL;
    g->n_pending = 0;
}

struct sim_guest *sim_guest_new(struct sim *sim, unsigned node)
{
    struct sim_guest *g = calloc(1, sizeof *g);

    assert(g != NULL);
    g->sim = sim;
    g->node = node;
    list_append(&sim->guests, &g->link);
    return g;
}

static void free_guest(struct sim_guest *g)
{
    list_remove(&g->sim->guests, &g->link);
    free(g);
}

/* ---- requests and replies ---- */

static void ignore_output(void *ctx)
{
    (void)ctx;
}

static void send_request(struct sim_guest *g, char *line)
{
    struct bytes argv[ARGS_MAX];
    struct buffer request = {0};
    uint32_t argc = 0;

    while (line != NULL) {
        assert(argc < ARGS_MAX);
        argv[argc++] = bytes_of(strsep(&line, " "));
    }
    g->n_pending++;
    g->active_us = g->sim->clock.now_us;
    if (g->session != NULL) {
        (void)session_submit(g->session, argc, argv);
        return;
    }
    resp_array(&request, argc);
    for (uint32_t i = 0; i < argc; i++) {
        resp_bulk(&request, argv[i].data, argv[i].size);
    }
    caller_input(g->caller, buffer_bytes(&request));
    buffer_close(&request);
}

bool sim_guest_send(struct sim_guest *g, const char *pipeline)
{
    struct service *service = g->sim->nodes[g->node].service;
    char *text, *rest;

    assert(g->n_pending == 0);
    if (!enter(g)) {
        return false;
    }
    if (g->node == 0 && g->caller == NULL) {
        g->caller =
            caller_open(gateway_of(g)->gateway, "127.0.0.4:1", "", NULL);
    } else if (g->node != 0 && g->session == NULL) {
        (void)session_open(service, ignore_output, g, &g->session);
    }
    assert(is_connected(g));
    g->error[0] = '\0';
    text = rest = strdup(pipeline);
    assert(text != NULL);
    if (g->node != 0 && g->sends_at_once) {
        service_hold(service);
    }
    while (rest != NULL) {
        send_request(g, strsep(&rest, ";"));
    }
    if (g->node != 0 && g->sends_at_once) {
        service_release(service);
    }
    free(text);
    leave(g);
    return true;
}

static struct buffer *output_of(const struct sim_guest *g)
{
    return g->session != NULL ? session_output(g->session)
                              : caller_output(g->caller);
}

static bool is_finished(const struct sim_guest *g)
{
    return g->session != NULL
               ? session_finished(g->session) || session_failed(g->session)
               : caller_is_finished(g->caller) || caller_is_evicted(g->caller);
}

static void take_replies(struct sim_guest *g)
{
    struct buffer *output = output_of(g);

    while (buffer_size(output) > 0) {
        size_t size = resp_skip(buffer_bytes(output), 1);

        if (buffer_data(output)[0] == '>') { /* an invalidation */
            buffer_consume(output, size);
            continue;
        }
        assert(g->n_pending > 0 && size > 2);
        if (buffer_data(output)[0] == '-') {
            err_escape(g->error, sizeof g->error, buffer_data(output),
                       size - 2);
        }
        buffer_consume(output, size);
        g->n_pending--;
        g->active_us = g->sim->clock.now_us;
    }
    if (g->caller != NULL) {
        caller_consumed(g->caller);
    }
}

bool sim_guest_poll(struct sim_guest *g)
{
    if (is_connected(g) && (buffer_size(output_of(g)) > 0 || is_finished(g)) &&
        enter(g)) {
        take_replies(g);
        if (is_finished(g)) {
            disconnect(g);
        }
        leave(g);
    }
    return g->n_pending == 0;
}

/* ---- leaving ---- */

/* As node/net/conn_read.c does. */
static void end_input(struct sim_guest *g)
{
    if (!session_is_idle(g->session) &&
        g->sim->clock.now_us - g->active_us >= CONN_PATIENCE_MS * 1000) {
        session_give_up(g->session);
    }
    session_end(g->session);
}

static void linger(void *ctx, uint64_t resets, uint64_t unused)
{
    struct sim_guest *g = ctx;

    if (is_connected(g) && !g->has_left && enter(g)) {
        g->has_left = true;
        /* A node takes a reset for an end of input while writes are open. */
        if (resets && (g->session == NULL || !session_has_writes(g->session))) {
            disconnect(g);
        } else if (g->session != NULL) {
            end_input(g);
        } else {
            caller_end_input(g->caller);
        }
        leave(g);
    }
    (void)sim_guest_poll(g);
    if (is_connected(g)) {
        sim_clock_after(&g->sim->clock, LINGER_US, linger, g, resets, unused);
    } else {
        free_guest(g);
    }
}

void sim_guest_leave(struct sim_guest *g, bool resets)
{
    linger(g, resets, 0);
}

void sim_guests_node_down(struct sim_node *n)
{
    LIST_FOR_EACH (struct sim_guest, g, &n->sim->guests, link) {
        if (g->node == n->id) {
            disconnect(g);
        }
    }
}

void sim_guests_close(struct sim *sim)
{
    struct list_link *link;

    while ((link = list_pop(&sim->guests)) != NULL) {
        struct sim_guest *g = LIST_ITEM(link, struct sim_guest, link);

        disconnect(g);
        free(g);
    }
}
