/* Checks who leads among priorities, full disks, slow processors and cut links.
 * The verdict rests on the injected faults, not on what the nodes report.
 *
 * A node is "able" if it is neither full nor slow, and reaches a majority that
 * has space. A run draws faults that leave such a node, and then one event. */
#include "tests/sim/sim.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    STEP_US = 5000,
    BURST_US = 100 * 1000,       /* each client fills its pipeline this often */
    ENTRY_US = 20 * 1000,        /* on a slow node; far too slow for the load */
    PHASE_US = 18 * 1000 * 1000, /* longer than a priority takes to count */
    DOWN_US = 1500 * 1000,
    RETURN_US = 2000 * 1000, /* until the links of a restarted node count */
    NOTICE_US = 1500 * 1000, /* until the nodes know of a full disk */
    N_CLIENTS = 12,
    REST_US = 8 * 1000 * 1000,
    WRITES_MIN = 100, /* through each node that is served, at rest */
    DRAWS_MAX = 100
};

enum event { EVENT_NOTHING, EVENT_SHUTDOWN, EVENT_REQUEST, EVENT_CRASH };

struct run {
    struct sim *sim;
    unsigned n_nodes;
    bool is_full[SIM_NODES_MAX + 1], is_slow[SIM_NODES_MAX + 1];
    unsigned cut[2]; /* 0: no link is cut */
    unsigned leader;
    uint64_t term;
    enum event event; /* a handover that was asked for, and is not done */
    uint64_t unsettled_until_us; /* a node is down, or has just returned */
    bool is_placed;
    bool is_idle;                       /* the clients send nothing */
    bool has_failed[SIM_NODES_MAX + 1]; /* it has led, but was not able */
    uint64_t n_written[SIM_NODES_MAX + 1];
};

/* ---- what the faults allow ---- */

static bool reaches(const struct run *r, unsigned a, unsigned b)
{
    return r->sim->nodes[b].up && !(a == r->cut[0] && b == r->cut[1]) &&
           !(a == r->cut[1] && b == r->cut[0]);
}

static unsigned n_reached(const struct run *r, unsigned id, bool with_space)
{
    unsigned n = 0;

    for (unsigned to = 1; to <= r->n_nodes; to++) {
        n += reaches(r, id, to) && !(with_space && r->is_full[to]);
    }
    return n;
}

static bool is_able(const struct run *r, unsigned id)
{
    return r->sim->nodes[id].up && !r->is_full[id] && !r->is_slow[id] &&
           n_reached(r, id, true) > r->n_nodes / 2;
}

/* Whether a majority hears a leader in time. A slow node receives its
 * heartbeats late, and may take it for silent. */
static bool is_heard(const struct run *r, unsigned id)
{
    unsigned n = 0;

    for (unsigned to = 1; to <= r->n_nodes; to++) {
        n += reaches(r, id, to) && !r->is_slow[to];
    }
    return n > r->n_nodes / 2;
}

/* An able node of the highest priority that no cut affects; 0: none. */
static unsigned find_ideal(const struct run *r, unsigned except)
{
    const struct sim_node *nodes = r->sim->nodes;
    unsigned ideal = 0;

    for (unsigned id = 1; id <= r->n_nodes; id++) {
        if (id != except && is_able(r, id) && id != r->cut[0] &&
            id != r->cut[1] &&
            (ideal == 0 || nodes[id].priority > nodes[ideal].priority)) {
            ideal = id;
        }
    }
    return ideal;
}

/* ---- verdicts ---- */

/* Returns what is wrong with a change of the leader, or NULL. */
static const char *judge_change(const struct run *r, unsigned from, unsigned to)
{
    const struct sim_node *nodes = r->sim->nodes;
    unsigned ideal = find_ideal(r, from);

    if (r->event == EVENT_NOTHING &&
        r->sim->clock.now_us < r->unsettled_until_us) {
        return NULL;
    }
    if (r->event != EVENT_NOTHING && ideal != 0) {
        COVER(leaders_successor_checked);
        return !is_able(r, to) ? "it cannot serve, but another node can"
               : nodes[to].priority < nodes[ideal].priority
                   ? "another node has a higher priority"
                   : NULL;
    }
    if (r->event != EVENT_NOTHING || !is_able(r, from)) {
        return r->event == EVENT_NOTHING && r->has_failed[to] && ideal != 0
                   ? "it has had to give up before"
                   : NULL;
    }
    if (!is_heard(r, from)) {
        return NULL;
    }
    COVER(leaders_priority_moved);
    if (!is_able(r, to)) {
        return "it cannot serve, but the old leader could";
    }
    if (n_reached(r, to, false) < n_reached(r, from, false)) {
        return "it serves fewer nodes";
    }
    return r->is_placed || nodes[to].priority <= nodes[from].priority
               ? "the old leader had no reason to give up"
               : NULL;
}

