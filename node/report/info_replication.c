/* The section Replication of INFO, and its metrics. */
#include "node/report/info_private.h"

#include <inttypes.h>
#include <stdio.h>

static const char *server_role(int role)
{
    switch (role) {
    case RAFT_VOTER:
        return "voter";
    case RAFT_STANDBY:
        return "learner";
    default:
        /* libraft's RAFT_SPARE: a member that neither votes nor gets
         * entries. */
        return "spare";
    }
}

/* End the INFO line of a node with the random tag that identifies its data
 * directory (node/wire/member_id.h), if its id has a tag. */
static void put_disk(struct report *r, uint64_t id)
{
    if (member_is_seat(id)) {
        report_printf(r, ",disk=none");
    } else if (!member_id_is_plain(id)) {
        report_printf(r, ",disk=%08" PRIx32, member_tag(id));
    }
    report_printf(r, "\r\n");
}

static void put_raft_servers(struct report *r, const struct replica_status *st)
{
    report_number(r, "raft_servers", st->n_servers, "raft_members",
                  "Voters and learners.");
    for (unsigned i = 0; i < st->n_servers && i < CLUSTER_MEMBERS_MAX; i++) {
        const struct cluster_member *server = &st->servers[i];
        report_printf(r, "raft_server%u:id=%llu,address=%s,role=%s", i,
                      member_number(server->id), server->address,
                      server_role(server->role));
        if (st->role == REPLICA_LEADER) {
            report_printf(r, ",match=%" PRIu64, st->match[i]);
        }
        put_disk(r, server->id);
    }
}

static void put_peer(struct report *r, uint64_t id, uint64_t value,
                     const char *name, const char *help)
{
    char metric[REPORT_METRIC_MAX];
    snprintf(metric, sizeof metric, "%s{peer=\"%llu\"}", name,
             member_number(id));
    report_number(r, NULL, value, metric, help);
}

static void put_peers(struct report *r, const struct info_facts *f)
{
    const struct replica_status *st = f->status;
    for (unsigned i = 0; i < st->n_servers; i++) {
        if (st->servers[i].id != st->id) {
            put_peer(r, st->servers[i].id, f->process->connected[i],
                     "peer_connected", "1 if the member is connected.");
        }
    }
    for (unsigned i = 0; i < st->n_servers; i++) {
        /* Skip a member whose match index is 0. It has not answered this node
         * as leader, so its lag is unknown. */
        if (st->servers[i].id != st->id && st->match[i] != 0) {
            put_peer(
                r, st->servers[i].id, st->last_index - st->match[i],
                "peer_lag_entries",
                "Entries that the member has not acknowledged to this leader.");
        }
    }
}

static void put_links(struct report *r, const struct replica_status *st)
{
    unsigned n = 0;
    for (unsigned i = 0; i < st->n_servers; i++) {
        if (st->servers[i].id != st->id) {
            report_printf(r,
                          "raft_link%u:id=%llu,raw_bytes=%" PRIu64
                          ",sent_bytes=%" PRIu64,
                          n++, member_number(st->servers[i].id),
                          st->link_raw_bytes[i], st->link_sent_bytes[i]);
            put_disk(r, st->servers[i].id);
            put_peer(r, st->servers[i].id, st->link_raw_bytes[i],
                     "peer_raw_bytes_total",
                     "Messages to the member before compression.");
        }
    }
    for (unsigned i = 0; i < st->n_servers; i++) {
        if (st->servers[i].id != st->id) {
            put_peer(r, st->servers[i].id, st->link_sent_bytes[i],
                     "peer_sent_bytes_total",
                     "Messages to the member as sent.");
        }
    }
}

/* List the nodes without data that wait to be added to the cluster. */
static void put_waiting(struct report *r, const struct info_process *p)
{
    for (unsigned i = 0; i < p->n_waiting; i++) {
        report_printf(r, "raft_waiting%u:id=%llu,address=%s", i,
                      member_number(p->waiting[i].id), p->waiting[i].address);
        put_disk(r, p->waiting[i].id);
    }
}

/* List the address at which clients reach each member. INFO has these addresses
 * because not every port offers CLUSTER NODES. */
static void put_client_addresses(struct report *r,
                                 const struct cluster_facts *c)
{
    for (unsigned i = 0; c != NULL && i < c->n + c->n_hidden; i++) {
        report_printf(r, "raft_client%u:id=%llu,address=%s,connected=%d\r\n", i,
                      member_number(c->nodes[i].id), c->nodes[i].client_address,
                      c->nodes[i].connected);
    }
}

/* Whether a member is left out of the nodes that clients are offered. */
static bool is_hidden(const struct info_facts *f, uint64_t id)
{
    const struct cluster_facts *c =
        f->process != NULL ? f->process->cluster : NULL;
    for (unsigned i = 0; c != NULL && i < c->n_hidden; i++) {
        if (c->nodes[c->n + i].id == id) {
            return true;
        }
    }
    return false;
}

static bool is_voter(const struct replica_status *st)
{
    for (unsigned i = 0; i < st->n_servers && i < CLUSTER_MEMBERS_MAX; i++) {
        if (st->servers[i].id == st->id) {
            return st->servers[i].role == RAFT_VOTER;
        }
    }
    return false;
}

/* Write the node's role as master or slave, in the fields that Redis tools
 * expect. */
