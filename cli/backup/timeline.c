/* Restores a moment from states and entries; see timeline.h. */
#include "cli/backup/timeline.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/archive.h"
#include "cli/backup/lineage.h"
#include "cli/backup/replay.h"
#include "cli/output/clock.h"
#include "cli/verb/moment.h"
#include "node/snapshots/restore.h"
#include "util/array.h"

/* ---- states ---- */

static void note_damage(struct timeline *t, const struct err_info *why)
{
    if (t->damage.code == 0) {
        t->damage = *why;
    }
}

static int add_chain(struct timeline *t, const struct archive_walk *w)
{
    struct snapshot_manifest m = {.n_files = 0};
    struct err_info why;
    int rv = archive_read_manifest(w->path, &m, &why);
    unsigned n = m.n_files;
    if (array_reserve(&t->states, &t->capacity, t->n_states + n + 1,
                      sizeof *t->states) != 0) {
        snapshot_manifest_clear(&m);
        return ERR_NOMEM;
    }
    for (unsigned i = 0; i < n && rv == 0; i++) {
        struct snapshot_meta meta;
        m.n_files = i + 1;
        rv = restore_meta(w->path, &m, &meta, &why);
        if (rv == 0) {
            t->states[t->n_states++] = (struct timeline_state){
                meta.to,         meta.to_term, meta.clock_ms,
                meta.state_hash, w->number,    false};
        }
    }
    if (rv != 0) {
        note_damage(t, &why);
    }
    snapshot_manifest_clear(&m);
    return 0;
}

static int by_index(const void *x, const void *y)
{
    const struct timeline_state *a = x, *b = y;
    return a->index != b->index ? (a->index > b->index) - (a->index < b->index)
                                : (a->chain > b->chain) - (a->chain < b->chain);
}

int timeline_open(struct timeline *t, const char *dir, struct err_info *info)
{
    struct archive_walk w;
    memset(t, 0, sizeof *t);
    t->dir = dir;
    int rv = log_dir_open(&t->log, dir, info);
    if (rv != 0) {
        return rv;
    }
    archive_walk_init(&w, dir);
    while (rv == 0 && archive_walk_next(&w)) {
        rv = add_chain(t, &w);
    }
    rv = rv != 0 ? rv : w.status;
    if (rv != 0) {
        return err_set(info, rv, "cannot read %.300s: %s", dir, err_text(rv));
    }
    if (t->n_states > 0) {
        qsort(t->states, t->n_states, sizeof *t->states, by_index);
    }
    return 0;
}

void timeline_close(struct timeline *t)
{
    log_dir_close(&t->log);
    free(t->states);
    memset(t, 0, sizeof *t);
}

/* Verify the files of a chain, and return the log index at which the first
 * damaged file ends; UINT64_MAX if none is damaged. */
static uint64_t find_damage(const char *dir, unsigned number)
{
    struct snapshot_manifest m = {.n_files = 0};
    char chain[FILE_PATH_MAX], path[FILE_PATH_MAX];
    uint64_t index = UINT64_MAX;
    if (archive_chain_path(chain, dir, number) == 0) {
        (void)archive_read_manifest(chain, &m, NULL);
    }
    for (unsigned i = 0; i < m.n_files && index == UINT64_MAX; i++) {
        struct err_info ignored;
        if (file_path(path, chain, m.files[i].name) != 0 ||
            snapshot_file_verify(path, &m.files[i], m.cluster_id, &ignored) !=
                0) {
            index = m.files[i].to;
        }
    }
    snapshot_manifest_clear(&m);
    return index;
}

