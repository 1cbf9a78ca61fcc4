/* Executes the plan of a restore (plan.h); see load.h. */
#include "cli/backup/load/load.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/load/doubt.h"
#include "cli/backup/load/explain.h"
#include "cli/backup/load/lineage.h"
#include "cli/output/text.h"
#include "cli/verb/moment.h"
#include "cli/verb/source_kind.h"
#include "node/store/source.h"
#include "util/value.h"

/* ---- --at ---- */

/* Parse INDEX/N, the first N requests of an entry, such as 1204/3. It has a
 * slash because 1204.0 is a number and 12:04 is a time. */
static bool parse_position(const char *text, struct state_limit *out)
{
    const char *slash = strchr(text, '/');
    struct err_info why;
    uint64_t index;
    if (slash == NULL ||
        value_parse(
            (struct bytes){(const uint8_t *)text, (size_t)(slash - text)},
            VALUE_NUMBER, 2, UINT64_MAX, &index, &why) != 0 ||
        value_parse(bytes_of(slash + 1), VALUE_NUMBER, 0, UINT64_MAX,
                    &out->n_requests, &why) != 0) {
        return false;
    }
    out->index = index - 1;
    return true;
}

/* A number is an index, in any form that an option takes. */
static int parse_limit(const char *text, struct state_limit *out,
                       struct err_info *info)
{
    struct err_info why;
    uint64_t number;
    int rv = 0;
    *out = STATE_NO_LIMIT;
    if (text != NULL && value_parse(bytes_of(text), VALUE_NUMBER, 0, UINT64_MAX,
                                    &number, &why) == 0) {
        rv = value_parse(bytes_of(text), VALUE_NUMBER, 1, UINT64_MAX,
                         &out->index, &why);
    } else if (text != NULL && !parse_position(text, out)) {
        rv = moment_parse(text, moment_now_ms(), &out->clock_ms, &why);
    }
    return rv == 0 ? 0
                   : err_set(info, ERR_INVALID, "--at: %.300s", why.message);
}

/* Whether an index that is far above the state is a recent Unix time, in
 * seconds or milliseconds. Without a log, it would select the newest state. */
static bool is_unix_time(uint64_t index, const struct state *s)
{
    enum { YEAR_2017_S = 1483228800, DAY_S = 86400 };
    uint64_t last_s = moment_now_ms() / 1000 + DAY_S;
    uint64_t seconds = index > last_s ? index / 1000 : index;
    return seconds >= YEAR_2017_S && seconds <= last_s && s->index < index / 2;
}

/* ---- plans ---- */

/* Read a clock that the planner needs. Returns whether to plan again. */
static bool learn_clock(struct catalog *c, struct plan_need *need)
{
    if (need->fact != NEED_CLOCK) {
        return false;
    }
    (void)catalog_clock(c, &c->histories[need->history - c->histories],
                        need->state);
    need->fact = NEED_NOTHING;
    return true;
}

struct plan load_choose(struct catalog *c, const struct plan_request *r)
{
    struct plan_need need = {.fact = NEED_NOTHING};
    struct plan p;
    do {
        plan_history(c, r, &p, &need);
    } while (learn_clock(c, &need));
    return p;
}

struct log_position load_last_position(struct catalog *c,
                                       const struct catalog_history *h)
{
    struct plan_need need = {.fact = NEED_NOTHING};
    struct log_position m;
    do {
        m = plan_last_position(h, &need);
    } while (learn_clock(c, &need));
    return m;
}

struct plan_window load_window(struct catalog *c,
                               const struct catalog_history *h,
                               uint64_t since_ms)
{
    struct plan_need need = {.fact = NEED_NOTHING};
    struct plan_window w;
    do {
        w = plan_window(h, since_ms, &need);
    } while (learn_clock(c, &need));
    return c->source.failure.code == 0 ? w : (struct plan_window){0, 0};
}

int load_check(const struct catalog *c, int rv, struct err_info *info)
{
    if (c->source.failure.code != 0) {
        *info = c->source.failure;
        return info->code;
    }
    if (rv != 0) {
        download_name_source(&c->source, info->message, sizeof info->message);
    }
    return rv;
}

