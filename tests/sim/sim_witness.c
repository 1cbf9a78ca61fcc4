/* Checks what clients experience among sick nodes. The verdict rests on the
 * injected faults and on the replies, not on what the nodes measure.
 *
 * A witness is a client of one node. It sends a small write, a large write and
 * a read in turn, and repeats a request until it succeeds. The witnesses of
 * sick nodes are not judged; they give a sick leader the longest log. If the
 * run has a page, the witness of the leader reads that in every fourth read. */
#include "tests/sim/sim.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "util/number.h"

enum {
    STEP_US = 1000,
    THINK_US = 60 * 1000,
    WAIT_US_MAX = 3000 * 1000,      /* for one request, with its repetitions */
    RECOVERY_US = 10 * 1000 * 1000, /* for each sick voter */
    MEASURE_US = 4 * 1000 * 1000,
    MEAN_US_MAX = 15 * 1000, /* a healthy latency */
    SAMPLES_MIN = 10
};

struct witness {
    struct sim_client *client;
    uint64_t n_done;
    uint64_t began_us; /* first try of the current request; 0: none */
    uint64_t next_us;
    bool is_sent;
};

struct observation {
    struct sim *sim;
    const struct sim_witness_options *options;
    uint64_t began_us;
    struct witness witnesses[SIM_NODES_MAX + 1];
    /* What the faults allow. */
    bool has_healthy_majority;
    uint64_t wait_us_max;
    uint64_t recovered_us; /* from this time on, the mean latency is bounded */
    uint64_t mean_us_max;  /* the most that a leader since then excuses */
    unsigned n_changes_max;
    /* What has happened. */
    unsigned leader, n_changes;
    uint64_t longest_us, total_us, n_samples;
};

/* ---- what the faults allow ---- */

/* Work that follows the role is no fault of the node. */
static bool is_healthy(const struct sim_node *n)
{
    return n->up && (n->sick.is.kind == SIM_SICK_NONE ||
                     n->sick.is.kind == SIM_SICK_BUSY);
}

static bool is_same(const struct sim_sickness *a, const struct sim_sickness *b)
{
    return a->kind == b->kind && a->amount == b->amount && a->way == b->way &&
           a->on_us == b->on_us && a->off_us == b->off_us;
}

static uint64_t wait_us_max(const struct sim_sickness *s)
{
    /* The backoff of TCP alone can take 3 s. */
    return s->kind == SIM_SICK_LOSS ? 2 * WAIT_US_MAX : WAIT_US_MAX;
}

/* Losses at random take longer to measure. */
static uint64_t recovery_us_of(const struct sim_sickness *s)
{
    return s->kind == SIM_SICK_LOSS ? 2 * RECOVERY_US : RECOVERY_US;
}

static void set_bounds(struct observation *o, const struct sim_node *leader)
{
    const struct sim *sim = o->sim;
    unsigned n_voters = 0, n_healthy = 0, n_like_leader = 0;
    uint64_t recovery_us = 0;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        const struct sim_node *n = &sim->nodes[id];

        if (replica_is_voter(leader->replica, id)) {
            n_voters++;
            n_healthy += is_healthy(n);
            n_like_leader += is_same(&n->sick.is, &leader->sick.is);
            o->wait_us_max =
                number_max(o->wait_us_max, wait_us_max(&n->sick.is));
            recovery_us += is_healthy(n) ? 0 : recovery_us_of(&n->sick.is);
        }
    }
    o->has_healthy_majority = n_healthy > n_voters / 2;
    if (is_healthy(leader) || !o->has_healthy_majority) {
        recovery_us = RECOVERY_US;
    }
    o->recovered_us = sim->clock.now_us + recovery_us;
    if (o->has_healthy_majority &&
        (is_healthy(leader) || leader->sick.is.kind == SIM_SICK_DISK)) {
        o->n_changes_max = 0;
    } else if (n_like_leader == n_voters) {
        o->n_changes_max = 2;
    } else {
        o->n_changes_max = n_voters - n_healthy; /* each sick voter once */
    }
    o->n_changes_max += o->options->n_extra;
}

