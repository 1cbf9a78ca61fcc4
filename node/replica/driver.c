/* What libraft leaves to its driver, in the order in which an update is carried
 * out (LIBRAFT.md, "Events"):
 *   - term and vote are durable before any message of this or a later step is
 *     sent, and before entries of the new term (Raft paper, figure 2): the log
 *     orders its writes, outbound.c defers frames until then;
 *   - entries are reported as persisted only up to the log's contiguous
 *     persisted index, which a truncation lowers;
 *   - a new leader commits an entry of its own term before anything else counts
 *     as committed (Raft paper, 5.4.2). */
#include "node/replica/state.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/command/level.h"
#include "util/block.h"

enum { MIN_TIMER_MS = 5 };

/* ---- errors ---- */

void driver_fatal(struct replica *r, int code, const char *format, ...)
{
    struct err_info info;
    va_list args;
    if (r->failed && !r->closing) {
        return;
    }
    r->failed = true;
    r->closing = false;
    info.code = code;
    va_start(args, format);
    vsnprintf(info.message, sizeof info.message, format, args);
    va_end(args);
    r->io.fatal(r->io.ctx, &info);
}

void driver_fatal_conflict(struct replica *r)
{
    repair_request(r);
    driver_fatal(
        r, ERR_CORRUPT,
        "the leader's log contradicts entries committed here through "
        "entry %llu: a majority lost them, in power failures under a relaxed "
        "--sync or because directories were restored from copies of different "
        "times; start this node again: it takes over the leader's data, and "
        "saves its own in contradicted/",
        (unsigned long long)r->apply.commit);
}

/* ---- state of the node ---- */

uint64_t replica_now(struct replica *r)
{
    uint64_t now = r->io.now_ms(r->io.ctx);
    if (now > r->driver.now_ms) {
        r->driver.now_ms = now;
    }
    return r->driver.now_ms;
}

void replica_log_end(const struct replica *r, uint64_t *index, uint64_t *term)
{
    *index = raftlog_last_index(r->log);
    *term = raftlog_term(r->log, *index);
}

bool replica_own_term_committed(const struct replica *r)
{
    return r->driver.own_term_index != 0 &&
           r->apply.commit >= r->driver.own_term_index;
}

bool replica_accepts(const struct replica *r)
{
    return r->raft.state == RAFT_LEADER &&
           !leader_transfer_refuses_proposals(r) &&
           replica_own_term_committed(r);
}

/* ---- updates ---- */

static void handle_hard_state(struct replica *r)
{
    int rv = raftlog_set_hard_state(r->log, raft_current_term(&r->raft),
                                    raft_voted_for(&r->raft));
    if (rv != 0) {
        driver_fatal(r, rv, "cannot write term %llu and vote: %s",
                     raft_current_term(&r->raft), err_text(rv));
    }
}

static bool has_large_entry(const struct replica *r)
{
    return r->driver.large_index > r->apply.index &&
           r->driver.large_index <= raftlog_last_index(r->log);
}

static void note_large_entry(struct replica *r, uint64_t index, uint64_t size)
{
    struct driver *d = &r->driver;
    if (d->large_index <= r->apply.index || size >= d->large_bytes / 2) {
        d->large_index = index;
        d->large_bytes = size;
    }
}

/* Append new entries, which may imply a truncation. The log takes its own
 * references. Those of libraft end here, except for a submit, whose payloads
 * the caller of driver_step owns. */
