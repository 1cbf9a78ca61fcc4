/* Two passes over the segment files: entries can be replaced by later ones, so
 * the first pass finds the last entry with each index, and the second applies
 * these. */
#include "cli/backup/load/replay.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cli/inspect/batch.h"
#include "cli/inspect/entry.h"
#include "cli/inspect/log_walk.h"
#include "cli/verb/moment.h"
#include "node/command/command.h"
#include "node/command/proposal.h"
#include "util/array.h"

enum { CLOCK_SLACK_MS = 1000 }; /* between this machine and the cluster */

struct log_replay {
    struct state *state;
    uint64_t first; /* the entry after the state */
    struct state_limit limit;
    uint64_t stop_ms; /* of the first entry after the limit; 0: none yet */
    /* For each index from first on: the number of its last entry, counted over
     * the whole log. */
    struct last_entry {
        uint64_t number, term;
    } *last_entry;
    size_t n, capacity;
    uint64_t n_entries; /* seen in this pass */
    bool gap;           /* the log has only entries after first */
    bool conflicts;     /* its entry before first is not that of the state */
    /* The present frame follows damage, and continues other entries. */
    bool is_detached;
    struct buffer reply;
    int status;
    struct err_info *info;
};

bool replay_is_batch(const struct raftlog_entry *e)
{
    struct proposal p;
    if (e->kind != REPLAY_COMMAND ||
        proposal_decode_entry(e->data, e->size, &p) != 0) {
        return false;
    }
    struct bytes rest = inspect_batch_requests(&p);
    bool has_two = rest.size > 0 && inspect_batch_take(&p, &rest, 2);
    proposal_clear(&p);
    return has_two;
}

/* ---- first pass ---- */

static void truncate_entries(void *ctx, const struct log_segment *s,
                             uint64_t offset, const struct frame_header *h)
{
    struct log_replay *r = ctx;
    (void)s;
    (void)offset;
    r->is_detached =
        h->first_index > r->first && h->first_index <= r->first + r->n &&
        (h->flags & FRAME_RESET) == 0 &&
        r->last_entry[h->first_index - 1 - r->first].term != h->previous_term;
    if (r->is_detached) {
        return;
    }
    if (h->first_index == r->first) {
        r->conflicts = h->previous_term != r->state->term;
    }
    if ((h->flags & FRAME_RESET) != 0) {
        r->n = 0;
    } else if ((h->flags & FRAME_TRUNCATE) != 0 &&
               h->first_index < r->first + r->n) {
        r->n =
            h->first_index > r->first ? (size_t)(h->first_index - r->first) : 0;
    }
}

static void find_entry(void *ctx, const struct log_segment *s, uint64_t offset,
                       uint64_t index, const struct raftlog_entry *e)
{
    struct log_replay *r = ctx;
    (void)s;
    (void)offset;
    r->n_entries++;
    if (index == r->state->index) {
        r->conflicts = e->term != r->state->term;
    }
    if (index - 1 == r->limit.index) {
        r->state->precedes_batch = replay_is_batch(e);
    }
    if (index < r->first || index > state_limit_last(r->limit) ||
        r->is_detached || r->status != 0) {
        return;
    }
    if (index - r->first > r->n) {
        r->gap = true;
        return;
    }
    r->gap = false;
    r->n = (size_t)(index - r->first);
    if (array_reserve(&r->last_entry, &r->capacity, r->n + 1,
                      sizeof *r->last_entry) != 0) {
        r->status = err_set(r->info, ERR_NOMEM, "no memory for the log");
        return;
    }
    r->last_entry[r->n++] = (struct last_entry){r->n_entries, e->term};
}

/* ---- second pass ---- */

/* n_requests is 0 for the complete entry. */
static int run_command(struct state *s, const struct raftlog_entry *e,
                       uint64_t n_requests, struct buffer *reply)
{
    struct command_env env = {0};
    struct proposal p;
    size_t n;
    int rv = proposal_decode_entry(e->data, e->size, &p);
    if (rv == 0 && n_requests > 0) {
        struct bytes rest = inspect_batch_requests(&p);
        if (rest.size == 0 || !inspect_batch_take(&p, &rest, n_requests)) {
            proposal_clear(&p);
            return ERR_INVALID;
        }
    }
    if (rv == 0) {
        s->clock_ms = p.clock_ms > s->clock_ms ? p.clock_ms : s->clock_ms;
        env.store = s->store;
        env.now_ms = s->clock_ms;
        buffer_clear(reply);
        if (p.kind == PROPOSAL_SWEEP) {
            rv = store_expire(s->store, s->clock_ms, p.sweep_max, &n);
            s->clock_ms = p.rewinds ? p.clock_ms : s->clock_ms;
        } else {
            proposal_run(&p, &env, reply);
            rv = env.error;
        }
        proposal_clear(&p);
        (void)store_reclaim(s->store, SIZE_MAX);
    }
    return rv;
}

