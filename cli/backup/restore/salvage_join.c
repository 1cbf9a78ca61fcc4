/* Builds a state from the parts of salvage_parts.h.
 *
 * Each step takes the snapshot that fits the state and reaches farthest, or
 * else entries of the line. A delta fits any state in its range, so a step
 * never prevents a later one, and the result is the newest state that can be
 * built. Only then does a partial salvage pass a gap. */
#include "cli/backup/restore/salvage_parts.h"

#include <stdlib.h>
#include <string.h>

#include "cli/backup/load/replay.h"
#include "cli/backup/restore/salvage_library.h"
#include "node/snapshots/restore.h"

struct join {
    struct salvage_parts *parts;
    struct state *state;
    size_t n_applied, n_compared; /* of the pieces */
    bool is_stuck;                /* the copies of the next entry differ */
    struct buffer reply;
};

static int by_first_index(const void *a, const void *b)
{
    const struct salvage_piece *x = a, *y = b;
    if (x->run.first != y->run.first) {
        return x->run.first < y->run.first ? -1 : 1;
    }
    return (x->file > y->file) - (x->file < y->file);
}

/* Begin with the empty state. */
static int restart(struct join *j)
{
    struct state *s = j->state;
    state_close(s);
    memcpy(s->cluster_id, j->parts->cluster_id, sizeof s->cluster_id);
    j->n_applied = j->n_compared = 0;
    j->is_stuck = false;
    if (j->parts->loss != NULL) {
        j->parts->loss->n_gaps = 0;
    }
    if (store_new(&s->store) != 0) {
        return err_set(j->parts->info, ERR_NOMEM, "no memory for a store");
    }
    store_on_touch(s->store, state_count_write, NULL);
    return 0;
}

/* ---- snapshots ---- */

static struct salvage_file *next_snapshot(const struct join *j)
{
    struct salvage_file *best = NULL;
    for (size_t i = 0; i < j->parts->n_files; i++) {
        struct salvage_file *f = &j->parts->files[i];
        if (f->is_usable && f->file.from <= j->state->index &&
            f->file.to > (best != NULL ? best->file.to : j->state->index)) {
            best = f;
        }
    }
    return best;
}

/* Damage or a wrong state hash spoils the store, so the join begins again
 * without that file. */
static int apply_snapshot(struct join *j, struct salvage_file *f)
{
    struct state *s = j->state;
    unsigned place = f->file.from > 0; /* only a base is first in a chain */
    struct snapshot_manifest chain = {.n_files = place + 1};
    chain.files[place] = f->file;
    int rv = j->parts->is_library
                 ? salvage_library_apply_file(s->store, f->folder, f->file.name,
                                              j->parts->info)
                 : restore_files(f->folder, &chain, place, place + 1, s->store,
                                 NULL, j->parts->info);
    if (rv != 0) {
        f->is_usable = false;
        f->is_damaged = true;
        return salvage_is_damage(rv) ? restart(j) : rv;
    }
    (void)store_reclaim(s->store, SIZE_MAX);
    s->index = f->file.to;
    s->term = f->file.to_term;
    s->clock_ms = f->clock_ms;
    return 0;
}

/* ---- entries ---- */

/* Whether each piece that begins at the position of an entry has that entry.
 * Nodes that ran on copies of their directories can use a position twice. */
static bool copies_agree(struct join *j, uint64_t index,
                         const struct raftlog_entry *e)
{
    const struct salvage_parts *p = j->parts;
    for (; j->n_compared < p->n_pieces; j->n_compared++) {
        const struct salvage_piece *other = &p->pieces[j->n_compared];
        if (other->run.first > index) {
            break;
        }
        if (other->run.first == index && other->run.term == e->term &&
            e->kind == REPLAY_COMMAND &&
            other->first_sum != checksum(e->data, e->size, 0)) {
            return false;
        }
    }
    return true;
}

/* Apply the entries of a piece that are on the line, from the state up to the
 * index `stop`. */
