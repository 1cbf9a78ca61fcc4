/* Fetches a snapshot from another node and checks it.
 *
 * Happy path: the leader offers its manifest; the missing files are requested
 * in a window of chunks and written to incoming/; a pool thread verifies their
 * content ids, blocks and state hash. Deltas are checked against the store
 * (forecast.h); if that fails, and for a base, the whole chain is decoded.
 * Only then is the offer passed to Raft. If Raft accepts it, installer.c
 * continues. If the log here has the entries and they are committed, Raft is
 * not asked: the chain only saves applying them (replay.c).
 *
 * If the deltas of the leader reach back to the chain of this node, only these
 * are fetched, and they continue the chain that is here. In the same way they
 * can continue the chain of an earlier fetch that was interrupted. If that
 * gives another state than the leader's, everything is fetched.
 *
 * Any node may have the files: the one that offered them is asked first, then
 * the others in turn.
 *
 * Failure cases:
 *   a chunk does not arrive     requested again, from the next node
 *   no node has a file          the offer is fetched, or the next one. A silent
 *                               node is awaited only if it is the leader
 *   the leader is replaced      if no chunks arrive, the new leader's offer
 *                               replaces the fetch
 *   no space                    the fetch ends and its files are deleted; the
 *                               plan frees space for the next offer
 *   damaged                     the fetch ends, bad files are removed, and the
 *                               sender checks its own; the next offer retries
 */
#include "node/snapshots/private.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/snapshots/forecast.h"
#include "util/block.h"
#include "util/number.h"

enum { TIMEOUT_MS_MAX = 16 * SNAPSHOT_FETCH_TIMEOUT_MS };

struct chunk_in {
    struct chunk_in *next;
    struct snapshot_range range;
    void *block;
    const void *data;
};

struct fetch {
    struct snapshots *owner; /* NULL: closed, the job's done frees */
    uint64_t source;         /* node that is asked */
    struct snapshot_manifest offer;
    struct snapshot_manifest wanted; /* the next chain */
    bool extends; /* wanted has files of the present chain, not of the offer */
    struct snapshot_manifest present;
    /* The pool thread's while working. Not next to the loop's flags: a compiler
     * may read neighbors together. */
    struct snapshot_receiver *receiver;
    struct forecast forecast;
    bool is_forecasting; /* else the whole chain is checked */
    bool is_base_checked;
    bool verified;
    bool may_resume; /* an earlier fetch, if its files are still here */
    bool resumes;    /* wanted has files of that one, not of the offer */
    char *dir;
    unsigned n_requested; /* chunks on their way */
    uint64_t asked_bytes; /* done_bytes when they have arrived */
    bool flowing;         /* a chunk has arrived since the last timeout */
    uint64_t refused_by;  /* first node without the next file; 0: none */
    bool refused;         /* by the source: ask the next when all is written */
    bool leader_refused;  /* since the last chunk */
    uint64_t term;        /* of the offer */
    uint64_t started_ms;
    uint64_t arrived_ms;              /* last progress */
    uint64_t asked_ms;                /* last repetition for lack of it */
    uint64_t timeout_ms;              /* until the next one */
    uint64_t done_bytes, total_bytes; /* of the receiver, after its last job */
    struct chunk_in *chunks, **chunks_tail;
    struct chunk_in *writing; /* list in the pool thread */
    bool working;
    bool has_space; /* the plan has granted it for the open receiver */
    bool ended;     /* freed when the pool thread has finished */
    int status;
    struct err_info info;
};

static void chunks_free(struct chunk_in *chunk)
{
    while (chunk != NULL) {
        struct chunk_in *next = chunk->next;
        block_unref(chunk->block);
        free(chunk);
        chunk = next;
    }
}

static void fetch_free(struct fetch *f)
{
    chunks_free(f->chunks);
    chunks_free(f->writing);
    snapshot_receiver_close(f->receiver);
    forecast_close(&f->forecast);
    snapshot_manifest_clear(&f->offer);
    snapshot_manifest_clear(&f->wanted);
    snapshot_manifest_clear(&f->present);
    free(f->dir);
    free(f);
}

