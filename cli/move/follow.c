/* `concordctl import --follow`: runs a follower until the move ends, and shows
 * its lag. */
#include <inttypes.h>

#include "cli/move/follower.h"
#include "cli/move/gate.h"
#include "cli/move/preflight.h"
#include "cli/output/clock.h"
#include "cli/output/json_write.h"
#include "cli/output/text.h"

enum {
    /* After this long without a batch, ask whether the move has ended. */
    IDLE_MS = 250,
    NEAR_MS = 1000,
    /* The interval over which the rate of the stream is measured. */
    RATE_MS = 5000,
    /* Warn if the backlog of the source holds fewer seconds of writes. */
    BACKLOG_S = 60
};

/* Measures the lag: the time from receiving an offset of the stream until the
 * cluster has stored it. */
struct meter {
    uint64_t sample, rate_offset;
    int64_t sample_ms, lag_ms, rate_ms;
    bool is_near, has_warned, lacks_memory;
    char label[64];
};

static void check_backlog(struct meter *e, const struct follower *f,
                          int64_t now_ms)
{
    uint64_t wanted = (f->status.end.offset - e->rate_offset) * 1000 *
                      BACKLOG_S / (uint64_t)(now_ms - e->rate_ms);
    const struct origin_facts *facts = &f->status.facts;
    struct progress *p = &f->move->transfer.progress;
    uint64_t wanted_mib = (wanted >> 20) + 1;
    struct err_info why;

    if (!e->lacks_memory && preflight_check_backlog(facts, &why) != 0) {
        e->lacks_memory = true;
        progress_note(p, "import: warning: %s", why.message);
    }
    if (wanted > facts->backlog_bytes && !e->has_warned) {
        char advice[80] = "it lacks the memory for a larger backlog";

        /* Leave half of the spare memory to the application. */
        if (wanted_mib << 20 <= facts->backlog_bytes_max / 2) {
            (void)snprintf(advice, sizeof(advice),
                           "run CONFIG SET repl-backlog-size %" PRIu64
                           "mb there",
                           wanted_mib);
        }
        e->has_warned = true;
        progress_note(p,
                      "import: the backlog of the source covers less than a "
                      "minute, and a longer outage needs a new copy; %s",
                      advice);
    }
    e->rate_offset = f->status.end.offset;
    e->rate_ms = now_ms;
}

static void show(struct meter *e, const struct follower *f)
{
    struct progress *p = &f->move->transfer.progress;
    char time[TEXT_NUMBER_MAX], bytes[TEXT_NUMBER_MAX];
    uint64_t end = f->status.end.offset;
    int64_t now_ms = clock_now_ms(), waited_ms = now_ms - e->sample_ms;

    if (f->stored.offset >= e->sample) {
        e->lag_ms = f->stored.offset >= end ? 0 : waited_ms;
        e->sample = end;
        e->sample_ms = now_ms;
        if (e->lag_ms < NEAR_MS && !e->is_near && !f->is_down) {
            e->is_near = true;
            progress_note(p, "import: the cluster has caught up; switch with "
                             "--finish");
        }
    } else if (waited_ms > e->lag_ms) {
        e->lag_ms = waited_ms;
    }
    if (now_ms - e->rate_ms >= RATE_MS) {
        check_backlog(e, f, now_ms);
    }
    (void)snprintf(
        e->label, sizeof(e->label), "%s, lag %.12s (%.12s),",
        f->is_down ? "no source" : "following", text_duration(time, e->lag_ms),
        text_bytes(bytes, end > f->stored.offset ? end - f->stored.offset : 0));
    p->n_items = f->n_commands;
    progress_update(p, now_ms);
}

/* Pass writes on. Returns EXIT_CODE_OK once the move has ended, has failed, or
 * was taken over by another run. */
static int follow_stream(struct follower *f)
{
    /* Static, because the progress display keeps a pointer to e.label. */
    static struct meter e;
    struct move *m = f->move;
    int64_t idle_ms = clock_now_ms();
    int code = EXIT_CODE_OK;

    e = (struct meter){.sample = f->status.end.offset,
                       .rate_offset = f->status.end.offset,
                       .sample_ms = idle_ms,
                       .rate_ms = idle_ms};
    progress_init(&m->transfer.progress, stderr, e.label, "writes", idle_ms);
    m->transfer.progress.quiet = m->in->options.quiet;
    while (code == EXIT_CODE_OK) {
        uint64_t step = f->batch.step;

        code = follower_step(f);
        if (code != EXIT_CODE_OK) {
            break;
        }
        show(&e, f);
        if (step != f->batch.step) {
            idle_ms = clock_now_ms();
        } else if (clock_now_ms() - idle_ms >= IDLE_MS) {
            code = move_read(m);
            idle_ms = clock_now_ms();
            if (m->state.run != f->batch.run || m->state.failure[0] != '\0' ||
                m->state.phase != STORE_SOURCE_FOLLOWING) {
                break;
            }
        }
    }
    return code;
}

