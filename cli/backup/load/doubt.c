/* Finds out how a new cluster has begun; see doubt.h. */
#include "cli/backup/load/doubt.h"

#include <string.h>

#include "cli/output/clock.h"
#include "cli/verb/moment.h"
#include "node/command/source.h"
#include "node/wire/cluster.h"
#include "util/number.h"

enum { ANSWER_MS = 10 * 1000 };
/* The offsets in the id of a salvaged cluster. */
enum { AT_OLD_ID = 4, AT_TERM = 7, AT_INDEX = 9, AT_MARK = 14 };
static const uint8_t salvaged_mark[] = {'s', 'v'};

static void put_number(uint8_t *id, unsigned from, unsigned end, uint64_t n)
{
    n = number_min(n, (UINT64_C(1) << 8 * (end - from)) - 1);
    for (; from < end; n >>= 8) {
        id[from++] = (uint8_t)n;
    }
}

static uint64_t get_number(const uint8_t *id, unsigned from, unsigned end)
{
    uint64_t n = 0;
    while (end > from) {
        n = n << 8 | id[--end];
    }
    return n;
}

static bool is_salvaged(const uint8_t *id)
{
    return memcmp(id + AT_MARK, salvaged_mark, sizeof salvaged_mark) == 0;
}

int doubt_mark_salvaged(uint8_t *id, struct state *s, struct err_info *info)
{
    const struct bytes key = bytes_of(STORE_SALVAGED_KEY);
    uint8_t ids[SOURCE_SALVAGED_MAX * sizeof s->cluster_id];
    size_t size = sizeof s->cluster_id;
    memcpy(id + AT_OLD_ID, s->cluster_id, AT_TERM - AT_OLD_ID);
    put_number(id, AT_TERM, AT_INDEX, s->term);
    put_number(id, AT_INDEX, AT_MARK, s->index);
    memcpy(id + AT_MARK, salvaged_mark, sizeof salvaged_mark);
    /* A first item of STORE_SETTINGS would change the format of snapshots. */
    if (!is_salvaged(s->cluster_id) || !store_has_collections(s->store)) {
        return 0;
    }
    const struct store_item *item = store_get(s->store, STORE_SETTINGS, key);
    struct bytes old = item != NULL ? store_item_value(item) : bytes_of("");
    old.size = (size_t)number_min(old.size, sizeof ids - size);
    memcpy(ids, s->cluster_id, size);
    memcpy(ids + size, old.data, old.size);
    return store_set(s->store, STORE_SETTINGS, key,
                     (struct bytes){ids, size + old.size}, STORE_STRING, 0) == 0
               ? 0
               : err_set(info, ERR_NOMEM, "no memory for the state");
}

/* Whether a salvage has all that the backup has of l->history's cluster. The
 * index alone is no proof: a deposed leader can have a longer log. */
static bool salvage_reaches(const uint8_t *id, const struct load *l)
{
    uint64_t index = 0, term = 0;
    for (size_t i = 0; i < l->catalog.n_histories; i++) {
        const struct catalog_history *h = &l->catalog.histories[i];
        if (plan_is_same_cluster(h, l->history)) {
            index = number_max(index, plan_newest_index(h));
            term = number_max(term, h->log.end.term);
            for (size_t k = 0; k < h->n_states; k++) {
                term =
                    number_max(term, catalog_file(h, &h->states[k])->to_term);
            }
        }
    }
    return get_number(id, AT_TERM, AT_INDEX) >= term &&
           get_number(id, AT_INDEX, AT_MARK) >= index &&
           memcmp(id + AT_OLD_ID, l->history->cluster_id,
                  AT_TERM - AT_OLD_ID) == 0;
}

bool doubt_find_earlier(struct doubt *d, const char *source)
{
    struct load *l = &d->earlier;
    struct catalog *c = &l->catalog;
    struct plan_request newest = {NULL, STATE_NO_LIMIT,
                                  .now_ms = moment_now_ms()};
    struct err_info ignored;
    if (l->history != NULL || source == NULL) {
        return true;
    }
    load_close(l);
    if (catalog_open(c, source, &ignored) != 0) {
        return false;
    }
    for (size_t i = 0; i < c->n_histories; i++) {
        const struct catalog_history *h = &c->histories[i];
        struct log_position end = load_last_position(c, h);
        uint64_t ms = number_max(number_max(h->began_ms, h->rank_ms),
                                 number_max(end.clock_ms, end.complete_ms));
        d->last_ms = number_max(d->last_ms, ms);
    }
    struct plan p = load_choose(c, &newest);
    const struct catalog_history *last = &c->histories[p.history];
    if (p.is_doubtful || plan_newest_index(last) == 0) {
        last = plan_last_trusted(c, NULL);
    }
    l->history = last != NULL ? &c->histories[last - c->histories] : NULL;
    return true;
}

