#include "bench/cluster/storage.h"

#include <stdlib.h>
#include <string.h>

#include "cli/cluster/info.h"
#include "util/number.h"

enum { AWAY_INTERVALS = 3 };

static bool has_field(const char *info, const char *name)
{
    char text[24];
    return info_text(info, name, text, sizeof text)[0] != '\0';
}

static uint64_t field(const char *info, const char *name)
{
    char text[24];
    return strtoull(info_text(info, name, text, sizeof text), NULL, 10);
}

static struct storage_facts parse(const char *info)
{
    struct storage_facts f = {
        .id = field(info, "node_id"),
        .leader = field(info, "raft_leader_id"),
        .term = field(info, "raft_term"),
        .first = field(info, "log_first_index"),
        .last = field(info, "raft_last_index"),
        .commit = field(info, "raft_commit_index"),
        .applied = field(info, "raft_applied_index"),
        .snapshot_index = field(info, "snapshot_index"),
        .used_bytes = field(info, "log_used_bytes"),
        .disk_bytes = field(info, "log_size_bytes"),
        .entry_bytes =
            field(info, "log_payload_bytes") + field(info, "log_pending_bytes"),
        .frame_bytes = field(info, "log_written_bytes"),
        .written_bytes = {field(info, "snapshot_base_stored_bytes"),
                          field(info, "snapshot_delta_stored_bytes"),
                          field(info, "snapshot_merge_stored_bytes")},
        .base_bytes = field(info, "snapshot_fetched_base_bytes"),
        .delta_bytes = field(info, "snapshot_fetched_delta_bytes"),
        .is_writing = field(info, "snapshot_in_progress") != 0,
        .is_installing = field(info, "snapshot_install_in_progress") != 0,
        .is_suspended = field(info, "voting_suspended") != 0};
    info_text(info, "run_id", f.run_id, sizeof f.run_id);
    info_text(info, "version", f.release, sizeof f.release);
    return f;
}

/* The size of the log up to the snapshot's index. Nodes do not report it, so
 * interpolate between the two replies around that index. */
static uint64_t covered_bytes(const struct storage_node *n)
{
    const struct storage_facts *f = &n->now;
    struct {
        uint64_t index, offset;
    } low = {f->first - 1, 0}, high = {f->last, f->used_bytes}, at;
    if (f->first == 0 || f->snapshot_index < f->first) {
        return 0;
    }
    if (f->snapshot_index >= f->last) {
        return f->used_bytes;
    }
    for (unsigned i = n->n_sizes; i-- > 0 && n->sizes[i].last >= f->first;) {
        at.index = n->sizes[i].last;
        at.offset =
            number_excess(f->used_bytes, n->end_bytes - n->sizes[i].end_bytes);
        if (at.index <= f->snapshot_index) {
            low = at;
            break;
        }
        high = at;
    }
    double share = (double)(f->snapshot_index - low.index) /
                   (double)(high.index - low.index);
    return low.offset + (uint64_t)(share * (double)(high.offset - low.offset));
}

static void add_size(struct storage_node *n, uint64_t now)
{
    if (n->n_sizes > 0 &&
        now < n->sizes[n->n_sizes - 1].at +
                  (STORAGE_INTERVAL_NS * 3 / 4 << n->n_halvings)) {
        return;
    }
    if (n->n_sizes == STORAGE_SIZES_MAX) { /* of each pair, the larger stays */
        n->n_sizes /= 2;
        n->n_halvings++;
        for (unsigned i = 0; i < n->n_sizes; i++) {
            struct storage_size a = n->sizes[2 * i], b = n->sizes[2 * i + 1];
            n->sizes[i] = a.used_bytes > b.used_bytes ? a : b;
            n->sizes[i].follows_gap = a.follows_gap || b.follows_gap;
        }
    }
    n->sizes[n->n_sizes] =
        (struct storage_size){.at = now,
                              .used_bytes = n->now.used_bytes,
                              .disk_bytes = n->now.disk_bytes,
                              .covered_bytes = covered_bytes(n),
                              .last = n->now.last,
                              .end_bytes = n->end_bytes,
                              .follows_gap = n->has_restarted};
    n->n_sizes++;
    n->has_restarted = false;
}

static void add_snapshots(struct storage *s, struct storage_node *n,
                          const struct storage_facts *f, uint64_t now)
{
    bool has_ended = !f->is_writing;
    for (enum storage_kind kind = 0; kind < STORAGE_KINDS; kind++) {
        uint64_t bytes =
            number_excess(f->written_bytes[kind], n->now.written_bytes[kind]);
        if (bytes > 0 && s->n_snapshots < STORAGE_EVENTS_MAX) {
            s->snapshots[s->n_snapshots++] = (struct storage_snapshot){
                (unsigned)f->id, kind, n->idle_at, now, bytes};
            has_ended |= kind != STORAGE_MERGE;
        }
    }
    n->idle_at = has_ended ? now : n->idle_at;
}

