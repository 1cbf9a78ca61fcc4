#include "node/replica/state.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "util/block.h"

enum { SHARE_MS = 500, REPORT_MS = 60000 };
enum { BATCH_BYTES = 1024 * 1024 }; /* are submitted without a delay */
/* Log space of a full disk that only changes of users may take. */
enum { USERS_RESERVE_BYTES = 64 * 1024 };
enum { RESERVE_SHARE = 16, RESERVE_BYTES = 1024 * 1024 };
/* More than one XREADGROUP can add, so that its entries can be claimed. */
enum { CLAIM_RESERVE_BYTES = 2 * COMMAND_PROCESSED_MAX };
enum { ELEMENT_BYTES = 192 }; /* in the store, beyond those in its entry */

static bool changes_users(const void *payload, uint32_t size)
{
    struct proposal p;
    bool changes = false;
    if (proposal_decode(payload, size, &p) == 0) {
        changes = proposal_changes_users(&p);
        proposal_clear(&p);
    }
    return changes;
}

static int refuse(struct replica *r, int error)
{
    r->proposals.refused = true;
    return error;
}

/* Requests that are pending, or wait for a commit. */
static uint64_t n_outstanding(const struct replica *r)
{
    uint64_t last = r->driver.last_submitted;
    return r->proposals.n_pending + r->unlogged.batched.n +
           (last > r->apply.commit ? last - r->apply.commit : 0);
}

static bool others_lack_space(const struct replica *r, const void *payload,
                              uint32_t size, uint64_t bytes)
{
    bytes += r->proposals.uncommitted_bytes;
    return health_lacks_space(r, bytes + USERS_RESERVE_BYTES) &&
           (health_lacks_space(r, bytes) || !changes_users(payload, size));
}

/* Errors: ERR_BUSY, ERR_NOSPACE. */
static int check_limits(struct replica *r, const void *payload, uint32_t size)
{
    const struct proposals *p = &r->proposals;
    size_t bytes = p->pending_bytes + size + 64;
    struct raftlog_stats log;
    if (others_lack_space(r, payload, size, bytes)) {
        return refuse(r, ERR_NOSPACE);
    }
    /* While a snapshot is loaded, the size of the data is not known. */
    if (replica_is_loading(r) ||
        n_outstanding(r) + r->unlogged.reads.n >=
            r->options.uncommitted_entries_max ||
        p->uncommitted_bytes + p->pending_bytes + r->unlogged.bytes >=
            r->options.uncommitted_bytes_max) {
        return refuse(r, ERR_BUSY);
    }
    if (raftlog_has_space(r->log, bytes + USERS_RESERVE_BYTES)) {
        return 0;
    }
    raftlog_get_stats(r->log, &log);
    if (raftlog_has_space(r->log, bytes) &&
        (!log.no_space || changes_users(payload, size))) {
        return 0;
    }
    /* Without a full disk the log has space again in a moment. */
    return refuse(r, log.no_space ? ERR_NOSPACE : ERR_BUSY);
}

int proposals_space_for(struct replica *r, size_t i, uint64_t size)
{
    const struct proposals *p = &r->proposals;
    uint64_t bytes = p->pending_bytes + size + USERS_RESERVE_BYTES;
    struct raftlog_stats log;
    if (size <= p->pending[i].size) {
        return 0;
    }
    if (health_lacks_space(r, p->uncommitted_bytes + bytes)) {
        return ERR_NOSPACE;
    }
    if (raftlog_has_space(r->log, bytes)) {
        return 0;
    }
    raftlog_get_stats(r->log, &log);
    return log.no_space ? ERR_NOSPACE : ERR_BUSY;
}

/* 0: no limit. */
static uint64_t lower_limit(uint64_t a, uint64_t b)
{
    return a != 0 && (b == 0 || a < b) ? a : b;
}

