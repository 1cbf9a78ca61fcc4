/* The timing of the SENTINEL commands, and the events that clients of Redis
 * Sentinel subscribe to. node/report/sentinel.c writes the replies.
 *
 * If there is no leader, the commands wait for a new leader, until
 * SENTINEL_WAIT_MS after this node lost the old one. A client that asks right
 * after a failure thus gets the new leader. After that time the node answers at
 * once, so that clients ask another node. A leader that has stepped down
 * because no majority answered it does not wait at all.
 *
 * The events have the texts of Redis Sentinel:
 *   +switch-master   <name> <old host> <old port> <new host> <new port>
 *   of the master    master <name> <host> <port>
 *   of another node  slave|sentinel <host>:<port> <host> <port> @ <name> <host
 *                    of the master> <its port>
 * A follower cannot distinguish a planned transfer of leadership from a
 * failure, so every replaced leader is reported as down. */
#include "node/admin/sentinel.h"

#include <stdio.h>
#include <string.h>

#include "node/admin/admin.h"
#include "node/admin/transfer.h"
#include "node/client/access/access.h"
#include "node/client/pubsub/publish.h"
#include "node/command/channels.h"
#include "node/resp/resp.h"
#include "node/session/reply.h"

enum { MESSAGE_MAX = 4 * ADDRESS_TEXT_MAX + 128 };

/* ---- commands ---- */

static bool has_leader(const struct core *s)
{
    uint64_t leader = s->replica != NULL ? replica_leader(s->replica) : 0;
    return leader != 0 && leader != s->admin->sentinel.lost_id;
}

static void update_leader_wait(struct core *s)
{
    struct sentinel_state *state = &s->admin->sentinel;
    uint64_t term = s->replica != NULL ? replica_term(s->replica) : 0;
    if (has_leader(s)) {
        state->wait_until_ms = 0;
        state->lost_id = 0;
        state->led_term = replica_is_leader(s->replica) ? term : 0;
    } else if (state->wait_until_ms == 0) {
        bool is_cut_off = term != 0 && term == state->led_term;
        state->wait_until_ms =
            core_now_ms(s) + (is_cut_off ? 0 : SENTINEL_WAIT_MS);
    }
}

static void sentinel_poll(struct operation *o)
{
    struct request *r = o->request;
    struct core *s = r->core;
    uint64_t until_ms = s->admin->sentinel.wait_until_ms;
    if (!has_leader(s) && !s->drained && core_now_ms(s) < until_ms) {
        operation_due(o, until_ms);
        return;
    }
    session_run_local(r, &r->reply);
    operation_done(o);
}

static bool is_failover(const struct request *r)
{
    return command_is(r->argv[1], "FAILOVER") &&
           bytes_is(r->argv[2], r->core->options.cluster_name);
}

/* Run SENTINEL FAILOVER as a transfer of leadership. It needs the right to
 * CONCORDKV LEADER TRANSFER, because applications are given the right to
 * SENTINEL only so that they can find the leader. */
static void begin_failover(struct request *r)
{
    const struct bytes transfer[] = {bytes_of("CONCORDKV"), bytes_of("LEADER"),
                                     bytes_of("TRANSFER")};
    if (!access_allows(r->session, command_by_code(COMMAND_CODE_CONCORDKV), 3,
                       transfer, &r->reply)) {
        request_done(r);
        return;
    }
    access_audit(r->session, r->argc, r->argv);
    /* Too few arguments to name a target. */
    transfer_begin(r, r->argc, r->argv);
}

static void sentinel_begin(struct request *r)
{
    struct operation *o;
    if (is_failover(r)) {
        begin_failover(r);
        return;
    }
    update_leader_wait(r->core);
    o = operation_new(r, sizeof *o, sentinel_poll, NULL);
    if (o == NULL) {
        return;
    }
    sentinel_poll(o);
}

/* Replace the reply of a transfer, which is the id of the new leader, with the
 * +OK that clients expect from SENTINEL FAILOVER. */
static void sentinel_delivered(const struct request *r, size_t from)
{
    struct buffer *output = &r->session->output;
    if (buffer_size(output) > from && buffer_data(output)[from] == ':') {
        buffer_truncate(output, from);
        resp_simple(output, "OK");
    }
}

const struct handler sentinel_handler = {.begin = sentinel_begin,
                                         .delivered = sentinel_delivered,
                                         .runs_while_loading = true,
                                         .runs_during_long_work = true};

/* ---- events ---- */

static void publish_to_faces(struct core *s, bool external, const char *channel,
                             const char *message)
{
    publish_event(s, (struct audience){FACE_DEFAULT, false, external}, channel,
                  message);
    publish_event(s, (struct audience){FACE_SENTINEL, false, external}, channel,
                  message);
}

/* Get the address at which clients reach node `id`. Returns false if it is not
 * known. */
static bool find_address(struct core *s, uint64_t id, bool external,
                         struct address *out)
{
    return s->options.client_address != NULL &&
           address_parse(s->options.client_address(s->local_ctx, id, external),
                         out, NULL) == 0;
}

/* Publish an event about the master on `channel`. `detail` is appended to the
 * message; it is "" or begins with a space. */
static void announce_master(struct core *s, const char *channel,
                            const char *detail)
{
    char message[MESSAGE_MAX];
    for (int external = 0; external < 2; external++) {
        const struct address *master = &s->admin->sentinel.addresses[external];
        (void)snprintf(message, sizeof message, "master %s %s %s%s",
                       s->options.cluster_name, master->host, master->port,
                       detail);
        publish_to_faces(s, external, channel, message);
    }
}

