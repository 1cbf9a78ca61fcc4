/* Invariants, checked from outside after every event of a node.
 *
 * The ledger holds, for each log index that was ever seen committed, its term,
 * the applied entry and the state hash after it. All later reports must agree
 * with it, over all nodes and lifetimes:
 *   - one leader for each term (Raft paper, figure 3: election safety); one
 * vote for each node and term, also over crashes, as observed on the wire;
 *   - a new leader has every committed entry (leader completeness);
 *   - when an index is first seen committed, a majority has it on disk;
 *   - commit index, applied index and term never decrease in a lifetime, and
 * the log is never truncated at or below the commit index;
 *   - equal index, equal entry, equal state hash, equal clock; the clock goes
 *     back only by a rewind, and never exceeds the clock of any possible
 * leader;
 *   - a read that begins at the first commit of a term sees that entry;
 *   - after a restart, everything that the log had called durable is there, and
 *     the term is not below one that was sent in a message. */
#include "tests/sim/sim.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/replica/cluster_time.h"
#include "node/replica/inspect.h"
#include "raftlog/internal.h"

enum { VOTES_MAX = 256, SWEPT_WITHIN_MS = 2000, STORE_CHECK_ENTRIES = 128 };

/* ---- ledger ---- */

struct sim_ledger_entry *sim_check_entry(struct sim_check *c, uint64_t index)
{
    if (index >= c->n_ledger) {
        uint64_t n = c->n_ledger == 0 ? 1024 : 2 * c->n_ledger;
        while (n <= index) {
            n *= 2;
        }
        c->ledger = realloc(c->ledger, n * sizeof *c->ledger);
        assert(c->ledger != NULL);
        memset(c->ledger + c->n_ledger, 0,
               (n - c->n_ledger) * sizeof *c->ledger);
        c->n_ledger = n;
    }
    return &c->ledger[index];
}

void sim_check_close(struct sim_check *c)
{
    cost_check_reset();
    free(c->ledger);
    free(c->leaders);
    free(c->votes);
    memset(c, 0, sizeof *c);
}

static uint64_t *leader_at(struct sim_check *c, uint64_t term)
{
    if (term >= c->n_leaders) {
        uint64_t n = term + 256;
        c->leaders = realloc(c->leaders, n * sizeof *c->leaders);
        assert(c->leaders != NULL);
        memset(c->leaders + c->n_leaders, 0,
               (n - c->n_leaders) * sizeof *c->leaders);
        c->n_leaders = n;
    }
    return &c->leaders[term];
}

/* Whether the node has this entry on disk, in the log or in a snapshot, or had
 * it when it reported so, before a power failure took unsynced data or the disk
 * was lost. */
static bool has_on_disk(const struct sim_node *n, uint64_t index, uint64_t term)
{
    const struct raftlog *log;

    if (sim_data_loss_took(n, index) || index <= n->life.wiped_index) {
        return true;
    }
    if (!n->up) {
        return n->persisted_index >= index;
    }
    log = replica_inspect(n->replica).log;
    if (index < raftlog_first_index(log)) {
        return true;
    }
    return raftlog_persisted_index(log) >= index &&
           raftlog_term(log, index) == term;
}

/* Whether most voters of a configuration have the entry on disk. */
static bool majority_has(struct sim *sim, const struct raft_configuration *conf,
                         uint64_t index, uint64_t term, unsigned *n_has)
{
    unsigned n_voters = 0;

    *n_has = 0;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *s = &conf->servers[i];
        if (s->role == RAFT_VOTER) {
            n_voters++;
            *n_has +=
                has_on_disk(&sim->nodes[member_number(s->id)], index, term);
        }
    }
    return 2 * *n_has > n_voters;
}

