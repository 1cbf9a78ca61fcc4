/* Heals the files of a running node from its memory.
 *
 * A check reads all that a start reads: the log (raftlog/damage.h), the chain
 * (check.c) and the small files (small_files.c). It runs slowly every
 * SNAPSHOTS_CHECK_MS, and at full speed after any sign of damage. Missing names
 * are such a sign, and cheap to find, so they are looked up every few seconds.
 *
 * A rewrite replaces what the check has found. For log and chain, that is a
 * compaction: rotate, take a snapshot, release. A delta saves the entries
 * quickly, so it does not wait for the check of the chain. The release does,
 * and a damaged chain first gets a new base. Another check follows, and only
 * its result ends the healing.
 *
 * If damage returns or a rewrite fails, the pause before the next one doubles.
 */
#include "node/snapshots/private.h"

#include "raftlog/damage.h"
#include "util/number.h"

enum {
    LOOKUP_MS = 5000,
    PROMPT_REWRITES = 3, /* without a pause between them */
    PAUSE_MS_MIN = 10 * 1000,
    PAUSE_MS_MAX = 3600 * 1000,
    FORGIVE_MS = 10 * 60 * 1000, /* without damage, the pauses start again */
    /* A rewrite that writes nothing for this long lacks space or a leader. */
    STUCK_MS = 2000,
    BACKUP_MS = 15 * 1000 /* a release waits for a continuous backup */
};

static bool has_damage(const struct snapshots *s)
{
    struct raftlog_damage log = raftlog_damage(s->log);

    return s->damaged || s->small_files.is_damaged || log.has_slot ||
           log.has_segment;
}

static bool is_searching(const struct heal *h)
{
    return h->is_suspect || h->check == HEAL_URGENT;
}

void heal_start(struct snapshots *s)
{
    uint64_t now = snapshots_now_ms(s);

    s->heal = (struct heal){.check_ms = now + SNAPSHOTS_CHECK_MS,
                            .lookup_ms = now + LOOKUP_MS};
}

/* ---- finding damage ---- */

void snapshots_check(struct snapshots *s)
{
    /* Known damage gets its next check after the rewrite. */
    s->heal.is_suspect |= !has_damage(s);
}

void heal_suspect(struct snapshots *s)
{
    if (s->heal.check != HEAL_URGENT) {
        snapshots_check(s);
    }
}

static void notice_log(struct snapshots *s)
{
    struct raftlog_damage log = raftlog_damage(s->log);

    if (log.n_found > s->heal.n_found_in_log) {
        s->heal.n_found_in_log = log.n_found;
        heal_found(s, "log", log.last);
    }
}

void heal_look_up(struct snapshots *s)
{
    s->heal.lookup_ms = snapshots_now_ms(s) + LOOKUP_MS;
    raftlog_look_up(s->log);
    notice_log(s);
    if (check_lacks_file(s) || small_files_lack_one(s)) {
        heal_suspect(s);
    }
}

void heal_found(struct snapshots *s, const char *part,
                const struct err_info *info)
{
    struct heal *h = &s->heal;

    node_io_event(&s->io, EVENT_WARN, "damage_found part=%s error=\"%s\"", part,
                  info->message);
    if (!h->report.is_damaged &&
        snapshots_now_ms(s) >= h->healed_ms + FORGIVE_MS) {
        h->n_rewrites = 0;
        h->rewrite_ms = 0;
    }
    h->report.is_damaged = true;
    h->report.n_found++;
    h->is_rewriting = false;
    h->is_suspect |= h->check != HEAL_URGENT; /* damage rarely comes alone */
}

static void advance_check(struct snapshots *s)
{
    struct heal *h = &s->heal;
    uint64_t now = snapshots_now_ms(s);

    if (h->check != HEAL_NONE && s->check == NULL &&
        s->small_files.job == NULL && !raftlog_is_scrubbing(s->log)) {
        h->check = HEAL_NONE;
        h->report.n_checks++;
    }
    if (h->is_suspect ? h->check != HEAL_URGENT
                      : h->check == HEAL_NONE && now >= h->check_ms) {
        h->check = h->is_suspect ? HEAL_URGENT : HEAL_SLOW;
        h->is_suspect = false;
        h->check_ms = now + SNAPSHOTS_CHECK_MS;
        small_files_check(s);
        raftlog_scrub(s->log, h->check == HEAL_URGENT);
        check_begin(s, h->check == HEAL_URGENT);
    }
}

/* ---- rewriting ---- */

static void fail_rewrite(struct snapshots *s, const struct err_info *info)
{
    uint64_t ms = number_excess(s->heal.rewrite_ms, snapshots_now_ms(s));

    s->heal.is_rewriting = false;
    node_io_event(&s->io, EVENT_WARN,
                  "healing_failed retry_s=%llu error=\"%s\"",
                  (unsigned long long)ms / 1000, info->message);
}

