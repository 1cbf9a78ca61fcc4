/* The state of all nodes of a cluster; see view.h. */
#include "cli/cluster/view.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "cli/cluster/client.h"
#include "cli/cluster/race.h"
#include "cli/output/clock.h"
#include "cli/output/listing.h"
#include "util/number.h"

enum {
    TABLE_COLUMNS = 100,
    /* The longest address that fits with large numbers: in the complete table,
       and without TERM and APPLIED. */
    SHORT_ADDRESS = 20,
    LONG_ADDRESS = 37,
    COPIED_COLUMNS = 9
};

static bool is_known(const struct cluster_view *view, const char *cluster_id,
                     uint64_t id)
{
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct node_info *info = &view->nodes[i].info;
        if (info_has(info, INFO_node_id) && info->node_id == id &&
            strcmp(info->cluster_id, cluster_id) == 0) {
            return true;
        }
    }
    return false;
}

static void ask_node(struct cluster_node *node, const struct endpoint *endpoint,
                     int64_t timeout_ms)
{
    struct conn conn = {0};
    int64_t deadline = clock_now_ms() + timeout_ms;
    memset(node, 0, sizeof(*node));
    node->endpoint = *endpoint;
    int rc = client_open_node(&conn, &node->endpoint, &node->info, deadline,
                              &node->error);
    conn_close(&conn);
    node->reachable = rc == 0;
}

/* Append a node, unless the view has it under another address. */
static void add_node(struct cluster_view *view, const struct cluster_node *node)
{
    view->has_refusal |= cluster_node_refuses(node);
    if (!node->reachable || !info_has(&node->info, INFO_node_id) ||
        !is_known(view, node->info.cluster_id, node->info.node_id)) {
        memmove(&view->nodes[view->n_nodes++], node, sizeof(*node));
    }
}

static void set_id(struct cluster_node *node, const char *cluster_id,
                   uint64_t id)
{
    node->info.node_id = id;
    node->info.present = 1u << INFO_node_id;
    (void)snprintf(node->info.cluster_id, sizeof(node->info.cluster_id), "%s",
                   cluster_id);
}

bool cluster_node_is_silent(const struct cluster_node *node)
{
    return !node->reachable && node->error.code == ERR_AGAIN &&
           strstr(node->error.message, "no reply from") != NULL;
}

static bool is_anonymous(const struct cluster_node *node)
{
    return !node->reachable && !info_has(&node->info, INFO_node_id);
}

/* Parse a line "<id> <host>:<port>@<peer port> ... <link> ..." of CLUSTER
 * NODES, whose id ends in the 16 digits of the node id, or a line of INFO:
 * "raft_client<n>:id=<id>,address=<host>:<port>,connected=<0|1>". */
bool cluster_parse_reported(const char *line, struct cluster_reported *out)
{
    enum { ID_AT = 24, ID_END = 40 };
    static const char field[] = "raft_client", address[] = ",address=";
    size_t size = strcspn(line, "\n");
    const char *up = " connected", *at = memchr(line, '=', size);
    if (strncmp(line, field, strlen(field)) == 0 && at != NULL) {
        char *end;
        out->id = strtoull(at + 1, &end, 10);
        if (strncmp(end, address, strlen(address)) != 0) {
            return false;
        }
        out->address = end + strlen(address);
        up = ",connected=1";
    } else if (strspn(line, "0123456789abcdef") == ID_END &&
               line[ID_END] == ' ') {
        out->id = strtoull(line + ID_AT, NULL, 16);
        out->address = line + ID_END + 1;
    } else {
        return false;
    }
    out->address_size = strcspn(out->address, "@, \n");
    out->is_connected = memmem(line, size, up, strlen(up)) != NULL;
    return true;
}

