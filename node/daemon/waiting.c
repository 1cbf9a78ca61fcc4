/* Tracks the nodes without data that wait to be added to this cluster. A member
 * learns of such a node when the node connects to it, or when the node answers
 * at the address of a member or at an address that an operator has given.
 *
 * The leader assigns a seat to the empty node that answers at the seat's
 * address. */
#include "node/daemon/private.h"

#include <string.h>

#include "node/net/server_log.h"

enum {
    /* A node stays in the list for this long after its last handshake;
     * handshakes repeat every 500 ms. */
    WAITING_MS = 3000,
    SEARCH_MS = 5000
};

static bool is_recent(uint64_t ms)
{
    return ms != 0 && daemon_now_ms() - ms < WAITING_MS;
}

static struct waiting_node *find_place(struct waiting *w, uint64_t id,
                                       const char *address)
{
    struct waiting_node *place = NULL;

    for (unsigned i = 0; i < WAITING_MAX; i++) {
        struct waiting_node *at = &w->nodes[i];

        if (at->id != id && strcmp(at->address, address) == 0) {
            /* The address has a new id, so its directory was emptied again:
             * drop the old entry. */
            at->seen_ms = 0;
        }
        if (at->id == id || (place == NULL && !is_recent(at->seen_ms))) {
            place = at;
        }
    }
    return place;
}

/* Add or update a waiting node. An address at which the node has recently
 * answered is preferred to the address that it advertises. */
static void record(struct waiting *w, const struct transport_refused *r)
{
    const char *address =
        r->dialed != NULL ? r->dialed : r->other->peer_address;
    struct waiting_node *place = find_place(w, r->other->id, address);

    if (place == NULL) {
        return;
    }
    if (r->dialed != NULL || place->id != r->other->id ||
        !is_recent(place->answered_ms)) {
        memcpy(place->address, address, strlen(address) + 1);
        place->answered_ms = r->dialed != NULL ? daemon_now_ms() : 0;
        place->at_seat = r->dialed != NULL &&
                         r->to == member_seat(member_number(r->other->id));
    }
    place->id = r->other->id;
    place->seen_ms = daemon_now_ms();
}

void daemon_waiting_refused(struct daemon *d, const struct transport_refused *r)
{
    if (r->other != NULL && handshake_is_empty(r->other) &&
        r->other->name == d->self.name && !member_is_seat(r->other->id)) {
        record(&d->waiting, r);
        d->peers_changed |= member_is_seat(r->to) && r->dialed != NULL;
    }
}

/* When the configuration changes, clear the record of which nodes have answered
 * at the address of a seat. A later seat with the same number may be meant for
 * another data directory. */
static void expire_seats(struct waiting *w, uint64_t configuration)
{
    for (unsigned i = 0; i < WAITING_MAX; i++) {
        w->nodes[i].at_seat &= w->configuration == configuration;
    }
    w->configuration = configuration;
}

/* Remove the nodes that have become members from the list. Otherwise a node
 * that is added and quickly removed would be listed as waiting again. */
static void expire_members(struct waiting *w, const struct replica_status *s)
{
    for (unsigned i = 0; i < WAITING_MAX; i++) {
        if (daemon_is_listed(s->servers, s->n_servers, w->nodes[i].id)) {
            w->nodes[i].seen_ms = 0;
        }
    }
}

void daemon_waiting_bind(struct daemon *d, const struct replica_status *s)
{
    struct err_info info;

    expire_members(&d->waiting, s);
    expire_seats(&d->waiting, s->configuration_index);
    for (unsigned i = 0; i < WAITING_MAX && s->role == REPLICA_LEADER; i++) {
        const struct waiting_node *w = &d->waiting.nodes[i];

        /* Assign the seat to this node. If the replica refuses, this is tried
         * again after the next handshake or commit. */
        if (w->at_seat && is_recent(w->seen_ms) &&
            replica_member_bind(d->replica, w->id, &info) == 0) {
            server_log_event(EVENT_INFO, "member_found peer=%llu address=%s",
                             member_number(w->id), w->address);
        }
    }
}

static bool is_connected(const struct daemon *d, const char *address)
{
    struct transport_peer peer;

    for (unsigned i = 0; transport_get_peer(d->transport, i, &peer); i++) {
        if (peer.connected && strcmp(peer.address, address) == 0) {
            return true;
        }
    }
    return false;
}

unsigned daemon_waiting_list(const struct daemon *d,
                             const struct replica_status *s,
                             struct cluster_member out[CLUSTER_MEMBERS_MAX])
{
    unsigned n = 0;

    for (unsigned i = 0; i < WAITING_MAX; i++) {
        const struct waiting_node *w = &d->waiting.nodes[i];

        if (is_recent(w->seen_ms) && !is_connected(d, w->address) &&
            !daemon_is_listed(s->servers, s->n_servers, w->id)) {
            out[n].id = w->id;
            memcpy(out[n++].address, w->address, sizeof w->address);
        }
    }
    return n;
}

int daemon_waiting_search(struct daemon *d, struct bytes address,
                          struct err_info *info)
{
    char text[ADDRESS_TEXT_MAX + 8];
    struct address parsed;

    err_escape(text, sizeof text, address.data, address.size);
    if (address_parse(text, &parsed, info) != 0) {
        return ERR_INVALID;
    }
    d->waiting.search.id = member_seat(0);
    memcpy(d->waiting.search.address, text, strlen(text) + 1);
    d->waiting.search_until_ms = daemon_now_ms() + SEARCH_MS;
    d->peers_changed = true;
    return 0;
}

const struct cluster_member *daemon_waiting_searched(const struct daemon *d)
{
    return daemon_now_ms() < d->waiting.search_until_ms ? &d->waiting.search
                                                        : NULL;
}