unsigned sim_check_holders(struct sim *sim, uint64_t index, unsigned except)
{
    uint64_t term = sim_check_entry(&sim->check, index)->term;
    unsigned n_has = 0;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        /* Reported in the event that committed it: not known yet. */
        n_has += id != except &&
                 (term == 0 || has_on_disk(&sim->nodes[id], index, term));
    }
    return n_has;
}

/* Around a change of members either configuration may have decided. */
static void check_majority(struct sim *sim, const struct sim_node *by,
                           uint64_t index, uint64_t term)
{
    const struct raft *raft = replica_inspect(by->replica).raft;
    unsigned n_has, n_had;

    if (!majority_has(sim, &raft->configuration, index, term, &n_has) &&
        !majority_has(sim, &raft->configuration_committed, index, term,
                      &n_had)) {
        sim_fail(sim,
                 "node %u commits index %" PRIu64 " term %" PRIu64
                 ", which is on the disks of only %u of %u members",
                 by->id, index, term, n_has, raft->configuration.n);
    }
}

static void term_read_done(void *ctx, int status, uint64_t clock_ms)
{
    struct sim_term_read *read = ctx;
    struct sim_node *n = read->node;

    (void)clock_ms;
    read->node = NULL;
    if (status != 0 || n->dying || n->sim->loss.n_entries > 0) {
        return;
    }
    COVER(read_at_new_term);
    if (replica_applied(n->replica) < read->index) {
        sim_fail(n->sim,
                 "node %u reads at index %" PRIu64 ", but %" PRIu64
                 " was committed before the read began",
                 n->id, replica_applied(n->replica), read->index);
    }
}

/* A stale read is most likely while a former leader has not heard of the new
 * term, and clients rarely hit that moment. The next event of each node starts
 * the round of its read. */
static void read_everywhere(struct sim *sim, uint64_t index)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        struct sim_node *n = &sim->nodes[id];
        struct sim_term_read *read = n->term_reads;

        while (read->node != NULL &&
               read < &n->term_reads[SIM_TERM_READS_MAX - 1]) {
            read++;
        }
        if (n->up && read->node == NULL &&
            replica_read(n->replica, false, term_read_done, read) == 0) {
            *read = (struct sim_term_read){n, index};
        }
    }
}

/* The node reports that its entries through commit are committed. */
static void check_commit(struct sim_node *n, uint64_t commit)
{
    struct sim *sim = n->sim;
    struct sim_check *c = &sim->check;
    const struct raftlog *log = replica_inspect(n->replica).log;
    uint64_t first = raftlog_first_index(log);
    uint64_t last = raftlog_last_index(log);
    uint64_t index = n->commit_checked + 1;

    if (index < first) {
        index = first;
    }
    for (; index <= commit && index <= last && !sim->failed; index++) {
        struct sim_ledger_entry *e = sim_check_entry(c, index);
        uint64_t term = raftlog_term(log, index);
        if (e->term == 0) {
            e->term = term;
            e->committed_in = replica_term(n->replica);
            /* Entry 1 is the agreed first configuration: every initial
             * member writes it itself and calls it committed. */
            if (index > 1) {
                check_majority(sim, n, index, term);
            }
            if (sim->options.term_reads && index > 1 && e[-1].term != term) {
                read_everywhere(sim, index);
            }
            if (index > raftlog_durable_index(log)) {
                COVER(commit_before_own_disk);
            }
            if (index > 1 && !replica_is_leader(n->replica)) {
                COVER(commit_before_leader);
            }
        } else if (e->term != term) {
            sim_fail(sim,
                     "node %u has term %" PRIu64 " at committed index %" PRIu64
                     ", committed was term %" PRIu64,
                     n->id, term, index, e->term);
        }
        n->commit_checked = index;
    }
    if (commit > c->commit) {
        c->commit = commit;
    }
}

/* ---- elections ---- */

/* Leader completeness (Raft figure 3.2): the log of a new leader holds every
 * entry that was committed in an earlier term, if it was not lost. */
