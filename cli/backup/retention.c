/* Deletes the old parts of a backup, for --keep; see retention.h. */
#include "cli/backup/retention.h"

#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "cli/backup/archive.h"
#include "cli/backup/history.h"
#include "cli/backup/log_dir.h"
#include "cli/output/scratch.h"
#include "util/number.h"
#include "util/value.h"

enum {
    CHAINS_MAX = 1000000,
    AGE_MS_MIN = 3600 * 1000 /* refuse "3m", which may be meant as months */
};

static const char expired_name[] = "expired";
static const char last_run[] = "LAST-RUN";
/* In a chain, a number after a dash counts as an index. */
static const char pause_mark[] = "PAUSE_";

int retention_parse(const char *text, struct retention *out,
                    struct err_info *info)
{
    struct retention r = {.n_chains = 0};
    struct err_info why;
    /* Read a number without a unit as a count of chains, so that "7" does not
     * keep only 7 seconds. */
    bool has_unit = text[strspn(text, "0123456789.,+- \t")] != '\0';
    int rv = has_unit ? value_parse(bytes_of(text), VALUE_TIME, AGE_MS_MIN,
                                    VALUE_TIME_MAX, &r.age_ms, &why)
                      : value_parse(bytes_of(text), VALUE_NUMBER, 1, CHAINS_MAX,
                                    &r.n_chains, &why);
    if (rv != 0) {
        return err_set(info, rv, "--keep: %.300s", why.message);
    }
    *out = r;
    return 0;
}

/* Return the time since the last run in the newest chain. A chain without
 * LAST-RUN has got its MANIFEST in that run. */
static uint64_t present_pause_ms(const char *chain, uint64_t now_ms)
{
    const char *const names[] = {last_run, "MANIFEST"};
    char path[FILE_PATH_MAX];
    struct stat st;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (file_path(path, chain, names[i]) == 0 && stat(path, &st) == 0) {
            return number_excess(now_ms / 1000, (uint64_t)st.st_mtime) * 1000;
        }
    }
    return now_ms;
}

int retention_record_run(const char *dir, const struct clock_skew *clocks,
                         struct err_info *info)
{
    struct archive_walk w;
    archive_walk_init(&w, dir);
    if (!archive_walk_next(&w)) {
        return 0;
    }
    uint64_t ms = present_pause_ms(w.path, clock_skew_now_ms(clocks));
    int rv = ms > history_number(w.path, pause_mark)
                 ? history_mark(w.path, pause_mark, ms)
                 : 0;
    rv = rv == 0 ? history_mark(w.path, last_run, 0) : rv;
    if (rv != 0) {
        return err_set(info, rv, "cannot write to %.300s: %s", w.path,
                       err_text(rv));
    }
    clock_skew_set_mtime(clocks, w.path, last_run);
    return 0;
}

/* Whether a chain before that of the walk began at the limit or later. Then so
 * did this one, whatever its clock said. A time in the future proves nothing.
 */
static bool follows_recent(struct archive_walk w, time_t limit, uint64_t now_ms)
{
    time_t begun, latest = (time_t)((now_ms + CLOCK_SKEW_TOLERANCE_MS) / 1000);
    while (archive_walk_next(&w)) {
        if (archive_is_complete(w.path, &begun) && begun >= limit &&
            begun <= latest) {
            return true;
        }
    }
    return false;
}

/* Advance the walk, which goes from new to old, to the oldest chain that is
 * kept. Returns false if the chains end before that; else sets the times. */
static bool skip_kept(const struct retention *r, struct archive_walk *w,
                      struct retention_cover *out)
{
    struct log_position end;
    /* With a log, keep at least an hour: a FLUSHALL begins a new chain, and
     * undoing it needs the chain before. */
    bool has_log = log_dir_read_end(w->dir, &end);
    uint64_t age_ms = r->age_ms == 0 && has_log ? AGE_MS_MIN : r->age_ms;
    uint64_t n_kept = 0, pause_ms = 0;
    time_t begun = 0;
    for (bool is_newest = true; archive_walk_next(w); is_newest = false) {
        /* A concurrent run writes its pause before LAST-RUN. */
        pause_ms = is_newest ? present_pause_ms(w->path, r->now_ms) : pause_ms;
        pause_ms = number_max(pause_ms, history_number(w->path, pause_mark));
        time_t limit = (time_t)(r->now_ms / 1000) -
                       (time_t)((age_ms + pause_ms + 999) / 1000);
        if (archive_is_complete(w->path, &begun) && ++n_kept >= r->n_chains &&
            (age_ms == 0 ||
             (begun < limit && !follows_recent(*w, limit, r->now_ms)))) {
            out->since_ms =
                (uint64_t)(r->age_ms != 0 ? limit : begun + 1) * 1000;
            out->begun_ms = (uint64_t)begun * 1000;
            return true;
        }
    }
    return false;
}

/* Return the index of the oldest state in all chains; 0: unknown. */
static uint64_t oldest_state(const char *dir)
{
    uint64_t oldest = UINT64_MAX;
    struct archive_walk w;
    archive_walk_init(&w, dir);
    while (archive_walk_next(&w)) {
        struct snapshot_manifest m = {.n_files = 0};
        bool is_known =
            archive_read_manifest(w.path, &m, NULL) == 0 && m.n_files > 0;
        uint64_t index = is_known ? m.files[0].to : 0;
        oldest = index < oldest ? index : oldest;
        snapshot_manifest_clear(&m);
    }
    return w.status != 0 || oldest == UINT64_MAX ? 0 : oldest;
}

bool retention_is_covered(const struct retention *r, const char *dir,
                          struct retention_cover *out)
{
    struct archive_walk w;
    archive_walk_init(&w, dir);
    if (r->now_ms == 0 || !skip_kept(r, &w, out)) {
        return false;
    }
    do {
        out->first_chain = w.number;
    } while (archive_walk_next(&w));
    out->index = oldest_state(dir);
    return w.status == 0;
}

int retention_apply(const struct retention *r, const char *dir,
                    unsigned *n_deleted, struct err_info *info)
{
    char expired[FILE_PATH_MAX];
    struct archive_walk w;
    int rv = file_path(expired, dir, expired_name);
    if (r->now_ms == 0 || (r->n_chains == 0 && r->age_ms == 0)) {
        return 0;
    }
    rv = rv == 0 ? scratch_delete_tree(expired, info) : rv;
    archive_walk_init(&w, dir);
    (void)skip_kept(r, &w, &(struct retention_cover){.index = 0});
    while (rv == 0 && w.status == 0 && archive_walk_next(&w)) {
        rv = file_rename(w.path, expired);
        rv = rv == 0 ? file_sync_dir(dir) : rv;
        rv = rv == 0 ? scratch_delete_tree(expired, info)
                     : err_set(info, rv, "cannot delete %.300s: %s", w.path,
                               err_text(rv));
        *n_deleted += rv == 0;
    }
    if (rv == 0 && w.status == 0) {
        rv = log_dir_delete_through(dir, oldest_state(dir), info);
    }
    return rv != 0 || w.status == 0
               ? rv
               : err_set(info, w.status, "cannot read %.300s: %s", dir,
                         err_text(w.status));
}