static const struct snapshot_file *last_wanted(const struct fetch *f)
{
    return &f->wanted.files[f->wanted.n_files - 1];
}

static void write_done(void *arg);

/* End without installing. What has arrived stays in incoming/ for the next
 * fetch, which starts only after the pool thread has finished. */
static void fetch_end(struct snapshots *s, const char *reason)
{
    struct fetch *f = s->fetch;
    if (!f->ended) {
        node_io_event(&s->io, EVENT_WARN, "snapshot_fetch_ended error=\"%s\"",
                      reason);
    }
    f->ended = true;
    if (!f->working) {
        s->fetch = NULL;
        fetch_free(f);
    }
}

/* ---- space ---- */

/* Claim the space for the missing bytes. False: f->info says why not. */
static bool claim_space(struct snapshots *s, struct fetch *f, uint64_t bytes)
{
    /* Fetched deltas free nothing, so they must leave the space of a base,
     * up to a third of the volume. */
    if (snapshot_manifest_find(&f->present, f->wanted.files[0].id) != NULL) {
        bytes += number_min(s->disk.data.likely_base_bytes,
                            s->disk.plan.base_bytes_max / 6 * 5);
    }
    if (!disk_claim_fetch(s, last_wanted(f)->to, bytes)) {
        err_set(&f->info, ERR_NOSPACE,
                "the snapshots need %llu bytes, but only %llu are "
                "free in %.300s; free some",
                (unsigned long long)bytes,
                (unsigned long long)s->disk.plan.free_bytes, s->dir);
        return false;
    }
    return true;
}

static uint64_t missing_bytes(const struct fetch *f)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < f->wanted.n_files; i++) {
        if (snapshot_manifest_find(&f->present, f->wanted.files[i].id) ==
            NULL) {
            bytes += f->wanted.files[i].size;
        }
    }
    return bytes;
}

static void discard_work(void *arg)
{
    snapshot_receiver_discard(((struct fetch *)arg)->dir);
}

/* Delete what earlier fetches have left. The job counts as a fetch that has
 * ended, so that no other one begins during it. */
static void discard_start(struct snapshots *s)
{
    struct fetch *f = calloc(1, sizeof *f);
    if (f == NULL || (f->dir = strdup(s->dir)) == NULL) {
        free(f);
        return;
    }
    f->owner = s;
    f->ended = f->working = true;
    s->fetch = f;
    s->is_incoming_empty = true;
    s->io.work(s->io.ctx, discard_work, write_done, f);
}

/* ---- chunks ---- */

/* Request the next ranges: one until the source answers, then up to the window.
 * That begins at what is written, because chunks after a lost one are useless.
 */
static void request_chunks(struct snapshots *s)
{
    struct fetch *f = s->fetch;
    struct wire_message m;
    struct wire_frame frame;
    if (f->working || f->receiver == NULL || f->verified) {
        return;
    }
    memset(&m, 0, sizeof m);
    m.type = WIRE_SNAPSHOT_FETCH;
    if (f->asked_bytes < f->done_bytes) {
        f->asked_bytes = f->done_bytes;
    }
    while (f->n_requested < (f->flowing ? SNAPSHOT_WINDOW : 1) &&
           f->asked_bytes - f->done_bytes <
               2 * SNAPSHOT_WINDOW * SNAPSHOT_CHUNK_BYTES &&
           snapshot_receiver_next(f->receiver, SNAPSHOT_CHUNK_BYTES,
                                  &m.as.snapshot.range)) {
        f->n_requested++;
        f->asked_bytes += m.as.snapshot.range.size;
        wire_encode(&m, &frame);
        s->node.send(s->node.ctx, f->source, &frame);
    }
}

/* Continue the chain of the last fetch if the offer does. The result ends like
 * the offer. */