static void announce_to(struct core *s, struct audience to, const char *channel,
                        bool as_sentinel, uint64_t id)
{
    const struct address *master = &s->admin->sentinel.addresses[to.external];
    char message[MESSAGE_MAX];
    struct address node;
    if (!find_address(s, id, to.external, &node)) {
        return;
    }
    if (as_sentinel && to.face == FACE_SENTINEL) {
        cluster_shift_port(&node, s->options.sentinel[to.external].distance);
    }
    (void)snprintf(message, sizeof message, "%s %s:%s %s %s @ %s %s %s",
                   as_sentinel ? "sentinel" : "slave", node.host, node.port,
                   node.host, node.port, s->options.cluster_name, master->host,
                   master->port);
    publish_event(s, to, channel, message);
}

static void announce_node(struct core *s, const char *channel, bool as_sentinel,
                          uint64_t id)
{
    for (int external = 0; external < 2; external++) {
        announce_to(s, (struct audience){FACE_DEFAULT, false, external},
                    channel, as_sentinel, id);
        announce_to(s, (struct audience){FACE_SENTINEL, false, external},
                    channel, as_sentinel, id);
    }
}

static void set_master_down(struct core *s, bool is_down)
{
    struct sentinel_state *state = &s->admin->sentinel;
    if (state->is_master_down != is_down) {
        state->is_master_down = is_down;
        announce_master(s, is_down ? "+sdown" : "-sdown", "");
    }
}

/* Publish the events of a Sentinel failover: +sdown, +odown and +switch-master.
 * The quorum in +odown is given as a majority of the voters, because a majority
 * has elected the new leader. */
static void announce_switch(struct core *s, const struct address next[2])
{
    struct sentinel_state *state = &s->admin->sentinel;
    struct replica_status status;
    char text[MESSAGE_MAX];
    unsigned n_voters = 0;
    replica_status(s->replica, &status);
    for (unsigned i = 0; i < status.n_servers; i++) {
        n_voters += status.servers[i].role == RAFT_VOTER;
    }
    set_master_down(s, true);
    (void)snprintf(text, sizeof text, " #quorum %u/%u", n_voters / 2 + 1,
                   n_voters / 2 + 1);
    announce_master(s, "+odown", text);
    for (int external = 0; external < 2; external++) {
        const struct address *old = &state->addresses[external];
        (void)snprintf(text, sizeof text, "%s %s %s %s %s",
                       s->options.cluster_name, old->host, old->port,
                       next[external].host, next[external].port);
        publish_to_faces(s, external, CHANNELS_SWITCH_MASTER, text);
    }
}

void sentinel_leader_changed(struct core *s)
{
    struct sentinel_state *state = &s->admin->sentinel;
    uint64_t leader = s->replica != NULL ? replica_leader(s->replica) : 0;
    uint64_t old = state->leader_id;
    struct address next[2];
    update_leader_wait(s);
    /* Publish nothing unless there is a new leader with known addresses. If an
     * address is missing, the next call tries again. */
    if (leader == 0 || leader == old ||
        !find_address(s, leader, false, &next[0]) ||
        !find_address(s, leader, true, &next[1])) {
        return;
    }
    if (old != 0) {
        announce_switch(s, next);
    }
    state->leader_id = leader;
    state->is_master_down = false;
    memcpy(state->addresses, next, sizeof next);
    if (old != 0) {
        announce_node(s, "+slave", false, old);
    }
}

void sentinel_peer(struct core *s, uint64_t id, bool connected)
{
    struct sentinel_state *state = &s->admin->sentinel;
    if (connected && id == state->lost_id) {
        state->lost_id = 0;
    } else if (!connected && s->replica != NULL &&
               id == replica_leader(s->replica)) {
        state->lost_id = id;
    }
    sentinel_leader_changed(s);
}

/* Publish how a node's state differs from the last call of sentinel_observe,
 * and return its new state. */
static struct sentinel_member observe_node(struct core *s,
                                           const struct cluster_facts *f,
                                           const struct cluster_node *node)
{
    const struct sentinel_state *state = &s->admin->sentinel;
    struct sentinel_member before = {0},
                           now = {node->id, false, !node->connected};
    bool is_replica = node->id != state->leader_id;
    for (unsigned i = 0; i < state->n_members; i++) {
        if (state->members[i].id == node->id) {
            before = state->members[i];
        }
    }
    if (before.id == 0 && is_replica) {
        announce_node(s, "+slave", false, node->id);
    }
    if (before.id == 0 && node->id != f->self_id) {
        announce_node(s, "+sentinel", true, node->id);
    }
    now.is_down = is_replica && !cluster_node_serves(f, node);
    if (is_replica && now.is_down != before.is_down) {
        announce_node(s, now.is_down ? "+sdown" : "-sdown", false, node->id);
    }
    if (now.is_disconnected != before.is_disconnected) {
        announce_node(s, node->connected ? "-sdown" : "+sdown", true, node->id);
    }
    return now;
}

void sentinel_observe(struct core *s, const struct cluster_facts *f)
{
    struct sentinel_state *state = &s->admin->sentinel;
    struct sentinel_member members[CLUSTER_MEMBERS_MAX];
    unsigned n = 0;
    sentinel_leader_changed(s);
    if (state->leader_id == 0) {
        return;
    }
    /* During an election no node is ready, so publish nothing about the
     * replicas. Report only the master as down, once the wait for a new leader
     * is over. */
    if (!has_leader(s) || f->leader_id != state->leader_id) {
        if (core_now_ms(s) >= state->wait_until_ms) {
            set_master_down(s, true);
        }
        return;
    }
    set_master_down(s, false);
    for (unsigned i = 0; i < f->n; i++) {
        if (f->nodes[i].client_address[0] != '\0') {
            members[n++] = observe_node(s, f, &f->nodes[i]);
        }
    }
    memcpy(state->members, members, n * sizeof *members);
    state->n_members = n;
}
