#include "tests/lib/harness.h"

#include <assert.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/block.h"
#include "raftlog/internal.h"
#include "tests/lib/defaults.h"

static uint64_t io_now(void *ctx)
{
    const struct harness *s = ctx;
    return s->now_ms;
}

static uint64_t io_clock(void *ctx)
{
    const struct harness *s = ctx;
    return s->clock_ms;
}

static uint64_t io_boot_us(void *ctx)
{
    return io_now(ctx) * 1000;
}

static uint64_t io_random(void *ctx)
{
    struct harness *s = ctx;
    s->random = s->random * 6364136223846793005u + 1442695040888963407u;
    return s->random >> 16;
}

static bool io_send(void *ctx, uint64_t to, const struct wire_frame *f)
{
    struct harness *s = ctx;
    struct harness_sent *sent = &s->sent[s->n_sent];
    struct err_info info;
    uint8_t *block = block_new(f->head_size + f->body_size);
    assert(s->n_sent < HARNESS_SENT_MAX && block != NULL);
    memcpy(block, f->head, f->head_size);
    if (f->body_size > 0) {
        memcpy(block + f->head_size, f->body_at, f->body_size);
    }
    sent->is_compressed = f->head[0] == COMPRESSED_MAGIC;
    if (sent->is_compressed) {
        struct bytes message = {block, block_size(block)};
        void *plain = NULL;
        int rv = compressed_expand(message, &plain, NULL);
        assert(rv == 0);
        block_unref(block);
        block = plain;
    }
    sent->to = to;
    sent->lane = f->lane;
    sent->block = block;
    if (wire_decode(s->options.id, block, block_size(block), &sent->m, &info) !=
        0) {
        fprintf(stderr, "own frame refused: %s\n", info.message);
        abort();
    }
    if (sent->m.type == WIRE_CLOCK && !s->plays_clocks) {
        block_unref(block);
        return true;
    }
    s->n_sent++;
    return true;
}

static uint64_t io_queued(void *ctx, uint64_t to, enum wire_lane lane)
{
    const struct harness *s = ctx;
    (void)to;
    return lane == WIRE_LANE_MAIN ? s->queued_bytes : 0;
}

static void io_work(void *ctx, void (*work)(void *), void (*done)(void *),
                    void *arg)
{
    struct harness *s = ctx;
    bool added = job_list_add(&s->jobs, work, done, arg);
    assert(added);
}

static void io_fatal(void *ctx, const struct err_info *info)
{
    struct harness *s = ctx;
    s->fatal = true;
    snprintf(s->fatal_message, sizeof s->fatal_message, "%s", info->message);
}

static void io_event(void *ctx, enum event_level level, const char *line)
{
    (void)ctx;
    if (getenv("HARNESS_TRACE") != NULL) {
        fprintf(stderr, "%d %s\n", (int)level, line);
    }
}

static void on_applying(void *ctx, const struct proposal *p)
{
    (void)ctx;
    (void)p;
}

static void on_applied(void *ctx, uint64_t index, uint64_t term,
                       const struct proposal *p, struct buffer *reply)
{
    struct harness *s = ctx;
    (void)index;
    (void)term;
    (void)reply;
    s->n_applied += p != NULL;
}

static void on_snapshot_installed(void *ctx, uint64_t index, uint64_t term)
{
    struct harness *s = ctx;
    (void)term;
    s->installed_index = index;
}

static void on_nothing(void *ctx)
{
    (void)ctx;
}

static void on_message(void *ctx, const struct wire_message *m, void *block)
{
    (void)ctx;
    (void)m;
    (void)block;
}

static void on_peer(void *ctx, uint64_t id, bool connected)
{
    (void)ctx;
    (void)id;
    (void)connected;
}

static void on_drained(void *ctx)
{
    struct harness *s = ctx;
    s->n_drained++;
}

static void on_transferred(void *ctx, bool done)
{
    struct harness *s = ctx;
    s->n_transferred++;
    s->transferred = done;
}

static void on_diverged(void *ctx, const char *text)
{
    (void)text;
    ((struct harness *)ctx)->n_diverged++;
}

static void open_replica(struct harness *s)
{
    struct node_io io = {.ctx = s,
                         .now_ms = io_now,
                         .clock_ms = io_clock,
                         .boot_us = io_boot_us,
                         .random = io_random,
                         .send = io_send,
                         .queued_bytes = io_queued,
                         .work = io_work,
                         .fatal = io_fatal,
                         .event = io_event,
                         .event_level_max = EVENT_DEBUG};
    struct replica_events events = {.ctx = s,
                                    .applying = on_applying,
                                    .applied = on_applied,
                                    .snapshot_installed = on_snapshot_installed,
                                    .changed = on_nothing,
                                    .room = on_nothing,
                                    .message = on_message,
                                    .peer = on_peer,
                                    .drained = on_drained,
                                    .transferred = on_transferred,
                                    .diverged = on_diverged,
                                    .diverged_ctx = s};
    struct err_info info;
    s->options.data_dir = s->dir.path;
    s->options.initial = s->servers;
    if (replica_open(&s->options, &io, &events, &s->r, &info) != 0) {
        fprintf(stderr, "replica_open: %s\n", info.message);
        abort();
    }
    leader_free(s->leader);
    s->leader = leader_new(&(struct leader_events){.ctx = s});
    leader_configure(s->leader, &defaults_config()->service.writes);
    leader_attach(s->leader, s->r);
    harness_settle(s);
}

