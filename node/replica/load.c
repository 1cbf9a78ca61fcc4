/* Loads the data directory: the snapshot chain, then the log, then RAFT_START.
 *
 * An initial member with a new directory first writes the first configuration.
 * If the log ends before the snapshot or conflicts with it, the node crashed
 * before the log caught up with a snapshot, taken or installed; the log is
 * reset now. If files are damaged or missing, repair.c removes what cannot be
 * used, and loading continues with the rest.
 *
 * With defers_load, a pool thread reads the records of the chain after
 * RAFT_START. An unread chain may be damaged, so a start that would reset,
 * repair or delete data because of it begins again without deferring. */
#include "node/replica/state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/command/level.h"
#include "raftlog/recover.h"
#include "util/block.h"

static const char see_damaged[] = "; see 'Damaged files' in docs/RECOVERY.md";

/* ---- struct raftlog_io ---- */

static void log_work(void *ctx, void (*work)(void *arg),
                     void (*done)(void *arg), void *arg)
{
    struct replica *r = ctx;
    r->io.work(r->io.ctx, work, done, arg);
}

static void log_fatal(void *ctx, const struct err_info *info)
{
    driver_fatal(ctx, info->code, "%s%s", info->message,
                 info->code == ERR_CORRUPT
                     ? "; start the node again: it gets its log from the others"
                     : ": nothing is written any more, the process must end; "
                       "check the disk, then start it again");
}

static bool log_has_copy(void *ctx, uint64_t index)
{
    const struct replica *r = ctx;
    return index <= r->apply.index;
}

static uint64_t log_now_ms(void *ctx)
{
    return replica_now(ctx);
}

static uint64_t log_now_us(void *ctx)
{
    const struct replica *r = ctx;
    return node_io_now_us(&r->io);
}

static uint64_t log_clock_ms(void *ctx)
{
    const struct replica *r = ctx;
    return r->io.clock_ms(r->io.ctx);
}

/* ---- entries that raftlog_open reads ---- */

/* Drop the loaded entries from index on. */
static void unload(struct loaded_entries *l, uint64_t index)
{
    while (l->n > 0 && l->first + l->n > index) {
        l->n--;
        block_unref(l->entries[l->n].batch);
    }
}

/* Drop those before index. */
static void unload_before(struct loaded_entries *l, uint64_t index)
{
    size_t n = 0;
    while (n < l->n && l->first + n < index) {
        block_unref(l->entries[n++].batch);
    }
    if (n == 0) {
        return;
    }
    l->first += n;
    l->n -= n;
    memmove(l->entries, l->entries + n, l->n * sizeof *l->entries);
}

/* raftlog_io.recovered. buf.len is the size of every payload; only those of
 * configurations are kept. */
static int load_entry(void *ctx, uint64_t index,
                      const struct raftlog_entry *entry)
{
    struct replica *r = ctx;
    struct loaded_entries *l = &r->loaded;
    struct raft_entry *e;
    unload(l, index);
    if (l->n > 0 && index > l->first + l->n) {
        unload(l, l->first); /* the log was reset */
    }
    /* A log that is kept for days can hold more entries below the snapshot than
     * one array should; libraft needs none of them. */
    if (index + r->options.loaded_entries_max <= r->start.index) {
        return 0;
    }
    if (l->n == l->capacity) {
        size_t capacity = l->capacity == 0 ? 64 : 2 * l->capacity;
        e = raft_realloc(l->entries, capacity * sizeof *e);
        if (e == NULL) {
            return ERR_NOMEM;
        }
        l->entries = e;
        l->capacity = capacity;
    }
    l->first = l->n == 0 ? index : l->first;
    e = &l->entries[l->n];
    memset(e, 0, sizeof *e);
    e->term = entry->term;
    e->type = (enum raft_entry_type)entry->kind;
    e->buf.len = entry->size;
    if (entry->kind == RAFT_CHANGE) {
        e->batch = e->buf.base = block_new(entry->size);
        if (e->batch == NULL) {
            return ERR_NOMEM;
        }
        memcpy(e->batch, entry->data, entry->size);
    }
    l->n++;
    return 0;
}

/* ---- snapshots and log ---- */