static void put_redis_role(struct report *r, const struct info_facts *f)
{
    const struct replica_status *st = f->status;
    const char *leader =
        f->process != NULL ? f->process->leader_client_address : NULL;
    struct address address;
    unsigned n_online = 0;
    bool is_alone = info_face(f) == FACE_STANDALONE;
    bool is_master = is_alone || st->role == REPLICA_LEADER;
    report_text(r, "role", is_master ? "master" : "slave");
    if (!is_master) {
        if (leader != NULL && address_parse(leader, &address, NULL) == 0) {
            report_text(r, "master_host", address.host);
            report_text(r, "master_port", address.port);
        }
        report_text(r, "master_link_status",
                    st->leader_id != 0 ? "up" : "down");
        /* A learner does not measure the silence of its leader. */
        if (st->leader_id != 0 && is_voter(st)) {
            report_field(r, "master_last_io_seconds_ago",
                         f->leader_silence_ms / 1000);
        }
        report_field(r, "master_sync_in_progress", st->installing);
        report_field(r, "slave_repl_offset", st->applied_index);
    }
    for (unsigned i = 0; i < st->n_servers && i < CLUSTER_MEMBERS_MAX; i++) {
        n_online += st->role == REPLICA_LEADER && st->match[i] > 0 &&
                    st->servers[i].id != st->id &&
                    !is_hidden(f, st->servers[i].id);
    }
    report_field(r, "connected_slaves", is_alone ? 0 : n_online);
    report_field(r, "master_repl_offset", st->applied_index);
}

static void put_level(struct report *r, const struct upgrade *u)
{
    static const char *const reasons[] = {
        [UPGRADE_NONE] = "none",
        [UPGRADE_NOT_CONNECTED] = "not_connected",
        [UPGRADE_CAPPED] = "capped",
        [UPGRADE_OLD_RELEASE] = "old_release"};
    bool is_held = u->limit.node != 0 && u->level < LEVEL_MAX;
    report_number(r, "feature_level", u->level, "feature_level",
                  "Feature level of the cluster, as applied on this node.");
    report_number(r, "feature_level_supported", LEVEL_MAX,
                  "feature_level_supported",
                  "Highest feature level of this release.");
    report_number(r, "feature_level_held_by",
                  is_held ? member_number(u->limit.node) : 0,
                  "feature_level_held_by",
                  "Id of a member that holds the level back; 0: none.");
    report_text(r, "feature_level_held_reason",
                reasons[is_held ? u->limit.reason : UPGRADE_NONE]);
}

void info_put_replication(struct report *r, const struct info_facts *f)
{
    const struct replica_status *st = f->status;
    if (f->process != NULL) {
        report_hex(r, "cluster_id", f->process->cluster_id,
                   RAFTLOG_CLUSTER_ID_SIZE);
    }
    if (st == NULL) {
        return;
    }
    put_redis_role(r, f);
    report_number(r, "node_id", member_number(st->id), "node_id",
                  "Id of this node.");
    report_text(r, "raft_role",
                f->process != NULL && f->process->standing != NULL
                    ? f->process->standing
                    : replica_role_name(st->role));
    report_number(r, NULL, st->role == REPLICA_LEADER, "raft_is_leader",
                  "1 if this node leads.");
    report_number(r, "raft_leader_id", member_number(st->leader_id),
                  "raft_leader_id", "Id of the leader; 0: none is known.");
    if (f->process != NULL) {
        report_text(r, "raft_leader_address",
                    f->process->leader_client_address);
    }
    report_number(r, "raft_term", st->term, "raft_term", "Current term.");
    report_number(r, "raft_last_index", st->last_index, "raft_last_index",
                  "Last entry in the log.");
    report_number(r, "raft_durable_index", st->durable_index,
                  "raft_durable_index", "Last durable entry.");
    report_number(r, "raft_commit_index", st->commit_index, "raft_commit_index",
                  "Last committed entry.");
    report_number(r, "raft_applied_index", st->applied_index,
                  "raft_applied_index", "Last applied entry.");
    report_field(r, "raft_clock_ms", st->clock_ms);
    report_signed_ms(r, "clock_offset_ms", st->clock_offset_ms,
                     "clock_offset_seconds",
                     "Clock of this node minus that of a majority.");
    report_signed_ms(r, "clock_dispute_ms", (int64_t)st->clock_dispute_ms,
                     "clock_dispute_seconds",
                     "Distance of the clocks while no majority agrees.");
    report_field(r, "raft_accepts_writes", st->accepts ? 1 : 0);
    report_number(r, "raft_commits_stalled", st->commits_stalled,
                  "raft_commits_stalled",
                  "1 if the leader has committed none of its entries for 5 s.");
    report_field(r, "raft_election_timeout_ms", st->election_timeout_ms);
    report_number(r, "raft_elections_started", st->n_elections_started,
                  "raft_elections_started_total",
                  "Elections that this node started.");
    report_number(r, "raft_elections_won", st->n_elections_won,
                  "raft_elections_won_total", "Elections that this node won.");
    report_number(r, "raft_early_commits", st->n_early_commits,
                  "raft_early_commits_total",
                  "Entries that this follower committed before the leader.");
    report_number(r, "raft_replayed_trials", f->n_replayed_trials,
                  "raft_replayed_trials_total",
                  "Runs of scripts that did not wait for earlier commits.");
    report_text(r, "raft_leader_transfer_reason", st->transfer_reason);
    report_number(r, "raft_dropped_frames", st->n_dropped_frames,
                  "raft_invalid_frames_total", "Invalid messages of peers.");
    if (f->upgrade != NULL) {
        put_level(r, f->upgrade);
    }
    put_raft_servers(r, st);
    if (f->process != NULL) {
        report_text(r, "raft_refusal", f->process->refusal);
        report_field(r, "raft_joined", f->process->has_joined);
        report_field(r, "raft_replacement", f->process->is_replacement);
        put_waiting(r, f->process);
        put_client_addresses(r, f->process->cluster);
        put_peers(r, f);
        put_links(r, st);
        info_put_condition(r, &f->process->condition);
    }
}