/* The mean latency that the current leader must reach; UINT64_MAX: any. */
static uint64_t mean_us_max(const struct observation *o)
{
    const struct sim_sickness *s = &o->sim->nodes[o->leader].sick.is;

    if (o->options->may_be_slow || s->kind == SIM_SICK_BUSY ||
        s->off_us * 10 > s->on_us) {
        return UINT64_MAX;
    }
    if (s->kind == SIM_SICK_THIN) {
        /* The large write of each witness passes to each node. */
        uint64_t n = o->sim->options.n_nodes;

        return MEAN_US_MAX +
               n * n * o->options->large_bytes * 1000000 / s->amount;
    }
    return MEAN_US_MAX;
}

/* ---- requests ---- */

static void submit(struct observation *o, struct witness *w)
{
    struct sim *sim = o->sim;
    struct sim_op op = {.kind = SIM_OP_GET, .n_keys = 1};
    int64_t padding = sim->value_padding;

    op.key[0] = sim_key_find(sim, "witness");
    if (o->options->reads_page && w == &o->witnesses[o->leader] &&
        w->n_done % 12 == 2) {
        COVER(sick_page_read);
        op.key[0] = sim_key_find(sim, "page");
    } else if (w->n_done % 3 != 2) {
        op.kind = SIM_OP_SET;
        op.argument = 1000000 + ++sim->n_values;
    }
    sim->value_padding =
        w->n_done % 3 == 1 ? (int64_t)o->options->large_bytes : 0;
    w->is_sent = sim_client_submit(w->client, op);
    sim->value_padding = padding;
    if (w->began_us == 0) {
        w->began_us = sim->clock.now_us;
    }
}

static void step_witness(struct observation *o, unsigned id)
{
    struct witness *w = &o->witnesses[id];
    struct sim *sim = o->sim;
    uint64_t now_us = sim->clock.now_us;
    uint64_t waited_us = w->began_us != 0 ? now_us - w->began_us : 0;
    bool is_judged = o->has_healthy_majority && is_healthy(&sim->nodes[id]);

    if (is_judged) {
        o->longest_us = number_max(o->longest_us, waited_us);
    }
    if (is_judged && waited_us > o->wait_us_max) {
        sim_fail(sim,
                 "a healthy majority has not served node %u for %" PRIu64
                 " ms; node %u leads",
                 id, waited_us / 1000, o->leader);
    }
    if (w->is_sent && w->client->n_pending == 0) {
        w->is_sent = false;
        w->next_us = now_us + sim_random_below(&sim->client_random, THINK_US);
        if (w->client->last_ok) {
            if (is_judged && w->began_us >= o->recovered_us) {
                o->total_us += waited_us;
                o->n_samples++;
            }
            w->n_done++;
            w->began_us = 0;
        }
    }
    if (w->client->n_pending == 0 && now_us >= w->next_us &&
        sim->nodes[id].up && sim_node_takes_input(&sim->nodes[id])) {
        submit(o, w);
    }
}

struct sim_client *sim_witness_add_client(struct sim *sim, unsigned id)
{
    struct sim_client *c = &sim->clients[sim->n_clients];

    assert(sim->n_clients < SIM_CLIENTS_MAX);
    *c = (struct sim_client){.sim = sim,
                             .id = sim->n_clients++,
                             .idle = true,
                             .pinned = true,
                             .wanted_node = id,
                             .pipeline = 1,
                             .think_us_max = THINK_US,
                             .session_timeout_us = UINT64_MAX};
    return c;
}

/* The client of a node is the same in each observation. */
static struct sim_client *find_client(struct sim *sim, unsigned id)
{
    if (sim->nodes[id].witness == NULL) {
        sim->nodes[id].witness = sim_witness_add_client(sim, id);
    }
    return sim->nodes[id].witness;
}

