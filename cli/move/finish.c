/* `concordctl import --finish` and `--abort`, which end a move.
 *
 * The order of the steps ensures that the source and the cluster never both
 * accept writes, wherever the program is killed. Words in capitals are
 * subcommands of IMPORT (node/command/source.h).
 *
 * finish:
 *   1. STOP stores the settings of the source in the cluster.
 *   2. Make the source refuse writes (gate.h), and wait for its last write.
 *   3. Compare both stores, and OPEN the cluster.
 * undo, if finish fails:
 *   1. STOP with a new finisher id, so that a delayed OPEN is refused.
 *   2. Restore the settings of the source.
 *   3. STOP again, to delete the stored settings.
 * abort, which checks before steps 1 and 3 that the source has the data:
 *   1. CANCEL makes the cluster refuse writes.
 *   2. Restore the settings of the source.
 *   3. DROP deletes the copy.
 *
 * Each verb continues the work of an earlier call that was killed. A running
 * --follow passes the source's last writes to the cluster; if none is running,
 * --finish does that itself. */
#include <inttypes.h>

#include "cli/move/compare.h"
#include "cli/move/follower.h"
#include "cli/move/gate.h"
#include "cli/move/preflight.h"
#include "cli/output/clock.h"
#include "cli/output/json_write.h"
#include "cli/output/text.h"

enum {
    NEAR_MS = 100, /* stop the writes once the lag is below this */
    NEAR_ROUNDS_MAX = 10,
    /* The longest time for which the source may refuse writes. */
    PAUSE_MS = 10000,
    /* After this long without progress, assume that the --follow process has
     * died. */
    STALL_MS = 5000,
    FENCE_MS = 2000,
    GONE_MS = 2000, /* how long --discard-copy waits for a server */
    POLL_MS = 2
};

struct finish {
    struct move *move;
    struct gate gate;
    struct follower follower; /* used only if no --follow is running */
    uint64_t finisher;
    /* OPEN was sent, so the cluster may already accept writes. */
    bool may_be_open;
    struct comparison comparison;
    int64_t pause_ms;
    char undo[SOURCE_TEXT_MAX + 1];
};

static int check_state(struct move *m)
{
    const struct move_state *s = &m->state;

    if (s->phase == STORE_SOURCE_ABORTING) {
        return move_fail(
            m, EXIT_CODE_REFUSED,
            "the move is being given up; run --abort again, or if the source "
            "is gone, --keep-copy");
    }
    if (s->failure[0] != '\0') {
        return move_fail(m, EXIT_CODE_REFUSED,
                         "the copy has diverged: %.300s; run --follow again",
                         s->failure);
    }
    if (s->phase != STORE_SOURCE_FOLLOWING) {
        return move_fail(m, EXIT_CODE_REFUSED,
                         "the cluster has no complete copy; run --follow until "
                         "it has caught up");
    }
    return EXIT_CODE_OK;
}

/* ---- waiting for the cluster ---- */

static int replicate_in_this_process(struct finish *f)
{
    if (f->follower.link != NULL) {
        return follower_step(&f->follower);
    }
    int code = follower_start(&f->follower, f->move, false);
    if (code != EXIT_CODE_OK && follower_has_gap(&f->follower)) {
        err_add(&f->move->transfer.info, "; run --follow again");
    }
    return code;
}

/* Wait until the cluster has all writes that the master has now. */
static int catch_up(struct finish *f, int64_t deadline_ms)
{
    struct move *m = f->move;
    struct gate_server *master = f->gate.master;
    const struct position *at = &m->state.position;
    int64_t moved_ms = clock_now_ms();
    int code = move_code_of(
        origin_ask(&master->conn, &master->facts, &m->transfer.info));

    while (code == EXIT_CODE_OK) {
        uint64_t before = at->offset;

        code = move_read(m);
        code = code == EXIT_CODE_OK ? check_state(m) : code;
        if (code != EXIT_CODE_OK) {
            break;
        }
        moved_ms = at->offset != before ? clock_now_ms() : moved_ms;
        bool is_alone =
            f->follower.link == NULL && (master->facts.n_links == 0 ||
                                         clock_now_ms() - moved_ms > STALL_MS);
        if (!is_alone && strcmp(at->id, master->facts.id) == 0 &&
            at->offset >= master->facts.offset) {
            break;
        }
        if (clock_now_ms() >= deadline_ms) {
            return move_fail(m, EXIT_CODE_UNREACHABLE,
                             "the cluster has not caught up with the source in "
                             "time; wait until --follow shows a small lag");
        }
        if (is_alone || f->follower.link != NULL) {
            code = replicate_in_this_process(f);
        } else {
            clock_pause(POLL_MS, deadline_ms);
        }
    }
    return code;
}

/* Catch up with the source repeatedly, until one round takes little time. The
 * pause of the writes that follows lasts about as long as the last round. */
