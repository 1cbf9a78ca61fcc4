/* Lifetime, time limit and read barrier of a request.
 *
 * A request belongs to its session until its reply is delivered or the client
 * disconnects. Two others may still refer to it then, and the last one frees
 * it:
 * - The ring of writes: a write that may still be executed is completed, and
 *   its reply is dropped.
 * - The read barrier: its requests cannot be canceled, so the read stays in the
 *   list of orphans until the callback. */
#include "node/service/private.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/resp/resp.h"
#include "util/block.h"

void request_close(struct service *s)
{
    struct request *r;
    while ((r = s->requests.orphans) != NULL) {
        s->requests.orphans = r->newer;
        request_free(r);
    }
    while ((r = s->requests.free) != NULL) {
        s->requests.free = r->next;
        free(r);
    }
}

/* Deadlines are only lowered, to a common limit, so the list stays sorted. */
void request_limit_all(struct service *s)
{
    uint64_t latest = service_now_ms(s) + s->options.request_timeout_ms;
    for (struct request *r = s->requests.oldest; r != NULL; r = r->newer) {
        r->deadline_ms = r->deadline_ms < latest ? r->deadline_ms : latest;
    }
}

/* The deadline of a request that is first in its session, or has none. */
static uint64_t deadline_of(const struct request *r)
{
    uint64_t from_ms = r->arrived_ms;
    if (r->session != NULL && r->session->progress_ms > from_ms) {
        from_ms = r->session->progress_ms;
    }
    return from_ms + r->service->options.request_timeout_ms;
}

/* Insert r by its deadline, which is nearly always the latest. */
static void start_limit(struct request *r)
{
    struct request_list *list = &r->service->requests;
    struct request *older = list->newest;
    r->deadline_ms = deadline_of(r);
    while (older != NULL && older->deadline_ms > r->deadline_ms) {
        older = older->older;
    }
    r->timed = true;
    r->older = older;
    r->newer = older != NULL ? older->newer : list->oldest;
    *(older != NULL ? &older->newer : &list->oldest) = r;
    *(r->newer != NULL ? &r->newer->older : &list->newest) = r;
}

void request_time(struct request *r)
{
    struct service *s = r->service;
    request_untime(r);
    r->arrived_ms = service_now_ms(s);
    if (r->started_us == 0 && s->io.now_us != NULL) {
        r->started_us = s->io.now_us(s->io.ctx);
    }
    if (r->session == NULL || r->session->first == r) {
        start_limit(r);
    }
}

/* Whether r has a time limit and waits for other nodes. */
static bool can_expire(const struct request *r)
{
    return r->arrived_ms != 0 && r->state != REQUEST_READY &&
           r->state != REQUEST_OPERATING && r->state != REQUEST_DONE;
}

void request_next(struct request *answered)
{
    struct request *next = answered->next;
    if (next != NULL && can_expire(next)) {
        start_limit(next);
    }
}

void request_untime(struct request *r)
{
    struct service *s = r->service;
    if (!r->timed) {
        return;
    }
    r->timed = false;
    if (r->older != NULL) {
        r->older->newer = r->newer;
    } else {
        s->requests.oldest = r->newer;
    }
    if (r->newer != NULL) {
        r->newer->older = r->older;
    } else {
        s->requests.newest = r->older;
    }
    r->older = r->newer = NULL;
}

void request_count(struct request *r, uint64_t bytes)
{
    r->bytes += bytes;
    r->service->stats.pending_bytes += bytes;
    if (r->session != NULL) {
        r->session->bytes += bytes;
    }
}

enum {
    REQUEST_EXTRA_BYTES = 128, /* for arguments, without another size */
#ifdef __SANITIZE_ADDRESS__
    REQUESTS_KEPT = 0 /* to find each use after free */
#else
    REQUESTS_KEPT = 1024
#endif
};

/* Allocate a request with `extra` bytes after it. Malloc is slow when hundreds
 * are freed in the order of their allocation, so up to REQUESTS_KEPT are kept.
 */
