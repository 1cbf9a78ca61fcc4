/* The operator of a life. Each step waits for its result, first under faults.
 * If that takes long, the faults end, and the result must come. */
#include "tests/sim/sim_daemon.h"

#include <string.h>

#include "node/replica/inspect.h"
#include "tests/sim/sim_restore.h"

enum {
    STEPS_MAX = 8,
    VOTERS_MAX = 5,
    POLL_US = 20 * 1000,
    PATIENCE_US = 6 * 1000 * 1000,
    CALM_US_MAX = 40 * 1000 * 1000
};

static bool chance(struct sim *sim, unsigned permille)
{
    return sim_random_chance(&sim->lives.random, permille);
}

static void linger(struct sim *sim, uint64_t max_ms)
{
    sim_advance(sim, sim_random_delay(&sim->lives.random, 0, max_ms * 1000));
}

/* ---- which cluster a node belongs to ---- */

static bool is_of_cluster(const struct sim *sim,
                          const struct handshake_node *node)
{
    return sim->lives.has_cluster &&
           memcmp(node->cluster_id, sim->lives.cluster_id,
                  sizeof node->cluster_id) == 0;
}

/* Whether the limits allow a second cluster. A founder that was called may
 * still follow one that was not. */
static bool may_stray(const struct sim_node *n)
{
    const struct sim *sim = n->sim;
    bool follows = false;

    for (unsigned id = n->life.founders.first; id <= n->life.founders.last;
         id++) {
        if (!sim->nodes[id].life.was_wiped) {
            return false;
        }
        follows |= sim->nodes[id].life.is_stray;
    }
    return follows || (!n->life.joins && !n->life.was_called);
}

void sim_lives_identified(struct sim_node *n, const struct handshake_node *self)
{
    struct sim *sim = n->sim;

    n->life.id = self->id;
    if (handshake_is_empty(self) || n->life.has_entered) {
        return;
    }
    n->life.has_entered = true;
    if (!sim->lives.has_cluster) {
        sim->lives.has_cluster = true;
        memcpy(sim->lives.cluster_id, self->cluster_id,
               sizeof self->cluster_id);
    } else if (!is_of_cluster(sim, self)) {
        if (!may_stray(n)) {
            sim_fail(sim, "node %u begins a second cluster", n->id);
        }
        COVER(life_stray);
        n->life.is_stray = true;
        sim_clients_node_down(n);
    }
}

void sim_lives_greeted(struct sim_node *n, const struct handshake_node *other)
{
    if (n->up && !n->life.has_entered && is_of_cluster(n->sim, other)) {
        n->life.was_called = true;
    }
}

/* ---- machines ---- */

static void switch_off(struct sim_node *n)
{
    n->life.is_off = true;
    sim_node_crash(n, chance(n->sim, 500), "switched off");
}

static void switch_on(struct sim_node *n)
{
    n->life.is_off = false;
    (void)sim_node_start(n);
}

/* Leaves the machine off. */
static void wipe(struct sim_node *n, bool joins)
{
    struct sim_life *life = &n->life;
    uint64_t had;

    switch_off(n);
    sim_trace(n->sim, "operator: n%u gets an empty disk%s", n->id,
              joins ? " and --join" : "");
    had = n->lossy && n->at_risk.lost_last > n->persisted_index
              ? n->at_risk.lost_last
              : n->persisted_index;
    life->wiped_index = had > life->wiped_index ? had : life->wiped_index;
    sim_node_wipe(n);
    life->joins = joins;
    life->founders = n->sim->lives.founders;
    life->id = 0;
    life->has_entered = life->is_stray = life->was_called = false;
    life->lost_power = false;
    life->was_wiped = true;
    n->sent_term = n->durable_index = n->persisted_index = 0;
    n->lossy = n->unsynced = n->was_damaged = false;
    n->corruption.path[0] = '\0';
}

static void clear_strays(struct sim *sim)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (sim->nodes[id].life.is_stray) {
            wipe(&sim->nodes[id], true);
            switch_on(&sim->nodes[id]);
        }
    }
}

static bool is_voter(const struct sim_node *n)
{
    return n->life.is_voter;
}

static bool is_member(const struct sim_node *n)
{
    return n->life.is_member;
}

static bool is_spare(const struct sim_node *n)
{
    return !n->life.is_member;
}

static bool is_lost(const struct sim_node *n)
{
    return n->life.is_lost;
}

