/* Frees the memory of deleted data in the background, and then defragments the
 * store. */
#include "node/replica/reclaim.h"

#include "node/replica/state.h"
#include "util/slab.h"

enum {
    /* An item takes 0.2 us, but many times that in a large collection. */
    RECLAIM_ITEMS = 256, /* between two readings of the clock */
    RECLAIM_ROUNDS_MAX = 40,
    RECLAIM_US = 5000,
    RECLAIM_INTERVAL_MS = 10
};

/* True if there is more. */
static bool reclaim(struct replica *r)
{
    uint64_t end_us = node_io_now_us(&r->io) + RECLAIM_US;
    for (unsigned n = 1;
         store_reclaim(machine_store(r->machine), RECLAIM_ITEMS); n++) {
        if (n == RECLAIM_ROUNDS_MAX || node_io_now_us(&r->io) >= end_us) {
            return true;
        }
    }
    return false;
}

static void trim(void *arg)
{
    (void)arg;
    slab_trim();
}

static void trimmed(void *arg)
{
    (void)arg;
}

void reclaim_tick(struct replica *r)
{
    /* Try again later if the state machine is in the middle of other work. */
    bool more = !machine_is_committed(r->machine) || reclaim(r) ||
                machine_defragment(r->machine);
    r->reclaim.due_ms = more ? replica_now(r) + RECLAIM_INTERVAL_MS : 0;
    if (slab_plan_trim()) {
        r->io.work(r->io.ctx, trim, trimmed, NULL);
    }
}

uint64_t reclaim_deadline_ms(const struct replica *r)
{
    return r->reclaim.due_ms != 0 ? r->reclaim.due_ms : UINT64_MAX;
}
