/* A simulated process: a replica, its service and their environment.
 *
 * Normal case: an event (message, timer, disk completion, finished job, client
 * request) enters the node, calls the replica or the service, and leaves:
 * replica_flush, invariants, next timer.
 *
 * A crash during an event freezes the disk and stops all messages (`dying`).
 * The code runs on without effect until the event is over. Then the process is
 * taken down: sessions, replica_abandon, service_free, remaining jobs (their
 * file operations fail), and last the disk decides what survives. So a crash
 * can hit between any two operations of a blocking function. Events of an
 * earlier lifetime are recognized by its number. */
#include "tests/sim/sim.h"
#include "tests/sim/sim_daemon.h"
#include "tests/sim/sim_node_private.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/replica/state.h"
#include "node/session/core.h"
#include "node/snapshots/private.h"
#include "util/block.h"
#include "raftlog/internal.h"
#include "tests/lib/defaults.h"

/* A node whose timer fires this often in a second is in a busy loop. */
enum { TIMERS_PER_SECOND_MAX = 20000, LIFE_SHIFT = 8 };

void sim_node_schedule(struct sim_node *n, uint64_t delay_us,
                       enum sim_node_event kind, uint64_t arg)
{
    sim_clock_after(&n->sim->clock, delay_us, sim_node_due, n,
                    (uint64_t)kind | n->lifetime << LIFE_SHIFT, arg);
}

/* ---- start ---- */

static void make_options(struct sim_node *n, struct replica_options *o,
                         struct cluster_member *servers, char *dir,
                         size_t dir_size)
{
    const struct sim_options *s = &n->sim->options;

    *o = defaults_replica();
    memset(servers, 0, SIM_NODES_MAX * sizeof *servers);
    for (unsigned i = 0; i < s->n_members; i++) {
        servers[i].id = i + 1;
        snprintf(servers[i].address, sizeof servers[i].address, "n%u:1", i + 1);
        servers[i].role = RAFT_VOTER;
    }
    snprintf(dir, dir_size, "/n%u/data", n->id);
    o->id = n->id;
    o->data_dir = dir;
    memcpy(o->cluster_id, "simulated-clustr", RAFTLOG_CLUSTER_ID_SIZE);
    o->initial = servers;
    o->n_initial = n->id <= s->n_members ? s->n_members : 0;
    o->election_timeout_ms = s->election_timeout_ms;
    o->election_timeout_min_ms = s->election_timeout_min_ms;
    o->segment_bytes = s->segment_bytes;
    o->cache_bytes = s->cache_bytes;
    o->compresses_log = (s->seed + n->id) % 3 != 0;
    o->snapshots.snapshot_log_bytes = s->snapshot_log_bytes;
    o->snapshots.snapshot_entries = s->snapshot_entries;
    if (s->snapshot_work_us > 0) {
        o->snapshots.snapshot_work_us = s->snapshot_work_us;
    }
    o->snapshots.trailing_entries = s->trailing_entries;
    o->snapshots.bounds_trailing = s->bounds_trailing;
    o->snapshots.may_hide_quota = n->expects_quota;
    o->snapshots.log_retention_bytes = s->log_retention_bytes;
    o->snapshots.log_retention_ms = s->log_retention_ms;
    if (s->compact_rate_bytes > 0) {
        o->snapshots.compact_rate_bytes = s->compact_rate_bytes;
    }
    if (s->inflight_entries > 0) {
        o->inflight_entries = s->inflight_entries;
    }
    o->transaction_step_us = 1; /* one command of a transaction */
    o->sync = n->sync;
    o->leader_priority = n->priority;
    o->compresses_links = (s->seed + n->id) % 3 != 0; /* leaders differ */
    o->replaces_sick_leader = !s->keeps_sick_leader;
}