static void handle_entries(struct replica *r, const struct raft_event *event,
                           const struct raft_update *u)
{
    unsigned n = u->entries.n;
    uint64_t first = u->entries.index;
    struct raftlog_entry small[64];
    struct raftlog_entry *entries = small;
    void *batch = u->entries.batch[0].batch;
    int rv;

    if (n > sizeof small / sizeof small[0]) {
        entries = malloc(n * sizeof *entries);
        if (entries == NULL) {
            driver_fatal(r, ERR_NOMEM, "no memory to append %u entries", n);
            return;
        }
    }
    configuration_truncate(&r->configurations, first);
    for (unsigned i = 0; i < n; i++) {
        const struct raft_entry *e = &u->entries.batch[i];
        entries[i].term = e->term;
        entries[i].kind = (uint8_t)e->type;
        entries[i].data = e->buf.base;
        entries[i].size = (uint32_t)e->buf.len;
        entries[i].block = e->batch;
        r->driver.appended_bytes += e->buf.len + sizeof *entries;
        if (e->type == RAFT_CHANGE &&
            configuration_logged(&r->configurations, first + i, e->buf.base,
                                 (uint32_t)e->buf.len) != 0) {
            driver_fatal(r, ERR_NOMEM, "no memory for configuration %llu",
                         (unsigned long long)(first + i));
        }
        if (e->buf.len >= REPLICA_STALL_BYTES) {
            note_large_entry(r, first + i, e->buf.len);
        }
    }
    if (event->type == RAFT_SUBMIT) {
        replication_prepare(r, first, entries, n);
    }
    rv = raftlog_append(r->log, first, entries, n);
    if (rv != 0) {
        driver_fatal(r, rv, "cannot append entries %llu to %llu: %s",
                     (unsigned long long)first,
                     (unsigned long long)(first + n - 1), err_text(rv));
    }
    if (entries != small) {
        free(entries);
    }
    if (u->entries.batch == &r->raft.barrier || event->type == RAFT_RECEIVE) {
        /* libraft's own barrier, or the one block of a received message. */
        block_unref(batch);
    }
    if (raft_state(&r->raft) == RAFT_LEADER) {
        r->driver.last_submitted = first + n - 1;
        lag_appended(r, r->driver.last_submitted);
        if (r->driver.own_term_index == 0) {
            r->driver.own_term_index = first;
        }
    }
}

static void handle_messages(struct replica *r, const struct raft_update *u)
{
    for (unsigned i = 0; i < u->messages.n; i++) {
        const struct raft_message *m = &u->messages.batch[i];
        if (m->server_id != 0 && m->server_id != r->options.id) {
            outbound_message(r, m);
        }
    }
}

static void handle_state(struct replica *r)
{
    struct driver *d = &r->driver;
    enum raft_state state = raft_state(&r->raft);
    uint64_t term = raft_current_term(&r->raft);
    if (state == d->state_before && term == d->term_before) {
        return;
    }
    if (state == RAFT_CANDIDATE) {
        d->n_elections_started++;
    }
    writer_reset(r);
    leader_loss_end_campaign(r);
    if (state == RAFT_LEADER) {
        d->n_elections_won++;
        d->timeout_ms = d->now_ms;
        node_io_event(&r->io, EVENT_INFO,
                      "leader_elected term=%llu last_index=%llu commit=%llu",
                      (unsigned long long)term,
                      (unsigned long long)raftlog_last_index(r->log),
                      (unsigned long long)r->apply.commit);
    } else if (d->state_before == RAFT_LEADER) {
        node_io_event(&r->io, EVENT_INFO, "leader_stepped_down term=%llu",
                      (unsigned long long)term);
        if (term > d->term_before) {
            pulse_send(r, d->term_before);
        }
    }
}

void driver_submit_barrier(struct replica *r)
{
    struct raft_event event;
    struct raft_entry entry;
    int rv;

    memset(&event, 0, sizeof event);
    memset(&entry, 0, sizeof entry);
    entry.term = raft_current_term(&r->raft);
    entry.type = RAFT_BARRIER;
    entry.buf.len = 8;
    entry.buf.base = block_new(entry.buf.len);
    if (entry.buf.base == NULL) {
        driver_fatal(r, ERR_NOMEM, "no memory for a barrier");
        return;
    }
    memset(entry.buf.base, 0, entry.buf.len);
    entry.batch = entry.buf.base;
    event.type = RAFT_SUBMIT;
    event.submit.entries = &entry;
    event.submit.n = 1;
    rv = driver_step(r, &event);
    block_unref(entry.batch);
    if (rv != 0) {
        driver_fatal(r, ERR_INVALID, "libraft refused a barrier: %s",
                     raft_errmsg(&r->raft));
    }
}

