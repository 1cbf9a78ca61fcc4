/* Whether this node takes part in its cluster, and what it tells its clients
 * and peers if not.
 *
 *   waiting  it is empty (joining.c); or it is the only voter, was restored or
 *            has moved, and waits for other nodes to object
 *   removed  the members refuse it, and it has no leader
 *   halted   it has another history than the cluster, or is a copy. Its data
 *            stay as they are. data_dir/halted, one line "reason: text", keeps
 *            it from serving and voting after a restart too */
#include "node/daemon/private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/daemon/own_files.h"
#include "node/net/server_log.h"
#include "node/replica/inspect.h"

static const char halted_name[] = "halted";

/* ---- halting ---- */

static void log_halt(const struct daemon *d)
{
    char quoted[ERR_MESSAGE_MAX + 8];

    server_log_event(EVENT_ERROR, "node_halted reason=%.*s error=%s",
                     (int)strcspn(d->halt, ": "), d->halt,
                     server_log_quote(quoted, sizeof quoted, d->halt));
}

void daemon_halt(struct daemon *d, const char *reason, const char *text)
{
    char path[FILE_PATH_MAX], line[sizeof d->halt + 1];
    int rc;

    if (d->halt[0] != '\0') {
        return;
    }
    snprintf(d->halt, sizeof d->halt,
             "%s: %.300s; see 'A node has halted' in docs/RECOVERY.md", reason,
             text);
    service_refuse_clients(d->service, d->halt);
    d->peers_changed = true;
    log_halt(d);
    snprintf(line, sizeof line, "%s\n", d->halt);
    rc = file_path(path, d->config->data_dir, halted_name);
    rc = rc == 0 ? file_replace(path, line, strlen(line)) : rc;
    if (rc != 0) {
        server_log_event(EVENT_WARN, "halt_not_saved reason=%s", err_name(rc));
    }
}

/* Each snapshot or new segment would spoil the copy, and further writes would
 * go to deleted files. A supervisor may restart the node, so one of several
 * halts first: the copy lacks its votes and acknowledged entries. */
void daemon_exit_if_replaced(struct daemon *d)
{
    int rc = raftlog_check_mark(replica_inspect(d->replica).log, &d->log_mark);
    struct replica_status s;

    if (rc == 0 && !own_files_are_being_replaced()) {
        return;
    }
    replica_status(d->replica, &s);
    if (rc != ERR_CLUSTER && s.n_servers > 1) {
        daemon_halt(
            d, handshake_reason_name(HANDSHAKE_HISTORY),
            "a copy has replaced the files of this member while it ran");
    }
    server_log_event(EVENT_ERROR, "node_stopped reason=files_replaced");
    _exit(DAEMON_EXIT_FATAL);
}

void daemon_diverged(void *daemon, const char *text)
{
    daemon_halt(daemon, "diverged", text);
}

bool daemon_has_diverged(const struct daemon *d)
{
    static const char prefix[] = "diverged:";

    return strncmp(d->halt, prefix, strlen(prefix)) == 0;
}

int daemon_standing_open(struct daemon *d, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    const char *end;
    size_t size;
    void *data;
    int rc = file_path(path, d->config->data_dir, halted_name);

    d->self.started_ms = d->io.clock_ms(d->io.ctx);
    rc = rc == 0 ? file_read_all(path, sizeof d->halt, &data, &size) : rc;
    if (rc != 0) {
        return rc == ERR_NOTFOUND ? 0
                                  : err_set(info, rc, "cannot read %s: %s",
                                            path, err_text(rc));
    }
    end = size > 0 ? memchr(data, '\n', size) : NULL;
    err_escape(d->halt, sizeof d->halt, data,
               end != NULL ? (size_t)(end - (char *)data) : size);
    free(data);
    if (d->halt[0] == '\0') {
        snprintf(d->halt, sizeof d->halt, "unknown: the file halted is empty");
    }
    log_halt(d);
    return 0;
}

void daemon_refused(void *ctx, const struct transport_refused *r)
{
    struct daemon *d = ctx;
    bool by_peer = r->dialed != NULL;
    struct replica_status s;

    if (d->phase != DAEMON_RUNNING) {
        return;
    }
    if (handshake_is_empty(&d->self)) {
        daemon_joining_refused(d, r);
        replica_status(d->replica, &s);
        daemon_standing_sync(d, &s); /* for the answer to this hello */
        d->peers_changed = true;
    } else if (r->reason ==
                   (by_peer ? HANDSHAKE_SUPERSEDED : HANDSHAKE_HISTORY) ||
               (by_peer && r->reason == HANDSHAKE_CLONE)) {
        daemon_halt(d, handshake_reason_name(r->reason), r->text);
    } else if (!by_peer && r->other->run == d->self.run) {
        d->has_alias |= r->to == member_seat(member_number(d->self.id));
    } else if (r->other != NULL &&
               r->other->levels.supported >= daemon_level_needed(d)) {
        daemon_waiting_refused(d, r); /* an older node gets no seat */
    }
}

/* ---- standing ---- */

/* A node that was removed names the last leader until its election timeout. */
static bool has_leader(const struct daemon *d, const struct replica_status *s)
{
    struct transport_peer peer;

    for (unsigned i = 0; transport_get_peer(d->transport, i, &peer); i++) {
        if (peer.id == s->leader_id) {
            return peer.connected;
        }
    }
    return s->leader_id == s->id;
}

