/* The verb restore: a new cluster from a backup, or from a node that has lost
 * the others. */
#include <inttypes.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "cli/backup/archive.h"
#include "cli/backup/history.h"
#include "cli/backup/new_node.h"
#include "cli/backup/timeline.h"
#include "cli/backup/utc.h"
#include "cli/output/json_write.h"
#include "cli/verb/moment.h"
#include "cli/verb/verb.h"
#include "node/store/source.h"
#include "util/value.h"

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
                       "--initial-cluster");
    }
    if (strlen(o->cluster_name) >= CLUSTER_NAME_MAX) {
        return err_set(info, ERR_INVALID,
                       "--cluster-name has more than %d bytes",
                       CLUSTER_NAME_MAX - 1);
    }
    out->name = o->cluster_name;
    return parse_member(o->initial_cluster, &out->member, info);
}

/* No node of the old cluster can join, whatever its name and addresses are. */
static int make_ids(struct new_node *node, struct err_info *info)
{
    struct timespec now;
    uint32_t tag;
    if (getentropy(node->cluster_id, sizeof node->cluster_id) != 0 ||
        getentropy(&tag, sizeof tag) != 0) {
        return err_set(info, ERR_IO,
                       "cannot get random numbers from the kernel");
    }
    node->member.id = member_id_new(node->member.id, tag);
    clock_gettime(CLOCK_REALTIME, &now);
    node->restored_ms =
        (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    return 0;
}

/* 1204/3, because 1204.0 is a number and 12:04 is a time. */
static bool parse_position(const char *text, struct state_limit *out)
{
    const char *slash = strchr(text, '/');
    struct err_info why;
    uint64_t index;
    if (slash == NULL ||
        value_parse(
            (struct bytes){(const uint8_t *)text, (size_t)(slash - text)},
            VALUE_NUMBER, 2, UINT64_MAX, &index, &why) != 0 ||
        value_parse(bytes_of(slash + 1), VALUE_NUMBER, 0, UINT64_MAX,
                    &out->n_requests, &why) != 0) {
        return false;
    }
    out->index = index - 1;
    return true;
}

/* A number is an index, in any form that an option takes. */
static int parse_limit(const char *text, struct state_limit *out,
                       struct err_info *info)
{
    struct err_info why;
    uint64_t number;
    int rv = 0;
    *out = STATE_NO_LIMIT;
    if (text != NULL && value_parse(bytes_of(text), VALUE_NUMBER, 0, UINT64_MAX,
                                    &number, &why) == 0) {
        rv = value_parse(bytes_of(text), VALUE_NUMBER, 1, UINT64_MAX,
                         &out->index, &why);
    } else if (text != NULL && !parse_position(text, out)) {
        rv = moment_parse(text, moment_now_ms(), &out->clock_ms, &why);
    }
    return rv == 0 ? 0
                   : err_set(info, ERR_INVALID, "--at: %.300s", why.message);
}

static int load(const char *source, struct state_limit limit, struct state *s,
                struct err_info *info)
{
    bool has_time = limit.clock_ms != UINT64_MAX, is_exact = true;
    struct timeline t;
    int rv;
    if (state_is_node(source) || archive_is_chain(source)) {
        rv = state_load_until(source, limit, s, info);
        is_exact = !has_time || s->is_node;
    } else {
        rv = timeline_open(&t, source, info);
        if (rv == 0 && !has_time && log_dir_is_empty(&t.log)) {
            rv = state_load(source, limit.index, s, info);
        } else if (rv == 0) {
            rv = timeline_restore(&t, limit, s, &is_exact, info);
            if (rv == 0 && t.damage.code != 0) {
                verb_fail(0,
                          "warning: the state comes from other files than this "
                          "one: %s",
                          t.damage.message);
            }
            if (rv == 0 &&
                (t.time.is_disputed || s->clock_ms > limit.clock_ms)) {
                verb_fail(0,
                          "warning: the clock of the cluster differed from "
                          "that of the backup's machine, which --at has used");
            }
            if (t.history.code != 0) {
                verb_fail(0, "warning: %s", t.history.message);
            }
        }
        timeline_close(&t);
    }
    if (rv == 0 && limit.n_requests > 0 && s->index <= limit.index) {
        return err_set(info, ERR_NOTFOUND,
                       "%.300s has no log for that position; --at %" PRIu64
                       " uses the state before",
                       source, s->index);
    }
    if (rv == 0 && !is_exact) {
        verb_fail(0,
                  "warning: %s has no log for that %s, so this is the last "
                  "state before it",
                  source, has_time ? "time" : "index");
    }
    return rv;
}

static int restore(const struct invocation *in, struct state_limit limit,
                   struct new_node *node, struct state *s,
                   struct err_info *info)
{
    const struct options *o = &in->options;
    struct file *lock = NULL;
    char source[FILE_PATH_MAX];
    int rv =
        history_choose(in->args[0], o->history, limit.clock_ms, source, info);
    rv = rv == 0 ? state_lock(source, &lock, info) : rv;
    if (rv == 0) {
        rv = load(source, limit, s, info);
        file_close(lock);
    }
    if (rv != 0) {
        return rv;
    }
    rv = make_ids(node, info);
    return rv == 0 ? new_node_write(o->data_dir, node, s, info) : rv;
}

static void report(const struct invocation *in, struct state_limit limit,
                   const struct state *s)
{
    const struct options *o = &in->options;
    char time[UTC_TEXT_MAX], at[MOMENT_TEXT_MAX];
    if (s->is_under_repair) {
        verb_fail(0, STATE_UNDER_REPAIR, in->args[0]);
    }
    if (s->is_ambiguous) {
        verb_fail(0,
                  "warning: %s has more than one history, and this state is "
                  "from %s; to choose, name a chain as the source",
                  in->args[0], s->chain);
    }
    if (s->precedes_batch && strchr(o->at, '/') == NULL) {
        verb_fail(0,
                  "warning: the next entry is a pipeline, and none of its "
                  "writes is restored; --at %" PRIu64
                  "/N keeps its first N requests, which 'inspect log' lists",
                  limit.index + 1);
    }
    if (store_is_copy(s->store)) {
        verb_fail(0, "warning: this state is in the middle of a move from "
                     "Redis, and refuses writes; if that move was finished "
                     "since, do not use 'import --abort' here, which can open "
                     "the source again; see BACKUP.md");
    }
    if (verb_wants_json(in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_uint(&w, "index", s->index);
        json_uint(&w, "term", s->term);
        json_uint(&w, "clock_ms", s->clock_ms);
        json_uint(&w, "keys", store_count(s->store));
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

int verb_restore(const struct invocation *in)
{
    struct err_info info = {0, ""};
    struct state_limit limit;
    struct new_node node;
    struct state s;
    int code = EXIT_CODE_OK;
    memset(&s, 0, sizeof s);
    if (parse_node(in, &node, &info) != 0 ||
        parse_limit(in->options.at, &limit, &info) != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    if (restore(in, limit, &node, &s, &info) == 0) {
        report(in, limit, &s);
    } else {
        char at[MOMENT_TEXT_MAX];
        if (limit.clock_ms != UINT64_MAX) {
            verb_fail(0, "--at means %s", moment_format(at, limit.clock_ms));
        }
        code = verb_fail(info.code == ERR_NOTFOUND  ? EXIT_CODE_NOT_FOUND
                         : info.code == ERR_INVALID ? EXIT_CODE_USAGE
                                                    : EXIT_CODE_REFUSED,
                         "%s", info.message);
    }
    state_close(&s);
    return verb_finish(code);
}
