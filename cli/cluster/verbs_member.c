/* The verbs member list, add, promote, demote and remove. */
#include <inttypes.h>
#include <string.h>

#include "cli/cluster/member_change.h"
#include "cli/cluster/wait.h"
#include "cli/output/clock.h"
#include "cli/output/listing.h"

static struct member_call call;

/* ---- member list ----------------------------------------------------------*/

static int print_members(const struct invocation *in, const struct members *m)
{
    static const struct column columns[] = {{"node_id", "ID", COLUMN_NUMBER},
                                            {"address", "ADDRESS", COLUMN_TEXT},
                                            {"role", "ROLE", COLUMN_TEXT},
                                            {"lag", "LAG", COLUMN_NUMBER},
                                            {"leader", NULL, COLUMN_TEXT},
                                            {"disk", "DISK", COLUMN_TEXT},
                                            {0}};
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
        if (at->disk[0] != '\0') {
            listing_text(&l, at->disk);
        } else {
            listing_none(&l);
        }
    }
    listing_close(&l);
    return verb_finish(EXIT_CODE_OK);
}

int verb_member_list(const struct invocation *in)
{
    member_call_init(&call, in);
    int code = member_call_ask(&call, NULL);
    return code == EXIT_CODE_OK ? print_members(in, &call.members)
                                : member_call_finish(&call, code);
}

/* ---- add, promote, demote, remove -----------------------------------------*/

/* Find the node that waits at this address, or the only one if it is NULL; else
 * the member there that an earlier call has added. */
static int find_new(const char *address, struct member *out)
{
    int64_t limit = clock_now_ms() + MEMBERS_FIND_MS;
    const struct members *m = &call.members;
    int code;
    while ((code = member_call_ask(&call, address)) == EXIT_CODE_OK) {
        const struct member *added =
            address != NULL ? members_at(m, address, false) : NULL;
        const struct member *new = address != NULL
                                       ? members_at(m, address, true)
                                       : members_only_waiting(m, 0);
        if (new == NULL &&
            added != NULL &&member_call_node(&call, added->id) != NULL) {
            new = added;
        }
        if (new != NULL) {
            *out = *new;
            break;
        }
        if (clock_now_ms() >= limit || clock_interrupted() ||
            clock_now_ms() + CLUSTER_NODE_MS >= call.deadline_ms) {
            err_set(&call.info, ERR_NOTFOUND,
                    "no %snode waits%s%s; start one with an empty data "
                    "directory and --join, or see 'concordctl member list'",
                    address != NULL ? "" : "single ",
                    address != NULL ? " at " : "",
                    address != NULL ? address : "");
            return EXIT_CODE_NOT_FOUND;
        }
        clock_pause(CLUSTER_POLL_MS, limit);
    }
    return code;
}

static int add(const char *address, struct member *new)
{
    int code = find_new(address, new);
    if (code != EXIT_CODE_OK || !member_is_waiting(new)) {
        return code;
    }
    const struct member *namesake = members_find(&call.members, new->id);
    if (namesake != NULL && !member_is_unreached(namesake)) {
        err_set(&call.info, ERR_EXISTS,
                "node %" PRIu64 " is a member with another data directory; run "
                "'concordctl member replace %" PRIu64 "', or use another --id",
                new->id, new->id);
        return EXIT_CODE_REFUSED;
    }
    return member_call_add(&call, new);
}

static void print_json(uint64_t id, const char *role)
{
    struct json_writer w = json_writer(stdout);
    json_open(&w, NULL, '{');
    json_uint(&w, "node_id", id);
    json_text(&w, "role", role);
    json_close(&w, '}');
}

int verb_member_add(const struct invocation *in)
{
    const char *address = in->n_args > 0 ? in->args[0] : NULL;
    struct member new = {0};
    int code = member_check_address(address);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    member_call_init(&call, in);
    code = add(address, &new);
    bool is_voter = strcmp(new.role, "voter") == 0;
    if (code == EXIT_CODE_OK && verb_wants_json(in)) {
        print_json(new.id, is_voter ? "voter" : "learner");
    } else if (code == EXIT_CODE_OK && is_voter) {
        printf("node %" PRIu64 " is a voter already\n", new.id);
    } else if (code == EXIT_CODE_OK) {
        printf("node %" PRIu64 " is a learner; make it a voter with "
               "'concordctl member promote %" PRIu64 "'\n",
               new.id, new.id);
    }
    return member_call_finish(&call, code);
}

/* Run the step that gives this role to the member of the first argument. */
static int change_one(const struct invocation *in, const char *role,
                      int (*step)(struct member_call *c, uint64_t id))
{
    uint64_t id;
    int code = member_parse_id(in->args[0], &id);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    member_call_init(&call, in);
    code = step(&call, id);
    if (code == EXIT_CODE_OK && verb_wants_json(in)) {
        print_json(id, role);
    }
    return member_call_finish(&call, code);
}

static int demote(struct member_call *c, uint64_t id)
{
    return member_call_change(c, "DEMOTE", id, NULL);
}

/* To remove a node that is no member is no error, so that it can be repeated.
 * But its machine may be a member under a higher plain id (members_successor).
 */
static int remove_member(struct member_call *c, uint64_t id)
{
    int code = member_call_ask(c, NULL);
    const struct member *later = members_successor(&c->members, id);
    bool is_member = members_find(&c->members, id) != NULL;
    if (code == EXIT_CODE_OK && !is_member && later != NULL) {
        err_set(&c->info, ERR_NOTFOUND,
                "node %" PRIu64 " is not a member; if node %" PRIu64
                " took its place, name that one",
                id, later->id);
        return EXIT_CODE_NOT_FOUND;
    }
    if (code == EXIT_CODE_OK && !is_member) {
        verb_fail(0, "node %" PRIu64 " is not a member", id);
    }
    return code == EXIT_CODE_OK ? member_call_change(c, "REMOVE", id, NULL)
                                : code;
}

int verb_member_promote(const struct invocation *in)
{
    return change_one(in, "voter", member_call_promote);
}

int verb_member_demote(const struct invocation *in)
{
    return change_one(in, "learner", demote);
}

int verb_member_remove(const struct invocation *in)
{
    return change_one(in, "removed", remove_member);
}