/* Closes conf. */
static bool votes_alone(const struct replica *r,
                        struct raft_configuration *conf)
{
    unsigned n_voters = 0;
    bool self = false;

    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].role == RAFT_VOTER) {
            n_voters++;
            self = self || conf->servers[i].id == r->options.id;
        }
    }
    raft_configuration_close(conf);
    return n_voters == 1 && self;
}

/* Whether this node is the only voter of the last loaded configuration. START
 * reports one that is malformed. */
static bool is_only_voter(const struct replica *r)
{
    const struct configuration *latest =
        configuration_latest(&r->configurations);
    struct raft_configuration conf;

    return latest->block != NULL &&
           wire_configuration_decode(latest->block, latest->size, &conf) == 0 &&
           votes_alone(r, &conf);
}

/* The only voter leads from RAFT_START on, so it needs its store by then. The
 * log is not read yet; replica_start notices if the copy was out of date. */
static bool defers_load(const struct replica *r)
{
    struct raft_configuration conf;
    uint64_t index;

    return r->options.defers_load &&
           last_members_load(r->data_dir, &index, &conf) == 0 &&
           !votes_alone(r, &conf);
}

static bool is_deferred(const struct replica *r)
{
    return r->start.stage == REPLICA_STARTING;
}

static int open_log(struct replica *r, struct raftlog_report *report,
                    struct err_info *info)
{
    struct recover_cover cover = {r->start.index, is_only_voter(r)};
    struct raftlog_options o = {.cover = &cover, .awaits_limit = true};
    struct raftlog_io io = {
        r,          log_work,     driver_log_progress, log_fatal,   log_now_ms,
        log_now_us, log_clock_ms, load_entry,          log_has_copy};
    memcpy(o.cluster_id, r->options.cluster_id, sizeof o.cluster_id);
    o.node_id = r->options.id;
    o.segment_bytes = r->options.segment_bytes;
    o.segment_bytes_min = REPLICA_SEGMENT_BYTES_MIN;
    o.cache_bytes = r->options.cache_bytes;
    o.sync = r->options.sync;
    /* Which nodes vote must be durable (README.md, voting rule 5). */
    o.sync_kinds = UINT64_C(1) << RAFT_CHANGE;
    /* Without it, votes and acknowledged entries are missing too. */
    o.must_exist = r->options.must_exist || r->start.index > 0;
    return raftlog_open(r->data_dir, &o, &io, &r->log, report, info);
}

/* Write entry 1 of an initial member: the first configuration, in term 1, with
 * the servers in order of their numbers, so that it is identical on all of
 * them. */
static int bootstrap(struct replica *r, const struct replica_options *o,
                     struct err_info *info)
{
    struct raft_configuration conf;
    struct raft_buffer buf = {NULL, 0};
    struct raftlog_entry entry = {0};
    uint64_t previous = 0;
    int rv = 0;

    raft_configuration_init(&conf);
    for (unsigned i = 0; i < o->n_initial; i++) {
        const struct cluster_member *next = NULL;
        for (unsigned j = 0; j < o->n_initial; j++) {
            const struct cluster_member *s = &o->initial[j];
            if (member_number(s->id) > previous &&
                (next == NULL ||
                 member_number(s->id) < member_number(next->id))) {
                next = s;
            }
        }
        if (next == NULL ||
            raft_configuration_add(&conf, next->id, next->address,
                                   RAFT_VOTER) != 0) {
            raft_configuration_close(&conf);
            return err_set(info, ERR_INVALID,
                           "two initial members have the same id or address");
        }
        previous = member_number(next->id);
    }
    rv = raft_configuration_encode(&conf, &buf);
    raft_configuration_close(&conf);
    if (rv != 0) {
        return err_set(info, ERR_NOMEM, "no memory for a configuration");
    }
    entry.term = 1;
    entry.kind = RAFT_CHANGE;
    entry.data = buf.base;
    entry.size = (uint32_t)buf.len;
    entry.block = buf.base;
    rv = raftlog_set_hard_state(r->log, 1, 0);
    if (rv == 0) {
        rv = raftlog_append(r->log, 1, &entry, 1);
    }
    block_unref(buf.base);
    if (rv != 0) {
        return err_set(info, rv, "cannot write the first configuration: %s",
                       err_text(rv));
    }
    raftlog_close(r->log); /* makes it durable */
    r->log = NULL;
    return 0;
}