/* B6: libraft appends a barrier only if something is uncommitted. Without an
 * entry of its own term a leader cannot know the commit index (Raft paper,
 * 5.4.2), and no configuration may change. */
static void begin_leadership(struct replica *r)
{
    if (r->driver.own_term_index == 0) {
        driver_submit_barrier(r);
    }
}

/* ---- steps ---- */

/* B7: libraft grants a vote only as a voter of its own configuration, but this
 * node may be a voter in one that it has not received, and the candidate may
 * need its vote. The candidate counts votes by its own configuration, so the
 * vote of a learner is harmless (Raft thesis, 4.1). Returns whether this node
 * has become a voter for this step. */
static bool voting_learner(struct replica *r, const struct raft_event *event)
{
    return event->type == RAFT_RECEIVE &&
           event->receive.message->type == RAFT_REQUEST_VOTE &&
           libraft_change_own_role(&r->raft, RAFT_STANDBY, RAFT_VOTER);
}

/* A follower that enters a later term, as by a vote, knows no leader of it yet,
 * but libraft still names the last one. */
static void clear_old_leader(struct replica *r, const struct raft_event *event)
{
    bool from_leader = event->type == RAFT_RECEIVE &&
                       (event->receive.message->type == RAFT_APPEND_ENTRIES ||
                        event->receive.message->type == RAFT_INSTALL_SNAPSHOT);
    if (raft_state(&r->raft) == RAFT_FOLLOWER && !from_leader &&
        raft_current_term(&r->raft) != r->driver.term_before) {
        libraft_clear_leader(&r->raft);
    }
}

static void step_failed(struct replica *r, const struct raft_event *event,
                        int rv)
{
    if ((event->type == RAFT_SUBMIT || event->type == RAFT_TRANSFER) &&
        rv != RAFT_NOMEM) {
        return; /* refused */
    }
    if (event->type == RAFT_RECEIVE && rv == RAFT_SHUTDOWN) {
        driver_fatal_conflict(r);
        return;
    }
    /* The state of libraft is undefined now. */
    driver_fatal(r, ERR_INVALID, "libraft refused event %d: %s (%s)",
                 (int)event->type, raft_strerror(rv), raft_errmsg(&r->raft));
}

int driver_step(struct replica *r, struct raft_event *event)
{
    struct driver *d = &r->driver;
    struct raft_update u;
    bool learner;
    bool became_leader;
    int rv;

    if (r->failed) {
        return RAFT_SHUTDOWN;
    }
    assert(!d->stepping);
    d->stepping = true;
    d->state_before = raft_state(&r->raft);
    d->term_before = raft_current_term(&r->raft);
    event->time = replica_now(r);
    event->capacity = 0;
    learner = voting_learner(r, event);
    rv = raft_step(&r->raft, event, &u);
    d->stepping = false;
    if (learner) {
        libraft_change_own_role(&r->raft, RAFT_VOTER, RAFT_STANDBY);
    }
    if (rv != 0) {
        step_failed(r, event, rv);
        return rv;
    }
    clear_old_leader(r, event);
    became_leader = raft_state(&r->raft) == RAFT_LEADER &&
                    (d->state_before != RAFT_LEADER ||
                     d->term_before != raft_current_term(&r->raft));
    if (became_leader || raft_state(&r->raft) != RAFT_LEADER) {
        d->own_term_index = 0; /* entries of this update may set it */
        d->announced = false;
    }
    if (u.flags & (RAFT_UPDATE_CURRENT_TERM | RAFT_UPDATE_VOTED_FOR)) {
        handle_hard_state(r);
    }
    if (u.flags & (RAFT_UPDATE_ENTRIES)) {
        handle_entries(r, event, &u);
    }
    if (u.flags & (RAFT_UPDATE_SNAPSHOT)) {
        install_accepted(r, &u.snapshot.metadata);
    }
    if (u.flags & (RAFT_UPDATE_MESSAGES)) {
        handle_messages(r, &u);
    }
    handle_state(r);
    election_update(r);
    leader_loss_stepped(r);
    if (u.flags & (RAFT_UPDATE_COMMIT_INDEX)) {
        apply_committed(r);
    }
    if (became_leader && raft_state(&r->raft) == RAFT_LEADER) {
        begin_leadership(r);
    }
    if (!d->announced && replica_own_term_committed(r)) {
        d->announced = replication_announce_term(r);
    }
    return 0;
}