/* Choose a history, and lock it. */
static int select_history(struct load *l, struct err_info *info)
{
    struct catalog *c = &l->catalog;
    int rv = 0;
    l->plan = load_choose(c, &l->request);
    if (c->source.failure.code != 0) {
        return c->source.failure.code;
    }
    explain_history(c, &l->request, &l->plan);
    if (l->plan.verdict != PLAN_LOAD) {
        return explain_verdict(c, &l->request, &l->plan, info);
    }
    l->history = &c->histories[l->plan.history];
    file_close(l->lock);
    l->lock = NULL;
    if (l->locks) {
        rv = state_lock(l->history->path, &l->lock, info);
    }
    if (rv == 0 && (l->lock != NULL || c->part[0] != '\0')) {
        catalog_rescan(c, l->history);
    }
    return rv;
}

void load_prefer(struct load *l, const char *cluster_id)
{
    const size_t size = sizeof l->request.cluster_id;
    for (size_t i = 0; i < size && strlen(cluster_id) == 2 * size; i++) {
        char digits[] = {cluster_id[2 * i], cluster_id[2 * i + 1], '\0'};
        l->request.cluster_id[i] = (uint8_t)strtoul(digits, NULL, 16);
    }
}

int load_open(struct load *l, const char *source, struct err_info *info)
{
    int rv = ERR_AGAIN;
    for (int i = 0; i < LOAD_LISTINGS_MAX && rv == ERR_AGAIN; i++) {
        load_close(l);
        rv = catalog_open(&l->catalog, source, info);
        rv = load_check(&l->catalog, rv == 0 ? select_history(l, info) : rv,
                        info);
    }
    return rv;
}

void load_close(struct load *l)
{
    file_close(l->lock);
    catalog_close(&l->catalog);
    *l = (struct load){.request = l->request, .locks = l->locks};
}

/* Plan until a state is loaded. Each iteration adds a fact to the catalog, or
 * marks a state as damaged, so the loop ends. */
static int load_start(struct load *l, struct state *out, struct err_info *info)
{
    struct catalog *c = &l->catalog;
    struct catalog_history *h = l->history;
    struct plan *p = &l->plan;
    int rv = 0;
    while (rv == 0 && c->source.failure.code == 0) {
        struct plan_need need = {.fact = NEED_NOTHING};
        plan_state(h, &l->request, p, &need);
        if (learn_clock(c, &need)) {
            continue;
        }
        if (need.fact == NEED_TIME) {
            rv = catalog_find_time(c, h, l->request.limit.clock_ms, info);
            continue;
        }
        if (p->verdict != PLAN_LOAD) {
            return explain_verdict(c, &l->request, p, info);
        }
        catalog_want_state(c, h, p->state);
        catalog_want_log(c, h, h->states[p->state].index, p->last_index);
        (void)catalog_fetch(c, h);
        if (need.fact == NEED_LINEAGE) {
            h->states[p->state].lineage = lineage_of(c, h, p->state);
        } else if ((rv = rebuild_state(c, h, p->state, out, info)) == 0) {
            return 0;
        }
        rv = rv == ERR_CORRUPT ? 0 : rv;
    }
    return rv != 0 ? rv : c->source.failure.code;
}

static int load_entries(struct load *l, struct state *s, struct err_info *info)
{
    struct catalog *c = &l->catalog;
    struct catalog_history *h = l->history;
    struct state_limit limit = l->request.limit;
    struct rebuild_replay r = {.limit = limit, .checked_index = s->index};
    int rv = rebuild_replay(c, h, s, &r, info);
    if (rv != 0 && rv != ERR_INVALID) {
        explain_replay(c, h, s, &r, info);
        rv = info->code = rv == ERR_NOTFOUND ? ERR_CORRUPT : rv;
    }
    if (rv != 0) {
        return rv;
    }
    if (!r.is_at_limit && limit.index < log_dir_start(&h->log)) {
        catalog_read_start(c, h);
    }
    enum plan_outcome outcome =
        plan_judge(h, limit, s->index, r.complete_ms, r.is_at_limit);
    s->precedes_batch = rebuild_precedes_batch(&h->log, limit.index);
    l->is_exact = outcome == PLAN_EXACT;
    return outcome == PLAN_SHORT ? explain_short(c, h, s, &r, info) : 0;
}

