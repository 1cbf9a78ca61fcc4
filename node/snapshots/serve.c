/* Sends snapshots to other nodes: offers the chain and serves chunks of its
 * files by content id.
 *
 * When a follower needs entries that the log has released, it is offered the
 * manifest and then requests what it lacks, over the bulk lane. A transfer
 * therefore survives a restart of either side, and a change of leader if the
 * new one has the same files. Raft repeats its request with each rejected
 * heartbeat; while the peer fetches, repeated offers are dropped.
 *
 * A follower whose backlog is long asks for an offer (replay.c). It requests
 * the file whose id is all zeros; the offset is the lowest index that helps it.
 *
 * While a peer fetches the chain, the next snapshot does not replace it
 * (compaction_must_wait), and the leader retains the log that the peer needs
 * after the installation. Otherwise it would never catch up while there are
 * many writes. Both hold until the log since the chain is larger than
 * serve_log_max: then the chain of the next snapshot costs less.
 *
 * A node whose state is disputed sends nothing: the receiver would take over
 * that state, and the two could outvote a node that has the right one. */
#include "node/snapshots/private.h"

#include <stdlib.h>
#include <string.h>

#include "util/block.h"
#include "util/number.h"

enum {
    OFFER_INTERVAL_MS = 500,
    STUCK_OFFER_MS = 2000,
    /* A transfer without a request for this long has ended. If it was not
     * complete, a peer that is restarted can continue with the same files.
     * Offers that a peer ignores count for that longer time too. */
    ACTIVE_MS = 5000,
    INTERRUPTED_MS = 30000,
    /* A connection that is lost for less time releases no retained log. */
    LOST_MS = 3000,
    NEEDED_SNAPSHOTS_MAX = 4
};

/* ---- peers ---- */

static struct serve_peer *find_peer(struct snapshots *s, uint64_t id)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        if (s->peers[i].id == id) {
            return &s->peers[i];
        }
    }
    return NULL;
}

/* NULL: all places are taken by peers that are connected or served. */
static struct serve_peer *find_or_add_peer(struct snapshots *s, uint64_t id)
{
    struct serve_peer *peer = find_peer(s, id);
    if (peer == NULL) {
        peer = find_peer(s, 0);
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX && peer == NULL; i++) {
        if (!s->peers[i].connected && s->peers[i].chunks == NULL) {
            peer = &s->peers[i];
        }
    }
    if (peer != NULL && peer->id != id) {
        memset(peer, 0, sizeof *peer);
        peer->id = id;
    }
    return peer;
}

static void drop_chunks(struct serve_peer *peer);
static uint64_t anchor_of(const struct snapshots *s,
                          const struct serve_peer *peer);

void snapshots_peer(struct snapshots *s, uint64_t id, bool connected)
{
    struct serve_peer *peer = find_or_add_peer(s, id);
    if (peer != NULL) {
        drop_chunks(peer); /* of the last connection */
        if (peer->connected) {
            peer->lost_index = anchor_of(s, peer);
            peer->lost_chain_index = s->index;
            peer->lost_ms = snapshots_now_ms(s);
            snapshots_await_reader(s);
        }
        peer->connected = connected;
        peer->offered_index = 0;
    }
}

/* After deletions, such a peer may have space for a snapshot, but never for the
 * entries that lead to it. */
static bool is_stuck(const struct snapshots *s, const struct serve_peer *peer)
{
    return peer->connected && s->node.is_stuck(s->node.ctx, peer->id);
}

bool serve_has_stuck_peer(const struct snapshots *s)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        if (is_stuck(s, &s->peers[i])) {
            return true;
        }
    }
    return false;
}

/* ---- offers ---- */