static struct request *request_allocate(struct service *s, size_t extra)
{
    struct request_list *list = &s->requests;
    struct request *r = list->free;
    if (extra > REQUEST_EXTRA_BYTES) {
        r = malloc(sizeof *r + extra);
    } else if (r != NULL) {
        list->free = r->next;
        list->n_free--;
    } else {
        r = malloc(sizeof *r + REQUEST_EXTRA_BYTES);
    }
    if (r != NULL) {
        memset(r, 0, sizeof *r);
        r->reusable = extra <= REQUEST_EXTRA_BYTES;
    }
    return r;
}

static void request_recycle(struct request *r)
{
    struct request_list *list = &r->service->requests;
    if (!r->reusable || list->n_free + 1 > REQUESTS_KEPT) {
        free(r);
        return;
    }
    r->next = list->free;
    list->free = r;
    list->n_free++;
}

size_t request_args_size(uint32_t argc, const struct bytes *argv)
{
    size_t size = argc * sizeof *argv;
    for (uint32_t i = 0; i < argc; i++) {
        size += argv[i].size;
    }
    return size;
}

void request_copy_args(struct bytes *to, uint32_t argc,
                       const struct bytes *argv)
{
    uint8_t *at = (uint8_t *)(to + argc);
    for (uint32_t i = 0; i < argc; i++) {
        to[i].data = at;
        to[i].size = argv[i].size;
        if (argv[i].size > 0) {
            memcpy(at, argv[i].data, argv[i].size);
        }
        at += argv[i].size;
    }
}

struct request *request_new(struct session *session,
                            const struct command *command, bool copy,
                            uint32_t argc, const struct bytes *argv)
{
    struct service *s = session->service;
    size_t extra = copy ? request_args_size(argc, argv) : 0;
    struct request *r = request_allocate(s, extra);
    if (r == NULL) {
        session->failed = true;
        session_mark_dirty(session);
        return NULL;
    }
    buffer_init(&r->reply);
    r->service = s;
    r->session = session;
    r->command = command;
    r->db = session->db;
    if (copy) {
        r->argc = argc;
        r->argv = (struct bytes *)(r + 1);
        request_copy_args(r->argv, argc, argv);
    }
    request_count(r, sizeof *r + extra);
    *session->last = r;
    session->last = &r->next;
    session->n_requests++;
    s->requests.n++;
    return r;
}

void request_free(struct request *r)
{
    struct service *s = r->service;
    request_untime(r);
    if (r->session != NULL) {
        r->session->bytes -= r->bytes;
        r->session->n_requests--;
    }
    s->stats.pending_bytes -= r->bytes;
    s->requests.n--;
    assert(r->payload == NULL);
    command_queue_free(r->queue);
    queued_locals_free(r->locals);
    buffer_close(&r->reply);
    request_recycle(r);
}

static bool is_login(const struct request *r)
{
    return (r->command->flags & COMMAND_NO_AUTH) != 0;
}

void request_release(struct request *r)
{
    struct service *s = r->service;
    if (!r->asked) {
        request_free(r);
        return;
    }
    request_untime(r);
    r->session->bytes -= r->bytes;
    r->session->n_requests--;
    r->session = NULL;
    r->older = NULL;
    r->newer = s->requests.orphans;
    if (s->requests.orphans != NULL) {
        s->requests.orphans->older = r;
    }
    s->requests.orphans = r;
    s->requests.n_orphan_logins += is_login(r);
}

static void orphan_free(struct request *r)
{
    struct service *s = r->service;
    s->requests.n_orphan_logins -= is_login(r);
    if (r->older != NULL) {
        r->older->newer = r->newer;
    } else {
        s->requests.orphans = r->newer;
    }
    if (r->newer != NULL) {
        r->newer->older = r->older;
    }
    request_free(r);
}

