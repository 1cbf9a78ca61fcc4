/* The environment of a simulated process: struct node_io, the replica's events
 * on their way to the service, and the hooks of its disk. sim_node.c starts and
 * ends the process. */
#include "tests/sim/sim.h"
#include "tests/sim/sim_daemon.h"
#include "tests/sim/sim_node_private.h"

#include "node/session/core.h"
#include "node/wire/compressed.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* ---- time ---- */

static uint64_t local_us(const struct sim_node *n, uint64_t us)
{
    return us + (uint64_t)((int64_t)(us / 1000) * n->drift_ppm / 1000);
}

/* Like node/net/run_clock.h, the clock skips long pauses. It still counts their
 * beginning, because the checks read it before the length is known. */
uint64_t sim_node_skipped_ms(const struct sim_node *n)
{
    enum { COUNTED_MS = 1500 };
    uint64_t ms = local_us(n, n->sim->clock.now_us) / 1000 -
                  local_us(n, n->paused_at_us) / 1000;

    return n->skipped_ms + (n->paused && ms > COUNTED_MS ? ms - COUNTED_MS : 0);
}

uint64_t sim_node_now_ms(const struct sim_node *n)
{
    return n->monotonic_base + local_us(n, n->sim->clock.now_us) / 1000 -
           sim_node_skipped_ms(n);
}

/* ---- struct node_io ---- */

static uint64_t io_now_ms(void *ctx)
{
    return sim_node_now_ms(ctx);
}

static uint64_t io_now_us(void *ctx)
{
    struct sim_node *n = ctx;

    if (n->sim->options.snapshot_work_us != 0) {
        n->work_us += 999;
    }
    return n->monotonic_base * 1000 + local_us(n, n->sim->clock.now_us) +
           n->n_clock_reads++ - sim_node_skipped_ms(n) * 1000;
}

/* Where snapshots are to be slow, each of their steps takes as long as 8 KiB at
 * that rate. Only the difference between two readings of a job counts. */
static uint64_t io_job_us(void *ctx)
{
    static uint64_t us;
    uint64_t rate = ((struct sim_node *)ctx)->sim->options.compact_rate_bytes;

    us += rate > 0 ? UINT64_C(8192) * 1000000 / rate : 0;
    return us;
}

static uint64_t io_paused_ms(void *ctx)
{
    return sim_node_skipped_ms(ctx);
}

static uint64_t io_boot_us(void *ctx)
{
    struct sim_node *n = ctx;

    return io_now_us(n) + (n->sim->slept_ms + sim_node_skipped_ms(n)) * 1000;
}

static uint64_t io_cpu_us(void *ctx)
{
    return ((struct sim_node *)ctx)->processor_us;
}

/* With snapshot_work_us, applying seems slow: 1 ms for each reading. */
/* Statistics read it so often that a reading must take no time. */
static uint64_t io_fine_us(void *ctx)
{
    struct sim_node *n = ctx;

    return n->monotonic_base * 1000 + local_us(n, n->sim->clock.now_us) +
           n->n_clock_reads - sim_node_skipped_ms(n) * 1000;
}

static uint64_t io_coarse_us(void *ctx)
{
    struct sim_node *n = ctx;
    uint64_t us = io_now_us(n);

    return us + n->work_us;
}

uint64_t sim_true_ms(const struct sim *sim)
{
    return 1700000000000 + sim->slept_ms + sim->clock.now_us / 1000;
}

uint64_t sim_node_wall_ms(const struct sim_node *n)
{
    int64_t drift_ms =
        (int64_t)n->sim->clock.now_us * n->wall_drift_permille / 1000000;

    return sim_true_ms(n->sim) + (uint64_t)(n->clock_skew_ms + drift_ms);
}

static uint64_t io_clock_ms(void *ctx)
{
    struct sim_node *n = ctx;
    int64_t *most_ms = &n->sim->clock_bound.wrong_lag_ms;
    int64_t lag_ms = (int64_t)(sim_true_ms(n->sim) - sim_node_wall_ms(n));

    if (n->id <= n->sim->options.n_wrong_clocks && lag_ms > *most_ms) {
        *most_ms = lag_ms;
    }
    return sim_node_wall_ms(n);
}

static uint64_t io_random(void *ctx)
{
    return sim_random_next(&((struct sim_node *)ctx)->random);
}