void replica_set_free_memory(struct replica *r, uint64_t free_bytes)
{
    struct store_counts counts;
    if (replica_is_loading(r)) {
        return; /* the data are in memory, but not in the store */
    }
    store_get_counts(r->store, &counts);
    /* data_bytes is below store_memory on every node. */
    r->proposals.fitting_bytes =
        free_bytes > 0
            ? store_memory(r->store) - counts.deleted_bytes + free_bytes
            : counts.data_bytes + 1;
}

static uint64_t own_memory_max(const struct replica *r)
{
    return lower_limit(r->options.memory_max, r->proposals.fitting_bytes);
}

/* The error of clients is that of Redis, which names no node. */
static void report_memory(struct replica *r, uint64_t smallest_voter)
{
    uint64_t max = proposals_memory_max(r);
    if (replica_now(r) >= r->proposals.report_ms && replica_is_over_memory(r)) {
        r->proposals.report_ms = replica_now(r) + REPORT_MS;
        node_io_event(&r->io, EVENT_WARN,
                      "memory_full limited_by=%llu max_bytes=%llu",
                      member_number(max == own_memory_max(r) ? r->options.id
                                                             : smallest_voter),
                      (unsigned long long)max);
    }
}

uint64_t proposals_memory_max(const struct replica *r)
{
    return lower_limit(own_memory_max(r), r->proposals.voters_memory_max);
}

void proposals_peer_limit(struct replica *r, uint64_t id, uint64_t memory_max)
{
    struct replica_peer *peer = replica_find_peer(r, id);
    if (peer != NULL) {
        peer->memory_max = memory_max;
    }
}

/* A node cannot refuse a committed entry, so it must fit the smallest. */
void replica_share_memory_max(struct replica *r)
{
    struct wire_message m = {.type = WIRE_MEMORY_MAX,
                             .as.memory_max = own_memory_max(r)};
    bool is_due = replica_now(r) - r->proposals.shared_ms >= SHARE_MS ||
                  m.as.memory_max != r->options.memory_max;
    uint64_t lowest = 0, smallest_voter = 0;
    if (is_due) {
        r->proposals.shared_ms = replica_now(r);
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &r->peers[i];
        if (peer->id == 0 || !peer->connected) {
            continue;
        }
        if (replica_is_voter(r, peer->id)) {
            lowest = lower_limit(lowest, peer->memory_max);
            smallest_voter =
                lowest == peer->memory_max ? peer->id : smallest_voter;
        }
        if (is_due) {
            outbound_send_message(r, peer->id, &m);
        }
    }
    r->proposals.voters_memory_max = lowest;
    report_memory(r, smallest_voter);
}

/* Deleted keys have their own limit: no command could free them. */
static uint64_t data_bytes(const struct replica *r)
{
    struct store_counts counts;
    store_get_counts(r->store, &counts);
    return store_memory(r->store) - counts.deleted_bytes;
}

static uint64_t memory_used(const struct replica *r)
{
    return data_bytes(r) + r->proposals.uncommitted_bytes +
           r->proposals.pending_bytes;
}

/* For scripts and groups, above the limit. */
static uint64_t reserve_bytes(const struct replica *r)
{
    return proposals_memory_max(r) / RESERVE_SHARE + RESERVE_BYTES;
}

static bool exceeds_memory(const struct replica *r, uint64_t more)
{
    uint64_t max = proposals_memory_max(r);
    return max > 0 && memory_used(r) + more > max;
}

uint64_t proposals_growth_max(const struct replica *r)
{
    uint64_t max = proposals_memory_max(r), used = memory_used(r);
    uint64_t end = max + reserve_bytes(r);
    return max == 0 ? UINT64_MAX : end > used ? end - used : 0;
}

/* Only the leader refuses proposals, so all nodes apply the same. */
bool replica_is_over_memory(const struct replica *r)
{
    return exceeds_memory(r, 0);
}

