/* Changes of the configuration, one server at a time (Raft thesis, 4.1), with
 * the rules that libraft leaves to its driver (LIBRAFT.md, B6, B7):
 *   - an entry of the leader's own term is committed first;
 *   - no change while another is open;
 *   - a server becomes a voter only when it has loaded its data, and its log is
 *     as long as the leader's was an election timeout ago (thesis, 4.2.1);
 *   - a leader does not remove itself;
 *   - a majority of the voters that remain has loaded its data, and has just
 *     appended an entry, the probe. A connection is not enough: the node may
 *     hang or have a full disk. Nor are all needed: of two lost voters, neither
 *     could be removed. */
#include "node/replica/state.h"

#include <string.h>

#include "util/block.h"

/* Both in addition to an election timeout. */
enum {
    PROBE_ANSWER_MS = 300, /* voters must append the probe within it */
    PROBE_VALID_MS = 1000
};

/* What a change does to one server. */
struct edit {
    uint64_t id;
    bool drop;
    int role;            /* -1: as it is */
    const char *address; /* NULL: as it is */
    uint64_t new_id;     /* 0: as it is */
};

static bool is_connected(struct replica *r, uint64_t id)
{
    const struct replica_peer *peer = replica_find_peer(r, id);
    return peer != NULL && peer->connected;
}

static bool can_append(struct replica *r, uint64_t id)
{
    raft_index match = 0;
    if (id == r->options.id) {
        return raftlog_persisted_index(r->log) >= r->membership.probe_index;
    }
    raft_match_index(&r->raft, id, &match);
    return replica_load_of(r, id) == REPLICA_LOADED &&
           match >= r->membership.probe_index;
}

/* Whether a change may start now. */
static int check_quiet(struct replica *r, struct err_info *info)
{
    if (raft_state(&r->raft) != RAFT_LEADER) {
        return err_set(info, ERR_NOTLEADER,
                       "this node is not the leader; node %llu is",
                       member_number(replica_leader(r)));
    }
    if (!replica_accepts(r)) {
        return err_set(info, ERR_BUSY,
                       "the leader is new or transfers leadership; retry");
    }
    if (r->raft.configuration_uncommitted_index != 0) {
        return err_set(info, ERR_BUSY,
                       "the change at index %llu is not committed yet; retry",
                       r->raft.configuration_uncommitted_index);
    }
    return 0;
}

static int submit_change(struct replica *r, struct raft_configuration *conf,
                         struct err_info *info)
{
    struct raft_event event;
    struct raft_entry entry;
    int rv;
    memset(&event, 0, sizeof event);
    memset(&entry, 0, sizeof entry);
    if (raft_configuration_encode(conf, &entry.buf) != 0) {
        return err_set(info, ERR_NOMEM, "no memory for a configuration");
    }
    /* A change must be alone in its submit. */
    r->writer.calls.submit(r->writer.calls.ctx, true);
    entry.type = RAFT_CHANGE;
    entry.term = raft_current_term(&r->raft);
    entry.batch = entry.buf.base;
    event.type = RAFT_SUBMIT;
    event.submit.entries = &entry;
    event.submit.n = 1;
    rv = driver_step(r, &event);
    block_unref(entry.batch);
    if (rv != 0) {
        return err_set(info, ERR_BUSY, "libraft refused the change: %s",
                       raft_strerror(rv));
    }
    r->membership.probe_index = 0;
    r->membership.change_term = entry.term;
    r->membership.change_ms = replica_now(r);
    driver_report_change(r);
    return 0;
}

/* A server whose address another one takes has moved too, perhaps by a swap. It
 * gets the old address of that one, because no two may be equal. */
static const char *address_after(const struct replica *r,
                                 const struct edit *edit,
                                 const struct raft_server *s)
{
    if (edit->address == NULL) {
        return s->address;
    }
    if (s->id == edit->id) {
        return edit->address;
    }
    return strcmp(s->address, edit->address) == 0
               ? replica_find_server(r, edit->id)->address
               : s->address;
}

/* Copy the current configuration with the edit. The order must not change:
 * libraft keeps its progress by position. */
