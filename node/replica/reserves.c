#include "node/replica/reserves.h"

#include "node/command/category.h"
#include "node/replica/state.h"
#include "node/resp/resp.h"
#include "util/number.h"

enum { JOBS_KEEP_MS = 3600000 };

/* ---- counting ---- */

/* What has changed the size of the data. */
enum job_step {
    JOB_NO_ENTRY, /* work between two entries, such as freeing a deleted list */
    JOB_NONE,     /* an entry that is neither of the next two */
    JOB_TAKEN,    /* an entry has taken a job with a long id */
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
    struct reserves *m = &r->reserves;
    struct oom_memory memory = replica_memory(r);
    uint64_t eighth = oom_reserve_bytes(&memory) / 8;
    bool ids_have_room = m->borrowed.ids <= eighth * 6;
    bool is_of_worker, has_short_id;

    if ((worker_actions_of(memory.keys, p) & WORKER_RECORDS) != 0) {
        /* The next pop of a job that returns to its queue refills the reserve
         * of ids. */
        return ids_have_room && worker_pushes(p) &&
                       taken_jobs_spend(&m->taken_jobs, TAKEN_LONG_IDS, p)
                   ? &m->borrowed.ids
                   : &m->borrowed.records;
    }
    if (oom_is_of_holder(&memory, p)) {
        return &m->borrowed.holders;
    }
    if (proposal_calls(p, COMMAND_DRAINS)) {
        return &m->borrowed.groups;
    }
    is_of_worker = oom_is_of_worker(&memory, p);
    /* A little more than oom.c admits, for entries that were then unapplied. */
    has_short_id = taken_jobs_spend(&m->taken_jobs, TAKEN_SHORT_IDS, p) &&
                   m->borrowed.short_ids <= eighth * 5;
    if (taken_jobs_spend(&m->taken_jobs, TAKEN_LONG_IDS, p) &&
        (ids_have_room || !(is_of_worker || has_short_id))) {
        return &m->borrowed.ids;
    }
    /* A write that needed no id can have one by chance. */
    if (has_short_id && !oom_admits_worker(&memory, p)) {
        return &m->borrowed.short_ids;
    }
    return is_of_worker ? &m->borrowed.workers : NULL;
}

/* proposal_visit_cb */
static void note_stream(void *has_stream, const struct command *c,
                        uint32_t argc, const struct bytes *argv)
{
    (void)argc;
    (void)argv;
    *(bool *)has_stream |= (c->categories & CATEGORY_STREAM) != 0;
}

/* Note whether an entry that removes data ends a job, as XACK and ZREM do. A
 * plain pop does not: its memory is needed for the record of the job. */
static void note_ending(struct replica *r, const struct proposal *p,
                        struct bytes reply)
{
    struct reserves *m = &r->reserves;
    bool has_stream = false;
    struct bytes job;

    if ((m->borrowed.groups | m->borrowed.workers) == 0 || !worker_removes(p)) {
        return;
    }
    proposal_visit(p, note_stream, &has_stream);
    m->has_ended_message = has_stream;
    m->has_ended_job =
        proposal_calls(p, COMMAND_TAKES) &&
        (p->kind == PROPOSAL_EFFECTS || !resp_next_string(&reply, &job)) &&
        (worker_actions_of(&r->options.worker_keys, p) & WORKER_RECORDS) == 0;
}

/* The end of a job returns the memory with which a group or a script has taken
 * it. If another reserve got that memory, those workers would eventually stop.
 * Only scripts and moves use the second half of the reserve of workers. Returns
 * the bytes left over. */
static uint64_t refill_takers(struct reserves *m, uint64_t max, uint64_t freed)
{
    uint64_t half = oom_reserve_bytes(&(struct oom_memory){.max = max}) / 2;
    uint64_t excess = number_excess(m->borrowed.workers, half);

    if (m->has_ended_message) {
        freed = pay_back(&m->borrowed.groups, freed);
    }
    if (m->has_ended_job && excess > 0) {
        freed = pay_back(&excess, freed);
        m->borrowed.workers = half + excess;
    }
    return freed;
}

/* Other freed bytes first refill the reserves in which workers record their
 * jobs, so that no other application gets the memory of a finished job. But a
 * taken job may have been pushed with the reserve of ids, as the next step of a
 * chain, and the memory of a due job is kept for its push. */