/* The source of a copy is in the store, or earlier proposals extend it. */
static uint64_t unapplied_growth(const struct replica *r)
{
    const struct proposals *p = &r->proposals;
    struct store_counts counts;
    uint64_t size, size_max;
    store_get_counts(r->store, &counts);
    size_max =
        store_has_old_values(r->store) ? STORE_OLD_VALUE_MAX : STORE_VALUE_MAX;
    size = counts.item_bytes_max + p->uncommitted_bytes + p->pending_bytes +
           p->growth;
    if (counts.n_elements > 0 || p->growth > 0) { /* a collection, perhaps */
        size += counts.n_elements > 0 ? store_memory(r->store) : 0;
        size_max = COMMAND_PROCESSED_MAX;
    }
    return p->growth + p->n_copies * (size < size_max ? size : size_max);
}

static uint64_t growth_bytes(const struct command_growth *growth)
{
    return growth->bytes + growth->n_elements * ELEMENT_BYTES;
}

/* The reserve counts what groups have added, not the size of the data, which
 * can be far above a limit that was lowered. Whatever is freed pays it back.
 * Each node counts, so a new leader grants no second reserve. */
static void count_borrowed(struct replica *r, const struct proposal *applied)
{
    struct proposals *p = &r->proposals;
    uint64_t max = proposals_memory_max(r), before = p->data_bytes;
    uint64_t now = p->data_bytes = max > 0 ? data_bytes(r) : 0;
    if (now <= max || before == 0) {
        p->borrowed_bytes = 0;
    } else if (now < before) {
        p->borrowed_bytes -=
            before - now < p->borrowed_bytes ? before - now : p->borrowed_bytes;
    } else if (now > before && proposal_calls(applied, COMMAND_DRAINS)) {
        p->borrowed_bytes += now - (before > max ? before : max);
    }
}

void proposals_store_replaced(struct replica *r)
{
    r->proposals.data_bytes = 0;
}

/* A claim adds little, and lets a worker finish the jobs of one that died. */
static bool exceeds_reserve(const struct replica *r,
                            const struct command_growth *growth)
{
    return r->proposals.borrowed_bytes >
               reserve_bytes(r) +
                   (growth_bytes(growth) > 0 ? 0 : CLAIM_RESERVE_BYTES) &&
           replica_is_over_memory(r);
}

/* A few bytes can create a value of 8 MiB. Such a proposal waits while those
 * before it may reach the limit; what earlier leaders accepted is not known.
 * Elements that a proposal names cost too little to delay a failover. */
static int check_growth(struct replica *r, const void *payload, uint32_t size,
                        struct command_growth *growth)
{
    struct proposal p;
    memset(growth, 0, sizeof *growth);
    if (proposal_decode(payload, size, &p) == 0) {
        *growth = proposal_growth(&p);
        proposal_clear(&p);
    }
    if (growth->bytes + growth->n_copies > 0 &&
        r->apply.term != raft_current_term(&r->raft)) {
        return refuse(r, ERR_BUSY);
    }
    return growth_bytes(growth) + growth->n_copies > 0 &&
                   r->proposals.growth + r->proposals.n_copies > 0 &&
                   exceeds_memory(r, unapplied_growth(r))
               ? refuse(r, ERR_BUSY)
               : 0;
}

int replica_propose(struct replica *r, uint64_t term, void *payload,
                    uint32_t size)
{
    struct proposals *p = &r->proposals;
    bool needs_trial = proposal_needs_trial(payload, size);
    struct command_growth growth;
    int rv;
    if (r->failed || raft_state(&r->raft) != RAFT_LEADER ||
        term != raft_current_term(&r->raft)) {
        return ERR_NOTLEADER;
    }
    if (r->transfer.refuse_until_ms != 0) {
        return ERR_AGAIN;
    }
    rv = check_limits(r, payload, size);
    if (rv != 0) {
        return rv;
    }
    /* A trial first looks for the token, which may have a reply. */
    if (replica_is_over_memory(r) && !needs_trial &&
        proposal_has_flag(payload, size, COMMAND_DENYOOM)) {
        return ERR_MEMORY;
    }
    rv = check_growth(r, payload, size, &growth);
    if (rv != 0) {
        return rv;
    }
    if (exceeds_reserve(r, &growth) && !needs_trial &&
        proposal_has_flag(payload, size, COMMAND_DRAINS)) {
        return ERR_MEMORY;
    }
    if (array_reserve(&p->pending, &p->capacity, p->n_pending + 1,
                      sizeof *p->pending) != 0) {
        return ERR_NOMEM;
    }
    if (p->n_pending == 0) {
        p->pending_since_ms = replica_now(r);
    }
    p->pending[p->n_pending++] =
        (struct pending_proposal){.block = block_ref(payload), .size = size};
    p->n_untried += needs_trial;
    p->pending_bytes += size;
    p->growth += growth_bytes(&growth);
    p->n_copies += growth.n_copies;
    return 0;
}

