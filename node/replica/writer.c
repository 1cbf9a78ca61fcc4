/* Takes the batches of the writer, and answers its questions; see writer.h. */
#include "node/replica/writer.h"

#include <assert.h>
#include <stdlib.h>

#include "node/replica/state.h"
#include "util/array.h"
#include "util/block.h"
#include "util/number.h"

/* Space of the log that only flushes and changes of users or settings may use
 * (WRITE_SPACE_LAST). */
enum { LAST_RESERVE_BYTES = 64 * 1024 };

const struct node_io *replica_set_writer(struct replica *r,
                                         const struct replica_writer *w)
{
    r->writer.calls = *w;
    return &r->io;
}

int replica_check_term(const struct replica *r, uint64_t term)
{
    if (r->failed || !replica_is_leader(r) || term != replica_term(r)) {
        return ERR_NOTLEADER;
    }
    return leader_transfer_refuses_proposals(r) ? ERR_AGAIN : 0;
}

int replica_check_space(struct replica *r, uint64_t queued_bytes, uint64_t size,
                        enum write_space use)
{
    uint64_t before = r->writer.unapplied_bytes + queued_bytes;
    uint64_t last = use == WRITE_SPACE_LAST ? 0 : LAST_RESERVE_BYTES;
    uint64_t bytes = queued_bytes + size;
    struct health_write w = {.grows = use == WRITE_SPACE_GROWS,
                             .size = size,
                             .queued_bytes = queued_bytes,
                             .log_bytes = before + size + last};
    int rv = health_check_space(r, &w);

    if (rv == 0 && (use == WRITE_SPACE_GROWS || use == WRITE_SPACE_JOB)) {
        rv = snapshots_check_growth(r->snapshots, before, size,
                                    use == WRITE_SPACE_JOB);
    }
    if (rv == 0 && (raftlog_space(r->log) < bytes + last ||
                    raftlog_exceeds_disk(r->log, size))) {
        rv = snapshots_is_freeing(r->snapshots) ? ERR_BUSY : ERR_NOSPACE;
    }
    return rv == 0 && (!raftlog_has_space(r->log, bytes) ||
                       raftlog_awaits_file(r->log, bytes + last))
               ? ERR_BUSY
               : rv;
}

/* Each node begins up to a window of each of two kinds of writes
 * (node/session/intake.h). The leader's own thus leave space for others. */
enum { UNAPPLIED_WINDOWS = 6 };

bool replica_has_window(const struct replica *r, uint64_t n, uint64_t bytes,
                        uint64_t n_batched)
{
    return n + number_excess(r->driver.last_submitted, r->apply.commit) <
               r->options.uncommitted_entries_max &&
           n + n_batched +
                   number_excess(r->driver.last_submitted, r->apply.index) <
               UNAPPLIED_WINDOWS * machine_window(r->machine) &&
           bytes + r->writer.unapplied_bytes < r->options.uncommitted_bytes_max;
}

void replica_await_space(struct replica *r)
{
    r->writer.awaits_space = true;
}

/* libraft ends its transfer after one election timeout, but on slow disks or
 * links the election of the target takes longer. */
bool replica_may_submit(const struct replica *r)
{
    return !r->failed && replica_is_leader(r) && !r->transfer.has_started &&
           raft_transferee(&r->raft) == 0;
}

void replica_stage(struct replica *r, void *block, uint32_t size)
{
    struct writer *w = &r->writer;

    assert(replica_is_leader(r) && !r->driver.stepping);
    if (array_reserve(&w->staged, &w->capacity, w->n_staged + 1,
                      sizeof *w->staged) != 0) {
        block_unref(block);
        driver_fatal(r, ERR_NOMEM, "no memory to submit an entry");
        return;
    }
    w->staged[w->n_staged++] = (struct raft_entry){.term = replica_term(r),
                                                   .type = RAFT_COMMAND,
                                                   .buf = {block, size},
                                                   .batch = block};
    w->unapplied_bytes += size;
}

size_t replica_n_staged(const struct replica *r)
{
    return r->writer.n_staged;
}

