/* The process of the gateway, its faults, and the phases of its run. */
#include "tests/sim/sim_gateway.h"

#include <inttypes.h>
#include <stdlib.h>

#include "node/command/stamp.h"
#include "tests/lib/defaults.h"

enum {
    POLL_US = 10 * 1000,
    FAULT_GAP_US_MAX = 1500 * 1000,
    FREEZE_US_MAX = 3500 * 1000,
    RESTART_US_MAX = 500 * 1000,
    /* A node ends the link of a silent gateway within the first time. The
     * kernel closes it after the second. */
    SILENCE_US_MAX = 3 * 1000 * 1000,
    KEEPALIVE_US = 4 * 1000 * 1000,
    SLOW_BYTES_PER_S = 100 * 1024,
    LONE_WAIT_MS = 1000,
    LONE_FAULTS = 3,
    LONE_GAP_US_MAX = 600 * 1000,
    FINISH_US_MAX = 60 * 1000 * 1000,
    OVERLOAD_CHECK_FLUSHES = 32,
    REPLIES_MIN = 20
};

static uint64_t now_us(const struct sim_gateway *g)
{
    return g->sim->clock.now_us;
}

/* ---- the process ---- */

static uint64_t io_now_ms(void *ctx)
{
    return now_us(ctx) / 1000;
}

static uint64_t io_now_us(void *ctx)
{
    return now_us(ctx);
}

static uint64_t io_random(void *ctx)
{
    return sim_random_next(&((struct sim_gateway *)ctx)->random);
}

static void io_event(void *ctx, enum event_level level, const char *line)
{
    struct sim_gateway *g = ctx;

    (void)level;
    g->n_sessions_lost +=
        bytes_starts(bytes_of(line), bytes_of("session_ended"));
    if (bytes_starts(bytes_of(line), bytes_of("node_chosen"))) {
        bool is_nearer = strstr(line, "reason=distance") != NULL;

        g->n_escapes += g->used_node != 0 && !is_nearer;
        g->used_node = (unsigned)strtoul(strstr(line, "=n") + 2, NULL, 10);
        sim_cover_counts[SIM_COVER_gateway_moved_nearer] +=
            is_nearer && g->used_node == g->near_node;
        sim_cover_counts[SIM_COVER_gateway_left_lagging] +=
            strstr(line, "reason=lag") != NULL;
    }
    sim_trace(g->sim, "%s: %s", g == g->sim->gateway ? "gateway" : "neighbor",
              line);
}

static void io_serve(void *user)
{
    if (user != NULL) { /* a cache polls its output */
        sim_user_serve(user);
    }
}

static void start(struct sim_gateway *g)
{
    const struct gateway_io io = {.base = {.ctx = g,
                                           .now_ms = io_now_ms,
                                           .now_us = io_now_us,
                                           .random = io_random,
                                           .event = io_event,
                                           .event_level_max = EVENT_INFO},
                                  .connect = sim_wire_connect,
                                  .disconnect = sim_wire_disconnect,
                                  .send = sim_wire_send,
                                  .serve = io_serve};
    const struct gateway_options options = {.wait_ms = g->wait_ms,
                                            .memory_max = UINT32_MAX,
                                            .uses_nearest = g->near_node != 0};

    sim_trace(g->sim,
              "gateway: starts wait_ms=%" PRIu64 " bytes_per_s=%" PRIu64
              " lone_fault=%d",
              g->wait_ms, g->bytes_per_s, (int)g->lone_fault);
    g->gateway = gateway_new(&options, &io);
    g->lifetime++;
    g->n_escapes = g->used_node = 0;
    for (unsigned id = 1; id <= g->sim->options.n_nodes; id++) {
        char address[16];

        (void)snprintf(address, sizeof address, "n%u:1", id);
        (void)gateway_add_endpoint(g->gateway, address);
    }
    if (g == g->sim->gateway) {
        sim_users_open(g);
    }
    sim_gateway_flush(g);
}

static void end_process(struct sim_gateway *g)
{
    struct gateway_stats stats = gateway_get_stats(g->gateway);

    sim_trace(g->sim, "gateway: exits lost=%" PRIu64 " returning=%" PRIu64,
              stats.n_elements_lost, stats.n_returning);
    sim_cover_counts[SIM_COVER_gateway_failover] += stats.n_failovers;
    sim_cover_counts[SIM_COVER_gateway_repeated] += stats.n_repeated;
    sim_cover_counts[SIM_COVER_gateway_recovered] += stats.n_recovered;
    sim_cover_counts[SIM_COVER_gateway_unknown] += stats.n_unknown;
    sim_cover_counts[SIM_COVER_gateway_batch] += stats.n_batches;
    sim_cover_counts[SIM_COVER_gateway_folded] += stats.n_folded;
    sim_cover_counts[SIM_COVER_gateway_returned] += stats.n_elements_returned;
    if (stats.n_elements_lost > 0 && !g->may_lose_session &&
        (g->lone_fault != SIM_LONE_NONE || g->sim->faults.n_refusing == 0)) {
        sim_fail(g->sim, "gateway: pops count as lost without a cause");
    }
    g->users.n_lost_pops += stats.n_elements_lost;
    sim_users_close(g);
    sim_cache_close(&g->caches[0]);
    gateway_free(g->gateway);
    g->gateway = NULL;
    g->is_stopping = false;
    g->timer_ms = 0;
}