static int copy_configuration(const struct replica *r, const struct edit *edit,
                              struct raft_configuration *out,
                              struct err_info *info)
{
    raft_configuration_init(out);
    for (unsigned i = 0; i < r->raft.configuration.n; i++) {
        const struct raft_server *s = &r->raft.configuration.servers[i];
        bool edited = s->id == edit->id;
        const char *address = address_after(r, edit, s);
        int rv;
        if (edited && edit->drop) {
            continue;
        }
        rv = raft_configuration_add(
            out, edited && edit->new_id != 0 ? edit->new_id : s->id, address,
            edited && edit->role >= 0 ? edit->role : s->role);
        if (rv != 0) {
            raft_configuration_close(out);
            return err_set(info, rv == RAFT_NOMEM ? ERR_NOMEM : ERR_EXISTS,
                           "cannot use the address %s: %s", address,
                           raft_strerror(rv));
        }
    }
    return 0;
}

/* Then a refusal is final, so that the change is not made later, when its
 * operator has done something else. */
static bool is_probe_overdue(struct replica *r)
{
    return r->membership.probe_index != 0 &&
           replica_now(r) - r->membership.probe_ms >
               PROBE_ANSWER_MS + r->options.election_timeout_ms;
}

/* Whether a majority of the voters in conf can append. Else the change could
 * not be committed, and nothing after it. */
static int check_majority(struct replica *r,
                          const struct raft_configuration *conf,
                          struct err_info *info)
{
    unsigned n_voters = 0, n_able = 0;
    uint64_t unable = 0;
    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].role != RAFT_VOTER) {
            continue;
        }
        n_voters++;
        if (can_append(r, conf->servers[i].id)) {
            n_able++;
        } else {
            unable = conf->servers[i].id;
        }
    }
    if (n_able >= n_voters / 2 + 1) {
        return 0;
    }
    return err_set(info, is_probe_overdue(r) ? ERR_INVALID : ERR_AGAIN,
                   "only %u of the %u voters that would remain can append: "
                   "node %llu %s",
                   n_able, n_voters, member_number(unable),
                   replica_load_of(r, unable) == REPLICA_LOADING
                       ? "is loading its data; retry when it is ready"
                       : "is down, hangs, lags or has a full disk; repair or "
                         "remove it first");
}

/* learner: appended after the edit; NULL: none. */
static int submit_edit(struct replica *r, const struct edit *edit,
                       const struct edit *learner, struct err_info *info)
{
    struct raft_configuration conf;
    int rv = copy_configuration(r, edit, &conf, info);
    if (rv != 0) {
        return rv;
    }
    if (learner != NULL &&
        raft_configuration_add(&conf, learner->id, learner->address,
                               RAFT_STANDBY) != 0) {
        rv = err_set(info, ERR_NOMEM, "cannot add %s", learner->address);
    }
    rv = rv == 0 ? check_majority(r, &conf, info) : rv;
    rv = rv == 0 ? submit_change(r, &conf, info) : rv;
    raft_configuration_close(&conf);
    return rv;
}

static int check_address(uint64_t id, const char *address,
                         struct err_info *info)
{
    struct address parsed;
    if (id == 0 || address == NULL) {
        return err_set(info, ERR_INVALID,
                       "a member needs an id above 0 and an address host:port");
    }
    if (address_parse(address, &parsed, info) != 0) {
        return ERR_INVALID;
    }
    if (address_is_wildcard(&parsed)) {
        return err_set(info, ERR_INVALID,
                       "no node can connect to %s; name the machine", address);
    }
    return 0;
}

static int check_address_is_free(const struct replica *r, uint64_t id,
                                 const char *address, struct err_info *info)
{
    for (unsigned i = 0; i < r->raft.configuration.n; i++) {
        const struct raft_server *s = &r->raft.configuration.servers[i];
        if (s->id != id && strcmp(s->address, address) == 0) {
            return err_set(info, ERR_EXISTS,
                           "node %llu has the address %s; if its data are "
                           "lost, run 'concordctl member replace %llu'",
                           member_number(s->id), address, member_number(s->id));
        }
    }
    return 0;
}

