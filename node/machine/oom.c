/*
 * Above the memory limit, a request that adds data is refused, unless it helps
 * to drain a queue. Such requests take their memory from reserves, so the total
 * stays bounded.
 *
 * This file must check a request against the same reserve in which
 * node/replica/reserves.c later counts its entry. Otherwise the checked reserve
 * would never be used up.
 */
#include "node/machine/oom.h"

#include "node/command/category.h"
#include "util/number.h"

enum {
    /* Each reserve has 1/RESERVE_SHARE of the limit, plus RESERVE_BYTES. */
    RESERVE_SHARE = 16,
    RESERVE_BYTES = 1024 * 1024,
    /* One request may go beyond the end of its reserve, if it adds at most this
     * many bytes. */
    CROSSING_BYTES_MAX = 64 * 1024 * 1024,
    /* Claims (XCLAIM), moves (LMOVE) and the records of jobs may exceed their
     * reserve by this many bytes. So they still work after one request has
     * exceeded the reserve by CROSSING_BYTES_MAX. */
    LAST_RESERVE_BYTES = 2 * CROSSING_BYTES_MAX,
    /* The data are near the limit while the free memory is less than
     * 1/MARGIN_SHARE of the limit, plus MARGIN_BYTES. */
    MARGIN_SHARE = 128,
    MARGIN_BYTES = 512 * 1024
};

/* The commands that can make the data larger. */
#define GROWS (COMMAND_DENYOOM | COMMAND_DRAINS | COMMAND_MOVES)

uint64_t oom_reserve_bytes(const struct oom_memory *memory)
{
    return memory->max / RESERVE_SHARE + RESERVE_BYTES;
}

uint64_t oom_free_bytes(const struct oom_memory *memory)
{
    uint64_t end = memory->max + oom_reserve_bytes(memory);

    return memory->max == 0 ? UINT64_MAX : number_excess(end, memory->used);
}

/* When the reserve of consumer groups is used up, refuse the delivery of new
 * messages (XREADGROUP), but admit claims (XCLAIM). A claim adds little, and
 * lets a worker finish the jobs of a dead worker. */
static bool refuses_group(const struct oom_memory *memory,
                          const struct proposal *p)
{
    uint64_t reserve = oom_reserve_bytes(memory);
    struct command_growth growth;

    if (memory->borrowed.groups <= reserve ||
        !proposal_calls(p, COMMAND_DRAINS)) {
        return false;
    }
    growth = proposal_growth(p);
    return growth.bytes + growth.n_elements > 0 ||
           memory->borrowed.groups > reserve + LAST_RESERVE_BYTES;
}

/* Whether to refuse moves such as LMOVE. A move adds at most one key, so moves
 * may exceed the reserve of workers by LAST_RESERVE_BYTES. */
static bool refuses_moves(const struct oom_memory *memory)
{
    return memory->borrowed.workers >
           oom_reserve_bytes(memory) + LAST_RESERVE_BYTES;
}

/* ---- workers whose keys match the options --worker-*-keys ---- */

static uint64_t margin_bytes(const struct oom_memory *memory)
{
    return memory->max / MARGIN_SHARE + MARGIN_BYTES;
}

bool oom_is_near(const struct oom_memory *memory)
{
    return oom_exceeds(memory, margin_bytes(memory));
}

const struct worker_keys *oom_worker_keys(const struct oom_memory *memory)
{
    return oom_exceeds(memory, LAST_RESERVE_BYTES + margin_bytes(memory))
               ? memory->keys
               : NULL;
}

/* Refuse to pop a job once the reserve of records is used up. The writes that
 * record a job are refused only LAST_RESERVE_BYTES later, so a job that was
 * popped can still be recorded. */
static bool refuses_pop(const struct oom_memory *memory, unsigned actions)
{
    return (actions & WORKER_POPS) != 0 &&
           memory->borrowed.records > oom_reserve_bytes(memory);
}

static bool refuses_record(const struct oom_memory *memory, uint64_t bytes)
{
    return memory->borrowed.records + bytes >
           oom_reserve_bytes(memory) + LAST_RESERVE_BYTES;
}

/* ---- clients that hold a job ---- */

/* The size of a copy is unknown before it is made. */
bool oom_is_of_holder(const struct oom_memory *memory, const struct proposal *p)
{
    return p->holds_job &&
           memory->borrowed.holders <= oom_reserve_bytes(memory) &&
           !proposal_calls(p, COMMAND_COPIES | COMMAND_BUILDS);
}

bool oom_holds_job(const struct oom_memory *memory, const struct proposal *p)
{
    return oom_is_of_holder(memory, p) || due_jobs_match(memory->due_jobs, p);
}

/* A producer can use the id of a taken job too, such as that of a customer. So
 * each sign of a producer lowers the share of the reserve of ids that a request
 * may use. The last quarter is for due jobs that grow. Short ids often match by
 * chance, so they have their own reserve. */
