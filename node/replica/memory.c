#include "node/replica/memory.h"

#include "node/command/bound.h"
#include "node/replica/state.h"
#include "util/number.h"

enum { SHARE_MS = 500, REPORT_MS = 60000, JOBS_KEEP_MS = 3600000 };
/* The most bytes of protocol that a reply adds to one element. */
enum { FRAME_BYTES = 512 };
/* Unapplied entries may add 1/UNAPPLIED_SHARE of a reserve. */
enum { UNAPPLIED_SHARE = 16 };

/* ---- the limit ---- */

/* The lower of two limits, where 0 stands for no limit. */
static uint64_t lower_limit(uint64_t a, uint64_t b)
{
    return a != 0 && (b == 0 || a < b) ? a : b;
}

void replica_set_free_memory(struct replica *r, uint64_t free_bytes)
{
    uint64_t allocated = machine_allocated_bytes(r->machine);
    struct store_size size;

    if (replica_is_loading(r)) {
        /* While a snapshot loads, the store does not report the memory of its
         * data. */
        return;
    }
    machine_get_size(r->machine, &size);
    allocated =
        number_excess(allocated, size.counts.deleted_bytes + size.token_memory);
    r->memory.fitting_bytes =
        free_bytes > 0
            ? allocated + free_bytes
            : number_excess(store_memory_min(&size.counts), size.token_memory) +
                  1;
}

static uint64_t own_limit(const struct replica *r)
{
    return lower_limit(r->options.memory_max, r->memory.fitting_bytes);
}

uint64_t memory_shared_max(const struct replica *r)
{
    return lower_limit(own_limit(r), r->memory.voters_max);
}

void memory_peer_limit(struct replica *r, uint64_t id, uint64_t memory_max)
{
    struct replica_peer *peer = replica_find_peer(r, id);

    if (peer != NULL) {
        peer->memory_max = memory_max;
    }
}

/* Log which node's limit is exceeded, because -OOM does not name the node. */
static void report_full(struct replica *r, uint64_t smallest_voter)
{
    struct oom_memory memory = replica_memory(r);

    if (replica_now(r) >= r->memory.report_ms && oom_exceeds(&memory, 0)) {
        r->memory.report_ms = replica_now(r) + REPORT_MS;
        node_io_event(
            &r->io, EVENT_WARN, "memory_full limited_by=%llu max_bytes=%llu",
            member_number(memory.max == own_limit(r) ? r->options.id
                                                     : smallest_voter),
            (unsigned long long)memory.max);
    }
}

/* Send the memory limit of this node to its peers, and find the lowest limit of
 * the voters. No voter can refuse a committed entry, so the data must fit in
 * the memory of every voter. */
