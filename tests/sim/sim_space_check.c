/* The verdicts of sim_space.h. The numbers are those of the manual. */
#include "tests/sim/sim_space_private.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "cli/backup/load/state.h"
#include "raftlog/identity.h"
#include "util/number.h"

enum {
    PROBES_IN_A_ROW = 10, /* that succeed when a cluster has recovered */
    /* A node cannot see that a quota was raised, so it may try again at times.
     */
    FAILED_SNAPSHOTS_MAX = 3
};
static const uint64_t volume_bytes_min = 10 * MIB;
/* The log stays for 30 s, of which a reader needs some to connect. */
static const uint64_t short_absence_us = 27 * SECOND;
static const uint64_t backup_absence_us = 590 * SECOND;
/* Until a node has measured its disk, and until it has reported that. */
static const uint64_t tick_us = 110 * MS, report_us = 500 * MS;
static const uint64_t recovery_us = 30 * SECOND, poll_us = 100 * MS;

/* ---- reports ---- */

static uint64_t kib_below(const struct sim_disk *d, const char *folder)
{
    uint64_t sum = 0, size = 0;

    for (size_t i = sim_disk_n_files(d); i > 0; i--) {
        if (strstr(sim_disk_file(d, i - 1, &size), folder) != NULL) {
            sum += size;
        }
    }
    return sum / KIB;
}

void space_describe(const struct sim_space *s, char *out, size_t size)
{
    size_t at =
        (size_t)snprintf(out, size, "KiB: data=%" PRIu64, s->data_bytes / KIB);

    for (unsigned id = 1; id <= s->n_nodes && at < size; id++) {
        const struct sim_node *n = &s->sim->nodes[id];
        const struct sim_disk *d = &n->disk;
        bool has_quota = d->volume->quota_bytes > 0;

        at += (size_t)snprintf(
            out + at, size - at,
            "; n%u%s log=%" PRIu64 " (pool=%" PRIu64 ") snapshots=%" PRIu64
            " %s=%" PRIu64,
            id, n == sim_leader(s->sim) ? " leads" : "", kib_below(d, "/log/"),
            kib_below(d, "/pool/"), kib_below(d, "/snapshots/"),
            has_quota ? "quota" : "free",
            (has_quota ? d->volume->quota_bytes : sim_volume_free_bytes(d)) /
                KIB);
    }
}

void space_fail(struct sim_space *s, const char *format, ...)
{
    char text[SIM_FAILURE_MAX], sizes[SIM_FAILURE_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    space_describe(s, sizes, sizeof sizes);
    sim_fail(s->sim, "%s; %s", text, sizes);
}

/* ---- what the volumes allow ---- */

static const struct sim_volume *volume_of(const struct sim_space *s,
                                          unsigned id)
{
    return s->sim->nodes[id].disk.volume;
}

static unsigned n_sharing(const struct sim_space *s, unsigned id)
{
    unsigned n = 1;

    for (unsigned other = 1; other <= s->n_nodes; other++) {
        n += other != id && volume_of(s, other) == volume_of(s, id);
    }
    return n;
}

/* The node's part of the space that other programs and a quota leave. */
static uint64_t share_bytes(const struct sim_space *s, unsigned id)
{
    const struct sim_volume *v = volume_of(s, id);
    uint64_t bytes = number_excess(v->size_bytes, v->foreign_bytes);

    if (v->quota_bytes > 0) {
        bytes = number_min(bytes, v->quota_bytes);
    }
    return v->is_hogged ? 0 : bytes / n_sharing(s, id);
}

/* PRODUCTION.md advises four times the data. DISKS.md promises 30% of a
 * volume that the node can measure. */
uint64_t space_data_max(const struct sim_space *s, unsigned id)
{
    uint64_t bytes = share_bytes(s, id);
    bool is_plain = n_sharing(s, id) == 1 && volume_of(s, id)->quota_bytes == 0;

    return bytes < volume_bytes_min ? 0 : bytes * (is_plain ? 30 : 25) / 100;
}

static bool fits(const struct sim_space *s, unsigned id)
{
    return s->data_bytes < space_data_max(s, id);
}

/* Whether each node could keep all that was ever written, four times. */
static bool has_space_to_spare(const struct sim_space *s)
{
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        if (s->nodes[id].is_strained ||
            share_bytes(s, id) < volume_bytes_min + 4 * s->logged_bytes) {
            return false;
        }
    }
    return true;
}