enum taken_match oom_names_job(const struct oom_memory *memory,
                               const struct proposal *p)
{
    uint64_t quarter = oom_reserve_bytes(memory) / 4;
    enum taken_match match;
    unsigned n_signs;

    if (!oom_exceeds(memory, 0) ||
        proposal_calls(p, COMMAND_COPIES | COMMAND_BUILDS | COMMAND_DRAINS)) {
        return TAKEN_NONE;
    }
    match = taken_jobs_match(memory->taken_jobs, p);
    if (match < TAKEN_LATER) {
        return memory->borrowed.short_ids <=
                       quarter * (match == TAKEN_SHORT ? 2 : 1)
                   ? match
                   : TAKEN_NONE;
    }
    n_signs = (unsigned)worker_pushes(p) + (match == TAKEN_LATER);
    return memory->borrowed.ids <= quarter * (3 - n_signs) ? match : TAKEN_NONE;
}

/* ---- other workers ---- */

/* The kinds of data that the commands of a request add. */
struct additions {
    bool has_record, has_string, has_message, has_other;
};

static bool takes_lock(const struct command *c, uint32_t argc,
                       const struct bytes *argv)
{
    for (uint32_t i = 3; c->code == COMMAND_CODE_SET && i < argc; i++) {
        if (command_is(argv[i], "NX")) {
            return true;
        }
    }
    return false;
}

/* proposal_visit_cb */
static void note_addition(void *ctx, const struct command *c, uint32_t argc,
                          const struct bytes *argv)
{
    struct additions *a = ctx;
    uint64_t flags = command_called_flags(c, argc, argv);
    bool is_queue = (c->categories & (CATEGORY_LIST | CATEGORY_STREAM)) != 0;

    if ((flags & (COMMAND_DENYOOM | COMMAND_DRAINS)) == 0) {
        a->has_message |= (flags & COMMAND_PUBLISHES) != 0;
    } else if (((flags & COMMAND_ADDS_ELEMENTS) != 0 && !is_queue) ||
               takes_lock(c, argc, argv)) {
        a->has_record = true;
    } else if (c->code == COMMAND_CODE_SET || c->code == COMMAND_CODE_SETEX) {
        a->has_string = true;
    } else {
        a->has_other = true;
    }
}

/* Whether a request looks like a worker that records its job: the request only
 * adds to hashes, sets and sorted sets, takes a lock, or sets a string and
 * publishes a message. A request that pushes to a list or stream is assumed to
 * come from a producer of jobs. */
static bool may_be_record(const struct oom_memory *memory,
                          const struct proposal *p)
{
    struct additions a = {false, false, false, false};

    if (!memory->has_queues || p->needs_trial || p->restores ||
        p->kind == PROPOSAL_EFFECTS) {
        return false;
    }
    proposal_visit(p, note_addition, &a);
    return !a.has_other && (a.has_string ? a.has_message : a.has_record);
}

bool oom_is_of_worker(const struct oom_memory *memory, const struct proposal *p)
{
    return proposal_calls(p, OOM_WORKER_FLAGS) || may_be_record(memory, p);
}

bool oom_admits_worker(const struct oom_memory *memory,
                       const struct proposal *p)
{
    unsigned n_quarters = !proposal_calls(p, OOM_WORKER_FLAGS) ? 1
                          : p->kind == PROPOSAL_EFFECTS        ? 4
                                                               : 2;

    return oom_is_of_worker(memory, p) &&
           memory->borrowed.workers <=
               oom_reserve_bytes(memory) / 4 * n_quarters;
}

/* Admit a request that only looks like the record of a job while at most a
 * quarter of the reserve of workers is used. The share is small, because other
 * applications send the same commands. */
static bool admits_possible_record(const struct oom_memory *memory,
                                   const struct proposal *p, uint64_t bytes)
{
    uint64_t share = oom_reserve_bytes(memory) / 4;

    return memory->borrowed.workers <= share && bytes <= share &&
           may_be_record(memory, p);
}

/* Above the limit, a transaction may add data only if it also has a command
 * that removes an element. That command may find nothing to remove, so such
 * transactions get only half of the reserve of workers. The other half is for
 * scripts, whose trial shows whether they do remove an element. */
static bool refuses_additions(const struct oom_memory *memory,
                              const struct proposal *p)
{
    return proposal_calls(p, COMMAND_DENYOOM) &&
           (memory->borrowed.workers > oom_reserve_bytes(memory) / 2 ||
            !proposal_calls(p, OOM_WORKER_FLAGS) ||
            proposal_calls(p, COMMAND_COPIES | COMMAND_BUILDS) ||
            (memory->borrowed.groups > oom_reserve_bytes(memory) &&
             proposal_calls(p, COMMAND_DRAINS)));
}

/* Whether to undo and refuse a request that has added d->bytes in its trial. A
 * request that drains a queue is judged by its reserve and not by the size of
 * the data, which may be far above a limit that an operator has lowered. The
 * first request that exceeds the reserve is still kept; otherwise a job that is
 * larger than the reserve could never be taken. */
