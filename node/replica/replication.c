#include "node/replica/state.h"

#include <string.h>

#include "node/replica/spare.h"
#include "util/block.h"
#include "util/number.h"

enum {
    PIECE_BYTES = 1024 * 1024, /* of entries in one message */
    PIECE_ENTRIES = 1024,      /* in one message from the cache */
    PART_BYTES = REPLICATION_WINDOW_BYTES / REPLICATION_WINDOW_PARTS,
    EXPEDITE_MS = 100
};

/* ---- messages ---- */

static uint64_t match_of(const struct replica *r,
                         const struct replica_peer *peer)
{
    raft_index match;
    return raft_match_index(&r->raft, peer->id, &match) == 0 ? match : 0;
}

static void encode_head(const struct replica *r, uint64_t prev_index,
                        uint64_t prev_term, size_t n, struct wire_frame *frame)
{
    struct wire_message m;
    struct raft_append_entries *args = &m.as.raft.append_entries;
    memset(&m, 0, sizeof m);
    m.type = WIRE_APPEND_ENTRIES;
    m.as.raft.type = RAFT_APPEND_ENTRIES;
    args->term = raft_current_term(&r->raft);
    args->prev_log_index = prev_index;
    args->prev_log_term = prev_term;
    args->leader_commit = r->raft.commit_index;
    args->n_entries = (unsigned)n;
    wire_encode(&m, frame);
}

/* How many of n entries fit in one message. A configuration starts a message of
 * its own (B1). */
static size_t piece_length(const struct raftlog_entry *entries, size_t n,
                           size_t *bytes)
{
    size_t i;
    *bytes = 0;
    for (i = 0; i < n && i < WIRE_ENTRIES_MAX; i++) {
        size_t size = wire_entry_size(entries[i].term, entries[i].size);
        if (i > 0 &&
            (*bytes + size > PIECE_BYTES || entries[i].kind == RAFT_CHANGE)) {
            break;
        }
        *bytes += size;
    }
    return i;
}

static void *encode_entries(const struct raftlog_entry *entries, size_t n,
                            size_t bytes)
{
    void *block = block_new(bytes);
    struct byte_writer w = byte_writer(block, block != NULL ? bytes : 0);
    for (size_t i = 0; block != NULL && i < n; i++) {
        wire_entry_put(&w, entries[i].kind, entries[i].term, entries[i].data,
                       entries[i].size);
    }
    return block;
}

/* ---- heartbeats ---- */

static void send_empty(struct replica *r, const struct replica_peer *peer,
                       uint64_t prev_index, uint64_t prev_term,
                       enum wire_lane lane)
{
    struct wire_frame frame;
    encode_head(r, prev_index, prev_term, 0, &frame);
    frame.lane = lane;
    outbound_send(r, peer->id, &frame);
}

/* The follower accepts a heartbeat at its match index in any case. */
static void send_heartbeat(struct replica *r, const struct replica_peer *peer,
                           raft_index match)
{
    uint64_t term = raftlog_term(r->log, match);
    /* At 0 if the follower has confirmed nothing, or an entry that is released.
     * It answers with its commit index (filter.c). */
    send_empty(r, peer, term != 0 ? match : 0, term, WIRE_LANE_URGENT);
}

void replication_heartbeat(struct replica *r)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        raft_index match = 0;
        if (r->peers[i].connected &&
            raft_match_index(&r->raft, r->peers[i].id, &match) == 0) {
            send_heartbeat(r, &r->peers[i], match);
        }
    }
}

bool replication_announce_term(struct replica *r)
{
    uint64_t term = raft_current_term(&r->raft);
    bool all = true;
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &r->peers[i];
        raft_index match = 0;
        if (!peer->connected || peer->replication.announced_term == term ||
            raft_match_index(&r->raft, peer->id, &match) != 0) {
            continue;
        }
        if (match < r->driver.own_term_index) {
            all = false;
            continue;
        }
        peer->replication.announced_term = term;
        send_heartbeat(r, peer, match);
    }
    return all;
}