void driver_receive(struct replica *r, struct raft_message *message)
{
    struct raft_event event;
    memset(&event, 0, sizeof event);
    event.type = RAFT_RECEIVE;
    event.receive.message = message;
    driver_step(r, &event);
}

/* If this log has an entry of the leader's term at `commit`, it equals the
 * leader's up to that index (Log Matching). The leader could send an empty
 * AppendEntries anchored there: stepping one raises the commit index now
 * instead of at the next heartbeat. */
void driver_learn_commit(struct replica *r, uint64_t term, uint64_t commit)
{
    struct raft_message m;
    uint64_t leader = replica_leader(r);
    if (r->failed || r->install.active || commit <= r->apply.commit ||
        leader == 0 || raft_state(&r->raft) != RAFT_FOLLOWER ||
        term != raft_current_term(&r->raft) ||
        raftlog_term(r->log, commit) != term) {
        return;
    }
    memset(&m, 0, sizeof m);
    m.type = RAFT_APPEND_ENTRIES;
    m.server_id = leader;
    m.server_address = "";
    m.append_entries.term = term;
    m.append_entries.prev_log_index = commit;
    m.append_entries.prev_log_term = term;
    m.append_entries.leader_commit = commit;
    outbound_mute(r, true); /* the leader expects no answer */
    driver_receive(r, &m);
    outbound_mute(r, false);
}

/* ---- progress of the log ---- */

/* libraft would shut down if it were notified as candidate. While a snapshot is
 * installed, the log is about to be replaced. */
static void report_persisted(struct replica *r)
{
    uint64_t index = raftlog_persisted_index(r->log);
    struct raft_event event;
    enum raft_state state = raft_state(&r->raft);
    if (r->install.active || index <= r->raft.last_stored ||
        index > raft_last_index(&r->raft) ||
        (state != RAFT_LEADER && state != RAFT_FOLLOWER)) {
        return;
    }
    memset(&event, 0, sizeof event);
    event.type = RAFT_PERSISTED_ENTRIES;
    event.persisted_entries.index = index;
    driver_step(r, &event);
}

void driver_log_progress(void *replica)
{
    struct replica *r = replica;
    if (r->failed || r->opening) {
        return;
    }
    election_update(r);
    outbound_send_deferred(r);
    report_persisted(r);
    early_commit_persisted(r);
    leader_loss_persisted(r);
    snapshots_log_progress(r->snapshots);
    voting_check(r);
    writer_report_space(r);
}

/* ---- timers ---- */

/* As leader, libraft sends heartbeats and checks its contacts at each
 * RAFT_TIMEOUT: they get a fixed interval between the round-trip time and a
 * fifth of the election timeout. */
static uint64_t leader_interval_ms(const struct replica *r)
{
    uint64_t interval = r->options.election_timeout_ms / 6;
    return interval < 10 ? 10 : interval > 100 ? 100 : interval;
}

