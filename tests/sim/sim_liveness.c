/* The phase of a run in which only a majority is healed. */
#include "tests/sim/sim_liveness.h"

#include <inttypes.h>
#include <string.h>

#include "node/replica/inspect.h"
#include "node/replica/state.h"
#include "tests/lib/defaults.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_gateway.h"
#include "tests/sim/sim_guest.h"
#include "tests/sim/sim_overload.h"
#include "util/number.h"

enum {
    STEP_US = 10 * 1000,
    THINK_US = 300 * 1000,
    REQUESTS_MIN = 4, /* of each client: writes and reads in turn */
    ONSET_US_MAX = 400 * 1000,
    FETCH_US_MAX = 900 * 1000,
    LONG_US_MAX = 15 * 1000 * 1000,
    DISK_US_MAX = 2000 * 1000,
    LINK_US_MAX = 400 * 1000,
    ENTRY_US_MAX = 2000 * 1000, /* with slow applying */
    OVERLOAD_US_MAX = 12 * 1000 * 1000,
    /* A client that leaves within 0.5 s counts as a pipe, and is served. */
    PATIENCE_US_MIN = 600 * 1000,
    /* The terms of the bound. */
    DETECTION_US = 8 * 1000 * 1000,
    ELECTION_TIMEOUTS = 20,
    ROUNDS = 30,
    DATA_BYTES_PER_US = 5 /* the slowest link */
};

/* The lasting faults of the minority. Those before LASTING_LINKS are silent. */
enum lasting {
    LASTING_DEAD,
    LASTING_FROZEN,
    LASTING_ISOLATED,
    LASTING_LINKS,
    LASTING_HUNG_DISK,
    LASTING_SLOW_DISK,
    LASTING_FULL_DISK,
    LASTING_SICK,
    LASTING_RESTARTS,
    LASTING_BREAKS,
    LASTING_N
};

struct member {
    unsigned lasting;          /* mask */
    struct sim_client *client; /* of a node */
    struct sim_guest *guest;   /* of the gateway */
    unsigned n_served;
    bool is_sent;
    uint64_t since_us; /* from when on it waits for the next success */
    uint64_t next_us;
    uint64_t applied, applied_us; /* its index, and when that last changed */
};

struct liveness {
    struct sim *sim;
    struct sim_random random;
    struct member members[SIM_NODES_MAX + 1]; /* 0: the gateway */
    uint64_t disk_us, link_us;                /* of all nodes */
    bool has_load;                            /* of the run's own clients */
    uint64_t bound_us, longest_us;
    uint64_t served_us; /* the last write of any client */
    char story[160];    /* the faults, for the verdict */
};

static bool is_kept(const struct sim *sim, unsigned id)
{
    return sim->nodes[id].keeps_faults;
}

static unsigned draw_id(struct liveness *l)
{
    return (unsigned)sim_random_range(&l->random, 1, l->sim->options.n_nodes);
}

/* A message, a sync and the answer. */
static uint64_t round_us(const struct liveness *l)
{
    return l->disk_us + 2 * l->link_us;
}

/* ---- the majority ---- */

/* A node that may have lost entries does not vote (node/replica/voting.h). */
static bool can_vote(const struct sim_node *n)
{
    bool has_cause =
        n->lossy || n->had_power_failure || n->disk.stats.n_errors_injected > 0;

    return !n->keeps_faults && !(n->up && has_cause &&
                                 replica_inspect(n->replica).voting_suspended);
}

static bool has_majority_of(const struct sim *sim,
                            const struct raft_configuration *conf)
{
    unsigned n_voters = 0, n_able = 0;

    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].role == RAFT_VOTER) {
            n_voters++;
            n_able += can_vote(&sim->nodes[member_number(conf->servers[i].id)]);
        }
    }
    return n_voters == 0 || 2 * n_able > n_voters;
}

/* Whether the healed nodes are a majority of each configuration that can still
 * decide: the newest committed one, and all after it. */