void replica_share_memory_max(struct replica *r)
{
    struct wire_message m = {.type = WIRE_MEMORY_MAX,
                             .as.memory_max = own_limit(r)};
    bool is_due = replica_now(r) - r->memory.shared_ms >= SHARE_MS ||
                  m.as.memory_max != r->options.memory_max;
    uint64_t lowest = 0, smallest_voter = 0;

    if (is_due) {
        r->memory.shared_ms = replica_now(r);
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
    r->memory.voters_max = lowest;
    report_full(r, smallest_voter);
}

/* ---- the memory in use ---- */

/* The bytes that count towards the limit. The names of deleted keys and the
 * tokens do not count: no command can free them, and they have other limits. */
static uint64_t data_bytes(const struct store_size *size)
{
    return size->memory - size->counts.deleted_bytes - size->token_memory;
}

static uint64_t queued_bytes(const struct replica *r)
{
    return r->proposals.uncommitted_bytes + r->proposals.pending_bytes;
}

struct oom_memory replica_memory(const struct replica *r)
{
    uint64_t max = memory_shared_max(r);
    struct store_size size;

    if (max == 0) {
        return (struct oom_memory){.max = 0};
    }
    machine_get_size(r->machine, &size);
    return (struct oom_memory){
        .max = max,
        .used = data_bytes(&size) + queued_bytes(r),
        .borrowed_by_groups = r->memory.borrowed_by_groups,
        .borrowed_by_records = r->memory.borrowed_by_records,
        .borrowed_by_holders = r->memory.borrowed_by_holders,
        .borrowed_by_ids = r->memory.borrowed_by_ids,
        .borrowed_by_workers = r->memory.borrowed_by_workers,
        .has_queues = size.counts.has_held_list,
        .keys = &r->options.worker_keys,
        .due_jobs = &r->memory.due_jobs,
        .taken_jobs = &r->memory.taken_jobs};
}

/* The most bytes that the unapplied proposals can add. A command that copies a
 * key is assumed to copy the largest key of the store, after all earlier
 * proposals have extended that key. */
static uint64_t unapplied_growth(const struct replica *r)
{
    const struct memory *m = &r->memory;
    struct store_size store;
    uint64_t size, size_max;

    machine_get_size(r->machine, &store);
    size_max = STORE_VALUE_MAX;
    size = store.counts.item_bytes_max + queued_bytes(r) + m->growth;
    /* The copied key may be a collection. */
    if (store.counts.n_elements > 0 || m->growth > 0) {
        size += store.counts.n_elements > 0 ? store.memory : 0;
        size_max = COMMAND_PROCESSED_MAX;
    }
    return m->growth + m->n_copies * (size < size_max ? size : size_max);
}

static uint64_t growth_bytes(const struct command_growth *growth)
{
    return growth->bytes + growth->n_elements * STORE_ELEMENT_BYTES;
}

/* Whether a proposal must wait, because only the entries that are not applied
 * yet can show whether it fits in memory. borrows: the proposal adds data above
 * the limit. */
static bool must_wait(const struct replica *r, const struct oom_memory *memory,
                      const struct command_growth *growth, bool borrows)
{
    /* A short command such as SETRANGE can create a large value. Such a command
     * waits until the entries of earlier leaders are applied, because this node
     * has not counted their growth. Commands that only add elements do not
     * wait, so a failover stays fast. */
    if (growth->bytes + growth->n_copies > 0 &&
        r->apply.term != replica_term(r)) {
        return true;
    }
    /* Only applied entries count in a reserve, so the others could exceed it.
     * Wait when they may add a notable share of its size. */
    if (borrows) {
        return r->apply.index < r->memory.borrower_index &&
               queued_bytes(r) + unapplied_growth(r) >
                   oom_reserve_bytes(memory) / UNAPPLIED_SHARE;
    }
    return growth_bytes(growth) + growth->n_copies > 0 &&
           r->memory.growth + r->memory.n_copies > 0 &&
           oom_exceeds(memory, unapplied_growth(r));
}

/* ---- reserves ---- */

/* What has changed the size of the data. */
enum job_step {
    JOB_NO_ENTRY, /* work between two entries, such as freeing a deleted list */
    JOB_NONE,     /* an entry that is neither of the next two */
    JOB_TAKEN,    /* an entry has taken a job with an id */
    JOB_DUE       /* an entry has unscheduled or pushed a due job */
};

/* Subtract freed bytes from the use of a reserve. Returns the bytes left over.
 */
static uint64_t pay_back(uint64_t *borrowed, uint64_t freed)
{
    uint64_t paid = freed < *borrowed ? freed : *borrowed;

    *borrowed -= paid;
    return freed - paid;
}

/* The use of the reserve that has admitted an entry; NULL: none has. This also
 * counts the entry as a write of the taken jobs that it names. */
static uint64_t *reserve_of(struct replica *r, const struct proposal *p)
{
    struct memory *m = &r->memory;
    struct oom_memory memory = replica_memory(r);
    bool ids_have_room =
        m->borrowed_by_ids <= oom_reserve_bytes(&memory) / 4 * 3;

    if ((worker_actions_of(memory.keys, p) & WORKER_RECORDS) != 0) {
        /* The next pop of a job that returns to its queue refills the reserve
         * of ids. */
        return ids_have_room && worker_pushes(p) &&
                       taken_jobs_spend(&m->taken_jobs, p)
                   ? &m->borrowed_by_ids
                   : &m->borrowed_by_records;
    }
    if (oom_is_of_holder(&memory, p)) {
        return &m->borrowed_by_holders;
    }
    if (proposal_calls(p, COMMAND_DRAINS)) {
        return &m->borrowed_by_groups;
    }
    if (taken_jobs_spend(&m->taken_jobs, p) &&
        (ids_have_room || !oom_is_of_worker(&memory, p))) {
        return &m->borrowed_by_ids;
    }
    return oom_is_of_worker(&memory, p) ? &m->borrowed_by_workers : NULL;
}

/* Freed bytes first refill the reserves in which workers record their jobs, so
 * that no other application gets the memory of a finished job. But a taken job
 * may have been pushed with the reserve of ids, as the next step of a chain,
 * and the memory of a due job is kept for its push. */
static void refill(struct memory *m, uint64_t freed, enum job_step step)
{
    if (step == JOB_DUE) {
        m->due_bytes += freed;
        return;
    }
    if (step != JOB_NONE) {
        uint64_t other =
            step == JOB_TAKEN ? 0 : pay_back(&m->taken_bytes, freed);

        freed = other + pay_back(&m->borrowed_by_ids, freed - other);
    }
    freed = pay_back(&m->borrowed_by_records, freed);
    freed = pay_back(&m->borrowed_by_ids, freed);
    freed = pay_back(&m->borrowed_by_holders, freed);
    freed = pay_back(&m->borrowed_by_groups, freed);
    (void)pay_back(&m->borrowed_by_workers, freed);
}

/* Update the use of the reserves after the size of the data has changed. Growth
 * above the limit counts against the reserve of the entry `applied`, which is
 * NULL between entries. Followers count too, so that a new leader does not
 * begin with unused reserves. */
static void count_borrowed(struct replica *r, uint64_t max,
                           const struct proposal *applied, enum job_step step)
{
    struct memory *m = &r->memory;
    uint64_t before = m->data_bytes, now, added, *reserve;
    struct store_size size;

    machine_get_size(r->machine, &size);
    now = m->data_bytes = max > 0 ? data_bytes(&size) : 0;
    if (now <= max || before == 0) {
        m->borrowed_by_groups = m->borrowed_by_records = 0;
        m->borrowed_by_holders = m->borrowed_by_workers = 0;
        m->borrowed_by_ids = m->due_bytes = m->taken_bytes = 0;
        return;
    }
    if (now <= before) {
        refill(m, before - now, step);
        return;
    }
    added = now - (before > max ? before : max);
    reserve = step == JOB_DUE   ? &m->borrowed_by_ids
              : applied != NULL ? reserve_of(r, applied)
                                : NULL;
    if (reserve == &m->borrowed_by_ids) {
        added = pay_back(&m->due_bytes, added);
    }
    if (reserve != NULL) {
        *reserve += added;
    }
}

void memory_count_freed(struct replica *r)
{
    const struct memory *m = &r->memory;

    if ((m->borrowed_by_groups | m->borrowed_by_records |
         m->borrowed_by_holders | m->borrowed_by_ids |
         m->borrowed_by_workers) != 0 &&
        machine_is_committed(r->machine)) {
        count_borrowed(r, memory_shared_max(r), NULL, JOB_NO_ENTRY);
    }
}

/* Return --request-bytes-max, lowered in proportion if another voter has less
 * memory than this node. That voter too must hold several copies of a request
 * and its reply while it applies the request. */
static uint64_t request_bytes_max(const struct replica *r)
{
    uint64_t max = r->options.request_bytes_max;
    uint64_t own = r->options.memory_max, voters = r->memory.voters_max;
    uint64_t lowered;

    if (voters == 0 || voters >= own || max <= COMMAND_OLD_REPLY_MAX) {
        return max;
    }
    lowered = max / 1024 * (voters * 1024 / own);
    return lowered > COMMAND_OLD_REPLY_MAX ? lowered : COMMAND_OLD_REPLY_MAX;
}

struct command_limits memory_request_limits(const struct replica *r,
                                            const struct oom_memory *memory)
{
    return command_limits_for(request_bytes_max(r),
                              r->options.script_timeout_ms,
                              oom_free_bytes(memory));
}

/* Whether a write without a script or token could reach a limit. This assumes
 * the worst case: all unapplied proposals extend the largest key or string. */
static bool may_reach_limit(const struct replica *r,
                            const struct oom_memory *memory,
                            const struct proposal *p)
{
    struct command_limits limits = p->level > LEVEL_MIN
                                       ? memory_request_limits(r, memory)
                                       : command_limits_old;
    uint64_t more = queued_bytes(r) + r->memory.growth;
    struct bound_state state = {
        machine_estimate_largest(r->machine), 0,
        /* Above the memory limit, pass unlimited free memory: oom_refuses has
         * already checked the growth of this write. */
        oom_exceeds(memory, 0) ? UINT64_MAX : oom_free_bytes(memory),
        r->proposals.n_untried > 0 || r->apply.term != replica_term(r),
        r->memory.n_copies > 0};
    struct store_size size;

    if (p->needs_trial) {
        return false;
    }
    machine_get_size(r->machine, &size);
    /* An element takes more bytes in a reply than in the store. */
    state.all_bytes = state.largest.key_bytes + 8 * size.memory +
                      FRAME_BYTES * size.counts.n_elements + more;
    state.largest.key_bytes += more;
    state.largest.value_bytes += more;
    return bound_may_exceed(p, &state, &limits);
}

int memory_admit(struct replica *r, const struct proposal *p, uint32_t size,
                 bool *needs_check)
{
    struct command_growth growth;
    bool is_small = bound_is_small(p, size, &growth);
    struct oom_memory memory;
    bool borrows;

    growth = is_small ? growth : proposal_growth(p);
    memory_count_freed(r);
    memory = replica_memory(r);
    if (oom_refuses(&memory, &(struct oom_demand){
                                 OOM_PROPOSE, .proposal = p,
                                 .bytes = size + growth_bytes(&growth)})) {
        /* An unapplied entry of the last leader may have made a job due. */
        return r->apply.term != replica_term(r) &&
                       proposal_calls(p, COMMAND_ADDS_ELEMENTS)
                   ? ERR_BUSY
                   : ERR_MEMORY;
    }
    borrows = oom_exceeds(&memory, 0) && !p->needs_trial &&
              proposal_calls(p, COMMAND_DENYOOM);
    if (must_wait(r, &memory, &growth, borrows)) {
        return ERR_BUSY;
    }
    if (borrows) {
        r->memory.borrower_index =
            raftlog_last_index(r->log) + r->proposals.n_pending + 1;
    }
    /* Lower the estimate of the largest key only while all entries are applied.
     * An unapplied entry may create a large key, and the estimate must keep
     * covering that key. */
    if (!is_small && r->apply.index == raftlog_last_index(r->log) &&
        r->proposals.n_pending == 0 && machine_is_committed(r->machine)) {
        store_lower_largest(machine_store(r->machine));
    }
    *needs_check = !is_small && may_reach_limit(r, &memory, p);
    r->memory.growth += growth_bytes(&growth);
    r->memory.n_copies += growth.n_copies;
    return 0;
}

void memory_dropped(struct replica *r, const struct proposal *p)
{
    uint64_t *sum = &r->memory.growth, *n = &r->memory.n_copies;

    if (*sum + *n > 0) {
        struct command_growth growth = proposal_growth(p);
        *sum = number_excess(*sum, growth_bytes(&growth));
        *n = number_excess(*n, growth.n_copies);
    }
}

/* ---- the ids of jobs ---- */

static void forget_jobs(struct memory *m)
{
    job_ids_clear(&m->due_jobs);
    job_ids_clear(&m->taken_jobs);
    m->jobs_end_ms = 0;
}

/* Keep or delete the ids of the jobs that an entry has taken or pushed. */
static enum job_step track_jobs(struct replica *r, uint64_t max,
                                const struct proposal *p, struct bytes reply)
{
    struct memory *m = &r->memory;
    const struct oom_memory last = {
        .max = max, .used = m->data_bytes, .keys = &r->options.worker_keys};
    enum job_step step = JOB_NONE;
    unsigned actions;

    if (m->jobs_end_ms != 0 && replica_now(r) >= m->jobs_end_ms) {
        forget_jobs(m);
    }
    if (due_jobs_remove(&m->due_jobs, p)) {
        return JOB_DUE;
    }
    /* Right after a snapshot was installed, the size of the data is unknown. */
    if (m->data_bytes > 0 && oom_worker_keys(&last) == NULL) {
        return JOB_NONE;
    }
    if (taken_jobs_add(&m->taken_jobs, p, reply)) {
        step = JOB_TAKEN;
    }
    if (step == JOB_NONE && p->kind != PROPOSAL_EFFECTS) {
        return JOB_NONE;
    }
    actions = worker_actions_of(last.keys, p);
    if (p->kind == PROPOSAL_EFFECTS && (actions & WORKER_UNSCHEDULES) != 0 &&
        !proposal_calls(p, COMMAND_DENYOOM) &&
        due_jobs_add(&m->due_jobs, reply)) {
        step = JOB_DUE;
    }
    if (step != JOB_NONE) {
        m->jobs_end_ms = replica_now(r) + JOBS_KEEP_MS;
    }
    /* The deletion of a record must refill the reserve of records. */
    return step == JOB_TAKEN && (actions & WORKER_RECORDS) != 0 ? JOB_NONE
                                                                : step;
}

/* ---- events ---- */

void memory_applied(struct replica *r, uint64_t term, const struct proposal *p,
                    struct bytes reply)
{
    struct memory *m = &r->memory;
    uint64_t max = memory_shared_max(r), before = m->data_bytes;
    enum job_step step;

    reply = p->kind == PROPOSAL_EFFECTS ? p->effects.reply : reply;
    step = max > 0 ? track_jobs(r, max, p, reply) : JOB_NONE;
    count_borrowed(r, max, p, step);
    /* The last job of a list, and one that a snapshot needs, is freed after its
     * entry. A job takes less memory than twice its size. */
    if (step == JOB_TAKEN && m->data_bytes + reply.size / 2 > before) {
        m->taken_bytes += 2 * reply.size;
    }
    if (m->taken_bytes > m->borrowed_by_ids) {
        m->taken_bytes = m->borrowed_by_ids;
    }
    if (m->growth + m->n_copies > 0 && term == replica_term(r)) {
        memory_dropped(r, p);
    }
}

void memory_store_replaced(struct replica *r)
{
    r->memory.data_bytes = 0;
}

void memory_close(struct replica *r)
{
    forget_jobs(&r->memory);
}

void memory_reset(struct replica *r)
{
    r->memory.growth = 0;
    r->memory.n_copies = 0;
    r->memory.borrower_index = 0;
}