static void begin_rewrite(struct snapshots *s)
{
    struct heal *h = &s->heal;
    struct err_info info;

    h->pause_ms = ++h->n_rewrites < PROMPT_REWRITES
                      ? 0
                      : number_min(number_max(2 * h->pause_ms, PAUSE_MS_MIN),
                                   PAUSE_MS_MAX);
    h->active_ms = snapshots_now_ms(s);
    h->rewrite_ms = h->active_ms + h->pause_ms;
    h->begin_index = s->index;
    h->covered_ms = 0;
    h->is_rewriting = true;
    disk_lift_bar(s);
    if ((s->io.claim_dir != NULL && s->io.claim_dir(s->io.ctx, &info) != 0) ||
        small_files_rewrite(s, &info) != 0) {
        fail_rewrite(s, &info);
    }
}

/* The log of a continuous backup would get a gap. */
static void release(struct snapshots *s, uint64_t through)
{
    struct heal *h = &s->heal;

    if (h->covered_ms == 0) {
        h->covered_ms = snapshots_now_ms(s);
    }
    if (!h->is_stopping && snapshots_now_ms(s) < h->covered_ms + BACKUP_MS &&
        retention_backup_lacks(s, through)) {
        h->active_ms = snapshots_now_ms(s);
    } else {
        raftlog_release(s->log, through);
    }
}

/* Without a leader, the last entries of a damaged segment may never be applied.
 * An earlier snapshot then saves all others. */
static void save_entries(struct snapshots *s, uint64_t through)
{
    const struct heal *h = &s->heal;

    if (through <= snapshots_view(s).applied_index ||
        (s->index == h->begin_index &&
         snapshots_now_ms(s) >= h->active_ms + STUCK_MS / 2)) {
        compaction_describe(s);
        (void)snapshotter_start(s, "damaged", true); /* each tick retries it */
    }
}

static void continue_rewrite(struct snapshots *s)
{
    struct raftlog_damage log = raftlog_damage(s->log);
    struct err_info info;
    int rv = raftlog_rewrite(s->log, &info);

    if (rv != 0 && rv != ERR_BUSY) {
        fail_rewrite(s, &info);
    } else if (log.index > s->index) {
        save_entries(s, log.index);
    } else if (log.has_segment && !s->damaged && !is_searching(&s->heal) &&
               s->installer == NULL) {
        release(s, log.index);
    }
    if (s->snapshotter != NULL || is_searching(&s->heal)) {
        s->heal.active_ms = snapshots_now_ms(s);
    }
}

bool heal_needs_base(const struct snapshots *s)
{
    return s->heal.is_rewriting && s->damaged;
}

bool heal_is_urgent(const struct snapshots *s)
{
    return s->heal.report.is_damaged;
}

void heal_snapshot_failed(struct snapshots *s, int status,
                          const struct err_info *info)
{
    if (s->heal.is_rewriting && status != ERR_NOSPACE) {
        fail_rewrite(s, info);
    } else if (status == ERR_NOTFOUND || status == ERR_CORRUPT) {
        heal_suspect(s); /* of the files that it was to continue */
    }
}

/* ---- the course ---- */

/* Whether the check has found all that a rewrite needs to begin. */
static bool may_rewrite(const struct snapshots *s)
{
    return !is_searching(&s->heal) ||
           (!s->heal.is_suspect && raftlog_damage(s->log).has_segment &&
            s->small_files.job == NULL && !raftlog_is_scrubbing(s->log));
}

void heal_tick(struct snapshots *s)
{
    struct heal *h = &s->heal;
    uint64_t now = snapshots_now_ms(s);

    if (now >= h->lookup_ms) {
        heal_look_up(s);
    }
    notice_log(s);
    if (h->is_rewriting && !has_damage(s)) {
        h->is_rewriting = false;
        h->is_suspect = true;
    }
    check_tick(s);
    advance_check(s);
    if (h->report.is_damaged && !h->is_rewriting && may_rewrite(s)) {
        if (!has_damage(s)) {
            h->report.is_damaged = false;
            h->healed_ms = now;
            node_io_event(&s->io, EVENT_INFO, "damage_healed");
        } else if (now >= h->rewrite_ms) {
            begin_rewrite(s);
        }
    }
    if (h->is_rewriting) {
        continue_rewrite(s);
    }
}

bool snapshots_is_healing(const struct snapshots *s)
{
    const struct heal *h = &s->heal;
    uint64_t now = snapshots_now_ms(s);

    return is_searching(h) ||
           (h->is_rewriting ? now < h->active_ms + STUCK_MS
                            : h->report.is_damaged && now >= h->rewrite_ms);
}

bool heal_delays_stop(struct snapshots *s)
{
    if (!s->heal.is_stopping) {
        s->heal.is_stopping = true;
        s->heal.rewrite_ms = 0;
        heal_look_up(s);
    }
    return snapshots_is_healing(s);
}