static bool has_majority(const struct sim *sim)
{
    const struct raft *newest = NULL;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        const struct sim_node *n = &sim->nodes[id];
        const struct raft *r = n->up ? replica_inspect(n->replica).raft : NULL;

        if (r != NULL && r->configuration_committed.n > 0 &&
            (newest == NULL || r->configuration_committed_index >
                                   newest->configuration_committed_index)) {
            newest = r;
        }
    }
    if (newest == NULL) {
        return false;
    }
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        const struct sim_node *n = &sim->nodes[id];
        const struct raft *r = n->up ? replica_inspect(n->replica).raft : NULL;

        if (r != NULL &&
            r->configuration_uncommitted_index >
                newest->configuration_committed_index &&
            !has_majority_of(sim, &r->configuration)) {
            return false;
        }
    }
    return has_majority_of(sim, &newest->configuration_committed);
}

static void restart_waits(struct liveness *l)
{
    l->served_us = l->sim->clock.now_us;
    for (unsigned id = 0; id <= l->sim->options.n_nodes; id++) {
        l->members[id].since_us = l->served_us;
    }
}

/* Only its start shows whether a node votes, and a change of members may be in
 * progress. So the minority shrinks until the rest suffices. */
static void keep_majority(struct liveness *l)
{
    struct sim *sim = l->sim;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (!is_kept(sim, id)) {
            (void)sim_node_start(&sim->nodes[id]);
        }
    }
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (is_kept(sim, id) && !has_majority(sim)) {
            sim_trace(sim, "liveness: the majority needs n%u", id);
            l->members[id].lasting = 0;
            sim_faults_heal(&sim->nodes[id]);
            restart_waits(l);
        }
    }
}

/* The follower that the guest's gateway uses as its nearest node; or NULL. */
static struct sim_node *near_follower(struct sim *sim)
{
    const struct sim_gateway *g =
        sim->gateway != NULL ? sim->gateway->neighbor : NULL;

    if (g == NULL || g->near_node == 0 || g->used_node != g->near_node ||
        &sim->nodes[g->near_node] == sim_leader(sim)) {
        return NULL;
    }
    return &sim->nodes[g->near_node];
}

static void keep_if_spare(struct sim_node *n)
{
    if (!n->keeps_faults) {
        n->keeps_faults = true;
        n->keeps_faults = has_majority(n->sim);
    }
}

static void choose_minority(struct liveness *l)
{
    struct sim *sim = l->sim;
    const struct sim_node *leader = sim_leader(sim);

    if (near_follower(sim) != NULL && sim_random_chance(&l->random, 800)) {
        keep_if_spare(near_follower(sim));
    }
    for (unsigned i = 0; i < sim->options.n_nodes; i++) {
        bool takes_leader =
            i == 0 && leader != NULL && sim_random_chance(&l->random, 650);

        keep_if_spare(&sim->nodes[takes_leader ? leader->id : draw_id(l)]);
    }
}

/* ---- faults ---- */

static void cut_links(struct liveness *l, unsigned id, bool all)
{
    for (unsigned peer = 1; peer <= l->sim->options.n_nodes; peer++) {
        enum { OUT, IN, BOTH };
        uint64_t way = all ? BOTH : sim_random_below(&l->random, 4);

        if (peer != id &&
            (all || sim_random_chance(&l->random,
                                      is_kept(l->sim, peer) ? 200 : 600))) {
            sim_trace(l->sim, "liveness: cut n%u n%u out=%d in=%d", id, peer,
                      way != IN, way != OUT);
            sim_net_cut(&l->sim->net, id, peer, way != IN);
            sim_net_cut(&l->sim->net, peer, id, way != OUT);
        }
    }
}