static void check_complete(struct sim_node *n, bool elected)
{
    struct sim_check *c = &n->sim->check;
    const struct raftlog *log = replica_inspect(n->replica).log;
    uint64_t first = raftlog_first_index(log);
    uint64_t last = raftlog_last_index(log);

    for (uint64_t i = first; i <= c->commit && !n->sim->failed; i++) {
        const struct sim_ledger_entry *e = sim_check_entry(c, i);
        if (e->term != 0 && e->committed_in < replica_term(n->replica) &&
            (i > last || raftlog_term(log, i) != e->term)) {
            if (elected) {
                (void)sim_data_loss_found(n, i);
                return;
            }
            sim_fail(n->sim,
                     "node %u ends in term %" PRIu64 " without the committed "
                     "entry %" PRIu64 " of term %" PRIu64,
                     n->id, replica_term(n->replica), i, e->term);
        }
    }
}

static void check_leader(struct sim_node *n, uint64_t term)
{
    uint64_t *leader = leader_at(&n->sim->check, term);

    if (*leader != 0 && *leader != n->id) {
        sim_fail(n->sim, "nodes %" PRIu64 " and %u both lead term %" PRIu64,
                 *leader, n->id, term);
    }
    if (*leader == 0) {
        *leader = n->id;
        n->sim->check.n_elections++;
    }
}

bool sim_check_led(const struct sim *sim, unsigned id, uint64_t above)
{
    const struct sim_check *c = &sim->check;

    for (uint64_t term = above + 1; term < c->n_leaders; term++) {
        if (c->leaders[term] == id) {
            return true;
        }
    }
    return false;
}

static void record_vote(struct sim_node *n, uint64_t term, unsigned candidate)
{
    struct sim_check *c = &n->sim->check;
    uint64_t voter = n->daemon != NULL ? n->life.id : n->id;
    size_t n_kept = c->n_votes < VOTES_MAX ? c->n_votes : VOTES_MAX;

    if (c->votes == NULL) {
        c->votes = calloc(VOTES_MAX, sizeof *c->votes);
        assert(c->votes != NULL);
    }
    for (size_t i = 0; i < n_kept; i++) {
        const struct sim_vote *v = &c->votes[i];
        if (v->voter != voter || v->term != term) {
            continue;
        }
        if (v->candidate != candidate) {
            sim_fail(n->sim,
                     "node %u votes for both %u and %u in term %" PRIu64, n->id,
                     v->candidate, candidate, term);
        }
        return;
    }
    c->votes[c->n_votes++ % VOTES_MAX] =
        (struct sim_vote){term, voter, candidate};
}

/* ---- what leaves a node ---- */

/* first: the first field of the message. */
static void cover_sent(const struct wire_frame *frame, enum wire_type type,
                       uint64_t first)
{
    if (type == WIRE_FORWARD) {
        COVER(write_forwarded);
    } else if (type == WIRE_READ_INDEX_RESULT) {
        COVER(read_on_follower);
    } else if (type == WIRE_PERSISTED && first != WIRE_NOTICE_ID) {
        COVER(read_of_offer);
    } else if (type == WIRE_READ_INDEX &&
               frame->head[frame->head_size - 1] != 0) {
        COVER(read_settled);
    }
}