static void refill(struct reserves *m, uint64_t max, uint64_t freed,
                   enum job_step step)
{
    if (step == JOB_DUE) {
        m->due_bytes += freed;
        return;
    }
    freed = refill_takers(m, max, freed);
    if (step != JOB_NONE) {
        uint64_t other =
            step == JOB_TAKEN ? 0 : pay_back(&m->taken_bytes, freed);

        freed = other + pay_back(&m->borrowed.ids, freed - other);
    }
    freed = pay_back(&m->borrowed.records, freed);
    freed = pay_back(&m->borrowed.ids, freed);
    freed = pay_back(&m->borrowed.holders, freed);
    freed = pay_back(&m->borrowed.groups, freed);
    freed = pay_back(&m->borrowed.workers, freed);
    (void)pay_back(&m->borrowed.short_ids, freed);
}

/* Update the use of the reserves after the size of the data has changed. Growth
 * above the limit counts against the reserve of the entry `applied`, which is
 * NULL between entries. */
static void count_borrowed(struct replica *r, uint64_t max,
                           const struct proposal *applied, enum job_step step)
{
    struct reserves *m = &r->reserves;
    uint64_t before = m->data_bytes, now, added, *reserve;
    struct store_size size;

    machine_get_size(r->machine, &size);
    now = m->data_bytes = max > 0 ? memory_data_bytes(&size) : 0;
    if (now <= max || before == 0) {
        m->borrowed = (struct oom_reserves){0};
        m->due_bytes = m->taken_bytes = 0;
        return;
    }
    if (now <= before) {
        refill(m, max, before - now, step);
        return;
    }
    added = now - (before > max ? before : max);
    reserve = step == JOB_DUE   ? &m->borrowed.ids
              : applied != NULL ? reserve_of(r, applied)
                                : NULL;
    if (reserve == &m->borrowed.ids) {
        added = pay_back(&m->due_bytes, added);
    }
    if (reserve != NULL) {
        *reserve += added;
    }
}

void reserves_count_freed(struct replica *r)
{
    const struct reserves *m = &r->reserves;

    if ((m->borrowed.groups | m->borrowed.records | m->borrowed.holders |
         m->borrowed.ids | m->borrowed.short_ids | m->borrowed.workers) != 0 &&
        machine_is_committed(r->machine)) {
        count_borrowed(r, memory_shared_max(r), NULL, JOB_NO_ENTRY);
    }
}

/* ---- the ids of jobs ---- */

static void forget_jobs(struct reserves *m)
{
    job_ids_clear(&m->due_jobs);
    taken_jobs_clear(&m->taken_jobs);
    m->jobs_end_ms = 0;
}

/* Keep or delete the ids of the jobs that an entry has taken or pushed. */
static enum job_step track_jobs(struct replica *r, uint64_t max,
                                const struct proposal *p, struct bytes reply)
{
    struct reserves *m = &r->reserves;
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
    if (taken_jobs_add(&m->taken_jobs, TAKEN_SHORT_IDS, p, reply)) {
        m->jobs_end_ms = replica_now(r) + JOBS_KEEP_MS;
    }
    if (taken_jobs_add(&m->taken_jobs, TAKEN_LONG_IDS, p, reply)) {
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

void reserves_applied(struct replica *r, const struct proposal *p,
                      struct bytes reply)
{
    struct reserves *m = &r->reserves;
    uint64_t max = memory_shared_max(r), before = m->data_bytes;
    enum job_step step;

    reply = p->kind == PROPOSAL_EFFECTS ? p->effects.reply : reply;
    step = max > 0 ? track_jobs(r, max, p, reply) : JOB_NONE;
    note_ending(r, p, reply);
    count_borrowed(r, max, p, step);
    /* The last job of a list, and one that a snapshot needs, is freed after its
     * entry. A job takes less memory than twice its size. */
    if (step == JOB_TAKEN && m->data_bytes + reply.size / 2 > before) {
        m->taken_bytes += 2 * reply.size;
    }
    if (m->taken_bytes > m->borrowed.ids) {
        m->taken_bytes = m->borrowed.ids;
    }
}

void reserves_store_replaced(struct replica *r)
{
    r->reserves.data_bytes = 0;
}

void reserves_close(struct replica *r)
{
    forget_jobs(&r->reserves);
}