static bool leads_alone(const struct replica_status *s)
{
    unsigned n_voters = 0;

    for (unsigned i = 0; i < s->n_servers; i++) {
        n_voters += s->servers[i].role == RAFT_VOTER;
    }
    return s->role == REPLICA_LEADER && n_voters == 1;
}

static bool is_wildcard(const char *address)
{
    struct address parsed;

    return address_parse(address, &parsed, NULL) == 0 &&
           address_is_wildcard(&parsed);
}

/* This node as a member; NULL: it is none, or its address is a wildcard. */
static const struct cluster_member *
recorded_self(const struct replica_status *s)
{
    for (unsigned i = 0; i < s->n_servers; i++) {
        if (s->servers[i].id == s->id && !is_wildcard(s->servers[i].address)) {
            return &s->servers[i];
        }
    }
    return NULL;
}

const struct cluster_member *daemon_former_self(const struct daemon *d,
                                                const struct replica_status *s)
{
    bool is_early = d->listening_ms == 0 || !daemon_has_waited(d);
    const struct cluster_member *m = is_early ? recorded_self(s) : NULL;

    return m != NULL && strcmp(m->address, d->self.peer_address) != 0 ? m
                                                                      : NULL;
}

void daemon_standing(const struct daemon *d, const struct replica_status *s,
                     struct standing *out)
{
    const char *refusal = transport_refusal(d->transport);

    memset(out, 0, sizeof *out);
    if (d->halt[0] != '\0') {
        out->name = "halted";
        refusal = d->halt;
    } else if (handshake_is_empty(&d->self)) {
        daemon_joining_describe(d, out);
        return;
    } else if ((d->dir.identity.history.flags & IDENTITY_RESTORED) != 0) {
        out->name = "waiting";
        refusal = "the restored cluster begins after --bootstrap-wait-ms, "
                  "unless members of a working one call; retry";
    } else if (leads_alone(s) && daemon_former_self(d, s) != NULL) {
        out->name = "waiting";
        refusal = "this node has another address, and serves after "
                  "--bootstrap-wait-ms unless it still runs there; retry";
    } else if (!has_leader(d, s) && refusal[0] != '\0') {
        out->name = "removed";
    } else {
        return;
    }
    out->refuses = true;
    snprintf(out->text, sizeof out->text, "%s", refusal);
}

static void end_restore_wait(struct daemon *d)
{
    struct err_info info;

    /* If the write fails, the next start waits again. */
    if ((d->dir.identity.history.flags & IDENTITY_RESTORED) != 0 &&
        d->halt[0] == '\0' && daemon_has_waited(d)) {
        (void)data_dir_change_flags(&d->dir, d->config, 0, IDENTITY_RESTORED,
                                    &info);
    }
}

static void log_change(struct daemon *d, const struct standing *now)
{
    char quoted[ERR_MESSAGE_MAX + 8];
    bool is_new =
        now->name != d->standing.name || now->refuses != d->standing.refuses;

    if (is_new && now->name != NULL && d->halt[0] == '\0') {
        server_log_event(now->refuses ? EVENT_WARN : EVENT_INFO,
                         strcmp(now->name, "waiting") == 0
                             ? "node_waiting error=%s"
                             : "node_removed error=%s",
                         server_log_quote(quoted, sizeof quoted, now->text));
    }
    d->standing = *now;
}

uint64_t daemon_settled(const struct replica_status *s)
{
    if (!s->configuration_committed || s->n_servers == 0) {
        return 0;
    }
    return s->applied_index > s->configuration_index ? s->applied_index
                                                     : s->configuration_index;
}

/* A new member knows only the address in its leader's hello. The options may
 * name another machine, such as the one that the leader has replaced. */
static void advertise_as_recorded(const struct replica_status *s,
                                  struct handshake_node *self)
{
    const struct cluster_member *m = recorded_self(s);

    if (m != NULL) {
        memcpy(self->peer_address, m->address, sizeof self->peer_address);
    }
}

void daemon_standing_sync(struct daemon *d, const struct replica_status *s)
{
    struct admission_self self = {.node = d->self};
    uint64_t admitted = d->founding.cluster.configuration;
    struct standing now;

    end_restore_wait(d);
    d->has_moved |= daemon_former_self(d, s) != NULL ||
                    (s->n_servers == 1 && is_wildcard(s->servers[0].address));
    daemon_standing(d, s, &now);
    log_change(d, &now);
    service_refuse_clients(d->service, now.refuses ? now.text : "");
    if (handshake_is_empty(&d->self)) {
        self.node.founders = daemon_joining_announce(d);
    }
    /* A new member first copies configurations that lack it. */
    self.node.configuration =
        s->configuration_index > admitted ? s->configuration_index : admitted;
    self.node.settled = daemon_settled(s);
    self.node.term = s->term;
    self.node.leads = s->role == REPLICA_LEADER && now.name == NULL;
    if (self.node.leads && (!d->has_moved || d->has_alias)) {
        advertise_as_recorded(s, &self.node);
    }
    self.node.levels.supported = LEVEL_MAX;
    self.node.levels.allowed = daemon_level_allowed(d);
    self.level = daemon_level_needed(d);
    self.serves = now.name == NULL;
    self.leads_alone = leads_alone(s);
    self.halted = d->halt[0] != '\0';
    transport_set_self(d->transport, &self);
}
