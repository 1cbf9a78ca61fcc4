/* The verbs that change the members of the cluster.
 *
 * All changes can be repeated: the leader accepts one that was already made. So
 * an interrupted `member replace` continues where it stopped. */
#include <inttypes.h>
#include <string.h>

#include "cli/cluster/client.h"
#include "cli/cluster/members.h"
#include "cli/cluster/wait.h"
#include "cli/output/clock.h"
#include "cli/output/listing.h"
#include "cli/output/progress.h"
#include "cli/output/text.h"
#include "cli/verb/verb.h"
#include "node/wire/address.h"

enum { START_MS = 60000 /* how long `replace` waits for the new node */ };

static struct cluster_view view; /* large */

static int parse_id(const char *text, uint64_t *id)
{
    return text_parse_count(text, 1, INT64_MAX, id) == 0
               ? EXIT_CODE_OK
               : verb_fail(EXIT_CODE_USAGE,
                           "%s is no node id; see 'concordctl member list'",
                           text);
}

/* Send CONCORDKV MEMBER <verb> <id> [<address>], which may be repeated. */
static int change(const struct invocation *in, const char *verb, uint64_t id,
                  const char *address, int64_t deadline_ms,
                  struct err_info *info)
{
    char number[TEXT_NUMBER_MAX];
    const char *args[] = {"CONCORDKV", "MEMBER", verb, number, address};
    struct request command = {address != NULL ? 5 : 4, args, NULL};
    redisReply *reply = NULL;
    struct client client;
    (void)snprintf(number, sizeof(number), "%" PRIu64, id);
    client_init(&client, &in->endpoints, false);
    int code =
        client_call(&client, CLIENT_READ, &command, deadline_ms, &reply, info);
    client_close(&client);
    freeReplyObject(reply);
    return code;
}

/* ---- member list ----------------------------------------------------------*/

static int print_members(const struct invocation *in, const struct members *m)
{
    static const struct column columns[] = {
        {"node_id", "ID", COLUMN_NUMBER}, {"address", "ADDRESS", COLUMN_TEXT},
        {"role", "ROLE", COLUMN_TEXT},    {"lag", "LAG", COLUMN_NUMBER},
        {"leader", NULL, COLUMN_TEXT},    {0}};
    struct json_writer w = json_writer(stdout);
    struct listing l;
    listing_open(&l, &w, NULL, verb_wants_json(in), columns);
    for (size_t i = 0; i < m->n_items; i++) {
        const struct member *at = &m->items[i];
        bool leads = at->id == m->leader_id;
        listing_number(&l, at->id);
        listing_text(&l, at->address);
        listing_text(&l, leads && !l.json ? "leader" : at->role);
        if (member_is_waiting(at)) {
            listing_none(&l);
        } else {
            listing_number(&l, leads || at->match > m->commit_index
                                   ? 0
                                   : m->commit_index - at->match);
        }
        listing_text(&l, leads ? "yes" : "no");
    }
    listing_close(&l);
    return verb_finish(EXIT_CODE_OK);
}

int verb_member_list(const struct invocation *in)
{
    struct err_info info = {0, ""};
    struct members members;
    int code = members_ask(&in->endpoints, verb_deadline_ms(in), &view,
                           &members, &info);
    return code == EXIT_CODE_OK ? print_members(in, &members)
                                : verb_fail_call(in, code, &info);
}

/* ---- add, promote, demote, remove -----------------------------------------*/

/* Find the node that waits: at this address, or the only one if it is NULL. */
static const struct member *find_waiting(const struct members *m,
                                         const char *address)
{
    const struct member *only = NULL;
    if (address != NULL) {
        return members_at(m, address, true);
    }
    for (size_t i = 0; i < m->n_items; i++) {
        if (member_is_waiting(&m->items[i])) {
            if (only != NULL) {
                return NULL;
            }
            only = &m->items[i];
        }
    }
    return only;
}

int verb_member_add(const struct invocation *in)
{
    const char *address = in->n_args > 0 ? in->args[0] : NULL;
    int64_t deadline = verb_deadline_ms(in);
    struct err_info info = {0, ""};
    struct members members;
    int code = members_ask(&in->endpoints, deadline, &view, &members, &info);
    if (code != EXIT_CODE_OK) {
        return verb_fail_call(in, code, &info);
    }
    const struct member *new = find_waiting(&members, address);
    if (new == NULL) {
        return verb_fail(
            EXIT_CODE_NOT_FOUND,
            "no node waits%s%s; start one with an empty data directory and "
            "the --initial-cluster of the others, or see 'concordctl member "
            "list'",
            address != NULL ? " at " : "", address != NULL ? address : "");
    }
    code = change(in, "ADD", new->id, new->address, deadline, &info);
    if (code != EXIT_CODE_OK) {
        return verb_fail_call(in, code, &info);
    }
    printf("node %" PRIu64 " is a learner; make it a voter with 'concordctl "
           "member promote %" PRIu64 "'\n",
           new->id, new->id);
    return verb_finish(code);
}