static int reduce_lag(struct finish *f)
{
    int64_t deadline_ms = verb_deadline_ms(f->move->in);

    for (int i = 0;; i++) {
        int64_t begin_ms = clock_now_ms();
        int code = catch_up(f, deadline_ms);
        int64_t lag_ms = clock_now_ms() - begin_ms;

        if (code != EXIT_CODE_OK || lag_ms < NEAR_MS ||
            (i >= NEAR_ROUNDS_MAX && lag_ms < PAUSE_MS / 4)) {
            return code;
        }
    }
}

/* ---- the switch ---- */

/* Stop the writes on the source, compare, and open the cluster. The source may
 * still refuse writes after a failure, so the caller must undo the switch. */
static int switch_stores(struct finish *f)
{
    struct move *m = f->move;
    struct err_info *info = &m->transfer.info;
    int64_t begin_ms = clock_now_ms();
    int code = move_code_of(gate_shut(&f->gate, info));

    code = code == EXIT_CODE_OK ? catch_up(f, begin_ms + m->transfer.timeout_ms)
                                : code;
    const struct origin_facts last = f->gate.master->facts;
    const uint64_t numbers[] = {m->state.run, f->finisher};
    if (code == EXIT_CODE_OK) {
        code = compare_stores(m, &f->gate.master->conn, &last, &f->comparison);
    }
    if (code == EXIT_CODE_OK) {
        code = move_code_of(gate_verify(&f->gate, info));
    }
    if (code == EXIT_CODE_OK) {
        f->may_be_open = true;
        code = move_call(m, "OPEN", 2, numbers, NULL);
    }
    f->pause_ms = clock_now_ms() - begin_ms;
    return code;
}

/* Make the source accept writes again after the switch has failed with `code`.
 * If the cluster turns out to accept writes already, leave the source as it is
 * and return EXIT_CODE_OK. */
static int undo(struct finish *f, int code)
{
    struct move *m = f->move;
    struct transfer *t = &m->transfer;
    const uint64_t fence[] = {f->finisher, transfer_random()};
    const uint64_t clear[] = {fence[1], transfer_random()};
    const struct err_info why = t->info;

    (void)clock_take_interrupt();
    t->timeout_ms = f->may_be_open ? verb_timeout_ms(m->in) : FENCE_MS;
    int fenced = move_call(m, "STOP", 2, fence, f->undo);
    bool is_known = fenced == EXIT_CODE_OK ||
                    (fenced == EXIT_CODE_REFUSED && move_read(m) == 0);
    if (is_known && move_is_finished(m)) {
        return EXIT_CODE_OK;
    }
    bool is_given_up = is_known && (m->state.phase == STORE_SOURCE_NONE ||
                                    m->state.phase == STORE_SOURCE_ABORTING);
    bool has_rival = is_known && m->state.finisher != f->finisher &&
                     m->state.finisher != fence[1];
    if (fenced != EXIT_CODE_OK && !is_given_up &&
        (f->may_be_open || has_rival)) {
        return move_fail(m, EXIT_CODE_UNKNOWN,
                         "%.300s; the cluster may be open, so the source still "
                         "refuses writes; run --finish or --abort",
                         why.message);
    }
    struct err_info stuck;
    if (gate_restore(&m->origin, f->undo, false, verb_deadline_ms(m->in),
                     &stuck) != 0) {
        return move_fail(m, code,
                         "%.200s; the source may still refuse writes: %.200s; "
                         "run --finish or --abort",
                         why.message, stuck.message);
    }
    if (fenced == EXIT_CODE_OK) {
        (void)move_call(m, "STOP", 2, clear, "");
    }
    t->info = why;
    if (f->comparison.differs) {
        (void)move_diverge(m, m->state.run);
    }
    err_add(&t->info, "; the source accepts writes");
    return code;
}

static int open_cluster(struct finish *f)
{
    struct move *m = f->move;
    int code = reduce_lag(f);
    const uint64_t finishers[] = {m->state.finisher, transfer_random()};

    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (preflight_check_functions(m, &f->gate.master->facts,
                                  &m->transfer.info) != 0) {
        return EXIT_CODE_REFUSED;
    }
    f->finisher = finishers[1];
    memcpy(f->undo, m->state.undo, sizeof(f->undo));
    gate_record_settings(&f->gate, f->undo);
    code = move_call(m, "STOP", 2, finishers, f->undo);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (!m->in->options.seen.has[OPTION_TIMEOUT]) {
        m->transfer.timeout_ms = PAUSE_MS;
    }
    code = switch_stores(f);
    return code == EXIT_CODE_OK ? code : undo(f, code);
}

/* Make the source refuse writes permanently. Do this even if the cluster was
 * already open, because a killed --finish may not have got this far. */
static int keep_source_shut(struct finish *f)
{
    struct move *m = f->move;
    struct err_info why;
    int rc = gate_shut(&f->gate, &why);

    if (rc != 0) {
        return move_fail(
            m, move_code_of(rc),
            "the cluster is open, but the source may accept writes "
            "again: %.300s; stop it, or run --finish again",
            why.message);
    }
    if (gate_save(&f->gate, &why) != 0) {
        progress_note(&m->transfer.progress,
                      "import: %s; it would accept writes after a restart",
                      why.message);
    }
    return EXIT_CODE_OK;
}