void sim_check_sent(struct sim_node *n, unsigned to,
                    const struct wire_frame *frame)
{
    struct byte_reader r = byte_reader(frame->head, frame->head_size);
    enum wire_type type = byte_get_u8(&r);
    uint64_t term = byte_get_u64(&r);
    bool durable = false; /* the term must be on disk before it leaves */

    cover_sent(frame, type, term);
    if (type == WIRE_APPEND_ENTRIES) {
        durable = true;
        check_leader(n, term);
    } else if (type == WIRE_APPEND_ENTRIES_RESULT) {
        uint64_t rejected = byte_get_u64(&r);
        uint64_t last = byte_get_u64(&r);
        durable = true;
        if (rejected == 0 && term == replica_term(n->replica) &&
            last > raftlog_persisted_index(replica_inspect(n->replica).log)) {
            sim_fail(n->sim,
                     "node %u acknowledges index %" PRIu64
                     ", persisted is %" PRIu64,
                     n->id, last,
                     raftlog_persisted_index(replica_inspect(n->replica).log));
        }
    } else if (type == WIRE_REQUEST_VOTE) {
        bool pre_vote;
        (void)byte_get(&r, 17); /* last index, last term, disrupt */
        pre_vote = byte_get_u8(&r) != 0;
        if (!pre_vote) {
            durable = true;
            record_vote(n, term, n->id);
        }
    } else if (type == WIRE_REQUEST_VOTE_RESULT) {
        bool granted = byte_get_u8(&r) != 0;
        bool pre_vote = byte_get_u8(&r) != 0;
        if (granted && !pre_vote) {
            durable = true;
            record_vote(n, term, to);
            if (n->replica != NULL && replica_is_loading(n->replica)) {
                COVER(vote_while_loading);
            }
        }
    }
    if (durable && term > n->sent_term) {
        n->sent_term = term;
    }
}

/* ---- what a node applies ---- */

static void check_clock(struct sim_node *n, struct sim_ledger_entry *e,
                        uint64_t index)
{
    uint64_t clock_ms = machine_clock(replica_machine(n->replica));
    uint64_t before_ms =
        index > 0 ? sim_check_entry(&n->sim->check, index - 1)->clock_ms : 0;

    if (e->has_hash && e->clock_ms != clock_ms) {
        sim_fail(n->sim,
                 "node %u has clock %" PRIu64 " at index %" PRIu64
                 ", another had %" PRIu64,
                 n->id, clock_ms, index, e->clock_ms);
    }
    if (clock_ms < before_ms && !e->has_hash) {
        sim_ttl_check_rewind(n, before_ms);
    }
    if (clock_ms > sim_clock_bound_ms(n->sim)) {
        sim_fail(n->sim,
                 "node %u has clock %" PRIu64 " at index %" PRIu64
                 ", after %" PRIu64 ", no leader's is above %" PRIu64,
                 n->id, clock_ms, index, before_ms, sim_clock_bound_ms(n->sim));
    }
    e->clock_ms = clock_ms;
}

static void check_hash(struct sim_node *n, struct sim_ledger_entry *e,
                       uint64_t index)
{
    struct checksum128 hash =
        store_hash(machine_store(replica_machine(n->replica)));

    check_clock(n, e, index);
    if (n->is_corrupted) {
        return;
    }
    if (index % STORE_CHECK_ENTRIES == 0) {
        sim_collection_check_store(n);
    }
    if (!e->has_hash) {
        e->has_hash = true;
        e->hash = hash;
    } else if (e->hash.low != hash.low || e->hash.high != hash.high) {
        sim_fail(n->sim,
                 "node %u has another state at index %" PRIu64
                 " than was seen there before",
                 n->id, index);
    }
}

static uint64_t proposal_sum(const struct proposal *p)
{
    uint64_t sum = checksum(&p->request_id, sizeof p->request_id, p->origin);

    sum = checksum(&p->code, sizeof p->code, sum ^ p->clock_ms);
    for (uint32_t i = 1; i < p->argc; i++) {
        sum = checksum(p->argv[i].data, p->argv[i].size, sum + i);
    }
    sum =
        checksum(p->transaction.watches.data, p->transaction.watches.size, sum);
    sum = checksum(p->transaction.commands.data, p->transaction.commands.size,
                   sum);
    sum = checksum(p->effects.list.data, p->effects.list.size, sum);
    return sum | 1;
}