static int change_one(const struct invocation *in, const char *verb)
{
    struct err_info info = {0, ""};
    uint64_t id;
    int code = parse_id(in->args[0], &id);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    code = change(in, verb, id, NULL, verb_deadline_ms(in), &info);
    return code == EXIT_CODE_OK ? verb_finish(code)
                                : verb_fail_call(in, code, &info);
}

/* The node, if it fetched or loaded a snapshot when it was last asked. */
static const struct cluster_node *find_installing(uint64_t id)
{
    for (size_t i = 0; i < view.n_nodes; i++) {
        const struct cluster_node *n = &view.nodes[i];
        if (n->reachable && n->info.node_id == id &&
            n->info.install_total > 0) {
            return n;
        }
    }
    return NULL;
}

/* A part of a snapshot counts as the same part of the entries. */
static uint64_t copied_entries(const struct members *m, uint64_t id)
{
    const struct cluster_node *n = find_installing(id);
    return n == NULL ? members_find(m, id)->match
                     : n->info.install_done * 100 / n->info.install_total *
                           m->commit_index / 100;
}

/* Promote a learner when it has caught up, and show how far it is. */
static int promote(const struct invocation *in, uint64_t id,
                   int64_t deadline_ms, struct err_info *info)
{
    static struct members members; /* large */
    struct err_info ignored;
    struct progress p;
    int code;
    progress_init(&p, stderr, "copying", "entries", clock_now_ms());
    while ((code = change(in, "PROMOTE", id, NULL, deadline_ms, info)) ==
               EXIT_CODE_REFUSED &&
           clock_now_ms() < deadline_ms && !clock_interrupted()) {
        if (members_ask(&in->endpoints, deadline_ms, &view, &members,
                        &ignored) != EXIT_CODE_OK ||
            members_find(&members, id) == NULL) {
            break;
        }
        p.total = members.commit_index;
        p.done = p.n_items = copied_entries(&members, id);
        progress_update(&p, clock_now_ms());
    }
    /* A node votes while it loads the snapshot, but serves no client yet. */
    while (code == EXIT_CODE_OK && clock_now_ms() < deadline_ms &&
           !clock_interrupted() &&
           members_ask(&in->endpoints, deadline_ms, &view, &members,
                       &ignored) == EXIT_CODE_OK &&
           find_installing(id) != NULL) {
        progress_update(&p, clock_now_ms());
        clock_pause(CLUSTER_POLL_MS, deadline_ms);
    }
    progress_finish(&p);
    return code;
}

int verb_member_promote(const struct invocation *in)
{
    struct err_info info = {0, ""};
    uint64_t id;
    int code = parse_id(in->args[0], &id);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    code = promote(in, id, verb_deadline_ms(in), &info);
    return code == EXIT_CODE_OK ? verb_finish(code)
                                : verb_fail_call(in, code, &info);
}

int verb_member_demote(const struct invocation *in)
{
    return change_one(in, "DEMOTE");
}

int verb_member_remove(const struct invocation *in)
{
    return change_one(in, "REMOVE");
}

/* ---- replace --------------------------------------------------------------*/

struct replacement {
    const struct invocation *in;
    int64_t deadline_ms;
    uint64_t old_id;
    const char *address; /* of the new node; NULL: not given */
    struct member new;
    struct members members; /* as last seen */
    struct err_info info;
};

static int ask(struct replacement *r)
{
    return members_ask(&r->in->endpoints, r->deadline_ms, &view, &r->members,
                       &r->info);
}

/* The new node: one that waits, or that an interrupted call has added. */
static const struct member *find_new(const struct replacement *r)
{
    const struct member *old = members_find(&r->members, r->old_id);
    const struct member *new = NULL;
    if (r->address != NULL) {
        new = members_at(&r->members, r->address, false);
        return new != NULL &&new->id != r->old_id
                   ? new
                   : members_at(&r->members, r->address, true);
    }
    if (old != NULL) {
        new = members_at(&r->members, old->address, true);
    } else {
        new = members_find(&r->members, r->old_id + CLUSTER_ID_STEP);
    }
    return new != NULL ? new : find_waiting(&r->members, NULL);
}

