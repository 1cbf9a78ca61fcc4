/* Above the limit, nothing may add data. The exceptions let a queue drain: each
 * has a reserve, so that the memory stays bounded. */
#include "node/machine/oom.h"

#include <string.h>

#include "node/command/category.h"

enum {
    /* For workers and consumer groups: a share of the limit, and some bytes. */
    RESERVE_SHARE = 16,
    RESERVE_BYTES = 1024 * 1024,
    /* What one trial may add beyond its reserve. */
    CROSSING_BYTES_MAX = 64 * 1024 * 1024,
    /* For claims, moves and the records of jobs that are taken: more than the
       request that crossed has added. */
    LAST_RESERVE_BYTES = 2 * CROSSING_BYTES_MAX
};

static uint64_t reserve_bytes(const struct oom_memory *memory)
{
    return memory->max / RESERVE_SHARE + RESERVE_BYTES;
}

uint64_t oom_free_bytes(const struct oom_memory *memory)
{
    uint64_t end = memory->max + reserve_bytes(memory);

    return memory->max == 0     ? UINT64_MAX
           : end > memory->used ? end - memory->used
                                : 0;
}

/* A claim adds little, and lets a worker finish the jobs of one that died. */
static bool refuses_group(const struct oom_memory *memory,
                          const struct proposal *p)
{
    uint64_t reserve = reserve_bytes(memory);
    struct command_growth growth;

    if (memory->borrowed_by_groups <= reserve ||
        !proposal_calls(p, COMMAND_DRAINS)) {
        return false;
    }
    growth = proposal_growth(p);
    return growth.bytes + growth.n_elements > 0 ||
           memory->borrowed_by_groups > reserve + LAST_RESERVE_BYTES;
}

/* A move adds at most a key, so it continues after the other requests stop. */
static bool refuses_moves(const struct oom_memory *memory)
{
    return memory->borrowed_by_workers >
           reserve_bytes(memory) + LAST_RESERVE_BYTES;
}

/* ---- workers that pop a job and then record it ----
 *
 * Only the keys tell their requests from those of other applications: a worker
 * records a job on another connection than it has popped it, and a proxy
 * gives all clients one address. Their pops stop when the reserve is used up,
 * and their records only LAST_RESERVE_BYTES later. */

static bool ends_with(struct bytes key, const char *end)
{
    size_t size = strlen(end);

    return key.size >= size && bytes_is(bytes_after(key, key.size - size), end);
}

static bool contains(struct bytes key, const char *part)
{
    return key.size > 0 &&
           memmem(key.data, key.size, part, strlen(part)) != NULL;
}

/* Celery and Sidekiq can be set to put a prefix before each key. */
static bool is_key_of_worker(const struct command *c, struct bytes key)
{
    static const char *const of_rq[] = {
        "rq:worker", "rq:wip:", "rq:clean_registries:", "rq:scheduler-lock:"};

    for (size_t i = 0; i < sizeof of_rq / sizeof *of_rq; i++) {
        if (bytes_starts(key, bytes_of(of_rq[i]))) {
            return true;
        }
    }
    if (c->code == COMMAND_CODE_ZADD &&
        (bytes_is(key, "retry") || ends_with(key, ":retry") ||
         bytes_is(key, "dead") || ends_with(key, ":dead"))) {
        return true;
    }
    return ends_with(key, "unacked_index") || ends_with(key, "unacked_mutex") ||
           contains(key, "celery-task") || contains(key, "_kombu.binding.");
}

/* proposal_visit_cb */
static void note_key(void *ctx, const struct command *c, uint32_t argc,
                     const struct bytes *argv)
{
    *(bool *)ctx |= (c->flags & COMMAND_WRITE) != 0 && c->first_key == 1 &&
                    argc > 1 && is_key_of_worker(c, argv[1]);
}

/* Only a trial shows how much a script or a copy adds. */
bool oom_is_record_of_worker(const struct proposal *p)
{
    bool has_key = false;

    proposal_visit(p, note_key, &has_key);
    return has_key &&
           !proposal_calls(p, COMMAND_TRIAL | COMMAND_COPIES | COMMAND_BUILDS);
}

static bool admits_record(const struct oom_memory *memory, uint64_t bytes)
{
    return memory->borrowed_by_records + bytes <=
           reserve_bytes(memory) + LAST_RESERVE_BYTES;
}

/* Other pops continue, because they free memory. The queues of Celery and
 * Sidekiq can have any name, but both use BRPOP. */
static bool refuses_pop(const struct oom_memory *memory,
                        const struct proposal *p)
{
    if (memory->borrowed_by_records <= reserve_bytes(memory) ||
        p->kind != PROPOSAL_COMMAND) {
        return false;
    }
    return p->code == COMMAND_CODE_BRPOP ||
           ((p->code == COMMAND_CODE_BLPOP || p->code == COMMAND_CODE_LPOP) &&
            bytes_starts(p->argv[1], bytes_of("rq:queue:")));
}