int replay_entry(struct state *s, const struct raftlog_entry *e,
                 struct state_limit limit, struct buffer *reply,
                 struct err_info *info)
{
    uint64_t n = s->index == limit.index ? limit.n_requests : 0;
    int rv = e->kind == REPLAY_COMMAND ? run_command(s, e, n, reply) : 0;
    if (n > 0 && (rv == ERR_INVALID || e->kind != REPLAY_COMMAND)) {
        return err_set(info, ERR_INVALID,
                       "there is no position %" PRIu64 "/%" PRIu64
                       "; 'concordctl inspect log --entries' lists them",
                       s->index + 1, n);
    }
    if (rv != 0) {
        return err_set(info, rv, "cannot apply entry %" PRIu64 ": %s",
                       s->index + 1, err_text(rv));
    }
    s->index++;
    s->term = e->term;
    return 0;
}

static void apply_entry(void *ctx, const struct log_segment *s, uint64_t offset,
                        uint64_t index, const struct raftlog_entry *e)
{
    struct log_replay *r = ctx;
    (void)s;
    (void)offset;
    r->n_entries++;
    if (r->status != 0 || index <= r->state->index ||
        index - r->first >= r->n ||
        r->last_entry[index - r->first].number != r->n_entries) {
        return;
    }
    if (r->stop_ms == 0 && inspect_entry_clock(e, 0) <= r->limit.clock_ms) {
        r->status = replay_entry(r->state, e, r->limit, &r->reply, r->info);
        return;
    }
    r->stop_ms = r->stop_ms != 0 ? r->stop_ms : inspect_entry_clock(e, 0);
    /* That time was wrong if it is still to come, or was rewound. */
    if (r->stop_ms > moment_now_ms() + CLOCK_SLACK_MS ||
        inspect_entry_clock(e, r->stop_ms) < r->stop_ms) {
        r->status =
            err_set(r->info, ERR_NOTFOUND,
                    "the clock of the cluster was ahead at entry %" PRIu64
                    "; give --at an index",
                    r->state->index + 1);
    }
}

/* ---- both ---- */

static int run_pass(struct log_replay *r, struct log_walk *walk,
                    const char *data_dir)
{
    struct inspect_problems problems;
    int rv;
    inspect_problems_init(&problems);
    walk->problems = &problems;
    walk->watermark = log_walk_watermark(data_dir);
    walk->ctx = r;
    r->n_entries = 0;
    rv = log_walk_open(walk, data_dir);
    rv = rv == 0 ? log_walk_run(walk) : rv;
    if (rv != 0) {
        err_set(r->info, rv, "cannot read the log in %s: %s", data_dir,
                err_text(rv));
    } else if (problems.n_all > 0) {
        uint64_t valid = r->first - 1 + r->n;
        if (state_limit_last(r->limit) > valid) {
            rv = err_set(r->info, ERR_CORRUPT,
                         "%.300s: offset %" PRIu64 ": %s; --at %" PRIu64
                         " uses the state before",
                         problems.items[0].file, problems.items[0].offset,
                         problems.items[0].what, valid);
        }
    }
    log_walk_close(walk);
    inspect_problems_close(&problems);
    return rv != 0 ? rv : r->status;
}

int replay_log(const char *data_dir, struct state_limit limit, struct state *s,
               struct err_info *info)
{
    struct log_replay r = {
        .state = s, .first = s->index + 1, .limit = limit, .info = info};
    struct log_walk find = {.on_frame = truncate_entries,
                            .on_entry = find_entry};
    struct log_walk run = {.on_entry = apply_entry};
    int rv;
    buffer_init(&r.reply);
    rv = run_pass(&r, &find, data_dir);
    if (rv == 0 && r.gap && r.n == 0) {
        rv = err_set(info, ERR_CORRUPT,
                     "%s: the entries after %" PRIu64 " are missing", data_dir,
                     s->index);
    } else if (rv == 0 && r.n > 0 && !r.conflicts) {
        rv = run_pass(&r, &run, data_dir);
    }
    buffer_close(&r.reply);
    free(r.last_entry);
    return rv;
}