static void reset_lifetime(struct sim_node *n)
{
    n->lifetime++;
    n->dying = false;
    n->dying_by_power = false;
    n->timer_at_us = UINT64_MAX;
    n->health_ms = 0;
    n->flush_pending = false;
    n->busy = false;
    n->step_at_us = 0;
    n->was_in_entry = false;
    n->written_seen = 0;
    n->commit_seen = 0;
    n->applied_seen = 0;
    n->commit_checked = 0;
    n->truncations_seen = 0;
    n->log_first_seen = 0;
    n->segments_seen = 0;
    n->expired_seen = 0;
    n->was_leader = false;
    n->has_heard_clocks = false;
    n->clock_trip_ms = 0;
    memset(n->clock_heard_ms, 0, sizeof n->clock_heard_ms);
    memset(n->term_reads, 0, sizeof n->term_reads);
    n->errors_before = n->disk.stats.n_errors_injected;
    sim_random_fork(&n->sim->random, "node", n->lifetime << 8 | n->id,
                    &n->random);
}

/* The start failed: fine only when a fault was the reason. */
static void start_failed(struct sim_node *n, int rv,
                         const struct err_info *info)
{
    bool hit = n->disk.stats.n_errors_injected > n->errors_before;
    /* Damage must be reported as damage. */
    bool corrupted =
        n->corruption.path[0] != '\0' &&
        (rv == ERR_CORRUPT || rv == ERR_VERSION || rv == ERR_CLUSTER);
    bool explained =
        n->dying || (rv == ERR_NOSPACE && n->was_full) || hit || corrupted;

    sim_trace(n->sim, "n%u did not start: %s (%s)", n->id, info->message,
              err_name(rv));
    if (n->dying) {
        COVER(crash_in_open);
    } else if (hit) {
        COVER(disk_error_in_open);
    } else if (corrupted) {
        COVER(corruption_refused);
    }
    if (!explained) {
        sim_fail(n->sim, "node %u refuses to start: %s (%s)", n->id,
                 info->message, err_name(rv));
    }
    n->dying = true;
    sim_node_take_down(n);
}

static bool start(struct sim_node *n, bool defers_load);
static void run_done(struct sim_node *n, uint64_t number);

bool sim_node_is_starting(const struct sim_node *n)
{
    return n->up && replica_start_stage(n->replica) != REPLICA_STARTED;
}

/* The load takes start_load_ms, or down to half. Without that option it takes
 * no time. */
static void begin_load(struct sim_node *n)
{
    uint64_t us = n->sim->options.start_load_ms * UINT64_C(1000);
    struct sim_job *job = n->jobs;

    while (job->arg != replica_snapshots(n->replica)->installer) {
        job = job->next;
    }
    job->number = n->n_jobs++; /* cancels its event */
    if (us > 0) {
        sim_node_schedule(n, sim_random_range(&n->random, us / 2, us),
                          SIM_NODE_WORK, job->number);
    } else {
        job->work(job->arg);
        run_done(n, job->number);
    }
}

/* As the daemon does; call it outside the node. */
static void reopen_if_needed(struct sim_node *n)
{
    if (!n->up || replica_start_stage(n->replica) != REPLICA_MUST_REOPEN) {
        return;
    }
    n->was_damaged |= n->began_damaged;
    if (!n->was_damaged && n->corruption.path[0] == '\0' &&
        n->disk.stats.n_errors_injected == n->errors_before) {
        sim_fail(n->sim, "node %u cannot load snapshots without a fault",
                 n->id);
    }
    COVER(start_load_failed);
    sim_node_stop(n);
    if (!n->dying && !start(n, false) && n->sim->options.start_load_ms > 0) {
        sim_node_unrot(n); /* the operator has not seen the refusal at once */
    }
}

bool sim_node_start(struct sim_node *n)
{
    return start(n, true);
}