/* ---- the window ---- */

static size_t part_at(uint64_t bytes)
{
    return (size_t)(bytes / PART_BYTES % REPLICATION_WINDOW_PARTS);
}

static void window_add(struct replication_range *range, uint64_t bytes)
{
    uint64_t at = range->n_bytes - range->n_bytes % PART_BYTES;
    range->n_bytes += bytes;
    for (; at + PART_BYTES <= range->n_bytes; at += PART_BYTES) {
        range->part_ends[part_at(at)] = range->sent;
    }
}

/* The transport may still hold the messages of a range that was dropped. */
static bool window_is_full(struct replica *r, const struct replica_peer *peer)
{
    const struct replication_range *range = &peer->replication.range;
    return range->part_ends[part_at(range->n_bytes)] > match_of(r, peer) ||
           r->io.queued_bytes(r->io.ctx, peer->id, WIRE_LANE_MAIN) >
               REPLICATION_WINDOW_BYTES / 2;
}

/* ---- the range ---- */

void replication_reset(struct replica_peer *peer)
{
    memset(&peer->replication.range, 0, sizeof peer->replication.range);
}

/* The last entry of the range that may be sent now. B24: a learner gets a
 * change of members only once it is committed. A demoted voter with the longest
 * log would neither campaign nor grant a vote that the others still need. */
static uint64_t sendable_end(const struct replica *r,
                             const struct replica_peer *peer)
{
    uint64_t change = r->raft.configuration_uncommitted_index;
    uint64_t end = peer->replication.range.end;
    return change != 0 && change <= end && !replica_is_voter(r, peer->id)
               ? change - 1
               : end;
}

/* A leader never changes its entries, so a range is valid for its term. */
static bool has_unsent(const struct replica *r, const struct replica_peer *peer)
{
    const struct replication_range *range = &peer->replication.range;
    return range->sent < sendable_end(r, peer) && replica_is_leader(r) &&
           !r->failed && range->term == raft_current_term(&r->raft);
}

/* Send a frame with the next n entries of the range. If it is dropped, so is
 * the range: the follower would reject the rest. */
static bool send_frame(struct replica *r, struct replica_peer *peer,
                       struct wire_frame *frame, size_t n, uint64_t last_term,
                       size_t bytes)
{
    struct replication_range *range = &peer->replication.range;
    if (!outbound_send(r, peer->id, frame)) {
        replication_reset(peer);
        return false;
    }
    range->sent += n;
    range->sent_term = last_term;
    range->sent_ms = replica_now(r);
    (void)replication_take_commit(r, peer);
    window_add(range, bytes + n * sizeof(struct raftlog_entry));
    return true;
}

static bool send_compressed(struct replica *r, struct replica_peer *peer,
                            const struct compression_piece *piece)
{
    const struct replication_range *range = &peer->replication.range;
    size_t n = (size_t)(piece->last - range->sent);
    struct wire_frame frame;
    encode_head(r, range->sent, range->sent_term, n, &frame);
    compressed_attach(&frame, &piece->body);
    return send_frame(r, peer, &frame, n, piece->last_term,
                      piece->body.raw_size);
}

/* Send the next n entries of the range in one message. */
static bool send_piece(struct replica *r, struct replica_peer *peer,
                       const struct raftlog_entry *entries, size_t n,
                       size_t bytes)
{
    const struct replication_range *range = &peer->replication.range;
    const struct compression_piece *piece = NULL;
    uint64_t last_term = entries[n - 1].term;
    bool compresses = compression_is_due(r, bytes);
    struct wire_frame frame;

    encode_head(r, range->sent, range->sent_term, n, &frame);
    if (n == 1 && !compresses) {
        replica_expect_bytes(r, entries->size);
        wire_entry_share(&frame, entries->kind, entries->term, entries->block,
                         entries->data, entries->size);
        return send_frame(r, peer, &frame, n, last_term, bytes);
    }
    frame.body_at = frame.body = encode_entries(entries, n, bytes);
    frame.body_size = (uint32_t)bytes;
    if (frame.body == NULL) {
        replication_reset(peer);
        return false;
    }
    if (compresses) {
        piece = compression_add(r, range->sent + 1, range->sent + n, last_term,
                                frame.body);
    }
    if (piece == NULL) {
        return send_frame(r, peer, &frame, n, last_term, bytes);
    }
    wire_frame_clear(&frame);
    return send_compressed(r, peer, piece);
}