static void watch_leader(struct run *r)
{
    const struct sim_node *leader = sim_leader(r->sim);
    const char *fault;

    if (leader == NULL || replica_term(leader->replica) <= r->term) {
        return;
    }
    fault = judge_change(r, r->leader, leader->id);
    if (fault != NULL) {
        sim_fail(r->sim, "node %u has taken over from node %u: %s", leader->id,
                 r->leader, fault);
    }
    if (r->is_full[r->leader]) {
        COVER(leaders_full_replaced);
    } else if (r->is_slow[r->leader]) {
        COVER(leaders_slow_replaced);
    }
    r->has_failed[r->leader] |= r->is_full[r->leader] || r->is_slow[r->leader];
    r->is_placed = r->event == EVENT_REQUEST;
    r->event = EVENT_NOTHING;
    r->leader = leader->id;
    r->term = replica_term(leader->replica);
}

static void check_rest(struct run *r, uint64_t term)
{
    const struct sim_node *nodes = r->sim->nodes;
    unsigned ideal = find_ideal(r, 0);

    if (r->term != term || !is_able(r, r->leader)) {
        sim_fail(r->sim, "the leadership %s node %u",
                 r->term != term ? "has not come to rest, and is now at"
                                 : "rests although it cannot be used, at",
                 r->leader);
    }
    if (!r->is_placed && ideal != 0 &&
        nodes[ideal].priority > nodes[r->leader].priority) {
        sim_fail(r->sim, "node %u leads, but node %u has a higher priority",
                 r->leader, ideal);
    }
    for (unsigned id = 1; id <= r->n_nodes; id++) {
        if (!r->is_full[id] && !r->is_slow[id] && reaches(r, r->leader, id) &&
            r->n_written[id] < WRITES_MIN) {
            sim_fail(r->sim, "only %" PRIu64 " writes succeed through node %u",
                     r->n_written[id], id);
        }
    }
}

/* ---- the load ---- */

/* The clients of the other nodes do not wait for a slow leader to apply. */
static void write_burst(struct run *r, struct sim_client *c)
{
    struct sim *sim = r->sim;
    char key[16];

    if (r->is_idle || c->n_pending > 0 || sim->nodes[c->wanted_node].busy) {
        return;
    }
    r->n_written[c->wanted_node] += c->last_ok ? SIM_PIPELINE_MAX : 0;
    snprintf(key, sizeof key, "load%u", c->id);
    for (unsigned i = 0; i < SIM_PIPELINE_MAX; i++) {
        struct sim_op op = {.kind = SIM_OP_SET,
                            .n_keys = 1,
                            .key = {sim_key_find(sim, key)},
                            .argument = 1000000 + ++sim->n_values};

        (void)sim_client_submit(c, op);
    }
}

static void advance(struct run *r, uint64_t duration_us)
{
    for (uint64_t us = 0; us < duration_us && !r->sim->failed; us += STEP_US) {
        sim_advance(r->sim, STEP_US);
        watch_leader(r);
        for (unsigned id = 1; id <= r->n_nodes; id++) {
            struct sim_disk *disk = &r->sim->nodes[id].disk;

            if (r->is_full[id]) { /* another program takes all free space */
                disk->capacity_bytes = disk->used_bytes;
            }
        }
        for (unsigned i = 0; i < N_CLIENTS && us % BURST_US == 0; i++) {
            write_burst(r, &r->sim->clients[i]);
        }
    }
}

/* ---- faults ---- */

/* The leader is drawn more often than another node. */
static unsigned draw_node(struct run *r)
{
    struct sim_random *random = &r->sim->faults.random;

    return sim_random_chance(random, 250)
               ? r->leader
               : (unsigned)sim_random_range(random, 1, r->n_nodes);
}

/* Returns whether a node is able. */
static bool draw_faults(struct run *r)
{
    struct sim_random *random = &r->sim->faults.random;
    bool has_able = false;

    *r = (struct run){.sim = r->sim,
                      .n_nodes = r->n_nodes,
                      .leader = r->leader,
                      .term = r->term};
    for (unsigned i = 0; i < r->n_nodes / 2; i++) {
        r->is_full[draw_node(r)] |= sim_random_chance(random, 600);
    }
    r->is_slow[draw_node(r)] = sim_random_chance(random, 500);
    if (sim_random_chance(random, 500)) {
        r->cut[0] = draw_node(r);
        r->cut[1] = 1 + (r->cut[0] +
                         (unsigned)sim_random_below(random, r->n_nodes - 1)) %
                            r->n_nodes;
    }
    for (unsigned id = 1; id <= r->n_nodes; id++) {
        has_able |= is_able(r, id);
    }
    return has_able;
}