static int load_snapshot(struct replica *r, bool defers, struct err_info *info)
{
    struct snapshots_node node = install_node(r);
    struct snapshot_meta meta;
    struct store *store = NULL;
    size_t size = strlen(r->data_dir) + sizeof "/snapshots";
    char *dir = malloc(size);
    int rv;
    if (dir == NULL) {
        return err_set(info, ERR_NOMEM, "no memory for a path");
    }
    snprintf(dir, size, "%s/snapshots", r->data_dir);
    rv = snapshots_open(dir, r->options.cluster_id, &r->options.snapshots,
                        &r->io, &node, &r->snapshots, defers ? NULL : &store,
                        &meta, info);
    free(dir);
    if (rv != 0) {
        return rv;
    }
    if (defers && meta.to == 0 && store_new(&store) != 0) {
        return err_set(info, ERR_NOMEM, "no memory for a store");
    }
    r->start =
        (struct start){meta.to, meta.to_term,
                       store != NULL ? REPLICA_STARTED : REPLICA_STARTING};
    if (store != NULL) {
        apply_snapshot_loaded(r, store, &meta);
    }
    return meta.to > 0 ? apply_snapshot_adopted(r, &meta) : 0;
}

/* Begin the log again after the snapshot. Entries of a later term than the
 * snapshot's may be committed: the snapshot can be from before a rebuild. */
static int reset_log(struct replica *r, struct raftlog_report *report)
{
    int rv = 0;

    if (raftlog_term(r->log, raftlog_last_index(r->log)) > r->start.term) {
        report->data_loss = true;
        report->data_loss_term = report->current_term;
        rv = raftlog_set_data_loss(r->log, report->current_term);
    }
    return rv == 0 ? raftlog_reset(r->log, r->start.index, r->start.term) : rv;
}

/* Make log and snapshot agree. Errors: ERR_CORRUPT entries between them are
 * missing. */
static int reconcile(struct replica *r, struct raftlog_report *report,
                     struct err_info *info)
{
    uint64_t first = raftlog_first_index(r->log);
    uint64_t last = raftlog_last_index(r->log);
    if (report->current_term < r->start.term) {
        /* The snapshot became durable before the term of its leader, in which
         * nothing was sent. libraft accepts no term below that of its log. */
        int rv = raftlog_set_hard_state(r->log, r->start.term, 0);
        if (rv != 0) {
            return err_set(info, rv, "cannot write term %llu",
                           (unsigned long long)r->start.term);
        }
        report->current_term = r->start.term;
        report->voted_for = 0;
    }
    if (r->start.index == 0) {
        if (first > 1) {
            return err_set(info, ERR_CORRUPT,
                           "%s: the log starts at index %llu, but there is no "
                           "snapshot of the entries before",
                           r->data_dir, (unsigned long long)first);
        }
        return 0;
    }
    if (last < r->start.index ||
        (first <= r->start.index + 1 &&
         raftlog_term(r->log, r->start.index) != r->start.term)) {
        if (is_deferred(r)) {
            return ERR_AGAIN;
        }
        node_io_event(&r->io, EVENT_INFO, "log_reset snapshot=%llu last=%llu",
                      (unsigned long long)r->start.index,
                      (unsigned long long)last);
        return reset_log(r, report);
    }
    if (first > r->start.index + 1) {
        return err_set(
            info, ERR_CORRUPT,
            "%s: the snapshot ends at index %llu, but the log starts "
            "at %llu: entries between them are missing",
            r->data_dir, (unsigned long long)r->start.index,
            (unsigned long long)first);
    }
    return 0;
}

static int load_log(struct replica *r, const struct replica_options *o,
                    struct raftlog_report *report, struct err_info *info)
{
    int rv = open_log(r, report, info);
    if (rv == 0 && report->last_index == 0 && report->current_term <= 1 &&
        !report->discarded && r->start.index == 0 && o->n_initial > 0 &&
        !o->must_exist) {
        rv = bootstrap(r, o, info);
        if (rv == 0) {
            rv = open_log(r, report, info);
        }
    }
    if (rv != 0) {
        return rv;
    }
    node_io_event(
        &r->io, EVENT_INFO,
        "log_opened first=%llu last=%llu term=%llu vote=%llu snapshot=%llu "
        "torn_bytes=%llu clean=%d",
        (unsigned long long)report->first_index,
        (unsigned long long)report->last_index,
        (unsigned long long)report->current_term,
        member_number(report->voted_for), (unsigned long long)r->start.index,
        (unsigned long long)report->torn_bytes, (int)report->clean);
    return reconcile(r, report, info);
}