static void resume_last(struct fetch *f)
{
    struct snapshot_manifest last, next;
    f->may_resume = false;
    if (f->extends || snapshot_receiver_last(f->dir, &last) != 0) {
        return;
    }
    if (memcmp(last.cluster_id, f->offer.cluster_id, sizeof last.cluster_id) ==
            0 &&
        snapshot_manifest_find(&f->offer, last.files[0].id) == NULL &&
        snapshot_manifest_extend(&last, &f->offer, &next) == 0) {
        f->resumes = snapshot_manifest_find(&next, last.files[0].id) != NULL;
        if (f->resumes) {
            snapshot_manifest_clear(&f->wanted);
            f->wanted = next;
        } else {
            snapshot_manifest_clear(&next);
        }
    }
    snapshot_manifest_clear(&last);
}

/* Pool thread: open the receiver, write what has arrived, verify it when it is
 * complete. */
static void write_work(void *arg)
{
    struct fetch *f = arg;
    struct chunk_in *chunk;
    if (f->may_resume) {
        resume_last(f);
    }
    if (f->receiver == NULL) {
        f->status = snapshot_receiver_open_unchecked(
            f->dir, &f->present, &f->wanted, &f->receiver, &f->info);
    }
    for (chunk = f->writing; chunk != NULL && f->status == 0;
         chunk = chunk->next) {
        f->status = snapshot_receiver_put(f->receiver, &chunk->range,
                                          chunk->data, &f->info);
    }
    chunks_free(f->writing);
    f->writing = NULL;
    if (f->status == 0 && !f->verified &&
        snapshot_receiver_complete(f->receiver)) {
        f->status = snapshot_receiver_verify_ids(f->receiver, &f->info);
        f->verified = f->status == 0;
    }
    if (f->verified && f->is_forecasting) {
        f->is_forecasting =
            forecast_read(&f->forecast, f->dir, &f->present, &f->wanted) == 0;
    }
    if (f->verified && !f->is_forecasting && f->status == 0) {
        forecast_close(&f->forecast);
        f->status = restore_check(f->dir, &f->wanted, &f->info);
        f->is_base_checked = true;
    }
}

static void write_start(struct snapshots *s)
{
    struct fetch *f = s->fetch;
    f->writing = f->chunks;
    f->chunks = NULL;
    f->chunks_tail = &f->chunks;
    f->working = true;
    s->io.work(s->io.ctx, write_work, write_done, f);
}

static void install_verified(struct snapshots *s);

/* The files that the offer continues are damaged, have another history or are
 * on no node: fetch all files of the offer. */
static void fetch_everything(struct snapshots *s)
{
    struct fetch *f = s->fetch;
    node_io_event(&s->io, EVENT_WARN, "snapshot_fetch_restarted error=\"%s\"",
                  f->info.message);
    snapshot_manifest_clear(&f->wanted);
    f->wanted = f->offer;
    memset(&f->offer, 0, sizeof f->offer);
    f->extends = false;
    f->has_space = false;
    f->resumes = false;
    f->refused_by = 0;
    f->leader_refused = false;
    f->n_requested = 0;
    f->asked_bytes = 0;
    f->present.n_files = 0;
    snapshot_receiver_close(f->receiver);
    f->receiver = NULL;
    f->verified = false;
    f->status = 0;
    write_start(s);
}

static void ask_again(struct snapshots *s)
{
    s->fetch->n_requested = 0;
    s->fetch->asked_bytes = 0;
    s->fetch->flowing = false;
    snapshot_receiver_retry(s->fetch->receiver);
    request_chunks(s);
}

static void ask_next(struct snapshots *s)
{
    uint64_t next = serve_next_peer(s, s->fetch->source);
    s->fetch->source = next != 0 ? next : s->fetch->source;
    ask_again(s);
}