int replica_member_add(struct replica *r, uint64_t id, const char *address,
                       struct err_info *info)
{
    const struct edit none = {0, false, -1, NULL, 0};
    const struct edit learner = {id, false, RAFT_STANDBY, address, 0};
    uint64_t namesake = replica_member_id(r, member_number(id));
    int rv = check_quiet(r, info);
    if (rv == 0) {
        rv = check_address(id, address, info);
    }
    rv = rv == 0 ? check_address_is_free(r, id, address, info) : rv;
    if (rv != 0) {
        return rv;
    }
    if (replica_find_server(r, namesake) != NULL) {
        return err_set(info, ERR_EXISTS,
                       "node %llu is already a member; give the new node "
                       "another --id, or run 'concordctl member replace'",
                       member_number(id));
    }
    if (r->raft.configuration.n >= CLUSTER_MEMBERS_MAX) {
        return err_set(info, ERR_TOOBIG, "a cluster has at most %d members",
                       (int)CLUSTER_MEMBERS_MAX);
    }
    return submit_edit(r, &none, &learner, info);
}

/* Find the member `id` for a change that may start now. */
static int find_member(struct replica *r, uint64_t id,
                       const struct raft_server **out, struct err_info *info)
{
    int rv = check_quiet(r, info);
    if (rv != 0) {
        return rv;
    }
    *out = replica_find_server(r, id);
    return *out != NULL ? 0
                        : err_set(info, ERR_NOTFOUND,
                                  "node %llu is not a member; see 'concordctl "
                                  "member list'",
                                  member_number(id));
}

/* The node takes over the place and the progress of the seat, which has
 * acknowledged nothing. */
int replica_member_bind(struct replica *r, uint64_t id, struct err_info *info)
{
    const struct edit edit = {member_seat(member_number(id)), false, -1, NULL,
                              id};
    const struct raft_server *server;
    int rv = find_member(r, edit.id, &server, info);
    return rv != 0 ? rv : submit_edit(r, &edit, NULL, info);
}

/* Whether the learner has every entry that was committed an election timeout
 * ago or later. Under constant writes it never has all. */
static bool has_caught_up(struct replica *r, uint64_t id, uint64_t match)
{
    struct membership *m = &r->membership;
    uint64_t now = replica_now(r);
    bool recent = m->learner_id == id &&
                  now - m->target_ms <= r->options.election_timeout_ms;
    if (match >= r->apply.commit || (recent && match >= m->target_index)) {
        return true;
    }
    if (!recent) {
        r->membership.learner_id = id;
        r->membership.target_index = r->apply.commit;
        r->membership.target_ms = now;
    }
    return false;
}

int replica_member_promote(struct replica *r, uint64_t id,
                           struct err_info *info)
{
    const struct edit edit = {id, false, RAFT_VOTER, NULL, 0};
    const struct raft_server *server;
    raft_index match = 0;
    int rv = find_member(r, id, &server, info);
    if (rv != 0) {
        return rv;
    }
    if (server->role == RAFT_VOTER) {
        return err_set(info, ERR_EXISTS, "node %llu is already a voter",
                       member_number(id));
    }
    if (member_is_seat(id)) {
        return err_set(info, ERR_AGAIN,
                       "no empty node %llu of this cluster's name answers at "
                       "%s; start it",
                       member_number(id), server->address);
    }
    raft_match_index(&r->raft, id, &match);
    if (!has_caught_up(r, id, match)) {
        return err_set(
            info, ERR_AGAIN,
            "node %llu has %llu of %llu entries%s; retry when it "
            "has caught up",
            member_number(id), match, (unsigned long long)r->apply.commit,
            is_connected(r, id) ? ""
                                : ", and is down or cut off from the leader");
    }
    if (is_connected(r, id) && replica_load_of(r, id) != REPLICA_LOADED) {
        return err_set(info, ERR_AGAIN,
                       "node %llu is loading its data; retry when it is ready",
                       member_number(id));
    }
    return submit_edit(r, &edit, NULL, info);
}

static int refuse_leader(const struct replica *r, uint64_t id,
                         struct err_info *info)
{
    return id != r->options.id
               ? 0
               : err_set(info, ERR_INVALID,
                         "node %llu leads; run 'concordctl leader transfer' "
                         "first",
                         member_number(id));
}

int replica_member_demote(struct replica *r, uint64_t id, struct err_info *info)
{
    const struct edit edit = {id, false, RAFT_STANDBY, NULL, 0};
    const struct raft_server *server;
    int rv = find_member(r, id, &server, info);
    if (rv == 0) {
        rv = refuse_leader(r, id, info);
    }
    if (rv == 0 && server->role != RAFT_VOTER) {
        rv = err_set(info, ERR_EXISTS, "node %llu is already a learner",
                     member_number(id));
    }
    return rv != 0 ? rv : submit_edit(r, &edit, NULL, info);
}

