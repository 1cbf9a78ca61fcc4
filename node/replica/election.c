/* Delays the election timer while elections are slow; see election.h. */
#include "node/replica/election.h"

#include <string.h>

#include "node/replica/state.h"
#include "util/number.h"

uint64_t election_write_ms(const struct replica *r)
{
    return r->election.is_writing ? r->driver.now_ms - r->election.write_ms : 0;
}

static uint64_t delay_ms_max(const struct replica *r)
{
    return (uint64_t)r->options.election_timeout_ms * ELECTION_DELAY_TIMEOUTS;
}

static uint64_t draw_backoff_ms(struct replica *r, unsigned n_failed)
{
    uint64_t ms = r->options.election_timeout_ms;

    if (n_failed == 0) {
        return 0;
    }
    for (unsigned i = 1; i < n_failed && 2 * ms < delay_ms_max(r); i++) {
        ms *= 2;
    }
    return ms + r->io.random(r->io.ctx) % ms;
}

static void begin_delay(struct replica *r)
{
    struct election *e = &r->election;
    uint64_t now_ms = replica_now(r), write_ms = election_write_ms(r);
    uint64_t voters_ms = number_min(2 * write_ms, delay_ms_max(r));
    uint64_t ms = voters_ms + e->backoff_ms;

    e->delayed_until_ms = now_ms + ms;
    e->pending_until_ms = now_ms + voters_ms + e->backoff_ms / 4;
    if (ms >= r->options.election_timeout_ms) {
        node_io_event(&r->io, EVENT_INFO,
                      "election_extended term=%llu write_ms=%llu delay_ms=%llu",
                      (unsigned long long)e->term, (unsigned long long)write_ms,
                      (unsigned long long)ms);
    }
}

/* The first answers to a new leader take as long as its votes did. */
static uint64_t first_check_delay_ms(struct replica *r)
{
    const struct election *e = &r->election;

    return number_max(e->backoff_ms, number_min(replica_now(r) - e->opened_ms,
                                                delay_ms_max(r)));
}

void election_update(struct replica *r)
{
    struct election *e = &r->election;
    bool is_writing = !raftlog_hard_state_durable(r->log);

    if (replica_leader(r) != 0 && e->is_open) {
        e->is_open = false;
        e->delayed_until_ms =
            replica_is_leader(r) ? replica_now(r) + first_check_delay_ms(r) : 0;
    } else if (replica_leader(r) == 0 && e->term != replica_term(r) &&
               !r->opening) {
        e->is_open = true;
        e->opened_ms = replica_now(r);
        memset(e->is_new, 0, sizeof e->is_new);
        e->backoff_ms = draw_backoff_ms(r, e->n_terms++);
    }
    if (e->n_terms > 0 &&
        raftlog_term(r->log, raft_commit_index(&r->raft)) == replica_term(r)) {
        e->n_terms = 0;
    }
    if (replica_leader(r) != 0 || e->term != replica_term(r)) {
        e->granted_ms = 0;
    }
    e->term = replica_term(r);
    if (is_writing && !e->is_writing) {
        e->write_ms = replica_now(r);
    } else if (!is_writing && e->is_writing && e->is_open) {
        begin_delay(r);
    }
    e->is_writing = is_writing;
}

void election_granted(struct replica *r)
{
    struct raftlog_stats log;
    uint64_t ms;

    raftlog_get_stats(r->log, &log);
    ms = 2 * log.recent_write_us / 1000;
    /* The random timeouts are wide enough for a fast disk. */
    if (ms >= r->options.election_timeout_ms / 2) {
        r->election.granted_ms = number_min(ms, delay_ms_max(r));
    }
}

void election_expired(struct replica *r)
{
    r->election.granted_ms = 0;
}

uint64_t election_deadline_ms(const struct replica *r)
{
    const struct election *e = &r->election;
    uint64_t ms = raft_timeout(&r->raft) + e->granted_ms;

    if (!e->is_open) {
        return ms;
    }
    return e->is_writing ? UINT64_MAX
                         : ms + number_excess(e->delayed_until_ms,
                                              r->raft.election_timer_start);
}

void election_peer_found(struct replica *r, const struct replica_peer *peer)
{
    r->election.is_new[peer - r->peers] = true;
}

bool election_is_pending(struct replica *r, uint64_t candidate)
{
    const struct election *e = &r->election;
    const struct replica_peer *peer = replica_find_peer(r, candidate);

    if (e->is_open && peer != NULL && e->is_new[peer - r->peers] &&
        r->driver.now_ms < e->delayed_until_ms) {
        return true;
    }
    return e->is_open && raft_voted_for(&r->raft) != 0 &&
           (e->is_writing || r->driver.now_ms < e->pending_until_ms);
}
