/* The functions of node/replica/replica.h, on plain fields: see the header. */
#include "tests/unit/node/service/fake_replica.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/replica/cluster_time.h"
#include "node/replica/compression.h"
#include "node/replica/diagnosis.h"

static uint64_t no_time(void *ctx)
{
    (void)ctx;
    return 0;
}

static void ignore_pause(void *ctx)
{
    (void)ctx;
}

void fake_open(struct replica *r, uint64_t id)
{
    const struct machine_host host = {r, no_time, ignore_pause, 0};
    memset(r, 0, sizeof *r);
    r->id = id;
    r->term = r->memory_max = 1;
    r->n_accepted_max = UINT32_MAX;
    r->n_log_files = 1;
    assert_int_equal(machine_new(&host, &r->machine), 0);
    assert_int_equal(store_new(&r->unloaded), 0);
    fake_set_loading(r, false);
    r->entries = calloc(FAKE_MAX, sizeof *r->entries);
    r->reads = calloc(FAKE_MAX, sizeof *r->reads);
    r->frames = calloc(FAKE_MAX, sizeof *r->frames);
    assert_non_null(r->entries);
    assert_non_null(r->reads);
    assert_non_null(r->frames);
}

void fake_frame_clear(struct fake_frame *f)
{
    wire_message_clear(&f->m);
    block_unref(f->block);
    block_unref(f->body);
    memset(f, 0, sizeof *f);
}

void fake_close(struct replica *r)
{
    for (unsigned i = 0; i < r->n_entries; i++) {
        block_unref(r->entries[i].block);
    }
    for (unsigned i = 0; i < r->n_frames; i++) {
        fake_frame_clear(&r->frames[i]);
    }
    free(r->entries);
    free(r->reads);
    free(r->frames);
    machine_free(r->machine);
    if (r->unloaded != NULL) {
        store_free(r->unloaded);
    }
}

struct leader *leader_new(const struct leader_events *events)
{
    struct leader *l = calloc(1, sizeof *l);
    if (l != NULL) {
        l->events = *events;
    }
    return l;
}

void leader_configure(struct leader *l, const struct leader_options *options)
{
    l->options = *options;
}

void leader_attach(struct leader *l, struct replica *r)
{
    l->replica = r;
}

void leader_free(struct leader *l)
{
    free(l);
}

bool leader_has_same_user(const struct leader *l, unsigned group,
                          uint64_t index)
{
    (void)group;
    return index >= l->replica->users_index;
}

bool leader_has_same_keys(struct leader *l, struct bytes payload,
                          uint64_t index)
{
    (void)payload;
    return index >= l->replica->keys_index;
}

bool leader_lacks_space(struct leader *l)
{
    (void)l;
    return false;
}

int leader_propose(struct leader *l, uint64_t term, void *payload,
                   uint32_t size)
{
    struct replica *r = l->replica;
    struct fake_entry *e = &r->entries[r->n_entries];
    struct proposal p;
    if (!r->leading || term != r->term) {
        return ERR_NOTLEADER;
    }
    if (proposal_decode(payload, size, &p) != 0) {
        return ERR_INVALID;
    }
    proposal_clear(&p);
    if (r->declines_batches && p.transaction.is_batch) {
        r->n_declined++;
        return ERR_MEMORY;
    }
    if (r->n_entries >= r->n_accepted_max) {
        return r->propose_rv;
    }
    assert_true(r->n_entries < FAKE_MAX);
    assert_int_equal(block_size(payload), size);
    e->term = term;
    proposal_set_clock(payload, size, leader_clock(l));
    e->block = block_ref(payload);
    e->size = size;
    r->n_entries++;
    return 0;
}

bool leader_recall(struct leader *l, uint64_t term, uint64_t origin,
                   uint64_t request_id)
{
    struct replica *r = l->replica;
    for (unsigned n = 0; n < r->n_queued && term == r->term; n++) {
        struct fake_entry *e = &r->entries[r->n_entries - 1 - n];
        struct proposal p;
        bool is_found;
        assert_int_equal(proposal_decode(e->block, e->size, &p), 0);
        is_found = p.origin == origin && p.request_id == request_id;
        proposal_clear(&p);
        if (is_found) {
            block_unref(e->block);
            memmove(e, e + 1, n * sizeof *e);
            r->n_entries--;
            r->n_queued--;
            return true;
        }
    }
    return false;
}

int leader_kill_script(struct leader *l)
{
    struct replica *r = l->replica;
    int rv = r->runs_script ? 0 : ERR_NOTFOUND;
    r->runs_script = false;
    return rv;
}

int replica_read(struct replica *r, bool settle, replica_read_cb cb, void *ctx)
{
    if (r->read_rv != 0) {
        return r->read_rv;
    }
    assert_true(r->n_reads < FAKE_MAX);
    r->reads[r->n_reads].settle = settle;
    r->reads[r->n_reads].cb = cb;
    r->reads[r->n_reads].ctx = ctx;
    r->n_reads++;
    r->round += !r->delays_rounds;
    return 0;
}

