/* The queue of writes, and the transitions of their states; see writes.h. */
#include "node/leader/private.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "util/block.h"
#include "util/number.h"

#define TO(state) (1U << WRITE_##state)

/* The states that may follow each state. ARCHITECTURE.md has a picture. */
static const unsigned transitions[WRITE_STATES] = {
    [WRITE_UNDECIDED] = TO(READY) | TO(NEEDS_TRIAL) | TO(MAYBE_POLL) |
                        TO(LIKELY_POLL) | TO(DROPPED),
    [WRITE_READY] = TO(LOGGED) | TO(DROPPED),
    [WRITE_NEEDS_TRIAL] = TO(TRIED) | TO(UNCHANGED) | TO(DROPPED),
    [WRITE_MAYBE_POLL] = TO(TRIED) | TO(UNCHANGED) | TO(LOGGED) | TO(DROPPED),
    [WRITE_LIKELY_POLL] = TO(TRIED) | TO(UNCHANGED) | TO(LOGGED) | TO(DROPPED),
    [WRITE_TRIED] = TO(LOGGED) | TO(DROPPED),
    [WRITE_UNCHANGED] = TO(UNLOGGED) | TO(LOGGED) | TO(DROPPED)};

static void set_state(struct writes *q, struct queued_write *w,
                      enum write_state to)
{
    assert((transitions[w->state] & 1U << to) != 0);
    assert(q->n_in[w->state] > 0);
    q->n_in[w->state]--;
    q->n_in[to]++;
    w->state = to;
}

/* Assert the invariants of writes.h. */
static void check(const struct writes *q)
{
    size_t n_in[WRITE_LOGGED] = {0};
    uint64_t bytes = 0;

    for (size_t i = 0; i < q->n; i++) {
        const struct queued_write *w = &q->all[i];

        assert(w->state < WRITE_LOGGED);
        assert(!write_is_result(w->state) ||
               (w->position == q->n_taken + i &&
                n_in[WRITE_NEEDS_TRIAL] + n_in[WRITE_UNDECIDED] == 0));
        n_in[w->state]++;
        bytes += w->size;
    }
    assert(bytes == q->bytes && memcmp(n_in, q->n_in, sizeof n_in) == 0);
}

int writes_add(struct leader *l, const struct proposal *p, void *block,
               uint32_t size)
{
    struct writes *q = &l->writes;
    struct queued_write w = {.size = size,
                             .rewinds = p->rewinds,
                             .origin = p->origin,
                             .request_id = p->request_id,
                             .user_groups = users_changed_by(p)};
    int rv = array_reserve(&q->all, &q->capacity, q->n + 1, sizeof *q->all);

    rv = rv == 0 ? memory_admit(l, p, &w) : ERR_NOMEM;
    if (rv != 0) {
        return rv;
    }
    assert(!p->needs_trial || w.state == WRITE_NEEDS_TRIAL);
    if (w.state == WRITE_READY) {
        w.state = polls_predict(&l->polls, p, size);
    }
    if (q->n == 0) {
        q->since_ms = replica_now(l->replica);
    }
    w.block = block_ref(block);
    q->all[q->n++] = w;
    q->n_in[w.state]++;
    users_queued(l, w.user_groups);
    q->bytes += size;
    return 0;
}

enum write_state writes_state(const struct leader *l, size_t i)
{
    assert(i < l->writes.n);
    return l->writes.all[i].state;
}

enum write_state writes_decide(struct leader *l, size_t i)
{
    struct queued_write *w = &l->writes.all[i];
    enum write_state to = WRITE_NEEDS_TRIAL;
    struct proposal p;

    if (writes_state(l, i) != WRITE_UNDECIDED) {
        return w->state;
    }
    if (proposal_decode(w->block, w->size, &p) == 0) {
        if (!memory_needs_trial(l, &p, &w->growth)) {
            to = polls_predict(&l->polls, &p, w->size);
        }
        proposal_clear(&p);
    }
    set_state(&l->writes, w, to);
    return to;
}

bool writes_read_new(struct leader *l, proposal_visit_cb *cb, void *ctx)
{
    enum { BYTES_MAX = 1024 * 1024 };
    struct writes *q = &l->writes;
    size_t i = q->n;

    assert(q->n_in[WRITE_NEEDS_TRIAL] + q->n_in[WRITE_UNDECIDED] == 0);
    while (i > 0 && !q->all[i - 1].has_known_keys) {
        i--;
    }
    for (struct queued_write *w = q->all + i; i < q->n; i++, w++) {
        struct proposal p;

        if (w->size > BYTES_MAX ||
            proposal_decode(w->block, w->size, &p) != 0) {
            return false;
        }
        proposal_visit(&p, cb, ctx);
        proposal_clear(&p);
        w->has_known_keys = true;
    }
    return true;
}

