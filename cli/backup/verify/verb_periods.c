/* `concordctl inspect backup`: list the periods of time that can be restored,
 * from the catalog (names, sizes and manifests) alone. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/load/explain.h"
#include "cli/backup/load/load.h"
#include "cli/inspect/inspect.h"
#include "cli/verb/moment.h"
#include "cli/verb/source_kind.h"
#include "util/array.h"
#include "util/number.h"

enum { LINE_WIDTH = 64 };

enum kind { KIND_GAP, KIND_STATES, KIND_LOG };
static const char *const kind_names[] = {"gap", "states", "log"};
static const char kind_signs[] = "-o=";

struct period {
    size_t history;
    enum kind kind;
    uint64_t first_index, first_ms, last_index, last_ms;
    uint64_t n_states, bytes;
};

struct periods {
    struct catalog catalog;
    struct period *items;
    size_t n_items, capacity;
};

/* ---- finding ---- */

static int add(struct periods *p, struct period period)
{
    if (array_reserve(&p->items, &p->capacity, p->n_items + 1, sizeof period) !=
        0) {
        return ERR_NOMEM;
    }
    p->items[p->n_items++] = period;
    return 0;
}

/* Describe the period that begins with state *next, and advance *next past it.
 * Consecutive states without a log form one period. */
static struct period take_period(struct catalog *c, size_t history,
                                 size_t *next)
{
    struct catalog_history *h = &c->histories[history];
    struct plan_period run = plan_period(h, *next);
    struct period p = {history, run.has_log ? KIND_LOG : KIND_STATES,
                       .first_index = h->states[*next].index,
                       .first_ms = catalog_clock(c, h, *next)};
    size_t last = *next;
    for (; *next < h->n_states; ++*next) {
        const struct catalog_state *s = &h->states[*next];
        if (run.has_log ? s->index > run.last_index
                        : plan_period(h, *next).has_log) {
            break;
        }
        if (!s->is_damaged) {
            last = *next;
            p.n_states++;
            p.bytes += catalog_file(h, s)->size;
        }
    }
    p.last_index = number_max(run.last_index, h->states[last].index);
    p.last_ms = run.last_ms != 0 ? number_max(run.last_ms, p.first_ms)
                                 : catalog_clock(c, h, last);
    p.bytes += catalog_log_bytes(c, &h->log, p.first_index, run.last_index);
    return p;
}

static int find_periods(struct periods *all, size_t history)
{
    const struct catalog_history *h = &all->catalog.histories[history];
    struct period gap = {history, .kind = KIND_GAP};
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < h->n_states;) {
        if (h->states[i].is_damaged) {
            i++;
            continue;
        }
        struct period p = take_period(&all->catalog, history, &i);
        gap.last_index = p.first_index - 1;
        gap.last_ms = number_max(p.first_ms, gap.first_ms);
        if (gap.first_index != 0 && gap.first_index <= gap.last_index) {
            rv = add(all, gap);
        }
        rv = rv == 0 ? add(all, p) : rv;
        if (p.kind == KIND_LOG || gap.first_index != 0) {
            gap.first_index = p.last_index + 1;
            gap.first_ms = p.last_ms;
        }
    }
    gap.last_index = plan_newest_index(h);
    gap.last_ms = number_max(h->log.end.complete_ms, gap.first_ms);
    return rv == 0 && gap.first_index != 0 && gap.first_index <= gap.last_index
               ? add(all, gap)
               : rv;
}

/* ---- printing ---- */

static void list_histories(struct json_writer *w, bool json,
                           const struct periods *all, const struct plan *plan)
{
    static const struct column columns[] = {
        {"number", "#", COLUMN_NUMBER},    {"name", "HISTORY", COLUMN_TEXT},
        {"cluster_id", NULL, COLUMN_TEXT}, {"cluster", "CLUSTER", COLUMN_TEXT},
        {"bytes", "BYTES", COLUMN_BYTES},  {0}};
    char id[2 * SNAPSHOT_CLUSTER_ID_SIZE + 1];
    const char *chosen = plan->verdict == PLAN_LOAD && !plan->is_doubtful
                             ? all->catalog.histories[plan->history].name
                             : "";
    struct listing l;
    listing_open(&l, w, "histories", json, columns);
    for (size_t i = 0; i < all->catalog.n_histories; i++) {
        const struct catalog_history *h = &all->catalog.histories[i];
        uint64_t bytes = catalog_bytes(&all->catalog, h);
        listing_number(&l, i + 1);
        listing_text(&l, h->name);
        listing_text(&l, inspect_hex(id, h->cluster_id, sizeof h->cluster_id));
        listing_text(&l, inspect_hex(id, h->cluster_id, sizeof(uint32_t)));
        listing_number(&l, bytes);
    }
    listing_close(&l);
    if (json) {
        json_text(w, "chosen", chosen);
    } else if (all->catalog.n_histories == 1) {
        putchar('\n');
    } else if (chosen[0] != '\0') {
        printf("a restore without --at uses %s\n\n", chosen);
    } else {
        printf("a restore needs --history\n\n");
    }
}