static bool start(struct sim_node *n, bool defers_load)
{
    struct cluster_member servers[SIM_NODES_MAX];
    struct service_options service_options = defaults_service();
    struct replica_events events;
    struct replica_options options;
    struct node_io io;
    struct err_info info = {0};
    char dir[32];
    int rv;

    if (n->up || n->life.is_off || n->sim->failed) {
        return n->up;
    }
    if (n->sim->options.relaxed_syncs &&
        sim_random_chance(&n->sim->faults.random, 400)) {
        n->sync = sim_sync_draw(n->sim, &n->sim->faults.random);
    }
    reset_lifetime(n);
    sim_disk_select(&n->disk);
    sim_node_make_io(n, &io);
    make_options(n, &options, servers, dir, sizeof dir);
    options.defers_load = defers_load;
    n->opening = true;
    n->inside = true;
    service_options.request_timeout_ms = n->sim->options.request_timeout_ms;
    service_options.stale_read_max_ms = n->sim->options.stale_read_max_ms;
    service_options.changes_bytes = 1024; /* so that a mirror falls behind */
    /* A script of sim_script.c must exceed this. */
    service_options.writes.script_memory_max = (uint64_t)128 << 20;
    service_options.writes.lua_may_grow = false;
    rv = service_new(&service_options, &io, NULL, NULL, &n->service);
    assert(rv == 0);
    service_events(n->service, &n->service_events);
    sim_node_make_events(n, &events);
    rv = n->sim->options.lives
             ? sim_daemon_open(n, &options, &io, &events, &info)
             : replica_open(&options, &io, &events, &n->replica, &info);
    n->opening = false;
    n->inside = false;
    if (rv != 0 || n->dying) {
        start_failed(n, rv, &info);
        return false;
    }
    service_attach(n->service, n->replica);
    n->unsynced = false;
    n->up = true;
    n->paused = false;
    sim_trace(n->sim, "n%u started lifetime=%llu", n->id,
              (unsigned long long)n->lifetime);
    n->began_damaged = n->was_damaged && sim_node_is_starting(n);
    if (!n->life.is_stray) {
        struct sim_corruption corruption = n->corruption;

        sim_check_started(n);
        if (n->began_damaged) {
            n->corruption = corruption; /* the load may yet find it */
        }
    }
    sim_net_start(&n->sim->net, n->id);
    if (sim_node_enter(n)) {
        if (n->daemon != NULL) {
            sim_daemon_tick(n);
        }
        if (sim_node_is_starting(n)) {
            begin_load(n);
        }
        sim_node_leave(n);
    }
    reopen_if_needed(n);
    return n->up;
}

/* ---- end ---- */

/* Jobs end with the process: the rest fails on the frozen disk. */
static void drain_jobs(struct sim_node *n)
{
    while (n->jobs != NULL) {
        struct sim_job *job = n->jobs;
        n->jobs = job->next;
        if (!job->worked) {
            job->work(job->arg);
        }
        job->done(job->arg);
        free(job);
    }
}

static void end_service(struct sim_node *n)
{
    struct service_stats stats;

    service_get_stats(n->service, &stats);
    sim_cover_counts[SIM_COVER_write_retried] += stats.n_retried;
    service_free(n->service);
    n->service = NULL;
    sim_daemon_close(n);
}

/* The power failure has taken unsynced data, or may have. */
static void drop_unsynced(struct sim_node *n)
{
    if (n->unsynced) {
        sim_data_loss_cut(n, n->durable_index, n->persisted_index);
        n->persisted_index = n->durable_index;
        n->lossy = true;
        n->unsynced = false;
    }
}

void sim_node_take_down(struct sim_node *n)
{
    bool was_up = n->up;

    sim_disk_select(&n->disk);
    sim_disk_freeze(&n->disk);
    n->inside = true;
    if (was_up && sim_node_is_in_entry(n)) {
        COVER(crash_in_entry);
    }
    if (sim_node_is_starting(n)) {
        COVER(crash_in_start_load);
    }
    if (was_up) {
        sim_check_crashed(n);
        n->was_damaged |= n->began_damaged;
    }
    if (n->dying_by_power) {
        drop_unsynced(n);
    }
    sim_clients_node_down(n);
    n->up = false;
    replica_abandon(n->replica);
    n->replica = NULL;
    drain_jobs(n);
    end_service(n);
    n->inside = false;
    n->lifetime++; /* Scheduled events are ignored. */
    sim_node_drop_deferred(n);
    n->paused = false;
    sim_disk_crash(&n->disk, n->dying_by_power);
    if (was_up) {
        sim_net_stop(&n->sim->net, n->id, n->dying_by_power);
    }
    if (n->dying_by_power) {
        COVER(power_failure);
    } else {
        COVER(process_crash);
    }
    n->failpoint.kind = SIM_AIM_NONE;
    n->sim->n_crashes++;
}

/* Durability is guaranteed only while a majority keeps its data. In runs that
 * rely on it, the process is killed instead. Without unsynced data, a power
 * failure takes nothing. A repair relies on that majority in every run: a
 * damaged node cannot lead, and suspended voters elect no node whose log is
 * worse than what the damaged node has left. */
