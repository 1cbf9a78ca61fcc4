/* Overlapping attempts on one thread; see race.h. */
#include "cli/cluster/race.h"

#include <assert.h>

#include "cli/output/clock.h"
#include "cli/verb/endpoint.h"
#include "node/machine/fiber.h"

enum { STACK_BYTES = 512 * 1024 };

struct race {
    race_cb *attempt;
    void *ctx;
    bool is_won;
    size_t n_begun, n_waiting;
    size_t turn; /* the attempt that runs */
    /* For each attempt: its stack, NULL after its end, and what it awaits. */
    struct fiber *fibers[ENDPOINT_LIST_MAX];
    struct pollfd awaited[ENDPOINT_LIST_MAX];
    int64_t deadlines_ms[ENDPOINT_LIST_MAX];
};

static __thread struct race *current;

bool race_is_over(void)
{
    return clock_interrupted() || (current != NULL && current->is_won);
}

int race_poll(int fd, short events, int64_t deadline_ms)
{
    struct pollfd ready = {fd, events, 0};
    struct race *r = current;

    if (r == NULL || r->fibers[r->turn] == NULL) {
        (void)poll(&ready, 1, clock_left_ms(deadline_ms));
        return ready.revents;
    }
    r->awaited[r->turn] = ready;
    r->deadlines_ms[r->turn] = deadline_ms;
    r->n_waiting++;
    fiber_pause(r->fibers[r->turn]);
    r->n_waiting--;
    return r->awaited[r->turn].revents;
}

static void run_attempt(void *race)
{
    struct race *r = race;

    if (r->attempt(r->ctx, r->turn)) {
        r->is_won = true;
    }
}

static void end_attempt(struct race *r)
{
    fiber_free(r->fibers[r->turn]);
    r->fibers[r->turn] = NULL;
    r->awaited[r->turn].fd = -1;
    r->deadlines_ms[r->turn] = INT64_MAX;
}

static void begin_attempt(struct race *r)
{
    r->turn = r->n_begun++;
    r->fibers[r->turn] = fiber_new(STACK_BYTES);
    if (r->fibers[r->turn] == NULL) {
        run_attempt(r);
    } else if (fiber_start(r->fibers[r->turn], run_attempt, r)) {
        return;
    }
    end_attempt(r);
}

/* Wait for the first event or deadline, and then give each attempt a turn. */
static void continue_attempts(struct race *r, int64_t until_ms)
{
    for (size_t i = 0; i < r->n_begun; i++) {
        if (r->deadlines_ms[i] < until_ms) {
            until_ms = r->deadlines_ms[i];
        }
    }
    if (!race_is_over()) {
        (void)poll(r->awaited, r->n_begun, clock_left_ms(until_ms));
    }
    for (r->turn = 0; r->turn < r->n_begun; r->turn++) {
        if (r->fibers[r->turn] != NULL && !fiber_resume(r->fibers[r->turn])) {
            end_attempt(r);
        }
    }
}

bool race_run(size_t n, int64_t delay_ms, race_cb *attempt, void *ctx)
{
    struct race r = {.attempt = attempt, .ctx = ctx};

    assert(current == NULL && n <= ENDPOINT_LIST_MAX);
    current = &r;
    for (size_t i = 0; i < n && !race_is_over(); i++) {
        int64_t next_ms = clock_now_ms() + delay_ms;

        begin_attempt(&r);
        while (r.fibers[i] != NULL && clock_now_ms() < next_ms) {
            continue_attempts(&r, next_ms);
        }
    }
    while (r.n_waiting > 0) {
        continue_attempts(&r, INT64_MAX);
    }
    current = NULL;
    return r.is_won;
}
