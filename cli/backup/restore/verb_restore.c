/* The verb restore: a new cluster from a backup, or from a node that has lost
 * the others. */
#include <inttypes.h>
#include <string.h>

#include "cli/backup/load/load.h"
#include "cli/backup/restore/new_node.h"
#include "cli/backup/restore/online.h"
#include "cli/backup/utc.h"
#include "cli/output/json_write.h"
#include "cli/verb/moment.h"
#include "cli/verb/verb.h"
#include "node/store/source.h"

static int parse_member(const char *text, struct cluster_member *out,
                        struct err_info *info)
{
    struct cluster_member members[CLUSTER_MEMBERS_MAX];
    unsigned n = 0;
    int rv = address_parse_cluster(text == NULL ? "" : text, members,
                                   CLUSTER_MEMBERS_MAX, &n, info);
    if (rv != 0) {
        return rv;
    }
    if (n != 1) {
        return err_set(info, ERR_INVALID,
                       "--initial-cluster names the first node of the new "
                       "cluster, as in 1=10.0.0.1:7100; the others are added "
                       "when it runs");
    }
    *out = members[0];
    return 0;
}

static int parse_node(const struct invocation *in, struct new_node *out,
                      struct err_info *info)
{
    const struct options *o = &in->options;
    if (o->data_dir == NULL || o->cluster_name == NULL ||
        o->cluster_name[0] == '\0') {
        return err_set(info, ERR_INVALID,
                       "restore needs --data-dir, --cluster-name and "
                       "--initial-cluster, or else --online");
    }
    if (strlen(o->cluster_name) >= CLUSTER_NAME_MAX) {
        return err_set(info, ERR_INVALID,
                       "--cluster-name has more than %d bytes",
                       CLUSTER_NAME_MAX - 1);
    }
    out->name = o->cluster_name;
    return parse_member(o->initial_cluster, &out->member, info);
}

static void report(const struct invocation *in, struct state_limit limit,
                   const struct state *s)
{
    const struct options *o = &in->options;
    char time[UTC_TEXT_MAX], at[MOMENT_TEXT_MAX];
    if (store_is_copy(s->store)) {
        verb_fail(
            0, "warning: this state is in the middle of a move from "
               "Redis, and refuses writes; if that move was finished "
               "since, do not use 'import --abort' here, which can open "
               "the source again; to accept writes, use 'import --keep-copy'");
    }
    if (verb_wants_json(in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_uint(&w, "index", s->index);
        json_uint(&w, "term", s->term);
        json_uint(&w, "clock_ms", s->clock_ms);
        json_uint(&w, "keys", store_count(s->store));
        json_text(&w, "history", s->history);
        if (limit.clock_ms != UINT64_MAX) {
            json_uint(&w, "at_ms", limit.clock_ms);
        }
        if (limit.n_requests > 0) {
            json_uint(&w, "requests", limit.n_requests);
        }
        json_close(&w, '}');
        return;
    }
    if (limit.clock_ms != UINT64_MAX) {
        printf("--at means %s\n", moment_format(at, limit.clock_ms));
    }
    printf("restored %" PRIu64 " keys: the state at index %" PRIu64
           ", term %" PRIu64 ", last write %s\n",
           store_count(s->store), s->index, s->term,
           utc_format(time, s->clock_ms));
    if (limit.n_requests > 0) {
        printf("that entry is a batch, and was applied through request %" PRIu64
               "\n",
               limit.n_requests);
    }
    if (s->is_node) {
        printf("writes that this node had not received are missing, also if "
               "they were acknowledged\n");
    }
    if (s->protection[strspn(s->protection, "\r\n")] != '\0') {
        printf("the node needs the options for passwords and TLS that the old "
               "one had\n");
    }
    printf("start the node with its usual addresses and:\n  --data-dir %s "
           "--cluster-name %s --initial-cluster %s\n",
           o->data_dir, o->cluster_name, o->initial_cluster);
}

static int check_options(const struct invocation *in)
{
    const struct options *o = &in->options;
    static const struct option_set offline = {
        OPTION(DATA_DIR), OPTION(CLUSTER_NAME), OPTION(INITIAL_CLUSTER)};
    static const struct option_set online = {OPTION(ENDPOINTS), OPTION(DB),
                                             OPTION(MATCH), OPTION(REPLACE),
                                             OPTION(DRY_RUN)};
    if (o->online && in->db_inherited) {
        return verb_fail(
            EXIT_CODE_USAGE,
            "the URL or the shell selects a database: for all databases, end "
            "the URL with /0 or run SELECT 0; for one, give --db and --match");
    }
    for (int id = 0; id < OPTION_N; id++) {
        bool is_given =
            o->seen.has[id] && !(id == OPTION_DB && in->db_inherited);
        if (is_given && (o->online ? &offline : &online)->has[id]) {
            return verb_fail(EXIT_CODE_USAGE, "--%s %s --online",
                             option_name((enum option_id)id),
                             o->online ? "cannot be used with" : "needs");
        }
    }
    if (o->online && o->match == NULL &&
        (o->replace || o->seen.has[OPTION_DB])) {
        return verb_fail(
            EXIT_CODE_USAGE,
            "--replace and a database need --match; '*' matches all keys");
    }
    return EXIT_CODE_OK;
}

int verb_restore(const struct invocation *in)
{
    struct err_info info = {0, ""};
    struct state_limit limit;
    struct new_node node = {.has_other_files = false};
    struct state s;
    if (check_options(in) != EXIT_CODE_OK) {
        return EXIT_CODE_USAGE;
    }
    if (in->options.online) {
        return online_restore(in);
    }
    if (parse_node(in, &node, &info) != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    int code = load_moment(in->args[0], &in->options, &limit, &s);
    if (code == EXIT_CODE_OK &&
        (new_node_make_ids(&node, &info) != 0 ||
         new_node_write(in->options.data_dir, &node, &s, &info) != 0)) {
        code = load_fail(&info);
    }
    if (code == EXIT_CODE_OK) {
        report(in, limit, &s);
    }
    state_close(&s);
    return verb_finish(code);
}
