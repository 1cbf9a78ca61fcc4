/* Finds the --at that undoes a FLUSHALL or FLUSHDB; see online.h. */
#include "cli/backup/restore/online.h"

#include <inttypes.h>
#include <libgen.h>

#include "cli/backup/log_dir.h"
#include "cli/inspect/entry.h"
#include "cli/inspect/inspect.h"
#include "cli/output/clock.h"
#include "cli/verb/moment.h"

enum { SEARCH_BYTES_MAX = 1 << 30 }; /* of entries; a few seconds */

struct search {
    struct inspect inspect;
    uint64_t n_bytes;
    /* The last flush that was found; index 0: none. It is not part of an entry
     * with pipelined requests. */
    uint64_t index, clock_ms;
};

static void search_file(const struct online *o, struct search *s,
                        const struct log_dir *log, size_t i)
{
    char path[FILE_PATH_MAX];
    struct raftlog_entry e;
    struct err_info info;
    struct log_reader r;
    int rv = log_dir_open_file(log, i, path, &r, &info);

    while (rv == 0 && log_reader_next(&r, &e, &info) == 1 &&
           r.index <= o->state.index) {
        struct inspect_row row = {.entry = &e, .index = r.index};
        s->n_bytes += e.size;
        while (inspect_entry_next(&s->inspect, &row)) {
            s->index = r.index;
            s->clock_ms = inspect_entry_clock(&e, 0);
        }
    }
    log_reader_close(&r);
}

/* Read the log backward from the loaded state. Errors only end the search. */
static void search_log(const struct online *o, struct search *s)
{
    const struct invocation in = {
        .options = {.entries = true,
                    .commands = {.items = {"FLUSHALL,FLUSHDB"}, .n_items = 1}}};
    struct log_dir log = {.n_files = 0};
    char chain[FILE_PATH_MAX];
    struct err_info info;

    memcpy(chain, o->state.chain, sizeof chain);
    inspect_open(&s->inspect, &in);
    if (chain[0] != '\0' &&
        inspect_filter_init(&s->inspect.filter, &in.options, &info) == 0 &&
        log_dir_open(&log, dirname(chain), &info) == 0) {
        for (size_t i = log.n_files;
             i > 0 && s->index == 0 && s->n_bytes < SEARCH_BYTES_MAX &&
             !clock_interrupted();
             i--) {
            if (log.files[i - 1].first <= o->state.index) {
                search_file(o, s, &log, i - 1);
            }
        }
    }
    log_dir_close(&log);
    inspect_problems_close(&s->inspect.problems);
}

const char *online_advise_at(struct online *o)
{
    char time[MOMENT_TEXT_MAX];
    struct search s = {.index = 0};

    search_log(o, &s);
    if (s.index == 0) {
        return "give --at a time before the keys were deleted";
    }
    (void)snprintf(o->advice, sizeof o->advice,
                   "give --at %" PRIu64 " to undo the flush of %s, or else a "
                   "time before the keys were deleted",
                   s.index - 1, moment_format(time, s.clock_ms));
    return o->advice;
}
