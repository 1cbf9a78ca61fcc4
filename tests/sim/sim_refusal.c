/* Records which writes of the gateway's users a node has refused, as for its
 * memory limit or by SCRIPT KILL. If a failover loses that error, the gateway
 * may answer with -CLUSTERDOWN. It may do so for no other write.
 *
 * The linker passes the three functions that refuse writes through this file.
 */
#include "tests/sim/sim_gateway.h"

#include "gateway/logic/state.h"
#include "node/leader/private.h"
#include "node/session/forward_leader.h"

static struct sim_gateway *observed; /* NULL: the run has no gateway */

void sim_refusals_observe(struct sim_gateway *g)
{
    observed = g;
}

static unsigned count_unread(const struct sim_user *u)
{
    struct bytes rest = buffer_bytes(caller_output(u->caller));
    unsigned n = 0;

    for (; rest.size > 0; n++) {
        rest = bytes_after(rest, resp_skip(rest, 1));
    }
    return n;
}

/* The unanswered steps of a user are the calls of its client, in order. */
static void mark_write(const void *payload, uint32_t size)
{
    struct proposal p;

    if (proposal_decode(payload, size, &p) != 0) {
        return;
    }
    for (unsigned i = 0; i < SIM_USERS_MAX && p.stamp.session != 0; i++) {
        struct sim_user *u = &observed->users.all[i];
        struct sim_user_step *step = &u->steps[u->n_answered];

        if (u->caller == NULL) {
            continue;
        }
        step += count_unread(u);
        for (const struct call *call = caller_first(u->caller); call != NULL;
             call = call_after(call), step++) {
            step->was_refused |= p.kind != PROPOSAL_SESSION &&
                                 call->stamp.sequence == p.stamp.sequence;
        }
    }
    proposal_clear(&p);
}

/* ---- before the leader's queue ---- */

int __real_leader_propose(struct leader *l, uint64_t term, void *payload,
                          uint32_t size);
int __wrap_leader_propose(struct leader *l, uint64_t term, void *payload,
                          uint32_t size);
int __wrap_leader_propose(struct leader *l, uint64_t term, void *payload,
                          uint32_t size)
{
    int rv = __real_leader_propose(l, term, payload, size);

    if (observed != NULL && forward_is_final(rv)) {
        mark_write(payload, size);
    }
    return rv;
}

/* ---- in a trial ---- */

void __real_writes_tried(struct leader *l, size_t i, enum write_state to,
                         void *block, uint32_t size);
void __wrap_writes_tried(struct leader *l, size_t i, enum write_state to,
                         void *block, uint32_t size);
void __wrap_writes_tried(struct leader *l, size_t i, enum write_state to,
                         void *block, uint32_t size)
{
    struct proposal p;

    if (observed != NULL && block != NULL &&
        proposal_decode(block, size, &p) == 0) {
        if (p.kind == PROPOSAL_EFFECTS &&
            bytes_starts(p.effects.reply, bytes_of("-")) &&
            !bytes_starts(p.effects.reply, bytes_of("-CLUSTERDOWN "))) {
            mark_write(l->writes.all[i].block, l->writes.all[i].size);
        }
        proposal_clear(&p);
    }
    __real_writes_tried(l, i, to, block, size);
}

/* ---- after MULTI ---- */

bool __real_oom_refuses(const struct oom_memory *memory,
                        const struct oom_demand *demand);
bool __wrap_oom_refuses(const struct oom_memory *memory,
                        const struct oom_demand *demand);
bool __wrap_oom_refuses(const struct oom_memory *memory,
                        const struct oom_demand *demand)
{
    bool refuses = __real_oom_refuses(memory, demand);

    if (observed != NULL && refuses && demand->step == OOM_QUEUE) {
        observed->aborted_us = observed->sim->clock.now_us;
    }
    return refuses;
}
