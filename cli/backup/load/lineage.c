/* Compares a state with the stored log; see lineage.h. */
#include "cli/backup/load/lineage.h"

#include "cli/backup/load/rebuild.h"
#include "cli/inspect/entry.h"

/* Compare a state with the term, hash and clock that the log records at the
 * same index. */
static enum lineage compare_position(const struct log_position *m,
                                     struct catalog *c,
                                     struct catalog_history *h, size_t i)
{
    const struct snapshot_file *file = catalog_file(h, &h->states[i]);
    if (m->term != file->to_term) {
        return LINEAGE_OTHER;
    }
    if (log_position_has_hash(m)) {
        return checksum128_equal(m->state_hash, file->state_hash)
                   ? LINEAGE_SAME
                   : LINEAGE_OTHER;
    }
    return m->clock_ms == 0                        ? LINEAGE_UNKNOWN
           : m->clock_ms == catalog_clock(c, h, i) ? LINEAGE_SAME
                                                   : LINEAGE_DOUBTFUL;
}

/* Read the term and clock that log file i records for an index. The index may
 * also be the one before the first entry of the file. */
static bool read_position(const struct log_dir *log, size_t i, uint64_t index,
                          struct log_position *out)
{
    char path[FILE_PATH_MAX];
    struct err_info ignored;
    struct raftlog_entry e;
    struct log_reader r;
    bool ok = log_dir_open_file(log, i, path, &r, &ignored) == 0;
    *out = index == r.meta.end.index
               ? r.meta.end
               : (struct log_position){.index = r.index,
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

static enum lineage compare(struct catalog *c, struct catalog_history *h,
                            size_t state)
{
    const struct log_dir *log = &h->log;
    uint64_t index = h->states[state].index;
    struct log_position m;
    catalog_want_log(c, h, index, index + 1);
    (void)catalog_fetch(c, h);
    for (size_t i = 0; i < log->n_files; i++) {
        if (log->files[i].last == index) {
            catalog_fetch_trailer(c, h, i);
        }
        if (log->files[i].first <= index + 1 && index <= log->files[i].last &&
            read_position(log, i, index, &m)) {
            return compare_position(&m, c, h, state);
        }
    }
    return LINEAGE_SAME;
}

/* Return the first index after `index` at which the log records a state hash;
 * 0: none. */
static uint64_t next_hash(struct catalog *c, const struct catalog_history *h,
                          uint64_t index)
{
    struct log_position m;
    for (size_t i = 0; i < h->log.n_files; i++) {
        uint64_t last = h->log.files[i].last;
        if (last > index) {
            catalog_fetch_trailer(c, h, i);
            if (read_position(&h->log, i, last, &m) &&
                log_position_has_hash(&m)) {
                return last;
            }
        }
    }
    return 0;
}

/* Load state i, replay the log up to `index`, and return the state hash.
 * Errors: ERR_GAP the log does not reach that index; those of rebuild.h. */
static int hash_at(struct catalog *c, struct catalog_history *h, size_t i,
                   uint64_t index, struct checksum128 *out)
{
    struct rebuild_replay r = {.limit = {index, UINT64_MAX, 0}};
    struct err_info ignored;
    struct state s;
    int rv = rebuild_state(c, h, i, &s, &ignored);
    if (rv != 0) {
        return rv;
    }
    rv = rebuild_replay(c, h, &s, &r, &ignored);
    *out = store_hash(s.store);
    state_close(&s);
    return rv == 0 && !r.is_at_limit ? ERR_GAP : rv;
}

/* Judge state i by its hash: replay the log up to it from the nearest earlier
 * state that matches the log. */
static enum lineage compare_from_earlier(struct catalog *c,
                                         struct catalog_history *h, size_t i)
{
    const struct snapshot_file *file = catalog_file(h, &h->states[i]);
    struct checksum128 hash;
    for (size_t k = i; k-- > 0;) {
        const struct catalog_state *earlier = &h->states[k];
        if (earlier->is_damaged || earlier->lineage == LINEAGE_OTHER ||
            compare(c, h, k) >= LINEAGE_DOUBTFUL) {
            continue;
        }
        if (hash_at(c, h, k, file->to, &hash) == 0) {
            return checksum128_equal(hash, file->state_hash) ? LINEAGE_SAME
                                                             : LINEAGE_OTHER;
        }
        if (!earlier->is_damaged) {
            /* The state was usable, so the replay failed in the log. It would
             * fail from older states too. */
            break;
        }
    }
    return LINEAGE_DOUBTFUL;
}

enum lineage lineage_of(struct catalog *c, struct catalog_history *h, size_t i)
{
    enum lineage found = compare(c, h, i);
    struct checksum128 hash;
    if (found == LINEAGE_DOUBTFUL) {
        found = compare_from_earlier(c, h, i);
    }
    if (found == LINEAGE_SAME || found == LINEAGE_OTHER) {
        return found;
    }
    /* Replay from the state to the next hash in the log. A different hash
     * proves another line of writes. An equal hash proves nothing, because all
     * lines agree after a FLUSHALL. */
    uint64_t index = next_hash(c, h, h->states[i].index);
    return index != 0 && hash_at(c, h, i, index, &hash) == ERR_CLUSTER
               ? LINEAGE_OTHER
               : found;
}