void harness_open(struct harness *s, uint64_t id, unsigned n)
{
    memset(s, 0, sizeof *s);
    s->now_ms = 1000000;
    s->clock_ms = 1700000000000u;
    s->random = 42 + id;
    temp_dir_make_in(&s->dir, temp_dir_memory(256));
    s->options = defaults_replica();
    s->options.id = id;
    s->options.n_initial = n;
    s->options.segment_bytes = 4 * 1024 * 1024;
    for (unsigned i = 0; i < n; i++) {
        s->servers[i].id = i + 1;
        s->servers[i].role = RAFT_VOTER;
        snprintf(s->servers[i].address, sizeof s->servers[i].address,
                 "node%u:1", i + 1);
    }
    open_replica(s);
}

static void drain_jobs(struct harness *s)
{
    s->jobs_deferred = false;
    job_list_run_all(&s->jobs);
}

void harness_reopen(struct harness *s)
{
    replica_close(s->r);
    drain_jobs(s);
    harness_clear_sent(s);
    open_replica(s);
}

void harness_reopen_blank(struct harness *s)
{
    replica_close(s->r);
    drain_jobs(s);
    harness_clear_sent(s);
    temp_dir_remove(&s->dir);
    temp_dir_make_in(&s->dir, temp_dir_memory(256));
    open_replica(s);
}

void harness_restart(struct harness *s)
{
    open_replica(s);
}

void harness_close(struct harness *s)
{
    if (s->fatal) {
        replica_abandon(s->r);
    } else {
        replica_close(s->r);
    }
    leader_free(s->leader);
    s->leader = NULL;
    drain_jobs(s);
    harness_clear_sent(s);
    temp_dir_remove(&s->dir);
}

void harness_run_jobs(struct harness *s)
{
    /* Not those that they add. */
    for (size_t n = s->jobs.n; n > 0; n--) {
        job_list_run(&s->jobs, 0);
    }
}

static void report_clocks(struct harness *s)
{
    struct wire_message m = harness_message(WIRE_CLOCK_RESULT);

    m.as.clock.asked_ms = s->now_ms;
    m.as.clock.wall_ms = s->clock_ms;
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX && !s->plays_clocks; i++) {
        if (s->r->peers[i].connected) {
            m.from = s->r->peers[i].id;
            s->r->peers[i].time.until_ms = 0; /* the clock may have stepped */
            cluster_time_received(s->r, &m);
        }
    }
}

void harness_iterate(struct harness *s)
{
    report_clocks(s);
    if (replica_deadline_ms(s->r) <= s->now_ms) {
        replica_timer(s->r);
    }
    replica_poll(s->r);
    if (!s->jobs_deferred) {
        harness_run_jobs(s);
    }
    replica_flush(s->r);
}

/* Whether nothing is in progress, except proposals that wait for a peer or for
 * time. */
static bool is_at_rest(const struct harness *s)
{
    struct raftlog_stats stats;
    replica_log_stats(s->r, &stats);
    return stats.pending_bytes == 0 && (s->jobs.n == 0 || s->jobs_deferred) &&
           raftlog_hard_state_durable(s->r->log) &&
           raftlog_persisted_index(s->r->log) ==
               raftlog_last_index(s->r->log) &&
           !commit_busy(s->r->log) && !s->r->apply.more;
}

void harness_settle(struct harness *s)
{
    /* Bounded: a write that takes ten seconds fails the test that waits. */
    for (int i = 0; i < 1000 && !s->fatal; i++) {
        struct pollfd p = {replica_fd(s->r), POLLIN, 0};
        harness_iterate(s);
        if (is_at_rest(s) && s->leader->delay.check_ms > s->now_ms) {
            s->now_ms++; /* no more proposals come */
        } else if (is_at_rest(s)) {
            size_t n = s->leader->writes.n;
            harness_iterate(s);
            if (is_at_rest(s) && s->leader->writes.n == n) {
                return;
            }
        }
        poll(&p, 1, 10);
    }
    if (!s->fatal) {
        fprintf(stderr, "the replica does not become idle\n");
        abort();
    }
    harness_iterate(s);
}

/* The disk is real. In simulated time, the write of a vote would seem slow, and
 * would extend the election. */
static void finish_hard_state(struct harness *s)
{
    for (int i = 0;
         i < 1000 && !s->r->failed && !raftlog_hard_state_durable(s->r->log);
         i++) {
        poll(&(struct pollfd){replica_fd(s->r), POLLIN, 0}, 1, 10);
        replica_poll(s->r);
    }
}

void harness_advance(struct harness *s, uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        finish_hard_state(s);
        s->now_ms++;
        s->clock_ms++;
        harness_iterate(s);
        if (s->r->failed) {
            return;
        }
    }
    harness_settle(s);
}

void harness_snapshot(struct harness *s)
{
    int rv = replica_snapshot(s->r);
    assert(rv == 0);
    harness_settle(s);
}

struct compaction_stats harness_compaction(const struct harness *s)
{
    struct compaction_stats c;
    replica_compaction(s->r, &c);
    return c;
}

void harness_connect_all(struct harness *s)
{
    for (unsigned i = 0; i < s->options.n_initial; i++) {
        replica_peer(s->r, s->servers[i].id, true);
    }
}

struct replica_status harness_status(const struct harness *s)
{
    struct replica_status st;
    replica_status(s->r, &st);
    return st;
}

void harness_clear_sent(struct harness *s)
{
    for (size_t i = 0; i < s->n_sent; i++) {
        wire_message_clear(&s->sent[i].m);
        block_unref(s->sent[i].block);
    }
    s->n_sent = 0;
}