/* ---- other workers ---- */

/* The commands of a request, by what they add. */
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

/* Workers with other keys also record jobs in hashes and sets, take locks, and
 * store a result together with a message. Producers push to a list or stream,
 * so their requests are no records. */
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

/* Other applications send the same commands, so these leave most of the reserve
 * to the requests that surely belong to a worker. */
static bool admits_possible_record(const struct oom_memory *memory,
                                   const struct proposal *p, uint64_t bytes)
{
    uint64_t share = reserve_bytes(memory) / 4;

    return memory->borrowed_by_workers <= share && bytes <= share &&
           may_be_record(memory, p);
}

/* A transaction may add data if it also takes an element. Whether it finds one
 * is not known, so such transactions leave half of the reserve to scripts. */
static bool refuses_additions(const struct oom_memory *memory,
                              const struct proposal *p)
{
    return proposal_calls(p, COMMAND_DENYOOM) &&
           (memory->borrowed_by_workers > reserve_bytes(memory) / 2 ||
            !proposal_calls(p, OOM_WORKER_FLAGS) ||
            proposal_calls(p, COMMAND_COPIES | COMMAND_BUILDS) ||
            (memory->borrowed_by_groups > reserve_bytes(memory) &&
             proposal_calls(p, COMMAND_DRAINS)));
}

/* The data may be far above a limit that was lowered, so a request that drains
 * a queue is judged by its reserve. The one that crosses the bound is kept:
 * otherwise a large job could never be taken. */
static bool refuses_growth(const struct oom_memory *memory, uint64_t flags,
                           uint64_t bytes)
{
    uint64_t reserve = reserve_bytes(memory);

    if ((flags & (COMMAND_DENYOOM | COMMAND_DRAINS | COMMAND_MOVES)) == 0 ||
        bytes <= oom_free_bytes(memory)) {
        return false;
    }
    if ((flags & (COMMAND_DENYOOM | COMMAND_DRAINS)) == 0) {
        return refuses_moves(memory);
    }
    if (bytes > CROSSING_BYTES_MAX) {
        return true;
    }
    if ((flags & COMMAND_DRAINS) != 0) {
        return memory->borrowed_by_groups > reserve;
    }
    return (flags & OOM_WORKER_FLAGS) == 0 ||
           memory->borrowed_by_workers > reserve;
}

/* Above the limit. */
static bool refuses_proposal(const struct oom_memory *memory,
                             const struct proposal *p, uint64_t bytes)
{
    if (admits_record(memory, bytes) && oom_is_record_of_worker(p)) {
        return false;
    }
    return !admits_possible_record(memory, p, bytes) &&
           (refuses_additions(memory, p) || refuses_group(memory, p) ||
            refuses_pop(memory, p) ||
            (refuses_moves(memory) && proposal_calls(p, COMMAND_MOVES)));
}

/* Above the limit. OOM_KEEP bounds a record, and OOM_PROPOSE has admitted one
 * that is only possible. */
static bool refuses_trial(const struct oom_memory *memory,
                          const struct proposal *p)
{
    return !oom_is_record_of_worker(p) && !may_be_record(memory, p) &&
           (refuses_additions(memory, p) || refuses_pop(memory, p));
}

bool oom_refuses(const struct oom_memory *memory,
                 const struct oom_demand *demand)
{
    const struct proposal *p = demand->proposal;
    bool is_over = oom_exceeds(memory, 0);
    bool adds = (demand->flags & COMMAND_DENYOOM) != 0;

    switch (demand->step) {
    case OOM_PROPOSE:
        /* A trial first looks for the token, which may have a reply. */
        return is_over && !p->needs_trial &&
               refuses_proposal(memory, p, demand->bytes);
    case OOM_TRY:
        return is_over && refuses_trial(memory, p);
    case OOM_QUEUE:
        /* EXEC decides about what can be part of a move or of a record. */
        return is_over && adds && !memory->has_queues &&
               (demand->flags & (COMMAND_ADDS_ELEMENTS | OOM_WORKER_FLAGS)) ==
                   0;
    case OOM_SCRIPT:
        return is_over && !demand->allows_oom;
    case OOM_CALL:
        /* As in Redis, a script that has written may finish. */
        return is_over && adds && !demand->allows_oom && !demand->has_written;
    case OOM_PUSHED:
        return (demand->flags & OOM_WORKER_FLAGS) == 0;
    case OOM_KEEP:
        return demand->is_record
                   ? adds && demand->bytes > oom_free_bytes(memory) &&
                         !admits_record(memory, demand->bytes)
                   : refuses_growth(memory, demand->flags, demand->bytes);
    }
    return false;
}