void space_note_strain(struct sim_space *s, uint64_t more)
{
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        /* A node finds such a quota only when it reaches it. */
        s->nodes[id].is_strained |= volume_of(s, id)->quota_bytes > 0 &&
                                    !s->sim->nodes[id].expects_quota;
        s->nodes[id].is_strained |=
            s->data_bytes + more >= space_data_max(s, id);
    }
}

static bool has_sound_majority(const struct sim_space *s)
{
    unsigned n = 0;

    for (unsigned id = 1; id <= s->n_nodes; id++) {
        n += !s->nodes[id].is_strained && !s->nodes[id].is_away;
    }
    return n > s->n_nodes / 2;
}

/* Whether space can have run out without a warning. */
static bool has_hidden_limit(const struct sim_space *s)
{
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        const struct sim_volume *v = volume_of(s, id);

        if (v->is_hogged || v->foreign_bytes > 0 || v->quota_bytes > 0) {
            return true;
        }
    }
    return false;
}

/* ---- writes ---- */

static void cover_success(struct sim_space *s, enum space_write kind,
                          unsigned leader)
{
    s->sim->n_acknowledged++;
    if (kind == SPACE_FLUSH && !has_sound_majority(s)) {
        COVER(volumes_full_flushed);
    } else if (kind == SPACE_DEL && !has_sound_majority(s)) {
        COVER(volumes_full_deleted);
    } else if (s->nodes[leader].is_strained ||
               s->data_bytes < space_data_max(s, leader) / 4 * 3) {
        return;
    } else if (n_sharing(s, leader) > 1) {
        COVER(volumes_sized_shared);
    } else if (volume_of(s, leader)->quota_bytes > 0) {
        COVER(volumes_sized_quota);
    } else {
        COVER(volumes_sized_own);
    }
}

/* Whether the write was sent before the leader could know that another program
 * had taken the space; see "Full followers" in reference/DISKS.md. */
static bool is_unwarned(const struct sim_space *s)
{
    uint64_t taken_us = 0;

    for (unsigned id = 1; id <= s->n_nodes; id++) {
        taken_us = number_max(taken_us, volume_of(s, id)->taken_us);
    }
    return !has_sound_majority(s) && taken_us > 0 &&
           s->call.sent_us < taken_us + (s->n_nodes > 1 ? report_us : tick_us);
}

static void check_unknown(struct sim_space *s, enum space_write kind,
                          const char *reply)
{
    if (is_unwarned(s)) {
        s->may_lack_reserve = true;
        s->stuck_elections = s->sim->check.n_elections;
        COVER(volumes_write_uncommitted);
        s->stuck_index = s->sim->check.commit + 1;
    } else if (kind != SPACE_FLUSH || s->sim->check.commit >= s->stuck_index) {
        space_fail(s, "a write is neither applied nor refused: %s", reply);
    }
}

void space_check_reply(struct sim_space *s, enum space_write kind,
                       unsigned leader, const char *reply)
{
    const struct sim_node *now = sim_leader(s->sim), *via = s->call.node;
    bool is_leader_strained = s->nodes[leader].is_strained ||
                              (now != NULL && s->nodes[now->id].is_strained);

    if (reply[0] != '-') {
        s->may_lack_reserve = is_unwarned(s);
        cover_success(s, kind, leader);
        return;
    }
    sim_trace(s->sim, "n%u replies %s", via->id, reply);
    if (!is_leader_strained && has_sound_majority(s)) {
        space_fail(s, "a write within the sizing fails: %s", reply);
    } else if (via != now && s->nodes[via->id].is_strained) {
        /* A full leader has handed over, and may not learn the result. */
    } else if (strncmp(reply, "-UNKNOWN", 8) == 0) {
        check_unknown(s, kind, reply);
    } else if (kind != SPACE_SET && !has_hidden_limit(s)) {
        space_fail(s, "a deletion is refused: %s", reply);
    } else if (is_leader_strained) {
        COVER(volumes_leader_full);
    } else {
        COVER(volumes_followers_full);
    }
}