static bool may_lose_power(const struct sim_node *n)
{
    const struct sim *sim = n->sim;
    bool may_cut_majority = sim->options.majority_cuts;
    unsigned n_lossy = 0;

    if (sim->options.lives) {
        return !sim->options.relaxed_syncs || sim_lives_can_spare_voter(sim);
    }
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        const struct sim_node *other = &sim->nodes[id];
        bool may_find_damage = other->was_damaged || other->began_damaged;

        n_lossy += (other->lossy || may_find_damage) && id != n->id;
        /* Damage takes the log from its first entry on. */
        may_cut_majority &= !may_find_damage && !sim_data_loss_took(other, 1);
    }
    return !sim->options.relaxed_syncs || may_cut_majority || !n->unsynced ||
           n_lossy + 1 <= (sim->options.n_members - 1) / 2;
}

void sim_node_crash(struct sim_node *n, bool power_failure, const char *why)
{
    if ((!n->up && !n->opening) || n->dying) {
        return;
    }
    n->unsynced =
        n->up ? sync_is_pending(replica_inspect(n->replica).log) : n->unsynced;
    if (n->stopping && n->up) {
        sim_check_crashed(n); /* a clean stop has synced since it began */
    }
    power_failure = power_failure && may_lose_power(n);
    n->life.lost_power |= power_failure && n->sim->options.relaxed_syncs;
    sim_trace(n->sim, "n%u %s: %s", n->id,
              power_failure ? "loses power" : "is killed", why);
    if (n->up && replica_is_leader(n->replica)) {
        COVER(crash_leader);
    }
    n->dying = true;
    n->dying_by_power = power_failure;
    n->had_power_failure |= power_failure;
    sim_disk_freeze(&n->disk);
    if (!n->inside) {
        sim_node_take_down(n);
    }
}

void sim_node_stop(struct sim_node *n)
{
    uint64_t n_errors = n->disk.stats.n_errors_injected;
    bool was_pending;

    if (!n->up || n->inside) {
        return;
    }
    was_pending = sync_is_pending(replica_inspect(n->replica).log);
    sim_trace(n->sim, "n%u stops", n->id);
    COVER(clean_stop);
    n->was_damaged |= n->began_damaged;
    sim_disk_select(&n->disk);
    n->inside = true;
    sim_check_crashed(n);
    sim_clients_node_down(n);
    n->stopping = true;
    replica_close(n->replica);
    n->up = false;
    n->replica = NULL;
    drain_jobs(n);
    end_service(n);
    n->inside = false;
    n->lifetime++;
    sim_node_drop_deferred(n);
    n->paused = false;
    n->stopping = false;
    n->failpoint.kind = SIM_AIM_NONE;
    if (!n->dying) {
        /* The end syncs all, if the disk lets it. */
        n->unsynced = was_pending && n->disk.stats.n_errors_injected > n_errors;
    } else if (n->dying_by_power) {
        drop_unsynced(n);
    }
    if (n->dying) {
        COVER(crash_in_stop);
    }
    /* Otherwise only releases locks. */
    sim_disk_crash(&n->disk, n->dying && n->dying_by_power);
    sim_net_stop(&n->sim->net, n->id, false);
}

void sim_node_wipe(struct sim_node *n)
{
    assert(!n->up);
    sim_disk_wipe(&n->disk);
    n->data_was_lost = true;
}

/* The sector of a flipped bit as it is now. */
static void read_sector(const struct sim_node *n, int around[SIM_SECTOR_BYTES])
{
    uint64_t begin = n->corruption.offset / SIM_SECTOR_BYTES * SIM_SECTOR_BYTES;

    for (unsigned i = 0; i < SIM_SECTOR_BYTES; i++) {
        around[i] = sim_disk_byte(&n->disk, n->corruption.path, begin + i);
    }
}

bool sim_node_rot(struct sim_node *n, const char *path, uint64_t offset,
                  unsigned bit)
{
    struct sim_corruption *corruption = &n->corruption;

    assert(!n->up && corruption->path[0] == '\0');
    if (!sim_disk_flip_bit(&n->disk, path, offset, bit)) {
        return false;
    }
    snprintf(corruption->path, sizeof corruption->path, "%s", path);
    corruption->offset = offset;
    corruption->bit = bit;
    n->was_damaged = true;
    read_sector(n, corruption->around);
    sim_trace(n->sim, "n%u bit %u of byte %llu of %s is flipped", n->id, bit,
              (unsigned long long)offset, path);
    return true;
}