/* Another voter needs each batch at once, so it would get this piece anyway. */
void replication_prepare(struct replica *r, uint64_t first,
                         const struct raftlog_entry *entries, size_t n)
{
    size_t bytes;
    void *block;
    if (r->raft.configuration.n == 1 || n > PIECE_ENTRIES ||
        piece_length(entries, n, &bytes) < n || bytes < COMPRESSED_RAW_MIN ||
        replica_n_voters_connected(r) < 2 || !compression_is_due(r, bytes)) {
        return;
    }
    block = encode_entries(entries, n, bytes);
    if (block != NULL) {
        (void)compression_add(r, first, first + n - 1, entries[n - 1].term,
                              block);
        block_unref(block);
    }
}

/* Send the next n entries of the range, unless it is dropped. */
static void send_entries(struct replica *r, struct replica_peer *peer,
                         const struct raftlog_entry *entries, size_t n)
{
    while (n > 0) {
        size_t bytes;
        size_t count = piece_length(entries, n, &bytes);
        if (!send_piece(r, peer, entries, count, bytes)) {
            return;
        }
        entries += count;
        n -= count;
    }
}

/* Send the next piece if it is in the cache. Returns the memory of its entries;
 * 0: it is only on disk. */
static size_t send_cached(struct replica *r, struct replica_peer *peer,
                          size_t bytes_max)
{
    const struct replication_range *range = &peer->replication.range;
    uint64_t end = sendable_end(r, peer);
    const struct compression_piece *piece =
        compression_find(r, range->sent + 1, end);
    struct raftlog_entry entries[PIECE_ENTRIES];
    size_t bytes = 0;
    size_t n = 0;
    if (piece != NULL) {
        (void)send_compressed(r, peer, piece);
        return piece->body.raw_size;
    }
    while (n < PIECE_ENTRIES && range->sent + n < end && bytes < bytes_max &&
           raftlog_get(r->log, range->sent + n + 1, &entries[n]) == 0) {
        bytes += entries[n++].size + sizeof *entries;
    }
    send_entries(r, peer, entries, n);
    return bytes;
}

/* The next flush continues. */
static void read_done(void *ctx, int status, uint64_t first,
                      const struct raftlog_entry *entries, size_t n)
{
    struct replica_peer *peer = ctx;
    const struct replication_range *range = &peer->replication.range;
    uint64_t n_unsent = sendable_end(peer->replica, peer) - range->sent;
    peer->replication.reading = false;
    if (status != 0) {
        replication_reset(peer);
    } else if (has_unsent(peer->replica, peer) && first == range->sent + 1 &&
               peer->replication.read_term == range->term) {
        send_entries(peer->replica, peer, entries, n < n_unsent ? n : n_unsent);
    }
}

static void start_read(struct replica *r, struct replica_peer *peer,
                       size_t bytes_max)
{
    const struct replication_range *range = &peer->replication.range;
    int rv = raftlog_read(r->log, range->sent + 1, range->end, bytes_max,
                          read_done, peer);
    peer->replication.reading = rv == 0;
    peer->replication.read_term = range->term;
    if (rv == ERR_NOTFOUND) {
        /* Retention has released them, which libraft does not know: it would
         * ask for these entries until the next snapshot. The follower's answer
         * after the installation moves libraft on. */
        snapshots_offer(r->snapshots, peer->id, range->term);
        send_empty(r, peer, range->sent, range->sent_term, WIRE_LANE_MAIN);
        replication_reset(peer);
    }
}

