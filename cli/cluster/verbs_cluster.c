/* The verbs about the cluster as a whole: status, wait-healthy, leader, leader
 * transfer. */
#include <inttypes.h>
#include <string.h>

#include "cli/cluster/client.h"
#include "cli/cluster/explain.h"
#include "cli/cluster/judge.h"
#include "cli/cluster/wait.h"
#include "cli/output/clock.h"
#include "cli/output/listing.h"
#include "cli/output/text.h"
#include "cli/verb/verb.h"

enum { RECENT_CHANGE_S = 3600 }; /* status explains such a change */

static struct verdict verdict; /* large */

/* Without a leader, a restarted node has not yet applied its level. */
static void report_held_level(const struct cluster_view *view)
{
    const struct node_info *info =
        view->leader >= 0 ? &view->nodes[view->leader].info : NULL;
    if (info != NULL && info->level_held_by != 0) {
        verb_fail(0,
                  "node %" PRIu64 " holds the feature level at %" PRIu64
                  " (%s); see docs/UPGRADING.md",
                  info->level_held_by, info->level, info->level_held_reason);
    }
}

static void report_findings(const struct cluster_view *view)
{
    const struct node_info *info = cluster_view_witness(view);
    char text[EXPLAIN_MAX];
    (void)cluster_judge(view, 0, 0, &verdict);
    for (size_t i = 0; i < verdict.n_findings; i++) {
        verb_fail(0, "%s", verdict.findings[i].text);
    }
    if (info->change_age_s < RECENT_CHANGE_S && explain_change(info, text)) {
        verb_fail(0, "%s", text);
    }
}

int verb_status(const struct invocation *in)
{
    static struct cluster_view view; /* large */
    struct json_writer w = json_writer(stdout);
    struct err_info why;
    int64_t deadline = verb_deadline_ms(in);
    int64_t limit = verb_timeout_ms(in);
    bool agree = false;
    int n_rounds = 0;
    /* Nodes may disagree during an election, and a stall can hide the leader:
     * then check at least twice. */
    do {
        cluster_view_ask(&view, &in->endpoints,
                         limit < CLUSTER_NODE_MS ? limit : CLUSTER_NODE_MS);
        agree = cluster_view_agrees(&view, &why);
        clock_pause(agree ? 0 : CLUSTER_POLL_MS, INT64_MAX);
        n_rounds++;
    } while ((n_rounds < 2 ? !agree || view.leader < 0
                           : !agree && clock_now_ms() < deadline) &&
             !clock_interrupted());
    if (cluster_view_refused(&view, &why)) {
        return verb_fail(EXIT_CODE_REFUSED, "%s", why.message);
    }
    cluster_view_print(&view, &w, verb_wants_json(in), in->options.hash);
    report_held_level(&view);
    report_findings(&view);
    if (!agree) {
        return verb_finish(EXIT_CODE_REFUSED);
    }
    if (view.leader < 0) {
        return verb_fail(EXIT_CODE_UNREACHABLE, "no reachable node is leader");
    }
    return verb_finish(cluster_view_commits(&view, &why)
                           ? EXIT_CODE_OK
                           : EXIT_CODE_UNREACHABLE);
}