void sim_node_unrot(struct sim_node *n)
{
    struct sim_corruption *corruption = &n->corruption;
    int around[SIM_SECTOR_BYTES];

    /* Not what was written over it since: the byte alone can be the same by
     * chance, and the repair would be the damage. */
    read_sector(n, around);
    if (corruption->path[0] != '\0' &&
        memcmp(around, corruption->around, sizeof around) == 0) {
        (void)sim_disk_flip_bit(&n->disk, corruption->path, corruption->offset,
                                corruption->bit);
        /* If a start has cut that frame as torn, its return is damage. */
        n->was_damaged = true;
        sim_trace(n->sim, "n%u flipped bit is repaired", n->id);
    }
    corruption->path[0] = '\0';
}

/* ---- running ---- */

bool sim_node_enter(struct sim_node *n)
{
    if (!n->up || n->sim->failed) {
        return false;
    }
    assert(!n->inside);
    n->inside = true;
    sim_disk_select(&n->disk);
    return true;
}

void sim_set_request_timeout(struct sim *sim, unsigned ms)
{
    sim->options.request_timeout_ms = ms;
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (sim->nodes[id].up) {
            service_core(sim->nodes[id].service)->options.request_timeout_ms =
                ms;
        }
    }
}

bool sim_node_is_slowed(const struct sim_node *n)
{
    return n->up && n->sim->options.snapshot_work_us != 0 &&
           n->applied_seen + 10 < replica_inspect(n->replica).commit;
}

/* When the node's own clock shows at_ms. */
static uint64_t wake_us(const struct sim_node *n, uint64_t at_ms)
{
    uint64_t now_ms = sim_node_now_ms(n);
    uint64_t wait_ms;

    if (at_ms <= now_ms) {
        return n->sim->clock.now_us + (sim_node_is_slowed(n) ? 20000 : 20);
    }
    wait_ms = at_ms - now_ms;
    if (wait_ms > 3600 * 1000) {
        wait_ms = 3600 * 1000;
    }
    return n->sim->clock.now_us + wait_ms * 1000;
}

static void arm_timer(struct sim_node *n)
{
    uint64_t at_ms = replica_deadline_ms(n->replica);
    uint64_t service_ms = service_deadline_ms(n->service);
    uint64_t at_us;

    if (service_ms < at_ms) {
        at_ms = service_ms;
    }
    if (at_ms == UINT64_MAX) {
        return;
    }
    at_us = wake_us(n, at_ms);
    if (at_us < n->step_at_us && sim_node_is_in_entry(n)) {
        at_us = n->step_at_us;
    }
    if (at_us < n->timer_at_us) {
        n->timer_at_us = at_us;
        sim_node_schedule(n, at_us - n->sim->clock.now_us, SIM_NODE_TIMER,
                          ++n->timer_number);
    }
}

static void flush(struct sim_node *n)
{
    if (!n->sim->options.flush_late) {
        replica_flush(n->replica);
    } else if (!n->flush_pending) {
        n->flush_pending = true;
        sim_node_schedule(n, sim_random_below(&n->random, 100), SIM_NODE_FLUSH,
                          0);
    }
}

static void report_peer(struct sim_node *n, unsigned id, bool connected)
{
    n->clock_heard_ms[id] = 0;
    replica_peer(n->replica, id, connected);
}

/* A server that a new configuration brought is dialled; here all links are
 * there already. */
static void greet_members(struct sim_node *n)
{
    for (unsigned id = 1; id <= n->sim->options.n_nodes && !n->dying; id++) {
        if (id != n->id && replica_is_disconnected(n->replica, id) &&
            sim_net_notified(&n->sim->net, n->id, id)) {
            report_peer(n, id, true);
        }
    }
}

