#include "node/replica/state.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "util/block.h"

enum { BATCH_BYTES = 1024 * 1024 }; /* are submitted without a delay */
/* Log space of a full disk that only changes of users may take. */
enum { USERS_RESERVE_BYTES = 64 * 1024 };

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
    size_t bytes = p->pending_bytes + r->receipts.bytes + size + 64;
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
        return raftlog_exceeds_disk(r->log, size) ? refuse(r, ERR_NOSPACE) : 0;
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
    uint64_t bytes =
        p->pending_bytes + r->receipts.bytes + size + USERS_RESERVE_BYTES;
    struct raftlog_stats log;
    if (size <= p->pending[i].size) {
        return 0;
    }
    if (health_lacks_space(r, p->uncommitted_bytes + bytes)) {
        return ERR_NOSPACE;
    }
    if (raftlog_has_space(r->log, bytes)) {
        return raftlog_exceeds_disk(r->log, size) ? ERR_NOSPACE : 0;
    }
    raftlog_get_stats(r->log, &log);
    return log.no_space ? ERR_NOSPACE : ERR_BUSY;
}

/* Completes `pending` from its block. Errors: ERR_MEMORY, ERR_BUSY, ERR_NOMEM,
 * ERR_INVALID. */
static int admit(struct replica *r, struct pending_proposal *pending)
{
    enum memory_verdict verdict = MEMORY_NEEDS_TRIAL;
    struct proposal p;
    int rv = proposal_decode(pending->block, pending->size, &p);
    if (rv != 0) {
        return rv == ERR_NOMEM ? rv : ERR_INVALID;
    }
    pending->origin = p.origin;
    pending->request_id = p.request_id;
    rv = memory_admit(r, &p, pending->size, &verdict);
    pending->is_untried = verdict == MEMORY_NEEDS_TRIAL;
    pending->is_undecided = verdict == MEMORY_UNDECIDED;
    if (!pending->is_untried) {
        pending->poll = polls_predict(&r->polls, &p, pending->size);
    }
    proposal_clear(&p);
    return rv == ERR_BUSY ? refuse(r, rv) : rv;
}

int replica_propose(struct replica *r, uint64_t term, void *payload,
                    uint32_t size)
{
    struct proposals *p = &r->proposals;
    struct pending_proposal pending = {.block = payload, .size = size};
    int rv;
    if (r->failed || raft_state(&r->raft) != RAFT_LEADER ||
        term != raft_current_term(&r->raft)) {
        return ERR_NOTLEADER;
    }
    if (r->transfer.refuse_until_ms != 0) {
        return ERR_AGAIN;
    }
    if (!cluster_time_is_known(r)) {
        return refuse(r, ERR_BUSY);
    }
    rv = check_limits(r, payload, size);
    if (rv != 0) {
        return rv;
    }
    if (array_reserve(&p->pending, &p->capacity, p->n_pending + 1,
                      sizeof *p->pending) != 0) {
        return ERR_NOMEM;
    }
    rv = admit(r, &pending);
    if (rv != 0) {
        return rv;
    }
    if (p->n_pending == 0) {
        p->pending_since_ms = replica_now(r);
    }
    (void)block_ref(payload);
    p->pending[p->n_pending++] = pending;
    p->n_untried += pending.is_untried;
    p->n_undecided += pending.is_undecided;
    p->pending_bytes += size;
    return 0;
}

void proposals_decide(struct replica *r, size_t i)
{
    struct proposals *p = &r->proposals;
    struct pending_proposal *pending = &p->pending[i];
    struct proposal request;

    assert(pending->is_undecided);
    pending->is_undecided = false;
    p->n_undecided--;
    pending->is_untried = true;
    if (proposal_decode(pending->block, pending->size, &request) == 0) {
        pending->is_untried = memory_needs_trial(r, &request);
        proposal_clear(&request);
    }
    if (pending->is_untried) {
        pending->poll = POLL_UNLIKELY;
        p->n_untried++;
    }
}

void proposals_replace(struct replica *r, size_t i,
                       struct pending_proposal result)
{
    struct proposals *p = &r->proposals;
    p->pending_bytes = p->pending_bytes - p->pending[i].size + result.size;
    p->n_untried -= p->pending[i].is_untried;
    block_unref(p->pending[i].block);
    p->pending[i] = result;
    p->pending[i].was_tried = true;
    p->pending[i].poll = POLL_UNLIKELY;
}