/* The source does not have the next file. */
static void source_refused(struct snapshots *s)
{
    struct fetch *f = s->fetch;
    uint64_t next = serve_next_peer(s, f->source);
    bool is_leader = f->source == snapshots_view(s).leader_id;
    /* Since the leader's first refusal, each other node has had its turn. */
    bool has_asked_all = is_leader && f->leader_refused;
    f->leader_refused |= is_leader;
    f->refused = false;
    /* The round ends at the node that began it, so that one must be there. */
    if (f->refused_by == 0 ||
        serve_next_peer(s, f->refused_by - 1) != f->refused_by) {
        f->refused_by = f->source;
    }
    if (next != 0 && next != f->refused_by && !has_asked_all) {
        ask_next(s);
        return;
    }
    err_set(&f->info, ERR_NOTFOUND, "no node has the files any more");
    if (f->resumes) {
        fetch_everything(s);
    } else {
        fetch_end(s, f->info.message);
    }
}

/* The sender may have read what it sent from a damaged file: the first one that
 * is missing again. If none is, its files give another state than they record.
 */
static void report_damage(struct snapshots *s)
{
    struct wire_message m;
    struct wire_frame frame;
    memset(&m, 0, sizeof m);
    m.type = WIRE_SNAPSHOT_CHUNK;
    m.as.snapshot.status = ERR_CORRUPT;
    if (!snapshot_receiver_next(s->fetch->receiver, 1, &m.as.snapshot.range)) {
        memcpy(m.as.snapshot.range.id, last_wanted(s->fetch)->id,
               SNAPSHOT_ID_SIZE);
        m.as.snapshot.range.size = 1;
    }
    wire_encode(&m, &frame);
    s->node.send(s->node.ctx, s->fetch->source, &frame);
}

/* Whether the fault may be in files that were here before the offer. */
static bool doubts_own_files(const struct fetch *f)
{
    return (f->status == ERR_CORRUPT || f->status == ERR_NOTFOUND) &&
           f->verified && f->offer.n_files > 0 &&
           (f->resumes ||
            snapshot_manifest_find(&f->present, f->wanted.files[0].id) != NULL);
}

static bool has_space(struct snapshots *s, struct fetch *f)
{
    f->has_space =
        f->has_space || claim_space(s, f, f->total_bytes - f->done_bytes);
    return f->has_space;
}

/* Compare the deltas that were read with the store. False: the pool thread must
 * read more of them, or else check the whole chain. */
static bool store_confirms(struct snapshots *s, struct fetch *f)
{
    struct snapshots_view v = snapshots_view(s);
    int rv = s->damaged ? ERR_CORRUPT
                        : forecast_compare(&f->forecast, v.store,
                                           v.applied_index, &f->wanted);

    f->is_forecasting = rv == 1;
    return rv == 0;
}

static void write_done(void *arg)
{
    struct fetch *f = arg;
    struct snapshots *s = f->owner;
    f->working = false;
    if (f->receiver != NULL) {
        snapshot_receiver_progress(f->receiver, &f->done_bytes,
                                   &f->total_bytes);
    }
    if (s == NULL) {
        fetch_free(f);
    } else if (doubts_own_files(f) && !f->ended) {
        fetch_everything(s);
    } else if (f->status == ERR_CORRUPT && f->receiver != NULL && !f->ended) {
        report_damage(s);
        fetch_end(s, f->info.message);
    } else if (f->status == ERR_NOSPACE) {
        quota_doubt(s);
        fetch_end(s, f->info.message);
        discard_start(s);
    } else if (f->status != 0 || f->ended || !has_space(s, f)) {
        fetch_end(s, f->info.message);
    } else if (f->verified && f->is_forecasting && !store_confirms(s, f)) {
        write_start(s);
    } else if (f->verified) {
        install_verified(s);
    } else if (f->chunks != NULL) {
        request_chunks(s);
        write_start(s);
    } else if (f->refused) {
        source_refused(s);
    } else {
        request_chunks(s);
    }
}