int verb_wait_healthy(const struct invocation *in)
{
    static struct cluster_view view; /* large */
    struct cluster_wait wait = {.endpoints = &in->endpoints,
                                .n_nodes = (size_t)in->options.nodes,
                                .same_hash = in->options.same_hash,
                                .deadline_ms = verb_deadline_ms(in)};
    struct err_info info = {0, ""};
    int64_t begin = clock_now_ms();
    int code = cluster_wait_healthy(&wait, &view, &info);
    int64_t waited = clock_now_ms() - begin;
    if (verb_wants_json(in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_bool(&w, "healthy", code == EXIT_CODE_OK);
        json_int(&w, "waited_ms", waited);
        json_close(&w, '}');
    }
    if (code != EXIT_CODE_OK) {
        verb_fail(code, "cluster is not healthy: %s", info.message);
    } else if (!verb_wants_json(in)) {
        printf("healthy after %" PRId64 " ms: %zu nodes, node %" PRIu64
               " leads in term %" PRIu64 "\n",
               waited, view.n_nodes, view.nodes[view.leader].info.node_id,
               view.nodes[view.leader].info.term);
    }
    if (code == EXIT_CODE_OK || code == EXIT_CODE_UNREACHABLE) {
        /* The first fault is printed above. */
        size_t first = cluster_judge(&view, wait.n_nodes, 0, &verdict) ? 0 : 1;
        for (size_t i = first; i < verdict.n_findings; i++) {
            const struct finding *f = &verdict.findings[i];
            if (f->level != FINDING_NOTE) {
                verb_fail(0, "%s%s",
                          f->level == FINDING_WARNING ? "warning: " : "",
                          f->text);
            }
        }
    }
    return verb_finish(code);
}

/* Print the leader with the address that it advertises to clients. */
static int print_leader(const struct invocation *in,
                        const struct cluster_view *view)
{
    static const struct column columns[] = {
        {"node_id", "ID", COLUMN_NUMBER},
        {"address", "ADDRESS", COLUMN_TEXT},
        {"raft_term", "TERM", COLUMN_NUMBER},
        {0}};
    const struct cluster_node *leader = &view->nodes[view->leader];
    struct json_writer w = json_writer(stdout);
    struct listing l;
    char text[ENDPOINT_TEXT_MAX];
    const char *address = leader->info.leader_address[0] != '\0'
                              ? leader->info.leader_address
                              : endpoint_format(text, &leader->endpoint);
    if (in->options.address) {
        puts(address);
        return verb_finish(EXIT_CODE_OK);
    }
    listing_open(&l, &w, NULL, verb_wants_json(in), columns);
    listing_number(&l, leader->info.node_id);
    listing_text(&l, address);
    listing_number(&l, leader->info.term);
    listing_close(&l);
    return verb_finish(EXIT_CODE_OK);
}

int verb_leader(const struct invocation *in)
{
    static struct cluster_view view; /* large */
    struct err_info info = {0, ""};
    int code = cluster_wait_leader(&in->endpoints, 0, verb_deadline_ms(in),
                                   &view, &info);
    return code == EXIT_CODE_OK ? print_leader(in, &view)
                                : verb_fail_call(in, code, &info);
}

/* Ask the leader of this term for a transfer. If another one is in progress,
 * its result counts; ask again if it fails. Returns an exit code. */
static int request_transfer(const struct invocation *in, uint64_t term,
                            int64_t deadline, struct cluster_view *view,
                            struct err_info *info)
{
    const char *args[] = {"CONCORDKV", "LEADER", "TRANSFER",
                          in->n_args > 0 ? in->args[0] : NULL};
    struct request command = {in->n_args > 0 ? 4 : 3, args, NULL};
    for (;;) {
        struct client client;
        redisReply *reply = NULL;
        client_init(&client, &in->endpoints, false);
        int code = client_call(&client, CLIENT_WRITE, &command, deadline,
                               &reply, info);
        client_close(&client);
        freeReplyObject(reply);
        if (code != EXIT_CODE_REFUSED ||
            strstr(info->message, "already in progress") == NULL ||
            clock_now_ms() + CLUSTER_POLL_MS >= deadline) {
            return code;
        }
        clock_pause(CLUSTER_POLL_MS, deadline);
        code = cluster_wait_leader(&in->endpoints, 0, deadline, view, info);
        if (code != EXIT_CODE_OK ||
            view->nodes[view->leader].info.term > term) {
            return code;
        }
    }
}

int verb_leader_transfer(const struct invocation *in)
{
    static struct cluster_view view; /* large */
    int64_t deadline = verb_deadline_ms(in);
    uint64_t wanted = 0;
    struct err_info info = {0, ""};
    if (in->n_args > 0 &&
        text_parse_count(in->args[0], 1, UINT64_MAX, &wanted) != 0) {
        return verb_fail(EXIT_CODE_USAGE,
                         "NODE must be a number; see 'concordctl status'");
    }
    int code = cluster_wait_leader(&in->endpoints, 0, deadline, &view, &info);
    if (code != EXIT_CODE_OK) {
        return verb_fail_call(in, code, &info);
    }
    uint64_t from = view.nodes[view.leader].info.node_id;
    uint64_t term = view.nodes[view.leader].info.term;
    code = request_transfer(in, term, deadline, &view, &info);
    /* With this reply, too, the node is placed, so that no priority moves it.
     */
    bool stays = code == EXIT_CODE_REFUSED &&
                 strstr(info.message, "is already the leader") != NULL;
    /* Even if the outcome is unknown, the nodes show it. */
    if (stays || code == EXIT_CODE_OK ||
        (code == EXIT_CODE_UNKNOWN && wanted != from)) {
        code = cluster_wait_leader(&in->endpoints, wanted == from ? 0 : term,
                                   deadline, &view, &info);
    }
    if (code != EXIT_CODE_OK) {
        return verb_fail(code, "%s", info.message);
    }
    uint64_t elected = view.nodes[view.leader].info.node_id;
    code = print_leader(in, &view);
    /* In a later term, another call can have moved the leadership back. */
    if (wanted == 0 && elected == from &&
        view.nodes[view.leader].info.term == term + 1) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "node %" PRIu64 " was elected again; retry", from);
    }
    return wanted == 0 || elected == wanted
               ? code
               : verb_fail(EXIT_CODE_REFUSED,
                           "node %" PRIu64 " was elected instead of node "
                           "%" PRIu64 "; retry",
                           elected, wanted);
}