static void ask_member(struct cluster_view *view, const char *cluster_id,
                       const char *line, const struct endpoint_list *endpoints,
                       int64_t timeout_ms)
{
    struct cluster_node *node = &view->nodes[view->n_nodes];
    struct endpoint_list own = {.n_items = 1};
    struct cluster_reported member;
    if (!cluster_parse_reported(line, &member) ||
        view->n_nodes == sizeof(view->nodes) / sizeof(view->nodes[0])) {
        return;
    }
    uint64_t id = member.id;
    if (is_known(view, cluster_id, id)) {
        return;
    }
    if (endpoint_parse(own.items, member.address, member.address_size, NULL) !=
        0) {
        memset(node, 0, sizeof(*node));
        err_set(&node->error, ERR_NOTFOUND,
                "cannot connect to node %" PRIu64 ": address unknown", id);
        view->n_nodes++;
    } else if (!endpoint_list_has(endpoints, own.items)) {
        ask_node(node, own.items, timeout_ms);
        add_node(view, node);
        node->is_up = !node->reachable && member.is_connected;
    }
    if (node == &view->nodes[view->n_nodes - 1] && !node->reachable) {
        set_id(node, cluster_id, id);
        if (node->is_up && !cluster_node_refuses(node) &&
            !cluster_node_is_silent(node)) {
            err_add(&node->error, "; the node runs, so add an address that "
                                  "reaches it to --endpoints");
        }
        return;
    }
    for (node = view->nodes; node < view->nodes + view->n_nodes; node++) {
        if (is_anonymous(node) && endpoint_list_has(&own, &node->endpoint)) {
            set_id(node, cluster_id, id);
        }
    }
}

/* An endpoint that does not answer is usually a missing member under another
 * name. So of these endpoints and the missing members, which begin at
 * first_member, keep only the longer list. */
static void merge_missing(struct cluster_view *view, size_t first_member)
{
    struct cluster_node *endpoint = NULL, *member = NULL;
    size_t n_endpoints = 0, n_members = 0, n_kept = 0;
    for (size_t i = 0; i < view->n_nodes; i++) {
        if (is_anonymous(&view->nodes[i])) {
            endpoint = &view->nodes[i];
            n_endpoints++;
        } else if (i >= first_member && !view->nodes[i].reachable) {
            member = &view->nodes[i];
            n_members++;
        }
    }
    if (n_endpoints == 1 && n_members == 1) {
        set_id(endpoint, member->info.cluster_id, member->info.node_id);
        endpoint->is_up = member->is_up;
    }
    for (size_t i = 0; i < view->n_nodes; i++) {
        bool is_dropped = n_endpoints >= n_members
                              ? i >= first_member && !view->nodes[i].reachable
                              : is_anonymous(&view->nodes[i]);
        if (!is_dropped) {
            memmove(&view->nodes[n_kept++], &view->nodes[i],
                    sizeof(view->nodes[i]));
        }
    }
    view->n_nodes = n_kept;
}

/* As with --present-as standalone, or with --hide-learners. */
static bool lacks_members(const redisReply *nodes, uint64_t n_members)
{
    uint64_t n_lines = 0;
    for (size_t i = 0; nodes->type == REDIS_REPLY_STRING && i < nodes->len;
         i++) {
        n_lines += nodes->str[i] == '\n';
    }
    return n_lines < n_members;
}

/* Ask the members that this node reports and that are not in the view. */
static void ask_members(struct cluster_view *view,
                        const struct cluster_node *from,
                        const struct endpoint_list *endpoints,
                        int64_t timeout_ms)
{
    const char *args[] = {"CLUSTER", "NODES"};
    struct request command = {2, args, NULL};
    struct conn conn;
    redisReply *reply = NULL;
    bool sent;
    int64_t deadline = clock_now_ms() + timeout_ms;
    if (conn_open(&conn, &from->endpoint, deadline, NULL) != 0) {
        return;
    }
    (void)conn_call(&conn, &command, deadline, &reply, &sent, NULL);
    if (reply != NULL && lacks_members(reply, from->info.n_members)) {
        args[0] = "INFO";
        args[1] = "replication";
        freeReplyObject(reply);
        reply = NULL;
        (void)conn_call(&conn, &command, deadline, &reply, &sent, NULL);
    }
    conn_close(&conn);
    if (reply != NULL && reply->type == REDIS_REPLY_STRING) {
        for (const char *at = reply->str; at != NULL; at = strchr(at, '\n')) {
            at += *at == '\n';
            ask_member(view, from->info.cluster_id, at, endpoints, timeout_ms);
        }
    }
    freeReplyObject(reply);
}