static bool is_kept_voter(const struct sim_node *n)
{
    return n->life.is_voter && !n->life.is_lost;
}

/* Nobody knows whether the snapshots of a node are damaged until its load ends.
 */
static bool may_be_damaged(const struct sim_node *n)
{
    return n->life.is_member && (n->lossy || n->was_damaged ||
                                 n->life.lost_power || sim_node_is_starting(n));
}

static unsigned count(const struct sim *sim,
                      bool (*is)(const struct sim_node *n))
{
    unsigned n = 0;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        n += is(&sim->nodes[id]);
    }
    return n;
}

bool sim_lives_can_spare_voter(const struct sim *sim)
{
    return count(sim, is_voter) - sim->lives.is_shrinking >= 3 &&
           count(sim, is_lost) + count(sim, may_be_damaged) == 0;
}

/* Most often the first founder, which knows the oldest configurations. NULL:
 * there is none. */
static struct sim_node *pick(struct sim *sim,
                             bool (*is)(const struct sim_node *n))
{
    unsigned n_nodes = sim->options.n_nodes;
    uint64_t first = chance(sim, 400)
                         ? sim->lives.founders.first - 1
                         : sim_random_below(&sim->lives.random, n_nodes);

    for (unsigned i = 0; i < n_nodes; i++) {
        struct sim_node *n = &sim->nodes[1 + (first + i) % n_nodes];

        if (is(n)) {
            return n;
        }
    }
    return NULL;
}

static void lose(struct sim_node *n)
{
    wipe(n, chance(n->sim, 300));
    n->life.is_lost = true;
}

/* It may stay off for now, or start where no member reaches it at first. */
static void start_empty(struct sim_node *n)
{
    struct sim *sim = n->sim;

    if (chance(sim, 200)) {
        return;
    }
    switch_on(n);
    if (chance(sim, 400)) {
        for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
            if (id != n->id && !sim->nodes[id].life.is_lost) {
                sim_net_cut(&sim->net, id, n->id, true);
            }
        }
        sim_advance(sim, sim_random_below(&sim->lives.random, PATIENCE_US));
        sim_net_heal(&sim->net);
    }
}

/* ---- waiting ---- */

struct wait {
    struct sim *sim;
    uint64_t since_us;
    struct err_info reason; /* why the result has not come */
};

static struct wait wait_begin(struct sim *sim, const char *reason)
{
    struct wait w = {.sim = sim, .since_us = sim->clock.now_us};

    err_set(&w.reason, ERR_AGAIN, "%s", reason);
    return w;
}

/* Let time pass. False: the run has failed. */
static bool wait_more(struct wait *w)
{
    struct sim *sim = w->sim;
    uint64_t waited_us = sim->clock.now_us - w->since_us;
    char nodes[SIM_FAILURE_MAX];

    if (waited_us > PATIENCE_US + CALM_US_MAX) {
        sim_describe_nodes(sim, nodes, sizeof nodes);
        sim_fail(sim, "the operator waits in vain: %s;%s", w->reason.message,
                 nodes);
    } else if (waited_us > PATIENCE_US && sim->faults.active) {
        sim_faults_stop(sim);
    }
    for (unsigned id = 1; id <= sim->options.n_nodes && !sim->faults.active;
         id++) {
        (void)sim_node_start(&sim->nodes[id]);
    }
    sim_advance(sim, POLL_US);
    return !sim->failed;
}

/* ---- changes of members ---- */

/* Ask the leader once; true: the change is committed. */
static bool ask_leader(struct sim *sim, const struct member_change *c,
                       struct err_info *info)
{
    struct sim_node *leader = sim_leader(sim);
    bool leaves =
        c->operation == MEMBER_REMOVE || c->operation == MEMBER_DEMOTE;
    int rv;

    if (leader == NULL || leader->paused || !sim_node_enter(leader)) {
        err_set(info, ERR_NOTLEADER, "no leader");
        return false;
    }
    if (leaves && leader->id == c->id) {
        (void)replica_transfer(leader->replica, 0, info);
        rv = ERR_AGAIN;
    } else {
        rv = replica_change_member(leader->replica, c, info);
    }
    rv = leader->dying ? ERR_AGAIN : rv;
    sim_node_leave(leader);
    return rv == 0;
}

