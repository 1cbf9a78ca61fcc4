/* Detects a leader whose commit index stands still although entries wait. A
 * follower learns this from the leader's periodic report on itself (`fitness`,
 * diagnosis.h). */
#include "node/replica/commit_stall.h"

#include "node/replica/state.h"
#include "util/number.h"

void commit_stall_tick(struct replica *r)
{
    struct commit_stall *s = &r->stall;

    if (s->since_ms == 0 || s->commit != r->apply.commit ||
        raftlog_last_index(r->log) <= r->apply.commit) {
        s->commit = r->apply.commit;
        s->since_ms = replica_now(r);
    }
}

uint64_t commit_stall_ms(const struct replica *r)
{
    const struct commit_stall *s = &r->stall;

    return s->since_ms != 0 && s->commit == r->apply.commit
               ? number_excess(r->driver.tick_ms, s->since_ms)
               : 0;
}

bool replica_is_stalled(struct replica *r)
{
    if (!replica_is_leader(r)) {
        const struct replica_peer *leader =
            replica_find_peer(r, replica_leader(r));

        return leader != NULL && leader->id != 0 &&
               leader->report.fitness.is_stalled;
    }
    return commit_stall_ms(r) >= COMMIT_STALL_MS + pulse_grace_ms(r);
}