static bool refuses_growth(const struct oom_memory *memory,
                           const struct oom_demand *d)
{
    uint64_t reserve = oom_reserve_bytes(memory);

    if ((d->flags & GROWS) == 0 || d->bytes <= oom_free_bytes(memory)) {
        return false;
    }
    if ((d->actions & WORKER_RECORDS) != 0) {
        return refuses_record(memory, d->bytes);
    }
    if ((d->flags & GROWS) == COMMAND_MOVES) {
        return refuses_moves(memory);
    }
    if (d->bytes > CROSSING_BYTES_MAX) {
        return true;
    }
    if (d->holds_job && (d->flags & (COMMAND_COPIES | COMMAND_BUILDS)) == 0) {
        return false;
    }
    if ((d->flags & COMMAND_DRAINS) != 0) {
        return memory->borrowed.groups > reserve;
    }
    return (d->flags & OOM_WORKER_FLAGS) == 0 ||
           memory->borrowed.workers > reserve;
}

/* Whether to refuse a request without a script or token while the data are
 * above the limit. The record of a job must not copy keys, because the size of
 * the copy is unknown at this step. */
static bool refuses_proposal(const struct oom_memory *memory,
                             const struct proposal *p, uint64_t bytes)
{
    unsigned actions = worker_actions_of(memory->keys, p);

    if (refuses_pop(memory, actions)) {
        return true;
    }
    if ((actions & WORKER_RECORDS) != 0) {
        return proposal_calls(p, GROWS) &&
               (refuses_record(memory, bytes) ||
                proposal_calls(p, COMMAND_COPIES | COMMAND_BUILDS));
    }
    if (bytes <= CROSSING_BYTES_MAX &&
        (oom_holds_job(memory, p) || oom_names_job(memory, p) != TAKEN_NONE)) {
        return false;
    }
    return !admits_possible_record(memory, p, bytes) &&
           (refuses_additions(memory, p) || refuses_group(memory, p) ||
            (refuses_moves(memory) && proposal_calls(p, COMMAND_MOVES)));
}

/* Whether to undo and refuse a request whose trial has ended above the limit.
 */
static bool refuses_end(const struct oom_memory *memory,
                        const struct oom_demand *d)
{
    return refuses_pop(memory, d->actions) ||
           (d->has_pushed && !d->holds_job &&
            (d->flags & OOM_WORKER_FLAGS) == 0 &&
            (d->actions & WORKER_RECORDS) == 0);
}

/* Whether to undo and refuse a script that only removes jobs from a schedule.
 * Its client pushes the jobs to a queue next, and loses them if that push gets
 * -OOM. That cannot happen to jobs with ids, so their growth is bounded here.
 * The push of another job needs the reserve of holders if the client has edited
 * the job. The script is refused already a little below the limit, because
 * other clients can add data before the push arrives. */
static bool refuses_unscheduling(const struct oom_memory *memory,
                                 const struct oom_demand *d)
{
    uint64_t reserve = oom_reserve_bytes(memory);
    bool can_push = memory->borrowed.ids <= reserve &&
                    (d->due_reply == DUE_REPLY_IDS ||
                     (d->due_reply == DUE_REPLY_TEXTS &&
                      memory->borrowed.holders <= reserve / 2));

    return d->has_script && (d->flags & GROWS) == 0 &&
           (d->actions & WORKER_UNSCHEDULES) != 0 && oom_is_near(memory) &&
           !can_push;
}

bool oom_refuses(const struct oom_memory *memory,
                 const struct oom_demand *demand)
{
    const struct proposal *p = demand->proposal;
    bool is_over = oom_exceeds(memory, 0);
    /* The record of a job is checked only in the steps OOM_KEEP and
     * OOM_PROPOSE, which know how many bytes it adds. */
    bool is_record =
        (demand->actions & WORKER_RECORDS) != 0 || demand->holds_job;
    bool adds = (demand->flags & COMMAND_DENYOOM) != 0 && !is_record;

    switch (demand->step) {
    case OOM_PROPOSE:
        /* Do not refuse a request with a script or token at this step. It may
         * be a repeated ONCE, which must get the stored reply that its trial
         * finds. */
        return is_over && !p->needs_trial &&
               refuses_proposal(memory, p, demand->bytes);
    case OOM_TRY:
        return is_over && (refuses_pop(memory, demand->actions) ||
                           (!is_record && !may_be_record(memory, p) &&
                            refuses_additions(memory, p)));
    case OOM_QUEUE:
        /* Refuse a command while it is queued only if it cannot be part of the
         * move or the record of a job. Otherwise EXEC decides about the whole
         * transaction. */
        return is_over && adds && !memory->has_queues &&
               taken_jobs_is_empty(memory->taken_jobs) &&
               (demand->flags & (COMMAND_ADDS_ELEMENTS | OOM_WORKER_FLAGS)) ==
                   0;
    case OOM_SCRIPT:
        return is_over && !demand->allows_oom && !demand->holds_job;
    case OOM_CALL:
        /* As in Redis, a script that has already written may continue to write
         * above the limit. */
        return is_over && adds && !demand->allows_oom && !demand->has_written;
    case OOM_KEEP:
        return refuses_growth(memory, demand);
    case OOM_END:
        return (is_over && refuses_end(memory, demand)) ||
               refuses_unscheduling(memory, demand);
    }
    return false;
}