/* Whether the next commit may have to wait for this follower. */
static bool is_needed(const struct replica *r, const struct replica_peer *peer)
{
    return replica_is_voter(r, peer->id) &&
           (commit_stall_ms(r) > 0 ||
            replica_n_voters_connected(r) <= replica_n_voters(r) / 2 + 1);
}

/* The bytes to encode now. Clients wait for the loop. So a follower that no
 * commit needs gets committed entries in small steps, which still outpace the
 * growth of the log. */
static size_t step_bytes(const struct replica *r,
                         const struct replica_peer *peer)
{
    const struct replication_range *range = &peer->replication.range;
    uint64_t grown = r->driver.appended_bytes - range->appended_bytes;
    return range->sent < r->raft.commit_index && has_unsent(r, peer) &&
                   !is_needed(r, peer)
               ? number_min(REPLICATION_CATCH_UP_BYTES + 2 * grown,
                            REPLICATION_STEP_BYTES)
               : REPLICATION_STEP_BYTES;
}

static void send_unsent(struct replica *r, struct replica_peer *peer)
{
    uint64_t compressed_end = r->compression.n_bytes + COMPRESSED_RAW_MAX;
    size_t step = step_bytes(r, peer);
    size_t piece = number_min(step, PIECE_BYTES);
    size_t total = 0;
    peer->replication.range.delayed_until_ms = 0;
    while (has_unsent(r, peer) && !peer->replication.reading &&
           !peer->replication.range.paused && !window_is_full(r, peer)) {
        bool has_time = total < step && r->compression.n_bytes < compressed_end;
        size_t bytes = has_time ? send_cached(r, peer, piece) : 0;
        peer->replication.range.appended_bytes = r->driver.appended_bytes;
        if (bytes == 0) {
            /* Small reads of the disk would slow the follower down. */
            start_read(r, peer, has_time ? PIECE_BYTES : piece);
            return;
        }
        total += bytes;
    }
}

/* Send a heartbeat after the entries in flight, but not after `end`. The answer
 * shows whether the follower lacks some. */
static void send_probe(struct replica *r, const struct replica_peer *peer,
                       uint64_t end)
{
    const struct replication_range *range = &peer->replication.range;
    uint64_t term = end < range->sent ? raftlog_term(r->log, end) : 0;
    if (term != 0) {
        send_empty(r, peer, end, term, WIRE_LANE_MAIN);
    } else {
        send_empty(r, peer, range->sent, range->sent_term, WIRE_LANE_MAIN);
    }
}

static bool may_delay(struct replica *r, const struct replica_peer *peer)
{
    const struct replication *p = &peer->replication;
    uint64_t now = replica_now(r);
    return p->range.spare && now < p->range.sent_ms + SPARE_INTERVAL_MS &&
           now >= p->prompt_until_ms && now >= p->notify_until_ms;
}

void replication_send(struct replica *r, struct replica_peer *peer,
                      const struct raft_append_entries *args)
{
    struct replication_range *range = &peer->replication.range;
    uint64_t end = args->prev_log_index + args->n_entries;
    uint64_t sent;
    bool is_new;

    if (!peer->connected || args->term != raft_current_term(&r->raft)) {
        return;
    }
    if (range->term != args->term || args->prev_log_index > range->end ||
        match_of(r, peer) > range->sent) {
        replication_reset(peer);
        range->term = args->term;
        range->start = range->sent = range->end = args->prev_log_index;
        range->sent_term = args->prev_log_term;
        range->appended_bytes = r->driver.appended_bytes;
    }
    /* B19: libraft repeats all entries in flight to a silent follower. */
    is_new = end > range->end;
    if (is_new) {
        range->end = end;
    }
    if (is_new && may_delay(r, peer)) {
        range->delayed_until_ms = range->sent_ms + SPARE_DELAY_MS;
        return;
    }
    sent = range->sent;
    send_unsent(r, peer);
    if (range->term != 0 && range->sent == sent &&
        !(is_new && peer->replication.reading)) {
        send_probe(r, peer, end);
    }
}