static void inflict(struct liveness *l, struct sim_node *n, enum lasting kind)
{
    static const char *const names[LASTING_N] = {
        "dead",      "frozen",    "isolated", "links",    "hung_disk",
        "slow_disk", "full_disk", "sick",     "restarts", "breaks"};
    size_t size = strlen(l->story);

    (void)snprintf(l->story + size, sizeof l->story - size, " n%u=%s", n->id,
                   names[kind]);
    l->members[n->id].lasting |= 1U << kind;
    if (kind == LASTING_DEAD) {
        sim_node_crash(n, sim_random_chance(&l->random, 500), "permanently");
    } else if (kind == LASTING_FROZEN) {
        sim_node_pause(n, true);
    } else if (kind == LASTING_ISOLATED || kind == LASTING_LINKS) {
        cut_links(l, n->id, kind == LASTING_ISOLATED);
    } else if (kind == LASTING_HUNG_DISK) {
        n->disk.hangs = true;
    } else if (kind == LASTING_SLOW_DISK) {
        n->disk.write_us_min = n->disk.write_us_max =
            sim_random_range(&l->random, 50000, DISK_US_MAX);
    } else if (kind == LASTING_FULL_DISK) {
        n->was_full = true;
        n->sim->faults.n_refusing++;
        n->disk.capacity_bytes = n->disk.used_bytes;
    } else if (kind == LASTING_SICK) {
        struct sim_sickness sickness = sim_sick_draw(&l->random);

        sim_sick_set(n, &sickness);
    }
}

/* Whether a healed node fetches a snapshot, and has this much of it. */
static bool has_fetched(struct sim *sim, uint64_t bytes)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        struct replica_status status;

        if (sim->nodes[id].up && !is_kept(sim, id)) {
            replica_status(sim->nodes[id].replica, &status);
            if (status.installing && status.install_bytes_done >= bytes) {
                return true;
            }
        }
    }
    return false;
}

/* The lasting faults begin while the healed nodes catch up. */
static void await_onset(struct liveness *l)
{
    struct sim *sim = l->sim;
    uint64_t end_us =
        sim->clock.now_us + sim_random_below(&l->random, ONSET_US_MAX);

    while (!sim->failed && sim->clock.now_us < end_us && !has_fetched(sim, 0)) {
        sim_advance(sim, 2000);
    }
    /* Slow reads stand for large data, whose transfer outlasts an election. */
    if (has_fetched(sim, 0) && sim_leader(sim) != NULL) {
        sim_leader(sim)->job_us_max = FETCH_US_MAX;
        end_us = sim->clock.now_us +
                 sim_random_below(&l->random, UINT64_C(4) * FETCH_US_MAX);
        while (!sim->failed && sim->clock.now_us < end_us &&
               !has_fetched(sim, 1)) {
            sim_advance(sim, 2000);
        }
    }
}

static enum lasting draw_lasting(struct liveness *l, const struct sim_node *n)
{
    if (n == sim_leader(l->sim) && has_fetched(l->sim, 0) &&
        sim_random_chance(&l->random, 500)) {
        return LASTING_FROZEN; /* its connections stay open */
    }
    if (n == near_follower(l->sim) && sim_random_chance(&l->random, 600)) {
        COVER(gateway_follower_isolated);
        return LASTING_ISOLATED; /* it still answers the gateway */
    }
    /* These keep a leader in contact with a majority that cannot write. */
    if (l->sim->options.n_nodes == 5 && sim_random_chance(&l->random, 400)) {
        return n == sim_leader(l->sim) ? LASTING_LINKS : LASTING_HUNG_DISK;
    }
    return (enum lasting)sim_random_below(&l->random, LASTING_N);
}

static void afflict_minority(struct liveness *l)
{
    struct sim *sim = l->sim;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        struct sim_node *n = &sim->nodes[id];

        if (!n->keeps_faults) {
            continue;
        }
        if (n == sim_leader(sim)) {
            COVER(minority_has_leader);
            sim_cover_counts[SIM_COVER_minority_has_source] +=
                has_fetched(sim, 0);
        }
        inflict(l, n, draw_lasting(l, n));
        if (sim_random_chance(&l->random, 250)) {
            inflict(l, n, draw_lasting(l, n));
        }
    }
}