static int load_all(struct replica *r, const struct replica_options *o,
                    struct raftlog_report *report, struct err_info *info)
{
    int rv = load_snapshot(r, defers_load(r), info);
    if (rv == ERR_CORRUPT) {
        /* If valid files do not give the recorded state, this fails again: the
         * cause can be a version that computes it otherwise, on all nodes. */
        rv = repair_snapshots(r, o, info);
        rv = rv == 0 ? load_snapshot(r, false, info) : rv;
    }
    if (rv != 0) {
        return rv;
    }
    rv = load_log(r, o, report, info);
    if (is_deferred(r) &&
        (rv == ERR_CORRUPT || (rv == 0 && report->discarded))) {
        return ERR_AGAIN;
    }
    if (rv == ERR_CORRUPT) {
        raftlog_close(r->log);
        r->log = NULL;
        rv = repair_log(r, o, info);
        unload(&r->loaded, 0);
        rv = rv == 0 ? load_log(r, o, report, info) : rv;
    }
    return rv == 0 && report->data_loss ? repair_save_unnamed(r, info) : rv;
}

int replica_load(struct replica *r, const struct replica_options *o,
                 struct raftlog_report *report, struct err_info *info)
{
    int rv = repair_requested(r, info);
    rv = rv == 0 ? load_all(r, o, report, info) : rv;
    if (rv == ERR_CORRUPT) {
        err_add(info, see_damaged);
    } else if (rv == ERR_CLUSTER) {
        err_add(info, "; if an archive was unpacked over other files, unpack "
                      "it into an empty directory");
    }
    return rv;
}

int replica_load_new_log(struct replica *r, const struct replica_options *o,
                         struct raftlog_report *report, struct err_info *info)
{
    int rv;
    raftlog_close(r->log);
    r->log = NULL;
    snapshots_set_cluster(r->snapshots, o->cluster_id);
    rv = raftlog_erase(r->data_dir, info);
    return rv == 0 ? load_log(r, o, report, info) : rv;
}

/* ---- the deferred load ---- */

/* A replica that has failed reports nothing, so its peers are lost before. */
static void give_up(struct replica *r)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        if (r->peers[i].connected) {
            r->events.peer(r->events.ctx, r->peers[i].id, false);
        }
    }
    r->start.stage = REPLICA_MUST_REOPEN;
    r->failed = true;
}

/* snapshots_loaded_cb. No entry is applied to the state of a later release. */
static void loaded(void *ctx, struct store *store,
                   const struct snapshot_meta *meta)
{
    struct replica *r = ctx;

    if (store != NULL && level_get(store) > LEVEL_MAX) {
        store_free(store);
        store = NULL;
    }
    if (store == NULL) {
        give_up(r);
        return;
    }
    r->start.stage = REPLICA_STARTED;
    if (!r->voting.suspended) {
        repair_done(r);
    }
    apply_snapshot_loaded(r, store, meta);
    r->events.snapshot_installed(r->events.ctx, meta->to, meta->to_term);
    diagnosis_report_now(r); /* before a client can ask to make it leader */
    apply_committed(r);
    driver_report_change(r);
}

/* Errors: ERR_AGAIN, ERR_NOMEM. */
static int begin_load(struct replica *r, struct err_info *info)
{
    if (is_only_voter(r)) {
        return ERR_AGAIN;
    }
    return snapshots_load(r->snapshots, loaded) == 0
               ? 0
               : err_set(info, ERR_NOMEM, "no memory to load the snapshots");
}

enum replica_start_stage replica_start_stage(const struct replica *r)
{
    return r->start.stage;
}

/* ---- RAFT_START ---- */

/* Check the loaded configurations and make the entries what libraft expects.
 * uncovered_bytes: of entries that no snapshot covers. */
static int take_entries(struct replica *r, struct loaded_entries *l,
                        uint64_t *uncovered_bytes)
{
    for (size_t i = 0; i < l->n; i++) {
        struct raft_entry *e = &l->entries[i];
        uint64_t index = l->first + i;
        int rv;
        if (index > r->start.index) {
            *uncovered_bytes += e->buf.len;
        }
        if (e->type != RAFT_CHANGE) {
            e->buf.len = 0; /* libraft needs the payload of configurations */
            continue;
        }
        if (wire_configuration_check(e->buf.base, e->buf.len) != 0) {
            return ERR_CORRUPT;
        }
        if (index > r->configurations.applied.index) {
            rv = configuration_logged(&r->configurations, index, e->buf.base,
                                      (uint32_t)e->buf.len);
            if (rv != 0) {
                return rv;
            }
        }
    }
    return 0;
}