/* B9: raft_timeout may stay in the past. */
static uint64_t timeout_deadline_ms(const struct replica *r)
{
    uint64_t earliest = r->driver.timeout_ms + MIN_TIMER_MS;
    uint64_t deadline;
    if (r->raft.state == RAFT_LEADER) {
        return r->driver.timeout_ms + leader_interval_ms(r);
    }
    deadline = election_deadline_ms(r);
    return deadline < earliest ? earliest : deadline;
}

static uint64_t earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Whether a trial or a read has paused. apply.c continues entries. */
static bool has_task(const struct replica *r)
{
    return machine_state(r->machine) == MACHINE_TRIAL ||
           machine_state(r->machine) == MACHINE_READING;
}

uint64_t driver_deadline_ms(const struct replica *r)
{
    uint64_t deadline = timeout_deadline_ms(r);
    if (r->failed) {
        return UINT64_MAX;
    }
    if (apply_has_more(r) || has_task(r)) {
        return 0;
    }
    deadline = earlier(deadline, r->driver.tick_ms + REPLICA_TICK_MS);
    deadline = earlier(deadline, reclaim_deadline_ms(r));
    deadline =
        earlier(deadline, r->writer.calls.deadline_ms(r->writer.calls.ctx));
    deadline = earlier(deadline, replication_deadline_ms(r));
    deadline = earlier(deadline, leader_transfer_deadline_ms(r));
    deadline = earlier(deadline, pulse_deadline_ms(r));
    deadline = earlier(deadline, probe_deadline_ms(r));
    deadline = earlier(deadline, leader_loss_deadline_ms(r));
    return earlier(deadline, read_barrier_deadline_ms(r->barrier));
}

/* After a stall of this process, the leader's messages may still wait in a
 * socket: it gets one more interval to be heard, once in each silence. */
static void excuse_silence(struct replica *r, uint64_t now)
{
    uint64_t interval = leader_interval_ms(r);
    uint64_t timeout = r->options.election_timeout_ms;
    raft_time start = r->raft.election_timer_start;
    if (raft_state(&r->raft) == RAFT_FOLLOWER &&
        now > r->driver.tick_ms + REPLICA_TICK_MS + interval &&
        start + timeout < now + interval && start != r->driver.excused_ms) {
        r->driver.excused_ms = now + interval - timeout;
        libraft_set_timer_start(&r->raft, r->driver.excused_ms);
    }
}

static void fire_timeout(struct replica *r, uint64_t now)
{
    struct raft_event event;
    uint64_t retry_ms = now + r->options.election_timeout_ms / 4;
    r->driver.timeout_ms = now;
    election_expired(r);
    if (raft_state(&r->raft) == RAFT_CANDIDATE &&
        replica_n_voters_connected(r) < replica_n_voters(r) / 2 + 1) {
        /* It cannot win now, and tries soon after a majority has connected. */
        r->driver.timeout_ms = retry_ms;
        return;
    }
    if (raft_state(&r->raft) == RAFT_CANDIDATE) {
        /* B11: if the others ignore it, it would raise its term at each
         * timeout, and depose the leader as soon as that reaches it. */
        libraft_return_to_pre_vote(&r->raft);
    }
    if (raft_state(&r->raft) == RAFT_FOLLOWER && !voting_may_campaign(r)) {
        /* libraft clears a leader only by a timeout; while there is one,
         * voting.c does not ask for the ends of logs. */
        filter_silent_leader(r);
        r->driver.timeout_ms = retry_ms;
        return;
    }
    if (leader_loss_is_silent(r) && !r->loss.campaigning) {
        /* B23: libraft clears the leader only if it can campaign. */
        libraft_clear_leader(&r->raft);
    }
    memset(&event, 0, sizeof event);
    event.type = RAFT_TIMEOUT;
    driver_step(r, &event);
    if (raft_state(&r->raft) == RAFT_LEADER && !r->failed) {
        replication_heartbeat(r);
    }
}