static void repeat_faults(struct liveness *l, struct sim_node *n)
{
    unsigned lasting = l->members[n->id].lasting, peer = draw_id(l);

    if ((lasting >> LASTING_RESTARTS & 1) &&
        sim_random_chance(&l->random, n->up ? 10 : 100)) {
        if (n->up) {
            /* After each loss of data, the node forces an election. A real
             * machine cannot boot and fail again before that has ended. */
            bool may_cut = !l->sim->options.relaxed_syncs ||
                           (round_us(l) == 0 && sim_leader(l->sim) != NULL);

            sim_node_crash(n, sim_random_chance(&l->random, 500) && may_cut,
                           "again");
        } else if (!n->disk.hangs) { /* a start syncs, so it would hang too */
            (void)sim_node_start(n);
        }
    }
    if ((lasting >> LASTING_BREAKS & 1) && peer != n->id &&
        sim_random_chance(&l->random, 70)) {
        sim_net_break(&l->sim->net, n->id, peer);
    }
}

static void set_delays(struct sim *sim, uint64_t disk_us, uint64_t link_us,
                       unsigned request_timeout_ms)
{
    sim->net.options.delay_us = link_us;
    sim_set_request_timeout(sim, request_timeout_ms);
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        struct sim_node *n = &sim->nodes[id];

        n->disk.durable_us = n->job_us_max = disk_us;
    }
}

/* 0: the default. A window of four entries for a round of seconds would carry
 * less than the clients send. */
static void set_window(struct sim *sim, unsigned n_entries)
{
    sim->options.inflight_entries = n_entries;
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (sim->nodes[id].up) {
            raft_set_max_inflight_entries(
                &sim->nodes[id].replica->raft,
                n_entries > 0 ? n_entries
                              : defaults_replica().inflight_entries);
        }
    }
}

/* ---- the verdict ---- */

static uint64_t bound_us(const struct liveness *l)
{
    const struct sim_options *o = &l->sim->options;
    uint64_t bytes = 0;

    for (unsigned id = 1; id <= o->n_nodes; id++) {
        bytes = number_max(bytes, l->sim->nodes[id].disk.used_bytes);
    }
    return DETECTION_US +
           UINT64_C(1000) * ELECTION_TIMEOUTS * o->election_timeout_ms +
           ROUNDS * round_us(l) + UINT64_C(1000) * o->load_ms +
           bytes / DATA_BYTES_PER_US;
}

/* A leader keeps its own pace, so a slower follower lags while a load lasts. */
static bool is_outrun(const struct liveness *l, unsigned id)
{
    const struct sim_node *leader = sim_leader(l->sim);

    return l->has_load && leader != NULL && !sim_node_is_slowed(leader) &&
           sim_node_is_slowed(&l->sim->nodes[id]) &&
           l->sim->clock.now_us - l->members[id].applied_us < ENTRY_US_MAX;
}

/* A leader in the minority may stay while it serves other nodes. */
static bool is_excused(const struct liveness *l, unsigned id)
{
    struct sim *sim = l->sim;
    const struct sim_node *leader = sim_leader(sim);

    return !sim_check_is_member(sim, id) || is_outrun(l, id) ||
           (leader != NULL &&
            (sim->net.cut[leader->id][id] || sim->net.cut[id][leader->id]));
}

static void check_wait(struct liveness *l, unsigned id, const char *error)
{
    uint64_t now_us = l->sim->clock.now_us;
    char nodes[SIM_FAILURE_MAX / 2], name[32] = "the gateway";

    if (now_us - l->members[id].since_us <= l->bound_us) {
        return;
    }
    if (id != 0) {
        (void)snprintf(name, sizeof name, "node %u", id);
    }
    sim_describe_nodes(l->sim, nodes, sizeof nodes);
    sim_fail(l->sim,
             "a healthy majority has not served %s%s for %" PRIu64
             " ms (%s):%s last error \"%s\"",
             now_us - l->served_us > l->bound_us / 2 ? "any client, such as of "
                                                     : "",
             name, l->bound_us / 1000, l->story, nodes, error);
}

static void take_reply(struct liveness *l, struct member *m, bool is_ok)
{
    uint64_t now_us = l->sim->clock.now_us;

    m->is_sent = false;
    m->next_us = now_us + THINK_US;
    if (!is_ok) {
        return;
    }
    l->longest_us = number_max(l->longest_us, now_us - m->since_us);
    m->since_us = now_us;
    if (m->n_served++ % 2 == 0) {
        l->served_us = now_us;
    }
    if (m->n_served < REQUESTS_MIN) {
        m->next_us = now_us;
    }
}

