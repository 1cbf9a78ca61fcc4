/* Above the limit, nothing may add data. The exceptions let a queue drain: each
 * has a reserve, so that the memory stays bounded. */
#include "node/machine/oom.h"

enum {
    /* For scripts and consumer groups: a share of the limit, and some bytes. */
    RESERVE_SHARE = 16,
    RESERVE_BYTES = 1024 * 1024,
    /* More than one XREADGROUP can add, so that its entries can be claimed. */
    CLAIM_RESERVE_BYTES = 2 * COMMAND_PROCESSED_MAX,
    TOKENS_RESERVE_BYTES = 64 * 1024 * 1024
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
static bool has_used_reserve(const struct oom_memory *memory, uint64_t reserve,
                             const struct proposal *p)
{
    struct command_growth growth;

    if (memory->borrowed <= reserve || !proposal_calls(p, COMMAND_DRAINS)) {
        return false;
    }
    growth = proposal_growth(p);
    return growth.bytes + growth.n_elements > 0 ||
           memory->borrowed > reserve + CLAIM_RESERVE_BYTES;
}

bool oom_refuses(const struct oom_memory *memory,
                 const struct oom_demand *demand)
{
    const struct proposal *p = demand->proposal;
    uint64_t reserve = reserve_bytes(memory);
    bool is_over = oom_exceeds(memory, 0);
    bool adds = (demand->flags & COMMAND_DENYOOM) != 0;

    switch (demand->step) {
    case OOM_PROPOSE:
        /* A trial first looks for the token, which may have a reply. */
        return is_over && !p->needs_trial &&
               (proposal_calls(p, COMMAND_DENYOOM) ||
                has_used_reserve(memory, reserve, p));
    case OOM_TRY:
        return is_over && proposal_calls(p, COMMAND_DENYOOM);
    case OOM_QUEUE:
        return is_over && adds;
    case OOM_SCRIPT:
        return is_over && !demand->allows_oom;
    case OOM_CALL:
        /* As in Redis, a script that has written may finish. */
        return is_over && adds && !demand->allows_oom && !demand->has_written;
    case OOM_KEEP:
        return (demand->flags & (COMMAND_DENYOOM | COMMAND_DRAINS)) != 0 &&
               demand->bytes > oom_free_bytes(memory);
    case OOM_TOKEN:
        return is_over && demand->bytes > TOKENS_RESERVE_BYTES;
    }
    return false;
}