static int load_history(struct load *l, struct state *s, struct err_info *info)
{
    int rv = load_start(l, s, info);
    l->is_exact = true;
    rv = rv == 0 && l->plan.replays ? load_entries(l, s, info) : rv;
    if (rv != 0) {
        state_close(s);
    }
    return rv;
}

static int check_complete(const struct state *s, struct err_info *info)
{
    return store_source(s->store) != STORE_SOURCE_RESTORING
               ? 0
               : err_set(info, ERR_BUSY,
                         "this state " STATE_INCOMPLETE
                         "; choose another with --at or --history");
}

static int ask_for_history(struct load *l, struct err_info *info)
{
    struct catalog *c = &l->catalog;
    char from[MOMENT_TEXT_MAX], to[MOMENT_TEXT_MAX], size[TEXT_NUMBER_MAX];
    for (size_t i = 0; i < c->n_histories; i++) {
        struct catalog_history *h = &c->histories[i];
        if (h->n_states > 0) {
            verb_fail(0, "%s: %s, writes from %s to %s%s", h->name,
                      text_bytes(size, catalog_bytes(c, h)),
                      moment_format(from, catalog_clock(c, h, 0)),
                      moment_format(to, load_last_position(c, h).clock_ms),
                      plan_is_doubtful(c, h) ? ", doubtful" : "");
        }
    }
    return explain_doubt(c, &l->request, &l->plan, info);
}

int load_state(struct load *l, struct state *out, struct err_info *info)
{
    struct catalog *c = &l->catalog;
    struct catalog_history *h = l->history;
    memset(out, 0, sizeof *out);
    if (l->plan.is_doubtful) {
        return ask_for_history(l, info);
    }
    int rv = load_history(l, out, info);
    if (rv == ERR_CORRUPT && l->plan.verdict == PLAN_LOAD) {
        /* A remote can have a second copy of a damaged log file. */
        catalog_want_range(c, h, h->states[l->plan.state].index + 1,
                           l->plan.last_index);
        rv = catalog_fetch(c, h) ? load_history(l, out, info) : rv;
        h->has_damaged_log = rv == ERR_CORRUPT;
    }
    if (rv == 0) {
        (void)snprintf(out->history, sizeof out->history, "%s", h->name);
        rv = check_complete(out, info);
    }
    rv = rv == 0 && doubt_precedes_filling(l, out) ? ask_for_history(l, info)
                                                   : rv;
    return load_check(c, rv, info);
}

/* ---- a moment for a user ---- */

/* Damage shows only while a history is loaded. Another one can then be better,
 * also if the damage only left the chosen one short of the limit. */
static bool has_better_history(struct load *l)
{
    return l->catalog.part[0] == '\0' && !l->history->is_chain &&
           load_choose(&l->catalog, &l->request).history != l->plan.history;
}

/* Stop preferring the connected cluster if its history has never had a key. One
 * that was flushed has a write after its first state. */
static bool drop_empty_cluster(struct load *l, const struct state *s)
{
    struct catalog *c = &l->catalog;
    bool is_empty = c->n_histories > 1 &&
                    plan_is_connected(&l->request, l->history) &&
                    store_count(s->store) == 0 &&
                    load_last_position(c, l->history).clock_ms ==
                        catalog_clock(c, l->history, 0);
    if (is_empty) {
        memset(l->request.cluster_id, 0, sizeof l->request.cluster_id);
    }
    return is_empty;
}

static int load_backup(struct load *l, const char *source, struct state *s,
                       struct err_info *info)
{
    int rv = ERR_AGAIN;
    for (int i = 0; i < LOAD_LISTINGS_MAX && rv == ERR_AGAIN; i++) {
        state_close(s);
        if ((rv = load_open(l, source, info)) != 0) {
            return rv;
        }
        rv = load_state(l, s, info);
    }
    if ((rv == ERR_CORRUPT || rv == ERR_NOTFOUND) &&
        l->request.history == NULL) {
        explain_other_damage(&l->catalog, l->history);
    }
    for (size_t i = 1; i < l->catalog.n_histories &&
                       (rv == ERR_CORRUPT || rv == ERR_NOTFOUND ||
                        (rv == 0 && drop_empty_cluster(l, s))) &&
                       has_better_history(l);
         i++) {
        verb_fail(0, "warning: %s",
                  rv == 0 ? "that history is empty" : info->message);
        state_close(s);
        rv = load_check(&l->catalog, select_history(l, info), info);
        rv = rv == 0 ? load_state(l, s, info) : rv;
    }
    if (rv == 0) {
        explain_result(&l->catalog, &l->request, &l->plan, s);
        l->catalog.source.is_kept = true; /* s->chain names a path in it */
    }
    if (l->catalog.source.failure.code == 0) {
        explain_lineage(&l->catalog, l->history);
    }
    return rv;
}

