/* Finds out how a new cluster has begun; see doubt.h. */
#include "cli/backup/load/doubt.h"

#include <string.h>

#include "cli/backup/source.h"
#include "cli/output/clock.h"
#include "cli/verb/moment.h"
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

void doubt_mark_salvaged(uint8_t *id, const struct state *s)
{
    memcpy(id + AT_OLD_ID, s->cluster_id, AT_TERM - AT_OLD_ID);
    put_number(id, AT_TERM, AT_INDEX, s->term);
    put_number(id, AT_INDEX, AT_MARK, s->index);
    memcpy(id + AT_MARK, salvaged_mark, sizeof salvaged_mark);
}

bool doubt_is_salvaged(const uint8_t *id)
{
    return memcmp(id + AT_MARK, salvaged_mark, sizeof salvaged_mark) == 0;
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

bool doubt_find_earlier(struct load *l, const char *source)
{
    struct catalog *c = &l->catalog;
    struct err_info ignored;
    if (l->history != NULL || source == NULL) {
        return true;
    }
    load_close(l);
    l->request.limit = STATE_NO_LIMIT;
    l->request.now_ms = moment_now_ms();
    if (catalog_open(c, source, &ignored) != 0) {
        return false;
    }
    size_t i = plan_last_trusted(c, load_choose(c, &l->request).history);
    l->history = i != SIZE_MAX ? &c->histories[i] : NULL;
    return true;
}

static bool ask_nodes(const struct load *l, const struct endpoint_list *nodes)
{
    static struct cluster_view view; /* large */
    bool was_filled = false;
    cluster_view_ask(&view, nodes, CLUSTER_NODE_MS);
    for (size_t i = 0; i < view.n_nodes && !was_filled; i++) {
        const struct cluster_node *n = &view.nodes[i];
        struct source node = {.timeout_ms = ANSWER_MS};
        struct load its = {.history = NULL};
        struct err_info ignored;
        const uint8_t *id = its.request.cluster_id;
        load_prefer(&its, n->info.cluster_id);
        if (memcmp(id, l->request.cluster_id, SNAPSHOT_CLUSTER_ID_SIZE) == 0 &&
            conn_open(&node.conn, &n->endpoint, clock_now_ms() + ANSWER_MS,
                      &ignored) == 0) {
            was_filled = source_was_filled(&node);
            conn_close(&node.conn);
        }
    }
    return was_filled;
}

bool doubt_may_replace(const struct load *l, const struct endpoint_list *nodes)
{
    const uint8_t *id = l->request.cluster_id;
    for (size_t i = 0; i < l->catalog.n_histories; i++) {
        const struct catalog_history *h = &l->catalog.histories[i];
        if (plan_is_connected(&l->request, h) &&
            !plan_is_doubtful(&l->catalog, h)) {
            return true;
        }
    }
    return doubt_is_salvaged(id)
               ? l->history != NULL && salvage_reaches(id, l)
               : cluster_id_is_restored(id) || ask_nodes(l, nodes);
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