/* Lose or damage another voter during the change of n. */
static void interfere(const struct sim_node *n)
{
    struct sim *sim = n->sim;
    struct sim_node *other = pick(sim, is_voter);

    if (other == n || !sim_lives_can_spare_voter(sim)) {
        return;
    }
    COVER(life_loss_in_change);
    if (chance(sim, 500)) {
        sim_fault_rot(other, "/log/");
    } else {
        lose(other);
        start_empty(other);
    }
}

/* A number that identifies the load of a start; 0: the node is in none. */
static uint64_t load_of(const struct sim_node *n)
{
    return sim_node_is_starting(n) ? n->lifetime + 1 : 0;
}

/* loads: load_of each node before the change. */
static void check_loaded_majority(struct sim *sim, const uint64_t *loads)
{
    unsigned n_loading = 0;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        const struct sim_node *n = &sim->nodes[id];

        n_loading += is_voter(n) && loads[id] != 0 && loads[id] == load_of(n);
    }
    if (!sim->failed && 2 * n_loading >= count(sim, is_voter)) {
        sim_fail(sim, "a change of the members counts a loading node");
    }
}

static void change(struct sim_node *n, enum member_operation operation)
{
    static const char *const names[] = {"", "add", "promote", "demote",
                                        "remove"};
    struct sim *sim = n->sim;
    struct wait w = wait_begin(sim, names[operation]);
    char address[16];
    const struct member_change c = {operation, n->id, address};
    uint64_t loads[SIM_NODES_MAX + 1] = {0};

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        loads[id] = load_of(&sim->nodes[id]);
    }
    snprintf(address, sizeof address, "n%u:1", n->id);
    sim_trace(sim, "operator: member %s %u", names[operation], n->id);
    sim->lives.is_shrinking = is_voter(n);
    while (!ask_leader(sim, &c, &w.reason) && wait_more(&w)) {
        if (chance(sim, 20)) {
            clear_strays(sim);
        }
        if (chance(sim, 30)) {
            interfere(n);
        }
    }
    sim->lives.is_shrinking = false;
    n->life.is_member = operation != MEMBER_REMOVE;
    n->life.is_voter = operation == MEMBER_PROMOTE;
    n->life.is_lost = false;
    check_loaded_majority(sim, loads);
}

/* The node may be started before or after the command. */
static void add(struct sim_node *n)
{
    if (chance(n->sim, 700)) {
        switch_on(n);
        linger(n->sim, 3000);
    }
    change(n, MEMBER_ADD);
    switch_on(n);
    change(n, MEMBER_PROMOTE);
}

static void grow(struct sim *sim)
{
    struct sim_node *n = pick(sim, is_spare);

    if (n != NULL && count(sim, is_voter) < VOTERS_MAX) {
        if (n->life.has_entered) {
            COVER(life_number_reused);
            wipe(n, chance(sim, 500));
        }
        add(n);
        COVER(life_grown);
    }
}

/* The operator may have just restarted a voter. The removed node may keep
 * running. */
static void shrink(struct sim *sim)
{
    struct sim_node *n = pick(sim, is_member);

    if (count(sim, is_voter) < 2) {
        return;
    }
    if (chance(sim, 500)) {
        struct sim_node *other = pick(sim, is_voter);

        sim_node_crash(other, false, "restarted");
        (void)sim_node_start(other);
    }
    if (chance(sim, 300)) {
        change(n, MEMBER_DEMOTE);
    }
    change(n, MEMBER_REMOVE);
    if (chance(sim, 300)) {
        switch_off(n);
    }
    COVER(life_shrunk);
    if (count(sim, is_voter) == 1) {
        COVER(life_shrunk_to_one);
    }
}

/* ---- lost disks ---- */

/* The leader must stop a stray that it counts as a member. */
static void await_halt(struct sim_node *n)
{
    struct wait w = wait_begin(n->sim, "a second cluster does not halt");

    while (!sim_daemon_has_halted(n) && wait_more(&w)) {
    }
    COVER(life_stray_halted);
}

/* As `concordctl member replace`, on the same machine or another one. The new
 * disk may be lost too, before it votes. */
static void replace(struct sim_node *n)
{
    struct sim *sim = n->sim;

    if (n->life.is_stray) {
        await_halt(n);
        clear_strays(sim);
    }
    change(n, MEMBER_REMOVE);
    if (chance(sim, 200)) {
        grow(sim);
        return;
    }
    if (chance(sim, 200)) {
        switch_on(n);
        change(n, MEMBER_ADD);
        linger(sim, 1000);
        wipe(n, chance(sim, 300));
        change(n, MEMBER_REMOVE);
        COVER(life_replaced_twice);
    }
    add(n);
    COVER(life_replaced);
}