/* False: out of memory. */
static bool drop_one(struct replica *r, size_t i)
{
    struct proposals *p = &r->proposals;
    struct pending_proposal *pending = &p->pending[i];
    struct proposal request;
    if (proposal_decode(pending->block, pending->size, &request) != 0) {
        return false;
    }
    memory_dropped(r, &request);
    proposal_clear(&request);
    p->n_untried -= pending->is_untried;
    p->n_undecided -= pending->is_undecided;
    p->pending_bytes -= pending->size;
    block_unref(pending->block);
    p->n_pending--;
    memmove(pending, pending + 1, (p->n_pending - i) * sizeof *pending);
    return true;
}

/* A result depends on the proposals before it, so those must stay. */
bool replica_recall(struct replica *r, uint64_t term, uint64_t origin,
                    uint64_t request_id)
{
    const struct proposals *p = &r->proposals;
    size_t n_begun = trial_is_active(r) ? r->trial.n_begun : 0;
    if (r->failed || term != raft_current_term(&r->raft)) {
        return false;
    }
    for (size_t i = p->n_pending; i > n_begun && !p->pending[i - 1].was_tried;
         i--) {
        if (p->pending[i - 1].request_id == request_id &&
            p->pending[i - 1].origin == origin) {
            return drop_one(r, i - 1);
        }
    }
    return false;
}

static void drop_pending(struct proposals *p)
{
    for (size_t i = 0; i < p->n_pending; i++) {
        block_unref(p->pending[i].block);
    }
    p->n_pending = p->n_untried = p->n_undecided = 0;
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
    /* A single voter sends no messages for a batch. It gains more from reading
     * the next requests during a sync, unless they must wait for a trial. */
    if (p->n_untried == 0 && replica_n_voters(r) == 1) {
        batch_delay_end(&p->delay);
    } else {
        batch_delay_update(&p->delay, &r->io, p->n_pending, n_outstanding(r));
    }
    return batch_delay_waits(&p->delay) ||
           (r->driver.last_submitted > raftlog_persisted_index(r->log) &&
            replica_now(r) - p->pending_since_ms < BATCH_DELAY_MS);
}

/* Make the entries for n proposals. NULL after a fatal error. */
static struct raft_entry *
entries_of(struct replica *r, const struct pending_proposal *from, size_t n)
{
    struct raft_entry *entries = malloc(n * sizeof *entries);

    if (entries == NULL) {
        driver_fatal(r, ERR_NOMEM, "no memory to submit %zu entries", n);
        return NULL;
    }
    for (size_t i = 0; i < n; i++) {
        entries[i].term = raft_current_term(&r->raft);
        entries[i].type = RAFT_COMMAND;
        entries[i].buf.base = from[i].block;
        entries[i].buf.len = from[i].size;
        entries[i].batch = from[i].block;
        r->proposals.uncommitted_bytes += from[i].size;
    }
    return entries;
}

/* Takes ownership of the entries and their blocks. */
static void submit_entries(struct replica *r, struct raft_entry *entries,
                           size_t n)
{
    struct raft_event event;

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

/* Submit the first n pending proposals. They leave the queue first, as the step
 * may apply entries, which leads to further ones. */
static void submit(struct replica *r, size_t n)
{
    struct proposals *p = &r->proposals;
    struct raft_entry *entries = entries_of(r, p->pending, n);

    if (entries == NULL) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        p->pending_bytes -= p->pending[i].size;
    }
    p->n_pending -= n;
    memmove(p->pending, p->pending + n, p->n_pending * sizeof *p->pending);
    memory_submitted(r, raftlog_last_index(r->log) + n);
    submit_entries(r, entries, n);
}

/* Log the results for which other nodes have sent no receipt. */
static void submit_unreceived(struct replica *r)
{
    struct pending_proposal *results;
    struct raft_entry *entries;
    size_t n;

    if (r->receipts.bytes == 0) {
        return;
    }
    n = receipts_take(r, &results);
    entries = entries_of(r, results, n);
    free(results);
    if (entries != NULL) {
        submit_entries(r, entries, n);
    }
}

static bool is_forwarded(const struct replica *r, size_t i)
{
    return r->proposals.pending[i].origin != r->options.id;
}

/* Whether none of the first n pending proposals needs an entry. */
static bool all_skip_log(const struct replica *r, size_t n)
{
    const struct proposals *p = &r->proposals;
    uint64_t kept_bytes = r->receipts.bytes;

    for (size_t i = 0; i < n; i++) {
        if (!p->pending[i].skips_log) {
            return false;
        }
        kept_bytes += is_forwarded(r, i) ? p->pending[i].size : 0;
    }
    return kept_bytes <= RECEIPTS_BYTES_MAX;
}

/* Of the first n pending proposals, move those that need no entry to
 * unlogged.c. Returns the number of the others, which are submitted next. Each
 * waits for the entry before it, or else for the first. A round for the latter
 * would be sooner, but delays the commit. If the batch has entries, the results
 * for other nodes are logged too, which costs no further sync. */
