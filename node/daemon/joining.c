/* Runs a node that has no data yet. The node connects to the initial members,
 * or to those of --join, until it founds a cluster or is admitted to one
 * (node/wire/founding.h).
 *
 * During that time it runs a replica without members, so that it can answer
 * INFO and hold the requests that arrive while the cluster forms. */
#include "node/daemon/private.h"

#include <stdio.h>
#include <string.h>

#include "node/net/server_log.h"

bool daemon_has_waited(const struct daemon *d)
{
    uint64_t ms = d->listening_ms != 0 ? daemon_now_ms() - d->listening_ms : 0;

    return ms >= d->config->bootstrap_wait_ms;
}

/* A node may found a cluster only after --bootstrap-wait-ms. All initial
 * members may have lost their disks, while members that were added later still
 * have the data and need time to connect. A single node on loopback without
 * --initial-cluster need not wait, because it cannot have had other members. */
static bool may_found(const struct daemon *d)
{
    return daemon_has_waited(d) ||
           (d->config->initial_cluster[0] == '\0' &&
            d->config->n_initial == 1 &&
            address_is_loopback(d->config->listen_peer));
}

struct founders daemon_joining_announce(const struct daemon *d)
{
    return may_found(d) ? founding_announce(&d->founding)
                        : (struct founders){0};
}

/* Try to found a cluster. If the node has founded or joined one, record that
 * cluster in the data directory. The caller must then still replace the empty
 * log. */
static int decide(struct daemon *d, struct err_info *info)
{
    struct founding *f = &d->founding;
    int rc;

    if (may_found(d)) {
        founding_try(f, &d->self);
    }
    if (f->state != FOUNDING_DECIDED) {
        return 0;
    }
    rc = data_dir_enter(&d->dir, d->config, &f->cluster, info);
    if (rc == 0) {
        data_dir_describe(&d->dir, d->config, &d->self);
        server_log_event(EVENT_INFO, "cluster_%s",
                         f->cluster.founders.n > 0 ? "founded" : "joined");
    }
    return rc;
}

int daemon_joining_open(struct daemon *d, struct err_info *info)
{
    const struct config *c = d->config;
    bool met = (d->dir.identity.history.flags & IDENTITY_MET_CLUSTER) != 0;

    data_dir_describe(&d->dir, c, &d->self);
    if (!handshake_is_empty(&d->self)) {
        return 0;
    }
    founding_init(&d->founding, &d->self, c->initial, c->n_initial,
                  c->n_contacts == 0 && !met);
    return decide(d, info);
}

/* Handle a failed handshake. Nodes without data refuse each other, and learn
 * each other's ids in this way. */
void daemon_joining_refused(struct daemon *d, const struct transport_refused *r)
{
    if (r->reason == HANDSHAKE_EMPTY) {
        founding_met(&d->founding, &d->self, r->other,
                     r->dialed != NULL ? 0 : r->to);
    } else if (r->dialed != NULL) {
        founding_refused(&d->founding, r->reason);
    }
}

/* Store in the data directory that this node has met an existing cluster. The
 * node then founds no second cluster if it restarts while the members are
 * unreachable. */
static int record_flags(struct daemon *d, struct err_info *info)
{
    uint32_t flags = (d->founding.met_cluster ? IDENTITY_MET_CLUSTER : 0U) |
                     (d->founding.is_replacement ? IDENTITY_REPLACEMENT : 0U);

    return (flags & ~d->dir.identity.history.flags) != 0
               ? data_dir_change_flags(&d->dir, d->config, flags, 0, info)
               : 0;
}

void daemon_joining_sync(struct daemon *d)
{
    struct err_info info;
    int rc;

    if (!handshake_is_empty(&d->self)) {
        return;
    }
    rc = record_flags(d, &info);
    rc = rc == 0 ? decide(d, &info) : rc;
    if (rc == 0 && !handshake_is_empty(&d->self)) {
        rc = daemon_enter_cluster(d, &info);
    }
    if (rc != 0) {
        d->io.fatal(d->io.ctx, &info);
    }
}

/* List the nodes to connect to: those of --join, or else the initial
 * members. */
unsigned daemon_joining_contacts(const struct daemon *d,
                                 struct cluster_member out[CLUSTER_MEMBERS_MAX])
{
    const struct config *c = d->config;
    unsigned n = c->n_contacts > 0 ? c->n_contacts : c->n_initial;

    for (unsigned i = 0; i < n; i++) {
        out[i] = c->n_contacts > 0 ? c->contacts[i] : c->initial[i];
        out[i].id = member_id_make(out[i].id, i + 1);
    }
    return n;
}

/* Fill in the node's standing, and whether it refuses clients. */
void daemon_joining_describe(const struct daemon *d, struct standing *out)
{
    const struct founding *f = &d->founding;
    const char *refusal = transport_refusal(d->transport);
    unsigned long long missing = founding_missing(f, &d->self);
    unsigned long long own = member_number(d->self.id);

    out->name = "waiting";
    out->refuses = f->state == FOUNDING_EXCLUDED;
    if (refusal[0] != '\0') {
        snprintf(out->text, sizeof out->text, "%s", refusal);
    } else if (!out->refuses && missing != 0 && may_found(d)) {
        snprintf(out->text, sizeof out->text,
                 "a new cluster needs all initial members: start node %llu "
                 "with the same --initial-cluster and --cluster-name",
                 missing);
    } else if (!out->refuses) {
        snprintf(out->text, sizeof out->text,
                 "a new cluster begins after --bootstrap-wait-ms, unless "
                 "members of an existing one call");
    } else if (!f->met_cluster) {
        snprintf(
            out->text, sizeof out->text,
            "node %llu has no data, and no member has answered it; compare "
            "--join, --cluster-name and the cluster secret, and see its "
            "server log",
            own);
    } else if (f->is_replacement) {
        snprintf(out->text, sizeof out->text,
                 "node %llu has lost its data; to let it join again, run "
                 "'concordctl member replace %llu'",
                 own, own);
    } else {
        snprintf(out->text, sizeof out->text,
                 "node %llu has no data and waits for its cluster; run "
                 "'concordctl member add %.100s'",
                 own, d->self.peer_address);
    }
}
