/* Installs a chain that fetch.c has verified and Raft has accepted.
 *
 * 1. A pool thread makes it the chain on disk. From then on the node votes and
 *    appends entries again, but applies none.
 * 2. A pool thread applies the deltas after the applied index to the store of
 *    the node. If that is older than the base, it is freed first: the data are
 *    never in memory twice. So it is if the deltas make it much larger, because
 *    their new keys may come before the deletions of the old ones.
 *
 * A chain that skips committed entries (replay.c) is to Raft like a snapshot
 * that this node has taken. The log stays, and entries are applied until
 * step 2. That step is omitted if the node has applied all of them by then.
 *
 * A start has only step 2, for the chain that it finds (snapshots_load).
 *
 * Failure cases:
 *   no space to adopt      retried if Raft has dropped its log
 *   another error          fatal: the node restarts from its disk
 *   crash after adopting   node/replica/load.c resets the log if necessary
 *   the node stops         loading is canceled */
#include "node/snapshots/private.h"

#include <stdlib.h>
#include <string.h>

enum { RETRY_MS = 1000 };

struct installer {
    struct snapshots *owner; /* NULL: closed, the job's done frees */
    bool working;            /* a pool thread has the fields from dir on */
    uint64_t retry_ms;
    uint64_t fetched_bytes;
    bool skips;
    bool is_base_checked;       /* else the store may be the only valid copy */
    snapshots_loaded_cb loaded; /* of a start; else NULL */
    struct restore_limits limits;
    char *dir;
    struct snapshot_manifest previous, chain;
    struct snapshot_meta meta;
    struct store *store;
    unsigned n_applied; /* files whose changes the store had */
    int status;
    struct err_info info;
};

static void installer_free(struct installer *t)
{
    snapshot_manifest_clear(&t->previous);
    snapshot_manifest_clear(&t->chain);
    if (t->store != NULL) {
        store_free(t->store);
    }
    free(t->dir);
    free(t);
}

/* ---- pool thread ---- */

static void adopt_work(void *arg)
{
    struct installer *t = arg;
    t->status = restore_meta(t->dir, &t->chain, &t->meta, &t->info);
    if (t->status == 0) {
        t->status =
            snapshot_chain_adopt(t->dir, &t->previous, &t->chain, &t->info);
    }
}

static int load_files(struct installer *t)
{
    return restore_files(t->dir, &t->chain, t->n_applied, t->chain.n_files,
                         t->store, &t->limits, &t->info);
}

static void load_work(void *arg)
{
    struct installer *t = arg;
    t->limits.memory_max =
        t->n_applied > 0 && t->is_base_checked
            ? store_memory(t->store) + restore_growth_max(t->store)
            : UINT64_MAX;
    if (t->n_applied > 0 && load_files(t) == 0) {
        return;
    }
    t->n_applied = 0;
    store_free(t->store);
    t->store = NULL;
    t->status = store_new(&t->store) == 0
                    ? load_files(t)
                    : err_set(&t->info, ERR_NOMEM, "no memory for a store");
}

static void load_own_work(void *arg)
{
    struct installer *t = arg;
    t->status = restore_meta(t->dir, &t->chain, &t->meta, &t->info);
    if (t->status == 0) {
        load_work(t);
    }
}

/* ---- loop ---- */

static void fail(struct snapshots *s, int code, const char *cause)
{
    struct err_info info;
    err_set(&info, code, "cannot install a snapshot: %s; start the node again",
            cause);
    installer_close(s);
    s->node.fatal(s->node.ctx, &info);
}

static void load_done(void *arg)
{
    struct installer *t = arg;
    struct snapshots *s = t->owner;
    t->working = false;
    if (s == NULL) {
        installer_free(t);
    } else if (t->loaded != NULL) {
        s->installer = NULL;
        t->loaded(s->node.ctx, t->status == 0 ? t->store : NULL, &t->meta);
        t->store = t->status == 0 ? NULL : t->store;
        installer_free(t);
    } else if (t->status != 0) {
        fail(s, t->status, t->info.message);
    } else {
        node_io_event(&s->io, EVENT_INFO,
                      "snapshot_loaded files=%u skipped=%u fetched_bytes=%llu",
                      t->chain.n_files - t->n_applied, t->n_applied,
                      (unsigned long long)t->fetched_bytes);
        s->installer = NULL;
        s->node.installed(s->node.ctx, t->store, &t->meta);
        t->store = NULL;
        installer_free(t);
    }
}

