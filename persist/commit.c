/* Appends entries and makes them durable, with the log's group commit and sync
 * policy.
 *
 * Under WAL_SYNC_ALWAYS an append waits until its entry is durable; entries of
 * other threads that arrive during a write share the next one. Under the other
 * policies it returns at once, and the log syncs after a batch or an interval
 * (raftlog/sync.c).
 *
 * Groups: a thread whose append returns often appends again at once. If the
 * next write started without it, the threads would take turns in two halves. So
 * appends wait outside the log for those threads, at most as long as a write
 * takes. After a wait in vain, some writes start without a group.
 *
 * Writes complete asynchronously. One thread at a time polls for completion: a
 * thread that waits for its entry, else the service thread (service.c). An
 * append that waits alone executes its write itself, which saves two wake-ups.
 *
 * Back-pressure: an append waits while WAL_PENDING_BYTES_MAX are not written,
 * or until a segment file has been prepared.
 *
 * Full disk: an append is accepted only if existing files can hold the entry,
 * so an accepted entry becomes durable on a full disk too. An entry that is too
 * large for a segment first waits for a file of its own. */
#include "persist/compact.h"

#include <inttypes.h>
#include <string.h>

#include "util/block.h"

enum {
    CHUNK_BYTES = 64 * 1024,
    FILE_TRIES = 3, /* the creation of a file can be canceled */
    WAIT_MS = 100,
    STUCK_MS = 5000,
    GROUP_WAIT_US_MAX = 1000,
    GROUP_PAUSE_MAX = 64,
    /* Under WAL_SYNC_ALWAYS all appends are measured, else one in SAMPLE. */
    SAMPLE = 16
};

/* Why the log gets no further segment; 0: it does. */
static int space_error(const struct wal_private *w)
{
    struct raftlog_stats stats = wal_log_stats(w);

    return stats.no_files ? ERR_FILES : stats.no_space ? ERR_NOSPACE : 0;
}

void commit_init(struct commit *c)
{
    wal_cond_init(&c->progress);
}

void commit_close(struct commit *c)
{
    block_unref(c->chunk);
    pthread_cond_destroy(&c->progress);
}

/* ---- failure --------------------------------------------------------------*/

int commit_failure(const struct wal_private *w, struct err_info *info)
{
    int code = __atomic_load_n(&w->commit.failed, __ATOMIC_ACQUIRE);

    if (code != 0 && info != NULL) {
        *info = w->commit.failure; /* written once, before `failed` */
    }
    return code;
}

void commit_fail(struct wal_private *w, const struct err_info *info)
{
    if (w->commit.failed == 0) {
        w->commit.failure = *info;
        w->commit.failure.code =
            info->code == ERR_CORRUPT ? ERR_CORRUPT : ERR_IO;
        __atomic_store_n(&w->commit.failed, w->commit.failure.code,
                         __ATOMIC_RELEASE);
    }
}

/* Fail the handle if the log cannot write accepted entries for STUCK_MS. They
 * cannot be revoked, and the log already retries after a lack of memory or
 * files. */
static void check_stuck(struct wal_private *w)
{
    struct commit *c = &w->commit;
    uint64_t now = wal_now_ns(w);
    uint64_t written = raftlog_persisted_index(w->log);
    bool is_idle = !raftlog_is_writing(w->log) && w->service.n_open == 0;
    struct err_info info;
    int code;

    if (written != c->written_seq || written == raftlog_last_index(w->log)) {
        c->stuck_ns = 0;
        is_idle = false;
    }
    c->stuck_ns += is_idle && c->was_idle ? now - c->checked_ns : 0;
    c->was_idle = is_idle;
    c->written_seq = written;
    c->checked_ns = now;
    if (c->stuck_ns <= (uint64_t)STUCK_MS * NS_PER_MS) {
        return;
    }
    code = space_error(w) != 0 ? space_error(w) : ERR_NOMEM;
    (void)err_set(&info, code,
                  "cannot write to the log in %s for %d s: %s; free some, then "
                  "open the directory again",
                  w->dir, STUCK_MS / 1000, err_text(code));
    commit_fail(w, &info);
}

/* ---- waiting --------------------------------------------------------------*/

/* A write has completed: decide for how many appends the next one waits. */
static void expect_group(struct wal_private *w)
{
    struct commit *c = &w->commit;
    struct group *g = &c->group;
    size_t n = c->n_appending;
    uint64_t us = (uint64_t)histogram_mean(&raftlog_latency(w->log)->write_us);

    if (g->pause_left > 0) {
        g->pause_left--;
        n = 0;
    }
    g->n_expected = n < WAL_GROUP_MAX ? n : WAL_GROUP_MAX;
    g->until_ns = wal_environment_default.now_ns() +
                  1000 * (us < GROUP_WAIT_US_MAX ? us : GROUP_WAIT_US_MAX);
}

