#include "node/replica/state.h"

void lag_appended(struct replica *r, uint64_t last)
{
    uint64_t term = raft_current_term(&r->raft);
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        struct lag_sample *sample = &r->peers[i].lag_sample;
        if (!r->peers[i].connected) {
            sample->term = 0; /* downtime is not lag */
        } else if (sample->term != term) {
            sample->term = term;
            sample->index = last;
            sample->appended_us = node_io_now_us(&r->io);
        }
    }
}

static void acknowledged(struct replica *r, uint64_t from,
                         const struct raft_append_entries_result *result)
{
    struct replica_peer *peer = replica_find_peer(r, from);
    if (peer != NULL && peer->lag_sample.term != 0 &&
        peer->lag_sample.term == result->term && result->rejected == 0 &&
        result->last_log_index >= peer->lag_sample.index) {
        peer->lag_sample.term = 0;
        peer->lag_sample.took_us =
            node_io_now_us(&r->io) - peer->lag_sample.appended_us;
        histogram_record(&r->lag.acknowledged_us, peer->lag_sample.took_us);
    }
}

void lag_received(struct replica *r, const struct raft_message *m)
{
    if (m->type == RAFT_APPEND_ENTRIES_RESULT) {
        acknowledged(r, m->server_id, &m->append_entries_result);
    } else if (m->type == RAFT_APPEND_ENTRIES &&
               m->append_entries.term >= raft_current_term(&r->raft)) {
        (void)replica_now(r);
        if (r->apply.index >= r->lag.commit) {
            r->lag.current_until_ms = r->lag.commit_until_ms;
        } else if (r->driver.now_ms < r->lag.commit_until_ms) {
            return;
        }
        r->lag.missed = r->apply.index < r->lag.commit;
        r->lag.commit = m->append_entries.leader_commit;
        r->lag.commit_until_ms = r->driver.now_ms + LAG_MS_MAX;
    }
}

bool lag_is_high(const struct replica *r)
{
    if (replica_is_leader(r) && r->driver.own_term_index != 0 &&
        r->apply.index >= r->driver.own_term_index) {
        return false;
    }
    return r->driver.now_ms >= (r->apply.index >= r->lag.commit
                                    ? r->lag.commit_until_ms
                                    : r->lag.current_until_ms);
}

bool replica_is_behind(const struct replica *r)
{
    return r->apply.index < r->lag.commit &&
           (r->lag.missed || r->driver.now_ms >= r->lag.commit_until_ms);
}

void lag_reset_stats(struct replica *r)
{
    histogram_reset(&r->lag.acknowledged_us);
}