static size_t remove_unlogged(struct replica *r, size_t n, bool has_entries)
{
    struct proposals *p = &r->proposals;
    size_t n_kept = 0, place = has_entries ? 1 : 0;

    for (size_t i = 0; i < n; i++) {
        if (!p->pending[i].skips_log || (has_entries && is_forwarded(r, i))) {
            p->pending[n_kept] = p->pending[i];
            place = ++n_kept;
            continue;
        }
        if (is_forwarded(r, i)) {
            receipts_expect(r, &p->pending[i]);
        }
        p->pending_bytes -= p->pending[i].size;
        unlogged_add(r, p->pending[i].block, p->pending[i].size, place);
    }
    memmove(p->pending + n_kept, p->pending + n,
            (p->n_pending - n) * sizeof *p->pending);
    p->n_pending -= n - n_kept;
    return n_kept;
}

/* Whether the queue waits until a trial can begin. If it has only polls,
 * logging them would make the log busy for the next ones, and so on forever. */
static bool awaits_trial(const struct replica *r)
{
    const struct proposals *p = &r->proposals;
    size_t n_polls = 0;

    while (n_polls < p->n_pending && p->pending[n_polls].poll == POLL_LIKELY) {
        n_polls++;
    }
    return (p->n_untried > 0 || (n_polls > 0 && n_polls == p->n_pending)) &&
           !trial_is_possible(r);
}

/* The number of proposals before the first that needs a trial. */
static size_t n_ready(struct replica *r)
{
    const struct proposals *p = &r->proposals;
    size_t n = p->n_untried + p->n_undecided == 0 ? p->n_pending : 0;

    for (; n < p->n_pending; n++) {
        if (p->pending[n].is_undecided) {
            proposals_decide(r, n);
        }
        if (p->pending[n].is_untried) {
            break;
        }
    }
    return n;
}

void proposals_submit(struct replica *r, bool force)
{
    struct proposals *p = &r->proposals;
    bool has_entries;
    size_t n;

    if ((p->n_pending == 0 && r->receipts.bytes == 0) || r->failed ||
        trial_is_active(r)) {
        return;
    }
    assert(raft_state(&r->raft) == RAFT_LEADER);
    if (raft_transferee(&r->raft) != 0) {
        return; /* during a transfer libraft refuses submits */
    }
    if (replica_now(r) >= receipts_deadline_ms(r)) {
        submit_unreceived(r);
    }
    if (p->n_pending == 0 || r->failed) {
        return;
    }
    if (!force) {
        if (awaits_trial(r)) {
            batch_delay_raise_peak(&p->delay, n_outstanding(r));
            return;
        }
        if (should_wait(r)) {
            return;
        }
        if (p->n_untried > 0 ||
            (p->pending[0].poll != POLL_UNLIKELY && trial_is_possible(r))) {
            trial_begin(r);
        }
    }
    n = trial_is_active(r) || r->failed ? 0 : n_ready(r);
    if (n == 0) {
        return;
    }
    has_entries = !all_skip_log(r, n);
    if (has_entries) {
        submit_unreceived(r);
    }
    n = remove_unlogged(r, n, has_entries);
    if (n > 0 && !r->failed) {
        submit(r, n);
    }
    batch_delay_end(&p->delay);
}

static uint64_t queue_deadline_ms(const struct replica *r)
{
    const struct proposals *p = &r->proposals;
    if (awaits_trial(r)) {
        return r->trial.retry_ms != 0 ? r->trial.retry_ms : UINT64_MAX;
    }
    if (p->n_pending == 0) {
        return UINT64_MAX;
    }
    return batch_delay_waits(&p->delay) ? p->delay.check_ms
                                        : p->pending_since_ms + BATCH_DELAY_MS;
}

uint64_t proposals_deadline_ms(const struct replica *r)
{
    uint64_t queue_ms = queue_deadline_ms(r);

    return queue_ms < receipts_deadline_ms(r) ? queue_ms
                                              : receipts_deadline_ms(r);
}

void proposals_committed(struct replica *r, uint32_t size)
{
    struct proposals *p = &r->proposals;
    p->uncommitted_bytes =
        p->uncommitted_bytes >= size ? p->uncommitted_bytes - size : 0;
}

void proposals_reset(struct replica *r)
{
    drop_pending(&r->proposals);
    receipts_reset(r);
    memset(&r->proposals.delay, 0, sizeof r->proposals.delay);
    r->proposals.uncommitted_bytes = 0;
    memory_reset(r);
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
    receipts_reset(r);
    free(r->proposals.pending);
}