/* ---- readers of the log ---- */

void space_check_backup(struct sim_space *s, bool has_gap)
{
    const struct space_backup *b = &s->backup;
    uint64_t away_us = s->sim->clock.now_us - b->round_us;
    uint64_t n_missed = s->sim->check.commit - b->index;
    bool is_kept =
        away_us <= (b->has_seen_restart ? short_absence_us : backup_absence_us);

    if (!is_kept || b->has_seen_strain || !has_space_to_spare(s)) {
        sim_cover_counts[SIM_COVER_volumes_backup_given_up] += has_gap;
    } else if (has_gap) {
        space_fail(s,
                   "the backup has a gap: it was away for %" PRIu64
                   " ms and %" PRIu64 " entries",
                   away_us / MS, n_missed);
    } else if (b->has_seen_restart) {
        COVER(volumes_backup_after_restart);
    }
}

void space_note_return(struct sim_space *s, unsigned id)
{
    struct space_node *n = &s->nodes[id];

    n->may_need_snapshot |=
        !has_space_to_spare(s) ||
        s->sim->clock.now_us - n->left_us > short_absence_us ||
        s->sim->check.commit - n->left_index >=
            s->sim->options.trailing_entries;
    if (!n->may_need_snapshot) {
        COVER(volumes_short_absence);
    } else if (n->is_strained && !s->sim->nodes[id].up) {
        COVER(volumes_full_restarted);
    }
}

/* ---- recovery ---- */

/* A node that has space, but has not applied this entry; 0: none. */
static unsigned find_lagging(const struct sim_space *s, uint64_t index)
{
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        const struct sim_node *n = &s->sim->nodes[id];

        if (!s->nodes[id].is_away && fits(s, id) &&
            (!n->up || replica_is_loading(n->replica) ||
             sim_node_is_in_entry(n) || replica_applied(n->replica) < index)) {
            return id;
        }
    }
    return 0;
}

static void check_returned(struct sim_space *s, unsigned id)
{
    struct space_node *node = &s->nodes[id];
    struct sim_node *n = &s->sim->nodes[id];

    if (n->n_installed > node->n_installed) {
        if (node->is_strained) {
            COVER(volumes_full_follower_returned);
        } else if (node->may_need_snapshot || !has_space_to_spare(s)) {
            COVER(volumes_snapshot_fetched);
        } else {
            space_fail(s, "a short absence costs a snapshot: node %u", id);
        }
    }
    node->n_installed = n->n_installed;
    node->may_need_snapshot = false;
    space_check_keys(s, n);
}

static void check_all_returned(struct sim_space *s, uint64_t index)
{
    if (find_lagging(s, index) != 0) {
        space_fail(s, "a follower does not return: node %u",
                   find_lagging(s, index));
    }
    for (unsigned id = 1; id <= s->n_nodes && !s->sim->failed; id++) {
        if (!s->nodes[id].is_away && fits(s, id)) {
            check_returned(s, id);
        }
    }
}

void space_caught_up(struct sim_space *s, uint64_t unused)
{
    uint64_t limit_us = s->sim->clock.now_us + recovery_us;
    uint64_t index = s->sim->check.commit;

    (void)unused;
    while (!s->sim->failed && find_lagging(s, index) != 0 &&
           s->sim->clock.now_us < limit_us) {
        space_wait(s, poll_us);
    }
    check_all_returned(s, index);
}