void sim_node_leave(struct sim_node *n)
{
    if (!n->dying && n->daemon != NULL) {
        sim_daemon_flush(n);
    }
    if (!n->dying) {
        flush(n);
    }
    if (!n->dying && n->daemon == NULL &&
        n->sim->options.n_members < n->sim->options.n_nodes) {
        greet_members(n);
    }
    if (!n->dying && sim_node_is_starting(n) &&
        raft_state(&n->replica->raft) != RAFT_FOLLOWER) {
        sim_fail(n->sim, "node %u campaigns before it has loaded", n->id);
    }
    if (!n->dying && !n->life.is_stray) {
        sim_check_node(n);
        sim_node_watch_entry(n);
    }
    n->inside = false;
    if (n->dying) {
        sim_node_take_down(n);
        return;
    }
    arm_timer(n);
    sim_node_charge(n);
}

static void count_timer(struct sim_node *n)
{
    uint64_t now = n->sim->clock.now_us;

    if (now - n->timers_window_us > 1000000) {
        n->timers_window_us = now;
        n->timers_in_window = 0;
    }
    if (++n->timers_in_window > TIMERS_PER_SECOND_MAX) {
        sim_fail(n->sim, "node %u fires its timer in a busy loop", n->id);
    }
}

/* As the daemon does. Without it, a node gets no pulses and offers. */
static void send_health(struct sim_node *n, uint64_t now)
{
    if (now < n->health_ms + n->sim->options.health_ms) {
        return;
    }
    n->health_ms = now;
    for (unsigned id = 1; id <= n->sim->options.n_nodes; id++) {
        if (id != n->id) {
            replica_send_health(n->replica, replica_member_id(n->replica, id),
                                true);
        }
    }
}

static void fire_timer(struct sim_node *n)
{
    uint64_t now = sim_node_now_ms(n);

    count_timer(n);
    n->timer_at_us = UINT64_MAX;
    if (replica_deadline_ms(n->replica) <= now) {
        replica_timer(n->replica);
        sim_node_stepped(n);
    }
    if (!n->dying) {
        replica_compare_states(n->replica);
        send_health(n, now);
    }
    if (!n->dying && service_deadline_ms(n->service) <= now) {
        service_timer(n->service);
    }
}

static struct sim_job *find_job(struct sim_node *n, uint64_t number)
{
    struct sim_job *job = n->jobs;

    while (job != NULL && job->number != number) {
        job = job->next;
    }
    return job;
}

static void run_work(struct sim_node *n, uint64_t number)
{
    struct sim_job *job = find_job(n, number);

    if (job == NULL) {
        return; /* see begin_load */
    }
    if (n->disk.hangs) {
        sim_node_schedule(n, 100 * 1000, SIM_NODE_WORK, number);
        return;
    }
    job->work(job->arg);
    job->worked = true;
    if (!n->dying) {
        sim_node_schedule(n, sim_random_delay(&n->disk.random, 5, 3000),
                          SIM_NODE_DONE, number);
    }
}

static void run_done(struct sim_node *n, uint64_t number)
{
    struct sim_job *job = find_job(n, number);
    struct sim_job **at = &n->jobs;

    while (*at != job) {
        at = &(*at)->next;
    }
    *at = job->next;
    job->done(job->arg);
    free(job);
}

void sim_node_due(void *ctx, uint64_t kind_and_lifetime, uint64_t arg)
{
    struct sim_node *n = ctx;
    enum sim_node_event kind = kind_and_lifetime & ((1u << LIFE_SHIFT) - 1);

    if (kind_and_lifetime >> LIFE_SHIFT != n->lifetime || !n->up) {
        return;
    }
    if (kind == SIM_NODE_TIMER && arg != n->timer_number) {
        return; /* An earlier one was armed instead. */
    }
    if (kind == SIM_NODE_READY) {
        sim_node_ready(n);
        return;
    }
    if (n->paused || n->busy) {
        sim_node_defer(n, kind_and_lifetime, arg);
        return;
    }
    if (!sim_node_enter(n)) {
        return;
    }
    switch (kind) {
    case SIM_NODE_TIMER:
        fire_timer(n);
        break;
    case SIM_NODE_POLL:
        service_hold(n->service);
        replica_poll(n->replica);
        service_release(n->service);
        break;
    case SIM_NODE_WORK:
        run_work(n, arg);
        break;
    case SIM_NODE_DONE:
        run_done(n, arg);
        break;
    case SIM_NODE_FLUSH:
        replica_flush(n->replica);
        break;
    case SIM_NODE_CLIENT:
        if (sim_node_is_starting(n)) { /* it waits in the kernel */
            sim_node_call_client(n, 20 * 1000, arg);
        } else {
            sim_client_due(&n->sim->clients[arg], n);
        }
        break;
    case SIM_NODE_TICK:
        sim_daemon_tick(n);
        break;
    case SIM_NODE_READY:
        break;
    }
    sim_node_leave(n);
    /* Cleared after leave, which would otherwise request the next flush. */
    if (kind == SIM_NODE_FLUSH) {
        n->flush_pending = false;
    }
    reopen_if_needed(n);
}

