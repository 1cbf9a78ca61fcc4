/* The clients of the gateway. Writers send pipelines on keys of their own, in
 * pieces. Consumers wait for the writers' jobs. Listeners get the numbers that
 * a script publishes, which are consecutive. */
#include "tests/sim/sim_gateway.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    N_WRITERS = 4,
    N_CONSUMERS = 2,
    THINK_US_MAX = 400 * 1000,
    FIRST_DB = 6
};
enum { JOB_PUSHED = 1, JOB_REFUSED = 2, JOB_TAKEN = 4 };

enum kind {
    INCR,
    SCRIPT,
    GET,
    PUSH,
    POP,
    SELECT,
    NOTIFY,
    MULTI,
    QUEUE_INCR,
    QUEUE_PUBLISH,
    EXEC,         /* of QUEUE_INCR and QUEUE_PUBLISH */
    EXEC_WATCHED, /* it may return null */
    EXEC_BROKEN,  /* it must */
    WATCH,
    JOB,
    TAKE,
    SUBSCRIBE
};

/* # is the number of the user, and @ that of the step. */
static const char *const lines[] = {
    [INCR] = "INCR gc#",
    [SCRIPT] = "EVAL \"return redis.call('INCR',KEYS[1])\" 1 gc#",
    [GET] = "GET gc#",
    [PUSH] = "RPUSH gl# 1",
    [POP] = "LPOP gl#",
    [SELECT] = "SELECT @",
    [NOTIFY] = "EVAL \"redis.call('SELECT',8) local n=redis.call('INCR','gn') "
               "redis.call('PUBLISH','gnews',n) return n\" 0",
    [MULTI] = "MULTI",
    [QUEUE_INCR] = "INCR gc#",
    [QUEUE_PUBLISH] = "PUBLISH gnews 0",
    [EXEC] = "EXEC",
    [EXEC_WATCHED] = "EXEC",
    [EXEC_BROKEN] = "EXEC",
    [WATCH] = "WATCH gc#",
    [JOB] = "EVAL \"redis.call('SELECT',0) return redis.call('RPUSH','gjobs',"
            "ARGV[1])\" 0 @",
    [TAKE] = "BLPOP gjobs @",
    [SUBSCRIBE] = "SUBSCRIBE gnews",
};

static void act(void *ctx, uint64_t a, uint64_t b);

static uint64_t draw(struct sim_user *u, uint64_t n)
{
    return sim_random_below(&u->owner->random, n);
}

static bool is_listener(const struct sim_user *u)
{
    return u->number >= N_WRITERS + N_CONSUMERS;
}

static void wake(struct sim_user *u, uint64_t delay_us_max)
{
    if (!u->is_scheduled) {
        u->is_scheduled = true;
        sim_clock_after(&u->owner->sim->clock,
                        sim_random_delay(&u->owner->random, 10, delay_us_max),
                        act, u, 0, 0);
    }
}

/* ---- requests ---- */

static void add(struct sim_user *u, enum kind kind, int64_t number)
{
    u->steps[u->n_steps++] = (struct sim_user_step){kind, number, 0, false};
}

static void add_work(struct sim_user *u)
{
    static const enum kind simple[] = {INCR, INCR, SCRIPT, GET,   GET,
                                       PUSH, POP,  POP,    NOTIFY};
    uint64_t choice = draw(u, 15);

    if (choice < sizeof simple / sizeof *simple) {
        add(u, simple[choice], 0);
    } else if (choice == 9) {
        add(u, SELECT, FIRST_DB + (int64_t)draw(u, 2));
    } else if (choice <= 11 && u->owner->n_jobs + 1 < SIM_USER_JOBS_MAX) {
        add(u, JOB, ++u->owner->n_jobs);
    } else {
        if (choice > 12) {
            add(u, WATCH, 0);
        }
        if (choice == 14) {
            add(u, INCR, 0);
        }
        add(u, MULTI, 0);
        add(u, QUEUE_INCR, 0);
        add(u, QUEUE_PUBLISH, 0);
        add(u,
            choice == 14   ? EXEC_BROKEN
            : choice == 13 ? EXEC_WATCHED
                           : EXEC,
            0);
    }
}

static void plan(struct sim_user *u)
{
    u->n_steps = u->n_sent = u->n_answered = 0;
    if (is_listener(u)) {
        if (u->heard < 0) {
            add(u, SUBSCRIBE, 0);
        }
    } else if (u->number >= N_WRITERS) {
        add(u, TAKE, (int64_t)draw(u, 3));
    } else if (!u->owner->is_ending && u->db > 1) {
        add(u, SELECT, FIRST_DB);
    } else if (!u->owner->is_ending) {
        for (uint64_t n = 1 + draw(u, 2) * draw(u, 8); n > 0; n--) {
            add_work(u);
        }
    }
}

