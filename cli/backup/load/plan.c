/* Chooses the history and the state of a restore; see plan.h. */
#include "cli/backup/load/plan.h"

#include <limits.h>
#include <string.h>

#include "cli/backup/archive.h"
#include "cli/backup/clock_skew.h"
#include "util/number.h"

enum { CLOCK_SLACK_MS = 1000 }; /* between the cluster and the backup */

static const size_t none = SIZE_MAX;

/* ---- facts ---- */

static void ask(struct plan_need *need, struct plan_need fact)
{
    if (need->fact == NEED_NOTHING) {
        *need = fact;
    }
}

static uint64_t clock_of(const struct catalog_history *h, size_t i,
                         struct plan_need *need)
{
    if (!h->states[i].has_clock) {
        ask(need, (struct plan_need){NEED_CLOCK, h, i});
    }
    return h->states[i].clock_ms;
}

static bool is_usable(const struct catalog_state *s)
{
    return !s->is_damaged && s->lineage != LINEAGE_OTHER;
}

/* Count the states up to the last one whose clock is at most ms. Each unread
 * clock costs a request to a remote, so those are searched by halving. */
static size_t count_states_by(const struct catalog_history *h, uint64_t ms,
                              struct plan_need *need)
{
    size_t low = 0, high = h->n_states;
    while (high > 0 && h->states[high - 1].has_clock &&
           h->states[high - 1].clock_ms > ms) {
        high--;
    }
    if (ms == UINT64_MAX || (high > 0 && h->states[high - 1].has_clock)) {
        return high;
    }
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (clock_of(h, middle, need) <= ms) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Return the newest usable state within a limit, by the cluster's clock. */
static size_t state_by(const struct catalog_history *h,
                       struct state_limit limit, struct plan_need *need)
{
    for (size_t i = count_states_by(h, limit.clock_ms, need); i-- > 0;) {
        if (is_usable(&h->states[i]) && h->states[i].index <= limit.index &&
            (limit.clock_ms == UINT64_MAX ||
             clock_of(h, i, need) <= limit.clock_ms)) {
            return i;
        }
    }
    return none;
}

/* Return the last state of the newest chain, or with skips_missing of the
 * newest that has one. An older chain can have a higher index. */
static size_t last_backup(const struct catalog_history *h, bool skips_missing)
{
    size_t found = none;
    for (size_t i = h->n_states; i-- > 0;) {
        const struct catalog_state *s = &h->states[i];
        if ((skips_missing ? !s->is_missing : s->chain == 0) &&
            (found == none || s->chain < h->states[found].chain)) {
            found = i;
        }
    }
    return found;
}

static const struct log_dir_file *last_file(const struct catalog_history *h)
{
    static const struct log_dir_file empty;
    return h->log.n_files > 0 ? &h->log.files[h->log.n_files - 1] : &empty;
}

uint64_t plan_newest_index(const struct catalog_history *h)
{
    size_t n = h->n_states;
    while (n > 0 && h->states[n - 1].is_missing) {
        n--;
    }
    return number_max(n > 0 ? h->states[n - 1].index : 0,
                      number_max(h->log.end.index, last_file(h)->last));
}

struct log_position plan_last_position(const struct catalog_history *h,
                                       struct plan_need *need)
{
    struct log_position m = {.index = 0};
    size_t i = last_backup(h, true);
    if (i != none) {
        memcpy(m.cluster_id, h->chains[h->states[i].chain].manifest.cluster_id,
               sizeof m.cluster_id);
        m.index = h->states[i].index;
        m.clock_ms = m.complete_ms = clock_of(h, i, need);
    }
    struct log_position end = h->log.end;
    if (end.clock_ms == 0 &&
        end.index >= m.index) { /* no write since its start */
        end.clock_ms = m.clock_ms;
    }
    return !log_dir_is_empty(&h->log) && end.clock_ms >= m.clock_ms ? end : m;
}

struct plan_period plan_period(const struct catalog_history *h, size_t state)
{
    struct plan_period p = {.last_index = h->states[state].index};
    const struct log_dir *log = &h->log;
    struct log_position end;
    for (size_t i = 0;
         i < log->n_files && log->files[i].first <= p.last_index + 1; i++) {
        if (log->files[i].last >= p.last_index) {
            p = (struct plan_period){true, log->files[i].last,
                                     log->files[i].since_ms};
        }
    }
    if (log_dir_end_at(log, p.last_index, &end)) {
        p = (struct plan_period){true, p.last_index, end.complete_ms};
    }
    return p;
}

/* ---- steps 1 and 2: the history ---- */

struct last_write {
    uint64_t index;
    uint64_t clock_ms; /* by the cluster's clock */
    uint64_t ms;       /* the same, unless another clock proves it too late */
    uint64_t complete_ms;
};

/* What all comparisons of histories need. */
struct comparison {
    const struct catalog *catalog;
    const struct plan_request *request;
    struct plan_need *need;
    uint64_t horizon_ms; /* later times are from a wrong clock */
};

/* If all histories end in the future, it is our own clock that is wrong. */
static uint64_t find_horizon(const struct comparison *c)
{
    const struct catalog_history *all = c->catalog->histories;
    size_t n = c->catalog->n_histories;
    uint64_t ms = c->request->now_ms + CLOCK_SKEW_TOLERANCE_MS;
    for (size_t i = 0; i < n && all[n - 1].began_ms > ms; i++) {
        if (all[i].began_ms <= ms && plan_newest_index(&all[i]) > 0 &&
            plan_last_position(&all[i], c->need).clock_ms <= ms) {
            return ms;
        }
    }
    return all[n - 1].began_ms > ms ? UINT64_MAX : ms;
}

/* Return when a history began; 0: unknown. */
static uint64_t began_ms(const struct comparison *c,
                         const struct catalog_history *h)
{
    return h->began_ms <= c->horizon_ms ? h->began_ms : 0;
}

static struct last_write last_write(const struct comparison *c,
                                    const struct catalog_history *h)
{
    const struct log_dir_file *f = last_file(h);
    struct log_position m = plan_last_position(h, c->need);
    struct last_write w = {m.index, m.clock_ms, m.clock_ms, m.complete_ms};
    if (f->last > w.index && f->until_ms > w.ms) { /* the file is damaged */
        w = (struct last_write){f->last, f->until_ms, f->until_ms, f->since_ms};
    } else if (f->last == w.index && f->until_ms != 0) {
        w.ms = number_min(w.ms, f->until_ms + CLOCK_SLACK_MS);
    } else if (w.ms > c->request->now_ms + CLOCK_SLACK_MS) {
        w.ms = h->began_ms;
    }
    /* Go back to the last log file with a credible time. */
    for (size_t i = h->log.n_files; w.ms > c->horizon_ms;) {
        w.ms = i > 0 ? h->log.files[--i].until_ms : began_ms(c, h);
    }
    return w;
}

bool plan_is_same_cluster(const struct catalog_history *a,
                          const struct catalog_history *b)
{
    return a == b ||
           (plan_newest_index(a) > 0 && plan_newest_index(b) > 0 &&
            memcmp(a->cluster_id, b->cluster_id, sizeof a->cluster_id) == 0);
}

bool plan_is_connected(const struct plan_request *r,
                       const struct catalog_history *h)
{
    static const uint8_t unknown[sizeof r->cluster_id];
    return memcmp(h->cluster_id, unknown, sizeof unknown) != 0 &&
           memcmp(h->cluster_id, r->cluster_id, sizeof unknown) == 0;
}

/* Among histories without a rank, each doubt counts. */
bool plan_is_doubtful(const struct catalog *c, const struct catalog_history *h)
{
    uint64_t doubted = 0, trusted = 0;
    for (size_t i = 0; i < c->n_histories; i++) {
        const struct catalog_history *own = &c->histories[i];
        if (plan_is_same_cluster(own, h) && own->is_doubtful) {
            doubted = number_max(doubted, own->rank_ms + 1);
        } else if (plan_is_same_cluster(own, h)) {
            trusted = number_max(trusted, own->rank_ms);
        }
    }
    return doubted > trusted;
}

bool plan_precedes(const struct catalog_history *a,
                   const struct catalog_history *b)
{
    uint64_t a_ms = number_max(a->began_ms, a->rank_ms);
    uint64_t b_ms = number_max(b->began_ms, b->rank_ms);
    return a_ms != b_ms ? a_ms < b_ms : a < b;
}

const struct catalog_history *
plan_last_trusted(const struct catalog *c, const struct catalog_history *before)
{
    const struct catalog_history *last = NULL;
    for (size_t i = 0; i < c->n_histories; i++) {
        const struct catalog_history *h = &c->histories[i];
        if ((h->n_chains > 0 || h->log.n_files > 0) && !h->is_duplicate &&
            (before == NULL || plan_precedes(h, before)) &&
            (last == NULL || plan_precedes(last, h)) &&
            !plan_is_doubtful(c, h)) {
            last = h;
        }
    }
    return last;
}

/* Return when the first history of h's cluster began. */
static uint64_t cluster_began_ms(const struct comparison *c,
                                 const struct catalog_history *h)
{
    const struct catalog_history *first = c->catalog->histories;
    while (!plan_is_same_cluster(first, h)) {
        first++;
    }
    return began_ms(c, first);
}

/* Whether a history can be chosen at all. */
static bool is_candidate(const struct comparison *c,
                         const struct catalog_history *h)
{
    const struct catalog_history *all = c->catalog->histories, *newest = all;
    uint64_t at_ms = c->request->limit.clock_ms;
    for (size_t i = 1; i < c->catalog->n_histories; i++) {
        newest = all[i].began_ms <= at_ms ? &all[i] : newest;
    }
    if (h->began_ms == 0 && h != newest) {
        return !h->is_duplicate && last_write(c, h).clock_ms > newest->began_ms;
    }
    /* A backup that never completed matters only while it may be the latest. */
    for (const struct catalog_history *other = all;
         plan_newest_index(h) == 0 && other < h; other++) {
        if (!other->is_duplicate &&
            last_write(c, other).complete_ms > h->began_ms) {
            return false;
        }
    }
    return h <= newest;
}

/* Return how near a history gets to the limit of --at, as an index or as a
 * time. A damaged log keeps it just short of the limit, so that it loses only
 * to a history that has the exact moment. */
static uint64_t reach(const struct comparison *c,
                      const struct catalog_history *h)
{
    struct state_limit limit = c->request->limit;
    size_t i = state_by(h, limit, c->need);
    if (i == none || !state_limit_is_set(limit)) {
        return 0;
    }
    struct plan_period p = plan_period(h, i);
    uint64_t lack = h->has_damaged_log ? 1 : 0;
    return limit.clock_ms == UINT64_MAX
               ? number_min(p.last_index, state_limit_last(limit) - lack)
               : number_min(number_max(p.last_ms, clock_of(h, i, c->need)),
                            limit.clock_ms - lack);
}

static bool is_intact(const struct catalog_history *h)
{
    return h->n_states > 0 && h->damage.code == 0 && !h->has_damaged_log;
}

/* Whether `later` began after all that an earlier history has seen, and still
 * has a lower index. The cluster has then returned to an earlier time. A
 * manifest proves that even if its states are damaged. */
static bool follows_rollback(const struct comparison *c,
                             const struct catalog_history *later,
                             struct last_write earlier)
{
    return later->n_states > 0 &&
           later->states[later->n_states - 1].index < earlier.index &&
           later->began_ms <= c->request->now_ms &&
           later->began_ms > number_max(earlier.clock_ms, earlier.complete_ms) +
                                 CLOCK_SLACK_MS;
}

/* Whether `later` began after a rollback and by the time of the limit, and has
 * its last state before that time. The writes of `earlier` were then undone. */
static bool has_time_after_rollback(const struct comparison *c,
                                    const struct catalog_history *later,
                                    const struct catalog_history *earlier)
{
    size_t i = c->request->limit.clock_ms != UINT64_MAX &&
                       history_succeeds(later->name, earlier->name)
                   ? state_by(later, c->request->limit, c->need)
                   : none;
    return i != none && !later->has_damaged_log &&
           (i + 1 == later->n_states || !later->states[i + 1].is_damaged);
}

static int order(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

/* Whether `later` is at least as good as an earlier history of its cluster. */
static bool replaces(const struct comparison *c,
                     const struct catalog_history *later,
                     const struct catalog_history *earlier)
{
    struct last_write a = last_write(c, later), b = last_write(c, earlier);
    int by_clock = order(a.clock_ms, b.clock_ms);
    /* The first that is not 0 decides; above 0, for `later`. */
    const int evidence[] = {
        has_time_after_rollback(c, later, earlier),
        order(reach(c, later), reach(c, earlier)),
        /* Which has the last write? A rollback turns index and clock back. */
        history_succeeds(later->name, earlier->name),
        a.index < b.index && follows_rollback(c, later, b),
        by_clock == order(a.ms, b.ms) ? by_clock : 0,
        order(a.index, b.index),
        /* Both have it. */
        order(is_intact(later), is_intact(earlier)),
        order(number_max(a.complete_ms, later->began_ms), b.complete_ms),
    };
    for (size_t i = 0; i < sizeof evidence / sizeof *evidence; i++) {
        if (evidence[i] != 0) {
            return evidence[i] > 0;
        }
    }
    return true;
}

/* Return a history of the connected cluster, or of the one active last. */
static const struct catalog_history *choose_cluster(const struct comparison *c)
{
    const struct catalog_history *best = c->catalog->histories;
    const struct catalog_history *connected = NULL;
    uint64_t best_ms = 0, at_ms = c->request->limit.clock_ms;
    for (size_t i = 0; i < c->catalog->n_histories; i++) {
        const struct catalog_history *h = &c->catalog->histories[i];
        if (!is_candidate(c, h)) {
            continue;
        }
        if (plan_is_connected(c->request, h) && h->began_ms <= at_ms) {
            connected = h;
        }
        uint64_t ms = number_max(last_write(c, h).ms, cluster_began_ms(c, h));
        ms = number_max(number_min(ms, at_ms),
                        h->rank_ms <= at_ms ? h->rank_ms : 0);
        if (ms >= best_ms) {
            best = h;
            best_ms = ms;
        }
    }
    /* An incomplete history can be of the connected cluster too. */
    return connected != NULL && plan_newest_index(best) > 0 ? connected : best;
}

/* Return the history whose cluster had replaced that of h by the limit. */
static const struct catalog_history *
find_replacement(const struct comparison *c, const struct catalog_history *h)
{
    const struct catalog_history *all = c->catalog->histories, *found = NULL;
    uint64_t ms = cluster_began_ms(c, h), at_ms = c->request->limit.clock_ms;
    for (size_t i = 0; i < c->catalog->n_histories; i++) {
        const struct catalog_history *other = &all[i];
        bool is_own = plan_is_same_cluster(other, h);
        /* A start in the future is wrong, and can be right after the rank. */
        uint64_t since_ms =
            other->began_ms <= c->horizon_ms ? other->began_ms : other->rank_ms;
        if (other->rank_ms > ms &&
            (is_own || (since_ms <= at_ms && plan_newest_index(other) > 0 &&
                        !plan_is_doubtful(c->catalog, other)))) {
            ms = other->rank_ms;
            found = is_own ? NULL : other;
        }
    }
    return found;
}

/* A round is a period, so the index at a time within it has two bounds. */
enum bound { AT_LEAST, AT_MOST };

/* Return the highest index that a history has at the time of the limit. */
static uint64_t index_by(const struct comparison *c,
                         const struct catalog_history *h, enum bound bound)
{
    size_t state = state_by(h, c->request->limit, c->need);
    uint64_t index = state != none ? h->states[state].index : 0;
    for (size_t i = 0; i < h->log.n_files; i++) {
        const struct log_dir_file *f = &h->log.files[i];
        uint64_t ms = bound == AT_LEAST ? f->until_ms : f->since_ms;
        if (f->until_ms != 0 && ms <= c->request->limit.clock_ms) {
            index = number_max(index, f->last);
        }
    }
    return index;
}

/* Return the time up to which `best` has the writes of its cluster. A backup
 * that never completed has none, so the history before it counts, unless that
 * is of h's cluster. */
static uint64_t written_until_ms(const struct comparison *c,
                                 const struct catalog_history *best,
                                 const struct catalog_history *h)
{
    while (plan_newest_index(best) == 0 && best > c->catalog->histories) {
        best--;
    }
    struct last_write w = last_write(c, best);
    return plan_is_same_cluster(best, h)
               ? 0
               : number_max(w.clock_ms, w.complete_ms);
}

/* Whether h, which began after the time of the limit, has a better state for it
 * than `best`. Another cluster needs a write after the last one of `best`,
 * because a restored cluster begins with the clock of its old state. */
static bool has_that_time(const struct comparison *c,
                          const struct catalog_history *h,
                          const struct catalog_history *best)
{
    size_t i = state_by(h, c->request->limit, c->need);
    if (i == none) {
        return false;
    }
    uint64_t clock_ms = clock_of(h, i, c->need);
    if (plan_is_same_cluster(h, best)) {
        /* With a lower index, h follows a rollback. It is right only if a write
         * shows that the rollback was over by then. */
        return reach(c, h) > reach(c, best) &&
               (index_by(c, h, AT_LEAST) >= index_by(c, best, AT_MOST) ||
                clock_ms > last_write(c, best).clock_ms);
    }
    return !plan_is_connected(c->request, best) &&
           clock_ms > written_until_ms(c, best, h);
}

/* For a time before it began, the chosen history lacks the writes that its
 * rollback or restore undid. Whether `other` shows such writes. */
static bool may_have_undone_writes(const struct comparison *c,
                                   const struct catalog_history *other,
                                   const struct catalog_history *chosen)
{
    struct state_limit limit = c->request->limit;
    bool was_left = history_succeeds(chosen->name, other->name) ||
                    (other->began_ms <= limit.clock_ms &&
                     !plan_is_same_cluster(other, chosen));
    size_t i = limit.clock_ms < chosen->began_ms && was_left
                   ? state_by(chosen, limit, c->need)
                   : none;
    size_t last = last_backup(other, false);
    return i != none &&
           (last_write(c, other).clock_ms > clock_of(chosen, i, c->need) ||
            (last != none && other->states[last].is_damaged));
}

/* Whether the user must be told that `other` may have later writes. */
static bool may_have_later_writes(const struct comparison *c,
                                  const struct catalog_history *other,
                                  const struct catalog_history *chosen)
{
    if (other == chosen || other->is_duplicate) {
        return false;
    }
    if (c->request->limit.clock_ms != UINT64_MAX) {
        return may_have_undone_writes(c, other, chosen);
    }
    if (other->began_ms > c->horizon_ms) { /* our own clock may be behind */
        return true;
    }
    if (!plan_is_same_cluster(other,
                              chosen)) { /* both were in use at one time */
        return number_max(last_write(c, other).ms, other->began_ms) >
               cluster_began_ms(c, chosen);
    }
    /* After a rollback, both can have an index, with different writes. */
    return plan_newest_index(other) > plan_newest_index(chosen) ||
           follows_rollback(c, other, last_write(c, chosen)) ||
           (other->n_chains > 0 && other->chains[0].damage.code != 0 &&
            log_dir_is_empty(&other->log));
}

void plan_history(const struct catalog *catalog, const struct plan_request *r,
                  struct plan *p, struct plan_need *need)
{
    const struct catalog_history *all = catalog->histories, *best = NULL;
    struct comparison c = {catalog, r, need, 0};
    size_t n = catalog->n_histories, newest = 0;
    *p = (struct plan){.verdict = PLAN_LOAD};
    if (r->history != NULL) {
        while (p->history < n &&
               strcmp(all[p->history].name, r->history) != 0) {
            p->history++;
        }
        p->verdict = p->history < n ? PLAN_LOAD : PLAN_NO_SUCH_HISTORY;
    }
    if (r->history != NULL || n == 1) {
        /* A source that is itself a history has no name, and is the choice. */
        p->is_doubtful =
            r->history == NULL && all->began_ms != 0 && all->is_doubtful;
        return;
    }
    c.horizon_ms = find_horizon(&c);
    const struct catalog_history *cluster = choose_cluster(&c);
    for (size_t i = 0; i < n; i++) {
        const struct catalog_history *h = &all[i];
        if (is_candidate(&c, h)) {
            newest = i;
            if (plan_is_same_cluster(h, cluster) &&
                (best == NULL || replaces(&c, h, best))) {
                best = h;
            }
        } else if (best != NULL && h->began_ms > r->limit.clock_ms &&
                   has_that_time(&c, h, best)) {
            best = h;
        }
    }
    best = best != NULL ? best : cluster;
    p->history = (size_t)(best - all);
    if (best->began_ms == 0 && newest > 0) {
        p->verdict = PLAN_TOP_IS_LATER;
        p->rival = &all[newest];
        return;
    }
    p->replacement =
        plan_is_connected(r, best) ? NULL : find_replacement(&c, best);
    p->is_doubtful = p->replacement != NULL || plan_is_doubtful(catalog, best);
    for (size_t i = 0; i < n; i++) {
        p->rival =
            may_have_later_writes(&c, &all[i], best) ? &all[i] : p->rival;
    }
}

/* ---- step 3: the state ---- */

/* Whether some chain cannot be of the line of writes that state i is of. */
static bool is_contradicted(const struct catalog_history *h, size_t i)
{
    const struct catalog_state *s = &h->states[i];
    const uint8_t *cluster_id = h->chains[s->chain].manifest.cluster_id;
    for (size_t k = 0; k < h->n_states; k++) {
        const struct catalog_state *other = &h->states[k];
        const struct snapshot_manifest *m = &h->chains[other->chain].manifest;
        if (memcmp(m->cluster_id, cluster_id, sizeof m->cluster_id) != 0 ||
            (other->chain < s->chain &&
             m->files[m->n_files - 1].to < s->index) ||
            archive_contradicts(catalog_file(h, other), catalog_file(h, s))) {
            return true;
        }
    }
    return false;
}

/* Whether chain i lacks its manifest, and may have a state after the index. The
 * names show that, except in the newest chain, whose upload may be cut. */
static bool may_hide_state(const struct catalog_history *h, size_t i,
                           uint64_t index)
{
    const struct catalog_chain *chain = &h->chains[i];
    return chain->manifest.n_files == 0 &&
           (i == 0 || chain->max_index_in_names == 0 ||
            chain->max_index_in_names > index);
}

/* Choose the state if there is no log and --at is not a time. All chains are
 * searched, because a chain begins with the base of a node, which can be older
 * than states in earlier chains. */
static enum plan_verdict choose_state(const struct catalog_history *h,
                                      uint64_t index, struct plan *p)
{
    size_t n = h->n_states;
    while (n > 0 && h->states[n - 1].index > index) {
        n--;
    }
    size_t best = index == UINT64_MAX ? last_backup(h, false) : n - 1;
    for (p->chain = 0; p->chain < h->n_chains; p->chain++) {
        if (h->chains[p->chain].manifest.n_files > 0) {
            continue;
        }
        if (index == UINT64_MAX && p->chain == 0) {
            return PLAN_DAMAGED;
        }
        if (index != UINT64_MAX &&
            (n == 0 || (h->states[best].index != index &&
                        may_hide_state(h, p->chain, h->states[best].index)))) {
            return PLAN_MAY_BE_NEWER;
        }
    }
    if (best == none) {
        return PLAN_NO_STATE;
    }
    /* If its chain is damaged, another one may have the same state. */
    const struct catalog_state *s = &h->states[best];
    for (size_t i = best + 1; i-- > 0 && h->states[i].index == s->index;) {
        if (!h->states[i].is_damaged &&
            !archive_contradicts(catalog_file(h, &h->states[i]),
                                 catalog_file(h, s))) {
            p->state = i;
            return PLAN_LOAD;
        }
    }
    p->chain = s->chain;
    return PLAN_DAMAGED;
}

/* Whether state i is at or before the time ms. The clock of a state counts only
 * where the log has no evidence. */
static bool is_by(const struct catalog_history *h, size_t i, uint64_t ms,
                  struct plan_need *need)
{
    uint64_t index = h->states[i].index;
    return ms == UINT64_MAX || index <= h->time.before ||
           (index < h->time.after && !h->time.is_disputed &&
            clock_of(h, i, need) <= ms);
}

/* Choose the state to replay from, if there is a log or --at is a time. */
static enum plan_verdict choose_start(const struct catalog_history *h,
                                      struct state_limit limit, struct plan *p,
                                      struct plan_need *need)
{
    bool has_log = !log_dir_is_empty(&h->log), has_other_line = false;
    size_t n = has_log ? h->n_states : count_states_by(h, limit.clock_ms, need);
    for (size_t i = n; i-- > 0;) {
        const struct catalog_state *s = &h->states[i];
        has_other_line |= s->lineage == LINEAGE_OTHER;
        if (is_usable(s) && s->index <= limit.index &&
            is_by(h, i, limit.clock_ms, need)) {
            if (has_log && s->lineage == LINEAGE_UNCHECKED) {
                ask(need, (struct plan_need){NEED_LINEAGE, h, i});
            }
            p->state = i;
            return PLAN_LOAD;
        }
    }
    for (p->chain = 0; p->chain < h->n_chains; p->chain++) {
        if (h->chains[p->chain].damage.code != 0) {
            return PLAN_DAMAGED;
        }
    }
    return has_other_line ? PLAN_OTHER_LINE : PLAN_NO_STATE;
}

void plan_state(const struct catalog_history *h, const struct plan_request *r,
                struct plan *p, struct plan_need *need)
{
    struct state_limit limit = r->limit;
    bool has_log = !log_dir_is_empty(&h->log);
    bool has_time = limit.clock_ms != UINT64_MAX;
    p->replays = has_log || has_time;
    if (h->unreadable.code != 0) {
        p->verdict = PLAN_UNREADABLE;
    } else if (has_time && has_log && limit.clock_ms > r->now_ms) {
        p->verdict = PLAN_IN_FUTURE;
    } else if (has_time && !h->has_time) {
        ask(need, (struct plan_need){NEED_TIME, h, 0});
    } else {
        p->verdict = p->replays ? choose_start(h, limit, p, need)
                                : choose_state(h, limit.index, p);
        /* The entry after the limit ends a time, and can be a pipeline. */
        p->last_index = has_time                    ? h->time.after
                        : limit.index == UINT64_MAX ? UINT64_MAX
                                                    : limit.index + 1;
        p->is_ambiguous = p->verdict == PLAN_LOAD &&
                          (p->replays || limit.index != UINT64_MAX) &&
                          is_contradicted(h, p->state);
    }
}

/* ---- step 4: the result ---- */

/* Whether damage may hide the next state after an index. */
static bool lacks_next_state(const struct catalog_history *h, uint64_t index)
{
    for (size_t i = 0; i < h->n_chains; i++) {
        if (h->chains[i].damage.code != 0 && may_hide_state(h, i, index)) {
            return true;
        }
    }
    for (size_t i = 0; i < h->n_states; i++) {
        const struct catalog_state *s = &h->states[i];
        if (s->index > index && (s->is_damaged || is_usable(s))) {
            return s->is_damaged;
        }
    }
    return false;
}

enum plan_outcome plan_judge(const struct catalog_history *h,
                             struct state_limit limit, uint64_t reached,
                             uint64_t complete_ms, bool is_at_limit)
{
    const struct log_dir *log = &h->log;
    if (!state_limit_is_set(limit)) {
        return reached < plan_newest_index(h) || log->end_damage.code != 0
                   ? PLAN_SHORT
                   : PLAN_EXACT;
    }
    if (is_at_limit || limit.clock_ms <= complete_ms) {
        return PLAN_EXACT;
    }
    if (lacks_next_state(h, reached) || log->end_damage.code != 0) {
        return PLAN_SHORT;
    }
    bool is_outside_log =
        limit.index == UINT64_MAX
            ? log_dir_is_empty(log)
            : limit.index <= plan_newest_index(h) &&
                  (reached >= log->end.index ||
                   (limit.index < log_dir_start(log) && h->log_has_start));
    return is_outside_log ? PLAN_EARLIER : PLAN_SHORT;
}

/* ---- the files of recent moments ---- */

struct plan_window plan_window(const struct catalog_history *h,
                               uint64_t since_ms, struct plan_need *need)
{
    struct state_limit limit = {UINT64_MAX, since_ms, 0};
    struct plan_window whole = {0, 0};
    /* The log can prove that a state is later than its clock says. */
    for (size_t i = h->log.n_files; i-- > 0;) {
        if (h->log.files[i].since_ms > since_ms) {
            limit.index = h->log.files[i].first - 1;
        }
    }
    size_t first = state_by(h, limit, need);
    if (first == none || h->unreadable.code != 0) {
        return whole;
    }
    struct plan_window w = {UINT_MAX, h->states[first].index};
    for (size_t i = first; i < h->n_states; i++) {
        unsigned number = h->chains[h->states[i].chain].number;
        w.first_chain = number < w.first_chain ? number : w.first_chain;
    }
    return w;
}

/* A chain begins with the base of a node, which can be much older than the
 * backup. So an early state alone proves nothing. */
bool plan_reaches_back(const struct catalog_history *h, struct plan_window w,
                       uint64_t since_ms)
{
    return w.index != 0 && h->began_ms <= since_ms &&
           w.index >= log_dir_start(&h->log);
}