bool sim_gateway_is_awake(const struct sim_gateway *g)
{
    return g->gateway != NULL && now_us(g) >= g->thaw_us;
}

static void tick(void *ctx, uint64_t due_ms, uint64_t unused)
{
    struct sim_gateway *g = ctx;

    (void)unused;
    if (due_ms != g->timer_ms || g->gateway == NULL) {
        return;
    }
    if (!sim_gateway_is_awake(g)) {
        /* After a freeze, the timer or any input may come first. */
        sim_clock_after(&g->sim->clock,
                        g->thaw_us - now_us(g) +
                            sim_random_delay(&g->random, 0, POLL_US),
                        tick, g, due_ms, 0);
    } else if (gateway_has_stopped(g->gateway)) {
        if (gateway_get_stats(g->gateway).memory != 0) {
            sim_fail(g->sim, "gateway: memory is counted without a client");
        }
        end_process(g);
    } else {
        g->timer_ms = 0;
        gateway_timer(g->gateway);
        sim_gateway_flush(g);
    }
}

void sim_gateway_flush(struct sim_gateway *g)
{
    uint64_t due_ms;

    /* The check visits all clients, and an overload has thousands. */
    if (g != g->sim->gateway && g->sim->long_write_us > 0 &&
        ++g->n_flushes % OVERLOAD_CHECK_FLUSHES != 0) {
        gateway_flush(g->gateway);
    } else {
        gateway_check_flush(g->gateway);
    }
    due_ms = gateway_deadline_ms(g->gateway);
    if (due_ms != g->timer_ms) {
        g->timer_ms = due_ms;
        sim_clock_after(&g->sim->clock,
                        due_ms * 1000 > now_us(g) ? due_ms * 1000 - now_us(g)
                                                  : 0,
                        tick, g, due_ms, 0);
    }
}

/* ---- faults ---- */

static void stop(struct sim_gateway *g)
{
    sim_trace(g->sim, "gateway: stops");
    g->is_stopping = true;
    gateway_stop(g->gateway);
    sim_gateway_flush(g);
}

static void die(struct sim_gateway *g)
{
    COVER(gateway_died);
    sim_trace(g->sim, "gateway: dies");
    g->users.n_lost_pops +=
        sim_users_count_pops(g) + gateway_get_stats(g->gateway).n_returning;
    if (sim_random_chance(&g->random, 500)) {
        sim_wires_silence(g, KEEPALIVE_US);
    }
    end_process(g);
}

static void freeze(struct sim_gateway *g, uint64_t duration_us)
{
    COVER(gateway_frozen);
    sim_trace(g->sim, "gateway: freezes for %" PRIu64 " us", duration_us);
    g->thaw_us = now_us(g) + duration_us;
    g->frozen_us += duration_us;
    g->n_freezes++;
}

/* Step all wall clocks past the expiry of the session. */
static void end_session(struct sim_gateway *g)
{
    sim_trace(g->sim, "gateway: its session expires");
    g->may_lose_session = true;
    for (unsigned id = 1; id <= g->sim->options.n_nodes; id++) {
        sim_node_set_wall(&g->sim->nodes[id], 2 * STAMP_KEEP_MS);
    }
}

void sim_gateway_note_lag(struct sim *sim, int64_t lag_ms)
{
    if (sim->gateway != NULL && lag_ms > STAMP_KEEP_MS / 2) {
        sim->gateway->may_lose_session = true;
    }
}

/* The step of the clocks also expires the tokens of ONCE, and the neighbor's
 * session. If commits take seconds, no session would last for one write. */
static bool may_end_session(const struct sim *sim)
{
    return !sim->options.tokens && sim->net.options.delay_us == 0 &&
           sim->nodes[1].disk.durable_us == 0;
}

static void inject_fault(struct sim_gateway *g)
{
    uint64_t percent = sim_random_below(&g->random, 100);

    if (percent < 3) {
        die(g);
    } else if (percent < 8) {
        COVER(gateway_stopped);
        sim_wires_disturb(g, true);
        stop(g);
    } else if (percent < 16) {
        freeze(g, sim_random_delay(&g->random, POLL_US, FREEZE_US_MAX));
    } else if (percent < 24 && may_end_session(g->sim)) {
        end_session(g);
    } else {
        sim_wires_disturb(g, true);
    }
}

