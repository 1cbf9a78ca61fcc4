/* The steps that add, promote and remove members; see member_change.h. */
#include "cli/cluster/member_change.h"

#include <inttypes.h>
#include <string.h>

#include "cli/cluster/client.h"
#include "cli/cluster/wait.h"
#include "cli/output/clock.h"
#include "cli/output/progress.h"
#include "cli/output/text.h"
#include "node/wire/address.h"

enum {
    REACH_MS = 120000, /* without --timeout; longer than common DNS caches */
    REACH_SLOW_MS = 3000,
    REACH_POLL_MS = 20,
    APPEND_MS = 2500
};

void member_call_init(struct member_call *c, const struct invocation *in)
{
    memset(c, 0, sizeof *c);
    c->in = in;
    c->deadline_ms = verb_deadline_ms(in);
}

int member_call_finish(const struct member_call *c, int code)
{
    return code == EXIT_CODE_OK ? verb_finish(code)
                                : verb_fail_call(c->in, code, &c->info);
}

int member_parse_id(const char *text, uint64_t *id)
{
    return text_parse_count(text, 1, INT64_MAX, id) == 0
               ? EXIT_CODE_OK
               : verb_fail(EXIT_CODE_USAGE,
                           "%s is no node id; see 'concordctl member list'",
                           text);
}