static void step_client(struct liveness *l, unsigned id)
{
    struct sim *sim = l->sim;
    struct member *m = &l->members[id];
    struct sim_op op = {.kind = SIM_OP_GET, .n_keys = 1};
    uint64_t now_us = sim->clock.now_us;

    if (m->client == NULL) {
        m->client = sim_witness_add_client(sim, id);
    }
    if (m->is_sent && m->client->n_pending == 0) {
        take_reply(l, m, m->client->last_ok);
    }
    if (m->applied != sim->nodes[id].applied_seen) {
        m->applied = sim->nodes[id].applied_seen;
        m->applied_us = now_us;
    }
    if (is_excused(l, id)) {
        m->since_us = number_max(m->since_us, l->served_us);
    }
    check_wait(l, id, m->client->last_error);
    if (m->is_sent || now_us < m->next_us ||
        !sim_node_takes_input(&sim->nodes[id])) {
        return;
    }
    op.key[0] = sim_key_find(sim, "witness");
    if (m->n_served % 2 == 0) {
        op.kind = SIM_OP_SET;
        op.argument = ++sim->n_values;
    }
    sim->value_padding = 2000; /* more than a packet */
    m->is_sent = sim_client_submit(m->client, op);
    sim->value_padding = -1;
}

/* The gateway reaches every node, so nothing excuses it. */
static void step_guest(struct liveness *l)
{
    struct member *m = &l->members[0];

    if (m->guest == NULL) {
        m->guest = sim_guest_new(l->sim, 0);
    }
    if (m->is_sent && sim_guest_poll(m->guest)) {
        take_reply(l, m, m->guest->error[0] == '\0');
    }
    check_wait(l, 0, m->guest->error);
    if (!m->is_sent && l->sim->clock.now_us >= m->next_us) {
        m->is_sent = sim_guest_send(
            m->guest, m->n_served % 2 == 0 ? "INCR guest" : "GET guest");
    }
}

static bool has_enough(const struct member *m, uint64_t end_us)
{
    return m->n_served >= REQUESTS_MIN && m->since_us >= end_us;
}

/* Whether the clients have had enough replies, the last one after end_us. */
static bool is_served(struct liveness *l, uint64_t end_us)
{
    bool any = false;

    if (l->sim->gateway != NULL && !has_enough(&l->members[0], end_us)) {
        return false;
    }
    for (unsigned id = 1; id <= l->sim->options.n_nodes; id++) {
        if (has_enough(&l->members[id], end_us)) {
            any = true;
        } else if (!is_kept(l->sim, id) && !is_excused(l, id)) {
            return false;
        }
    }
    return any && l->served_us >= end_us;
}

static void keep_faults(void *ctx)
{
    struct liveness *l = ctx;

    keep_majority(l);
    for (unsigned id = 1; id <= l->sim->options.n_nodes; id++) {
        if (is_kept(l->sim, id)) {
            repeat_faults(l, &l->sim->nodes[id]);
        }
    }
}

/* The workers ask for 2 to 20 times the capacity. The bound counts neither that
 * factor nor the duration. */
static void overload(struct liveness *l)
{
    struct sim_random *random = &l->random;
    struct sim_overload o = {0};
    uint64_t factor = sim_random_range(random, 2, 20);
    size_t size = strlen(l->story);

    o.cost_us = sim_random_range(random, 10000, 40000);
    o.timeout_us = sim_random_range(random, PATIENCE_US_MIN, 2000000);
    o.duration_us = sim_random_range(random, o.timeout_us, OVERLOAD_US_MAX);
    o.n_workers = (unsigned)(factor * o.timeout_us / o.cost_us);
    o.uses_gateway = l->sim->gateway != NULL && sim_random_chance(random, 700);
    o.node = sim_random_chance(random, 500) ? draw_id(l) : 0;
    (void)snprintf(l->story + size, sizeof l->story - size,
                   " overload_ms=%" PRIu64, o.duration_us / 1000);
    sim_overload_run(l->sim, &o, keep_faults, l);
}