static bool io_send(void *ctx, uint64_t id, const struct wire_frame *frame)
{
    struct sim_node *n = ctx;
    unsigned to = (unsigned)member_number(id);
    struct wire_frame plain = *frame; /* the checks read only its head */
    bool sent;

    if (n->dying || n->stopping || !n->up) {
        return false;
    }
    if (frame->head[0] == COMPRESSED_MAGIC) {
        COVER(message_compressed);
        plain.head_size -= COMPRESSED_PREFIX_SIZE;
        memcpy(plain.head, frame->head + COMPRESSED_PREFIX_SIZE,
               plain.head_size);
    }
    if (!n->life.is_stray) {
        sim_check_sent(n, to, &plain);
    }
    sent = (n->transport == NULL ||
            sim_transport_is_connected(n->transport, id)) &&
           sim_net_send(&n->sim->net, n->id, to, frame);
    if (sent && plain.head[0] == WIRE_APPEND_ENTRIES_RESULT &&
        sim_node_is_starting(n)) {
        COVER(ack_in_start_load);
    }
    if (sent) {
        sim_failpoint_sent(n, &plain);
    }
    return sent;
}

static uint64_t io_queued_bytes(void *ctx, uint64_t id, enum wire_lane lane)
{
    struct sim_node *n = ctx;
    uint64_t to = member_number(id);

    if (to == 0 || to > n->sim->options.n_nodes || to == n->id) {
        return 0;
    }
    return sim_net_queued(&n->sim->net, n->id, (unsigned)to, lane);
}

static void io_work(void *ctx, void (*work)(void *arg), void (*done)(void *arg),
                    void *arg)
{
    struct sim_node *n = ctx;
    struct sim_job *job = calloc(1, sizeof *job);
    uint64_t load_us =
        n->loads_next ? n->sim->options.load_ms * UINT64_C(1000) : 0;

    assert(job != NULL);
    job->number = n->n_jobs++;
    job->work = work;
    job->done = done;
    job->arg = arg;
    job->next = n->jobs;
    n->jobs = job;
    n->loads_next = false;
    load_us += sim_random_below(&n->disk.random, n->job_us_max);
    sim_node_schedule(n, load_us + sim_random_delay(&n->disk.random, 5, 5000),
                      SIM_NODE_WORK, job->number);
}

static void io_fatal(void *ctx, const struct err_info *info)
{
    struct sim_node *n = ctx;
    /* A full disk ends a node only if it cannot continue: when a snapshot
     * that libraft has accepted cannot be adopted. */
    bool explained =
        n->disk.frozen ||
        (info->code == ERR_NOSPACE && n->was_full &&
         strncmp(info->message, "installing", 10) == 0) ||
        n->disk.stats.n_errors_injected > n->errors_before ||
        (info->code == ERR_CORRUPT &&
         (n->corruption.path[0] != '\0' ||
          (n->sim->options.damages && n->was_damaged))) ||
        (info->code == ERR_NOTFOUND && n->sim->options.damages &&
         n->was_damaged &&
         (strstr(info->message, "cannot open snapshot") != NULL ||
          strstr(info->message, "cannot adopt the snapshot") != NULL)) ||
        sim_data_loss_explains(n, info->message);

    if (sim_data_loss_explains(n, info->message)) {
        n->data_was_lost = true; /* the next start takes the leader's data */
    }
    sim_trace(n->sim, "n%u fatal: %s", n->id, info->message);
    if (!explained) {
        sim_fail(n->sim, "node %u ended itself without a fault: %s", n->id,
                 info->message);
    }
    sim_node_crash(n, false, "fatal");
}

static void cover_line(const char *line)
{
    static const struct {
        const char *start;
        enum sim_cover_point point;
    } table[] = {
        {"leader_loss_confirmed", SIM_COVER_leader_loss_confirmed},
        {"leader_silence_confirmed", SIM_COVER_leader_silence_confirmed},
        {"leader_elected ", SIM_COVER_leader_elected},
        {"leader_transfer_done", SIM_COVER_leadership_transferred},
        {"leader_stuck ", SIM_COVER_sick_leader_stuck},
        {"leader_slow ", SIM_COVER_sick_leader_slow},
        {"snapshot_taken", SIM_COVER_snapshot_taken},
        {"snapshots_merged", SIM_COVER_snapshots_merged},
        {"snapshot_fetch_started", SIM_COVER_snapshot_fetch_started},
        {"snapshot_fetch_ended", SIM_COVER_snapshot_fetch_ended},
        {"backlog_skipped", SIM_COVER_backlog_skipped},
        {"log_reset", SIM_COVER_log_reset},
        {"voting_suspended", SIM_COVER_voting_suspended},
        {"voting_resumed ", SIM_COVER_voting_resumed},
    };

    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        if (strncmp(line, table[i].start, strlen(table[i].start)) == 0) {
            sim_cover_counts[table[i].point]++;
        }
    }
    {
        const char *torn = strstr(line, "torn_bytes=");
        if (torn != NULL && torn[11] != '0') {
            COVER(tail_cut);
        }
    }
}