void proposals_replace(struct replica *r, size_t i,
                       struct pending_proposal result)
{
    struct proposals *p = &r->proposals;
    p->pending_bytes = p->pending_bytes - p->pending[i].size + result.size;
    block_unref(p->pending[i].block);
    p->pending[i] = result;
    p->n_untried--;
}

static void drop_pending(struct proposals *p)
{
    for (size_t i = 0; i < p->n_pending; i++) {
        block_unref(p->pending[i].block);
    }
    p->n_pending = p->n_untried = 0;
    p->pending_bytes = 0;
}

/* Whether to wait for more proposals, or for the batch that this node is
 * writing: what arrives in the meantime is written after it in any case. */
static bool should_wait(struct replica *r)
{
    struct proposals *p = &r->proposals;
    if (p->pending_bytes >= BATCH_BYTES) {
        return false;
    }
    batch_delay_update(&p->delay, &r->io, p->n_pending, n_outstanding(r));
    return batch_delay_waits(&p->delay) ||
           (r->driver.last_submitted > raftlog_persisted_index(r->log) &&
            replica_now(r) - p->pending_since_ms < BATCH_DELAY_MS);
}

/* Submit the first n pending proposals. They leave the queue first, as the step
 * may apply entries, which leads to further ones. */
static void submit(struct replica *r, size_t n)
{
    struct proposals *p = &r->proposals;
    struct raft_entry *entries = malloc(n * sizeof *entries);
    struct raft_event event;

    if (entries == NULL) {
        driver_fatal(r, ERR_NOMEM, "no memory to submit %zu entries", n);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        entries[i].term = raft_current_term(&r->raft);
        entries[i].type = RAFT_COMMAND;
        entries[i].buf.base = p->pending[i].block;
        entries[i].buf.len = p->pending[i].size;
        entries[i].batch = p->pending[i].block;
        p->uncommitted_bytes += p->pending[i].size;
        p->pending_bytes -= p->pending[i].size;
    }
    p->n_pending -= n;
    memmove(p->pending, p->pending + n, p->n_pending * sizeof *p->pending);
    memset(&event, 0, sizeof event);
    event.type = RAFT_SUBMIT;
    event.submit.entries = entries;
    event.submit.n = (unsigned)n;
    if (driver_step(r, &event) != 0) {
        driver_fatal(r, ERR_INVALID, "libraft refused a submit: %s",
                     raft_errmsg(&r->raft));
    }
    for (size_t i = 0; i < n; i++) {
        block_unref(entries[i].batch);
    }
    free(entries);
}

/* The number of proposals before the first that needs an entry or a trial. */
static size_t n_skipping(const struct proposals *p)
{
    size_t n = 0;
    while (n < p->n_pending && p->pending[n].skips_log) {
        n++;
    }
    return n;
}

/* Of the first n pending proposals, move those that need no entry to
 * unlogged.c. Returns the number of the others, which are submitted next. Each
 * waits for the entry before it, or else for the first. A round for the latter
 * would be sooner, but delays the commit. */