static int apply_piece(struct join *j, const struct salvage_piece *piece,
                       uint64_t stop)
{
    struct salvage_parts *p = j->parts;
    struct state *s = j->state;
    const struct salvage_run *run = &piece->run;
    uint64_t end = salvage_line_term(&p->line, run->term)->end;
    uint64_t last = run->last < end ? run->last : end;
    struct raftlog_entry e;
    struct replay_frame f;
    if (last <= s->index ||
        s->term != (run->first > s->index ? run->previous_term : run->term)) {
        return 0;
    }
    int rv = salvage_parts_frame(p, piece->file, piece->offset, &f);
    if (rv != 0) {
        return err_set(p->info, rv, "cannot read the log in %s: %s",
                       p->files[piece->file].folder, err_text(rv));
    }
    if (!f.body_valid) {
        return 0; /* the disk has failed since the search */
    }
    for (uint64_t index = f.header.first_index;
         rv == 0 && index <= last && index <= stop && body_next(&f.body, &e);
         index++) {
        if (index != s->index + 1) {
            continue;
        }
        if (!copies_agree(j, index, &e)) {
            p->line.conflict = index;
            j->is_stuck = true;
            break;
        }
        rv = p->is_library
                 ? salvage_library_apply_entry(s, &e, p->info)
                 : replay_entry(s, &e, STATE_NO_LIMIT, &j->reply, p->info);
    }
    return rv;
}

/* Apply entries until one is missing or a delta fits. That delta must come
 * next: later entries may be a dead end, which it would not fit. */
static int apply_entries(struct join *j)
{
    const struct salvage_parts *p = j->parts;
    const struct state *s = j->state;
    uint64_t stop = UINT64_MAX;
    for (size_t i = 0; i < p->n_files; i++) {
        uint64_t from = p->files[i].file.from;
        if (p->files[i].is_usable && from > s->index && from < stop) {
            stop = from;
        }
    }
    for (; !j->is_stuck && j->n_applied < p->n_pieces &&
           p->pieces[j->n_applied].run.first <= s->index + 1;
         j->n_applied++) {
        int rv = apply_piece(j, &p->pieces[j->n_applied], stop);
        if (rv != 0 || s->index == stop) {
            return rv;
        }
    }
    return 0;
}

/* ---- gaps, in a directory of the library ---- */

/* Return the index after the next gap, or the state's if nothing follows.
 * *damaged is the file of the gap; NULL: it is missing. */
static uint64_t find_gap(const struct join *j,
                         const struct salvage_file **damaged)
{
    const struct salvage_parts *p = j->parts;
    uint64_t index = j->state->index;
    uint64_t next = p->chain_to > index ? p->chain_to : UINT64_MAX;
    *damaged = NULL;
    for (size_t i = 0; i < p->n_files; i++) {
        const struct salvage_file *f = &p->files[i];
        if (f->file.from > index) {
            next = f->file.from < next ? f->file.from : next;
        } else if (f->is_damaged &&
                   f->file.to > (*damaged ? (*damaged)->file.to : index)) {
            *damaged = f;
        }
    }
    return *damaged != NULL     ? (*damaged)->file.to
           : next != UINT64_MAX ? next
                                : index;
}

/* A base has no tombstones, so it needs the empty state. */
static int pass_gap(struct join *j, const struct salvage_file *f, uint64_t to)
{
    struct salvage_parts *p = j->parts;
    int rv = f != NULL && f->file.from == 0 ? restart(j) : 0;
    if (rv == 0) {
        rv = f == NULL
                 ? salvage_loss_skip(p->loss, j->state, to, p->info)
                 : salvage_loss_apply_file(p->loss, j->state->store, f->folder,
                                           f->file.name, p->info);
    }
    j->state->index = to;
    j->state->term = 1; /* the library has no other */
    return rv;
}

int salvage_parts_join(struct salvage_parts *p, struct state *out)
{
    struct join j = {.parts = p, .state = out};
    int rv = restart(&j);
    buffer_init(&j.reply);
    salvage_line_decide(&p->line);
    if (p->n_pieces > 0) {
        qsort(p->pieces, p->n_pieces, sizeof *p->pieces, by_first_index);
    }
    while (rv == 0) {
        struct salvage_file *f = next_snapshot(&j);
        rv = f != NULL ? apply_snapshot(&j, f) : apply_entries(&j);
        if (rv != 0 || f != NULL || next_snapshot(&j) != NULL) {
            continue;
        }
        const struct salvage_file *damaged;
        uint64_t to = find_gap(&j, &damaged);
        p->gap_to = p->is_library && to > out->index ? to : 0;
        if (p->gap_to == 0 || p->loss == NULL) {
            break;
        }
        rv = pass_gap(&j, damaged, to);
    }
    buffer_close(&j.reply);
    return rv;
}