static void replace_all(struct sim *sim)
{
    while (!sim->failed && count(sim, is_lost) > 0) {
        replace(pick(sim, is_lost));
    }
}

/* A node that repairs itself counts as lost. */
static void await_repairs(struct sim *sim)
{
    struct wait w = wait_begin(sim, "a repair does not end");

    while (count(sim, may_be_damaged) > 0 && wait_more(&w)) {
        /* Only a start shows whether a restored bit has done damage. */
        for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
            struct sim_node *n = &sim->nodes[id];
            if (n->up && n->was_damaged) {
                sim_node_crash(n, false, "restarted");
                (void)sim_node_start(n);
            }
        }
    }
}

/* The removal of a voter that the majority needs must be refused, also before
 * the leader has noticed the loss. */
static void try_removal(struct sim *sim)
{
    const struct member_change c = {MEMBER_REMOVE, pick(sim, is_kept_voter)->id,
                                    NULL};
    struct err_info info;

    if (2 * (count(sim, is_kept_voter) - 1) >= count(sim, is_voter)) {
        return;
    }
    sim_trace(sim, "operator: member remove %u, in error", (unsigned)c.id);
    for (unsigned i = 0; i < 20; i++) {
        if (ask_leader(sim, &c, &info)) {
            sim_fail(sim, "a removal succeeds that leaves no majority");
        }
        sim_advance(sim, POLL_US);
    }
    COVER(life_removal_refused);
}

static void lose_minority(struct sim *sim)
{
    unsigned n_max = (count(sim, is_voter) - 1) / 2;

    await_repairs(sim);
    for (unsigned i = 0; i < n_max && (i == 0 || chance(sim, 700)); i++) {
        struct sim_node *n = pick(sim, is_kept_voter);

        lose(n);
        if (chance(sim, 300)) {
            try_removal(sim);
        }
        start_empty(n);
        linger(sim, 5000);
    }
    if (count(sim, is_lost) == 2) {
        COVER(life_two_disks_lost);
    }
}

/* Nothing may be committed any more, whatever the empty nodes do. The old
 * leader may still count acknowledgments of the lost disks. */
static void lose_majority(struct sim *sim)
{
    uint64_t last = 0;

    while (2 * count(sim, is_kept_voter) > count(sim, is_voter)) {
        struct sim_node *n = pick(sim, is_kept_voter);

        lose(n);
        start_empty(n);
    }
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (sim->nodes[id].life.wiped_index > last) {
            last = sim->nodes[id].life.wiped_index;
        }
    }
    last = last > sim->check.commit ? last : sim->check.commit;
    linger(sim, 3000);
    sim_faults_stop(sim);
    sim_advance(sim, PATIENCE_US);
    if (sim->check.commit > last) {
        sim_fail(sim, "entries are committed after the loss of a majority");
    }
    COVER(life_majority_lost);
}

/* The other directories become strays, which may run again. */
static void leave_cluster(struct sim_node *n)
{
    struct sim_life *life = &n->life;

    if (!life->has_entered) {
        wipe(n, chance(n->sim, 700));
    }
    life->is_stray = life->has_entered;
    life->is_off = !life->is_stray || chance(n->sim, 500);
    life->is_member = life->is_voter = life->is_lost = false;
    life->wiped_index = n->persisted_index = 0;
    n->lossy = n->unsynced = false;
}

/* Continue from the best survivor. False: there is none. */
static bool restore(struct sim *sim)
{
    struct sim_node *n;
    struct state state;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        switch_off(&sim->nodes[id]);
    }
    sim_history_cut(sim, 0); /* checks them without final reads */
    n = sim_restore_load(sim, &state);
    if (n != NULL) {
        sim->lives.founders = (struct sim_founders){n->id, n->id};
        sim->lives.has_cluster = false;
        wipe(n, false);
        for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
            leave_cluster(&sim->nodes[id]);
        }
        sim_restore_write(n, &state);
        sim_data_loss_restored(sim, state.store);
        n->life.is_member = n->life.is_voter = true;
        switch_on(n);
        COVER(life_restored);
    }
    state_close(&state);
    return n != NULL;
}