int timeline_load(struct timeline *t, size_t i, struct state *out,
                  struct err_info *info)
{
    struct timeline_state *wanted = &t->states[i];
    int rv = state_load(t->dir, wanted->index, out, info);
    if (rv == 0 && !checksum128_equal(store_hash(out->store), wanted->hash)) {
        char chain[FILE_PATH_MAX];
        state_close(out);
        rv = archive_chain_path(chain, t->dir, wanted->chain);
        rv = rv == 0 ? state_load(chain, wanted->index, out, info)
                     : err_set(info, rv, "the path is too long");
        out->is_ambiguous = rv == 0;
    }
    if (rv == ERR_CORRUPT) {
        uint64_t from = find_damage(t->dir, wanted->chain);
        for (size_t k = 0; k < t->n_states; k++) {
            t->states[k].is_unusable |=
                k == i || (t->states[k].chain == wanted->chain &&
                           t->states[k].index >= from);
        }
        note_damage(t, info);
    }
    return rv;
}

/* ---- entries ---- */

static int fail_history(const struct log_reader *file, const struct state *s,
                        struct err_info *info)
{
    return err_set(info, ERR_CLUSTER,
                   "%.200s has another history than %.200s at index %" PRIu64,
                   file->path, s->chain, s->index);
}

/* Apply the entries of one file, which must contain the entry that follows the
 * state. */
static int replay_file(const struct timeline *t, struct log_reader *file,
                       struct state *s, struct timeline_replay *r,
                       struct buffer *reply, struct err_info *info)
{
    const struct log_mark *end = &file->meta.end;
    uint64_t term = file->meta.previous_term;
    struct raftlog_entry e;
    int rv = 0;
    if (memcmp(end->cluster_id, s->cluster_id, sizeof s->cluster_id) != 0) {
        return fail_history(file, s, info);
    }
    while (s->index < end->index && s->index < state_limit_last(r->limit)) {
        rv = clock_interrupted() ? err_set(info, ERR_STOPPED, "interrupted")
                                 : log_reader_next(file, &e, info);
        if (rv < 0) {
            return rv;
        }
        if (file->index > s->index) {
            if (term != s->term) {
                return fail_history(file, s, info);
            }
            if (r->limit.clock_ms != UINT64_MAX &&
                file->index >= t->time.after) {
                r->is_at_limit = true;
                return 0;
            }
            if ((rv = replay_entry(s, &e, r->limit, reply, info)) != 0) {
                return rv;
            }
        }
        term = e.term;
    }
    if (s->index < end->index || s->index > r->limit.index) {
        return 0; /* the hash is that of the complete file */
    }
    if (log_mark_has_hash(end) &&
        !checksum128_equal(end->state_hash, store_hash(s->store))) {
        return fail_history(file, s, info);
    }
    r->checked_index = s->index;
    r->checked_clock_ms = s->clock_ms;
    r->complete_ms = end->complete_ms;
    return 0;
}

int timeline_replay(const struct timeline *t, struct state *s,
                    struct timeline_replay *r, struct err_info *info)
{
    const struct log_dir *log = &t->log;
    char path[FILE_PATH_MAX];
    struct buffer reply;
    int rv = 0;
    buffer_init(&reply);
    r->is_at_limit = s->index >= state_limit_last(r->limit);
    r->complete_ms = 0;
    for (size_t i = 0; rv == 0 && !r->is_at_limit && i < log->n_files &&
                       log->files[i].first <= s->index + 1;
         i++) {
        struct log_reader file;
        if (log->files[i].last > s->index) {
            rv = log_dir_open_file(log, i, path, &file, info);
            if (rv == 0) {
                rv = replay_file(t, &file, s, r, &reply, info);
            } else if (i + 1 < log->n_files &&
                       log->files[i + 1].first <= s->index + 1) {
                rv = 0; /* a copy can have a round both alone and in a pack */
            }
            r->is_at_limit |= s->index >= state_limit_last(r->limit);
            log_reader_close(&file);
        }
    }
    struct log_mark end;
    if (rv == 0 && log_dir_end_at(log, s->index, &end) && s->term == end.term) {
        r->complete_ms = end.complete_ms;
    }
    buffer_close(&reply);
    return rv;
}

/* ---- a restore ---- */

/* Append to the message the first usable state after the index, as a value for
 * --at. */