/* B5: libraft lets the only voter elect itself without raising its term. If it
 * lost entries that a learner has, it would write others under the same index
 * and term. The log makes the new term durable before later entries. */
static int raise_term_of_single_voter(struct replica *r,
                                      struct raftlog_report *report)
{
    if (report->current_term == 0) {
        return 0;
    }
    report->current_term++;
    report->voted_for = r->options.id;
    return raftlog_set_hard_state(r->log, report->current_term,
                                  report->voted_for);
}

/* libraft lets the only voter of its configuration lead at once. A suspended
 * node must not, so it is no member during this step. */
static int step_start(struct replica *r, struct raft_event *event)
{
    int rv;
    libraft_set_id(&r->raft, r->voting.suspended ? UINT64_MAX : r->options.id);
    rv = driver_step(r, event);
    libraft_set_id(&r->raft, r->options.id);
    return rv;
}

void replica_unload(struct replica *r)
{
    unload(&r->loaded, 0);
    raft_free(r->loaded.entries);
    memset(&r->loaded, 0, sizeof r->loaded);
}

int replica_start(struct replica *r, struct raftlog_report *report,
                  struct err_info *info)
{
    struct loaded_entries *l = &r->loaded;
    uint64_t last = raftlog_last_index(r->log);
    uint64_t uncovered_bytes = 0;
    struct raft_snapshot_metadata metadata;
    struct raft_event event;
    int rv;

    memset(&event, 0, sizeof event);
    unload(l, last + 1); /* the log may have been reset */
    unload_before(l, raftlog_first_index(r->log));
    l->first = l->n == 0 ? last + 1 : l->first;
    rv = take_entries(r, l, &uncovered_bytes);
    if (rv != 0) {
        (void)err_set(info, rv, "%s: cannot load the log's configurations: %s",
                      r->data_dir, err_text(rv));
    }
    rv = rv == 0 && is_deferred(r) ? begin_load(r, info) : rv;
    if (rv == 0 && r->start.index > 0) {
        metadata.index = r->start.index;
        metadata.term = r->start.term;
        metadata.configuration_index = r->configurations.applied.index;
        rv = wire_configuration_decode(r->configurations.applied.block,
                                       r->configurations.applied.size,
                                       &metadata.configuration);
        if (rv != 0) {
            rv = err_set(info, ERR_CORRUPT,
                         "the configuration of the snapshot is malformed");
        } else {
            event.start.metadata = &metadata;
        }
    }
    if (rv == 0) {
        /* A discarded log may have held the changes that added others. */
        bool only_voter =
            is_only_voter(r) && !(report->data_loss && report->discarded);
        rv = voting_open(r, report, only_voter);
        rv = rv == 0 && only_voter ? raise_term_of_single_voter(r, report) : rv;
        rv = rv == 0 ? 0 : err_set(info, rv, "cannot write the next term");
    }
    if (rv == 0 && r->failed) {
        /* Already reported. libraft would not get, and so not free, the event.
         */
        rv = err_set(info, ERR_IO, "the log failed while it was opened");
    }
    if (rv == 0) {
        snapshots_start(r->snapshots, r->log, uncovered_bytes);
        if (r->start.index == 0 && last > 0) {
            /* START takes entry 1 as committed. */
            configuration_start(&r->configurations, 1);
        }
        event.type = RAFT_START;
        event.start.term = report->current_term;
        event.start.voted_for = report->voted_for;
        event.start.start_index = l->first;
        event.start.entries = l->entries;
        event.start.n_entries = (unsigned)l->n;
        if (step_start(r, &event) != 0) {
            memset(l, 0, sizeof *l); /* libraft has freed them */
            return err_set(info, ERR_INVALID,
                           "libraft refused the loaded state");
        }
    }
    replica_unload(r);
    if (rv != 0 && event.start.metadata != NULL) {
        raft_configuration_close(&metadata.configuration);
    }
    return rv;
}
