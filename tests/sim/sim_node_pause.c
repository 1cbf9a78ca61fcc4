/* A node that handles no events for a while: paused by a fault, or busy. Large
 * entries take processor time: what a node writes to its log has a price for
 * each byte, and until it is paid, events wait.
 *
 * The timer continues a paused entry. It is delayed, so that an entry of 100
 * elements meets as many events as one of millions does. */
#include "tests/sim/sim.h"
#include "tests/sim/sim_node_private.h"

#include <assert.h>
#include <stdlib.h>

#include "node/replica/inspect.h"
#include "node/replica/state.h"
#include "node/session/intake.h"

/* Less work than this counts as none, to save events. */
enum { WORK_US_MIN = 200 };
enum { TRIAL_STEP_US = 100, SLOW_TRIAL_STEP_US = 20000 };

void sim_node_defer(struct sim_node *n, uint64_t kind, uint64_t arg)
{
    struct sim_deferred *d = calloc(1, sizeof *d);

    assert(d != NULL);
    d->kind = kind;
    d->arg = arg;
    *n->deferred_tail = d;
    n->deferred_tail = &d->next;
}

void sim_node_drop_deferred(struct sim_node *n)
{
    while (n->deferred != NULL) {
        struct sim_deferred *d = n->deferred;
        n->deferred = d->next;
        free(d);
    }
    n->deferred_tail = &n->deferred;
}

/* Deliver what was missed, in any order: messages first, or timers, clients and
 * completions first. */
static void catch_up(struct sim_node *n)
{
    bool messages_first = sim_random_chance(&n->random, 500);
    struct sim_deferred *d = n->deferred;

    if (messages_first) {
        sim_net_pause(&n->sim->net, n->id, false);
    }
    n->deferred = NULL;
    n->deferred_tail = &n->deferred;
    while (d != NULL) {
        struct sim_deferred *next = d->next;
        sim_clock_after(&n->sim->clock, 0, sim_node_due, n, d->kind, d->arg);
        free(d);
        d = next;
    }
    if (!messages_first) {
        sim_net_pause(&n->sim->net, n->id, false);
    }
}

void sim_node_pause(struct sim_node *n, bool paused)
{
    if (!n->up || n->paused == paused) {
        return;
    }
    sim_trace(n->sim, "n%u %s", n->id, paused ? "paused" : "resumed");
    n->at_risk.was_paused = true;
    if (sim_node_skipped_ms(n) > n->skipped_ms) {
        n->skipped_ms = sim_node_skipped_ms(n);
        COVER(pause_skipped);
    }
    n->paused_at_us = n->sim->clock.now_us;
    n->paused = paused;
    if (paused) {
        sim_net_pause(&n->sim->net, n->id, true);
        COVER(pause);
        if (replica_is_leader(n->replica)) {
            COVER(pause_leader);
        }
    } else if (!n->busy) {
        catch_up(n);
    }
}

/* A loop reads its sockets between two steps of work. Under an overload, these
 * moments are too short for a simulated client to meet one. */
bool sim_node_takes_input(const struct sim_node *n)
{
    return !n->paused && !sim_node_is_starting(n) &&
           (!n->busy || n->sim->long_write_us > 0);
}

bool sim_node_is_in_trial(const struct sim_node *n)
{
    return n->replica != NULL && trial_is_active(n->leader);
}

bool sim_node_is_in_entry(const struct sim_node *n)
{
    return n->replica != NULL &&
           (machine_state(n->replica->machine) == MACHINE_APPLYING ||
            trial_is_active(n->leader));
}

void sim_node_stepped(struct sim_node *n)
{
    struct sim *sim = n->sim;

    if (n->dying || !sim_node_is_in_entry(n)) {
        return;
    }
    COVER(entry_paused);
    if (trial_is_active(n->leader) && n->leader->trial.cancelled) {
        COVER(leader_changed_in_trial);
    }
    if (sim->faults.active && n->step_at_us <= sim->clock.now_us) {
        uint64_t trial_us = sim->clock.now_us < sim->faults.slow_until_us
                                ? SLOW_TRIAL_STEP_US
                                : TRIAL_STEP_US;

        /* Even a short script pauses dozens of times. */
        n->step_at_us =
            sim->clock.now_us +
            (trial_is_active(n->leader) ? trial_us : sim->options.step_us);
        if (trial_is_active(n->leader) &&
            sim_random_chance(&sim->client_random, 2) &&
            leader_kill_script(n->leader) == 0) {
            sim_trace(sim, "n%u kills a script", n->id);
            sim->faults.n_refusing++;
        }
        sim_fault_in_entry(n);
    }
}

void sim_node_watch_entry(struct sim_node *n)
{
    uint64_t now_us = n->sim->clock.now_us;

    if (n->was_in_entry && replica_is_loading(n->replica)) {
        COVER(install_in_entry);
    }
    n->was_in_entry = sim_node_is_in_entry(n);
    if (n->replica == NULL || machine_is_committed(n->replica->machine)) {
        n->backlog_due_us = 0;
    } else if (n->backlog_due_us == 0) {
        n->backlog_due_us = now_us + INTAKE_OVERLOAD_MS * UINT64_C(1000);
    } else if (now_us >= n->backlog_due_us) {
        n->sim->backlog_us = now_us;
    }
}

void sim_node_charge(struct sim_node *n)
{
    struct raftlog_stats log;
    uint64_t us;

    if (n->uncharged_us > 0 && !n->busy) {
        sim_node_block(n, n->uncharged_us, true);
        n->uncharged_us = 0;
    }
    if (n->sim->options.work_ns_per_byte == 0) {
        return;
    }
    raftlog_get_stats(replica_inspect(n->replica).log, &log);
    us = (log.written_bytes - n->written_seen) *
         n->sim->options.work_ns_per_byte / 1000;
    n->written_seen = log.written_bytes;
    if (us >= WORK_US_MIN) {
        sim_node_block(n, us, true);
    }
}

void sim_node_block(struct sim_node *n, uint64_t us, bool is_work)
{
    if (n->busy || n->paused) {
        return;
    }
    n->busy = true;
    sim_net_pause(&n->sim->net, n->id, true);
    sim_node_schedule(n, us, SIM_NODE_READY, 0);
    if (is_work) {
        n->processor_us += us;
        COVER(node_busy);
    }
}

void sim_node_ready(struct sim_node *n)
{
    n->busy = false;
    if (!n->paused) {
        catch_up(n);
    }
}