void sim_check_applied(struct sim_node *n, uint64_t index, uint64_t term,
                       const struct proposal *p, const struct buffer *reply)
{
    struct sim_ledger_entry *e = sim_check_entry(&n->sim->check, index);
    uint64_t payload = p != NULL ? proposal_sum(p) : 0;

    if (n->sim->options.trace) {
        sim_trace(n->sim,
                  "n%u applied index=%" PRIu64 " term=%" PRIu64
                  " origin=%" PRIu64 " id=%" PRIx64 " %.*s",
                  n->id, index, term, p != NULL ? p->origin : 0,
                  p != NULL ? p->request_id : 0,
                  p != NULL && p->argc > 1 ? (int)p->argv[1].size : 0,
                  p != NULL && p->argc > 1 ? (const char *)p->argv[1].data
                                           : "");
    }
    if (index <= n->applied_seen) {
        sim_fail(n->sim, "node %u applies index %" PRIu64 " after %" PRIu64,
                 n->id, index, n->applied_seen);
        return;
    }
    if (n->applied_seen != 0 && index != n->applied_seen + 1) {
        sim_fail(n->sim, "node %u skips from index %" PRIu64 " to %" PRIu64,
                 n->id, n->applied_seen, index);
        return;
    }
    n->applied_seen = index;
    if (e->term != 0 && e->term != term) {
        sim_fail(n->sim,
                 "node %u applies index %" PRIu64 " of term %" PRIu64
                 ", committed was term %" PRIu64,
                 n->id, index, term, e->term);
    }
    if (e->has_payload && e->payload != payload) {
        sim_fail(n->sim,
                 "node %u applies another entry at index %" PRIu64
                 " than was applied before",
                 n->id, index);
    }
    if (!e->has_payload) {
        e->timestamp = n->sim->timestamps.last;
        n->sim->check.n_applied++;
    }
    if (!e->has_payload && p != NULL) {
        sim_admin_applied(n->sim, p, index);
        sim_queue_applied(n, index, p, reply);
    }
    if (!e->has_payload && p != NULL && p->kind == PROPOSAL_EFFECTS) {
        sim_script_applied(n, p, index);
    }
    if (!e->has_payload && p != NULL && n->replica != NULL) {
        sim_ttl_applied(n->sim, p, machine_clock(replica_machine(n->replica)));
    }
    if (!e->has_payload && n->replica != NULL) {
        sim_collection_applied(n, p, reply);
    }
    if (!e->has_payload && p != NULL && n->replica != NULL) {
        const char *excess =
            cost_check_end(&n->cost, replica_machine(n->replica), p, reply);

        if (excess != NULL) {
            sim_fail(n->sim, "entry %" PRIu64 " takes %s", index, excess);
        }
    }
    e->has_payload = true;
    e->payload = payload;
    /* Not here when replica_open applies: the replica is not known yet. */
    if (n->replica != NULL) {
        check_hash(n, e, index);
        sim_data_loss_applied(n, index);
    }
}

void sim_check_snapshot_installed(struct sim_node *n, uint64_t index,
                                  uint64_t term)
{
    struct sim_ledger_entry *e = sim_check_entry(&n->sim->check, index);

    if (index < n->applied_seen) {
        sim_fail(n->sim,
                 "node %u jumps back from index %" PRIu64 " to %" PRIu64, n->id,
                 n->applied_seen, index);
    }
    n->applied_seen = index;
    if (e->term != 0 && e->term != term) {
        sim_fail(n->sim,
                 "node %u installs a snapshot at index %" PRIu64
                 " of term %" PRIu64 ", committed was term %" PRIu64,
                 n->id, index, term, e->term);
    }
    if (n->replica != NULL) {
        struct store_counts counts;
        store_get_counts(machine_store(replica_machine(n->replica)), &counts);
        if (counts.n_elements > 0) {
            COVER(elements_installed);
        }
        sim_queue_node_jumps(n);
        sim_collection_check_store(n);
        check_hash(n, e, index);
        sim_data_loss_applied(n, index);
    }
}

/* ---- after each event ---- */