int member_check_address(const char *address)
{
    struct address parsed;
    struct err_info info;
    if (address != NULL && address_parse(address, &parsed, &info) != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    return address != NULL && address_is_wildcard(&parsed)
               ? verb_fail(EXIT_CODE_USAGE,
                           "no node can connect to %s; name the machine",
                           address)
               : EXIT_CODE_OK;
}

static int call(struct member_call *c, enum client_kind kind, const char **args,
                int n_args)
{
    struct request command = {n_args, args, NULL};
    redisReply *reply = NULL;
    struct client client;
    client_init(&client, &c->in->endpoints, false);
    int code =
        client_call(&client, kind, &command, c->deadline_ms, &reply, &c->info);
    client_close(&client);
    freeReplyObject(reply);
    return code;
}

int member_call_ask(struct member_call *c, const char *address)
{
    const char *args[] = {"CONCORDKV", "MEMBER", "FIND", address};
    if (address != NULL) {
        /* After an error, the list below only lacks that node. */
        (void)call(c, CLIENT_READ, args, 4);
    }
    return members_ask(&c->in->endpoints, c->deadline_ms, &c->view, &c->members,
                       &c->info);
}

const struct node_info *member_call_node(const struct member_call *c,
                                         uint64_t id)
{
    for (size_t i = 0; i < c->view.n_nodes; i++) {
        const struct cluster_node *node = &c->view.nodes[i];
        if (node->reachable && node->info.node_id == id &&
            node->info.refusal[0] == '\0' &&
            node->info.leader_id == c->members.leader_id) {
            return &node->info;
        }
    }
    return NULL;
}

int member_call_change(struct member_call *c, const char *verb, uint64_t id,
                       const char *address)
{
    char number[TEXT_NUMBER_MAX];
    const char *args[] = {"CONCORDKV", "MEMBER", verb, number, address};
    (void)snprintf(number, sizeof(number), "%" PRIu64, id);
    int64_t limit = clock_now_ms() + APPEND_MS;
    int code;
    /* Retry while too few voters can append: a voter that has just started
     * needs a moment to catch up. */
    while ((code = call(c, CLIENT_READ, args, address != NULL ? 5 : 4)) ==
               EXIT_CODE_REFUSED &&
           strstr(c->info.message, "can append") != NULL &&
           clock_now_ms() < limit && !clock_interrupted() &&
           clock_now_ms() + CLUSTER_NODE_MS < c->deadline_ms) {
        clock_pause(CLUSTER_POLL_MS, limit);
    }
    return code;
}

int member_call_add(struct member_call *c, const struct member *node)
{
    /* A copy, because member_call_ask replaces the list. */
    const struct member added = *node;
    int64_t begin = clock_now_ms(), limit = c->deadline_ms;
    bool is_slow = false;
    if (c->in->options.timeout_ms == 0 && begin + REACH_MS < limit) {
        limit = begin + REACH_MS;
    }
    int code = member_call_change(c, "ADD", added.id, added.address);
    code = code == EXIT_CODE_OK ? member_call_ask(c, NULL) : code;
    while (code == EXIT_CODE_OK) {
        const struct member *now = members_find(&c->members, added.id);
        if (now != NULL && !member_is_unreached(now)) {
            break;
        }
        if (!is_slow && clock_now_ms() - begin >= REACH_SLOW_MS) {
            is_slow = true;
            verb_fail(0,
                      "waiting until the leader reaches %s; DNS may still "
                      "give an old address",
                      added.address);
        }
        clock_pause(is_slow ? CLUSTER_POLL_MS : REACH_POLL_MS, limit);
        if (clock_now_ms() < limit && !clock_interrupted()) {
            code = member_call_ask(c, NULL);
            if (code == EXIT_CODE_OK || clock_now_ms() < limit) {
                continue;
            }
        }
        err_set(&c->info, ERR_AGAIN,
                "the leader finds no empty node %" PRIu64
                " at %s; check that address and retry, or remove the member "
                "and add it with an address that works",
                added.id, added.address);
        return clock_interrupted() ? EXIT_CODE_INTERRUPTED : EXIT_CODE_REFUSED;
    }
    return code;
}

/* Return the node's info if the node was fetching or loading a snapshot when it
 * was last asked; else NULL. */
static const struct node_info *find_installing(const struct member_call *c,
                                               uint64_t id)
{
    const struct node_info *n = member_call_node(c, id);
    return n != NULL && n->install_total > 0 ? n : NULL;
}

/* Estimate how many entries the learner has, for the progress display. While it
 * fetches a snapshot, scale the commit index by the share of bytes received. */
static uint64_t copied_entries(const struct member_call *c, uint64_t id)
{
    const struct node_info *n = find_installing(c, id);
    return n == NULL ? members_find(&c->members, id)->match
                     : n->install_done * 100 / n->install_total *
                           c->members.commit_index / 100;
}

static bool has_time(const struct member_call *c)
{
    return clock_now_ms() < c->deadline_ms && !clock_interrupted();
}

int member_call_promote(struct member_call *c, uint64_t id)
{
    struct err_info refusal = {0, ""};
    bool has_reported = false;
    struct progress p;
    int code;
    progress_init(&p, stderr, "copying", "entries", clock_now_ms());
    while ((code = member_call_change(c, "PROMOTE", id, NULL)) ==
               EXIT_CODE_REFUSED &&
           has_time(c)) {
        uint64_t before = p.done;
        bool is_first = refusal.message[0] == '\0';
        refusal = c->info;
        if (member_call_ask(c, NULL) != EXIT_CODE_OK ||
            members_find(&c->members, id) == NULL) {
            c->info = refusal;
            break;
        }
        p.total = c->members.commit_index;
        p.done = p.n_items = copied_entries(c, id);
        if (!has_reported && !is_first &&
            (p.done == before || p.done >= p.total)) {
            has_reported = true;
            verb_fail(0, "waiting: %s", refusal.message);
        }
        progress_update(&p, clock_now_ms());
        clock_pause(CLUSTER_POLL_MS, c->deadline_ms);
    }
    if (code != EXIT_CODE_OK && refusal.message[0] != '\0' &&
        clock_now_ms() >= c->deadline_ms) {
        c->info = refusal; /* report the last refusal instead of the timeout */
        code = EXIT_CODE_REFUSED;
    }
    /* Wait until the node has loaded its snapshot. It can be a voter before
     * then, but cannot serve clients. */
    while (code == EXIT_CODE_OK && has_time(c) &&
           member_call_ask(c, NULL) == EXIT_CODE_OK &&
           find_installing(c, id) != NULL) {
        progress_update(&p, clock_now_ms());
        clock_pause(CLUSTER_POLL_MS, c->deadline_ms);
    }
    progress_finish(&p);
    return code;
}

void member_call_transfer(struct member_call *c)
{
    const char *args[] = {"CONCORDKV", "LEADER", "TRANSFER"};
    (void)call(c, CLIENT_WRITE, args, 3);
}