void cluster_view_find_leader(struct cluster_view *view)
{
    view->leader = -1;
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct cluster_node *node = &view->nodes[i];
        /* A deposed leader may not have heard of the higher term yet. */
        if (node->reachable && node->info.role == INFO_ROLE_LEADER &&
            (view->leader < 0 ||
             node->info.term > view->nodes[view->leader].info.term)) {
            view->leader = (int)i;
        }
    }
}

/* A sick or loading node runs, although it may not reply. */
static void find_running(struct cluster_view *view)
{
    const struct node_info *witness = cluster_view_witness(view);
    for (size_t i = 0; i < view->n_nodes; i++) {
        struct cluster_node *node = &view->nodes[i];
        const struct info_voter *seen = info_voter(witness, node->info.node_id);
        node->is_up |= !node->reachable && info_is_sick(seen);
        node->is_loading =
            !node->reachable && strcmp(seen->state, "loading") == 0;
    }
}

/* Whether a majority of the voters follows the leader of the view. */
static bool has_confirmed_leader(struct cluster_view *view)
{
    unsigned n = 0;
    cluster_view_find_leader(view);
    if (view->leader < 0) {
        return false;
    }
    const struct node_info *leader = &view->nodes[view->leader].info;
    for (unsigned i = 0; i < leader->n_voters; i++) {
        const struct node_info *voter =
            cluster_view_info(view, leader->voters[i].id);
        n += voter != NULL && voter->term == leader->term &&
             voter->leader_id == leader->node_id;
    }
    return n > leader->n_voters / 2;
}

struct survey {
    struct cluster_view *view;
    const struct endpoint_list *endpoints;
    int64_t timeout_ms;
    bool wants_only_leader;
};

static bool ask_endpoint(void *survey, size_t index)
{
    const struct survey *s = survey;
    s->view->n_nodes = index + 1;
    ask_node(&s->view->nodes[index], &s->endpoints->items[index],
             s->timeout_ms);
    return s->wants_only_leader && has_confirmed_leader(s->view);
}

static void ask_all(struct cluster_view *view,
                    const struct endpoint_list *endpoints,
                    int64_t node_timeout_ms, bool wants_only_leader)
{
    struct survey s = {view, endpoints, node_timeout_ms, wants_only_leader};
    size_t n_reachable = 0;
    view->n_nodes = 0;
    view->has_refusal = false;
    if (race_run(endpoints->n_items, RACE_DELAY_MS, ask_endpoint, &s)) {
        return;
    }
    size_t n_asked = view->n_nodes;
    view->n_nodes = 0;
    for (size_t i = 0; i < n_asked; i++) {
        add_node(view, &view->nodes[i]);
    }
    for (size_t i = 0; i < view->n_nodes; i++) {
        n_reachable += view->nodes[i].reachable;
    }
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct cluster_node *node = &view->nodes[i];
        if (node->reachable && node->info.n_members > n_reachable) {
            size_t first_member = view->n_nodes;
            ask_members(view, node, endpoints, node_timeout_ms);
            merge_missing(view, first_member);
            break;
        }
    }
    cluster_view_find_leader(view);
    find_running(view);
}

void cluster_view_ask(struct cluster_view *view,
                      const struct endpoint_list *endpoints,
                      int64_t node_timeout_ms)
{
    ask_all(view, endpoints, node_timeout_ms, false);
}

void cluster_view_ask_leader(struct cluster_view *view,
                             const struct endpoint_list *endpoints)
{
    ask_all(view, endpoints, CLUSTER_NODE_MS, true);
}

const struct node_info *cluster_view_info(const struct cluster_view *view,
                                          uint64_t id)
{
    for (size_t i = 0; i < view->n_nodes; i++) {
        if (view->nodes[i].reachable && view->nodes[i].info.node_id == id) {
            return &view->nodes[i].info;
        }
    }
    return NULL;
}

