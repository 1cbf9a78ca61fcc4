/* Judges the other histories at a remote; see neighbor.h. */
#include "cli/backup/upload/neighbor.h"

#include <string.h>

#include "cli/backup/clock_skew.h"
#include "cli/backup/load/load.h"
#include "cli/verb/moment.h"
#include "util/number.h"

enum { RECENT_MS = 24 * 3600 * 1000 };

const struct catalog_history *neighbor_find_own(const struct catalog *c,
                                                const struct remote *r)
{
    const char *name = r->history[0] != '\0' ? r->history : HISTORY_TOP;
    for (size_t i = 0; i < c->n_histories; i++) {
        if (strcmp(c->histories[i].name, name) == 0) {
            return &c->histories[i];
        }
    }
    return NULL;
}

uint64_t neighbor_active_ms(struct catalog *c, const struct catalog_history *h)
{
    struct log_position end = load_last_position(c, h);
    char path[FILE_PATH_MAX];
    uint64_t ms =
        number_max(h->began_ms, number_max(end.complete_ms, end.clock_ms));
    if (h->unreadable.code != 0 || (end.clock_ms == 0 && h->n_states > 0)) {
        return UINT64_MAX;
    }
    return h->n_chains > 0 &&
                   file_path(path, h->chains[0].path, "MANIFEST") == 0
               ? number_max(ms, download_time_ms(&c->source, path))
               : ms;
}

bool neighbor_is_concurrent(struct catalog *c, const struct catalog_history *h,
                            const struct catalog_history *own)
{
    const struct catalog_history *first = c->histories;
    while (!plan_is_same_cluster(first, own)) {
        first++;
    }
    return h->n_states > 0 && own->n_states > 0 &&
           !plan_is_same_cluster(h, own) &&
           neighbor_active_ms(c, h) > first->began_ms;
}

void neighbor_warn(const struct remote *r, uint64_t now_ms)
{
    char time[MOMENT_TEXT_MAX];
    uint64_t latest_ms = now_ms + CLOCK_SKEW_TOLERANCE_MS;
    struct err_info ignored;
    struct catalog c;
    const struct catalog_history *own = catalog_open(&c, r->name, &ignored) == 0
                                            ? neighbor_find_own(&c, r)
                                            : NULL;
    for (size_t i = 0; own != NULL && i < c.n_histories; i++) {
        const struct catalog_history *h = &c.histories[i];
        uint64_t ms =
            neighbor_is_concurrent(&c, h, own) ? neighbor_active_ms(&c, h) : 0;
        if (h->began_ms > latest_ms && h != own &&
            !history_succeeds(own->name, h->name)) {
            verb_fail(0,
                      "warning: %s of %s is dated in the future; after that "
                      "time, a restore can prefer it until this cluster writes "
                      "again; move it away",
                      h->name, r->name);
        } else if (ms <= latest_ms && ms + RECENT_MS > now_ms) {
            verb_fail(0,
                      "warning: another cluster also copies to %s: %s was "
                      "continued at %s; give each cluster its own path",
                      r->name, h->name, moment_format(time, ms));
        }
    }
    catalog_close(&c);
}