void space_recovered(struct sim_space *s, uint64_t unused)
{
    uint64_t limit_us = s->sim->clock.now_us + recovery_us, index;
    unsigned n_good = 0;

    (void)unused;
    do {
        n_good = space_probe(s) ? n_good + 1 : 0;
        index = s->sim->check.commit;
        space_wait(s, poll_us);
    } while (!s->sim->failed && s->sim->clock.now_us < limit_us &&
             (n_good < PROBES_IN_A_ROW || find_lagging(s, index) != 0));
    if (n_good == 0) {
        space_fail(s, "writes do not resume");
    }
    check_all_returned(s, index);
    if (!s->sim->failed && !has_sound_majority(s)) {
        COVER(volumes_writes_resumed);
    }
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        s->backup.has_seen_strain |= s->nodes[id].is_strained;
        s->nodes[id].is_strained &= s->nodes[id].is_away || !fits(s, id);
    }
}

void space_readable(struct sim_space *s, uint64_t unused)
{
    uint64_t limit_us = s->sim->clock.now_us + recovery_us / 2;

    (void)unused;
    while (!s->sim->failed &&
           space_ask(s, space_leader(s), "STRLEN d00001")[0] != ':') {
        /* A new leader must commit an entry before it confirms a read. */
        if (s->sim->check.commit < s->stuck_index &&
            s->sim->check.n_elections > s->stuck_elections) {
            return;
        }
        if (s->sim->clock.now_us >= limit_us) {
            space_fail(s, "reads fail: %s", s->call.replies[0]);
        }
        space_wait(s, poll_us);
    }
}

/* ---- files ---- */

void space_resting(struct sim_space *s, uint64_t unused)
{
    uint64_t before[SIM_NODES_MAX + 1] = {0};

    (void)unused;
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        before[id] = s->sim->nodes[id].disk.stats.n_snapshots_refused;
    }
    space_wait(s, recovery_us);
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        uint64_t n =
            s->sim->nodes[id].disk.stats.n_snapshots_refused - before[id];

        if (n > FAILED_SNAPSHOTS_MAX) {
            space_fail(s,
                       "a failed job is repeated unchanged: %" PRIu64
                       " times at node %u",
                       n, id);
        } else if (before[id] > 0) {
            COVER(volumes_failed_job_rests);
        }
    }
}

void space_small(struct sim_space *s, uint64_t bytes)
{
    space_wait(s, 60 * SECOND);
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        if (kib_below(&s->sim->nodes[id].disk, "/") > bytes / KIB) {
            space_fail(s,
                       "the log is not small after a minute: node %u has more "
                       "than %" PRIu64 " KiB",
                       id, bytes / KIB);
        }
    }
    COVER(volumes_log_small);
}

void space_undo(struct sim_space *s, unsigned id, uint64_t unused)
{
    struct checksum128 wanted =
        sim_check_entry(&s->sim->check, s->undo_index)->hash;
    struct identity identity = {.node_id = id}; /* which the daemon writes */
    struct state state = {0};
    struct err_info info;
    char dir[32];

    (void)unused;
    (void)snprintf(dir, sizeof dir, "/n%u/data", id);
    memcpy(identity.cluster_id, "simulated-clustr", sizeof identity.cluster_id);
    if (identity_write(dir, &identity, &info) != 0 ||
        state_load(dir, s->undo_index, &state, &info) != 0) {
        space_fail(s, "a deletion cannot be undone: %s", info.message);
    } else if (store_hash(state.store).low != wanted.low) {
        space_fail(s, "a deletion cannot be undone: %s has another state", dir);
    } else {
        COVER(volumes_deletion_undone);
    }
    state_close(&state);
}

void space_check_end(struct sim_space *s)
{
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        const struct sim_disk_stats *d = &s->sim->nodes[id].disk.stats;

        sim_cover_counts[SIM_COVER_volumes_enospc] += d->n_without_space;
        sim_cover_counts[SIM_COVER_volumes_edquot] += d->n_over_quota;
    }
    if (s->n_measuring > 0) {
        space_fail(s, "writes measure the free space: %" PRIu64,
                   s->n_measuring);
    }
}