bool cluster_view_refused(const struct cluster_view *view, struct err_info *why)
{
    const struct err_info *refusal = NULL;
    for (size_t i = 0; i < view->n_nodes; i++) {
        if (view->nodes[i].reachable) {
            return false;
        }
        if (refusal == NULL && cluster_node_refuses(&view->nodes[i])) {
            refusal = &view->nodes[i].error;
        }
    }
    if (refusal != NULL) {
        *why = *refusal;
    }
    return refusal != NULL;
}

static unsigned n_healthy(const struct node_info *info)
{
    unsigned n = 0;
    for (unsigned i = 0; i < info->n_voters; i++) {
        n += strcmp(info->voters[i].state, "healthy") == 0;
    }
    return n;
}

const struct node_info *cluster_view_witness(const struct cluster_view *view)
{
    const struct node_info *best = &view->nodes[0].info;
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct node_info *info = &view->nodes[i].info;
        if ((int)i == view->leader && info->n_voters > 0) {
            return info;
        }
        if (n_healthy(info) > n_healthy(best) ||
            (best->n_voters == 0 && info->n_voters > 0)) {
            best = info;
        }
    }
    return best;
}

uint64_t cluster_view_commit(const struct cluster_view *view)
{
    uint64_t commit = 0;
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct cluster_node *node = &view->nodes[i];
        if (node->reachable && node->info.commit_index > commit) {
            commit = node->info.commit_index;
        }
    }
    return commit;
}

uint64_t cluster_view_lag(const struct cluster_view *view,
                          const struct cluster_node *node)
{
    uint64_t commit = view->leader >= 0
                          ? view->nodes[view->leader].info.commit_index
                          : cluster_view_commit(view);
    /* A node that was asked after the leader can be ahead of it. */
    return commit > node->info.applied_index ? commit - node->info.applied_index
                                             : 0;
}

bool cluster_view_agrees(const struct cluster_view *view, struct err_info *why)
{
    const struct cluster_node *member = NULL;
    const struct cluster_node *follower = NULL;
    char a[ENDPOINT_TEXT_MAX];
    char b[ENDPOINT_TEXT_MAX];
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct cluster_node *node = &view->nodes[i];
        endpoint_format(b, &node->endpoint);
        if (!node->reachable || node->info.role == INFO_ROLE_NONE ||
            node->info.role == INFO_ROLE_WAITING) {
            continue;
        }
        if (member != NULL &&
            strcmp(member->info.cluster_id, node->info.cluster_id) != 0) {
            err_set(why, ERR_CLUSTER, "%s and %s belong to different clusters",
                    endpoint_format(a, &member->endpoint), b);
            return false;
        }
        member = node;
        if (node->info.leader_id == 0) {
            continue;
        }
        if (follower != NULL &&
            follower->info.leader_id != node->info.leader_id) {
            err_set(why, ERR_AGAIN,
                    "%s follows node %" PRIu64 " (term %" PRIu64
                    "), but %s follows node %" PRIu64 " (term %" PRIu64 ")",
                    endpoint_format(a, &follower->endpoint),
                    follower->info.leader_id, follower->info.term, b,
                    node->info.leader_id, node->info.term);
            return false;
        }
        follower = node;
    }
    return true;
}

enum info_divergence cluster_view_divergence(const struct cluster_view *view,
                                             struct err_info *why)
{
    enum info_divergence worst = INFO_AGREES;
    char name[ENDPOINT_TEXT_MAX];
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct cluster_node *node = &view->nodes[i];
        if (node->info.divergence <= worst) {
            continue;
        }
        worst = node->info.divergence;
        err_set(why, ERR_CORRUPT, "%s %s",
                endpoint_format(name, &node->endpoint),
                worst == INFO_DIVERGED
                    ? "has other data than a majority of the voters; replace it"
                    : "has other data than a voter, and no majority decides; "
                      "see 'Diverged nodes' in docs/MONITORING.md");
    }
    return worst;
}