static void disturb(void *ctx, uint64_t a, uint64_t b)
{
    struct sim_gateway *g = ctx;

    (void)a;
    (void)b;
    if (g->is_ending || g->lone_fault != SIM_LONE_NONE) {
        return;
    }
    if (g->gateway == NULL) {
        start(g);
    } else if (sim_gateway_is_awake(g)) {
        inject_fault(g);
    }
    sim_clock_after(
        &g->sim->clock,
        sim_random_below(&g->random, g->gateway == NULL || g->is_stopping
                                         ? RESTART_US_MAX
                                         : FAULT_GAP_US_MAX),
        disturb, g, 0, 0);
}

/* ---- the run ---- */

static void open_neighbor(struct sim_gateway *g, unsigned near_node)
{
    struct sim_gateway *n = g->neighbor = calloc(1, sizeof *n);

    n->sim = g->sim;
    n->wait_ms = UINT32_MAX;
    n->near_node = near_node;
    sim_random_fork(&g->random, "neighbor", 0, &n->random);
    start(n);
}

static struct sim_gateway *add_gateway(struct sim *sim)
{
    struct sim_gateway *g = sim->gateway = calloc(1, sizeof *g);

    g->sim = sim;
    sim_random_fork(&sim->random, "gateway", 0, &g->random);
    return g;
}

void sim_gateway_open_for_guests(struct sim *sim, unsigned near_node)
{
    open_neighbor(add_gateway(sim), near_node);
}

void sim_gateway_open(struct sim *sim)
{
    struct sim_gateway *g = sim->options.gateway ? add_gateway(sim) : NULL;

    if (g == NULL) {
        return;
    }
    /* The clock of a node is up to 0.1% fast, and counts milliseconds. */
    g->timeout_us = UINT64_C(999) * (sim->options.request_timeout_ms - 1);
    g->may_fail = sim_random_chance(&g->random, 250);
    g->wait_ms =
        g->may_fail ? sim_random_range(&g->random, 100, 2000) : UINT32_MAX;
    g->has_large_values = sim_random_chance(&g->random, 250);
    if (g->has_large_values && sim_random_chance(&g->random, 700)) {
        g->bytes_per_s = SLOW_BYTES_PER_S * sim_random_range(&g->random, 1, 30);
    }
    if (sim_random_chance(&g->random, 500)) {
        g->near_node =
            (unsigned)sim_random_range(&g->random, 1, sim->options.n_nodes);
        open_neighbor(g, g->near_node % sim->options.n_nodes + 1);
        sim_clock_after(&sim->clock, 0, sim_cache_act, g->neighbor, 0, 0);
    } else {
        open_neighbor(g, 0);
    }
    sim_refusals_observe(g);
    disturb(g, 0, 0);
    if (sim_random_chance(&g->random, 500)) {
        for (unsigned i = 0; i <= sim->options.n_nodes; i++) {
            sim_clock_after(&sim->clock, 0, sim_cache_act, g, i, 0);
        }
    }
}

static const char *work_missing(struct sim_gateway *g)
{
    g->is_ending = g->users.n_replies >= REPLIES_MIN;
    if (g->gateway == NULL) {
        start(g);
    }
    if (!g->is_ending) {
        return "too few replies";
    }
    if (g->is_stopping || !sim_gateway_is_awake(g)) {
        return "a stop or a freeze continues";
    }
    return gateway_get_stats(g->gateway).n_returning > 0
               ? "a pop is not returned"
               : sim_users_missing(g);
}

static const char *exit_missing(struct sim_gateway *g)
{
    return g->gateway != NULL ? "the process does not stop" : NULL;
}

static const char *health_missing(struct sim_gateway *g)
{
    struct sim *sim = g->sim;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        struct sim_node *n = &sim->nodes[id];

        if ((!n->up && !sim_node_start(n)) ||
            n->drained_lifetime == n->lifetime) {
            return "a node does not run";
        }
    }
    for (unsigned i = 0; i < sim->n_clients; i++) {
        if (sim->clients[i].n_pending > 0) {
            return "a client of a node waits";
        }
    }
    return sim_check_converged(sim) && sim_takes_writes(sim) &&
                   !sim_wires_linger(g)
               ? NULL
               : "the cluster is not idle";
}

