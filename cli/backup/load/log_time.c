/* Turns a time into an index; see log_time.h. */
#include "cli/backup/load/log_time.h"

#include <inttypes.h>

#include "cli/inspect/entry.h"

enum {
    TOLERANCE_MS = 1000,
    /* A mark, and a file of format 1, record only the start of a round,
     * which then waits up to this long for its node. */
    ROUND_MS = 5000
};

static bool is_over(const struct log_dir_file *f, uint64_t ms)
{
    return f->until_ms != 0 && f->until_ms + TOLERANCE_MS <= ms;
}

/* Returns false if the moment has no known place among the entries of f. */
static bool search(struct log_reader *r, const struct log_dir_file *f,
                   uint64_t ms, struct log_time *out)
{
    struct raftlog_entry e;
    while (out->after == UINT64_MAX && log_reader_next(r, &e, NULL) == 1) {
        uint64_t clock_ms = inspect_entry_clock(&e, 0);
        if (clock_ms == 0 || r->index <= out->before) {
            out->before += out->before + 1 == r->index;
            continue;
        }
        bool agrees =
            clock_ms + TOLERANCE_MS >= f->since_ms && !is_over(f, clock_ms);
        if (agrees ? clock_ms <= ms : f->until_ms != 0 && f->until_ms <= ms) {
            out->before = r->index;
        } else if (agrees || ms <= f->since_ms) {
            out->after = r->index;
            out->is_disputed = clock_ms <= ms;
        } else {
            return false;
        }
    }
    return true;
}

int log_time_find(const struct log_dir *log, uint64_t ms, struct log_time *out,
                  struct err_info *info)
{
    uint64_t previous_ms = 0;
    size_t i = 0;
    *out = (struct log_time){.after = UINT64_MAX};
    for (; i < log->n_files && out->after == UINT64_MAX; i++) {
        struct log_dir_file f = log->files[i];
        struct log_reader r = {.file = NULL};
        char path[FILE_PATH_MAX];
        if (f.last <= out->before) {
            continue;
        }
        if (f.is_absent && !is_over(&f, ms)) {
            out->absent = i;
            return err_set(info, ERR_AGAIN, "a log file was not downloaded");
        }
        bool is_open =
            !is_over(&f, ms) && log_dir_open_file(log, i, path, &r, NULL) == 0;
        if (is_open && f.until_ms == 0 &&
            r.meta.end.complete_ms > previous_ms) {
            f.since_ms = previous_ms;
            previous_ms = r.meta.end.complete_ms;
            /* Only a round that has copied all entries of its node records a
             * hash. */
            f.until_ms =
                log_position_has_hash(&r.meta.end) ? previous_ms + ROUND_MS : 0;
        }
        out->before = is_over(&f, ms) ? f.last : out->before;
        bool is_known = !is_open || is_over(&f, ms) || search(&r, &f, ms, out);
        log_reader_close(&r);
        if (!is_known) {
            return err_set(info, ERR_NOTFOUND,
                           "the clocks of the cluster and the backup differed "
                           "at that time; give --at an index from %" PRIu64
                           " to %" PRIu64,
                           f.first - 1, f.last);
        }
    }
    for (size_t k = 0; k < log->n_marks; k++) {
        const struct log_position *m = &log->marks[k];
        if (m->complete_ms != 0 && m->complete_ms + ROUND_MS <= ms &&
            out->before < m->index && m->index < out->after) {
            out->before = m->index;
        }
    }
    for (; out->is_disputed && i < log->n_files; i++) {
        if (is_over(&log->files[i], ms)) {
            return err_set(info, ERR_NOTFOUND,
                           "the clock of the backup passed that time twice; "
                           "give --at an index");
        }
    }
    return 0;
}
