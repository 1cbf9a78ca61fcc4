/* The states and the lifetime of a request.
 *
 * A request belongs to its session until its reply is delivered or the client
 * disconnects. Two others may still refer to it then, and the last one frees
 * it:
 * - The ring of writes: a write that may still be executed is completed, and
 *   its reply is dropped.
 * - The read barrier: its requests cannot be canceled, so the read stays in the
 *   list of orphans until the callback. */
#include "node/session/request.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/command/user.h"
#include "node/resp/resp.h"
#include "node/session/calls.h"
#include "util/memory.h"
#include "util/number.h"

/* The states that may follow each state. */
#define TO(state) (1U << REQUEST_##state)
static const unsigned successors[] = {
    [REQUEST_WAITING] = TO(DEFERRED) | TO(ASKED) | TO(RETRY) | TO(READY) |
                        TO(WRITING) | TO(OPERATING) | TO(BLOCKED) | TO(DONE),
    [REQUEST_DEFERRED] = TO(ASKED) | TO(RETRY) | TO(READY) | TO(DONE),
    [REQUEST_ASKED] = TO(RETRY) | TO(READY) | TO(DONE),
    [REQUEST_RETRY] = TO(ASKED) | TO(RETRY) | TO(READY) | TO(DONE),
    /* ASKED, RETRY: a key is due. READY: a later write confirms it again. */
    [REQUEST_READY] = TO(ASKED) | TO(OPERATING) | TO(RETRY) | TO(READY) |
                      TO(WRITING) | TO(BLOCKED) | TO(DONE),
    /* Other than DONE: see request_repeat and request_read_instead. */
    [REQUEST_WRITING] =
        TO(DEFERRED) | TO(ASKED) | TO(RETRY) | TO(READY) | TO(DONE),
    [REQUEST_OPERATING] = TO(DONE),
    [REQUEST_BLOCKED] = TO(DONE),
    [REQUEST_DONE] = 0,
};
#undef TO

void request_set_state(struct request *r, enum request_state to)
{
    assert((successors[r->state] & (1U << to)) != 0);
    if (r->state == REQUEST_RETRY) {
        r->core->requests.n_retry--;
    } else if (r->state == REQUEST_DEFERRED) {
        r->session->requests.n_deferred--;
    }
    if (to == REQUEST_RETRY) {
        r->core->requests.n_retry++;
    } else if (to == REQUEST_DEFERRED) {
        r->session->requests.n_deferred++;
    }
    r->state = to;
}

void request_close(struct core *s)
{
    struct list_link *link;
    while ((link = list_pop(&s->requests.orphans)) != NULL) {
        request_free(LIST_ITEM(link, struct request, link));
    }
    while ((link = list_pop(&s->requests.free)) != NULL) {
        memory_free(LIST_ITEM(link, struct request, link));
    }
}

void request_count(struct request *r, uint64_t bytes)
{
    r->bytes += bytes;
    r->core->stats.pending_bytes += bytes;
    if (r->session != NULL) {
        r->session->requests.bytes += bytes;
    }
}

