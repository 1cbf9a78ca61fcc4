/* The time limits of requests, as a list that is sorted by deadline. */
#include "node/session/request.h"

#include "node/session/core.h"

struct request *request_most_urgent(const struct core *s)
{
    return LIST_ITEM(s->requests.timed.first, struct request, timed_link);
}

/* Deadlines are only lowered, to a common limit, so the list stays sorted. */
void request_limit_all(struct core *s)
{
    uint64_t latest = core_now_ms(s) + s->options.request_timeout_ms;
    LIST_FOR_EACH (struct request, r, &s->requests.timed, timed_link) {
        r->deadline_ms = r->deadline_ms < latest ? r->deadline_ms : latest;
    }
}

/* A large request gets the time to reach the disks of a majority. */
uint64_t request_deadline_ms(const struct request *r)
{
    enum { BYTES_PER_MS = 16 * 1024 };
    uint64_t from_ms = r->arrived_ms;
    if (r->session != NULL && r->session->requests.progress_ms > from_ms) {
        from_ms = r->session->requests.progress_ms;
    }
    return from_ms + r->core->options.request_timeout_ms +
           r->bytes / BYTES_PER_MS;
}

/* Insert r by its deadline, which is nearly always the latest. */
static void set_deadline(struct request *r, uint64_t deadline_ms)
{
    struct list *timed = &r->core->requests.timed;
    struct list_link *older = timed->last;
    r->deadline_ms = deadline_ms;
    while (older != NULL &&
           LIST_ITEM(older, struct request, timed_link)->deadline_ms >
               r->deadline_ms) {
        older = older->previous;
    }
    r->timed = true;
    list_insert(timed, older, &r->timed_link);
}

void request_start_limit(struct request *r)
{
    set_deadline(r, request_deadline_ms(r));
}

void request_postpone(struct request *r, uint64_t deadline_ms)
{
    if (r->timed) {
        request_untime(r);
        set_deadline(r, deadline_ms);
    }
}

void request_time(struct request *r)
{
    struct core *s = r->core;
    request_untime(r);
    r->arrived_ms = core_now_ms(s);
    if (r->started_us == 0 && s->io.now_us != NULL) {
        r->started_us = core_arrival_us(s);
    }
    if (r->session == NULL || session_first(r->session) == r) {
        request_start_limit(r);
    }
}

void request_time_if_first(struct request *r)
{
    if (session_first(r->session) == r && !r->timed) {
        request_time(r);
    }
}

bool request_can_expire(const struct request *r)
{
    return r->arrived_ms != 0 && r->state != REQUEST_READY &&
           r->state != REQUEST_OPERATING && r->state != REQUEST_BLOCKED &&
           r->state != REQUEST_DONE;
}

bool request_is_held(struct request *r)
{
    if (r->core->holds == NULL || !r->core->holds(r)) {
        return false;
    }
    request_untime(r);
    return true;
}

void request_untime(struct request *r)
{
    if (r->timed) {
        r->timed = false;
        list_remove(&r->core->requests.timed, &r->timed_link);
    }
}