/* ---- returns ---- */

static void add_return(struct storage *s, const struct storage_node *n,
                       const struct storage_facts *f, uint64_t now)
{
    const struct storage_facts *b = &n->before;
    uint64_t base = number_excess(f->base_bytes, b->base_bytes);
    uint64_t deltas = number_excess(f->delta_bytes, b->delta_bytes);
    struct storage_return r = {
        .node = (unsigned)f->id,
        .by = base > 0     ? "base"
              : deltas > 0 ? "deltas"
                           : "entries",
        .from = n->back_at,
        .to = now,
        .entry_bytes = number_excess(f->entry_bytes, b->entry_bytes),
        .snapshot_bytes = base + deltas};
    if (s->n_returns < STORAGE_EVENTS_MAX) {
        s->returns[s->n_returns++] = r;
    }
}

static void follow_return(struct storage *s, struct storage_node *n,
                          const struct storage_facts *f, uint64_t now)
{
    if (f->leader == 0 || f->term < s->term) {
        return;
    }
    if (n->back_at == 0 && (f->last != n->before.last || f->is_installing ||
                            f->applied >= s->commit)) {
        n->back_at = now - STORAGE_AWAY_INTERVAL_NS;
    }
    if (f->applied >= s->commit && !f->is_suspended && !f->is_installing) {
        n->is_away = false;
        /* If it has led all the time, only its replies were missing. */
        if (f->leader != f->id || f->term != n->before.term) {
            add_return(s, n, f, now);
        }
    }
}

/* A node has reported a new commit. Find those that do not follow. */
static void find_absent(struct storage *s)
{
    for (unsigned i = 0; i < s->n_nodes; i++) {
        struct storage_node *n = &s->nodes[i];
        if (n->now.id != 0 && !n->is_away && !n->is_ignored &&
            ++n->n_missed > AWAY_INTERVALS * s->n_nodes) {
            n->is_away = true;
            n->before = n->now;
            n->back_at = 0;
        }
    }
}

void storage_take(struct storage *s, unsigned position, const char *info,
                  uint64_t connected_at, uint64_t now)
{
    struct storage_node *n = &s->nodes[position];
    struct storage_facts f = parse(info);
    if (f.id == 0 || !has_field(info, "snapshot_base_stored_bytes")) {
        return;
    }
    s->n_nodes = (unsigned)number_max(s->n_nodes, position + 1);
    /* A time without replies, as of a frozen node, is no part of a snapshot. */
    if ((n->is_away || n->is_ignored) &&
        now > n->replied_at + STORAGE_INTERVAL_NS) {
        n->idle_at = now - STORAGE_AWAY_INTERVAL_NS;
    }
    n->replied_at = now;
    n->is_ignored = false;
    if (n->now.id == 0) {
        n->now = f;
        n->idle_at = now;
    } else if (strcmp(f.run_id, n->now.run_id) != 0) {
        n->before =
            (struct storage_facts){.snapshot_index = n->now.snapshot_index};
        n->now = n->before;
        n->is_away = n->has_restarted = true;
        n->back_at = n->idle_at = connected_at;
    }
    if (f.applied != n->now.applied || f.applied >= s->commit) {
        n->n_missed = 0;
    }
    if (n->is_away) {
        follow_return(s, n, &f, now);
    } else if (f.commit > n->now.commit) {
        find_absent(s);
    }
    s->commit = number_max(s->commit, f.commit);
    s->term = number_max(s->term, f.leader != 0 ? f.term : 0);
    add_snapshots(s, n, &f, now);
    n->end_bytes += number_excess(f.frame_bytes, n->now.frame_bytes);
    n->now = f;
    add_size(n, now);
}

void storage_ignore(struct storage *s, unsigned position)
{
    s->nodes[position].is_ignored = true;
}

uint64_t storage_interval_ns(const struct storage *s, unsigned position)
{
    return s->nodes[position].is_away ? STORAGE_AWAY_INTERVAL_NS
                                      : STORAGE_INTERVAL_NS;
}

uint64_t storage_log_peak(const struct storage *s)
{
    uint64_t peak = 0;
    for (unsigned i = 0; i < s->n_nodes; i++) {
        for (unsigned j = 0; j < s->nodes[i].n_sizes; j++) {
            peak = number_max(peak, s->nodes[i].sizes[j].used_bytes);
        }
    }
    return peak;
}