/* The call of libraft may apply entries, which can lead to another batch. So
 * this one leaves r->writer first. */
void replica_submit(struct replica *r)
{
    struct writer *w = &r->writer;
    struct raft_event event = {.type = RAFT_SUBMIT,
                               .submit = {w->staged, (unsigned)w->n_staged}};

    w->staged = NULL;
    w->n_staged = w->capacity = 0;
    if (event.submit.n > 0 && !r->failed && driver_step(r, &event) != 0) {
        driver_fatal(r, ERR_INVALID, "libraft refused a submit: %s",
                     raft_errmsg(&r->raft));
    }
    for (unsigned i = 0; i < event.submit.n; i++) {
        block_unref(event.submit.entries[i].batch);
    }
    free(event.submit.entries);
}

void replica_flush_reads(struct replica *r)
{
    read_barrier_flush(r->barrier);
}

/* Whether a majority has a short round trip, as the leader's pulses have
 * measured it. */
bool replica_has_near_majority(const struct replica *r)
{
    unsigned n_near = 1;

    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        uint64_t us = peer->connected ? pulse_trip_us(&peer->link) : 0;

        n_near += us > 0 && us < EARLY_COMMIT_TRIP_US &&
                  replica_is_voter(r, peer->id);
    }
    return n_near > replica_n_voters(r) / 2;
}

uint64_t replica_last_index(const struct replica *r)
{
    return raftlog_last_index(r->log);
}

int replica_get_command(struct replica *r, uint64_t index, struct proposal *p,
                        void **block)
{
    struct raftlog_entry entry;
    int rv = raftlog_get(r->log, index, &entry);

    if (rv == 0) {
        rv = entry.kind == RAFT_COMMAND
                 ? proposal_decode_entry(entry.data, entry.size, p)
                 : ERR_INVALID;
    }
    if (rv == 0) {
        *block = block_ref(entry.block);
    }
    return rv;
}

uint64_t replica_entry_bytes(struct replica *r, uint64_t index)
{
    struct raftlog_entry entry;

    return raftlog_get(r->log, index, &entry) == 0 ? entry.size : 0;
}

/* The commit index, or a higher index that a follower may have committed before
 * the leader (early_commit.h). */
uint64_t replica_visible(const struct replica *r)
{
    return early_commit_visible(r);
}

uint64_t replica_applied_term(const struct replica *r)
{
    return r->apply.term;
}

uint64_t replica_unapplied_bytes(const struct replica *r)
{
    return r->writer.unapplied_bytes;
}

bool replica_is_writing(const struct replica *r)
{
    return r->driver.last_submitted > raftlog_persisted_index(r->log);
}

uint64_t replica_peer_in(const struct replica *r, unsigned slot)
{
    const struct replica_peer *peer = &r->peers[slot];

    return peer->connected && !health_is_silent(r, &peer->health) ? peer->id
                                                                  : 0;
}

void replica_send_message(struct replica *r, uint64_t to,
                          const struct wire_message *m)
{
    outbound_send_message(r, to, m);
}

void replica_fail(struct replica *r, int code, const char *text)
{
    driver_fatal(r, code, "%s", text);
}

void writer_applied(struct replica *r, const struct machine_outcome *outcome)
{
    struct writer *w = &r->writer;
    const struct apply *a = &r->apply;

    if (a->entry.term == replica_term(r)) {
        w->unapplied_bytes = number_excess(w->unapplied_bytes, a->entry.size);
    }
    w->calls.applied(w->calls.ctx, a->entry.term, &a->proposal, outcome);
}

void writer_reset(struct replica *r)
{
    struct writer *w = &r->writer;

    assert(w->n_staged == 0);
    w->unapplied_bytes = 0;
    if (w->calls.reset != NULL) { /* NULL while the replica opens */
        w->calls.reset(w->calls.ctx);
    }
}

void writer_report_space(struct replica *r)
{
    if (r->writer.awaits_space) {
        r->writer.awaits_space = false;
        r->events.room(r->events.ctx);
    }
}
