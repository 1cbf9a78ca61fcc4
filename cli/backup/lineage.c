/* Compares a state with the log; see lineage.h. */
#include "cli/backup/lineage.h"

#include "cli/inspect/entry.h"

/* Compare a state with the term, hash and clock that the log records at the
 * same index. */
static enum lineage compare_mark(const struct log_mark *m,
                                 const struct timeline_state *s)
{
    if (m->term != s->term) {
        return LINEAGE_OTHER;
    }
    if (log_mark_has_hash(m)) {
        return checksum128_equal(m->state_hash, s->hash) ? LINEAGE_SAME
                                                         : LINEAGE_OTHER;
    }
    return m->clock_ms == 0             ? LINEAGE_UNKNOWN
           : m->clock_ms == s->clock_ms ? LINEAGE_SAME
                                        : LINEAGE_DOUBTFUL;
}

/* Read the term and clock that log file i records for an index. The index may
 * also be the one before the first entry of the file. */
static bool read_mark(const struct log_dir *log, size_t i, uint64_t index,
                      struct log_mark *out)
{
    char path[FILE_PATH_MAX];
    struct err_info ignored;
    struct raftlog_entry e;
    struct log_reader r;
    bool ok = log_dir_open_file(log, i, path, &r, &ignored) == 0;
    *out = index == r.meta.end.index
               ? r.meta.end
               : (struct log_mark){.index = r.index,
                                   .term = r.meta.previous_term,
                                   .clock_ms = r.meta.previous_clock_ms};
    while (ok && out->index < index) {
        ok = log_reader_next(&r, &e, &ignored) == 1;
        if (ok) {
            out->index = r.index;
            out->term = e.term;
            out->clock_ms = inspect_entry_clock(&e, out->clock_ms);
        }
    }
    log_reader_close(&r);
    return ok;
}

static enum lineage compare(const struct log_dir *log,
                            const struct timeline_state *s)
{
    struct log_mark m;
    for (size_t i = 0; i < log->n_files; i++) {
        if (log->files[i].first <= s->index + 1 &&
            s->index <= log->files[i].last && read_mark(log, i, s->index, &m)) {
            return compare_mark(&m, s);
        }
    }
    return LINEAGE_SAME;
}

/* Return the first index after `index` at which the log records a state hash;
 * 0: none. */
static uint64_t next_hash(const struct log_dir *log, uint64_t index)
{
    struct log_mark m;
    for (size_t i = 0; i < log->n_files; i++) {
        uint64_t last = log->files[i].last;
        if (last > index && read_mark(log, i, last, &m) &&
            log_mark_has_hash(&m)) {
            return last;
        }
    }
    return 0;
}

/* Load state i, replay the log up to `index`, and return the state hash.
 * Errors: ERR_GAP the log does not reach that index; those of timeline_load and
 * timeline_replay. */
static int hash_at(struct timeline *t, size_t i, uint64_t index,
                   struct checksum128 *out)
{
    struct timeline_replay r = {.limit = {index, UINT64_MAX, 0}};
    struct err_info ignored;
    struct state s;
    int rv = timeline_load(t, i, &s, &ignored);
    if (rv != 0) {
        return rv;
    }
    rv = timeline_replay(t, &s, &r, &ignored);
    *out = store_hash(s.store);
    state_close(&s);
    return rv == 0 && !r.is_at_limit ? ERR_GAP : rv;
}

/* Judge state i by its hash: replay the log up to it from the nearest earlier
 * state that matches the log. */
static enum lineage compare_from_earlier(struct timeline *t, size_t i)
{
    const struct timeline_state *s = &t->states[i];
    struct checksum128 hash;
    for (size_t k = i; k-- > 0;) {
        if (t->states[k].is_unusable ||
            compare(&t->log, &t->states[k]) >= LINEAGE_DOUBTFUL) {
            continue;
        }
        if (hash_at(t, k, s->index, &hash) == 0) {
            return checksum128_equal(hash, s->hash) ? LINEAGE_SAME
                                                    : LINEAGE_OTHER;
        }
        if (!t->states[k].is_unusable) {
            /* The state was usable, so the replay failed in the log. It would
             * fail from older states too. */
            break;
        }
    }
    return LINEAGE_DOUBTFUL;
}

enum lineage lineage_of(struct timeline *t, size_t i)
{
    enum lineage found = compare(&t->log, &t->states[i]);
    struct checksum128 hash;
    if (found == LINEAGE_DOUBTFUL) {
        found = compare_from_earlier(t, i);
    }
    if (found == LINEAGE_SAME || found == LINEAGE_OTHER) {
        return found;
    }
    /* Replay from the state to the next hash in the log. A different hash
     * proves another history. An equal hash proves nothing, because all
     * histories agree after a FLUSHALL. */
    uint64_t index = next_hash(&t->log, t->states[i].index);
    return index != 0 && hash_at(t, i, index, &hash) == ERR_CLUSTER
               ? LINEAGE_OTHER
               : found;
}