/* On a slow link, repeated requests would fill it with copies: wait twice as
 * long as this chunk has taken. The wait falls slowly, because a copy from
 * another node can arrive just before a chunk. */
static void chunk_arrived(struct fetch *f, uint64_t now_ms)
{
    uint64_t ms =
        number_max(2 * (now_ms - f->arrived_ms), f->timeout_ms / 4 * 3);
    ms = ms > SNAPSHOT_FETCH_TIMEOUT_MS ? ms : SNAPSHOT_FETCH_TIMEOUT_MS;
    f->timeout_ms = ms < TIMEOUT_MS_MAX ? ms : TIMEOUT_MS_MAX;
    f->arrived_ms = now_ms;
    f->flowing = true;
}

void fetch_chunk(struct snapshots *s, const struct wire_message *m, void *block)
{
    struct fetch *f = s->fetch;
    struct chunk_in *chunk;
    if (m->as.snapshot.status == ERR_CORRUPT &&
        snapshot_manifest_find(&s->chain, m->as.snapshot.range.id) != NULL) {
        check_start(s, m->as.snapshot.range.id); /* it has got it from here */
        return;
    }
    if (f == NULL || f->ended || f->n_requested == 0 ||
        (m->from != f->source && m->as.snapshot.status != 0) ||
        (!f->working && f->verified) ||
        snapshot_manifest_find(&f->wanted, m->as.snapshot.range.id) == NULL) {
        return; /* late, after a timeout or of an earlier fetch */
    }
    if (m->as.snapshot.status != 0) {
        /* What came before it is written first. */
        f->refused = f->working;
        if (!f->working) {
            source_refused(s);
        }
        return;
    }
    chunk = calloc(1, sizeof *chunk);
    if (chunk == NULL) {
        return;
    }
    f->n_requested--;
    f->refused_by = 0;
    f->leader_refused = false;
    /* The first node that answers gets all requests, because the chunks of two
     * would arrive out of order. It may be a slow one that was taken for lost.
     */
    f->source = f->flowing ? f->source : m->from;
    chunk_arrived(f, snapshots_now_ms(s));
    chunk->range = m->as.snapshot.range;
    compaction_fetched(
        &s->compaction,
        memcmp(chunk->range.id, f->wanted.files[0].id, SNAPSHOT_ID_SIZE) == 0,
        chunk->range.size);
    chunk->block = block_ref(block);
    chunk->data = m->as.snapshot.body.data;
    *f->chunks_tail = chunk;
    f->chunks_tail = &chunk->next;
    if (!f->working) {
        write_start(s);
    }
}

void fetch_progress(const struct snapshots *s, uint64_t *done, uint64_t *total)
{
    const struct fetch *f = s->fetch;
    *done = f != NULL ? f->done_bytes : installer_fetched_bytes(s);
    *total = f != NULL ? f->total_bytes : installer_fetched_bytes(s);
}

/* ---- offers ---- */

/* Whether the running fetch serves this offer too. */
static bool keep_fetching(struct snapshots *s, const struct wire_message *m)
{
    struct fetch *f = s->fetch;
    uint64_t idle_ms = snapshots_now_ms(s) - f->arrived_ms;
    if (f->working || f->verified) {
        return true;
    }
    /* A new leader may need this node for each commit. So wait for the former
     * one no longer than the fetch had taken. */
    if (m->as.raft.install_snapshot.term > f->term && m->from != f->source &&
        idle_ms >= f->arrived_ms - f->started_ms) {
        return false;
    }
    if (idle_ms < 2 * f->timeout_ms) {
        return true;
    }
    if (last_wanted(f)->to == m->as.raft.install_snapshot.last_index) {
        if (f->source != m->from) {
            f->source = m->from;
            ask_again(s); /* the tick would skip this source */
        }
        return true;
    }
    return false; /* the next fetch continues with the same files if it can */
}