uint64_t replica_read_round(const struct replica *r)
{
    return r->round;
}

bool replica_read_at_once(const struct replica *r, uint64_t *clock_ms)
{
    *clock_ms = r->alone_clock_ms;
    return r->alone_clock_ms != 0;
}

void replica_listen(struct replica *r, bool listening)
{
    r->listening = listening;
}

void replica_expect_stall(struct replica *r)
{
    r->n_stalls++;
}

void replica_expect_bytes(struct replica *r, uint64_t size)
{
    (void)r;
    (void)size;
}

bool replica_send(struct replica *r, uint64_t to, const struct wire_frame *f)
{
    struct fake_frame *frame = &r->frames[r->n_frames];
    if (to < 64 && (r->cut >> to & 1) != 0) {
        return false;
    }
    assert_true(r->n_frames < FAKE_MAX);
    assert_int_equal(f->lane, f->head[0] == WIRE_BUSY ? WIRE_LANE_URGENT
                                                      : WIRE_LANE_MAIN);
    frame->to = to;
    frame->size = f->head_size + f->body_size;
    frame->block = block_new(frame->size);
    memcpy(frame->block, f->head, f->head_size);
    if (f->body_size > 0) {
        memcpy((uint8_t *)frame->block + f->head_size, f->body_at,
               f->body_size);
    }
    frame->body = block_ref(f->body);
    assert_int_equal(
        wire_decode(r->id, frame->block, frame->size, &frame->m, NULL), 0);
    r->n_frames++;
    return true;
}

int replica_transfer(struct replica *r, uint64_t target, struct err_info *info)
{
    if (r->transfer_rv != 0) {
        return err_set(info, r->transfer_rv, "refused by the test");
    }
    r->transfer_to = target;
    r->n_transfers++;
    return 0;
}

int replica_change_member(struct replica *r, const struct member_change *change,
                          struct err_info *info)
{
    r->change = *change;
    (void)snprintf(r->change_address, sizeof r->change_address, "%s",
                   change->address);
    r->change.address = r->change_address;
    r->n_changes++;
    return r->change_rv == 0
               ? 0
               : err_set(info, r->change_rv, "refused by the test");
}

int replica_match(struct replica *r, uint64_t *commit,
                  uint64_t match[CLUSTER_MEMBERS_MAX], unsigned *n)
{
    if (!r->leading) {
        return ERR_NOTLEADER;
    }
    *commit = r->index;
    *n = r->n_match;
    memcpy(match, r->match, r->n_match * sizeof *match);
    return 0;
}

struct machine *replica_machine(const struct replica *r)
{
    return r->machine;
}

void fake_set_loading(struct replica *r, bool loading)
{
    if (loading) {
        assert_int_equal(machine_unload(r->machine, &r->unloaded), 0);
    } else {
        machine_loaded(r->machine, r->unloaded, 0);
        r->unloaded = NULL;
    }
}

struct store *fake_exchange_store(struct replica *r, struct store *store)
{
    struct store *old;
    assert_int_equal(machine_unload(r->machine, &old), 0);
    machine_loaded(r->machine, store, 0);
    return old;
}

static void pause_once(void *machine)
{
    (void)machine_pause(machine);
}

static void trial_done(void *ctx, int error)
{
    (void)ctx;
    assert_int_equal(error, 0);
}

void fake_pause_trial(struct replica *r, uint64_t ms)
{
    machine_try(r->machine,
                &(struct machine_task){r->machine, pause_once, trial_done});
    r->machine->work.used_us = ms * 1000;
}

void fake_finish_task(struct replica *r, const struct replica_events *events)
{
    assert_false(machine_is_committed(r->machine));
    r->machine->host.step_us = UINT64_MAX;
    machine_continue(r->machine);
    r->machine->host.step_us = 0;
    events->room(events->ctx);
}

bool replica_is_stalled(struct replica *r)
{
    (void)r;
    return false;
}

void replica_status(struct replica *r, struct replica_status *out)
{
    memset(out, 0, sizeof *out);
    out->id = r->id;
    out->role = r->leading ? REPLICA_LEADER : REPLICA_FOLLOWER;
    out->leader_id = r->leader_id;
    out->term = r->term;
    out->clock_ms = machine_clock(r->machine);
    out->applied_index = out->persisted_index = r->index;
    out->durable_index = r->durable_index;
    out->snapshot_index = r->compacted;
    for (; out->n_servers < r->n_members; out->n_servers++) {
        out->servers[out->n_servers].id = r->members[out->n_servers];
    }
}

bool replica_is_leader(const struct replica *r)
{
    return r->leading;
}

uint64_t replica_leader(const struct replica *r)
{
    return r->leader_id;
}