bool cluster_view_commits(const struct cluster_view *view, struct err_info *why)
{
    const struct node_info *leader =
        view->leader >= 0 ? &view->nodes[view->leader].info : NULL;
    if (leader != NULL && leader->commits_stalled != 0) {
        err_set(why, ERR_AGAIN,
                "no write succeeds: the entries of node %" PRIu64
                " have reached no majority for 5 s; check the disks and links "
                "of the other voters",
                leader->node_id);
        return false;
    }
    return true;
}

enum cluster_hash cluster_view_hash(const struct cluster_view *view,
                                    struct err_info *why)
{
    const struct cluster_node *first = &view->nodes[0];
    enum cluster_hash result = CLUSTER_HASH_SAME;
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct cluster_node *node = &view->nodes[i];
        char a[ENDPOINT_TEXT_MAX];
        char b[ENDPOINT_TEXT_MAX];
        endpoint_format(a, &first->endpoint);
        endpoint_format(b, &node->endpoint);
        if (!node->reachable || node->info.state_hash[0] == '\0') {
            err_set(why, ERR_AGAIN, "%s reports no state hash", b);
            return CLUSTER_HASH_WAIT;
        }
        if (node->info.applied_index != first->info.applied_index) {
            err_set(why, ERR_AGAIN,
                    "%s has applied entry %" PRIu64 ", %s entry %" PRIu64, a,
                    first->info.applied_index, b, node->info.applied_index);
            result = CLUSTER_HASH_WAIT;
        } else if (strcmp(node->info.state_hash, first->info.state_hash) != 0) {
            err_set(why, ERR_CORRUPT,
                    "data differ at entry %" PRIu64
                    ": %s has state hash %.60s, %s has %.60s",
                    node->info.applied_index, a, first->info.state_hash, b,
                    node->info.state_hash);
            return CLUSTER_HASH_DIFFERS;
        }
    }
    return result;
}

static void list_number(struct listing *l, const struct node_info *info,
                        enum info_number number)
{
    if (info_has(info, number)) {
        listing_number(l, info_number_value(info, number));
    } else {
        listing_none(l);
    }
}

static void list_text(struct listing *l, const char *text)
{
    if (text[0] != '\0') {
        listing_text(l, text);
    } else {
        listing_none(l);
    }
}

static void list_optional(struct listing *l, int64_t number)
{
    if (number >= 0) {
        listing_number(l, (uint64_t)number);
    } else {
        listing_none(l);
    }
}

static void list_voter(struct listing *l, const struct info_voter *voter)
{
    list_text(l, voter->state);
    list_text(l, voter->sickness);
    list_optional(l, voter->commit_us);
    list_optional(l, voter->priority);
}

/* The cells have the order of the columns in cluster_view_print. */
static void list_node(struct listing *l, const struct cluster_view *view,
                      const struct cluster_node *node)
{
    const struct node_info *info = &node->info;
    char address[ENDPOINT_TEXT_MAX];
    list_number(l, info, INFO_node_id);
    endpoint_format(address, &node->endpoint);
    list_text(l, node->endpoint.port == 0 ? "" : address);
    listing_text(l, node->reachable    ? info_role_name(info->role)
                    : node->is_loading ? "loading"
                    : node->is_up || cluster_node_refuses(node) ? "unreachable"
                                                                : "down");
    list_number(l, info, INFO_term);
    list_number(l, info, INFO_applied_index);
    if (info_has(info, INFO_applied_index)) {
        listing_number(l, cluster_view_lag(view, node));
    } else {
        listing_none(l);
    }
    if (info->install_total > 0) {
        listing_number(l, info->install_done * 100 / info->install_total);
    } else {
        listing_none(l);
    }
    list_number(l, info, INFO_keys);
    list_number(l, info, INFO_memory_bytes);
    /* The files of the log include its free and preallocated segments. */
    if (info_has(info, INFO_log_size_bytes)) {
        listing_number(l, info->log_size_bytes + info->snapshot_bytes);
    } else {
        listing_none(l);
    }
    list_number(l, info, INFO_log_used_bytes);
    if (info->has_clock_offset) {
        listing_offset_ms(l, info->clock_offset_ms);
    } else {
        listing_none(l);
    }
    list_text(l, info->state_hash);
    list_number(l, info, INFO_leader_id);
    list_number(l, info, INFO_commit_index);
    list_number(l, info, INFO_log_size_bytes);
    list_number(l, info, INFO_snapshot_index);
    list_number(l, info, INFO_uptime_s);
    list_text(l, info->cluster_id);
    list_text(l, info->version);
    list_text(l, node->error.message);
    list_text(l, info->closed_by);
    list_text(l, info->change_reason);
    list_number(l, info, INFO_failures_tolerated);
    list_voter(l, info_voter(cluster_view_witness(view), info->node_id));
}