static void check_compression(struct sim_node *n)
{
    const struct raftlog *log = replica_inspect(n->replica).log;
    const struct frame_write *w = &log->commit.frame;

    n->sim->has_served_level |= service_level(n->service) >= LEVEL_7;
    if (!log->active->may_compress) {
        return;
    }
    if (!n->sim->has_served_level) {
        sim_fail(n->sim, "node %u compresses its log below level 7", n->id);
    }
    if (!log->segments->may_compress) {
        COVER(log_segments_mixed);
    }
    if (w->active && (w->header.flags & FRAME_COMPRESSED)) {
        COVER(log_frame_compressed);
    } else if (w->active && w->header.frame_bytes > log->align) {
        COVER(log_frame_left_plain);
    }
}

static void cover_log(struct sim_node *n)
{
    struct raftlog_stats stats;
    uint64_t first = raftlog_first_index(replica_inspect(n->replica).log);

    check_compression(n);
    replica_log_stats(n->replica, &stats);
    if (stats.n_truncations > n->truncations_seen) {
        COVER(log_truncated);
        sim_failpoint_truncated(n);
    }
    if (stats.n_segments > n->segments_seen && n->segments_seen > 0) {
        COVER(log_rotated);
    }
    if (first > n->log_first_seen && n->log_first_seen > 0) {
        COVER(log_released);
    }
    if (stats.no_space) {
        COVER(disk_full_refused);
    }
    n->truncations_seen = stats.n_truncations;
    n->segments_seen = stats.n_segments;
    n->log_first_seen = first;
}

static void cover_expiry(struct sim_node *n)
{
    struct replica_status status;

    replica_status(n->replica, &status);
    if (status.n_expired > n->expired_seen) {
        COVER(key_swept);
    }
    n->expired_seen = status.n_expired;
    if (status.role == REPLICA_LEADER &&
        n->leader->expiry.clock_ms > sim_node_wall_ms(n)) {
        COVER(leader_clock_ahead);
    }
}

/* Entries that were not even handed to the disk, or are still on their way,
 * are not durable, whatever was true before the log was cut */
static void check_durable(struct sim_node *n)
{
    const struct raftlog *log = replica_inspect(n->replica).log;
    const struct frame_write *w = &log->commit.frame;
    uint64_t durable = raftlog_persisted_index(log);

    if (durable > raftlog_durable_index(log)) {
        COVER(persisted_before_durable);
    }

    if (durable >= log->commit.unframed_first ||
        (w->active && w->header.n_entries > 0 &&
         durable >= w->header.first_index &&
         w->last >= w->header.first_index)) {
        sim_fail(n->sim,
                 "node %u calls index %" PRIu64
                 " durable, which is not on its disk yet",
                 n->id, durable);
    }
}

/* When it is elected, even if it crashes in the same event: what it wrote as a
 * leader stays. */
void sim_check_elected(struct sim_node *n)
{
    if (n->replica != NULL && !n->was_leader && !n->life.is_stray) {
        check_leader(n, replica_term(n->replica));
        check_complete(n, true);
        n->was_leader = true;
    }
}

void sim_check_node(struct sim_node *n)
{
    struct replica *r = n->replica;
    uint64_t commit = replica_inspect(r).commit;
    uint64_t last = raftlog_last_index(replica_inspect(r).log);
    bool leads = replica_is_leader(r);

    if (commit < n->commit_seen) {
        sim_fail(n->sim,
                 "node %u takes its commit index back from %" PRIu64
                 " to %" PRIu64,
                 n->id, n->commit_seen, commit);
    }
    if (last < commit && !replica_inspect(r).installing) {
        sim_fail(n->sim,
                 "node %u has cut its log to %" PRIu64
                 ", below its commit index %" PRIu64,
                 n->id, last, commit);
    }
    if (replica_applied(r) > commit) {
        sim_fail(n->sim,
                 "node %u has applied %" PRIu64 ", committed is %" PRIu64,
                 n->id, replica_applied(r), commit);
    }
    /* Before anything is committed: it may lack what was lost. */
    if (leads) {
        check_leader(n, replica_term(r));
        sim_check_elected(n);
    }
    n->was_leader = leads;
    if (commit > n->commit_checked) {
        check_commit(n, commit);
    }
    n->commit_seen = commit;
    n->lossy = n->lossy && replica_inspect(r).voting_suspended;
    n->life.lost_power &= replica_inspect(r).voting_suspended;
    sim_data_loss_watch(n);
    check_durable(n);
    sim_queue_check_node(n);
    cover_log(n);
    cover_expiry(n);
}