void request_count_more(struct request *r, int sign, uint64_t bytes)
{
    r->n_more += (uint32_t)sign;
    r->session->requests.n += (uint64_t)sign;
    r->core->requests.n += (uint64_t)sign;
    request_count(r, (uint64_t)sign * (sizeof *r + bytes));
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
static struct request *request_allocate(struct core *s, size_t extra)
{
    struct request_list *list = &s->requests;
    struct request *r;
    if (extra > REQUEST_EXTRA_BYTES) {
        r = memory_alloc(sizeof *r + extra);
    } else if (list->n_free > 0) {
        r = LIST_ITEM(list_pop(&list->free), struct request, link);
        list->n_free--;
    } else {
        r = memory_alloc(sizeof *r + REQUEST_EXTRA_BYTES);
    }
    if (r != NULL) {
        memset(r, 0, sizeof *r);
        r->reusable = extra <= REQUEST_EXTRA_BYTES;
    }
    return r;
}

static void request_recycle(struct request *r)
{
    struct request_list *list = &r->core->requests;
    if (!r->reusable || list->n_free + 1 > REQUESTS_KEPT) {
        memory_free(r);
        return;
    }
    list_prepend(&list->free, &r->link);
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
                            const struct command *command,
                            enum request_kind kind,
                            const struct handler *handler, uint32_t argc,
                            const struct bytes *argv)
{
    struct core *s = session->core;
    size_t extra = argv != NULL ? request_args_size(argc, argv) : 0;
    struct request *r = request_allocate(s, extra);
    if (r == NULL) {
        session_kill(session);
        return NULL;
    }
    buffer_init(&r->reply);
    r->core = s;
    r->session = session;
    request_set_user(r, session->user);
    r->command = command;
    r->kind = kind;
    r->handler = handler;
    r->db = session->db;
    r->resp3 = session->resp3;
    r->drops_reply = session_drops_reply(session);
    /* A gateway is a master, on which READONLY changes nothing. */
    r->readonly =
        session->readonly && handler == NULL && session->relay == NULL;
    if (session->relay != NULL) {
        r->stamp = session->relay->stamp;
        r->waited_ms = session->relay->waited_ms;
    }
    if (argv != NULL) {
        r->argc = argc;
        r->argv = (struct bytes *)(r + 1);
        request_copy_args(r->argv, argc, argv);
    }
    request_count(r, sizeof *r + extra);
    list_append(&session->requests.list, &r->link);
    session->requests.n++;
    s->requests.n++;
    return r;
}

struct request *request_new_reply(struct session *session,
                                  const struct handler *handler,
                                  const void *reply, size_t size)
{
    struct request *r =
        request_new(session, NULL, REQUEST_LOCAL, handler, 0, NULL);
    if (r != NULL) {
        r->resp3 = false; /* the reply is in the client's protocol already */
        r->answered = session->core->submitted;
        buffer_append(&r->reply, reply, size);
        request_count(r, size);
        request_set_state(r, REQUEST_DONE);
    }
    return r;
}

struct request *request_new_own(struct core *s, const struct command *command,
                                const struct handler *handler, bool resp3)
{
    struct request *r = request_allocate(s, 0);
    if (r != NULL) {
        buffer_init(&r->reply);
        r->core = s;
        r->command = command;
        r->kind = REQUEST_WRITE;
        r->handler = handler;
        r->resp3 = resp3;
        request_set_state(r, REQUEST_WRITING);
        request_count(r, sizeof *r);
        request_time(r);
        s->requests.n++;
    }
    return r;
}

struct request *request_new_part(struct request *r,
                                 const struct command *command, size_t size)
{
    struct session *session = r->session;
    struct request *part =
        session != NULL
            ? request_new(session, command, REQUEST_WRITE, NULL, 0, NULL)
            : request_new_own(r->core, command, NULL, false);

    if (part == NULL) {
        return NULL;
    }
    request_untime(part);
    request_set_user(part, r->user);
    request_count(part, size);
    request_inherit(part, r);
    if (session != NULL) {
        list_remove(&session->requests.list, &part->link);
        list_insert(&session->requests.list, r->link.previous, &part->link);
        request_begin_write(part, 0);
    }
    if (session == NULL || session_first(session) == part) {
        request_start_limit(part);
    }
    return part;
}

void request_end_split(struct request *r)
{
    if (r->session == NULL) {
        request_free(r);
        return;
    }
    if (r->session->requests.last_costed == r) {
        r->session->requests.last_costed =
            LIST_ITEM(r->link.previous, struct request, link);
    }
    r->session->requests.first_open = NULL;
    r->expired = true; /* it gives the later requests no more time */
    request_cancel(r);
}

void request_inherit(struct request *r, const struct request *from)
{
    r->db = from->db;
    r->resp3 = from->resp3;
    r->readonly = from->readonly;
    r->drops_reply = false;
    r->stamp = from->stamp;
    r->arrived_ms = from->arrived_ms;
    r->started_us = from->started_us;
    r->clock_ms = from->clock_ms;
}

void request_set_ctx(struct request *r, void *ctx, bool holds_later)
{
    r->ctx = ctx;
    r->holds_later = holds_later;
}

void request_set_trial(struct request *r, struct proposal_trial *trial)
{
    r->trial = trial;
    if (trial != NULL) {
        r->paused_ms = node_io_paused_ms(&r->core->io);
        request_count(r, sizeof *trial + trial->user.size + trial->token.size);
    }
}

void request_user_init(struct request_user *user, struct bytes name)
{
    *user = (struct request_user){.group = user_group(name)};
}

void request_set_user(struct request *r, struct request_user *user)
{
    if (r->user != NULL) {
        r->user->n_requests--;
    }
    r->user = user;
    if (user != NULL) {
        user->n_requests++;
    }
}

void request_set_popped(struct request *r)
{
    r->has_popped = true;
}

void request_set_exclusive(struct request *r)
{
    r->session->requests.blocking = r;
}

void request_line_up(struct request *r)
{
    if (r->session->requests.unstarted == NULL) {
        r->session->requests.unstarted = r;
    }
    session_activate(r->session);
}

void request_started(struct request *r)
{
    r->session->requests.unstarted = request_after(r);
}

void request_begin_write(struct request *r, uint64_t cost)
{
    struct request_queue *q = &r->session->requests;
    request_set_state(r, REQUEST_WRITING);
    reply_turn_begin(r);
    if (r->kind == REQUEST_LATER) {
        /* It is alone, so the counts that order requests do not include it. */
        q->wrote = true;
        request_time(r);
        return;
    }
    r->cost = cost;
    q->replies_cost += cost;
    q->n_writes++;
    /* The commands of a batch are small, so their mean will do. */
    q->written_max =
        number_max(q->written_max, r->bytes / request_n_commands(r));
}

void request_set_wrote(struct session *session)
{
    session->requests.wrote = true;
}

void request_begin_operation(struct request *r, struct operation *o)
{
    r->operation = o;
    request_set_state(r, REQUEST_OPERATING);
    request_untime(r); /* operations have their own limits */
}

void request_block(struct request *r)
{
    request_set_state(r, REQUEST_BLOCKED);
    request_untime(r);
    r->session->requests.wrote |= (r->command->flags & COMMAND_WRITE) != 0;
}

void request_free(struct request *r)
{
    struct core *s = r->core;
    request_untime(r);
    assert(r->session == NULL);
    s->stats.pending_bytes -= r->bytes;
    s->requests.n -= 1 + r->n_more;
    if (r->attached.base != NULL) {
        buffer_close(&r->attached);
    }
    if (r->ctx != NULL) {
        r->handler->release(r);
    }
    request_set_user(r, NULL);
    free(r->trial);
    buffer_close(&r->reply);
    request_recycle(r);
}

bool request_is_login(const struct request *r)
{
    return (r->command->flags & COMMAND_NO_AUTH) != 0;
}

static void leave_session(struct request *r)
{
    struct request_queue *q = &r->session->requests;
    list_remove(&q->list, &r->link);
    q->bytes -= r->bytes;
    q->n -= 1 + r->n_more;
    r->session = NULL;
}

/* Free a request that its session no longer needs: now, or when the read
 * barrier has called back. */
static void release(struct request *r)
{
    struct core *s = r->core;
    leave_session(r);
    if (!r->asked) {
        request_free(r);
        return;
    }
    request_untime(r);
    list_prepend(&s->requests.orphans, &r->link);
    s->requests.n_orphan_logins += request_is_login(r);
}

void request_delivered(struct request *r)
{
    struct request_queue *q = &r->session->requests;
    struct request *next = request_after(r);
    if (q->blocking == r) {
        q->blocking = NULL;
    }
    if (q->unstarted == r) {
        q->unstarted = next;
    }
    if (q->last_costed == r) {
        q->last_costed = NULL;
    }
    if (q->first_open == r) {
        q->first_open = next;
    }
    if (next != NULL && request_can_expire(next)) {
        request_start_limit(next);
    }
    release(r);
}

void request_abandon(struct request *r)
{
    leave_session(r);
    if (!r->timed) {
        request_time(r);
    }
}

/* Set r to REQUEST_DONE. It no longer counts as begun in its session, so that
 * requests of the other kind may begin. */
static void request_end(struct request *r)
{
    struct session *session = r->session;
    if (session != NULL && r->state != REQUEST_WAITING) {
        session->requests.replies_cost -= r->cost;
        r->cost = 0;
        if (r->kind == REQUEST_READ) {
            session->requests.n_reads--;
        } else if (r->kind == REQUEST_WRITE) {
            session->requests.wrote = true;
            if (--session->requests.n_writes == 0) {
                session->requests.written_max = 0;
            }
        }
    }
    if (session != NULL && !r->expired &&
        (r->arrived_ms != 0 || r->state == REQUEST_OPERATING)) {
        session->requests.progress_ms = core_now_ms(r->core);
    }
    reply_turn_end(r);
    if (r->core->requests.running == r) {
        r->core->requests.running = NULL;
    }
    r->operation = NULL;
    request_set_state(r, REQUEST_DONE);
    request_untime(r);
}

void request_cancel(struct request *r)
{
    if (r->state != REQUEST_DONE) {
        request_end(r);
    }
    release(r);
}

void session_took(struct core *s, const struct session *session,
                  const struct command *command, uint32_t argc,
                  const struct bytes *argv, uint64_t us)
{
    core_time_call(s, command, us);
    if (us >= s->options.slowlog_us) {
        slowlog_add(s, command, argc, argv, us, slowlog_client_of(session));
    }
}

void request_took(const struct request *r, uint64_t us)
{
    session_took(r->core, r->session, r->command, r->argc, r->argv, us);
}

static void count_time(const struct request *r)
{
    struct core *s = r->core;
    if (r->started_us != 0 &&
        (r->kind != REQUEST_LATER || r->command->code == COMMAND_CODE_EXEC) &&
        (r->handler == NULL || !r->handler->has_parts)) {
        calls_count(
            s, &(struct call_event){
                   .latency = r->kind == REQUEST_READ || r->is_stored_read
                                  ? &s->read_us
                                  : &s->write_us,
                   .waited_us = number_excess(core_fine_us(s), r->started_us)});
    }
    if (r->has_run && !r->is_recorded) {
        request_took(r, r->run_us);
    }
}

void request_answered(struct request *r)
{
    count_time(r);
    request_end(r);
}

void request_done(struct request *r)
{
    request_answered(r);
    if (r->session != NULL) {
        request_count(r, buffer_size(&r->reply));
        session_activate(r->session);
        return;
    }
    if (request_is_own(r)) {
        r->handler->answered(r);
    }
    request_free(r);
}

void request_error(struct request *r, const char *format, ...)
{
    char text[256];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    resp_error(&r->reply, text);
    if (r->session != NULL && r->state != REQUEST_OPERATING) {
        session_check_cluster_error(r->session, buffer_bytes(&r->reply));
    }
    request_done(r);
}

void request_set_expired(struct request *r)
{
    r->expired = true;
}

void request_expire(struct request *r)
{
    struct core *s = r->core;
    unsigned ms = s->options.request_timeout_ms;
    bool led = s->replica != NULL && (replica_is_leader(s->replica) ||
                                      replica_leader(s->replica) != 0);
    r->expired = true;
    s->stats.n_clusterdown += request_n_commands(r);
    if (r->kind == REQUEST_READ && r->readonly &&
        s->options.stale_read_max_ms > 0) {
        if (s->requests.fresh) {
            request_error(r,
                          "STALE no leader has confirmed for %" PRIu64
                          " ms what this node has, and none did within %u ms; "
                          "ask another node, or raise --stale-read-max-ms",
                          core_real_ms(s) - s->requests.fresh_ms, ms);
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
        /* After CLUSTERDOWN, a gateway would try the other nodes in vain. */
        bool is_final = r->session != NULL && r->session->relay != NULL &&
                        leader_lacks_space(s->leader);

        request_error(r,
                      "%s a key has expired, and for %u ms the leader "
                      "could not delete it; check its disk",
                      is_final ? "NOSPACE" : "CLUSTERDOWN", ms);
    } else {
        request_error(r,
                      "CLUSTERDOWN no leader could confirm a read for %u ms; "
                      "retry",
                      ms);
    }
}

void request_costed(struct request *r, uint64_t cost)
{
    r->cost += cost;
    r->session->requests.replies_cost += cost;
    r->session->requests.last_costed = r;
}

/* first_open avoids rescanning thousands of answered requests. */
struct request *request_first_open(struct session *session)
{
    struct request_queue *q = &session->requests;
    struct request *r =
        q->first_open != NULL ? q->first_open : session_first(session);
    while (r->state == REQUEST_DONE) {
        r = request_after(r);
    }
    q->first_open = r;
    return r;
}