static void cover_service(const struct liveness *l)
{
    const struct sim *sim = l->sim;
    bool had_overload = sim->long_write_us > 0;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        sim_cover_counts[SIM_COVER_served_without_node] += is_kept(sim, id);
    }
    sim_cover_counts[SIM_COVER_served_after_overload] += had_overload;
    if (sim->gateway != NULL) {
        COVER(gateway_served_by_majority);
        sim_cover_counts[SIM_COVER_gateway_served_after_overload] +=
            had_overload;
    }
}

static void observe(struct liveness *l, uint64_t end_us)
{
    struct sim *sim = l->sim;
    uint64_t n_elections = sim->check.n_elections;

    l->bound_us = bound_us(l);
    sim_trace(sim, "liveness: %s bound_ms=%" PRIu64, l->story,
              l->bound_us / 1000);
    restart_waits(l);
    while (!sim->failed && !is_served(l, end_us)) {
        keep_faults(l);
        for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
            if (!is_kept(sim, id)) {
                step_client(l, id);
            }
        }
        if (sim->gateway != NULL) {
            step_guest(l);
        }
        sim_advance(sim, STEP_US);
    }
    sim_trace(sim, "liveness: longest_ms=%" PRIu64, l->longest_us / 1000);
    if (l->members[0].guest != NULL) {
        sim_guest_leave(l->members[0].guest, false);
    }
    cover_service(l);
    if (sim->check.n_elections > n_elections) {
        uint64_t timeout_us = UINT64_C(1000) * sim->options.election_timeout_ms;

        sim_cover_counts[SIM_COVER_elected_on_slow_disks] +=
            l->disk_us > timeout_us;
        sim_cover_counts[SIM_COVER_elected_on_slow_links] +=
            2 * l->link_us > timeout_us;
    }
}

static void set_load(struct sim *sim, bool is_on)
{
    for (unsigned i = 0; i < sim->n_clients; i++) {
        sim->clients[i].idle = !is_on || sim->clients[i].pinned;
    }
}

void sim_liveness_run(struct sim *sim)
{
    struct liveness l = {.sim = sim};
    unsigned request_timeout_ms = sim->options.request_timeout_ms;
    unsigned n_inflight = sim->options.inflight_entries;
    uint64_t duration_us = 0;

    sim_random_fork(&sim->random, "liveness", 0, &l.random);
    if (sim_random_chance(&l.random, 150)) {
        l.disk_us = sim_random_range(&l.random, 20000, DISK_US_MAX) >>
                    sim_random_below(&l.random, 3);
    }
    if (sim_random_chance(&l.random, 100)) {
        l.link_us = sim_random_range(&l.random, 5000, LINK_US_MAX) >>
                    sim_random_below(&l.random, 3);
    }
    /* Some rules of the nodes act only after seconds. */
    if (sim_random_chance(&l.random, 100)) {
        duration_us = sim_random_below(&l.random, LONG_US_MAX);
    }
    (void)snprintf(l.story, sizeof l.story,
                   "timeout_ms=%u disks_ms=%" PRIu64 " links_ms=%" PRIu64,
                   sim->options.election_timeout_ms, l.disk_us / 1000,
                   l.link_us / 1000);
    if (round_us(&l) == 0 || sim_random_chance(&l.random, 650)) {
        choose_minority(&l);
    }
    sim_faults_linger(sim);
    keep_majority(&l);
    await_onset(&l);
    afflict_minority(&l);
    /* No request could succeed within a timeout below its own delays. */
    set_delays(sim, l.disk_us, l.link_us,
               defaults_service().request_timeout_ms +
                   (unsigned)(4 * round_us(&l) / 1000));
    set_window(sim, round_us(&l) > 0 ? 0 : n_inflight);
    l.has_load = sim_random_chance(&l.random, 500);
    set_load(sim, l.has_load);
    if (sim->options.overloads) {
        overload(&l);
    }
    observe(&l, sim->clock.now_us + duration_us);
    set_load(sim, true);
    set_window(sim, n_inflight);
    set_delays(sim, 0, 0, request_timeout_ms);
}