static void io_event(void *ctx, enum event_level level, const char *line)
{
    struct sim_node *n = ctx;

    (void)level;
    sim_trace(n->sim, "n%u %s", n->id, line);
    if (strncmp(line, "leader_elected term=", 20) == 0) {
        sim_check_elected(n);
    } else if (strncmp(line, "voting_resumed ", 15) == 0 &&
               strstr(line, "later_term") != NULL) {
        n->lossy = false; /* also if it crashes in this event */
    } else if (strncmp(line, "snapshot_load_started ", 22) == 0) {
        n->loads_next = true;
    } else if (strncmp(line, "state_diverged peer=", 20) == 0 &&
               !n->is_corrupted &&
               !n->sim->nodes[member_number(strtoull(line + 20, NULL, 10))]
                    .is_corrupted) {
        sim_fail(n->sim, "node %u gives a false alarm: %s", n->id, line);
    }
    if (!n->dying) {
        cover_line(line);
        sim_failpoint_trace(n, line);
    }
}

void sim_node_make_io(struct sim_node *n, struct node_io *io)
{
    *io = (struct node_io){
        .ctx = n,
        .now_ms = io_now_ms,
        .clock_ms = io_clock_ms,
        .random = io_random,
        .send = io_send,
        .queued_bytes = io_queued_bytes,
        .work = io_work,
        .fatal = io_fatal,
        .event = io_event,
        .event_level_max = n->sim->options.trace ? EVENT_DEBUG : EVENT_INFO,
        .now_us = io_now_us,
        .fine_us = io_fine_us,
        .coarse_us = io_coarse_us,
        .boot_us = io_boot_us,
        .paused_ms = io_paused_ms,
        .job_us = io_job_us,
        .cpu_us = io_cpu_us,
    };
}

/* ---- events of the replica, watched and passed on ---- */

/* Replies that clients of the node have not taken yet. */
static size_t output_bytes(const struct sim_node *n)
{
    const struct sim *sim = n->sim;
    size_t size = 0;

    for (unsigned i = 0; i < sim->n_clients; i++) {
        const struct sim_client *c = &sim->clients[i];
        if (c->session != NULL && c->node == n->id) {
            size += buffer_size(session_output(c->session));
        }
    }
    return size;
}

static void on_applying(void *ctx, const struct proposal *p)
{
    struct sim_node *n = ctx;
    size_t before = output_bytes(n);

    n->service_events.applying(n->service_events.ctx, p);
    if (output_bytes(n) > before) {
        COVER(read_before_write);
    }
    if (n->replica != NULL) {
        cost_check_begin(&n->cost, replica_machine(n->replica));
    }
}

static void on_applied(void *ctx, uint64_t index, uint64_t term,
                       const struct proposal *p, struct buffer *reply)
{
    struct sim_node *n = ctx;

    if (!n->life.is_stray) {
        sim_check_applied(n, index, term, p, reply);
    }
    n->work_us += n->entry_us;
    n->uncharged_us += n->entry_us;
    n->service_events.applied(n->service_events.ctx, index, term, p, reply);
    sim_subscriber_applied(n, p, index);
    if (sim_once_is_used(n->sim) && n->replica != NULL &&
        n->sim->faults.active) {
        sim_once_act(n);
        sim_mirror_act(n);
    }
}

static bool on_may_skip_log(void *ctx, const struct proposal *request)
{
    struct sim_node *n = ctx;
    bool may = n->leader_events.may_skip_log(n->leader_events.ctx, request);

    if (may && !request->needs_trial) {
        COVER(poll_tried);
    }
    return may;
}

static void on_unlogged(void *ctx, const struct proposal *p, bool is_applying)
{
    struct sim_node *n = ctx;

    if (!is_applying && p->origin != service_core(n->service)->self_id) {
        COVER(unlogged_result_forwarded);
    }
    sim_script_unlogged(n, p, is_applying);
    n->leader_events.unlogged(n->leader_events.ctx, p, is_applying);
}

static void on_snapshot_installed(void *ctx, uint64_t index, uint64_t term)
{
    struct sim_node *n = ctx;

    if (service_level(n->service) == 0) { /* the load of the start */
        n->began_damaged = false;
    } else {
        COVER(snapshot_installed);
        n->n_installed++;
    }
    if (!n->life.is_stray) {
        sim_check_snapshot_installed(n, index, term);
    }
    n->service_events.snapshot_installed(n->service_events.ctx, index, term);
    sim_subscriber_installed(n);
}