static void send_offer(struct snapshots *s, uint64_t to, uint64_t term,
                       const void *manifest, size_t size)
{
    const struct snapshot_file *last = &s->chain.files[s->chain.n_files - 1];
    struct wire_message m;
    struct wire_frame frame;
    memset(&m, 0, sizeof m);
    m.type = WIRE_INSTALL_SNAPSHOT;
    m.as.raft.type = RAFT_INSTALL_SNAPSHOT;
    m.as.raft.install_snapshot.term = term;
    m.as.raft.install_snapshot.last_index = last->to;
    m.as.raft.install_snapshot.last_term = last->to_term;
    m.as.raft.install_snapshot.conf_index = s->chain.configuration_index;
    wire_encode(&m, &frame);
    frame.body = block_new(size);
    if (frame.body != NULL) {
        memcpy(frame.body, manifest, size);
        frame.body_at = frame.body;
        frame.body_size = (uint32_t)size;
        node_io_event(&s->io, EVENT_INFO, "snapshot_offered to=%llu index=%llu",
                      member_number(to), (unsigned long long)last->to);
        s->node.send(s->node.ctx, to, &frame);
    }
}

/* A peer ignores a new leader's offer while it installs the chain of the former
 * one. A higher match index shows that it has finished; entry 1 does not count,
 * because an empty peer has it too. */
static bool is_offer_due(const struct snapshots *s,
                         const struct serve_peer *peer)
{
    uint64_t match = s->node.match_index(s->node.ctx, peer->id);
    return peer->offered_ms == 0 ||
           snapshots_now_ms(s) - peer->offered_ms >= OFFER_INTERVAL_MS ||
           (match > number_max(peer->offered_match, 1) && match < s->index);
}

void snapshots_offer(struct snapshots *s, uint64_t to, uint64_t term)
{
    struct serve_peer *peer = find_or_add_peer(s, to);
    uint64_t now = snapshots_now_ms(s);
    void *manifest;
    size_t size;

    if (peer == NULL || s->chain.n_files == 0 ||
        s->node.is_disputed(s->node.ctx) || !is_offer_due(s, peer) ||
        (peer->fetched_ms != 0 &&
         now - peer->fetched_ms < SNAPSHOT_FETCH_TIMEOUT_MS) ||
        snapshot_manifest_encode(&s->chain, &manifest, &size) != 0) {
        return;
    }
    if (peer->offered_index == 0 || peer->fetched_ms >= peer->offered_ms ||
        now - peer->offered_ms >= ACTIVE_MS) {
        peer->first_offered_ms = now;
    }
    peer->offered_ms = now;
    peer->offered_match = s->node.match_index(s->node.ctx, to);
    peer->offered_index = s->index;
    send_offer(s, to, term, manifest, size);
    free(manifest);
}

void snapshots_peer_started(struct snapshots *s, uint64_t id)
{
    struct serve_peer *peer = find_peer(s, id);
    struct snapshots_view v = snapshots_view(s);

    if (v.is_leader && peer != NULL &&
        s->node.match_index(s->node.ctx, id) < peer->offered_index) {
        peer->offered_ms = 0;
        snapshots_offer(s, id, v.term);
    }
}

/* ---- log retained for peers ---- */

/* The entry that precedes the next ones sent to a peer; 0: none is known. */
static uint64_t anchor_of(const struct snapshots *s,
                          const struct serve_peer *peer)
{
    uint64_t at = snapshots_now_ms(s) < peer->lost_ms + LOST_MS &&
                          s->index == peer->lost_chain_index
                      ? peer->lost_index
                      : 0;
    if (peer->connected && !is_stuck(s, peer)) {
        at = number_max(at, s->node.match_index(s->node.ctx, peer->id));
    }
    if (peer->connected) {
        at = number_max(at, peer->offered_index);
    }
    return at;
}

uint64_t serve_log_max(const struct snapshots *s)
{
    const struct snapshots_options *o = s->options;
    uint64_t bytes = NEEDED_SNAPSHOTS_MAX * o->snapshot_log_bytes;
    uint64_t chain = snapshot_chain_bytes(&s->chain, 0);
    if (o->log_retention_bytes > 0) {
        return o->log_retention_bytes;
    }
    return chain > bytes ? chain : bytes;
}

