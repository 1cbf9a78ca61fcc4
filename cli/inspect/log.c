/* The verb inspect log: check segment files and list their entries. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/inspect/entry.h"
#include "cli/inspect/log_walk.h"
#include "cli/verb/moment.h"

/* A search also shows the time of each entry. */
static bool is_search(const struct inspect *inspect)
{
    return inspect_filter_is_given(&inspect->in->options);
}

static void on_entry(void *ctx, const struct log_segment *s, uint64_t offset,
                     uint64_t index, const struct raftlog_entry *e)
{
    struct inspect *inspect = ctx;
    struct json_writer *w = &inspect->writer;
    struct inspect_row row = {.entry = e, .index = index};
    char time[MOMENT_TEXT_MAX];
    inspect->clock_ms = inspect_entry_clock(e, inspect->clock_ms);
    while (inspect_entry_next(inspect, &row)) {
        if (verb_wants_json(inspect->in)) {
            json_open(w, NULL, '{');
            json_text(w, "file", s->path);
            json_uint(w, "offset", offset);
            json_uint(w, "index", index);
            json_uint(w, "term", e->term);
            inspect_entry_json(w, &row);
            json_close(w, '}');
        } else {
            printf("%10s  %6" PRIu64 "  %10" PRIu64 "  %8" PRIu32 "  ",
                   row.position, e->term, offset, e->size);
            if (is_search(inspect)) {
                printf("%-24s  ", moment_format(time, inspect->clock_ms));
            }
            inspect_entry_print(stdout, &row);
            putchar('\n');
        }
    }
}

/* Print the control records that replace earlier entries. */
static void on_frame(void *ctx, const struct log_segment *s, uint64_t offset,
                     const struct frame_header *h)
{
    const struct inspect *inspect = ctx;
    (void)s;
    if (verb_wants_json(inspect->in) || !inspect_wants_entries(inspect) ||
        h->first_index < inspect->in->options.from_index) {
        return;
    }
    if ((h->flags & FRAME_RESET) != 0) {
        printf("%30" PRIu64 "  reset: entry %" PRIu64 " is the new begin\n",
               offset, h->first_index);
    } else if ((h->flags & FRAME_TRUNCATE) != 0) {
        printf("%30" PRIu64 "  truncation: removes entry %" PRIu64
               " and later ones\n",
               offset, h->first_index);
    }
}

static void on_segment(void *ctx, const struct log_segment *s)
{
    const struct inspect *inspect = ctx;
    if (inspect_wants_entries(inspect) && !verb_wants_json(inspect->in)) {
        printf("%s\n%10s  %6s  %10s  %8s  %-*sENTRY\n", s->path, "INDEX",
               "TERM", "OFFSET", "BYTES", is_search(inspect) ? 26 : 0,
               is_search(inspect) ? "TIME" : "");
    }
}

static const char *state_name(const struct log_segment *s)
{
    if (!s->header_valid || recover_case_code(s->ending) != 0) {
        return "damaged";
    }
    switch (s->ending) {
    case RECOVER_SEALED:
        return "sealed";
    case RECOVER_TORN:
        return "torn tail";
    case RECOVER_LOST:
        return "unsynced tail";
    default:
        return "open";
    }
}

static void list_segments(struct inspect *inspect, const struct log_walk *walk)
{
    static const struct column columns[] = {
        {"file", "SEGMENT", COLUMN_TEXT},
        {"first_index", "FIRST", COLUMN_NUMBER},
        {"last_index", "LAST", COLUMN_NUMBER},
        {"entries", "ENTRIES", COLUMN_NUMBER},
        {"end", "END", COLUMN_NUMBER},
        {"state", "STATE", COLUMN_TEXT},
        {"raw_bytes", NULL, COLUMN_NUMBER},
        {"stored_bytes", NULL, COLUMN_NUMBER},
        {"compressed_frames", NULL, COLUMN_NUMBER},
        {"frames", NULL, COLUMN_NUMBER},
        {"bytes", NULL, COLUMN_NUMBER},
        {"segment_id", NULL, COLUMN_NUMBER},
        {0}};
    struct listing l;
    inspect_begin_listing(inspect, &l, "segments", columns);
    for (size_t i = 0; i < walk->n_segments; i++) {
        const struct log_segment *s = &walk->segments[i];
        listing_text(&l, l.json ? s->path : s->name);
        if (s->n_entries > 0) {
            listing_number(&l, s->first_index);
            listing_number(&l, s->last_index);
        } else {
            listing_none(&l);
            listing_none(&l);
        }
        listing_number(&l, s->n_entries);
        listing_number(&l, s->end);
        listing_text(&l, state_name(s));
        listing_number(&l, s->raw_bytes);
        listing_number(&l, s->stored_bytes);
        listing_number(&l, s->n_compressed);
        listing_number(&l, s->n_frames);
        listing_number(&l, s->file_bytes);
        listing_number(&l, s->id);
    }
    listing_close(&l);
}

int verb_inspect_log(const struct invocation *in)
{
    const char *path = in->args[0];
    struct inspect inspect;
    struct log_walk walk = {.problems = &inspect.problems,
                            .on_segment = on_segment,
                            .on_frame = on_frame,
                            .on_entry = on_entry,
                            .ctx = &inspect,
                            .watermark = log_walk_watermark(path)};
    struct err_info info;
    int code;
    inspect_open(&inspect, in);
    if (inspect_filter_init(&inspect.filter, &in->options, &info) != 0) {
        inspect_problems_close(&inspect.problems);
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    int rc = log_walk_open(&walk, path);
    if (rc == ERR_NOTFOUND && walk.n_segments == 0) {
        inspect_problems_close(&inspect.problems);
        code = verb_fail(EXIT_CODE_NOT_FOUND,
                         "%s has no segment files (*.seg); use a data "
                         "directory, its log/, or one file",
                         path);
    } else if (rc != 0) {
        code = inspect_fail_open(&inspect, path, rc);
    } else {
        inspect_begin_entries(&inspect);
        rc = log_walk_run(&walk);
        list_segments(&inspect, &walk);
        if (rc != 0) {
            inspect_problem_add(&inspect.problems, path, 0,
                                "cannot read a segment: %s", err_text(rc));
        }
        code = inspect_finish(&inspect);
    }
    log_walk_close(&walk);
    return code;
}