void sim_witness_write_page(struct sim *sim, struct sim_witness_options *o)
{
    enum { PAGE_BYTES = 5 * 1000 * 1000, CALM_US = 12 * 1000 * 1000 };
    struct sim_op op = {.kind = SIM_OP_SET,
                        .n_keys = 1,
                        .key = {sim_key_find(sim, "page")},
                        .argument = 1000000 + ++sim->n_values};
    struct sim_client *c = find_client(sim, 1);
    int64_t padding = sim->value_padding;

    sim->value_padding = PAGE_BYTES;
    (void)sim_client_submit(c, op);
    sim->value_padding = padding;
    sim_advance(sim, CALM_US); /* a large write delays a handover */
    if (!c->last_ok) {
        sim_fail(sim, "the page was not written: %s", c->last_error);
    }
    o->reads_page = true;
}

/* ---- verdicts ---- */

static void watch_leader(struct observation *o)
{
    const struct sim_node *leader = sim_leader(o->sim);

    /* A deposed leader may not know that yet. */
    if (leader == NULL || leader->id == o->leader ||
        sim_check_led(o->sim, o->leader, replica_term(leader->replica))) {
        return;
    }
    if (!is_healthy(&o->sim->nodes[o->leader])) {
        COVER(sick_leader_replaced);
    }
    o->leader = leader->id;
    if (++o->n_changes > o->n_changes_max) {
        sim_fail(o->sim,
                 "the leader has changed %u times, now to node %u; the faults "
                 "explain %u",
                 o->n_changes, o->leader, o->n_changes_max);
    }
}

static void check_latency(const struct observation *o)
{
    uint64_t mean_us = o->total_us / number_max(o->n_samples, 1);

    sim_trace(o->sim,
              "witnesses: changes=%u longest_ms=%" PRIu64 " mean_us=%" PRIu64,
              o->n_changes, o->longest_us / 1000, mean_us);
    if (!o->has_healthy_majority || o->mean_us_max == 0 ||
        o->mean_us_max == UINT64_MAX) {
        return;
    }
    COVER(sick_latency_checked);
    if (o->n_samples < SAMPLES_MIN || mean_us > o->mean_us_max) {
        sim_fail(o->sim,
                 "a healthy majority is slow after %" PRIu64 " s: %" PRIu64
                 " requests with a mean of %" PRIu64 " ms; node %u leads",
                 (o->recovered_us - o->began_us) / 1000000, o->n_samples,
                 mean_us / 1000, o->leader);
    }
}

void sim_witness_options_init(struct sim_witness_options *o,
                              uint64_t duration_us)
{
    *o = (struct sim_witness_options){.duration_us = duration_us,
                                      .large_bytes = 2000};
}

void sim_witness_run(struct sim *sim, const struct sim_witness_options *options)
{
    struct observation o = {
        .sim = sim, .options = options, .began_us = sim->clock.now_us};
    const struct sim_node *leader = sim_leader(sim);
    uint64_t end_us;

    if (leader == NULL) {
        sim_fail(sim, "no node leads at the start of an observation");
        return;
    }
    o.leader = leader->id;
    set_bounds(&o, leader);
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (replica_is_voter(leader->replica, id)) {
            o.witnesses[id].client = find_client(sim, id);
        }
    }
    end_us = options->duration_us != 0 ? o.began_us + options->duration_us
                                       : o.recovered_us + MEASURE_US;
    while (!sim->failed && sim->clock.now_us < end_us) {
        sim_advance(sim, STEP_US);
        watch_leader(&o);
        if (sim->clock.now_us > o.recovered_us) {
            o.mean_us_max = number_max(o.mean_us_max, mean_us_max(&o));
        }
        for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
            if (o.witnesses[id].client != NULL) {
                step_witness(&o, id);
            }
        }
    }
    check_latency(&o);
}