static void inject(struct run *r)
{
    static const unsigned priorities[] = {0, 100, 100, 200, 300};
    struct sim *sim = r->sim;

    for (unsigned i = 0; i < DRAWS_MAX && !draw_faults(r); i++) {
    }
    for (unsigned id = 1; id <= r->n_nodes; id++) {
        struct sim_node *n = &sim->nodes[id];

        sim_node_set_priority(
            n, priorities[sim_random_below(&sim->faults.random, 5)]);
        n->was_full = r->is_full[id];
        sim->net.is_starved[id] = r->is_slow[id];
        n->entry_us = r->is_slow[id] ? ENTRY_US : 0;
        sim_trace(sim, "n%u full=%d slow=%d cut=%d", id, r->is_full[id],
                  r->is_slow[id], id == r->cut[0] || id == r->cut[1]);
    }
    if (r->cut[0] != 0) {
        sim_net_cut(&sim->net, r->cut[0], r->cut[1], true);
        sim_net_cut(&sim->net, r->cut[1], r->cut[0], true);
    }
    sim->faults.n_faults++;
    sim->faults.n_refusing++;
}

/* A disk that has just filled up still holds the end of the log, so only the
 * report of its node shows the fault. */
static void fill_best_successor(struct run *r)
{
    unsigned id = find_ideal(r, r->leader);

    if (id == 0) {
        return;
    }
    r->is_full[id] = true;
    r->is_full[id] = is_able(r, r->leader) && find_ideal(r, r->leader) != 0;
    r->sim->nodes[id].was_full = r->is_full[id];
    sim_trace(r->sim, "n%u full=%d", id, r->is_full[id]);
    r->is_idle = true;
    advance(r, NOTICE_US);
}

static void cause_event(struct run *r)
{
    struct sim *sim = r->sim;
    struct sim_node *n = &sim->nodes[r->leader];
    enum event event = (enum event)sim_random_range(
        &sim->faults.random, EVENT_SHUTDOWN, EVENT_CRASH);

    if (sim_random_chance(&sim->faults.random, 750)) {
        fill_best_successor(r);
    }
    if (event != EVENT_REQUEST) {
        r->unsettled_until_us = sim->clock.now_us + DOWN_US + RETURN_US;
    }
    if (event == EVENT_CRASH) {
        sim_node_crash(n, false, "leader");
    } else if (sim_node_enter(n)) {
        if (event == EVENT_SHUTDOWN) {
            replica_drain(n->replica, 0); /* then it restarts */
            r->event = event;
        } else if (replica_transfer(n->replica, 0, NULL) == 0) {
            r->event = event;
        }
        sim_node_leave(n);
    }
    advance(r, DOWN_US);
    r->event = EVENT_NOTHING;
    r->is_idle = false;
    if (!n->up) {
        (void)sim_node_start(n);
    }
}

static void await_rest(struct run *r)
{
    uint64_t term;

    advance(r, PHASE_US);
    term = r->term;
    for (unsigned id = 1; id <= r->n_nodes; id++) {
        r->n_written[id] = 0;
    }
    advance(r, REST_US);
    check_rest(r, term);
}

void sim_leadership_run(struct sim *sim)
{
    struct run r = {.sim = sim, .n_nodes = sim->options.n_nodes};

    for (unsigned id = 1; id <= r.n_nodes; id++) {
        (void)sim_node_start(&sim->nodes[id]);
    }
    for (unsigned i = 0; i < N_CLIENTS; i++) {
        (void)sim_witness_add_client(sim, 1 + i % r.n_nodes);
    }
    sim_advance(sim, 3 * 1000 * 1000);
    if (sim_leader(sim) == NULL) {
        sim_fail(sim, "no node leads at the start");
        return;
    }
    r.leader = sim_leader(sim)->id;
    r.term = replica_term(sim_leader(sim)->replica);
    inject(&r);
    await_rest(&r);
    if (!sim->failed) {
        cause_event(&r);
        await_rest(&r);
    }
    for (unsigned id = 1; id <= r.n_nodes; id++) {
        sim->nodes[id].entry_us = 0;
        sim->net.is_starved[id] = false;
    }
}
