/* CLIENT PAUSE. */
#include "node/client/commands/pause.h"

#include "node/client/client.h"
#include "node/resp/number.h"

/* q: the transaction that would queue the command, or NULL. */
static bool must_wait(const struct core *s, const struct command_queue *q,
                      const struct command *c, uint32_t argc,
                      const struct bytes *argv)
{
    bool is_script = c->code == COMMAND_CODE_SCRIPT && argc > 1;

    if ((c->flags & COMMAND_NO_AUTH) != 0 || c->code == COMMAND_CODE_CLIENT ||
        (is_script && command_is(argv[1], "KILL"))) {
        return false;
    }
    if (s->clients->pause.holds_reads) {
        return true;
    }
    if (q != NULL) {
        return c->code == COMMAND_CODE_EXEC && (q->flags & COMMAND_WRITE) != 0;
    }
    if (is_script && command_is(argv[1], "EXISTS")) {
        return false;
    }
    return c->code == COMMAND_CODE_ONCE ||
           (command_writes(c, argc) && c->code != COMMAND_CODE_EVAL_RO &&
            c->code != COMMAND_CODE_EVALSHA_RO);
}

/* core_holds_cb. The request was accepted before the pause. */
static bool holds_request(const struct request *r)
{
    bool waits = r->command->code == COMMAND_CODE_EXEC
                     ? (r->kind != REQUEST_READ && !r->is_stored_read) ||
                           r->core->clients->pause.holds_reads
                     : must_wait(r->core, NULL, r->command, r->argc, r->argv);

    waits = waits && (r->handler == NULL || !r->handler->is_silent);
    client_of(r->session)->hold.is_held |= waits;
    if (waits && session_first(r->session) == r &&
        (r->session->input_ended || r->core->drained)) {
        session_stop_requests(r->session);
    }
    return waits;
}

static void release_all(struct core *s)
{
    s->clients->pause.retry_ms = 0;
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        if (client_of(at)->hold.is_held) {
            client_of(at)->hold.is_held = false;
            /* So that the connection submits the held command again. */
            session_mark_dirty(at);
        }
    }
}

static void end_pause(struct core *s)
{
    s->clients->pause = (struct pause){0};
    core_set_holds(s, NULL);
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        struct request *r = at->requests.unstarted;

        if (r != NULL && request_can_expire(r)) {
            request_time_if_first(r);
        }
        session_activate(at);
    }
    release_all(s);
}

/* As in Redis, if two pauses overlap, the later end time applies, and ALL
 * overrides WRITE. */
void pause_command(struct core *s, uint32_t argc, const struct bytes *argv)
{
    struct pause *p = &s->clients->pause;
    int64_t ms = 0;

    if (argc == 2) {
        end_pause(s);
        return;
    }
    (void)number_parse(argv[2], &ms);
    if (core_real_ms(s) + (uint64_t)ms >= p->until_ms) {
        p->until_ms = core_real_ms(s) + (uint64_t)ms + 1;
    }
    p->holds_reads |= argc == 3 || command_is(argv[3], "ALL");
    core_set_holds(s, holds_request);
}

void pause_check(struct session *session, uint32_t argc,
                 const struct bytes *argv)
{
    struct core *s = session->core;
    struct pause *p = &s->clients->pause;
    struct pause_hold *hold = &client_of(session)->hold;
    bool is_disputed = dispute_is_open(s);
    const struct command *c;

    if ((p->until_ms == 0 && !is_disputed) || argc == 0 ||
        session->face == FACE_SENTINEL || !access_is_authenticated(session)) {
        return;
    }
    c = command_find(argv[0]);
    hold->is_held =
        c != NULL && p->until_ms != 0 &&
        must_wait(s, client_of(session)->transaction.queue, c, argc, argv);
    if (!hold->is_held && is_disputed &&
        dispute_holds(&hold->dispute, s, argc, argv)) {
        hold->is_held = true;
        if (p->retry_ms == 0) {
            p->retry_ms = core_now_ms(s) + REPLICA_TICK_MS;
        }
    }
}

void pause_end_session(struct session *session)
{
    struct request *r = session_first(session);

    if (r != NULL && r->state == REQUEST_WAITING) {
        (void)request_is_held(r);
    }
}

uint64_t pause_count(const struct core *s)
{
    uint64_t n = 0;

    if (pause_deadline_ms(s) != UINT64_MAX) {
        LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
            n += client_of(at)->hold.is_held;
        }
    }
    return n;
}

const char *pause_actions(const struct core *s)
{
    const struct pause *p = &s->clients->pause;

    return p->until_ms == 0 ? "none" : p->holds_reads ? "all" : "write";
}

static uint64_t end_ms(const struct core *s)
{
    const struct pause *p = &s->clients->pause;

    return p->until_ms != 0 ? core_due_ms(s, p->until_ms) : UINT64_MAX;
}

void pause_timer(struct core *s)
{
    if (end_ms(s) <= core_now_ms(s)) {
        end_pause(s);
    } else if (pause_deadline_ms(s) <= core_now_ms(s)) {
        release_all(s);
    }
}

uint64_t pause_deadline_ms(const struct core *s)
{
    uint64_t retry_ms = s->clients->pause.retry_ms;

    return retry_ms != 0 && retry_ms < end_ms(s) ? retry_ms : end_ms(s);
}