static void poll_log(struct wal_private *w, int timeout_ms)
{
    uint64_t durable = raftlog_durable_index(w->log);

    w->commit.polling = true;
    pthread_mutex_unlock(&w->lock);
    (void)raftlog_wait(w->log, timeout_ms);
    pthread_mutex_lock(&w->lock);
    w->commit.polling = false;
    raftlog_poll(w->log);
    if (raftlog_durable_index(w->log) > durable) {
        expect_group(w);
    }
    pthread_cond_broadcast(&w->commit.progress);
}

void commit_wait(struct wal_private *w, int timeout_ms)
{
    struct commit *c = &w->commit;

    if (!w->environment.threads) {
        if (!service_run_job(w)) {
            poll_log(w, raftlog_is_writing(w->log) ? timeout_ms : 0);
        }
        raftlog_tick(w->log);
    } else if (!c->polling && raftlog_is_writing(w->log)) {
        poll_log(w, timeout_ms);
    } else {
        c->n_waiting++;
        service_wait_until(&c->progress, &w->lock,
                           wal_environment_default.now_ns() +
                               (uint64_t)timeout_ms * NS_PER_MS);
        c->n_waiting--;
    }
    check_stuck(w);
}

/* The caller holds `lock`. */
static int make_durable(struct wal_private *w, uint64_t seq)
{
    while (commit_failure(w, NULL) == 0 &&
           raftlog_durable_index(w->log) < seq) {
        raftlog_force_sync(w->log);
        commit_wait(w, WAIT_MS);
    }
    service_wake(w);
    return commit_failure(w, NULL);
}

/* ---- append ---------------------------------------------------------------*/

static bool has_space(struct wal_private *w, size_t size)
{
    struct commit *c = &w->commit;
    uint64_t pending = raftlog_pending_bytes(w->log);

    if (pending == 0) {
        c->entry_bytes_max = 0;
    } else if (pending + size > WAL_PENDING_BYTES_MAX) {
        return false;
    }
    c->entry_bytes_max = size > c->entry_bytes_max ? size : c->entry_bytes_max;
    return raftlog_free_bytes(w->log, c->entry_bytes_max) >=
           (uint64_t)size + RAFTLOG_ENTRY_OVERHEAD;
}

/* No file holds the entry, and no job will provide one. Request a file, at once
 * even after a failure, because space may have been freed. Returns false if the
 * append must be refused. */
static bool request_file(struct wal_private *w, size_t size, unsigned n_before)
{
    uint64_t free_bytes = 0;

    compact_space_plan(w);
    if (raftlog_fits_segment(w->log, size)) {
        if (n_before == 0 && file_free_bytes(w->dir, &free_bytes) == 0 &&
            free_bytes >= raftlog_usage(w->log).segment_bytes) {
            raftlog_retry_file(w->log);
        }
        return w->service.n_open > 0 || space_error(w) == 0;
    }
    if (n_before >= FILE_TRIES) { /* the free space does not show the limit */
        w->commit.refused_bytes = size;
        return false;
    }
    if (!compact_space_admits_file(w, size)) {
        return false;
    }
    raftlog_request_file(w->log, size);
    return true;
}

void commit_use_spares(struct commit *c)
{
    for (unsigned i = 0; i < WAL_SPARES; i++) {
        file_close(c->spares[i]);
        c->spares[i] = NULL;
    }
}

/* Errors: ERR_FILES, ERR_NOMEM. */
static int keep_spares(struct wal_private *w)
{
    struct commit *c = &w->commit;
    char path[FILE_PATH_MAX];
    int rv = 0;

    if (c->spares[0] != NULL || w->dir_pin == NULL) {
        return 0;
    }
    if (raftlog_pending_bytes(w->log) > 0) {
        return ERR_FILES;
    }
    for (unsigned i = 0; i < WAL_SPARES && rv == 0; i++) {
        rv = file_pin_dir(w->dir, &c->spares[i], path);
    }
    if (rv != 0) {
        commit_use_spares(c);
    }
    return rv;
}

/* Wait until the log can accept an entry. A large entry requires that all
 * earlier ones are written, so no later append may overtake it. */