static int load_node(struct load *l, const char *dir, struct state *s,
                     struct err_info *info)
{
    if (l->request.history != NULL) {
        return err_set(info, ERR_NOTFOUND, "%.300s has no history '%.80s'", dir,
                       l->request.history);
    }
    int rv = state_lock(dir, &l->lock, info);
    rv = rv == 0 ? state_load_until(dir, l->request.limit, s, info) : rv;
    l->is_exact = true;
    return rv == 0 ? check_complete(s, info) : rv;
}

static void warn(const char *dir, const struct options *o, const struct load *l,
                 const struct state *s)
{
    struct state_limit limit = l->request.limit;
    if (!l->is_exact) {
        verb_fail(0,
                  "warning: %s has no log for that %s, so this is the last "
                  "state before it",
                  dir, limit.clock_ms != UINT64_MAX ? "time" : "index");
    }
    if (s->is_under_repair) {
        verb_fail(0, "warning: " STATE_UNDER_REPAIR, dir);
    }
    if (s->precedes_batch && strchr(o->at, '/') == NULL) {
        verb_fail(0,
                  "warning: the next entry is a pipeline, and none of its "
                  "writes is restored; --at %" PRIu64
                  "/N keeps its first N requests, which 'inspect log' lists",
                  limit.index + 1);
    }
}

int load_fail(const struct err_info *info)
{
    return verb_fail(info->code == ERR_NOTFOUND  ? EXIT_CODE_NOT_FOUND
                     : info->code == ERR_INVALID ? EXIT_CODE_USAGE
                     : info->code == ERR_STOPPED ? EXIT_CODE_INTERRUPTED
                                                 : EXIT_CODE_REFUSED,
                     "%s", info->message);
}

int load_moment(const char *dir, const struct options *o,
                struct state_limit *limit, struct state *s)
{
    return load_moment_for("", dir, o, limit, s);
}

int load_moment_for(const char *cluster_id, const char *dir,
                    const struct options *o, struct state_limit *limit,
                    struct state *s)
{
    char at[MOMENT_TEXT_MAX];
    struct err_info info = {0, ""};
    memset(s, 0, sizeof *s);
    if (parse_limit(o->at, limit, &info) != 0 ||
        source_kind_check(dir, SOURCE_RESTORABLE, &info) != 0) {
        return load_fail(&info);
    }
    struct load l = {{o->history, *limit, .now_ms = moment_now_ms()},
                     .locks = true};
    load_prefer(&l, cluster_id);
    state_show_progress(o->quiet);
    int rv = state_is_node(dir) ? load_node(&l, dir, s, &info)
                                : load_backup(&l, dir, s, &info);
    if (rv == 0 && limit->n_requests > 0 && s->index <= limit->index) {
        rv = err_set(&info, ERR_NOTFOUND,
                     "%.300s has no log for that position; --at %" PRIu64
                     " uses the state before",
                     dir, s->index);
    }
    if (rv == 0 && is_unix_time(limit->index, s)) {
        rv = err_set(
            &info, ERR_INVALID,
            "--at: a number is an index; for a Unix time, write @%" PRIu64,
            limit->index);
    }
    if (rv == 0 && s->is_under_repair && !o->partial) {
        rv = err_set(&info, ERR_CORRUPT,
                     STATE_UNDER_REPAIR ", and --partial accepts less", dir);
    }
    if (rv == 0) {
        warn(dir, o, &l, s);
    } else if (limit->clock_ms != UINT64_MAX) {
        verb_fail(0, "--at means %s", moment_format(at, limit->clock_ms));
    }
    load_close(&l);
    return rv == 0 ? EXIT_CODE_OK : load_fail(&info);
}