void request_end(struct request *r)
{
    struct session *session = r->session;
    if (r->state == REQUEST_RETRY) {
        r->service->requests.n_retry--;
    }
    if (session != NULL && r->state != REQUEST_WAITING) {
        session->replies_cost -= r->cost;
        r->cost = 0;
        if (r->kind == REQUEST_READ) {
            session->n_reads--;
            session->n_deferred -= r->state == REQUEST_DEFERRED;
        } else if (r->kind == REQUEST_WRITE) {
            session->wrote = true;
            if (--session->n_writes == 0) {
                session->written_max = 0;
            }
        }
    }
    if (session != NULL && r->arrived_ms != 0 && !r->expired) {
        session->progress_ms = service_now_ms(r->service);
    }
    if (r->payload != NULL) {
        block_unref(r->payload);
        r->payload = NULL;
    }
    r->state = REQUEST_DONE;
    request_untime(r);
}

void request_took(const struct request *r, uint64_t us)
{
    service_calls(r->service, r->command)->us += us;
    if (us >= r->service->options.slowlog_us) {
        slowlog_add(r, us);
    }
}

static void count_time(const struct request *r)
{
    struct service *s = r->service;
    if (r->started_us != 0 && r->kind != REQUEST_LATER) {
        uint64_t us = s->io.now_us(s->io.ctx) - r->started_us;
        histogram_record(r->kind == REQUEST_WRITE ? &s->write_us : &s->read_us,
                         us);
        request_took(r, us);
    }
}

void request_answered(struct request *r)
{
    count_time(r);
    request_end(r);
}

void request_done(struct request *r)
{
    assert(r->state != REQUEST_DONE);
    request_answered(r);
    if (r->session != NULL) {
        request_count(r, buffer_size(&r->reply));
        session_activate(r->session);
    } else {
        request_free(r);
    }
}

void request_error(struct request *r, const char *format, ...)
{
    char text[256];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    resp_error(&r->reply, text);
    request_done(r);
}

static void request_expire(struct request *r)
{
    struct service *s = r->service;
    unsigned ms = s->options.request_timeout_ms;
    bool led = s->replica != NULL && (replica_is_leader(s->replica) ||
                                      replica_leader(s->replica) != 0);
    r->expired = true;
    if (r->state == REQUEST_WRITING && forward_remove(s, r->write_id)) {
        s->stats.n_unknown++;
        if (r->session != NULL) {
            session_refuse_reads_before(r);
        }
        request_error(r,
                      "UNKNOWN the write may or may not have been applied: "
                      "not confirmed within %u ms",
                      ms);
        return;
    }
    s->stats.n_clusterdown++;
    if (r->kind == REQUEST_READ && r->readonly &&
        s->options.stale_read_max_ms > 0) {
        if (s->requests.fresh) {
            request_error(r,
                          "STALE no leader has confirmed for %" PRIu64
                          " ms what this node has, and none did within %u ms; "
                          "ask another node, or raise --stale-read-max-ms",
                          service_now_ms(s) - s->requests.fresh_ms, ms);
        } else {
            request_error(r,
                          "STALE no leader could confirm within %u ms what "
                          "this node has; ask another node",
                          ms);
        }
    } else if (s->replica != NULL && replica_is_loading(s->replica)) {
        request_error(
            r, "CLUSTERDOWN this node is loading a snapshot; ask another node");
    } else if (!led) {
        request_error(r, "CLUSTERDOWN no leader known for %u ms; retry", ms);
    } else if (r->state == REQUEST_WAITING || r->state == REQUEST_DEFERRED) {
        request_error(r, "CLUSTERDOWN not begun within %u ms; retry", ms);
    } else if (r->kind == REQUEST_WRITE) {
        request_error(r,
                      "CLUSTERDOWN the leader accepted no writes for %u ms; "
                      "retry",
                      ms);
    } else if (r->advance_clock) {
        request_error(r,
                      "CLUSTERDOWN a key has expired, and for %u ms the leader "
                      "could not delete it; check its disk",
                      ms);
    } else {
        request_error(r,
                      "CLUSTERDOWN no leader could confirm a read for %u ms; "
                      "retry",
                      ms);
    }
}

