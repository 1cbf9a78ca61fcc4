/* The restore drill of `concordctl verify`: compares a backup with the running
 * cluster; see drill.h. */
#include "cli/backup/verify/drill.h"

#include <string.h>

#include "cli/backup/clock_skew.h"
#include "cli/backup/load/replay.h"
#include "cli/cluster/view.h"
#include "cli/inspect/entry.h"
#include "cli/output/clock.h"
#include "cli/output/text.h"
#include "cli/verb/source_kind.h"
#include "util/number.h"

static struct cluster_view view; /* large */
static int64_t prepared_ms;      /* by clock_now_ms */

bool drill_is_wanted(const struct invocation *in)
{
    return source_kind_is_remote(in->args[0]) ||
           in->options.endpoints != NULL || in->options.max_age_ms != 0;
}

void drill_prepare(const struct invocation *in, struct load *l)
{
    struct source source = {.timeout_ms = verb_timeout_ms(in)};
    struct err_info ignored;
    struct clock_skew d;
    prepared_ms = clock_now_ms();
    cluster_view_ask(&view, &in->endpoints, source.timeout_ms);
    if (view.leader < 0) {
        return;
    }
    load_prefer(l, view.nodes[view.leader].info.cluster_id);
    if (conn_open(&source.conn, &view.nodes[view.leader].endpoint,
                  verb_deadline_ms(in), &ignored) == 0 &&
        clock_skew_read(&d, &source, &ignored) == 0) {
        clock_skew_warn(&d);
        l->request.now_ms = clock_skew_now_ms(&d);
    }
    conn_close(&source.conn);
}

/* Return the time up to which a history has all writes; 0: unknown. A time in
 * the future is from a wrong clock, and proves nothing. */
static uint64_t complete_until(struct log_position end, uint64_t began_ms)
{
    uint64_t latest_ms = began_ms + (uint64_t)(clock_now_ms() - prepared_ms) +
                         CLOCK_SKEW_TOLERANCE_MS;
    if (end.complete_ms <= latest_ms) {
        return end.complete_ms;
    }
    verb_fail(0, "warning: the backup ends in the future, so its age counts "
                 "from its last write; check the clock of its machine");
    return end.clock_ms <= latest_ms ? end.clock_ms : 0;
}

/* Whether the cluster writes such an entry without a client. A restored cluster
 * also deletes the expired keys, and raises its level. */
static bool is_automatic(const struct raftlog_entry *e)
{
    struct proposal p;
    if (e->kind != REPLAY_COMMAND ||
        proposal_decode_entry(e->data, e->size, &p) != 0) {
        return false;
    }
    bool is = p.kind == PROPOSAL_SWEEP || p.kind == PROPOSAL_LEVEL;
    proposal_clear(&p);
    return is;
}

/* Apply the entries of a reply, up to the index `last`. Returns false if one is
 * missing, or is a write that changes data. */
static bool apply_idle(struct source *source, struct source_log *log,
                       uint64_t last, struct state *s)
{
    struct err_info ignored;
    struct buffer reply;
    bool is_idle;
    buffer_init(&reply);
    do {
        struct checksum128 before = store_data_hash(s->store);
        struct raftlog_entry e;
        struct bytes piece;
        is_idle = source_take_entry(source, log, &e, &piece, &ignored) == 0 &&
                  piece.size == e.size &&
                  replay_entry(s, &e, STATE_NO_LIMIT, &reply, &ignored) == 0 &&
                  (is_automatic(&e) ||
                   checksum128_equal(before, store_data_hash(s->store)));
    } while (is_idle && s->index < last && byte_left(&log->entries) > 0);
    buffer_close(&reply);
    return is_idle;
}

/* Whether the leader provably has the data of *s: the entries that lead to its
 * state hash change none. Any failure, such as a released log, gives false. */
static bool has_all_data(const struct invocation *in,
                         const struct cluster_node *leader, struct state *s)
{
    if (leader->info.keys > store_count(s->store)) {
        return false; /* only a write adds a key, so the log is not needed */
    }
    struct source source = {.timeout_ms = verb_timeout_ms(in)};
    struct source_log now = {.reply = NULL};
    struct err_info ignored;
    bool is_idle = conn_open(&source.conn, &leader->endpoint,
                             verb_deadline_ms(in), &ignored) == 0 &&
                   source_catch_up(&source, &ignored) == 0 &&
                   source_read_log(&source, 0, &now, &ignored) == 0;
    while (is_idle &&
           !checksum128_equal(store_hash(s->store), now.head.state_hash)) {
        struct source_log log = {.reply = NULL};
        is_idle = s->index < now.head.index &&
                  source_read_log(&source, s->index + 1, &log, &ignored) == 0 &&
                  apply_idle(&source, &log, now.head.index, s);
        freeReplyObject(log.reply);
    }
    freeReplyObject(now.reply);
    conn_close(&source.conn);
    return is_idle;
}

int drill_run(struct inspect *inspect, struct log_position end,
              struct state *newest, uint64_t began_ms)
{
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
    uint64_t age_ms =
        is_own && (leader->last_index == end.index ||
                   has_all_data(in, &view.nodes[view.leader], newest))
            ? 0
            : number_excess(began_ms, complete_until(end, began_ms));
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
        return verb_fail(
            EXIT_CODE_REFUSED,
            "this backup does not protect the running cluster; "
            "if that has lost its data, restore it; else "
            "back that up into a new directory, or with --any-cluster");
    }
    return in->options.max_age_ms != 0 &&
                   age_ms > (uint64_t)in->options.max_age_ms
               ? verb_fail(EXIT_CODE_REFUSED,
                           "the backup is older than --max-age; read the "
                           "output of the backup service")
               : EXIT_CODE_OK;
}