/* The message must describe the manifest: Raft decides by the message. */
static bool offer_is_consistent(const struct snapshots *s,
                                const struct raft_install_snapshot *offer,
                                const struct snapshot_manifest *manifest)
{
    const struct snapshot_file *last;
    if (manifest->n_files == 0 ||
        memcmp(manifest->cluster_id, s->chain.cluster_id,
               sizeof manifest->cluster_id) != 0) {
        return false;
    }
    last = &manifest->files[manifest->n_files - 1];
    return last->to == offer->last_index && last->to_term == offer->last_term &&
           manifest->configuration_index == offer->conf_index &&
           wire_configuration_check(manifest->configuration,
                                    manifest->configuration_size) == 0;
}

/* Raft must answer an offer of what is here already; it installs nothing. */
static void answer_offer(struct snapshots *s, const struct wire_message *m,
                         const struct snapshot_manifest *manifest)
{
    struct err_info info;
    if (s->node.offered(s->node.ctx, m->from, m->as.raft.install_snapshot.term,
                        manifest)) {
        err_set(&info, ERR_INVALID,
                "libraft installs snapshot %llu, which was not fetched",
                (unsigned long long)m->as.raft.install_snapshot.last_index);
        s->node.fatal(s->node.ctx, &info);
    }
}

static void fetch_start(struct snapshots *s, const struct wire_message *m,
                        struct snapshot_manifest *manifest, bool may_resume)
{
    struct fetch *f = calloc(1, sizeof *f);
    if (f == NULL) {
        return;
    }
    f->owner = s;
    f->source = m->from;
    f->chunks_tail = &f->chunks;
    f->term = m->as.raft.install_snapshot.term;
    f->started_ms = f->arrived_ms = snapshots_now_ms(s);
    f->timeout_ms = SNAPSHOT_FETCH_TIMEOUT_MS;
    f->dir = strdup(s->dir);
    if (f->dir == NULL || snapshot_manifest_copy(&f->present, &s->chain) != 0 ||
        snapshot_manifest_extend(&f->present, manifest, &f->wanted) != 0) {
        fetch_free(f);
        return;
    }
    if (s->is_incoming_empty && !claim_space(s, f, missing_bytes(f))) {
        s->fetch = f;
        fetch_end(s, f->info.message);
        return;
    }
    s->is_incoming_empty = false;
    f->offer = *manifest;
    f->may_resume = may_resume;
    f->is_forecasting = true;
    memset(manifest, 0, sizeof *manifest);
    for (unsigned i = 0; i < f->wanted.n_files; i++) {
        f->extends |=
            snapshot_manifest_find(&f->offer, f->wanted.files[i].id) == NULL;
    }
    node_io_event(
        &s->io, EVENT_INFO, "snapshot_fetch_started from=%llu index=%llu",
        member_number(m->from), (unsigned long long)last_wanted(f)->to);
    s->fetch = f;
    write_start(s);
}

bool fetch_offered(struct snapshots *s, const struct wire_message *m)
{
    const struct raft_install_snapshot *offer = &m->as.raft.install_snapshot;
    struct snapshots_view v = snapshots_view(s);
    struct snapshot_manifest manifest;
    bool is_known = offer->last_index <= v.commit_index;
    bool is_valid = true;

    /* B25: libraft would acknowledge an offer of an earlier term. A probe, or a
     * merge that is replacing the chain, ends soon, and the offer is repeated.
     */
    if (offer->term < v.term || s->installer != NULL || merger_is_adopting(s) ||
        quota_probe_bytes(s) > 0 ||
        (!is_known && s->fetch != NULL && keep_fetching(s, m))) {
        return true;
    }
    memset(&manifest, 0, sizeof manifest);
    if (snapshot_manifest_decode(m->manifest.data, m->manifest.size, &manifest,
                                 NULL) != 0 ||
        !offer_is_consistent(s, offer, &manifest)) {
        is_valid = false;
        node_io_event(&s->io, EVENT_WARN, "snapshot_offer_rejected from=%llu",
                      member_number(m->from));
    } else if (is_known) {
        answer_offer(s, m, &manifest);
        if (s->fetch == NULL && replay_should_fetch(s, &manifest)) {
            fetch_start(s, m, &manifest, true);
        }
    } else {
        /* Otherwise each fetch could wait for the same silent node. */
        bool may_resume = s->fetch == NULL || !s->fetch->leader_refused;
        if (s->fetch != NULL) {
            fetch_end(s, "replaced by a newer one");
        }
        fetch_start(s, m, &manifest, may_resume);
    }
    snapshot_manifest_clear(&manifest);
    return is_valid;
}