/* Run until `missing` returns NULL. False: the run has failed. */
static bool await(struct sim_gateway *g,
                  const char *(*missing)(struct sim_gateway *g))
{
    uint64_t limit_us = now_us(g) + FINISH_US_MAX;
    const char *text;

    while (!g->sim->failed && (text = missing(g)) != NULL) {
        if (now_us(g) >= limit_us) {
            sim_fail(g->sim, "gateway: %s at the end", text);
        }
        sim_advance(g->sim, POLL_US);
    }
    return !g->sim->failed;
}

static void inject_lone_fault(struct sim_gateway *g, bool is_first)
{
    if (g->lone_fault == SIM_LONE_SESSION_END) {
        end_session(g);
    } else if (g->lone_fault == SIM_LONE_BROKEN_LINK) {
        sim_wires_disturb(g, false);
    } else if (g->lone_fault == SIM_LONE_FREEZE && is_first) {
        freeze(g, sim_random_range(&g->random, LONE_WAIT_MS * 1000,
                                   FREEZE_US_MAX));
        sim_advance(g->sim, g->thaw_us - now_us(g));
    } else if (g->lone_fault == SIM_LONE_SILENT_DEATH && is_first &&
               await(g, work_missing)) {
        /* The consumers are blocked, and no job exists until the next start. */
        sim_wires_silence(g, KEEPALIVE_US);
        end_process(g);
        sim_advance(g->sim, SILENCE_US_MAX);
        g->is_ending = false;
        start(g);
    }
}

/* How often nodes had a reason to end their links: after an election, and after
 * a snapshot from the leader, which skips published messages. */
static uint64_t count_link_ends(const struct sim *sim)
{
    uint64_t n = sim->check.n_elections;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        n += sim->nodes[id].n_installed;
    }
    return n;
}

/* Run another gateway on the healthy cluster, with one kind of fault. */
static void run_lone_fault(struct sim_gateway *g)
{
    enum { CLOCKS_SETTLE_US = 1000000 };
    uint64_t n_link_ends;
    bool keeps_link;

    /* The cluster follows a step of its clocks with a delay. That step must not
     * end the session of this gateway. */
    if (g->may_lose_session) {
        sim_advance(g->sim, CLOCKS_SETTLE_US);
    }
    /* A node ends a link when a request times out. Slow applying must not cause
     * that, so the timeout is not one of the short ones. */
    sim_set_request_timeout(g->sim, defaults_service().request_timeout_ms);
    n_link_ends = count_link_ends(g->sim);
    g->lone_fault = (enum sim_lone_fault)sim_random_range(
        &g->random, SIM_LONE_SLOW_LINK, SIM_LONE_SILENT_DEATH);
    keeps_link = g->lone_fault <= SIM_LONE_SESSION_END;
    g->has_large_values = keeps_link;
    g->bytes_per_s = g->lone_fault == SIM_LONE_SLOW_LINK ? SLOW_BYTES_PER_S : 0;
    g->wait_ms = LONE_WAIT_MS;
    /* With the end of a session, users build backlogs. Slow applying can make
     * those last longer than the wait. */
    g->may_fail = g->lone_fault == SIM_LONE_SESSION_END &&
                  g->sim->options.snapshot_work_us != 0;
    g->may_lose_session = g->is_ending = false;
    sim_users_write_off_jobs(g);
    start(g);
    for (unsigned i = 0; i <= LONE_FAULTS && !g->sim->failed; i++) {
        sim_advance(g->sim, sim_random_below(&g->random, LONE_GAP_US_MAX));
        if (i < LONE_FAULTS) {
            inject_lone_fault(g, i == 0);
        }
    }
    if (await(g, work_missing) && keeps_link &&
        n_link_ends == count_link_ends(g->sim) && g->n_escapes > 0) {
        sim_fail(g->sim, "gateway: a working link was left");
    }
}

/* False: the run has failed. */
static bool finish_work(struct sim_gateway *g)
{
    if (await(g, work_missing)) {
        stop(g);
    }
    return await(g, exit_missing);
}

void sim_gateway_finish(struct sim *sim)
{
    struct sim_gateway *g = sim->gateway;

    if (g != NULL) {
        g->neighbor->is_ending = true;
    }
    if (g != NULL && finish_work(g) && sim_random_chance(&g->random, 500) &&
        await(g, health_missing)) {
        COVER(gateway_lone_fault);
        run_lone_fault(g);
        (void)finish_work(g);
    }
}

void sim_gateway_close(struct sim *sim)
{
    struct sim_gateway *g = sim->gateway;

    if (g == NULL) {
        return;
    }
    sim_refusals_observe(NULL);
    sim_cache_close(&g->neighbor->caches[0]);
    gateway_free(g->neighbor->gateway);
    sim_wires_close(g->neighbor);
    free(g->neighbor);
    if (g->gateway != NULL) {
        end_process(g);
    }
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        sim_cache_close(&g->caches[id]);
    }
    sim_wires_close(g);
    free(g);
}