/* After a rejection, more follow: for the messages that were in flight, or for
 * all if the follower's disk is full. So without progress, the same entries are
 * repeated only once in an election timeout. */
static void handle_rejection(struct replica *r, struct replica_peer *peer,
                             const struct raft_append_entries_result *result)
{
    struct replication *p = &peer->replication;
    uint64_t now = replica_now(r);
    if (result->last_log_index >= p->range.start &&
        (now < p->retry_ms || result->rejected > p->range.sent)) {
        p->range.paused = p->range.sent > match_of(r, peer);
        return;
    }
    p->retry_ms = now + r->options.election_timeout_ms;
    replication_reset(peer); /* the rest would be rejected too */
}

void replication_answered(struct replica *r, struct replica_peer *peer,
                          const struct raft_append_entries_result *result)
{
    if (result->rejected > 0) {
        handle_rejection(r, peer, result);
    } else if (result->last_log_index > match_of(r, peer)) {
        peer->replication.retry_ms = 0;
        peer->replication.range.paused = false;
        peer->replication.range.spare =
            result->last_log_index <= r->raft.commit_index;
    }
}

void replication_expedite(struct replica *r, uint64_t id)
{
    struct replica_peer *peer = replica_find_peer(r, id);
    if (peer != NULL) {
        peer->replication.prompt_until_ms = replica_now(r) + EXPEDITE_MS;
        send_unsent(r, peer);
    }
}

void replication_notify(struct replica *r, struct replica_peer *peer,
                        uint64_t until_ms)
{
    peer->replication.notify_until_ms = until_ms;
    send_unsent(r, peer);
}

uint64_t replication_take_commit(struct replica *r, struct replica_peer *peer)
{
    struct replication_range *range = &peer->replication.range;
    uint64_t commit = r->raft.commit_index;
    commit = commit < range->sent ? commit : range->sent;
    if (commit <= range->commit) {
        return 0;
    }
    range->commit = commit;
    return commit;
}

/* libraft sends no more to a follower until it has answered the first message
 * of a term, which may lack even the barrier. That would add up to two round
 * trips to a failover. Most followers accept it, so the rest follows at once.
 */
static void extend_first_range(struct replica *r, struct replica_peer *peer)
{
    struct replication_range *range = &peer->replication.range;
    if (replica_is_leader(r) && !replica_own_term_committed(r) &&
        range->term == raft_current_term(&r->raft)) {
        range->end = raftlog_last_index(r->log);
    }
}

void replication_flush(struct replica *r)
{
    uint64_t everywhere = r->apply.index;
    uint64_t now = replica_now(r);
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX && r->peers[i].id != 0; i++) {
        struct replica_peer *peer = &r->peers[i];
        const struct replication_range *range = &peer->replication.range;
        raft_index match;
        extend_first_range(r, peer);
        if (now >= range->delayed_until_ms || !range->spare ||
            leader_transfer_is_active(r)) {
            send_unsent(r, peer);
        }
        if (raft_match_index(&r->raft, peer->id, &match) == 0 &&
            match < everywhere) {
            everywhere = match;
        }
    }
    raftlog_evict(r->log, everywhere);
    compression_evict(r, everywhere);
}

uint64_t replication_deadline_ms(const struct replica *r)
{
    uint64_t deadline = UINT64_MAX;
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX && r->peers[i].id != 0; i++) {
        uint64_t until = r->peers[i].replication.range.delayed_until_ms;
        if (until != 0 && until < deadline) {
            deadline = until;
        }
    }
    return deadline;
}
