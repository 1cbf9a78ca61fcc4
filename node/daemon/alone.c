/* Refuses settings that would found a second cluster; see alone.h. */
#include "node/daemon/alone.h"

#include <stdio.h>
#include <unistd.h>

#include "node/daemon/private.h"
#include "node/wire/members_file.h"

/* An empty node that gets no number does not start. */
bool daemon_founds_alone(const struct config *c)
{
    char host[ADDRESS_TEXT_MAX] = "localhost";
    uint64_t number;

    (void)gethostname(host, sizeof host - 1);
    number = c->id != 0 ? c->id : config_number_of_host(c, host);
    return number != 0 && c->n_contacts == 0 &&
           (c->n_initial == 0 ||
            (c->n_initial == 1 && c->initial[0].id == number));
}

/* Remove this node from the list, and refuse if any member remains. */
static int check(const struct daemon *d, struct cluster_member *members,
                 unsigned n, struct err_info *info)
{
    uint64_t id = d->dir.identity.node_id;
    unsigned n_others = 0;

    for (unsigned i = 0; i < n; i++) {
        if (members[i].id != id) {
            members[n_others++] = members[i];
        }
    }
    return n_others > 0 ? founding_refuse_alone(id, members, n_others, info)
                        : 0;
}

int daemon_alone_check(const struct daemon *d, struct err_info *info)
{
    struct cluster_member members[CLUSTER_MEMBERS_MAX] = {0};
    struct raft_configuration conf;
    uint64_t index;
    unsigned n = 0;

    if (!d->config->service.founds_alone ||
        last_members_load(d->config->data_dir, &index, &conf) != 0) {
        return 0;
    }
    for (; n < conf.n; n++) {
        members[n].id = conf.servers[n].id;
        snprintf(members[n].address, sizeof members[n].address, "%s",
                 conf.servers[n].address);
    }
    raft_configuration_close(&conf);
    return check(d, members, n, info);
}

void daemon_alone_watch(struct daemon *d)
{
    const struct config *c = d->config;
    struct replica_status s;
    struct err_info info;
    int rc;

    if (!c->service.founds_alone) {
        return;
    }
    replica_status(d->replica, &s);
    /* The members call an empty node, so its own address suffices. */
    rc = handshake_is_empty(&d->self) &&
                 (d->dir.identity.history.flags & IDENTITY_MET_CLUSTER) != 0
             ? founding_refuse_alone(s.id, c->initial, c->n_initial, &info)
             : check(d, s.servers, s.n_servers, &info);
    if (rc != 0) {
        d->io.fatal(d->io.ctx, &info);
    }
}