static void add_next(const struct timeline *t, uint64_t index,
                     struct err_info *info)
{
    char text[128], time[MOMENT_TEXT_MAX];
    for (size_t i = 0; i < t->n_states; i++) {
        const struct timeline_state *next = &t->states[i];
        if (next->index > index && !next->is_unusable) {
            (void)snprintf(text, sizeof text,
                           "; the next state is --at %" PRIu64 ", of %s",
                           next->index, moment_format(time, next->clock_ms));
            err_add(info, text);
            return;
        }
    }
}

/* Return whether state i may belong to the history of the log. If not, mark the
 * state as unusable. */
static bool fits_log(struct timeline *t, size_t i)
{
    struct timeline_state *s = &t->states[i];
    enum lineage found = lineage_of(t, i);
    char chain[FILE_PATH_MAX] = "";
    if (found >= LINEAGE_DOUBTFUL &&
        (t->history.code == 0 || found == LINEAGE_DOUBTFUL)) {
        (void)archive_chain_path(chain, t->dir, s->chain);
        err_set(&t->history, ERR_CLUSTER,
                "the state at index %" PRIu64 " %s another history than the "
                "log; to restore it without the log, name %.200s as the source",
                s->index, found == LINEAGE_OTHER ? "has" : "may have", chain);
    }
    s->is_unusable |= found == LINEAGE_OTHER;
    return !s->is_unusable;
}

/* The clock of a state counts only where the log has no evidence. */
static bool is_by(const struct timeline *t, const struct timeline_state *s,
                  uint64_t ms)
{
    return ms == UINT64_MAX || s->index <= t->time.before ||
           (s->index < t->time.after && s->clock_ms <= ms &&
            !t->time.is_disputed);
}

static int load_before(struct timeline *t, struct state_limit limit,
                       struct state *out, struct err_info *info)
{
    for (size_t i = t->n_states; i-- > 0;) {
        const struct timeline_state *s = &t->states[i];
        if (!s->is_unusable && s->index <= limit.index &&
            is_by(t, s, limit.clock_ms) && fits_log(t, i)) {
            int rv = timeline_load(t, i, out, info);
            if (rv != ERR_CORRUPT) {
                return rv;
            }
        }
    }
    if (t->damage.code != 0) {
        return err_set(info, ERR_CORRUPT, "%s", t->damage.message);
    }
    if (t->history.code != 0) {
        return err_set(info, ERR_CLUSTER, "%.300s has no state for its log",
                       t->dir);
    }
    err_set(info, ERR_NOTFOUND, "%.300s has no %s", t->dir,
            t->n_states == 0 ? "complete backup" : "state that early");
    add_next(t, 0, info);
    return ERR_NOTFOUND;
}

static uint64_t newest_index(const struct timeline *t)
{
    const struct log_dir *log = &t->log;
    uint64_t index = t->states[t->n_states - 1].index;
    uint64_t last = log->n_files > 0 ? log->files[log->n_files - 1].last : 0;
    index = log->end.index > index ? log->end.index : index;
    return last > index ? last : index;
}

/* The true start is recognized by two signs: the log records no clock there,
 * and a backup was taken at or after it. */
bool timeline_is_before_log(const struct timeline *t, uint64_t index)
{
    const struct log_dir *log = &t->log;
    uint64_t start = log->end.index, clock_ms = log->end.clock_ms;
    if (log->n_files > 0) {
        char path[FILE_PATH_MAX];
        struct log_reader file;
        (void)log_dir_open_file(log, 0, path, &file, NULL);
        start = log->files[0].first - 1;
        clock_ms = file.meta.previous_clock_ms;
        log_reader_close(&file);
    }
    return index < start && clock_ms == 0 &&
           t->states[t->n_states - 1].index >= start;
}

/* Return true if the limit lies outside the log. An earlier state may then be
 * restored in its place, as from a backup without a log. */
