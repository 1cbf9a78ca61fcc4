/* Turns the verdicts of the restore planner (plan.h) into messages; see
 * explain.h. */
#include "cli/backup/load/explain.h"

#include <inttypes.h>
#include <stdarg.h>

#include "cli/verb/moment.h"
#include "cli/verb/verb.h"
#include "node/wire/cluster.h"

void explain_warn(const struct catalog *c, const char *format, ...)
{
    char text[FILE_PATH_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    download_name_source(&c->source, text, sizeof text);
    verb_fail(0, "warning: %s", text);
}

/* Without a rank, a new cluster may be trusted only for its number of keys. */
static void name_predecessor(const struct catalog *c, size_t chosen)
{
    const struct catalog_history *h = &c->histories[chosen];
    const struct catalog_history *earlier = plan_last_trusted(c, h);
    if (earlier != NULL && !plan_is_same_cluster(earlier, h) &&
        !cluster_id_is_restored(h->cluster_id) && h->rank_ms == 0) {
        verb_fail(0,
                  "if this cluster began empty by mistake, the earlier data "
                  "are in --history %s",
                  earlier->name);
    }
}

void explain_history(const struct catalog *c, const struct plan_request *r,
                     const struct plan *p)
{
    if (p->verdict == PLAN_TOP_IS_LATER ||
        (p->verdict != PLAN_NO_SUCH_HISTORY &&
         (r->history != NULL || c->n_histories == 1))) {
        return;
    }
    for (size_t i = 0; i < c->n_histories; i++) {
        verb_fail(0, "%s --history %s",
                  i == p->history ? "using" : "there is also",
                  c->histories[i].name);
    }
    for (size_t i = 0; i < c->n_histories && p->verdict == PLAN_LOAD; i++) {
        const struct catalog_history *h = &c->histories[i];
        if (h->n_states > 0 && h->states[0].index <= r->limit.index &&
            r->limit.index <= plan_newest_index(h) &&
            !plan_is_same_cluster(h, &c->histories[p->history])) {
            explain_warn(c,
                         "another cluster has that index too; for its "
                         "data, give --history %s",
                         h->name);
        }
    }
    if (p->verdict == PLAN_LOAD && !p->is_doubtful) {
        name_predecessor(c, p->history);
    }
    if (p->rival != NULL) {
        explain_warn(c,
                     "%s may have writes that the chosen history lacks; "
                     "'concordctl inspect backup' compares them",
                     p->rival->name);
    }
}

/* Append the first usable state after the index, as a value for --at. */
static void add_next(struct catalog *c, struct catalog_history *h,
                     uint64_t index, struct err_info *info)
{
    char text[128], time[MOMENT_TEXT_MAX];
    for (size_t i = 0; i < h->n_states; i++) {
        const struct catalog_state *next = &h->states[i];
        if (next->index > index && !next->is_damaged &&
            next->lineage != LINEAGE_OTHER) {
            (void)snprintf(text, sizeof text,
                           "; the next state is --at %" PRIu64 ", of %s",
                           next->index,
                           moment_format(time, catalog_clock(c, h, i)));
            err_add(info, text);
            return;
        }
    }
}

static int explain_no_state(struct catalog *c, struct catalog_history *h,
                            const struct plan *p, uint64_t index,
                            struct err_info *info)
{
    if (!p->replays && index != UINT64_MAX) {
        return err_set(info, ERR_NOTFOUND,
                       "%.300s has no state at or before index %" PRIu64
                       "; 'concordctl verify' lists those of a backup",
                       h->path, index);
    }
    err_set(info, ERR_NOTFOUND, "%.300s has no %s", h->path,
            h->n_states == 0 ? "complete backup" : "state that early");
    add_next(c, h, 0, info);
    return ERR_NOTFOUND;
}

/* Whether the planner has taken a history without a manifest, as after an
 * interrupted first upload, although the source has others. */
static bool hides_others(const struct catalog *c, const struct plan_request *r,
                         const struct plan *p)
{
    return r->history == NULL && c->n_histories > 1 &&
           c->histories[p->history].n_states == 0 &&
           (p->verdict == PLAN_DAMAGED || p->verdict == PLAN_MAY_BE_NEWER) &&
           !c->histories[p->history].chains[p->chain].has_saved_manifest;
}

#define CONFIRM_ADVICE                                                         \
    ", or confirm the right cluster with 'concordctl backup DIR "              \
    "--any-cluster "                                                           \
    "--confirm'"

int explain_doubt(const struct catalog *c, const struct plan_request *r,
                  const struct plan *p, struct err_info *info)
{
    const struct catalog_history *chosen = &c->histories[p->history];
    if (!p->is_doubtful) {
        return err_set(info, ERR_EXISTS,
                       "at that moment, the cluster may have lacked its data "
                       "by accident, because a restore filled it later; choose "
                       "another --at, or give --history %s",
                       chosen->name);
    }
    if (p->replacement != NULL) {
        return err_set(
            info, ERR_EXISTS,
            "by their clocks, a cluster ran after another had "
            "replaced it; for its data, give --history %s; else give "
            "--history %s%s",
            chosen->name, p->replacement->name,
            r->limit.clock_ms == UINT64_MAX ? CONFIRM_ADVICE : "");
    }
    const struct catalog_history *earlier = plan_last_trusted(c, chosen);
    const struct catalog_history *last = plan_last_trusted(c, NULL);
    if (earlier == NULL || plan_is_same_cluster(earlier, last)) {
        earlier = last; /* that cluster has returned */
    }
    for (size_t i = 0; i < c->n_histories; i++) {
        const struct catalog_history *h = &c->histories[i];
        if ((earlier == NULL || plan_precedes(earlier, h)) &&
            plan_precedes(h, chosen) && plan_is_doubtful(c, h) &&
            !plan_is_same_cluster(h, chosen)) {
            explain_warn(c,
                         "another doubtful cluster ran before the last; if "
                         "that was the real one, give --history %s",
                         h->name);
        }
    }
    return err_set(
        info, ERR_EXISTS,
        "the last cluster may lack data by accident; for the earlier "
        "data, %s%s%s; else give --history %s" CONFIRM_ADVICE,
        earlier != NULL ? "give --history " : "use another copy",
        earlier != NULL ? earlier->name : "",
        state_limit_is_set(r->limit) ? " without --at" : "", chosen->name);
}

int explain_verdict(struct catalog *c, const struct plan_request *r,
                    const struct plan *p, struct err_info *info)
{
    struct catalog_history *h = &c->histories[p->history];
    if (hides_others(c, r, p)) {
        return err_set(info, ERR_CORRUPT,
                       "%.350s; that history is incomplete, so give --history "
                       "another that 'concordctl inspect backup' lists",
                       h->chains[p->chain].damage.message);
    }
    switch (p->verdict) {
    case PLAN_NO_SUCH_HISTORY:
        return err_set(info, ERR_NOTFOUND, "%.300s has no history '%.80s'",
                       c->source.dir, r->history);
    case PLAN_TOP_IS_LATER:
        return err_set(info, ERR_EXISTS,
                       "%.300s has later writes in backup format 1: give "
                       "--history top for those, or --history %s",
                       h->path, p->rival->name);
    case PLAN_UNREADABLE:
        return err_set(info, h->unreadable.code, "%s", h->unreadable.message);
    case PLAN_IN_FUTURE:
        return err_set(
            info, ERR_NOTFOUND,
            "that time is in the future; leave out --at for the last state");
    case PLAN_DAMAGED:
        return err_set(info, ERR_CORRUPT, "%.400s%s",
                       h->chains[p->chain].damage.message,
                       p->replays || h->n_states == 0
                           ? ""
                           : "; for an earlier state, give --at an index that "
                             "'concordctl verify' lists");
    case PLAN_MAY_BE_NEWER:
        return err_set(info, ERR_CORRUPT,
                       "%.200s may have the state, but: %.300s; give --at an "
                       "index that 'concordctl verify' lists",
                       h->chains[p->chain].path,
                       h->chains[p->chain].damage.message);
    case PLAN_OTHER_LINE:
        return err_set(info, ERR_CLUSTER, "%.300s has no state for its log",
                       h->path);
    default:
        return explain_no_state(c, h, p, r->limit.index, info);
    }
}

int explain_short(struct catalog *c, struct catalog_history *h,
                  const struct state *s, const struct rebuild_replay *r,
                  struct err_info *info)
{
    const struct err_info *damage =
        h->damage.code != 0 ? &h->damage : &h->log.end_damage;
    char time[MOMENT_TEXT_MAX];
    int code = err_set(
        info, state_limit_is_set(r->limit) ? ERR_NOTFOUND : ERR_GAP,
        "%.150s %s: it can restore --at %" PRIu64 ", the state until %s",
        h->path,
        s->index < plan_newest_index(h) ? "lacks entries"
        : state_limit_is_set(r->limit)  ? "ends earlier"
                                        : "may be incomplete",
        s->index,
        moment_format(time,
                      r->complete_ms != 0 ? r->complete_ms : s->clock_ms));
    add_next(c, h, s->index, info);
    if (r->limit.index != UINT64_MAX && r->limit.index > plan_newest_index(h)) {
        err_add(info, "; a number is an index, and a Unix time begins with @");
    }
    if (damage->code != 0) {
        err_add(info, "; ");
        err_add(info, damage->message);
    }
    return code;
}

void explain_replay(struct catalog *c, struct catalog_history *h,
                    const struct state *s, const struct rebuild_replay *r,
                    struct err_info *info)
{
    char advice[80];
    (void)snprintf(advice, sizeof advice,
                   "; --at %" PRIu64 " uses the state before",
                   r->checked_index);
    err_add(info, advice);
    add_next(c, h, s->index, info);
}

void explain_other_damage(const struct catalog *c,
                          const struct catalog_history *chosen)
{
    for (size_t i = 0; i < c->n_histories; i++) {
        const struct catalog_history *h = &c->histories[i];
        if (h != chosen && h->damage.code != 0) {
            explain_warn(c, "another history may have had that state: %s",
                         h->damage.message);
        }
    }
}

void explain_lineage(const struct catalog *c, const struct catalog_history *h)
{
    const struct catalog_state *found = NULL;
    for (size_t i = h->n_states; i-- > 0;) {
        const struct catalog_state *s = &h->states[i];
        if (s->lineage == LINEAGE_DOUBTFUL ||
            (s->lineage == LINEAGE_OTHER && found == NULL)) {
            found = s;
        }
    }
    if (found != NULL) {
        explain_warn(c,
                     "the state at index %" PRIu64 " %s another history than "
                     "the log; to restore it without the log, name %.300s as "
                     "the source",
                     found->index,
                     found->lineage == LINEAGE_OTHER ? "has" : "may have",
                     h->chains[found->chain].path);
    }
}

void explain_unlisted(const struct catalog *c, const struct catalog_history *h,
                      uint64_t index)
{
    for (size_t i = 0; i < h->n_chains; i++) {
        const struct catalog_chain *chain = &h->chains[i];
        const struct snapshot_manifest *m = &chain->manifest;
        if (m->n_files > 0 && m->files[m->n_files - 1].to <= index &&
            index < chain->max_index_in_names) {
            explain_warn(c,
                         "%.300s has states up to index %" PRIu64 " that no "
                         "MANIFEST lists; writes after index %" PRIu64
                         " are missing",
                         chain->path, chain->max_index_in_names, index);
        }
    }
}

void explain_result(const struct catalog *c, const struct plan_request *r,
                    const struct plan *p, const struct state *s)
{
    const struct catalog_history *h = &c->histories[p->history];
    if (p->replays && h->damage.code != 0) {
        explain_warn(c, "the state comes from other files than this one: %s",
                     h->damage.message);
    }
    /* A time is either reached by the log, or has its own warning. */
    if (r->limit.clock_ms == UINT64_MAX && s->index < r->limit.index) {
        explain_unlisted(c, h, s->index);
    }
    if (h->time.is_disputed || s->clock_ms > r->limit.clock_ms) {
        explain_warn(c, "the clock of the cluster differed from that of the "
                        "backup's machine, which --at has used");
    }
    if (p->is_ambiguous) {
        explain_warn(c,
                     "%.300s has more than one history, and this state is from "
                     "%.300s; to choose, name a chain as the source",
                     c->source.name, s->chain);
    }
}
