/* Begins the history of a new cluster; see successor.h. */
#include "cli/backup/take/successor.h"

#include <signal.h>
#include <string.h>

#include "cli/backup/clock_skew.h"
#include "cli/backup/load/doubt.h"
#include "cli/output/clock.h"

enum { RETRY_MS = 500 };

struct successor {
    const struct invocation *in;
    struct cluster_view view;
    const struct cluster_node *node; /* of the new cluster; NULL: not new */
    char newest[FILE_PATH_MAX];      /* history of the directory; "": none */
    struct doubt doubt;
};

/* Set s->node and s->newest. Errors: ERR_IO no leader; ERR_ACCESS; ERR_CLUSTER
 * the endpoints are of several new clusters. */
static int find_node(struct successor *s, struct err_info *info)
{
    bool has_history = history_newest(s->in->args[0], s->newest);
    cluster_view_ask(&s->view, &s->in->endpoints, CLUSTER_NODE_MS);
    s->node = NULL;
    err_set(info, ERR_IO, "no node knows a leader; check --endpoints");
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        const struct cluster_node *n = &s->view.nodes[i];
        if (!n->reachable) {
            err_set(info, ERR_IO, "%s", n->error.message);
        }
        if (n->info.leader_id == 0 || n->info.refusal[0] != '\0') {
            continue;
        }
        load_prefer(&s->doubt.earlier, n->info.cluster_id);
        if (has_history && history_check_cluster(
                               s->newest, s->doubt.earlier.request.cluster_id,
                               info) != ERR_CLUSTER) {
            s->node = NULL;
            return 0;
        }
        if (s->node == NULL ||
            n->info.applied_index > s->node->info.applied_index) {
            s->node = n;
        }
    }
    return cluster_view_refused(&s->view, info)      ? ERR_ACCESS
           : source_has_two_clusters(&s->view, info) ? ERR_CLUSTER
           : s->node == NULL                         ? ERR_IO
                                                     : 0;
}

/* Errors: ERR_IO the node has failed; those of history.h. */
static int begin(struct successor *s, struct err_info *info)
{
    struct source source = {.timeout_ms = verb_timeout_ms(s->in)};
    const char *dir = s->in->args[0];
    struct clock_skew clocks;
    int rv = conn_open(&source.conn, &s->node->endpoint,
                       clock_now_ms() + CLUSTER_NODE_MS, info);
    rv = rv == 0 ? clock_skew_read(&clocks, &source, info) : rv;
    conn_close(&source.conn);
    if (rv != 0) {
        return rv == ERR_ACCESS ? rv : ERR_IO;
    }
    doubt_judge(&s->doubt, &s->in->endpoints);
    rv = history_begin_doubtful(dir, s->newest, clocks.cluster_ms);
    rv = rv == 0 ? doubt_record(&s->doubt, s->newest) : rv;
    if (rv == 0 && s->doubt.is_trusted) {
        verb_fail(0, "the cluster is new, so %s begins", s->newest);
        rv = history_trust(s->newest);
    }
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot begin a history in %.300s: %s",
                             dir, err_text(rv));
}

/* Errors: ERR_BUSY the cluster has no data yet; those of find_node, begin. */
static int attempt(struct successor *s, struct err_info *info)
{
    int rv = find_node(s, info);
    if (rv != 0 || s->node == NULL) {
        return rv;
    }
    doubt_find_earlier(&s->doubt, s->in->args[0]);
    doubt_find_earlier(&s->doubt, s->in->options.copy_to);
    const struct load *earlier = &s->doubt.earlier;
    if (earlier->history == NULL ||
        plan_is_connected(&earlier->request, earlier->history)) {
        return s->newest[0] != '\0' ? begin(s, info) : 0;
    }
    const struct node_info *n = &s->node->info;
    return n->keys > 0 && strcmp(n->closed_by, "restore") != 0 &&
                   strcmp(n->closed_by, "move") != 0
               ? begin(s, info)
               : err_set(info, ERR_BUSY,
                         "the cluster is new, and has no data yet; restore "
                         "%.300s, or write a key",
                         earlier->catalog.source.name);
}

int successor_prepare(const struct invocation *in)
{
    static struct successor s; /* large */
    struct err_info info = {0, ""};
    int64_t deadline = verb_deadline_ms(in);
    int rv = 0, signal_number = 0;
    memset(&s, 0, sizeof s);
    s.in = in;
    clock_catch_signals();
    for (bool retries = true; retries;) {
        int before = rv;
        signal_number = in->options.follow ? clock_take_interrupt() : 0;
        rv = attempt(&s, &info);
        bool waits = rv == ERR_BUSY && in->options.follow;
        deadline = waits ? verb_deadline_ms(in) : deadline;
        retries = (waits || rv == ERR_IO || rv == ERR_LOCKED) &&
                  clock_now_ms() < deadline && signal_number == 0 &&
                  (in->options.follow || !clock_interrupted());
        if (retries && rv != before) {
            verb_fail(0, "%s; retrying", info.message);
        }
        if (retries) {
            clock_pause(RETRY_MS, deadline);
        }
    }
    load_close(&s.doubt.earlier);
    if (signal_number != 0 && !clock_interrupted()) {
        (void)raise(signal_number);
    }
    /* With --follow, that exit code means that no write is missing. */
    bool is_stopped =
        clock_interrupted() && (rv == ERR_BUSY || !in->options.follow);
    return rv == 0 ? EXIT_CODE_OK
                   : verb_fail(is_stopped     ? EXIT_CODE_INTERRUPTED
                               : rv == ERR_IO ? EXIT_CODE_UNREACHABLE
                                              : EXIT_CODE_REFUSED,
                               "backup stopped: %s", info.message);
}