static void ask_nodes(const struct load *l, const struct endpoint_list *nodes,
                      struct source_origin *out)
{
    static struct cluster_view view; /* large */
    cluster_view_ask(&view, nodes, CLUSTER_NODE_MS);
    for (size_t i = 0; i < view.n_nodes; i++) {
        const struct cluster_node *n = &view.nodes[i];
        struct source node = {.timeout_ms = ANSWER_MS};
        struct load its = {.history = NULL};
        struct err_info ignored;
        const uint8_t *id = its.request.cluster_id;
        load_prefer(&its, n->info.cluster_id);
        if (out->filled_index == 0 && !is_salvaged(out->salvaged[0]) &&
            memcmp(id, l->request.cluster_id, SNAPSHOT_CLUSTER_ID_SIZE) == 0 &&
            conn_open(&node.conn, &n->endpoint, clock_now_ms() + ANSWER_MS,
                      &ignored) == 0) {
            source_origin(&node, out);
            conn_close(&node.conn);
        }
    }
}

/* Whether the cluster is that of the last trusted history. One without a
 * complete backup has replaced nothing. */
static bool is_last(const struct load *l)
{
    const struct catalog_history *h = l->history;
    while (h != NULL && plan_newest_index(h) == 0) {
        h = plan_last_trusted(&l->catalog, h);
    }
    return h != NULL && plan_is_connected(&l->request, h);
}

void doubt_judge(struct doubt *d, const struct endpoint_list *nodes)
{
    const struct load *l = &d->earlier;
    const uint8_t *id = l->request.cluster_id;
    struct source_origin origin = {.filled_index = d->filled_index};
    bool was_trusted = false, has_other = false;
    for (size_t i = 0; i < l->catalog.n_histories; i++) {
        const struct catalog_history *h = &l->catalog.histories[i];
        bool is_own = plan_is_connected(&l->request, h);
        was_trusted |= is_own && plan_newest_index(h) > 0 && !h->is_doubtful;
        has_other |= !is_own;
    }
    d->is_trusted = was_trusted ? is_last(l) : cluster_id_is_restored(id);
    d->was_replaced = was_trusted && !d->is_trusted;
    d->last_ms = was_trusted && !has_other ? 0 : d->last_ms;
    if (was_trusted || d->is_trusted) {
        return;
    }
    ask_nodes(l, nodes, &origin);
    /* After a salvage, it can be the old cluster that was filled. */
    d->filled_index = is_salvaged(id) ? 0 : origin.filled_index;
    d->is_trusted = d->filled_index != 0;
    for (size_t i = 0; i < SOURCE_SALVAGED_MAX && is_salvaged(id); i++) {
        d->is_trusted |= l->history != NULL && salvage_reaches(id, l);
        id = origin.salvaged[i];
    }
}

int doubt_record(const struct doubt *d, const char *history)
{
    int rv = d->was_replaced ? history_mark(history, HISTORY_REPLACED, 0) : 0;
    if (rv == 0 && d->last_ms != 0) {
        rv = history_mark(history, HISTORY_RANK, d->last_ms + 1);
    }
    return rv == 0 && d->filled_index != 0
               ? history_mark(history, HISTORY_FILLED, d->filled_index)
               : rv;
}

static void find_last_time(struct doubt *d, const char *source)
{
    (void)doubt_find_earlier(d, source);
    load_close(&d->earlier);
}

/* The present time also ranks it after the histories of a copy that only the
 * continuous backup knows. */
int doubt_confirm(const struct invocation *in, const char *history,
                  uint64_t now_ms)
{
    struct doubt d = {.last_ms = now_ms};
    find_last_time(&d, in->args[0]);
    find_last_time(&d, in->options.copy_to);
    int rv = doubt_record(&d, history);
    return rv == 0 ? history_mark(history, HISTORY_CONFIRMED, 0) : rv;
}

int doubt_check_filled(const char *dir, const char *history,
                       struct source *node, const uint8_t *id, uint64_t now_ms)
{
    struct source_origin origin = {.filled_index = 0};
    if (history_is_doubtful(history) && !is_salvaged(id) &&
        !history_has_mark(history, HISTORY_REPLACED)) {
        source_origin(node, &origin);
    }
    if (origin.filled_index == 0) {
        return 0;
    }
    struct doubt d = {.last_ms = now_ms, .filled_index = origin.filled_index};
    find_last_time(&d, dir);
    return doubt_record(&d, history);
}

bool doubt_precedes_filling(const struct load *l, const struct state *s)
{
    bool is_early = false;
    for (size_t i = 0; i < l->catalog.n_histories; i++) {
        const struct catalog_history *h = &l->catalog.histories[i];
        is_early |=
            plan_is_same_cluster(h, l->history) && s->index < h->filled_index;
    }
    return is_early && l->request.history == NULL &&
           l->history->began_ms != 0 && !source_is_complete(s->store);
}

void doubt_remind(const char *dir, const char *history)
{
    if (history_is_doubtful(history)) {
        verb_fail(0,
                  "warning: this cluster may lack the earlier data by "
                  "accident, so a restore needs --history; if it is the right "
                  "one, run 'concordctl backup %s --confirm'",
                  dir);
    }
}