uint64_t serve_needed_entries(const struct snapshots *s, uint64_t index)
{
    uint64_t bytes_max = serve_log_max(s);
    uint64_t n = 0;

    if (!snapshots_view(s).is_leader) {
        return 0;
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        uint64_t at = s->peers[i].id != 0 ? anchor_of(s, &s->peers[i]) : 0;
        if (at > 0 && at < index && at + n <= index &&
            at + 1 >= raftlog_first_index(s->log) &&
            raftlog_plain_bytes(s->log, at + 1) <= bytes_max) {
            n = index - at + 1;
        }
    }
    return n;
}

uint64_t serve_next_peer(const struct snapshots *s, uint64_t id)
{
    uint64_t next = 0, lowest = 0;
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct serve_peer *peer = &s->peers[i];
        if (peer->id == 0 || !peer->connected) {
            continue;
        }
        lowest = lowest == 0 || peer->id < lowest ? peer->id : lowest;
        if (peer->id > id && (next == 0 || peer->id < next)) {
            next = peer->id;
        }
    }
    return next != 0 ? next : lowest;
}

bool serve_is_active(const struct snapshots *s)
{
    uint64_t now = snapshots_now_ms(s);
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct serve_peer *peer = &s->peers[i];
        uint64_t active_ms = peer->has_all ? ACTIVE_MS : INTERRUPTED_MS;
        if (is_stuck(s, peer)) {
            continue;
        }
        if ((peer->fetched_ms != 0 && now - peer->fetched_ms < active_ms) ||
            (peer->offered_ms != 0 &&
             now - peer->first_offered_ms < INTERRUPTED_MS &&
             now - peer->offered_ms < 2 * OFFER_INTERVAL_MS)) {
            return true;
        }
    }
    return false;
}

/* ---- chunks ---- */

/* A chunk on its way from disk to a peer. Those of one peer are read one after
 * the other, because the receiver expects them in order. */
struct chunk_job {
    struct snapshots *owner; /* NULL: closed, the job's done frees */
    struct chunk_job *next;  /* of the same peer */
    bool reading;            /* a pool thread has it; only the first one */
    uint64_t to;
    struct snapshot_range range;
    char *dir;
    struct snapshot_manifest chain;
    void *block;
    int status;
};

static void chunk_free(struct chunk_job *job)
{
    snapshot_manifest_clear(&job->chain);
    block_unref(job->block);
    free(job->dir);
    free(job);
}

static void chunk_work(void *arg)
{
    struct chunk_job *job = arg;
    struct err_info info;
    job->status = snapshot_chunk_read(job->dir, &job->chain, &job->range,
                                      job->block, &info);
}

static void chunk_send(struct snapshots *s, const struct chunk_job *job)
{
    struct wire_message m;
    struct wire_frame frame;
    memset(&m, 0, sizeof m);
    m.type = WIRE_SNAPSHOT_CHUNK;
    m.as.snapshot.range = job->range;
    m.as.snapshot.status = job->status;
    wire_encode(&m, &frame);
    if (job->status == 0) {
        frame.body = block_ref(job->block);
        frame.body_at = job->block;
        frame.body_size = job->range.size;
    }
    s->node.send(s->node.ctx, job->to, &frame);
}

static void chunk_done(void *arg);

/* Read the next chunk if the rate allows it; otherwise the tick does. */
static void chunk_start(struct snapshots *s, struct serve_peer *peer)
{
    struct chunk_job *job = peer->chunks;
    if (job != NULL && !job->reading &&
        credit_take(s, &peer->credit, job->range.size)) {
        job->reading = true;
        s->io.work(s->io.ctx, chunk_work, chunk_done, job);
    }
}