/* Compressed frames are a format of level 7, so they begin once that level is
 * committed. */
static void update_compression(struct replica *r)
{
    if (machine_is_committed(r->machine)) {
        raftlog_set_compression(
            r->log, r->options.compresses_log &&
                        level_get(machine_store(r->machine)) >= LEVEL_7);
    }
}

static void tick(struct replica *r, uint64_t now)
{
    r->driver.tick_ms = now;
    update_compression(r);
    raftlog_tick(r->log);
    driver_log_progress(r);
    apply_committed(r);
    commit_stall_tick(r);
    successor_tick(r);
    handover_tick(r);
    voting_tick(r);
    cluster_time_tick(r);
    r->writer.calls.tick(r->writer.calls.ctx);
    health_tick(r);
    snapshots_tick(r->snapshots);
    last_members_save(r);
    reclaim_tick(r);
    writer_report_space(r);
}

/* What has waited for the store gets its turn before the next task. */
static void continue_task(struct replica *r)
{
    bool was_trial = machine_state(r->machine) == MACHINE_TRIAL;
    if (!has_task(r)) {
        return;
    }
    machine_continue(r->machine);
    if (has_task(r) || r->failed) {
        return;
    }
    snapshots_tick(r->snapshots);
    reclaim_tick(r);
    apply_committed(r);
    r->writer.calls.submit(r->writer.calls.ctx, was_trial);
    r->events.room(r->events.ctx);
}

void driver_timer(struct replica *r)
{
    uint64_t now = replica_now(r);
    if (r->failed) {
        return;
    }
    excuse_silence(r, now);
    if (probe_timer(r)) {
        diagnosis_update(r);
    }
    if (has_large_entry(r)) {
        replica_expect_bytes(r, r->driver.large_bytes);
    }
    pulse_expect_work(r, machine_work_us(r->machine) / 1000);
    r->writer.calls.timer(r->writer.calls.ctx);
    continue_task(r);
    apply_continue(r);
    pulse_hold_timer(r);
    if (now >= timeout_deadline_ms(r)) {
        fire_timeout(r, now);
    }
    leader_transfer_poll(r);
    pulse_timer(r);
    leader_loss_timer(r);
    if (now >= r->driver.tick_ms + REPLICA_TICK_MS) {
        tick(r, now);
    } else if (now >= reclaim_deadline_ms(r)) {
        reclaim_tick(r);
    }
    if (now >= read_barrier_deadline_ms(r->barrier)) {
        read_barrier_timer(r->barrier);
    }
}

/* ---- for the service ---- */

void driver_report_change(struct replica *r)
{
    struct driver *d = &r->driver;
    enum raft_state state = raft_state(&r->raft);
    uint64_t term = raft_current_term(&r->raft);
    uint64_t leader = replica_leader(r);
    bool accepts = replica_accepts(r);
    if (r->failed || r->opening ||
        (state == d->reported_state && term == d->reported_term &&
         leader == d->reported_leader && accepts == d->reported_accepts)) {
        return;
    }
    if (leader != d->reported_leader || term != d->reported_term) {
        node_io_event(&r->io, EVENT_INFO,
                      "role_changed role=%s term=%llu leader=%llu",
                      state == RAFT_LEADER      ? "leader"
                      : state == RAFT_CANDIDATE ? "candidate"
                                                : "follower",
                      (unsigned long long)term, member_number(leader));
    }
    d->reported_state = state;
    d->reported_term = term;
    d->reported_leader = leader;
    d->reported_accepts = accepts;
    leader_changes_update(r);
    read_barrier_changed(r->barrier);
    r->events.changed(r->events.ctx);
}

void driver_init(struct replica *r)
{
    r->driver.tick_ms = replica_now(r);
}

void driver_reset_stats(struct replica *r)
{
    r->driver.n_elections_started = 0;
    r->driver.n_elections_won = 0;
}
