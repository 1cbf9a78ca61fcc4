/* Decides when the queued writes get a trial, and when they leave the queue.
 *
 * Writes that arrive while a batch is being committed are submitted together
 * afterwards, because each batch costs a message and a sync on each
 * follower. */
#include "node/leader/private.h"

#include <assert.h>

#include "util/number.h"

enum { BATCH_BYTES = 1024 * 1024 }; /* are submitted without a delay */

/* Whether a long command or script on the state machine keeps all queued writes
 * from running. If they were logged now, their times to live would already run
 * while they wait. A long read delays only the clients of this node. */
static bool awaits_work(const struct leader *l)
{
    bool waits = machine_work_us(l->machine) > LEADER_LONG_WORK_US;

    if (waits && machine_state(l->machine) == MACHINE_READING) {
        for (size_t i = 0; waits && i < l->writes.n; i++) {
            waits = l->writes.all[i].origin == l->id;
        }
    }
    return waits;
}

static bool needs_trial(const struct leader *l)
{
    return l->writes.n_in[WRITE_NEEDS_TRIAL] > 0;
}

/* Writes that are queued, or wait for a commit. */
static uint64_t n_outstanding(const struct leader *l)
{
    return l->writes.n + l->unlogged.batched.n +
           number_excess(replica_last_index(l->replica),
                         replica_committed(l->replica));
}

/* Whether the queue, which is not empty, waits until a trial can begin. If it
 * has only polls, logging them would make the log busy for the next ones, and
 * so on forever. */
static bool awaits_trial(const struct leader *l)
{
    return (needs_trial(l) ||
            l->writes.n_in[WRITE_LIKELY_POLL] == l->writes.n) &&
           !trial_is_possible(l);
}

/* Whether to wait for a trial, for more writes, or for the batch that this node
 * is writing: what arrives in the meantime is written after it in any case. */
static bool should_wait(struct leader *l)
{
    if (awaits_trial(l)) {
        batch_delay_raise_peak(&l->delay, n_outstanding(l));
        return true;
    }
    if (awaits_work(l)) {
        return true;
    }
    if (l->writes.bytes >= BATCH_BYTES) {
        return false;
    }
    /* A single voter sends no messages for a batch. It gains more from reading
     * the next requests during a sync, unless they must wait for a trial. */
    if (!needs_trial(l) && replica_n_voters(l->replica) == 1) {
        batch_delay_end(&l->delay);
    } else {
        batch_delay_update(&l->delay, l->io, l->writes.n, n_outstanding(l));
    }
    return batch_delay_waits(&l->delay) ||
           (replica_is_writing(l->replica) &&
            replica_now(l->replica) - l->writes.since_ms < BATCH_DELAY_MS);
}

/* The number of writes before the first that needs a trial. */
static size_t n_ready(struct leader *l)
{
    size_t n =
        needs_trial(l) || l->writes.n_in[WRITE_UNDECIDED] > 0 ? 0 : l->writes.n;

    while (n < l->writes.n && writes_decide(l, n) != WRITE_NEEDS_TRIAL) {
        n++;
    }
    return n;
}

/* Whether any of the first n writes needs a log entry. A write that has changed
 * nothing needs none, but its result is kept until the origin confirms it
 * (receipts.h), and the size of such results is limited. */
static bool needs_entries(const struct leader *l, size_t n)
{
    uint64_t kept_bytes = l->receipts.bytes;

    for (const struct queued_write *w = l->writes.all; w < l->writes.all + n;
         w++) {
        if (w->state != WRITE_UNCHANGED) {
            return true;
        }
        kept_bytes += w->origin != l->id ? w->size : 0;
    }
    return kept_bytes > RECEIPTS_BYTES_MAX;
}

/* writes_take_cb. The results for other nodes are logged too, which costs no
 * further sync. */
static enum write_state take_with_entries(struct leader *l,
                                          const struct queued_write *w)
{
    if (w->state == WRITE_UNCHANGED && w->origin == l->id) {
        unlogged_add(l, w->block, w->size, true);
        return WRITE_UNLOGGED;
    }
    assert(l->receipts.bytes == 0); /* no write passes an unconfirmed result */
    replica_stage(l->replica, w->block, w->size);
    return WRITE_LOGGED;
}

/* writes_take_cb */
static enum write_state take_without_entries(struct leader *l,
                                             const struct queued_write *w)
{
    if (w->origin != l->id) {
        receipts_expect(l, w);
    }
    unlogged_add(l, w->block, w->size, false);
    return WRITE_UNLOGGED;
}

static bool may_submit(const struct leader *l)
{
    return !trial_is_active(l) && replica_may_submit(l->replica);
}

void batcher_submit(struct leader *l, bool force)
{
    size_t n;

    if (l->receipts.bytes > 0 && may_submit(l) &&
        replica_now(l->replica) >= receipts_deadline_ms(l)) {
        receipts_stage(l);
        replica_submit(l->replica);
    }
    if (l->writes.n == 0 || !may_submit(l) || (!force && should_wait(l))) {
        return;
    }
    /* After the wall clock has jumped ahead, wait until the voters have
     * reported their clocks. */
    l->awaits_time = !force && cluster_time_checks_step(l->replica);
    if (l->awaits_time) {
        return;
    }
    if (!force && (needs_trial(l) || (write_is_poll(writes_state(l, 0)) &&
                                      trial_is_possible(l)))) {
        trial_begin(l);
    }
    n = may_submit(l) ? n_ready(l) : 0;
    if (n == 0) {
        return;
    }
    if (needs_entries(l, n)) {
        receipts_stage(l);
        writes_take(l, n, take_with_entries);
        memory_submitted(l, replica_last_index(l->replica) +
                                replica_n_staged(l->replica));
        replica_submit(l->replica);
    } else {
        writes_take(l, n, take_without_entries);
    }
    batch_delay_end(&l->delay);
}

static uint64_t writes_deadline_ms(const struct leader *l)
{
    if (l->writes.n == 0 || awaits_work(l)) {
        return UINT64_MAX;
    }
    if (awaits_trial(l)) {
        return l->trial.retry_ms != 0 ? l->trial.retry_ms : UINT64_MAX;
    }
    if (l->awaits_time) {
        return replica_now(l->replica) + BATCH_DELAY_MS;
    }
    return batch_delay_waits(&l->delay) ? l->delay.check_ms
                                        : l->writes.since_ms + BATCH_DELAY_MS;
}

uint64_t batcher_deadline_ms(const struct leader *l)
{
    /* During a transfer, a timer could submit nothing, and would stay due. */
    return replica_may_submit(l->replica)
               ? number_min(writes_deadline_ms(l), receipts_deadline_ms(l))
               : UINT64_MAX;
}
