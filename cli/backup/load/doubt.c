/* Compares a new cluster with the earlier ones; see doubt.h. */
#include "cli/backup/load/doubt.h"

#include <inttypes.h>

#include "cli/verb/moment.h"

void doubt_find_earlier(struct load *l, const char *source)
{
    struct catalog *c = &l->catalog;
    struct err_info ignored;
    if (l->history != NULL || source == NULL) {
        return;
    }
    load_close(l);
    l->request.limit = STATE_NO_LIMIT;
    l->request.now_ms = moment_now_ms();
    if (catalog_open(c, source, &ignored) == 0) {
        size_t i = plan_last_trusted(c, load_choose(c, &l->request).history);
        l->history = i != SIZE_MAX ? &c->histories[i] : NULL;
    }
}

bool doubt_has_rival(const struct load *l)
{
    return l->history != NULL && !plan_is_connected(&l->request, l->history);
}

int doubt_count_keys(struct load *l, uint64_t *n, struct err_info *info)
{
    const struct store_item *item;
    struct state state;
    l->plan.history = (size_t)(l->history - l->catalog.histories);
    l->request.history = l->history->name;
    int rv = load_state(l, &state, info);
    l->request.history = NULL;
    *n = 0;
    for (unsigned db = 0; rv == 0 && db < STORE_DATABASES; db++) {
        for (uint64_t i = 0; (item = store_at(state.store, db, i)) != NULL;
             i++) {
            uint64_t ms = store_item_expire_ms(item);
            *n += ms == 0 || ms > l->request.now_ms;
        }
    }
    state_close(&state);
    return rv;
}

static bool has_too_few(struct load *l, uint64_t n_keys)
{
    struct err_info why;
    uint64_t n_before;
    if (doubt_count_keys(l, &n_before, &why) == 0) {
        if (2 * n_keys >= n_before) {
            return false;
        }
        err_set(&why, ERR_CLUSTER,
                "it has %" PRIu64 " instead of %" PRIu64 " keys", n_keys,
                n_before);
    }
    verb_fail(0, "warning: the new cluster may lack the earlier data: %s",
              why.message);
    return true;
}

bool doubt_compare(struct load *l, uint64_t n_keys)
{
    struct catalog *c = &l->catalog;
    if (has_too_few(l, n_keys)) {
        return true;
    }
    /* A doubtful cluster may have been the real one. */
    l->history = &c->histories[c->n_histories - 1];
    return plan_is_doubtful(c, l->history) && has_too_few(l, n_keys);
}

void doubt_remind(const char *history)
{
    if (history_is_doubtful(history)) {
        verb_fail(0,
                  "warning: the cluster may have been empty by accident; a "
                  "restore needs --history until you delete %s/" HISTORY_DOUBT
                  " and its copy",
                  history);
    }
}
