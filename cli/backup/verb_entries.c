/* The verb inspect log for a continuous backup: list its entries with their
 * times. Other directories are left to cli/inspect/log.c. */

#include "cli/backup/history.h"
#include "cli/backup/state.h"
#include "cli/backup/verify_log.h"
#include "cli/inspect/entry.h"
#include "cli/output/clock.h"
#include "cli/verb/moment.h"

static void print_entry(struct inspect *inspect, const struct log_reader *r,
                        const struct inspect_row *row, bool is_first)
{
    struct json_writer *w = &inspect->writer;
    char time[MOMENT_TEXT_MAX];
    moment_format(time, inspect->clock_ms);
    if (verb_wants_json(inspect->in)) {
        json_open(w, NULL, '{');
        json_text(w, "file", r->path);
        json_uint(w, "index", r->index);
        json_uint(w, "term", row->entry->term);
        json_text(w, "time", time);
        inspect_entry_json(w, row);
        json_close(w, '}');
        return;
    }
    if (is_first) {
        printf("%10s  %-24s  ENTRY\n", "INDEX", "TIME");
    }
    printf("%10s  %-24s  ", row->position, time);
    inspect_entry_print(stdout, row);
    putchar('\n');
}

/* Whether the listing can stop: --limit is reached, or the user has
 * interrupted it. */
static bool is_done(const struct inspect *inspect)
{
    uint64_t limit = inspect->in->options.limit;
    return (limit != 0 && inspect->n_listed >= limit) || clock_interrupted();
}

/* List the entries of file i that pass the filter. Files may overlap, so skip
 * the entries up to *last, the highest index read so far, and update it. */
static void read_file(struct inspect *inspect, const struct log_dir *log,
                      size_t i, uint64_t *last)
{
    const struct inspect_filter *f = &inspect->filter;
    char path[FILE_PATH_MAX];
    struct raftlog_entry e;
    struct err_info info;
    struct log_reader r;
    int rv = log_dir_open_file(log, i, path, &r, &info);
    /* After a rewind, a later file can have earlier times. */
    bool more = rv == 0 &&
                (r.meta.previous_clock_ms <= f->until_ms ||
                 r.meta.end.clock_ms <= f->until_ms) &&
                r.meta.end.clock_ms >= f->since_ms &&
                r.meta.end.index >= f->from_index;
    inspect->clock_ms = r.meta.previous_clock_ms;
    while (more && (rv = log_reader_next(&r, &e, &info)) == 1) {
        inspect->clock_ms = inspect_entry_clock(&e, inspect->clock_ms);
        struct inspect_row row = {.entry = &e, .index = r.index};
        for (bool is_first = inspect->n_listed == 0;
             r.index > *last && inspect_entry_next(inspect, &row);
             is_first = false) {
            print_entry(inspect, &r, &row, is_first);
        }
        *last = r.index > *last ? r.index : *last;
        more = !is_done(inspect);
    }
    if (rv < 0) {
        inspect_problem_report(&inspect->problems, path, &info);
    }
    log_reader_close(&r);
}

/* Print one row for each series of log files that has no gap. */
static void list_runs(struct inspect *inspect, const struct log_dir *log)
{
    static const struct column columns[] = {
        {"first_index", "FIRST", COLUMN_NUMBER},
        {"last_index", "LAST", COLUMN_NUMBER},
        {"files", "FILES", COLUMN_NUMBER},
        {0}};
    struct listing l;
    if (inspect->n_listed > 0 && !verb_wants_json(inspect->in)) {
        putchar('\n');
    }
    inspect_begin_listing(inspect, &l, "stored", columns);
    for (size_t i = 0, end = 0; i < log->n_files; i = end) {
        uint64_t last = log->files[i].last;
        while (end < log->n_files && log->files[end].first <= last + 1) {
            last = log->files[end].last > last ? log->files[end].last : last;
            end++;
        }
        listing_number(&l, log->files[i].first);
        listing_number(&l, last);
        listing_number(&l, end - i);
    }
    listing_close(&l);
}

static int inspect_backup(const struct invocation *in,
                          const struct log_dir *log)
{
    struct inspect inspect;
    struct err_info info;
    uint64_t last = 0;
    inspect_open(&inspect, in);
    if (inspect_filter_init(&inspect.filter, &in->options, &info) != 0) {
        inspect_problems_close(&inspect.problems);
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    inspect.advice = "'concordctl verify' lists what can be restored";
    verify_log_names(&inspect.problems, log);
    inspect_begin_entries(&inspect);
    for (size_t i = 0; i < log->n_files && !is_done(&inspect); i++) {
        read_file(&inspect, log, i, &last);
    }
    if (inspect.n_listed == 0 && log->end.complete_ms != 0 &&
        (in->options.command != NULL || in->options.match != NULL ||
         in->options.since != NULL)) {
        char time[MOMENT_TEXT_MAX];
        verb_fail(0, "no entry matches; the log has the writes until %s",
                  moment_format(time, log->end.complete_ms));
    }
    list_runs(&inspect, log);
    int code = inspect_finish(&inspect);
    return clock_interrupted() ? EXIT_CODE_INTERRUPTED : code;
}

/* Open the log of a continuous backup. The path may name the backup directory
 * or its folder log/. */
static bool open_backup(const char *path, struct log_dir *log)
{
    char end[FILE_PATH_MAX], parent[FILE_PATH_MAX];
    bool is_log = false;
    if (file_path(end, path, "END") == 0 && file_exists(end, &is_log) == 0 &&
        is_log && file_path(parent, path, "..") == 0) {
        path = parent;
    }
    return log_dir_open(log, path, NULL) == 0 && !log_dir_is_empty(log);
}

int verb_inspect_any_log(const struct invocation *in)
{
    char path[FILE_PATH_MAX];
    struct err_info info;
    if (history_choose(in->args[0], in->options.history, UINT64_MAX, path,
                       &info) != 0) {
        return verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
    }
    struct log_dir log = {.n_files = 0};
    int code =
        inspect_is_dir(path) && !state_is_node(path) && open_backup(path, &log)
            ? inspect_backup(in, &log)
            : verb_inspect_log(in);
    log_dir_close(&log);
    return code;
}