static void chunk_done(void *arg)
{
    struct chunk_job *job = arg;
    struct snapshots *s = job->owner;
    if (s != NULL) {
        struct serve_peer *peer = find_peer(s, job->to);
        peer->chunks = job->next;
        peer->n_chunks--;
        if (job->status != 0) {
            check_start(s, job->range.id);
        }
        chunk_send(s, job);
        chunk_start(s, peer);
    }
    chunk_free(job);
}

static void chunk_queue(struct snapshots *s, struct serve_peer *peer,
                        struct chunk_job *job)
{
    struct chunk_job **at = &peer->chunks;
    while (*at != NULL) {
        at = &(*at)->next;
    }
    *at = job;
    peer->n_chunks++;
    chunk_start(s, peer);
}

/* Files are requested in order, so nothing follows. */
static bool is_last_chunk(const struct snapshots *s,
                          const struct snapshot_range *range)
{
    const struct snapshot_file *file =
        snapshot_manifest_find(&s->chain, range->id);
    return file != NULL && file->to == s->index &&
           range->offset + range->size == file->size;
}

void serve_request(struct snapshots *s, const struct wire_message *m)
{
    static const uint8_t no_file[SNAPSHOT_ID_SIZE];
    struct serve_peer *peer = find_or_add_peer(s, m->from);
    struct chunk_job *job;

    if (peer == NULL || s->node.is_disputed(s->node.ctx)) {
        return;
    }
    if (m->as.snapshot.range.offset != 0 &&
        memcmp(m->as.snapshot.range.id, no_file, sizeof no_file) == 0) {
        struct snapshots_view v = snapshots_view(s);
        if (v.is_leader && s->index >= m->as.snapshot.range.offset) {
            snapshots_offer(s, m->from, v.term);
        }
        return;
    }
    /* A request for a file of another node must not delay the next offer. */
    if (snapshot_manifest_find(&s->chain, m->as.snapshot.range.id) != NULL) {
        peer->fetched_ms = snapshots_now_ms(s);
        peer->has_all = is_last_chunk(s, &m->as.snapshot.range);
    }
    if (peer->n_chunks >= 2 * SNAPSHOT_WINDOW ||
        s->io.queued_bytes(s->io.ctx, peer->id, WIRE_LANE_BULK) >
            4 * SNAPSHOT_WINDOW * SNAPSHOT_CHUNK_BYTES) {
        return; /* the peer repeats its request */
    }
    job = calloc(1, sizeof *job);
    if (job == NULL) {
        return;
    }
    job->owner = s;
    job->to = m->from;
    job->range = m->as.snapshot.range;
    job->dir = strdup(s->dir);
    job->block = block_new(job->range.size);
    if (job->dir == NULL || job->block == NULL ||
        snapshot_manifest_copy(&job->chain, &s->chain) != 0) {
        chunk_free(job);
        return;
    }
    chunk_queue(s, peer, job);
}

void serve_tick(struct snapshots *s)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        struct serve_peer *peer = &s->peers[i];
        chunk_start(s, peer);
        if (is_stuck(s, peer) &&
            snapshots_now_ms(s) - peer->offered_ms >= STUCK_OFFER_MS &&
            s->node.match_index(s->node.ctx, peer->id) < s->index) {
            snapshots_offer(s, peer->id, snapshots_view(s).term);
        }
    }
}

/* Drop those that no pool thread is reading. */
static void drop_chunks(struct serve_peer *peer)
{
    struct chunk_job **at = &peer->chunks;
    if (*at != NULL && (*at)->reading) {
        at = &(*at)->next;
    }
    while (*at != NULL) {
        struct chunk_job *job = *at;
        *at = job->next;
        chunk_free(job);
        peer->n_chunks--;
    }
}

void serve_close(struct snapshots *s)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        struct serve_peer *peer = &s->peers[i];
        drop_chunks(peer);
        if (peer->chunks != NULL) {
            peer->chunks->owner = NULL; /* in the pool: its done frees it */
            peer->chunks = NULL;
        }
    }
}