static void report(const struct finish *f)
{
    char keys[TEXT_NUMBER_MAX];

    progress_finish(&f->move->transfer.progress);
    if (verb_wants_json(f->move->in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_bool(&w, "finished", true);
        json_uint(&w, "keys", f->move->state.n_keys);
        json_uint(&w, "compared_values", f->comparison.n_sampled);
        json_int(&w, "pause_ms", f->pause_ms);
        json_close(&w, '}');
        return;
    }
    if (f->may_be_open) {
        printf("moved %s keys; compared %" PRIu64 " values; writes paused for "
               "%" PRId64 " ms\n",
               text_count(keys, f->comparison.n_keys), f->comparison.n_sampled,
               f->pause_ms);
    }
    puts("the cluster accepts writes, and the source refuses them");
}

int move_finish(struct move *m)
{
    static struct finish f; /* too large for the stack */
    struct err_info *info = &m->transfer.info;
    bool was_finished = move_is_finished(m);
    bool was_shut = !was_finished && m->state.undo[0] != '\0';
    int code = was_finished ? EXIT_CODE_OK : check_state(m);

    memset(&f, 0, sizeof(f));
    f.move = m;
    if (was_finished && m->state.undo[0] == '\0') {
        return move_fail(m, EXIT_CODE_REFUSED,
                         "the cluster was opened with --keep-copy or IMPORT "
                         "RELEASE; stop the source yourself");
    }
    if (code == EXIT_CODE_OK) {
        int rc = gate_check_undo_addresses(&m->origin, m->state.undo, info);
        code = move_code_of(rc == 0 ? gate_connect(&f.gate, &m->origin, info)
                                    : rc);
    }
    if (code == EXIT_CODE_OK && !was_finished) {
        code = open_cluster(&f);
    }
    code = code == EXIT_CODE_OK ? keep_source_shut(&f) : code;
    if (code == EXIT_CODE_OK) {
        report(&f);
    } else if (was_shut && f.finisher == 0) {
        err_add(info, "; since an earlier --finish, the source may refuse "
                      "writes until --abort");
    }
    follower_close(&f.follower);
    gate_disconnect(&f.gate);
    return code;
}

/* ---- giving up ---- */

static int check_source(struct move *m)
{
    struct origin_facts facts;
    struct conn c;

    if (move_may_delete(m, NULL) == EXIT_CODE_OK) {
        return EXIT_CODE_OK;
    }
    int rc = origin_open_master(&m->origin, m->state.position.id, &c, &facts,
                                &m->transfer.info);
    int code = move_may_delete(m, rc == 0 ? &facts : NULL);

    conn_close(&c);
    return rc == 0 ? code : move_code_of(rc);
}

static int give_up(struct move *m, bool *is_restored)
{
    struct err_info *info = &m->transfer.info;
    const uint64_t run = m->state.run;
    struct err_info why;

    if (m->state.phase == STORE_SOURCE_DONE) {
        return move_fail(
            m, EXIT_CODE_REFUSED,
            "clients have written to the cluster since it was opened, "
            "and the source lacks those writes; see \"Return to Redis\" "
            "in MIGRATION.md");
    }
    if (gate_check_undo_addresses(&m->origin, m->state.undo, info) != 0) {
        return EXIT_CODE_REFUSED;
    }
    int code = check_source(m);
    code = code == EXIT_CODE_OK ? move_call(m, "CANCEL", 1, &run, NULL) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    int rc = gate_check_undo_addresses(&m->origin, m->state.undo, &why);
    rc = rc == 0 ? gate_restore(&m->origin, m->state.undo, m->state.was_open,
                                m->may_discard ? clock_now_ms() + GONE_MS
                                               : verb_deadline_ms(m->in),
                                &why)
                 : rc;
    *is_restored = rc == 0;
    if (m->may_discard && move_code_of(rc) == EXIT_CODE_UNREACHABLE) {
        progress_note(&m->transfer.progress,
                      "import: warning: %s; if that server returns, reset its "
                      "min-replicas-to-write",
                      why.message);
    } else if (rc != 0) {
        return move_fail(
            m, move_code_of(rc),
            "the source may still refuse writes: %.280s; run "
            "--abort again, or see \"If Redis is gone\" in MIGRATION.md",
            why.message);
    }
    code = check_source(m);
    return code == EXIT_CODE_OK ? move_call(m, "DROP", 1, &run, NULL) : code;
}

int move_abort(struct move *m)
{
    bool exists = m->state.phase != STORE_SOURCE_NONE;
    bool is_restored = true;
    int code = exists ? give_up(m, &is_restored) : EXIT_CODE_OK;

    if (code == EXIT_CODE_OK && verb_wants_json(m->in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_bool(&w, "aborted", exists);
        json_close(&w, '}');
    } else if (code == EXIT_CODE_OK && !is_restored) {
        puts("the move is given up: the cluster is empty");
    } else if (code == EXIT_CODE_OK) {
        puts(exists ? "the move is given up: the cluster is empty, and the "
                      "source has its earlier settings"
                    : "the cluster has no move to give up");
    }
    return code;
}