static size_t remove_unlogged(struct replica *r, size_t n)
{
    struct proposals *p = &r->proposals;
    size_t n_kept = 0, place = n_skipping(p) < n ? 1 : 0;

    for (size_t i = 0; i < n; i++) {
        if (p->pending[i].skips_log) {
            p->pending_bytes -= p->pending[i].size;
            unlogged_add(r, p->pending[i].block, p->pending[i].size, place);
        } else {
            p->pending[n_kept] = p->pending[i];
            place = ++n_kept;
        }
    }
    memmove(p->pending + n_kept, p->pending + n,
            (p->n_pending - n) * sizeof *p->pending);
    p->n_pending -= n - n_kept;
    return n_kept;
}

/* Answer the scripts at the head of the queue that need not wait for the log.
 */
static void overtake(struct replica *r)
{
    if (!trial_may_overtake(r)) {
        return;
    }
    trial_begin(r, true);
    if (!r->trial.active && !r->failed) {
        (void)remove_unlogged(r, n_skipping(&r->proposals));
    }
}

/* The number of proposals before the first that needs a trial. */
static size_t n_ready(const struct proposals *p)
{
    size_t n = p->n_untried == 0 ? p->n_pending : 0;
    while (n < p->n_pending &&
           !proposal_needs_trial(p->pending[n].block, p->pending[n].size)) {
        n++;
    }
    return n;
}

void proposals_submit(struct replica *r, bool force)
{
    struct proposals *p = &r->proposals;
    size_t n;

    if (p->n_pending == 0 || r->failed || r->trial.active) {
        return;
    }
    assert(raft_state(&r->raft) == RAFT_LEADER);
    if (raft_transferee(&r->raft) != 0) {
        return; /* during a transfer libraft refuses submits */
    }
    if (!force) {
        if (p->n_untried > 0 && !trial_is_possible(r)) {
            overtake(r);
            batch_delay_raise_peak(&p->delay, n_outstanding(r));
            return;
        }
        if (should_wait(r)) {
            return;
        }
        if (p->n_untried > 0) {
            trial_begin(r, false);
        }
    }
    n = r->trial.active || r->failed ? 0 : n_ready(p);
    if (n == 0) {
        return;
    }
    n = remove_unlogged(r, n);
    if (n > 0 && !r->failed) {
        submit(r, n);
    }
    batch_delay_end(&p->delay);
}

uint64_t proposals_deadline_ms(const struct replica *r)
{
    const struct proposals *p = &r->proposals;
    if (p->n_untried > 0 && !trial_is_possible(r)) {
        return r->trial.retry_ms != 0 ? r->trial.retry_ms : UINT64_MAX;
    }
    if (p->n_pending == 0) {
        return UINT64_MAX;
    }
    return batch_delay_waits(&p->delay) ? p->delay.check_ms
                                        : p->pending_since_ms + BATCH_DELAY_MS;
}

void proposals_committed(struct replica *r, uint32_t size)
{
    struct proposals *p = &r->proposals;
    p->uncommitted_bytes =
        p->uncommitted_bytes >= size ? p->uncommitted_bytes - size : 0;
}

void proposals_applied(struct replica *r, uint64_t term,
                       const struct proposal *p)
{
    uint64_t *sum = &r->proposals.growth, *n = &r->proposals.n_copies;
    count_borrowed(r, p);
    if (*sum + *n > 0 && term == raft_current_term(&r->raft)) {
        struct command_growth growth = proposal_growth(p);
        *sum -= growth_bytes(&growth) < *sum ? growth_bytes(&growth) : *sum;
        *n -= growth.n_copies < *n ? growth.n_copies : *n;
    }
}

void proposals_reset(struct replica *r)
{
    drop_pending(&r->proposals);
    memset(&r->proposals.delay, 0, sizeof r->proposals.delay);
    r->proposals.uncommitted_bytes = 0;
    r->proposals.growth = 0;
    r->proposals.n_copies = 0;
}

void proposals_report_space(struct replica *r)
{
    if (r->proposals.refused) {
        r->proposals.refused = false;
        r->events.room(r->events.ctx);
    }
}

void proposals_close(struct replica *r)
{
    drop_pending(&r->proposals);
    free(r->proposals.pending);
}