void cluster_view_print(const struct cluster_view *view,
                        struct json_writer *writer, bool json, bool hash)
{
    /* Progress of nodes that fetch a snapshot. */
    bool install = false;
    size_t extra = 0; /* the width of ADDRESS and COPIED */
    for (size_t i = 0; i < view->n_nodes; i++) {
        char address[ENDPOINT_TEXT_MAX];
        endpoint_format(address, &view->nodes[i].endpoint);
        extra = number_max(extra, strlen(address));
        install = install || view->nodes[i].info.install_total > 0;
    }
    extra += install ? COPIED_COLUMNS : 0;
    bool is_crowded = !hash && extra > SHORT_ADDRESS;
    const struct column columns[] = {
        {"node_id", "ID", COLUMN_NUMBER},
        {"address", "ADDRESS", COLUMN_TEXT},
        {"raft_role", "ROLE", COLUMN_TEXT},
        {"raft_term", hash || is_crowded ? NULL : "TERM", COLUMN_NUMBER},
        {"raft_applied_index", is_crowded ? NULL : "APPLIED", COLUMN_NUMBER},
        {"lag", "LAG", COLUMN_NUMBER},
        {"copied_percent", install ? "COPIED %" : NULL, COLUMN_NUMBER},
        {"keys", hash ? NULL : "KEYS", COLUMN_NUMBER},
        {"used_memory_rss", hash ? NULL : "MEMORY", COLUMN_BYTES},
        {"disk_used_bytes", hash ? NULL : "DISK", COLUMN_BYTES},
        {"log_used_bytes", NULL, COLUMN_BYTES},
        {"clock_offset_ms", hash ? NULL : "CLOCK", COLUMN_NUMBER},
        {"state_hash", hash ? "STATE HASH" : NULL, COLUMN_TEXT},
        {"raft_leader_id", NULL, COLUMN_NUMBER},
        {"raft_commit_index", NULL, COLUMN_NUMBER},
        {"log_size_bytes", NULL, COLUMN_BYTES},
        {"snapshot_index", NULL, COLUMN_NUMBER},
        {"uptime_in_seconds", NULL, COLUMN_NUMBER},
        {"cluster_id", NULL, COLUMN_TEXT},
        {"version", hash ? NULL : "RELEASE", COLUMN_TEXT},
        {"error", NULL, COLUMN_TEXT},
        {"closed_by", NULL, COLUMN_TEXT},
        {"raft_leader_change_reason", NULL, COLUMN_TEXT},
        {"raft_failures_tolerated", NULL, COLUMN_NUMBER},
        {"condition", NULL, COLUMN_TEXT},
        {"sickness", NULL, COLUMN_TEXT},
        {"commit_us", NULL, COLUMN_NUMBER},
        {"leader_priority", NULL, COLUMN_NUMBER},
        {0}};
    struct listing l;
    listing_open(&l, writer, NULL, json, columns);
    for (size_t i = 0; i < view->n_nodes; i++) {
        list_node(&l, view, &view->nodes[i]);
    }
    /* Neither a very long address nor a hash is cut. */
    size_t width = TABLE_COLUMNS + number_excess(extra, LONG_ADDRESS);
    struct winsize terminal = {0};
    (void)ioctl(fileno(writer->out), TIOCGWINSZ, &terminal);
    if (hash || (terminal.ws_col > 0 && terminal.ws_col < width)) {
        listing_close(&l);
    } else {
        listing_close_width(&l, width);
    }
}