/* The chain is on disk. */
static void load_start(struct snapshots *s, struct installer *t)
{
    uint64_t applied = snapshots_view(s).applied_index;
    bool needs_loading = applied < t->meta.to;
    struct snapshot_manifest chain = {.n_files = 0};
    struct raftlog_stats log;
    int rv = snapshot_manifest_copy(&chain, &t->chain);

    if (rv == 0) {
        merger_abort(s); /* its files are gone */
        raftlog_get_stats(s->log, &log);
        snapshots_set_chain(s, &chain, t->meta.clock_ms, log.plain_bytes);
        /* The damaged file may be a part of the new chain. */
        s->heal.is_suspect |= s->damaged;
        s->damaged = false;
        compaction_reset(&s->compaction);
    }
    if (rv == 0 && needs_loading) {
        rv = s->node.adopted(s->node.ctx, &t->meta, &t->store);
        replay_reset(&s->replay, t->meta.to);
    }
    if (rv != 0) {
        fail(s, rv, err_text(rv));
        return;
    }
    if (t->skips) {
        s->node.taken(s->node.ctx, &t->meta, retention_plan(s, t->meta.to));
    }
    if (!needs_loading) {
        /* The next delta also repeats changes from before this chain's end. */
        installer_close(s);
        return;
    }
    while (t->chain.files[t->n_applied].to <= applied) {
        t->n_applied++;
    }
    node_io_event(&s->io, EVENT_INFO, "snapshot_load_started index=%llu",
                  (unsigned long long)t->meta.to);
    t->working = true;
    s->io.work(s->io.ctx, load_work, load_done, t);
}

static void adopt_done(void *arg)
{
    struct installer *t = arg;
    struct snapshots *s = t->owner;
    t->working = false;
    if (s == NULL) {
        installer_free(t);
    } else if (t->status == ERR_NOSPACE) {
        /* Nothing was replaced: the tick retries until there is space. */
        node_io_event(&s->io, EVENT_WARN,
                      "snapshot_install_delayed error=\"%s\"", t->info.message);
        t->retry_ms = snapshots_now_ms(s) + RETRY_MS;
        if (t->skips) {
            installer_close(s); /* it would prevent this node's snapshots */
        }
    } else if (t->status != 0) {
        fail(s, t->status, t->info.message);
    } else {
        load_start(s, t);
    }
}

void installer_tick(struct snapshots *s)
{
    struct installer *t = s->installer;
    if (t != NULL && !t->working && snapshots_now_ms(s) >= t->retry_ms) {
        t->working = true;
        s->io.work(s->io.ctx, adopt_work, adopt_done, t);
    }
}

/* Set s->installer. Errors: ERR_NOMEM. */
static int installer_open(struct snapshots *s,
                          const struct snapshot_manifest *chain)
{
    struct installer *t = calloc(1, sizeof *t);
    s->installer = t;
    if (t == NULL || (t->dir = strdup(s->dir)) == NULL ||
        snapshot_manifest_copy(&t->previous, &s->chain) != 0 ||
        snapshot_manifest_copy(&t->chain, chain) != 0) {
        installer_close(s);
        return ERR_NOMEM;
    }
    t->owner = s;
    return 0;
}

void installer_start(struct snapshots *s, const struct snapshot_manifest *chain,
                     uint64_t fetched_bytes, bool skips, bool is_base_checked)
{
    if (installer_open(s, chain) != 0) {
        fail(s, ERR_NOMEM, err_text(ERR_NOMEM));
        return;
    }
    s->installer->fetched_bytes = fetched_bytes;
    s->installer->skips = skips;
    s->installer->is_base_checked = is_base_checked;
    installer_tick(s);
}

int snapshots_load(struct snapshots *s, snapshots_loaded_cb loaded)
{
    int rv = installer_open(s, &s->chain);
    if (rv == 0) {
        s->installer->loaded = loaded;
        s->installer->working = true;
        s->io.work(s->io.ctx, load_own_work, load_done, s->installer);
    }
    return rv;
}

uint64_t installer_fetched_bytes(const struct snapshots *s)
{
    return s->installer != NULL ? s->installer->fetched_bytes : 0;
}

void installer_close(struct snapshots *s)
{
    struct installer *t = s->installer;
    if (t == NULL) {
        return;
    }
    s->installer = NULL;
    t->owner = NULL;
    __atomic_store_n(&t->limits.is_canceled, true, __ATOMIC_RELAXED);
    if (!t->working) {
        installer_free(t);
    }
}
