/* Checks the log of a continuous backup; see verify_log.h. */
#include "cli/backup/verify/verify_log.h"

#include <inttypes.h>
#include <string.h>

#include "cli/backup/load/rebuild.h"
#include "cli/verb/moment.h"
#include "util/number.h"

static const struct column columns[] = {
    {"first_index", "RESTORABLE FROM", COLUMN_NUMBER},
    {"first_time", "TIME", COLUMN_TEXT},
    {"last_index", "TO", COLUMN_NUMBER},
    {"last_time", "TIME", COLUMN_TEXT},
    {0}};

static void add_gap(struct inspect_problems *p, const struct log_dir *log,
                    uint64_t before, uint64_t last)
{
    inspect_problem_add(p, log->path, 0,
                        "a gap: the entries %" PRIu64 " to %" PRIu64
                        " are missing",
                        before + 1, last);
}

void verify_name_source(struct inspect_problems *p, const struct download *d)
{
    for (size_t i = 0; i < p->n_items; i++) {
        download_name_source(d, p->items[i].file, sizeof p->items[i].file);
        download_name_source(d, p->items[i].what, sizeof p->items[i].what);
    }
}

void verify_log_names(struct inspect_problems *p, const struct log_dir *log,
                      uint64_t after)
{
    uint64_t last = log->n_files > 0 ? log->files[0].last : log->end.index;
    for (size_t i = 0; i < log->n_files; i++) {
        if (log->files[i].first > last + 1 && log->files[i].first > after + 1) {
            add_gap(p, log, last, log->files[i].first - 1);
        }
        last = log->files[i].last > last ? log->files[i].last : last;
    }
    if (log->end.index > last && log->end.index > after) {
        add_gap(p, log, last, log->end.index);
    }
    if (log->end_damage.code != 0) {
        inspect_problem_report(p, log->path, &log->end_damage);
    }
}

/* Read every file and report damage. This also covers files that no replay
 * reaches. */
static void read_files(struct inspect_problems *p, const struct log_dir *log,
                       uint64_t after)
{
    for (size_t i = 0; i < log->n_files; i++) {
        char path[FILE_PATH_MAX];
        struct err_info info;
        if (log->files[i].last > after &&
            log_dir_check_file(log, i, path, &info) != 0) {
            inspect_problem_report(p, path, &info);
        }
    }
}

static bool is_in_log(const struct log_dir *log, uint64_t index)
{
    for (size_t i = 0; i < log->n_files; i++) {
        if (log->files[i].first <= index + 1 && index < log->files[i].last) {
            return true;
        }
    }
    return index == log->end.index;
}

static void report_once(struct inspect_problems *p, const char *path,
                        const struct err_info *info)
{
    for (size_t i = 0; i < p->n_items; i++) {
        if (strncmp(p->items[i].what, info->message, INSPECT_WHAT_MAX - 1) ==
            0) {
            return;
        }
    }
    inspect_problem_report(p, path, info);
}

/* Replay from a loaded state as far as possible, and compare the later states
 * on the way. Returns the last index that can be restored. */
static uint64_t list_range(struct inspect_problems *p, struct listing *l,
                           struct catalog *c, struct catalog_history *h,
                           struct state *s)
{
    struct rebuild_replay r = {.limit = STATE_NO_LIMIT,
                               .checked_index = s->index,
                               .checked_clock_ms = s->clock_ms};
    char time[MOMENT_TEXT_MAX];
    struct err_info info;
    int rv = 0;
    listing_number(l, s->index);
    listing_text(l, moment_format(time, s->clock_ms));
    for (size_t i = 0; rv == 0 && i < h->n_states; i++) {
        const struct catalog_state *next = &h->states[i];
        if (next->index < s->index || next->is_missing) {
            continue;
        }
        r.limit.index = next->index;
        rv = rebuild_replay(c, h, s, &r, &info);
        if (rv == 0 && r.is_at_limit &&
            !checksum128_equal(catalog_file(h, next)->state_hash,
                               store_hash(s->store))) {
            inspect_problem_add(
                p, h->log.path, 0,
                "chain %u has another history at index %" PRIu64,
                h->chains[next->chain].number, next->index);
        }
    }
    r.limit.index = UINT64_MAX;
    rv = rv == 0 ? rebuild_replay(c, h, s, &r, &info) : rv;
    if (rv != 0) {
        report_once(p, h->log.path, &info);
    }
    listing_number(l, r.checked_index);
    listing_text(l,
                 moment_format(time, r.complete_ms != 0 ? r.complete_ms
                                                        : r.checked_clock_ms));
    return r.checked_index;
}

const char *verify_record_state(struct inspect *inspect, uint64_t index,
                                struct store *store)
{
    bool is_complete = store_source(store) != STORE_SOURCE_RESTORING;
    uint64_t *newest =
        is_complete ? &inspect->complete_index : &inspect->incomplete_index;
    *newest = index > *newest ? index : *newest;
    return is_complete ? "valid" : "incomplete";
}

static void list_ranges(struct inspect *inspect, struct catalog *c,
                        struct catalog_history *h, uint64_t after)
{
    struct inspect_problems *p = &inspect->problems;
    bool json = verb_wants_json(inspect->in);
    uint64_t reached = 0;
    struct listing l;
    if (!json) {
        putchar('\n');
    }
    listing_open(&l, &inspect->writer, "ranges", json, columns);
    for (size_t i = 0; i < h->n_states; i++) {
        uint64_t index = h->states[i].index;
        struct err_info info;
        struct state s;
        if (index <= reached || index < after || h->states[i].is_damaged ||
            !is_in_log(&h->log, index)) {
            continue;
        }
        if (rebuild_state(c, h, i, &s, &info) == 0) {
            reached = list_range(p, &l, c, h, &s);
            (void)verify_record_state(inspect, s.index, s.store);
            state_close(&s);
            /* If a problem is already listed, the check of the chains has
             * reported this damage. */
        } else if (p->n_all == 0) {
            inspect_problem_report(p, h->path, &info);
        }
    }
    listing_close(&l);
    if (p->n_all == 0 && h->n_states > 0 && reached < h->log.end.index &&
        h->states[h->n_states - 1].index < h->log.end.index) {
        add_gap(p, &h->log, h->states[h->n_states - 1].index,
                log_dir_last_gap(&h->log));
    }
}

/* Report missing entries between the oldest state and the first log file. They
 * are no loss if the earliest END-* file (log_dir.h) is at that file: a new
 * chain can begin with a state whose entries --keep has already deleted. */
static void check_start(struct inspect_problems *p, struct catalog *c,
                        struct catalog_history *h, uint64_t after)
{
    uint64_t start = log_dir_start(&h->log), marked = UINT64_MAX;
    uint64_t first =
        h->n_states > 0 ? number_max(h->states[0].index, after) : start;
    for (size_t i = 0; i < h->log.n_marks; i++) {
        marked = number_min(marked, h->log.marks[i].index);
    }
    if (marked != start && first < start) {
        catalog_read_start(c, h);
        if (!h->log_has_start) {
            add_gap(p, &h->log, first, start);
        }
    }
}

void verify_log(struct inspect *inspect, struct catalog *c,
                struct catalog_history *h, uint64_t after)
{
    if (!log_dir_is_empty(&h->log)) {
        verify_log_names(&inspect->problems, &h->log, after);
        check_start(&inspect->problems, c, h, after);
        read_files(&inspect->problems, &h->log, after);
        list_ranges(inspect, c, h, after);
    }
}