/* ---- damage ---- */

static void damage(struct sim *sim)
{
    struct sim_node *n = pick(sim, is_member);

    await_repairs(sim);
    sim_fault_rot(n, chance(sim, 700) ? "/log/" : "/snapshots/");
    if (n->lossy) {
        COVER(life_repair);
    }
    if (n->lossy && n->id == sim->lives.founders.first &&
        n->id == sim->lives.founders.last) {
        COVER(life_repair_of_first_node);
    }
}

/* ---- a life ---- */

static void lose_founder(struct sim *sim)
{
    struct sim_node *n = pick(sim, is_member);
    bool has_entered = false;

    linger(sim, 3000);
    await_repairs(sim);
    wipe(n, false);
    n->life.is_lost = true;
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        has_entered |= sim->nodes[id].life.has_entered;
    }
    sim->lives.has_cluster = has_entered;
    switch_on(n);
    COVER(life_founder_lost);
}

static bool is_late_founder(const struct sim_node *n)
{
    return is_kept_voter(n) && !n->life.has_entered;
}

/* A founder that a later member admits has no first entry, and does not vote
 * until a leader has sent it one. Until then it counts as lost. */
static void await_founders(struct sim *sim)
{
    struct wait w = wait_begin(sim, "a founder does not enter its cluster");

    while (count(sim, is_late_founder) > 0 && wait_more(&w)) {
    }
}

/* The founders start in any order. One may lose its disk while they agree. */
static void begin(struct sim *sim)
{
    unsigned n_founders = sim->options.n_members;
    uint64_t first = sim_random_below(&sim->lives.random, n_founders);
    const struct sim_node *leader;
    struct wait w;

    sim->lives.founders = (struct sim_founders){1, n_founders};
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        struct sim_life *life = &sim->nodes[id].life;

        life->founders = sim->lives.founders;
        life->is_off = true;
        life->is_member = life->is_voter = id <= n_founders;
        life->joins = id > n_founders && chance(sim, 700);
    }
    sim_faults_start(sim);
    for (unsigned i = 0; i < n_founders; i++) {
        linger(sim, 3000);
        switch_on(&sim->nodes[1 + (first + i) % n_founders]);
    }
    if (n_founders > 1 && chance(sim, 300)) {
        lose_founder(sim);
    }
    w = wait_begin(sim, "the cluster does not begin");
    while ((leader = sim_leader(sim)) == NULL && wait_more(&w)) {
    }
    for (unsigned id = 1; id <= n_founders && leader != NULL; id++) {
        struct sim_life *life = &sim->nodes[id].life;

        life->is_lost = !replica_is_voter(leader->replica, life->id);
    }
    await_founders(sim);
    replace_all(sim);
}

static void step(struct sim *sim)
{
    uint64_t draw = sim_random_below(&sim->lives.random, 100);
    struct sim_node *leader = sim_leader(sim);

    if (count(sim, is_voter) < 3 && draw < 80) {
        /* A restored cluster has a snapshot with its first configuration. */
        if (leader != NULL && !leader->paused && sim_node_enter(leader)) {
            (void)replica_snapshot(leader->replica);
            sim_node_leave(leader);
        }
        grow(sim);
        grow(sim);
        if (count(sim, is_lost) == 0 && chance(sim, 400)) {
            damage(sim);
        }
    } else if (draw < 15) {
        grow(sim);
    } else if (draw < 45) {
        lose_minority(sim);
    } else if (draw < 75) {
        damage(sim);
    } else {
        shrink(sim);
    }
}

bool sim_lives_run(struct sim *sim)
{
    uint64_t n_steps;

    sim_random_fork(&sim->random, "lives", 0, &sim->lives.random);
    n_steps = sim_random_range(&sim->lives.random, 2, STEPS_MAX);
    sim_clients_open(sim, (unsigned)sim_random_range(&sim->lives.random, 1, 3));
    begin(sim);
    for (uint64_t i = 0; i < n_steps && !sim->failed; i++) {
        if (!sim->faults.active) {
            sim_faults_start(sim);
        }
        linger(sim, 2000);
        if (i == 0 || chance(sim, 920)) {
            step(sim);
            replace_all(sim);
        } else {
            lose_majority(sim);
            if (!restore(sim)) {
                return false;
            }
        }
    }
    return !sim->failed;
}