static int report_finished(const struct move *m)
{
    if (verb_wants_json(m->in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_bool(&w, "finished", true);
        json_close(&w, '}');
    } else {
        puts("the move is finished");
    }
    return EXIT_CODE_OK;
}

/* Report why the follower has stopped with this code. Ask the cluster first,
 * because the move may have been finished, given up or taken over. */
static int conclude(struct move *m, const struct follower *f, int code)
{
    struct err_info why = m->transfer.info;

    progress_finish(&m->transfer.progress);
    if ((code != EXIT_CODE_OK && code != EXIT_CODE_REFUSED) ||
        f->batch.step + f->stored.offset == 0 || move_read(m) != EXIT_CODE_OK) {
        m->transfer.info = why;
        return code != EXIT_CODE_OK ? code : EXIT_CODE_UNREACHABLE;
    }
    if (move_is_finished(m)) {
        return report_finished(m);
    }
    if (m->state.phase == STORE_SOURCE_NONE ||
        m->state.phase == STORE_SOURCE_ABORTING) {
        return move_fail(m, EXIT_CODE_REFUSED, "the move was given up");
    }
    if (m->state.run != f->batch.run) {
        return move_fail(m, EXIT_CODE_REFUSED,
                         "another concordctl has taken the move over");
    }
    if (m->state.failure[0] != '\0' && strstr(why.message, "--abort") == NULL) {
        move_fail(m, 0, "%s",
                  code == EXIT_CODE_OK ? m->state.failure : why.message);
        return move_diverge(m, f->batch.run);
    }
    return EXIT_CODE_REFUSED;
}

/* Refuse to follow a source whose move is already finished. The workers of a
 * job queue may have emptied the cluster since, and a supervisor may restart
 * --follow; the source would then bring back its old jobs. */
static int check_second_move(struct move *m)
{
    static struct gate gate;
    int rc = gate_connect(&gate, &m->origin, &m->transfer.info);
    bool was_shut = rc == 0 && gate_was_shut(&gate);

    gate_disconnect(&gate);
    if (was_shut) {
        return move_fail(m, EXIT_CODE_REFUSED,
                         "the move from this source is finished already, so "
                         "the keys of the source are outdated");
    }
    return rc != 0 ? move_code_of(rc) : EXIT_CODE_OK;
}

static int check_cluster(struct move *m)
{
    const struct move_state *s = &m->state;

    if (s->phase == STORE_SOURCE_ABORTING) {
        return move_fail(
            m, EXIT_CODE_REFUSED,
            "an earlier move is being given up; run --abort again");
    }
    if (s->phase == STORE_SOURCE_OPEN ||
        (s->phase == STORE_SOURCE_DONE && s->n_keys > 0)) {
        return move_fail(m, EXIT_CODE_REFUSED,
                         "a move into this cluster is finished already");
    }
    if (s->phase == STORE_SOURCE_NONE && s->n_keys > 0) {
        return move_fail(m, EXIT_CODE_REFUSED,
                         "the cluster has keys; a move needs an empty cluster");
    }
    return s->phase == STORE_SOURCE_DONE ? check_second_move(m) : EXIT_CODE_OK;
}

int move_follow(struct move *m)
{
    struct follower f = {0};
    int code = check_cluster(m);

    while (code == EXIT_CODE_OK) {
        code = follower_start(&f, m, true);
        m->may_discard = false; /* it does not cover a later loss */
        code = code == EXIT_CODE_OK ? follow_stream(&f) : code;
        if (code == EXIT_CODE_OK || !follower_has_gap(&f)) {
            break;
        }
        progress_note(&m->transfer.progress, "import: %s",
                      m->transfer.info.message);
        code = move_read(m);
        if (m->state.run != f.batch.run ||
            m->state.phase != STORE_SOURCE_FOLLOWING) {
            break;
        }
        follower_close(&f);
    }
    code = conclude(m, &f, code);
    follower_close(&f);
    return code;
}