static int wait_for_new(struct replacement *r)
{
    int64_t limit = clock_now_ms() + START_MS;
    bool reported = false;
    for (;;) {
        const struct member *new;
        int code = ask(r);
        if (code != EXIT_CODE_OK) {
            return code;
        }
        new = find_new(r);
        if (new != NULL) {
            r->new = *new;
            return code;
        }
        if (members_find(&r->members, r->old_id) == NULL &&
            r->address == NULL) {
            err_set(&r->info, ERR_NOTFOUND,
                    "node %" PRIu64 " is not a member; see 'concordctl member "
                    "list'",
                    r->old_id);
            return EXIT_CODE_NOT_FOUND;
        }
        if (clock_now_ms() >= limit || clock_now_ms() >= r->deadline_ms ||
            clock_interrupted()) {
            err_set(&r->info, ERR_NOTFOUND,
                    "no new node waits%s%s; start one with an empty data "
                    "directory, then retry",
                    r->address != NULL ? " at " : "",
                    r->address != NULL ? r->address : "");
            return EXIT_CODE_NOT_FOUND;
        }
        if (!reported) {
            reported = true;
            verb_fail(0, "waiting for the new node; start it with an empty "
                         "data directory");
        }
        clock_pause(CLUSTER_POLL_MS, limit);
    }
}

/* Whether the old node still takes part, so that it can stay until the new one
 * has caught up. */
static bool old_is_up(const struct replacement *r)
{
    const struct member *old = members_find(&r->members, r->old_id);
    if (old == NULL || strcmp(old->address, r->new.address) == 0) {
        return false;
    }
    for (size_t i = 0; i < view.n_nodes; i++) {
        const struct cluster_node *node = &view.nodes[i];
        if (node->reachable && node->info.node_id == r->old_id) {
            return node->info.leader_id == r->members.leader_id;
        }
    }
    return false;
}

static int remove_old(struct replacement *r)
{
    const char *args[] = {"CONCORDKV", "LEADER", "TRANSFER"};
    struct request command = {3, args, NULL};
    if (members_find(&r->members, r->old_id) == NULL) {
        return EXIT_CODE_OK;
    }
    if (r->members.leader_id == r->old_id) {
        redisReply *reply = NULL;
        struct client client;
        client_init(&client, &r->in->endpoints, false);
        (void)client_call(&client, CLIENT_WRITE, &command, r->deadline_ms,
                          &reply, &r->info);
        client_close(&client);
        freeReplyObject(reply); /* a failure shows in the next call */
    }
    return change(r->in, "REMOVE", r->old_id, NULL, r->deadline_ms, &r->info);
}

static int replace(struct replacement *r)
{
    bool keep_old;
    int code = wait_for_new(r);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    /* A dead voter would delay the promotion, and its address may be needed. */
    keep_old = old_is_up(r);
    code = keep_old ? code : remove_old(r);
    if (code == EXIT_CODE_OK) {
        code = change(r->in, "ADD", r->new.id, r->new.address, r->deadline_ms,
                      &r->info);
    }
    if (code == EXIT_CODE_OK) {
        code = promote(r->in, r->new.id, r->deadline_ms, &r->info);
    }
    if (code == EXIT_CODE_OK && keep_old) {
        code = ask(r);
        code = code == EXIT_CODE_OK ? remove_old(r) : code;
    }
    return code;
}

int verb_member_replace(const struct invocation *in)
{
    static struct replacement r; /* large */
    int64_t begin = clock_now_ms();
    memset(&r, 0, sizeof(r));
    r.in = in;
    r.deadline_ms = verb_deadline_ms(in);
    r.address = in->n_args > 1 ? in->args[1] : NULL;
    int code = parse_id(in->args[0], &r.old_id);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    code = replace(&r);
    if (code != EXIT_CODE_OK) {
        return verb_fail_call(in, code, &r.info);
    }
    if (verb_wants_json(in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_int(&w, "removed", (int64_t)r.old_id);
        json_int(&w, "added", (int64_t)r.new.id);
        json_int(&w, "waited_ms", clock_now_ms() - begin);
        json_close(&w, '}');
    } else {
        printf("node %" PRIu64 " has replaced node %" PRIu64 " after %" PRId64
               " ms\n",
               r.new.id, r.old_id, clock_now_ms() - begin);
    }
    return verb_finish(code);
}