uint64_t replica_term(const struct replica *r)
{
    return r->term;
}

uint64_t replica_applied(const struct replica *r)
{
    return r->index;
}

uint64_t replica_committed(const struct replica *r)
{
    return r->index;
}

bool replica_is_behind(const struct replica *r)
{
    return r->behind;
}

bool replica_is_cut_off(struct replica *r)
{
    (void)r;
    return false;
}

uint64_t replica_grace_ms(const struct replica *r)
{
    return r->grace_ms;
}

const struct diagnosis_voter *replica_diagnosis(const struct replica *r,
                                                uint64_t id)
{
    static const struct diagnosis_voter unknown;
    (void)r;
    (void)id;
    return &unknown;
}

uint64_t replica_leader_silence_ms(struct replica *r)
{
    (void)r;
    return 0;
}

struct oom_memory leader_memory(const struct leader *l)
{
    const struct replica *r = l->replica;
    return (struct oom_memory){.max = r->memory_max,
                               .used = r->over_memory ? r->memory_max + 1 : 0};
}

bool leader_has_ample_memory(const struct leader *l, uint64_t more_bytes)
{
    (void)more_bytes;
    return l->replica->memory_max == 0;
}

uint64_t leader_own_memory_max(const struct leader *l)
{
    return l->replica->memory_max;
}

uint64_t leader_n_replayed_trials(const struct leader *l)
{
    (void)l;
    return 0;
}

uint64_t leader_lua_bytes(const struct leader *l)
{
    (void)l;
    return 0;
}

uint64_t leader_clock(struct leader *l)
{
    struct replica *r = l->replica;
    return r->leader_clock_ms;
}

uint64_t cluster_time_shown_us(struct replica *r)
{
    return r->leader_clock_ms * 1000;
}

uint64_t cluster_time_latest(const struct replica *r)
{
    return r->latest_ms;
}

void replica_shrink(struct replica *r, uint64_t written_bytes)
{
    (void)r;
    (void)written_bytes;
}

void replica_log_stats(struct replica *r, struct raftlog_stats *out)
{
    (void)r;
    memset(out, 0, sizeof *out);
}

const struct compaction_histograms *replica_compactions(const struct replica *r)
{
    (void)r;
    return NULL;
}

const struct raftlog_latency *replica_log_latency(const struct replica *r)
{
    static const struct raftlog_latency none;
    (void)r;
    return &none;
}

void replica_reset_stats(struct replica *r)
{
    (void)r;
}

void replica_hold_files(struct replica *r, bool holds)
{
    (void)r;
    (void)holds;
}

/* A snapshot that is asked for is there with the next look. */
int replica_compact(struct replica *r)
{
    r->compacted = r->index;
    return r->compact_rv;
}

struct snapshots *replica_snapshots(struct replica *r)
{
    return r->snapshots;
}

bool compression_for_backup(struct replica *r, struct bytes reply,
                            struct wire_frame *out)
{
    (void)r;
    (void)reply;
    (void)out;
    return false;
}

void replica_compaction(struct replica *r, struct compaction_stats *out)
{
    memset(out, 0, sizeof *out);
    out->n_failed = r->n_compact_failed;
}

size_t replica_log_files(const struct replica *r, struct raftlog_file *files,
                         size_t max)
{
    struct raftlog_file f = {"00000000000000000001-0000000002.seg",
                             1,
                             r->index,
                             65536,
                             8192,
                             0,
                             true};
    for (size_t i = 0; i < r->n_log_files && i < max; i++) {
        files[i] = f;
        if (i < r->n_released_files) {
            files[i].last_index = 0;
            files[i].active = false;
        }
    }
    return r->n_log_files;
}

const char *replica_role_name(enum replica_role role)
{
    static const char *const names[] = {"follower", "candidate", "leader",
                                        "learner"};
    return names[role];
}

void fake_apply(struct replica *r, const struct replica_events *events,
                uint64_t term, const void *payload, size_t size)
{
    struct proposal p;
    struct buffer reply;
    struct command_env env;
    assert_int_equal(proposal_decode(payload, size, &p), 0);
    memset(&env, 0, sizeof env);
    machine_advance_clock(r->machine, p.clock_ms);
    env.store = machine_store(r->machine);
    env.now_ms = machine_clock(r->machine);
    env.reply_max = 1 << 20;
    buffer_init(&reply);
    events->applying(events->ctx, &p);
    while (!machine_is_committed(r->machine)) { /* each turn answers a read */
        r->n_postponed++;
        fake_finish_task(r, events);
        events->applying(events->ctx, &p);
    }
    env.events = events->listeners(events->ctx);
    env.laps = r->machine->laps;
    proposal_run(&p, &env, &reply);
    r->machine->entry.env.n_work = env.n_work;
    events->applied(events->ctx, ++r->index, term, &p, &reply);
    buffer_close(&reply);
    proposal_clear(&p);
}