static int wait_for_space(struct wal_private *w, size_t size)
{
    struct commit *c = &w->commit;
    uint64_t started = wal_now_ns(w);
    bool fits = raftlog_fits_segment(w->log, size);
    bool is_large = !fits || size > WAL_PENDING_BYTES_MAX;
    unsigned turn = c->large_turn;
    unsigned n_requests = 0;
    uint64_t last = 0;
    int rv = 0;

    c->n_large += is_large;
    while (rv == 0) {
        if (is_large || c->n_large == 0 || turn != c->large_turn) {
            if (has_space(w, size) ||
                (!fits && raftlog_has_file(w->log, size))) {
                break;
            }
            raftlog_tick(w->log);
            /* Another thread may have taken the requested file. */
            n_requests = last == raftlog_last_index(w->log) ? n_requests : 0;
            last = raftlog_last_index(w->log);
            /* A write or a job may still release a file, or provide one. */
            if (raftlog_durable_index(w->log) == last &&
                !raftlog_is_writing(w->log) && w->service.n_open == 0 &&
                !request_file(w, size, n_requests++)) {
                rv = space_error(w) != 0 ? space_error(w) : ERR_NOSPACE;
                break;
            }
        }
        if (!raftlog_is_writing(w->log)) {
            raftlog_force_sync(w->log); /* write delayed entries now */
        }
        commit_wait(w, WAIT_MS);
        rv = commit_failure(w, NULL);
    }
    if (is_large) {
        raftlog_request_file(w->log, 0);
        c->n_large--;
        c->large_turn++;
        pthread_cond_broadcast(&c->progress);
    }
    histogram_record(&w->counters.stall_ns, wal_now_ns(w) - started);
    return rv;
}

/* Encode an entry into the shared block, or a large one into its own. */
static int encode(struct commit *c, const struct entry *e,
                  struct raftlog_entry *out)
{
    size_t size = entry_size(e);
    bool is_shared = size <= CHUNK_BYTES / 4;
    uint8_t *block = c->chunk;

    if (!is_shared || block == NULL || CHUNK_BYTES - c->chunk_used < size) {
        block = block_new(is_shared ? CHUNK_BYTES : size);
        if (block == NULL) {
            return ERR_NOMEM;
        }
        if (is_shared) {
            block_unref(c->chunk);
            c->chunk = block;
            c->chunk_used = 0;
        }
    }
    out->term = 1;
    out->kind = (uint8_t)e->kind;
    out->size = (uint32_t)size;
    out->block = is_shared ? block_ref(block) : block;
    out->data = is_shared ? block + c->chunk_used : block;
    entry_encode(e, is_shared ? block + c->chunk_used : block);
    c->chunk_used += is_shared ? size : 0;
    return 0;
}

/* Append an entry; *seq is its sequence. The caller holds `lock`. */
static int append(struct wal_private *w, const struct entry *e, bool waits,
                  uint64_t *seq)
{
    struct raftlog_entry entry;
    int rv = commit_failure(w, NULL);

    if (rv == 0 && (w->commit.n_large > 0 || !has_space(w, entry_size(e)))) {
        rv = wait_for_space(w, entry_size(e));
    }
    rv = rv == 0 ? keep_spares(w) : rv;
    rv = rv == 0 ? encode(&w->commit, e, &entry) : rv;
    if (rv != 0) {
        return rv;
    }
    *seq = raftlog_last_index(w->log) + 1;
    raftlog_set_awaited(w->log, waits && w->commit.n_appending == 1 &&
                                    !w->commit.polling);
    rv = raftlog_append(w->log, *seq, &entry, 1);
    raftlog_set_awaited(w->log, false);
    block_unref(entry.block);
    if (rv == 0) {
        estimate_append(&w->estimate, e);
    }
    return rv;
}

/* ---- groups: the caller holds `lock` --------------------------------------*/

/* On the stack of a thread that appends. */
struct group_member {
    const struct entry *entry;
    bool is_waiting;
    uint64_t seq; /* 0: not appended */
};

/* Append the entries of all members with one call, so that they share a write.
 * Returns false, with none appended, if that would have to wait or fails. */