int replica_member_remove(struct replica *r, uint64_t id, struct err_info *info)
{
    const struct edit edit = {id, true, -1, NULL, 0};
    const struct raft_server *server;
    int rv = find_member(r, id, &server, info);
    if (rv == 0) {
        rv = refuse_leader(r, id, info);
    }
    return rv != 0 ? rv : submit_edit(r, &edit, NULL, info);
}

int replica_member_move(struct replica *r, uint64_t id, const char *address,
                        struct err_info *info)
{
    const struct edit edit = {id, false, -1, address, 0};
    const struct raft_server *server;
    int rv = find_member(r, id, &server, info);
    if (rv == 0) {
        rv = check_address(id, address, info);
    }
    return rv != 0 ? rv : submit_edit(r, &edit, NULL, info);
}

/* Whether the configuration is already as the change would leave it. */
static bool is_done(const struct replica *r, const struct member_change *c)
{
    const struct raft_server *s =
        replica_find_server(r, replica_member_id(r, c->id));
    switch (c->operation) {
    case MEMBER_ADD:
        return s != NULL && strcmp(s->address, c->address) == 0;
    case MEMBER_PROMOTE:
        return s != NULL && s->role == RAFT_VOTER;
    case MEMBER_DEMOTE:
        return s != NULL && s->role != RAFT_VOTER;
    case MEMBER_REMOVE:
        return s == NULL;
    }
    return false;
}

static bool is_recent(struct replica *r, uint64_t term, uint64_t ms)
{
    return term == replica_term(r) &&
           replica_now(r) - ms <=
               PROBE_VALID_MS + r->options.election_timeout_ms;
}

/* Append a probe, unless there is a recent one. */
static int probe(struct replica *r, struct err_info *info)
{
    struct membership *m = &r->membership;
    if (m->probe_index != 0 && is_recent(r, m->probe_term, m->probe_ms)) {
        return 0;
    }
    if (!raftlog_has_space(r->log, ADDRESS_CLUSTER_MAX)) {
        return err_set(info, ERR_AGAIN,
                       "the leader, node %llu, cannot append; if its disk is "
                       "full, run 'concordctl leader transfer'",
                       member_number(r->options.id));
    }
    driver_submit_barrier(r);
    m->probe_index = raftlog_last_index(r->log);
    m->probe_term = replica_term(r);
    m->probe_ms = replica_now(r);
    return 0;
}

static int begin_change(struct replica *r, const struct member_change *c,
                        struct err_info *info)
{
    uint64_t id = replica_member_id(r, c->id);
    int rv = check_quiet(r, info);
    rv = rv == 0 ? probe(r, info) : rv;
    if (rv != 0) {
        return rv;
    }
    switch (c->operation) {
    case MEMBER_ADD:
        return replica_member_add(r, member_seat(c->id), c->address, info);
    case MEMBER_PROMOTE:
        return replica_member_promote(r, id, info);
    case MEMBER_DEMOTE:
        return replica_member_demote(r, id, info);
    case MEMBER_REMOVE:
        return replica_member_remove(r, id, info);
    }
    return err_set(info, ERR_INVALID, "unknown change of a member");
}

/* A leader that was paused may have been replaced, and have an old
 * configuration. So a change counts as done only after a recent commit: of the
 * last change, or of a probe. */
static int confirm_done(struct replica *r, struct err_info *info)
{
    struct membership *m = &r->membership;
    int rv;
    if (is_recent(r, m->change_term, m->change_ms)) {
        return 0;
    }
    rv = probe(r, info);
    if (rv != 0) {
        return rv;
    }
    if (r->apply.commit < m->probe_index) {
        return err_set(info, ERR_BUSY,
                       "no majority has confirmed the members yet; retry");
    }
    m->probe_index = 0; /* a change needs its own */
    return 0;
}

int replica_change_member(struct replica *r, const struct member_change *c,
                          struct err_info *info)
{
    int rv;
    if (r->failed) {
        return err_set(info, ERR_NOTLEADER, "this node is stopping");
    }
    if (replica_accepts(r) && r->raft.configuration_uncommitted_index == 0 &&
        is_done(r, c)) {
        return confirm_done(r, info);
    }
    rv = begin_change(r, c, info);
    return rv != 0 ? rv
                   : err_set(info, ERR_BUSY,
                             "the change is not committed yet; see 'concordctl "
                             "member list'");
}