/* Whether applying the log is as fast as installing the chain. */
static bool log_has_caught_up(const struct snapshots *s)
{
    /* The pool thread may replace `wanted`. */
    assert(!s->fetch->working);
    return last_wanted(s->fetch)->to <= snapshots_view(s).commit_index &&
           !replay_should_install(s, &s->fetch->wanted);
}

/* Whether a file that needed no fetching has left the chain since. */
static bool lacks_present_file(const struct snapshots *s)
{
    const struct fetch *f = s->fetch;
    for (unsigned i = 0; i < f->wanted.n_files; i++) {
        const uint8_t *id = f->wanted.files[i].id;
        if (snapshot_manifest_find(&f->present, id) != NULL &&
            snapshot_manifest_find(&s->chain, id) == NULL) {
            return true;
        }
    }
    return false;
}

/* Pass the offer to Raft in the name of the current leader: the snapshot covers
 * only committed entries, which every later leader has as well. */
static void install_verified(struct snapshots *s)
{
    struct fetch *f = s->fetch;
    struct snapshots_view v = snapshots_view(s);
    bool skips = last_wanted(f)->to <= v.commit_index;

    if (log_has_caught_up(s)) {
        fetch_end(s, "the log has caught up");
        return;
    }
    if (v.is_leader || v.leader_id == 0 || s->snapshotter != NULL ||
        merger_is_adopting(s)) {
        return; /* the tick retries; two chains cannot be adopted at a time */
    }
    if (lacks_present_file(s)) {
        fetch_end(s, "this node has taken a new base");
        return;
    }
    if (skips && s->node.is_awaited(s->node.ctx, last_wanted(f)->to)) {
        return; /* the tick retries; later writes follow the chain */
    }
    if (skips ||
        s->node.offered(s->node.ctx, v.leader_id, v.term, &f->wanted)) {
        installer_start(s, &f->wanted, f->total_bytes, skips,
                        f->is_base_checked);
        fetch_close(s);
    } else {
        fetch_end(s, "no longer needed");
    }
}

/* ---- time ---- */

void fetch_tick(struct snapshots *s)
{
    struct fetch *f = s->fetch;
    bool is_late;
    if (!snapshots_is_receiving(s) && !s->is_incoming_empty &&
        disk_is_short(s)) {
        discard_start(s);
    }
    if (f == NULL || f->working) {
        return;
    }
    is_late = snapshots_now_ms(s) - f->asked_ms >= f->timeout_ms &&
              snapshots_now_ms(s) - f->arrived_ms >= f->timeout_ms;
    if (log_has_caught_up(s)) {
        /* Also as leader, which gets no further offer: a fetch that does not
         * end would prevent snapshots of its own. */
        fetch_end(s, "the log has caught up");
    } else if (f->verified) {
        install_verified(s);
    } else if (is_late) {
        /* Chunks were lost, or the second time, the source. */
        if (f->asked_ms <= f->arrived_ms) {
            ask_again(s);
        } else {
            ask_next(s);
        }
        f->asked_ms = snapshots_now_ms(s);
    }
}

void fetch_close(struct snapshots *s)
{
    struct fetch *f = s->fetch;
    if (f == NULL) {
        return;
    }
    s->fetch = NULL;
    f->owner = NULL;
    if (!f->working) {
        fetch_free(f);
    }
}