static bool append_members(struct wal_private *w)
{
    struct group *g = &w->commit.group;
    struct raftlog_entry entries[WAL_GROUP_MAX];
    uint64_t first = raftlog_last_index(w->log) + 1;
    size_t size = 0;
    size_t n = 0;
    bool ok;

    for (size_t i = 0; i < g->n_members; i++) {
        size += entry_size(g->members[i]->entry) + RAFTLOG_ENTRY_OVERHEAD;
    }
    if (commit_failure(w, NULL) != 0 || w->commit.n_large > 0 ||
        !has_space(w, size) || keep_spares(w) != 0) {
        return false;
    }
    while (n < g->n_members &&
           encode(&w->commit, g->members[n]->entry, &entries[n]) == 0) {
        n++;
    }
    ok = n == g->n_members && raftlog_append(w->log, first, entries, n) == 0;
    for (size_t i = 0; i < n; i++) {
        block_unref(entries[i].block);
        if (ok) {
            estimate_append(&w->estimate, g->members[i]->entry);
            g->members[i]->seq = first + i;
        }
    }
    return ok;
}

/* Members that were appended sleep on until their write completes. The others
 * wake up and append alone. */
static void end_group(struct wal_private *w)
{
    struct group *g = &w->commit.group;

    if (!append_members(w)) {
        pthread_cond_broadcast(&w->commit.progress);
    }
    while (g->n_members > 0) {
        g->members[--g->n_members]->is_waiting = false;
    }
}

/* Returns the sequence of the entry, or 0 if the caller must append it. */
static uint64_t append_in_group(struct wal_private *w, const struct entry *e)
{
    struct commit *c = &w->commit;
    struct group *g = &c->group;
    struct group_member me = {e, true, 0};

    g->members[g->n_members++] = &me;
    while (me.is_waiting) {
        bool is_writing = raftlog_is_writing(w->log);

        if (g->n_members >= g->n_expected) {
            g->pause = g->n_expected > 0 ? 0 : g->pause;
            end_group(w);
        } else if (!is_writing &&
                   wal_environment_default.now_ns() >= g->until_ns) {
            g->pause = g->pause < GROUP_PAUSE_MAX ? 2 * g->pause + 1 : g->pause;
            g->pause_left = g->pause;
            end_group(w);
        } else if (!is_writing && g->members[0] == &me) {
            service_wait_until(&c->progress, &w->lock, g->until_ns);
        } else {
            commit_wait(w, WAIT_MS);
        }
    }
    return me.seq;
}

/* ---- calls ----------------------------------------------------------------*/

static int report(struct wal_private *w, int code, struct err_info *info)
{
    if (code == 0 || commit_failure(w, NULL) != 0) {
        return code == 0 ? 0 : commit_failure(w, info);
    }
    return code == ERR_NOSPACE
               ? err_set(info, code,
                         "cannot append to the log in %s: no space left on the "
                         "device; free some or compact, then append again",
                         w->dir)
               : err_set(info, code, "cannot append to the log in %s: %s",
                         w->dir, err_text(code));
}

int commit_append(struct wal_private *w, const struct entry *e,
                  struct err_info *info)
{
    struct commit *c = &w->commit;
    bool waits = wal_option_get(w, WAL_OPTION_SYNC_POLICY) == WAL_SYNC_ALWAYS;
    uint64_t started = 0;
    uint64_t seq = 0;
    bool is_sample;
    int rv;

    pthread_mutex_lock(&w->lock);
    c->n_appending++;
    pace_append(w, entry_size(e));
    is_sample = waits || w->counters.n_appends % SAMPLE == 0;
    started = is_sample ? wal_now_ns(w) : 0;
    if (waits && c->group.n_expected > 1 && entry_size(e) <= CHUNK_BYTES / 4) {
        seq = append_in_group(w, e);
    } else if (c->group.n_members > 0) {
        /* A series of such appends would starve the group. This thread may not
         * wait for the write, so a member must. */
        end_group(w);
        pthread_cond_broadcast(&c->progress);
    }
    rv = seq > 0 ? 0 : append(w, e, waits, &seq);
    if (rv == 0 && waits) {
        rv = make_durable(w, seq);
    } else {
        service_wake(w);
    }
    if (rv == 0) {
        w->counters.n_appends++;
        w->counters.write_bytes += entry_data_bytes(e);
        if (is_sample) {
            histogram_record(&w->counters.write_ns, wal_now_ns(w) - started);
        }
    }
    c->n_appending--;
    pthread_mutex_unlock(&w->lock);
    return report(w, rv, info);
}

int commit_force(struct wal_private *w, struct err_info *info)
{
    int rv;

    pthread_mutex_lock(&w->lock);
    rv = make_durable(w, raftlog_last_index(w->log));
    pthread_mutex_unlock(&w->lock);
    return report(w, rv, info);
}

uint64_t commit_durable_seq(struct wal_private *w)
{
    uint64_t seq;

    pthread_mutex_lock(&w->lock);
    seq = raftlog_durable_index(w->log);
    pthread_mutex_unlock(&w->lock);
    return seq;
}