void request_expire_due(struct service *s)
{
    uint64_t now = service_now_ms(s);
    struct request *r;
    while ((r = s->requests.oldest) != NULL && r->deadline_ms <= now) {
        struct request *next = r->next;
        request_expire(r);
        /* Later requests of the session have made no progress either. */
        for (r = next; r != NULL && (!can_expire(r) || deadline_of(r) <= now);
             r = r->next) {
            if (can_expire(r)) {
                request_expire(r);
            }
        }
    }
}

/* ---- reads ---- */

static void read_confirmed(void *ctx, int status, uint64_t clock_ms)
{
    struct request *r = ctx;
    struct service *s = r->service;
    r->asked = false;
    if (r->session == NULL) {
        orphan_free(r);
        return;
    }
    if (r->state != REQUEST_ASKED) {
        return; /* already answered, by its time limit */
    }
    if (status == 0 &&
        (!s->requests.fresh || r->asked_ms > s->requests.fresh_ms)) {
        s->requests.fresh = true;
        s->requests.fresh_ms = r->asked_ms;
        s->requests.fresh_clock_ms = clock_ms;
    }
    if (status == 0) {
        r->state = REQUEST_READY;
        r->clock_ms = clock_ms;
        request_untime(r);
        session_activate(r->session);
    } else if (status == ERR_STOPPED) {
        s->stopping = true;
        request_error(r, "CLUSTERDOWN this node is stopping");
    } else {
        r->state = REQUEST_RETRY;
        s->requests.n_retry++;
        service_arm_retry(s);
    }
    service_run_ready(s);
}

void request_ask(struct request *r)
{
    struct service *s = r->service;
    r->asked_ms = service_now_ms(s);
    if ((s->requests.n_orphan_logins < ACCESS_ORPHANS_MAX || !is_login(r)) &&
        replica_read(s->replica, r->advance_clock, read_confirmed, r) == 0) {
        r->state = REQUEST_ASKED;
        r->asked = true;
    } else {
        r->state = REQUEST_RETRY;
        s->requests.n_retry++;
        service_arm_retry(s);
    }
}

void request_ask_to_advance(struct request *r)
{
    struct service *s = r->service;
    uint64_t now = service_now_ms(s);
    request_time(r);
    if (!r->advance_clock) {
        r->advance_clock = true;
        r->advance_until_ms = now + s->options.request_timeout_ms;
        request_ask(r);
    } else if (now >= r->advance_until_ms) {
        request_expire(r);
    } else {
        /* The leader could not write an entry, or has changed. An immediate
         * retry would loop. */
        r->state = REQUEST_RETRY;
        s->requests.n_retry++;
        service_arm_retry(s);
    }
}

void request_confirm(struct request *r, uint64_t clock_ms)
{
    if (r->state == REQUEST_DEFERRED) {
        r->session->n_deferred--;
    } else if (r->state == REQUEST_RETRY) {
        r->service->requests.n_retry--;
    }
    r->state = REQUEST_READY;
    r->clock_ms = clock_ms;
    r->passed = true;
    request_untime(r);
}

void request_retry_all(struct service *s)
{
    uint64_t n = s->requests.n_retry;
    if (n == 0 || s->replica == NULL || s->stopping) {
        return;
    }
    if (!replica_is_leader(s->replica) && replica_leader(s->replica) == 0) {
        return; /* events.changed follows when there is a leader */
    }
    for (struct session *session = s->sessions.first; session != NULL && n > 0;
         session = session->next) {
        for (struct request *r = session->first; r != NULL && n > 0;
             r = r->next) {
            if (r->state == REQUEST_RETRY) {
                n--;
                s->requests.n_retry--;
                s->stats.n_retried++;
                request_ask(r);
            }
        }
    }
}