static void send_step(struct sim_user *u)
{
    struct sim_user_step *step = &u->steps[u->n_sent++];
    struct buffer line = {0};

    for (const char *at = lines[step->kind]; *at != '\0'; at++) {
        if (*at == '#' || *at == '@') {
            buffer_printf(&line, "%" PRId64,
                          *at == '#' ? u->number : step->number);
        } else {
            buffer_append(&line, at, 1);
        }
    }
    sim_trace(u->owner->sim, "u%u sends %.*s", u->number,
              (int)buffer_size(&line), (const char *)buffer_data(&line));
    buffer_append(&line, "\r\n", 2);
    step->sent_us = u->owner->sim->clock.now_us;
    caller_input(u->caller, buffer_bytes(&line));
    buffer_close(&line);
}

static void act(void *ctx, uint64_t a, uint64_t b)
{
    struct sim_user *u = ctx;

    (void)a;
    (void)b;
    u->is_scheduled = false;
    if (u->owner->gateway == NULL) {
        return;
    }
    if (u->caller == NULL) {
        u->caller = caller_open(u->owner->gateway, "", u);
    }
    if (u->n_answered == u->n_steps) {
        plan(u);
    }
    while (u->n_sent < u->n_steps) {
        send_step(u);
        if (draw(u, 6) == 0) {
            wake(u, THINK_US_MAX / 8);
            break;
        }
    }
    sim_gateway_flush(u->owner);
}

/* ---- replies ---- */

/* The number on this line of a reply; 0: it has none. */
static int64_t number_at(struct bytes reply, unsigned line)
{
    char text[128], *at = text;

    (void)snprintf(text, sizeof text, "%.*s", (int)reply.size, reply.data);
    for (; line > 0 && at != NULL; line--) {
        at = strchr(at, '\n');
        at = at != NULL ? at + 1 : NULL;
    }
    return at != NULL ? strtoll(at + (*at == ':'), NULL, 10) : 0;
}

static bool has_text(struct bytes reply, const char *text)
{
    return memmem(reply.data, reply.size, text, strlen(text)) != NULL;
}

static bool is_exec(const struct sim_user_step *step)
{
    return step->kind == EXEC || step->kind == EXEC_WATCHED ||
           step->kind == EXEC_BROKEN;
}

/* A full disk, a limit and SCRIPT KILL refuse writes also without a gateway. */
static bool take_error(struct sim_user *u, const struct sim_user_step *step,
                       struct bytes reply)
{
    struct sim_gateway *g = u->owner;
    bool may_have_run = bytes_starts(reply, bytes_of("-UNKNOWN "));

    u->has_error = true;
    if (step->kind == JOB && !may_have_run) {
        g->jobs[step->number] |= JOB_REFUSED;
        if ((g->jobs[step->number] & JOB_TAKEN) != 0) {
            return false;
        }
    }
    if (may_have_run && step->kind == TAKE) {
        g->may_lose_jobs = true;
    } else if (may_have_run && (step->kind == PUSH || step->kind == POP)) {
        u->length[u->db] = -1;
    } else if (may_have_run && step->kind != JOB && step->kind != NOTIFY) {
        u->high[u->db]++;
    }
    if (has_text(reply, "a node refused the write")) {
        return step->was_refused ||
               (is_exec(step) && g->aborted_us >= u->steps[0].sent_us);
    }
    return g->may_fail || has_text(reply, "SCRIPT KILL") ||
           (g->sim->faults.n_refusing > 0 &&
            (has_text(reply, "NOSPACE") || has_text(reply, "OOM") ||
             has_text(reply, "(limit ") || has_text(reply, "EXECABORT")));
}

static bool take_count(struct sim_user *u, int64_t n, bool is_write)
{
    bool fits = n - is_write >= u->low[u->db] && n - is_write <= u->high[u->db];

    u->low[u->db] = n;
    u->high[u->db] = is_write ? n : u->high[u->db];
    return fits;
}

static bool take_job(struct sim_user *u, const struct sim_user_step *step,
                     struct bytes reply)
{
    struct sim_gateway *g = u->owner;
    int64_t job = number_at(reply, 4);

    if (bytes_is(reply, "*-1\r\n")) {
        /* The gateway counts in milliseconds. */
        return step->number > 0 && g->sim->clock.now_us - step->sent_us >=
                                       (uint64_t)step->number * 990 * 1000;
    }
    if (job < 1 || job > g->n_jobs || (g->jobs[job] & ~JOB_PUSHED) != 0) {
        return false;
    }
    g->jobs[job] |= JOB_TAKEN;
    return true;
}