static void on_changed(void *ctx)
{
    struct sim_node *n = ctx;

    n->service_events.changed(n->service_events.ctx);
}

static void on_space(void *ctx)
{
    struct sim_node *n = ctx;

    n->service_events.room(n->service_events.ctx);
}

static void on_message(void *ctx, const struct wire_message *m, void *block)
{
    struct sim_node *n = ctx;

    n->service_events.message(n->service_events.ctx, m, block);
}

static void on_event_peer(void *ctx, uint64_t id, bool connected)
{
    struct sim_node *n = ctx;

    n->service_events.peer(n->service_events.ctx, id, connected);
}

static void on_drained(void *ctx)
{
    struct sim_node *n = ctx;

    n->service_events.drained(n->service_events.ctx);
    sim_node_drained(n);
}

static void on_transferred(void *ctx, bool done)
{
    struct sim_node *n = ctx;
    n->service_events.transferred(n->service_events.ctx, done);
}

static const struct command_events *on_listeners(void *ctx)
{
    struct sim_node *n = ctx;

    return n->service_events.listeners(n->service_events.ctx);
}

static void on_diverged(void *ctx, const char *text)
{
    struct sim_node *n = ctx;

    if (!n->is_corrupted) {
        sim_fail(n->sim, "node %u stops although it is right: %s", n->id, text);
    }
    sim_node_crash(n, false, "diverged");
}

static bool on_is_awaited(void *ctx, uint64_t index)
{
    struct sim_node *n = ctx;

    return n->service_events.is_awaited(n->service_events.ctx, index);
}

static const struct command_events *on_trial_listeners(void *ctx)
{
    struct sim_node *n = ctx;

    return n->leader_events.listeners(n->leader_events.ctx);
}

void sim_node_make_events(struct sim_node *n, struct replica_events *events)
{
    n->leader = service_leader(n->service);
    n->leader_events = n->leader->events;
    n->leader->events = (struct leader_events){.ctx = n,
                                               .may_skip_log = on_may_skip_log,
                                               .unlogged = on_unlogged,
                                               .listeners = on_trial_listeners};
    *events = (struct replica_events){
        .ctx = n,
        .applying = on_applying,
        .applied = on_applied,
        .is_awaited = on_is_awaited,
        .snapshot_installed = on_snapshot_installed,
        .changed = on_changed,
        .room = on_space,
        .message = on_message,
        .peer = on_event_peer,
        .drained = on_drained,
        .transferred = on_transferred,
        .diverged = on_diverged,
        .diverged_ctx = n,
        .listeners = on_listeners,
    };
}

/* ---- hooks of the disk ---- */

static void on_disk_operation(void *ctx, enum sim_disk_operation operation,
                              const char *path, bool after)
{
    struct sim_node *n = ctx;
    static const char *const names[] = {
        "create", "write",    "sync",   "truncate", "fill", "rename",
        "unlink", "sync_dir", "submit", "complete", "read"};
    bool inside = n->inside;

    if (after && n->sim->options.trace) {
        sim_trace(n->sim, "n%u disk %s %s", n->id,
                  names[__builtin_ctz(operation)], path);
    }
    if (operation == SIM_DISK_READ) {
        if (n->up && strstr(path, "/log/") != NULL) {
            COVER(log_read_back);
        }
        return;
    }
    /* A queued write completes outside the node's code. If a failpoint is
     * reached there, the disk function must return before the node is taken
     * down. */
    n->inside = true;
    sim_failpoint_disk(n, operation, path, after);
    n->inside = inside;
}

static void on_disk_completed(void *ctx)
{
    struct sim_node *n = ctx;

    /* A failpoint may have been reached outside any event of the node. */
    if (n->dying && !n->inside && (n->up || n->opening)) {
        sim_node_take_down(n);
        return;
    }
    if (n->up) {
        sim_node_schedule(n, 0, SIM_NODE_POLL, 0);
    }
}

static void on_disk_misuse(void *ctx, const char *text)
{
    struct sim_node *n = ctx;

    sim_fail(n->sim, "node %u misuses its disk: %s", n->id, text);
}

void sim_node_make_hooks(struct sim_node *n, struct sim_disk_hooks *hooks)
{
    *hooks = (struct sim_disk_hooks){.ctx = n,
                                     .operation = on_disk_operation,
                                     .completed = on_disk_completed,
                                     .misuse = on_disk_misuse};
}
