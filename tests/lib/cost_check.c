#include "tests/lib/cost_check.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/machine/private.h"
#include "node/leader/memory.h"
#include "util/number.h"

enum { N_SLOTS = 4096, SMALL_BYTES = 256 * 1024 };

struct cost {
    uint64_t work, memory, reply;
};

/* The latest decisions. A later one may replace another in its slot. */
static struct decision {
    uint64_t origin, request_id, clock_ms;
    bool is_small, has_passed;
    struct bound_state state; /* with has_passed */
} decisions[N_SLOTS];
static uint64_t n_checked;

static struct decision *slot_of(const struct proposal *p)
{
    return &decisions[(proposal_seed(p) >> 32) % N_SLOTS];
}

static struct decision *record(const struct proposal *p)
{
    *slot_of(p) = (struct decision){.origin = p->origin,
                                    .request_id = p->request_id,
                                    .clock_ms = p->clock_ms};
    return slot_of(p);
}

__typeof__(bound_is_small) __real_bound_is_small, __wrap_bound_is_small;
__typeof__(bound_may_exceed) __real_bound_may_exceed, __wrap_bound_may_exceed;

bool __wrap_bound_is_small(const struct proposal *p, uint32_t size)
{
    return record(p)->is_small = __real_bound_is_small(p, size);
}

bool __wrap_bound_may_exceed(const struct proposal *p,
                             const struct bound_state *state,
                             const struct command_limits *limits)
{
    struct decision *d = record(p);

    d->state = *state;
    d->has_passed = !__real_bound_may_exceed(p, state, limits);
    return !d->has_passed;
}

/* The part of the cost that would pass a lower limit without a trial. */
static const char *find_excess(const struct proposal *p,
                               struct bound_state state, struct cost cost)
{
    struct command_limits none =
        command_limits_for(UINT64_MAX, UINT32_MAX, UINT64_MAX);
    struct command_limits work = none, reply = none;

    state.free_bytes = UINT64_MAX;
    work.work_max = cost.work - 1;
    reply.reply_max = cost.reply - 1;
    if (cost.work > 0 && !__real_bound_may_exceed(p, &state, &work)) {
        return "work";
    }
    if (cost.reply > 0 && !__real_bound_may_exceed(p, &state, &reply)) {
        return "reply";
    }
    state.free_bytes = cost.memory - 1;
    return cost.memory > 0 && !__real_bound_may_exceed(p, &state, &none)
               ? "memory"
               : NULL;
}

/* A small write may pass over one key and return or move one value. Only its
 * arguments decide what else it adds. */
static const char *find_excess_of_small(const struct proposal *p,
                                        struct store_largest largest,
                                        struct cost cost)
{
    if (cost.work > (largest.key_bytes + SMALL_BYTES) / 8) {
        return "work";
    }
    if (cost.reply > largest.value_bytes + SMALL_BYTES) {
        return "reply";
    }
    if (proposal_calls(p, COMMAND_MOVES)) {
        cost.memory = number_excess(cost.memory, largest.value_bytes / 4 * 5);
    }
    return find_excess(p, (struct bound_state){.all_bytes = 0},
                       (struct cost){.memory = cost.memory});
}

void cost_check_begin(struct cost_check *c, const struct machine *m)
{
    struct store_size size;

    machine_get_size(m, &size);
    c->state = bound_state_of(machine_estimate_largest(m), &size);
    c->data_bytes = memory_data_bytes(&size);
    c->token_bytes = size.token_memory;
}

const char *cost_check_end(const struct cost_check *c, const struct machine *m,
                           const struct proposal *p, const struct buffer *reply)
{
    static char text[200];
    const struct decision *d = slot_of(p);
    struct cost cost = {m->entry.env.n_work, 0, buffer_size(reply)};
    const char *excess, *basis = "the real state";
    struct cost_check after;

    if (p->kind != PROPOSAL_COMMAND && p->kind != PROPOSAL_TRANSACTION) {
        return NULL;
    }
    cost_check_begin(&after, m);
    cost.memory = number_excess(after.data_bytes, c->data_bytes);
    /* A stored reply that is replaced during a snapshot remains in the view. It
     * then counts as data, but the entry has not allocated it. */
    if (p->stamp.session != 0) {
        uint64_t replaced = number_excess(c->token_bytes + cost.reply / 4 * 5,
                                          after.token_bytes);

        cost.memory = number_excess(cost.memory, replaced);
    }
    /* The leader counts pending entries in the reserve of groups instead. */
    if (proposal_calls(p, COMMAND_DRAINS)) {
        struct command_growth growth = proposal_growth(p);

        cost.memory =
            number_excess(cost.memory, growth.bytes + growth.n_elements *
                                                          STORE_ELEMENT_BYTES);
    }
    if (p->restores) {
        return NULL; /* it puts back what an earlier entry has removed */
    }
    if (p->kind == PROPOSAL_COMMAND && proposal_calls(p, COMMAND_NO_TRIAL)) {
        return cost.work + cost.memory + cost.reply > SMALL_BYTES
                   ? "too much for a command that is never tried"
                   : NULL;
    }
    excess = find_excess(p, c->state, cost);
    if (excess == NULL && d->origin == p->origin &&
        d->request_id == p->request_id && d->clock_ms == p->clock_ms &&
        (d->is_small || d->has_passed)) {
        n_checked++;
        basis = "the leader's queue";
        excess = d->is_small ? find_excess_of_small(p, c->state.largest, cost)
                             : find_excess(p, d->state, cost);
    }
    if (excess == NULL) {
        return NULL;
    }
    (void)snprintf(text, sizeof text,
                   "more %s than estimated from %s: work=%" PRIu64
                   " memory=%" PRIu64 " reply=%" PRIu64,
                   excess, basis, cost.work, cost.memory, cost.reply);
    return text;
}

uint64_t cost_check_reset(void)
{
    uint64_t n = n_checked;

    memset(decisions, 0, sizeof decisions);
    n_checked = 0;
    return n;
}