/* Returns whether the reply is possible. */
static bool take_reply(struct sim_user *u, const struct sim_user_step *step,
                       struct bytes reply)
{
    struct sim_gateway *g = u->owner;
    bool is_null = bytes_is(reply, "*-1\r\n") || bytes_is(reply, "$-1\r\n");
    int64_t n = number_at(reply, 0), *length = &u->length[u->db % 2],
            was = *length;

    switch ((enum kind)step->kind) {
    case INCR:
    case SCRIPT:
        return take_count(u, n, true);
    case GET:
        return take_count(u, number_at(reply, 1), false);
    case PUSH:
        *length = n;
        return was < 0 || n == was + 1;
    case POP:
        *length -= was > 0;
        return was < 0 || is_null == (was == 0);
    case SELECT:
        u->db = (unsigned)(step->number - FIRST_DB);
        return bytes_is(reply, "+OK\r\n");
    case NOTIFY:
        g->published = n > g->published ? n : g->published;
        return n > 0;
    case WATCH:
        u->has_error = false;
        return bytes_is(reply, "+OK\r\n");
    case MULTI:
        return bytes_is(reply, "+OK\r\n");
    case QUEUE_INCR:
    case QUEUE_PUBLISH:
        return bytes_is(reply, "+QUEUED\r\n");
    case EXEC:
    case EXEC_WATCHED:
    case EXEC_BROKEN:
        if (is_null) {
            return step->kind != EXEC || g->may_fail;
        }
        return (step->kind != EXEC_BROKEN || u->has_error) &&
               bytes_starts(reply, bytes_of("*2\r\n")) &&
               take_count(u, number_at(reply, 1), true);
    case JOB:
        g->jobs[step->number] |= JOB_PUSHED;
        return n > 0;
    case TAKE:
        return take_job(u, step, reply);
    case SUBSCRIBE:
        u->heard = 0;
        return has_text(reply, "subscribe");
    }
    return false;
}

static bool take_message(struct sim_user *u, struct bytes message)
{
    int64_t n = number_at(message, 6), was = u->heard;

    u->heard = n != 0 ? n : was;
    return has_text(message, "message") && was >= 0 &&
           (n == 0 || was == 0 || n == was + 1);
}

static bool take(struct sim_user *u, struct bytes reply)
{
    const struct sim_user_step *step = &u->steps[u->n_answered];

    if (u->n_answered == u->n_sent) {
        return take_message(u, reply);
    }
    if (++u->n_answered == u->n_steps) {
        wake(u, THINK_US_MAX);
    }
    u->owner->n_replies += reply.data[0] != '-';
    return reply.data[0] == '-' ? take_error(u, step, reply)
                                : take_reply(u, step, reply);
}

void sim_user_serve(void *user)
{
    struct sim_user *u = user;
    struct buffer *output = caller_output(u->caller);

    while (buffer_size(output) > 0) {
        struct bytes reply = {buffer_data(output),
                              resp_skip(buffer_bytes(output), 1)};
        char text[ERR_MESSAGE_MAX];

        err_escape(text, sizeof text, reply.data, reply.size);
        sim_trace(u->owner->sim, "u%u gets %s", u->number, text);
        if (!take(u, reply)) {
            sim_fail(u->owner->sim, "gateway: user %u cannot get %s", u->number,
                     text);
        }
        buffer_consume(output, reply.size);
    }
    caller_consumed(u->caller);
    if (!caller_is_finished(u->caller)) {
        return;
    }
    if (!is_listener(u)) {
        sim_fail(u->owner->sim, "gateway: user %u is closed", u->number);
    }
    caller_close(u->caller);
    u->caller = NULL;
    u->heard = -1;
    u->n_steps = u->n_sent = u->n_answered = 0;
    wake(u, THINK_US_MAX);
}

/* ---- the run ---- */

void sim_users_open(struct sim_gateway *g)
{
    for (unsigned i = 0; i < SIM_USERS; i++) {
        g->users[i] =
            (struct sim_user){.owner = g, .number = i, .db = 2, .heard = -1};
        wake(&g->users[i], THINK_US_MAX);
    }
}

const char *sim_users_missing(const struct sim_gateway *g)
{
    for (const struct sim_user *u = g->users; u < g->users + SIM_USERS; u++) {
        if (u->number < N_WRITERS && u->n_answered < u->n_steps) {
            return "a writer waits";
        }
        if (is_listener(u) && u->heard != 0 && u->heard < g->published) {
            return "a listener lacks messages";
        }
    }
    for (int64_t job = 1; job <= g->n_jobs && !g->may_lose_jobs; job++) {
        if (g->jobs[job] == JOB_PUSHED) {
            return "a job is not taken";
        }
    }
    return NULL;
}

void sim_users_close(struct sim_gateway *g)
{
    for (unsigned i = 0; i < SIM_USERS; i++) {
        if (g->users[i].caller != NULL) {
            caller_close(g->users[i].caller);
            g->users[i].caller = NULL;
        }
    }
}