static bool is_outside_log(const struct timeline *t, struct state_limit limit,
                           uint64_t reached)
{
    const struct log_dir *log = &t->log;
    if (t->damage.code != 0 || log->end_damage.code != 0) {
        return false;
    }
    if (limit.index == UINT64_MAX) {
        return log_dir_is_empty(log);
    }
    return limit.index <= newest_index(t) &&
           (reached >= log->end.index ||
            timeline_is_before_log(t, limit.index));
}

static int fail_short(const struct timeline *t, const struct state *s,
                      const struct timeline_replay *r, int code,
                      struct err_info *info)
{
    const struct err_info *damage =
        t->damage.code != 0 ? &t->damage : &t->log.end_damage;
    char time[MOMENT_TEXT_MAX];
    err_set(info, code,
            "%.150s %s: it can restore --at %" PRIu64 ", the state until %s",
            t->dir,
            s->index < newest_index(t) ? "lacks entries"
            : code == ERR_GAP          ? "may be incomplete"
                                       : "ends earlier",
            s->index,
            moment_format(time,
                          r->complete_ms != 0 ? r->complete_ms : s->clock_ms));
    add_next(t, s->index, info);
    if (r->limit.index != UINT64_MAX && r->limit.index > newest_index(t)) {
        err_add(info, "; a number is an index, and a Unix time begins with @");
    }
    if (damage->code != 0) {
        err_add(info, "; ");
        err_add(info, damage->message);
    }
    return code;
}

/* Whether the log has a readable batch directly after the index. */
static bool precedes_batch(const struct log_dir *log, uint64_t index)
{
    bool is_batch = false;
    for (size_t i = 0; i < log->n_files && !is_batch; i++) {
        if (log->files[i].first - 1 > index || log->files[i].last <= index) {
            continue;
        }
        char path[FILE_PATH_MAX];
        struct raftlog_entry e;
        struct log_reader file;
        int rv = log_dir_open_file(log, i, path, &file, NULL);
        while (rv == 0 && file.index <= index &&
               log_reader_next(&file, &e, NULL) == 1) {
            is_batch = file.index > index && replay_is_batch(&e);
        }
        log_reader_close(&file);
    }
    return is_batch;
}

int timeline_restore(struct timeline *t, struct state_limit limit,
                     struct state *out, bool *is_exact, struct err_info *info)
{
    struct timeline_replay r = {.limit = limit};
    bool has_limit = limit.index != UINT64_MAX || limit.clock_ms != UINT64_MAX;
    char advice[80];
    if (limit.clock_ms != UINT64_MAX && limit.clock_ms > moment_now_ms() &&
        !log_dir_is_empty(&t->log)) {
        return err_set(
            info, ERR_NOTFOUND,
            "that time is in the future; leave out --at for the last state");
    }
    int rv = limit.clock_ms != UINT64_MAX
                 ? log_time_find(&t->log, limit.clock_ms, &t->time, info)
                 : 0;
    rv = rv == 0 ? load_before(t, limit, out, info) : rv;
    if (rv != 0) {
        return rv;
    }
    r.checked_index = out->index;
    rv = timeline_replay(t, out, &r, info);
    if (rv != 0 && rv != ERR_INVALID) {
        (void)snprintf(advice, sizeof advice,
                       "; --at %" PRIu64 " uses the state before",
                       r.checked_index);
        err_add(info, advice);
        add_next(t, out->index, info);
        rv = info->code = rv == ERR_NOTFOUND ? ERR_CORRUPT : rv;
    } else if (rv == 0 && has_limit) {
        out->precedes_batch = precedes_batch(&t->log, limit.index);
        *is_exact = r.is_at_limit || limit.clock_ms <= r.complete_ms;
        if (!*is_exact && !is_outside_log(t, limit, out->index)) {
            rv = fail_short(t, out, &r, ERR_NOTFOUND, info);
        }
    } else if (rv == 0) {
        *is_exact = true;
        if (out->index < newest_index(t) || t->log.end_damage.code != 0) {
            rv = fail_short(t, out, &r, ERR_GAP, info);
        }
    }
    if (rv != 0) {
        state_close(out);
    }
    return rv;
}