static void release(struct leader *l, struct queued_write *w)
{
    memory_release(l, &w->growth);
    w->growth = (struct write_growth){0};
    l->writes.bytes -= w->size;
    block_unref(w->block);
}

/* While the clocks of the voters disagree, an entry also carries the latest
 * time that may be right. Encode the write again with that time. */
static void set_latest(struct leader *l, struct queued_write *w,
                       uint64_t latest_ms)
{
    struct proposal p;
    void *block = NULL;
    uint32_t size;

    if (proposal_decode(w->block, w->size, &p) == 0) {
        p.latest_ms = latest_ms;
        block = proposal_encode(&p, &size);
        proposal_clear(&p);
    }
    if (block == NULL) {
        replica_fail(l->replica, ERR_NOMEM, "no memory to submit an entry");
        return;
    }
    block_unref(w->block);
    l->writes.bytes = l->writes.bytes - w->size + size;
    w->block = block;
    w->size = size;
}

void writes_set_time(struct leader *l, size_t i, uint64_t clock_ms,
                     uint64_t latest_ms)
{
    struct queued_write *w = &l->writes.all[i];

    if (l->writes.n_taken + i < l->writes.results_end) {
        return;
    }
    proposal_set_clock(w->block, w->size, clock_ms);
    if (latest_ms > clock_ms && proposal_level(w->block, w->size) >= LEVEL_6) {
        set_latest(l, w, latest_ms);
    }
}

void writes_tried(struct leader *l, size_t i, enum write_state to, void *block,
                  uint32_t size)
{
    struct writes *q = &l->writes;
    struct queued_write *w = &q->all[i];

    assert(trial_is_active(l) && !l->trial.cancelled);
    assert(i < q->n && i + 1 == l->trial.n_begun);
    assert(block != NULL ? write_is_result(to) : to == WRITE_TRIED);
    set_state(q, w, to);
    w->position = q->n_taken + i;
    q->results_end = number_max(q->results_end, w->position + 1);
    if (block != NULL) {
        release(l, w);
        w->block = block;
        w->size = size;
        q->bytes += size;
    }
}

void writes_take(struct leader *l, size_t n, writes_take_cb *take)
{
    struct writes *q = &l->writes;
    uint64_t clock_ms = leader_clock(l);
    uint64_t latest_ms = cluster_time_latest(l->replica);

    assert(n > 0 && n <= q->n && !trial_is_active(l));
    check(q);
    for (struct queued_write *w = q->all; w < q->all + n; w++) {
        clock_ms = w->rewinds ? expiry_rewind(l) : clock_ms;
        writes_set_time(l, (size_t)(w - q->all), clock_ms, latest_ms);
        set_state(q, w, take(l, w));
        if (w->user_groups != 0) {
            users_taken(l, w->user_groups,
                        replica_last_index(l->replica) +
                            replica_n_staged(l->replica));
        }
        q->bytes -= w->size;
    }
    q->n -= n;
    q->n_taken += n;
    memmove(q->all, q->all + n, q->n * sizeof *q->all);
}

static void drop(struct leader *l, size_t i)
{
    struct writes *q = &l->writes;

    set_state(q, &q->all[i], WRITE_DROPPED);
    users_taken(l, q->all[i].user_groups, 0);
    release(l, &q->all[i]);
    q->n--;
    memmove(q->all + i, q->all + i + 1, (q->n - i) * sizeof *q->all);
}

/* Drop a write at the request of its origin. */
bool writes_recall(struct leader *l, size_t first, uint64_t origin,
                   uint64_t request_id)
{
    const struct queued_write *all = l->writes.all;

    for (size_t i = l->writes.n;
         i-- > first && !write_is_result(all[i].state);) {
        if (all[i].request_id == request_id && all[i].origin == origin) {
            drop(l, i);
            return true;
        }
    }
    return false;
}

void writes_reset(struct leader *l)
{
    while (l->writes.n > 0) {
        drop(l, l->writes.n - 1);
    }
    check(&l->writes);
    free(l->writes.all);
    l->writes = (struct writes){.all = NULL};
}