void sim_node_call_client(struct sim_node *n, uint64_t delay_us,
                          uint64_t client)
{
    sim_node_schedule(n, delay_us, SIM_NODE_CLIENT, client);
}

void sim_node_receive(struct sim_node *n, unsigned from, void *block,
                      size_t size)
{
    uint64_t id =
        n->transport != NULL ? sim_transport_peer(n->transport, from) : from;

    if (id != 0 && sim_node_enter(n)) {
        service_hold(n->service);
        replica_receive(n->replica, id, block, size);
        service_release(n->service);
        sim_node_leave(n);
    }
}

void sim_node_peer(struct sim_node *n, unsigned peer, bool connected)
{
    /* Also during a pause: sim_net.c does not notify paused nodes, so the node
     * learns of it late. */
    if (sim_node_enter(n)) {
        if (n->transport != NULL) {
            sim_transport_link(n->transport, peer, connected);
        } else {
            report_peer(n, peer, connected);
        }
        sim_node_leave(n);
    }
}

struct raftlog_sync_policy sim_sync_draw(const struct sim *sim,
                                         struct sim_random *random)
{
    struct raftlog_sync_policy p = {
        (enum raftlog_sync)sim_random_below(random, 3),
        sim_random_range(random, 1, 60), sim_random_delay(random, 20, 3000)};
    /* One node that syncs always keeps everything for the others. */
    if (sim->options.majority_cuts && p.policy == RAFTLOG_SYNC_ALWAYS &&
        sim_random_chance(random, 800)) {
        p.policy = RAFTLOG_SYNC_INTERVAL;
    }
    return p;
}

void sim_node_set_sync(struct sim_node *n,
                       const struct raftlog_sync_policy *policy)
{
    n->sync = *policy;
    if (n->up && !n->paused && sim_node_enter(n)) {
        sim_trace(n->sim, "n%u syncs %s", n->id,
                  raftlog_sync_name(policy->policy));
        (void)raftlog_set_sync(replica_inspect(n->replica).log, policy);
        sim_node_leave(n);
    }
}

void sim_node_set_priority(struct sim_node *n, unsigned priority)
{
    sim_trace(n->sim, "n%u has priority %u", n->id, priority);
    n->priority = priority;
    if (n->up) {
        n->replica->options.leader_priority = priority;
    }
}

/* ---- init and close ---- */

void sim_node_init(struct sim_node *n, struct sim *sim, unsigned id)
{
    struct sim_disk_hooks hooks;
    struct sim_random random;

    memset(n, 0, sizeof *n);
    n->sim = sim;
    n->id = id;
    n->priority = defaults_replica().leader_priority;
    n->deferred_tail = &n->deferred;
    sim_node_make_hooks(n, &hooks);
    sim_disk_init(&n->disk, id, &sim->random, &sim->clock, &hooks);
    sim_random_fork(&sim->random, "clock", id, &random);
    n->monotonic_base = sim_random_below(&random, 1000000000);
    n->drift_ppm = (int64_t)sim_random_below(&random, 2001) - 1000;
    if (id <= sim->options.n_wrong_clocks && sim_random_chance(&random, 500)) {
        n->wall_drift_permille = (int64_t)sim_random_below(&random, 1001) - 500;
    }
    sim_node_set_wall(n, (int64_t)sim_random_below(
                             &random, 2 * sim->options.skew_ms_max + 1) -
                             (int64_t)sim->options.skew_ms_max);
}

void sim_node_close(struct sim_node *n)
{
    if (n->up) {
        /* After a failure the node may be in any state: no more checks. */
        n->dying = true;
        sim_node_take_down(n);
    }
    sim_node_drop_deferred(n);
    sim_data_loss_close(n);
    sim_disk_close(&n->disk);
}
