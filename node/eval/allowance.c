/* Lets a script exceed its default limits while the data are below theirs.
 *
 * The defaults are small enough for a full node. Until then, the memory that
 * the data may still take is free on every voter, and a script can borrow it:
 *
 *   added data + 2 * excess of the entry + excess of Lua's heap <= free
 *
 * The entry counts twice, because the leader copies it into the log, and each
 * node copies its reply. */
#include "node/eval/state.h"
#include "util/number.h"

enum {
    /* Of the free memory, the heap gets this share, in whole steps: the engine
     * drops its compiled scripts whenever its heap may grow further. */
    LUA_SHARE = 4,
    LUA_STEP_BYTES = 64 * 1024 * 1024
};

/* The trial keeps what a write replaces, although the store no longer counts
 * it. So the writes take at least their own size. */
static uint64_t free_bytes(const struct eval *e)
{
    const struct eval_request *q = &e->request;
    uint64_t written = buffer_size(&e->effects);

    return number_excess(q->host->memory.max,
                         q->host->memory.used + (q->added_bytes > written
                                                     ? q->added_bytes
                                                     : written));
}

static uint64_t lua_excess(const struct eval *e)
{
    const struct eval_host *host = e->request.host;

    return host->lua_may_grow ? number_excess(script_engine_heap(e->engine),
                                              host->lua_bytes_max)
                              : 0;
}

uint64_t allowance_entry_max(const struct eval *e)
{
    const struct eval_request *q = &e->request;
    uint64_t max = q->entry_max;

    /* Below level 4, a member of release 0.3 may have to apply the entry. */
    if (q->has_script && q->host->entry_may_grow && q->env->limits != NULL) {
        max += number_excess(free_bytes(e), lua_excess(e)) / 2;
    }
    return max < EVAL_ENTRY_MAX ? max : EVAL_ENTRY_MAX;
}

uint64_t allowance_lua_max(const struct eval *e)
{
    const struct eval_host *host = e->request.host;
    uint64_t more = host->lua_may_grow ? free_bytes(e) / LUA_SHARE : 0;

    return host->lua_bytes_max + more / LUA_STEP_BYTES * LUA_STEP_BYTES;
}

bool allowance_lua_is_exceeded(const struct eval *e)
{
    uint64_t bytes = lua_excess(e);

    return bytes > 0 && bytes + 2 * number_excess(eval_recorded_bytes(e),
                                                  e->request.entry_max) >
                            free_bytes(e);
}
