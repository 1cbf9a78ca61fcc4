/* `concordctl inspect log` for a continuous backup: list its entries with their
 * times. Other directories are left to cli/inspect/log.c. */

#include "cli/backup/load/load.h"
#include "cli/backup/verify/verify_log.h"
#include "cli/inspect/entry.h"
#include "cli/output/clock.h"
#include "cli/verb/moment.h"
#include "cli/verb/source_kind.h"
#include "util/number.h"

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
static void read_file(struct inspect *inspect, const struct download *d,
                      const struct log_dir *log, size_t i, uint64_t *last)
{
    const struct inspect_filter *f = &inspect->filter;
    char path[FILE_PATH_MAX];
    struct raftlog_entry e;
    struct err_info info;
    struct log_reader r;
    int rv = log_dir_open_file(log, i, path, &r, &info);
    download_name_source(d, path, sizeof path);
    /* After the cluster's clock was set back, a later file can have earlier
     * times. */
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

/* Fetch the files that can have entries for the filter. Their names have the
 * times of the backup's clock, which may differ from those of the entries. */
static int fetch_entries(struct load *l, const struct inspect_filter *f,
                         struct err_info *info)
{
    enum { CLOCK_SLACK_MS = 3600 * 1000 };
    const struct log_dir *log = &l->history->log;
    uint64_t first = UINT64_MAX, last = 0;
    for (size_t i = 0; i < log->n_files; i++) {
        const struct log_dir_file *file = &log->files[i];
        if (file->last >= f->from_index &&
            (file->until_ms == 0 ||
             file->until_ms + CLOCK_SLACK_MS >= f->since_ms) &&
            number_excess(file->since_ms, CLOCK_SLACK_MS) <= f->until_ms) {
            first = number_min(first, file->first);
            last = number_max(last, file->last);
        }
    }
    catalog_want_range(&l->catalog, l->history, first, last);
    (void)catalog_fetch(&l->catalog, l->history);
    return load_check(&l->catalog, 0, info);
}

static int inspect_backup(const struct invocation *in, struct load *l)
{
    const struct log_dir *log = &l->history->log;
    struct inspect inspect;
    struct err_info info;
    uint64_t last = 0;
    inspect_open(&inspect, in);
    if (inspect_filter_init(&inspect.filter, &in->options, &info) != 0) {
        inspect_problems_close(&inspect.problems);
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    if (fetch_entries(l, &inspect.filter, &info) != 0) {
        inspect_problems_close(&inspect.problems);
        return load_fail(&info);
    }
    inspect.advice = "'concordctl verify' lists what can be restored";
    verify_log_names(&inspect.problems, log, 0);
    inspect_begin_entries(&inspect);
    for (size_t i = 0; i < log->n_files && !is_done(&inspect); i++) {
        if (!log->files[i].is_absent) {
            read_file(&inspect, &l->catalog.source, log, i, &last);
        }
    }
    if (inspect.n_listed == 0 && log->end.complete_ms != 0 &&
        (in->options.command != NULL || in->options.match != NULL ||
         in->options.since != NULL)) {
        char time[MOMENT_TEXT_MAX];
        verb_fail(0, "no entry matches; the log has the writes until %s",
                  moment_format(time, log->end.complete_ms));
    }
    list_runs(&inspect, log);
    verify_name_source(&inspect.problems, &l->catalog.source);
    int code = inspect_finish(&inspect);
    return clock_interrupted() ? EXIT_CODE_INTERRUPTED : code;
}

/* Whether the source has the log of a continuous backup. It may name the backup
 * directory or its folder log/. */
static bool has_log(struct catalog_history *h)
{
    char end[FILE_PATH_MAX], parent[FILE_PATH_MAX];
    bool is_log = false;
    if (file_path(end, h->path, "END") == 0 && file_exists(end, &is_log) == 0 &&
        is_log && file_path(parent, h->path, "..") == 0) {
        log_dir_close(&h->log);
        return log_dir_open(&h->log, parent, NULL) == 0 &&
               !log_dir_is_empty(&h->log);
    }
    return inspect_is_dir(h->log.path) && !state_is_node(h->path) &&
           !log_dir_is_empty(&h->log);
}

int verb_inspect_any_log(const struct invocation *in)
{
    struct load l = {
        {in->options.history, STATE_NO_LIMIT, .now_ms = moment_now_ms()},
        .locks = false};
    struct err_info info;
    int code;
    if (source_kind_check(in->args[0],
                          SOURCE_NODE | SOURCE_BACKUP | SOURCE_CHAIN |
                              SOURCE_LOG | SOURCE_FILE | SOURCE_MISSING |
                              SOURCE_REMOTE,
                          &info) != 0) {
        return load_fail(&info);
    }
    if (load_open(&l, in->args[0], &info) != 0) {
        code = verb_fail(info.code == ERR_STOPPED ? EXIT_CODE_INTERRUPTED
                                                  : EXIT_CODE_REFUSED,
                         "%s", info.message);
    } else if (has_log(l.history)) {
        code = inspect_backup(in, &l);
    } else if (l.catalog.source.is_remote) {
        code = verb_fail(EXIT_CODE_NOT_FOUND,
                         "the remote %s has no log; only 'backup --follow' "
                         "stores one",
                         in->args[0]);
    } else {
        code = verb_inspect_log(in);
    }
    load_close(&l);
    return code;
}
