#include "node/replica/state.h"

#include <stdio.h>
#include <string.h>

static void node_view(void *ctx, struct snapshots_view *out)
{
    const struct replica *r = ctx;
    out->term = raft_current_term(&r->raft);
    out->leader_id = replica_leader(r);
    out->is_leader = replica_is_leader(r);
    out->is_only_voter = out->is_leader && replica_n_voters(r) == 1;
    out->commit_index = r->apply.commit;
    out->applied_index = r->apply.index;
    out->applied_term = r->apply.term;
    out->clock_ms = machine_clock(r->machine);
    out->store =
        machine_is_committed(r->machine) ? machine_store(r->machine) : NULL;
    out->is_in_trial = machine_state(r->machine) == MACHINE_TRIAL;
    out->is_urgent = machine_hurries_snapshot(
        r->machine, snapshots_held_bytes(r->snapshots));
    out->configuration = r->configurations.applied.block;
    out->configuration_size = r->configurations.applied.size;
    out->configuration_index = r->configurations.applied.index;
}

static void node_stats(void *ctx, struct store_stats *out)
{
    const struct replica *r = ctx;
    machine_get_stats(r->machine, out);
}

static uint64_t node_match_index(void *ctx, uint64_t peer)
{
    struct replica *r = ctx;
    raft_index match = 0;
    (void)raft_match_index(&r->raft, peer, &match);
    return match;
}

static bool node_is_stuck(void *ctx, uint64_t peer)
{
    struct replica *r = ctx;
    const struct replica_peer *p = replica_find_peer(r, peer);
    return p != NULL && replica_is_leader(r) && health_needs_snapshot(r, p);
}

static bool node_send(void *ctx, uint64_t to, struct wire_frame *frame)
{
    return outbound_send(ctx, to, frame);
}

static void node_fatal(void *ctx, const struct err_info *info)
{
    driver_fatal(ctx, info->code, "%s", info->message);
}

static bool node_is_disputed(void *ctx)
{
    return divergence_state(ctx) != REPLICA_AGREES;
}

static void node_taken(void *ctx, const struct snapshot_meta *meta,
                       uint64_t trailing)
{
    struct replica *r = ctx;
    struct raft_event event;
    if (meta->to >= r->raft.last_stored + trailing) {
        /* libraft needs the terms of the entries that are not persisted. */
        trailing = meta->to - r->raft.last_stored + 1;
    }
    memset(&event, 0, sizeof event);
    event.type = RAFT_SNAPSHOT;
    event.snapshot.metadata.index = meta->to;
    event.snapshot.metadata.term = meta->to_term;
    event.snapshot.metadata.configuration_index = meta->configuration_index;
    event.snapshot.trailing =
        trailing < UINT32_MAX ? (unsigned)trailing : UINT32_MAX;
    if (wire_configuration_decode(meta->configuration, meta->configuration_size,
                                  &event.snapshot.metadata.configuration) !=
        0) {
        driver_fatal(r, ERR_CORRUPT,
                     "the configuration of snapshot %llu is malformed",
                     (unsigned long long)meta->to);
        return;
    }
    driver_step(r, &event);
    driver_report_change(r);
}

static bool node_offered(void *ctx, uint64_t from, uint64_t term,
                         const struct snapshot_manifest *chain)
{
    struct replica *r = ctx;
    const struct snapshot_file *last = &chain->files[chain->n_files - 1];
    struct raft_message m;

    memset(&m, 0, sizeof m);
    m.type = RAFT_INSTALL_SNAPSHOT;
    m.server_id = from;
    m.server_address = "";
    m.install_snapshot.term = term;
    m.install_snapshot.last_index = last->to;
    m.install_snapshot.last_term = last->to_term;
    m.install_snapshot.conf_index = chain->configuration_index;
    if (r->install.active ||
        wire_configuration_decode(chain->configuration,
                                  chain->configuration_size,
                                  &m.install_snapshot.conf) != 0) {
        return false;
    }
    driver_receive(r, &m);
    return r->install.active;
}

void install_accepted(struct replica *r,
                      struct raft_snapshot_metadata *metadata)
{
    r->install.active = true;
    r->install.metadata = *metadata;
    configuration_truncate(&r->configurations, 0); /* the log is replaced */
}

static bool node_is_awaited(void *ctx, uint64_t index)
{
    struct replica *r = ctx;
    return r->events.is_awaited != NULL &&
           r->events.is_awaited(r->events.ctx, index);
}

/* libraft has all entries of the snapshot, and knows that they are committed.
 */
static int skip_entries(struct replica *r, const struct snapshot_meta *meta,
                        struct store **store)
{
    node_io_event(&r->io, EVENT_INFO, "backlog_skipped applied=%llu index=%llu",
                  (unsigned long long)r->apply.index,
                  (unsigned long long)meta->to);
    configuration_applied(&r->configurations, meta->to);
    return machine_unload(r->machine, store);
}

/* For libraft the installation ends here: it needs only what is on disk. To
 * Raft, a node that loads is one that applies slowly. */
static int node_adopted(void *ctx, const struct snapshot_meta *meta,
                        struct store **store)
{
    struct replica *r = ctx;
    struct raft_event event;
    int rv;

    if (!r->install.active) {
        return skip_entries(r, meta, store);
    }
    rv = apply_snapshot_adopted(r, meta);
    rv = rv == 0 ? raftlog_reset(r->log, meta->to, meta->to_term) : rv;
    rv = rv == 0 ? machine_unload(r->machine, store) : rv;
    if (rv != 0) {
        return rv;
    }
    r->install.active = false;
    memset(&event, 0, sizeof event);
    event.type = RAFT_PERSISTED_SNAPSHOT;
    event.persisted_snapshot.metadata = r->install.metadata; /* moved */
    raft_configuration_init(&r->install.metadata.configuration);
    event.persisted_snapshot.offset = 0;
    event.persisted_snapshot.last = true;
    driver_step(r, &event);
    diagnosis_report_now(r); /* a learner has no regular reports */
    driver_report_change(r);
    return 0;
}

static void node_installed(void *ctx, struct store *store,
                           const struct snapshot_meta *meta)
{
    struct replica *r = ctx;

    apply_snapshot_loaded(r, store, meta);
    divergence_installed(r);
    node_io_event(&r->io, EVENT_INFO, "snapshot_installed index=%llu term=%llu",
                  (unsigned long long)meta->to,
                  (unsigned long long)meta->to_term);
    /* Before any read runs: the state may contain writes in flight that come
     * after the read on its connection. */
    r->events.snapshot_installed(r->events.ctx, meta->to, meta->to_term);
    diagnosis_report_now(r);
    apply_committed(r);
    driver_report_change(r);
}

static void node_list_files(void *ctx, struct node_files *files)
{
    const struct replica *r = ctx;
    (void)snprintf(files->dir, sizeof files->dir, "%s", r->data_dir);
    if (r->io.list_files != NULL) {
        r->io.list_files(r->io.ctx, files);
    }
    last_members_list(r, files);
}

struct snapshots_node install_node(struct replica *r)
{
    struct snapshots_node node = {r,
                                  node_view,
                                  node_stats,
                                  node_match_index,
                                  node_send,
                                  node_taken,
                                  node_offered,
                                  node_is_awaited,
                                  node_adopted,
                                  node_installed,
                                  node_fatal,
                                  node_is_disputed,
                                  node_list_files,
                                  node_is_stuck};
    return node;
}

void install_close(struct replica *r)
{
    raft_configuration_close(&r->install.metadata.configuration);
}