static void list_periods(struct json_writer *w, bool json,
                         const struct periods *all)
{
    static const struct column columns[] = {
        {"number", "#", COLUMN_NUMBER},
        {"history", NULL, COLUMN_TEXT},
        {"kind", "KIND", COLUMN_TEXT},
        {"first_time", "FROM", COLUMN_TEXT},
        {"last_time", "TO", COLUMN_TEXT},
        {"bytes", "BYTES", COLUMN_BYTES},
        {"states", "STATES", COLUMN_NUMBER},
        {"first_index", "FIRST", COLUMN_NUMBER},
        {"last_index", "LAST", COLUMN_NUMBER},
        {0}};
    char time[MOMENT_TEXT_MAX];
    struct listing l;
    listing_open(&l, w, "periods", json, columns);
    for (size_t i = 0; i < all->n_items; i++) {
        const struct period *p = &all->items[i];
        listing_number(&l, p->history + 1);
        listing_text(&l, all->catalog.histories[p->history].name);
        listing_text(&l, kind_names[p->kind]);
        listing_text(&l, moment_format(time, p->first_ms));
        listing_text(&l, moment_format(time, p->last_ms));
        listing_number(&l, p->bytes);
        listing_number(&l, p->n_states);
        listing_number(&l, p->first_index);
        listing_number(&l, p->last_index);
    }
    listing_close(&l);
}

static size_t column_of(uint64_t ms, uint64_t first_ms, uint64_t last_ms)
{
    return (size_t)(number_excess(ms, first_ms) /
                    ((last_ms - first_ms) / LINE_WIDTH + 1));
}

/* Gaps are drawn last, so that even a short one is visible. */
static void draw_time_line(const struct periods *all)
{
    char first[MOMENT_TEXT_MAX], last[MOMENT_TEXT_MAX];
    uint64_t first_ms = moment_now_ms(), last_ms = first_ms;
    for (size_t i = 0; i < all->n_items; i++) {
        const struct period *p = &all->items[i];
        first_ms =
            p->first_ms != 0 ? number_min(first_ms, p->first_ms) : first_ms;
        last_ms = number_max(last_ms, number_max(p->first_ms, p->last_ms));
    }
    printf("\n     %s%*s\n", moment_format(first, first_ms),
           LINE_WIDTH - (int)strlen("2026-12-26T12:41:00.250Z"),
           moment_format(last, last_ms));
    for (size_t history = 0; history < all->catalog.n_histories; history++) {
        char line[LINE_WIDTH];
        memset(line, ' ', sizeof line);
        for (size_t i = 0; i < 2 * all->n_items; i++) {
            const struct period *p = &all->items[i % all->n_items];
            size_t from = column_of(p->first_ms, first_ms, last_ms);
            size_t to = column_of(p->last_ms, first_ms, last_ms);
            if (p->history == history && from <= to &&
                (p->kind == KIND_GAP) == (i >= all->n_items)) {
                memset(line + from, kind_signs[p->kind], to - from + 1);
            }
        }
        printf("%3zu |%.*s|\n", history + 1, LINE_WIDTH, line);
    }
    printf("     = any moment   o only states   - gap\n");
}

static void report(const struct invocation *in, const struct periods *all,
                   const struct plan *plan)
{
    struct json_writer w = json_writer(stdout);
    bool json = verb_wants_json(in);
    if (json) {
        json_open(&w, NULL, '{');
    }
    list_histories(&w, json, all, plan);
    list_periods(&w, json, all);
    if (json) {
        json_close(&w, '}');
    } else if (isatty(STDOUT_FILENO) && all->n_items > 0) {
        draw_time_line(all);
    }
    for (size_t i = 0; i < all->catalog.n_histories; i++) {
        const struct catalog_history *h = &all->catalog.histories[i];
        if (plan_is_doubtful(&all->catalog, h)) {
            explain_warn(&all->catalog,
                         "%s is doubtful, so only --history restores it",
                         h->name);
        }
        if (h->damage.code != 0) {
            explain_warn(&all->catalog, "%s", h->damage.message);
        }
    }
}

static int find_all(struct periods *all, const char *source, struct plan *plan,
                    struct err_info *info)
{
    struct plan_request newest = {NULL, STATE_NO_LIMIT,
                                  .now_ms = moment_now_ms()};
    struct catalog *c = &all->catalog;
    int rv = catalog_open(c, source, info);
    for (size_t i = 0; rv == 0 && i < c->n_histories; i++) {
        if (c->histories[i].unreadable.code != 0) {
            *info = c->histories[i].unreadable;
            rv = info->code;
        } else if (find_periods(all, i) != 0) {
            rv = err_set(info, ERR_NOMEM, "no memory for the periods");
        }
    }
    if (rv == 0) {
        *plan = load_choose(c, &newest);
    }
    return load_check(c, rv, info);
}

int verb_inspect_backup(const struct invocation *in)
{
    struct periods all = {.n_items = 0};
    struct plan plan = {.verdict = PLAN_NO_STATE};
    struct err_info info;
    int rv = source_kind_check(
        in->args[0], SOURCE_BACKUP | SOURCE_CHAIN | SOURCE_REMOTE, &info);
    if (rv == 0) {
        rv = find_all(&all, in->args[0], &plan, &info);
    }
    if (rv == 0) {
        report(in, &all, &plan);
    }
    if (rv == 0 && all.n_items == 0) {
        rv = err_set(&info, ERR_NOTFOUND, "%.300s has no complete backup",
                     in->args[0]);
    }
    free(all.items);
    catalog_close(&all.catalog);
    return verb_finish(rv == 0 ? EXIT_CODE_OK : load_fail(&info));
}