/* The node has removed what was damaged, and does not vote. */
static void check_repaired(struct sim_node *n)
{
    const struct raftlog *log = replica_inspect(n->replica).log;

    if (n->was_damaged && replica_inspect(n->replica).voting_suspended) {
        COVER(corruption_repaired);
        n->corruption.path[0] = '\0';
        sim_data_loss_damaged(n);
        n->durable_index = n->persisted_index = 0;
    }
    /* The damage has cut the chain before a reset of the log became durable.
     * The entries in between were committed without this node. */
    if (n->was_damaged && n->had_empty_log &&
        raftlog_first_index(log) <= raftlog_last_index(log) &&
        raftlog_last_index(log) < n->persisted_index) {
        n->durable_index = n->persisted_index = 0;
    }
    n->was_damaged = false;
}

void sim_check_started(struct sim_node *n)
{
    struct replica *r = n->replica;
    struct sim_ledger_entry *e;

    n->truncations_seen = 0;
    check_repaired(n);
    if (n->data_was_lost) {
        n->data_was_lost = false;
    } else {
        uint64_t last = raftlog_last_index(replica_inspect(r).log);
        /* A node that reports the loss of what it had not synced may lose it,
         * for example to a damaged page after a failed sync. */
        bool has_cause =
            n->had_power_failure || n->disk.stats.n_errors_injected > 0;
        uint64_t kept = has_cause && replica_inspect(r).voting_suspended
                            ? n->durable_index
                            : n->persisted_index;
        if (last < kept) {
            sim_fail(n->sim,
                     "node %u restarts with last index %" PRIu64
                     ", but %" PRIu64 " was there",
                     n->id, last, kept);
        }
        if (n->lossy && !replica_inspect(r).voting_suspended &&
            replica_n_voters(r) > 1) {
            sim_fail(n->sim,
                     "node %u lost entries, but its voting is not suspended",
                     n->id);
        }
        if (replica_term(r) < n->sent_term) {
            sim_fail(n->sim,
                     "node %u restarts in term %" PRIu64
                     " after it sent messages of term %" PRIu64,
                     n->id, replica_term(r), n->sent_term);
        }
    }
    sim_collection_check_store(n);
    n->applied_seen = replica_applied(r);
    if (n->applied_seen > 0) {
        e = sim_check_entry(&n->sim->check, n->applied_seen);
        check_hash(n, e, n->applied_seen);
    }
    sim_data_loss_applied(n, n->applied_seen);
}

/* An event that ends in a crash is not checked, but the entries that it has
 * applied are committed. */
static void record_last_commits(struct sim_node *n)
{
    struct sim_check *c = &n->sim->check;
    const struct raftlog *log = replica_inspect(n->replica).log;

    for (uint64_t i = n->commit_checked + 1; i <= n->applied_seen; i++) {
        struct sim_ledger_entry *e = sim_check_entry(c, i);
        if (e->has_payload && e->term == 0) {
            e->term = raftlog_term(log, i);
            e->committed_in = replica_term(n->replica);
            c->commit = i > c->commit ? i : c->commit;
        }
    }
}

