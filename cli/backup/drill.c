/* Compares a backup with the running cluster; see drill.h. */
#include "cli/backup/drill.h"

#include <string.h>

#include "cli/backup/remote.h"
#include "cli/cluster/view.h"
#include "cli/output/text.h"
#include "util/number.h"

bool drill_is_wanted(const struct invocation *in)
{
    return remote_is_named(in->args[0]) || in->options.endpoints != NULL ||
           in->options.max_age_ms != 0;
}

int drill_run(struct inspect *inspect, struct log_mark end, uint64_t began_ms)
{
    static struct cluster_view view; /* large */
    const struct invocation *in = inspect->in;
    char id[2 * sizeof end.cluster_id + 1], age[TEXT_NUMBER_MAX];
    if (end.index == 0) {
        return verb_fail(
            EXIT_CODE_USAGE,
            "only a whole backup directory can be compared with a cluster");
    }
    cluster_view_ask(&view, &in->endpoints, verb_timeout_ms(in));
    const struct node_info *leader =
        view.leader >= 0 ? &view.nodes[view.leader].info : NULL;
    inspect_hex(id, end.cluster_id, sizeof end.cluster_id);
    bool is_own = leader != NULL && strcmp(leader->cluster_id, id) == 0;
    uint64_t age_ms = is_own && leader->last_index == end.index
                          ? 0
                          : number_excess(began_ms, end.complete_ms);
    const char *cluster = is_own           ? "this"
                          : leader != NULL ? "another"
                                           : "unknown";
    if (verb_wants_json(in)) {
        json_text(&inspect->writer, "cluster", cluster);
        json_uint(&inspect->writer, "age_ms", age_ms);
    } else {
        printf("\nthe %s can be restored; it is of %s cluster, and %s old\n",
               inspect->problems.n_all == 0 ? "backup" : "newest moment",
               leader != NULL ? cluster : "an unknown",
               text_duration(age, (int64_t)age_ms));
    }
    if (leader == NULL) {
        struct err_info why = {0, "no leader answers; check --endpoints"};
        (void)cluster_view_refused(&view, &why);
        return verb_fail(EXIT_CODE_UNREACHABLE,
                         "cannot compare it with the cluster: %s", why.message);
    }
    if (!is_own) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "this backup does not protect the running cluster; "
                         "back that up into a new directory");
    }
    return in->options.max_age_ms != 0 &&
                   age_ms > (uint64_t)in->options.max_age_ms
               ? verb_fail(EXIT_CODE_REFUSED,
                           "the backup is older than --max-age; read the "
                           "output of the backup service")
               : EXIT_CODE_OK;
}