void sim_check_crashed(struct sim_node *n)
{
    if (n->life.is_stray || replica_inspect(n->replica).log == NULL) {
        return; /* without a log, it was entering a cluster */
    }
    record_last_commits(n);
    n->durable_index = raftlog_durable_index(replica_inspect(n->replica).log);
    n->persisted_index =
        raftlog_persisted_index(replica_inspect(n->replica).log);
    n->had_empty_log = n->persisted_index <
                       raftlog_first_index(replica_inspect(n->replica).log);
    sim_data_loss_check(n, n->durable_index, n->persisted_index);
}

/* ---- the end ---- */

bool sim_check_is_member(struct sim *sim, unsigned id)
{
    const struct sim_node *leader = sim_leader(sim);

    if (leader == NULL || sim->options.n_members == sim->options.n_nodes) {
        return true;
    }
    for (unsigned i = 0;
         i < replica_inspect(leader->replica).raft->configuration.n; i++) {
        if (member_number(replica_inspect(leader->replica)
                              .raft->configuration.servers[i]
                              .id) == id) {
            return true;
        }
    }
    return false;
}

bool sim_check_converged(struct sim *sim)
{
    const struct sim_node *first = NULL;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        const struct sim_node *n = &sim->nodes[id];
        if (!sim_check_is_member(sim, id)) {
            continue;
        }
        if (!n->up) {
            return false;
        }
        if (replica_applied(n->replica) != replica_inspect(n->replica).commit ||
            replica_inspect(n->replica).commit < sim->check.commit) {
            return false;
        }
        if (first != NULL &&
            replica_applied(n->replica) != replica_applied(first->replica)) {
            return false;
        }
        first = n;
    }
    return true;
}

/* A leader that can write leaves nothing for long that is due. */
static void check_swept(struct sim *sim)
{
    const struct sim_node *n = sim_leader(sim);
    struct store_stats stats = {.next_expiry_ms = 0};
    uint64_t next_ms;

    if (n != NULL) {
        machine_get_stats(replica_machine(n->replica), &stats);
    }
    next_ms = stats.next_expiry_ms;
    if (next_ms != 0 &&
        next_ms + SWEPT_WITHIN_MS < cluster_time_now(n->replica)) {
        sim_fail(sim,
                 "leader %u has left a key that expired at %" PRIu64
                 ", its time is %" PRIu64,
                 n->id, next_ms, cluster_time_now(n->replica));
    }
}

static bool is_verified(struct replica *r)
{
    struct replica_status status;

    replica_status(r, &status);
    return status.verified_index > 0;
}

static void check_level(struct sim_node *n)
{
    if (service_level(n->service) != LEVEL_MAX) {
        sim_fail(n->sim, "node %u ends with feature level %u", n->id,
                 service_level(n->service));
    }
}

void sim_check_final(struct sim *sim)
{
    const struct checksum128 *hash = NULL;
    struct checksum128 hashes[SIM_NODES_MAX + 1];

    for (unsigned id = 1; id <= sim->options.n_nodes && !sim->failed; id++) {
        struct sim_node *n = &sim->nodes[id];
        if (!n->up || n->life.is_stray) {
            continue;
        }
        n->commit_checked = 0;
        check_commit(n, replica_inspect(n->replica).commit);
        if (!sim_check_is_member(sim, id)) {
            continue; /* Where it was when it was removed. */
        }
        check_complete(n, false);
        sim_collection_check_store(n);
        if (replica_n_voters(n->replica) > 1 && is_verified(n->replica)) {
            COVER(state_verified);
        }
        check_level(n);
        hashes[id] = store_hash(machine_store(replica_machine(n->replica)));
        if (hash != NULL &&
            (hash->low != hashes[id].low || hash->high != hashes[id].high)) {
            sim_fail(sim, "node %u ends with another state than the others",
                     id);
        }
        hash = &hashes[id];
    }
    check_swept(sim);
    sim_queue_check_final(sim);
}
