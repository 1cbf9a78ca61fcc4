/* Draws and encodes the requests of the users. */
#include "tests/sim/sim_gateway.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

enum {
    BACKLOG_US = 500 * 1000,
    /* Above one piece of a frame, and up to above the window of a client. */
    LARGE_BYTES_MIN = 32 * 1024,
    ECHO_BYTES_MAX = 320 * 1024,
    SWAP_BYTES_MAX = 72 * 1024,
    NOTE_BYTES = 600 * 1024 /* above the window of the pieces */

};

#define SHARED "EVAL redis.call('SELECT',8)"

/* Spaces separate the arguments. # is the id of the user, % the lifetime of the
 * gateway, @ the number of the step, and & a large value. */
static const char *const lines[] = {
    [STEP_INCR] = "INCR gc#",
    [STEP_SCRIPT] = "EVAL return(redis.call('INCR',KEYS[1])) 1 gc#",
    [STEP_GET] = "GET gc#",
    [STEP_UNLOGGED_GET] = "LCS gc# gc#",
    [STEP_PUSH] = "RPUSH gl# 1",
    [STEP_POP] = "LPOP gl#",
    [STEP_WRONG_TYPE] = "LPUSHX gc# 1",
    [STEP_SELECT] = "SELECT @",
    [STEP_NOTIFY] = SHARED "local\tn=redis.call('INCR','gn')"
                           "redis.call('PUBLISH','gnews',n)return(n) 0",
    [STEP_ECHO] = "ECHO &",
    [STEP_SWAP] = "GETSET gb# &",
    [STEP_KILL] = "CLIENT KILL ADDR 127.0.0.1:@",
    [STEP_WATCH] = "WATCH gc# gr# gf#",
    [STEP_REWRITE] = "SET gr# 1",
    [STEP_FLICKER] = "EVAL redis.call('SET',KEYS[1],1)"
                     "return(redis.call('DEL',KEYS[1])) 1 gf#",
    [STEP_MULTI] = "MULTI",
    [STEP_QUEUE_INCR] = "INCR gc#",
    [STEP_QUEUE_SCRIPT] = "EVAL return(redis.call('INCR',KEYS[1])) 1 gc#",
    [STEP_QUEUE_PUBLISH] = "PUBLISH gnews 0",
    [STEP_EXEC] = "EXEC",
    [STEP_EXEC_WATCHED] = "EXEC",
    [STEP_EXEC_BROKEN] = "EXEC",
    [STEP_LIST_JOB] =
        SHARED "return(redis.call('RPUSH','glist',ARGV[1])) 0 job:@",
    [STEP_PLAIN_JOB] = "RPUSH glist job:@",
    [STEP_LARGE_JOB] = SHARED "return(redis.call('RPUSH','glist',"
                              "ARGV[1]..('.'):rep(40000))) 0 job:@",
    [STEP_ZSET_JOB] =
        SHARED "return(redis.call('ZADD','gzset',unpack(ARGV))) 0 @.5 job:@",
    [STEP_NOTE] = "RPUSH gnotes% note:@",
    [STEP_SCRIPT_NOTE] =
        "EVAL return(redis.call('RPUSH',KEYS[1],ARGV[1])) 1 gnotes% note:@",
    [STEP_LARGE_NOTE] =
        "EVAL return(redis.call('RPUSH',KEYS[1],ARGV[2])) 1 gnotes% & note:@",
    [STEP_READ_NOTES] = "LRANGE gnotes% 0 -1",
    [STEP_SUBSCRIBE] = "SUBSCRIBE gnews",
    [STEP_HELLO] = "HELLO 3",
    [STEP_LPOP] = "LPOP glist",
    [STEP_RPOP_COUNT] = "RPOP glist 2",
    [STEP_ZPOPMIN] = "ZPOPMIN gzset",
    [STEP_ZMPOP] = "ZMPOP 2 gnone gzset MAX COUNT 2",
    [STEP_BLPOP] = "BLPOP glist @",
    [STEP_BRPOP] = "BRPOP gnone glist @",
    [STEP_BLMPOP] = "BLMPOP @ 2 gnone glist LEFT COUNT 2",
    [STEP_BZPOPMIN] = "BZPOPMIN gzset @",
};

/* ---- encoding ---- */

/* Each block has its offset, so that pieces cannot change places unnoticed. */
void sim_user_put_large(struct buffer *out, size_t size)
{
    char block[1000];

    memset(block, '.', sizeof block);
    buffer_printf(out, "$%zu\r\n", size);
    for (size_t at = 0; at < size; at += sizeof block) {
        (void)snprintf(block, sizeof block, "%zu/%zu", at, size);
        buffer_append(out, block,
                      size - at < sizeof block ? size - at : sizeof block);
    }
    buffer_append(out, "\r\n", 2);
}

void sim_user_encode(const struct sim_user *u, const struct sim_user_step *step,
                     struct buffer *out)
{
    struct buffer line = {0};
    uint32_t argc = 1;
    const char *at;

    for (at = lines[step->kind]; *at != '\0'; at++) {
        argc += *at == ' ';
        if (*at == '#' || *at == '%') {
            buffer_printf(&line, "%u", *at == '#' ? u->id : u->owner->lifetime);
        } else if (*at == '@') {
            buffer_printf(&line, "%" PRId64, step->number);
        } else {
            buffer_append(&line, at, 1);
        }
    }
    buffer_append(&line, "", 1);
    at = (const char *)buffer_data(&line);
    assert(at != NULL);
    sim_trace(u->owner->sim, "u%u sends %s", u->id, at);
    resp_array(out, argc);
    for (; argc > 0; argc--) {
        size_t size = strcspn(at, " ");

        if (*at == '&') {
            sim_user_put_large(out, step->kind == STEP_LARGE_NOTE
                                        ? NOTE_BYTES
                                        : (size_t)step->number);
        } else {
            resp_bulk(out, at, size);
        }
        at += size + 1;
    }
    buffer_close(&line);
}

/* ---- drawing ---- */

static int64_t draw(struct sim_user *u, uint64_t n)
{
    return (int64_t)sim_random_below(&u->owner->random, n);
}

#define DRAW_FROM(u, kinds) (kinds)[draw(u, sizeof(kinds) / sizeof *(kinds))]

static void add(struct sim_user *u, enum sim_step_kind kind, int64_t number)
{
    u->steps[u->n_steps++] =
        (struct sim_user_step){.kind = kind, .number = number};
}

/* Add a job or a note with the next number. */
static void add_item(struct sim_user *u, enum sim_step_kind kind, int64_t *last)
{
    if (*last + 1 < SIM_USER_ITEMS_MAX) {
        add(u, kind, ++*last);
    } else {
        add(u, STEP_GET, 0);
    }
}

static void add_transaction(struct sim_user *u)
{
    static const enum sim_step_kind ends[] = {STEP_EXEC, STEP_EXEC_WATCHED,
                                              STEP_EXEC_BROKEN};
    static const enum sim_step_kind writes[] = {STEP_INCR, STEP_REWRITE,
                                                STEP_FLICKER};
    enum sim_step_kind end = DRAW_FROM(u, ends);

    if (end != STEP_EXEC) {
        add(u, STEP_WATCH, 0);
    }
    if (end == STEP_EXEC_BROKEN) {
        add(u, DRAW_FROM(u, writes), 0);
    }
    if (draw(u, 3) == 0) {
        add(u, STEP_GET, 0);
        add(u, STEP_PUSH, 0);
    }
    add(u, STEP_MULTI, 0);
    add(u, draw(u, 3) == 0 ? STEP_QUEUE_SCRIPT : STEP_QUEUE_INCR, 0);
    add(u, STEP_QUEUE_PUBLISH, 0);
    add(u, end, 0);
}

static void add_large(struct sim_user *u)
{
    int64_t choice = draw(u, 4);

    if (choice == 0) {
        add_item(u, STEP_LARGE_JOB, &u->owner->users.n_jobs);
    } else if (choice == 1) {
        add(u, STEP_SWAP,
            LARGE_BYTES_MIN + draw(u, SWAP_BYTES_MAX - LARGE_BYTES_MIN));
    } else {
        add(u, STEP_ECHO,
            LARGE_BYTES_MIN + draw(u, ECHO_BYTES_MAX - LARGE_BYTES_MIN));
    }
}

static void add_work(struct sim_user *u)
{
    static const enum sim_step_kind simple[] = {
        STEP_INCR, STEP_INCR,   STEP_SCRIPT,     STEP_GET,
        STEP_GET,  STEP_GET,    STEP_PUSH,       STEP_POP,
        STEP_POP,  STEP_NOTIFY, STEP_WRONG_TYPE, STEP_UNLOGGED_GET};
    struct sim_users *users = &u->owner->users;
    struct sim_user *other = &users->all[draw(u, SIM_USERS_MAX / 4)];
    int64_t percent = draw(u, 100);

    if (percent < 5) {
        if (percent > 0) {
            add(u, STEP_SELECT, SIM_USER_SHARED_DB);
            add_item(u, STEP_PLAIN_JOB, &users->n_jobs);
        }
        add(u, STEP_SELECT, SIM_USER_FIRST_DB + draw(u, 2));
    } else if (percent < 20) {
        add_item(u, percent < 15 ? STEP_LIST_JOB : STEP_ZSET_JOB,
                 &users->n_jobs);
        if (other->id != 0 && sim_user_consumes(other) && draw(u, 3) == 0) {
            other->may_be_killed = true;
            add(u, STEP_KILL, other->id);
        }
    } else if (percent < 38) {
        add_transaction(u);
    } else if (percent < 42 && u->owner->has_large_values) {
        add_large(u);
    } else {
        add(u, DRAW_FROM(u, simple), 0);
    }
}

/* The unread value fills the user's window, so the later replies wait in the
 * node. */
static void plan_backlog(struct sim_user *u)
{
    u->reads_us = u->owner->sim->clock.now_us + BACKLOG_US;
    add(u, STEP_ECHO, ECHO_BYTES_MAX);
    while (u->n_steps < SIM_USER_STEPS_MAX) {
        add(u, STEP_INCR, 0);
    }
}

static void plan_notes(struct sim_user *u)
{
    for (int64_t n = 1 + draw(u, 2) * draw(u, 4); n > 0; n--) {
        if (draw(u, 4) == 0) {
            add(u, STEP_READ_NOTES, u->owner->users.n_notes);
        } else if (n == 1 && u->owner->has_large_values && draw(u, 25) == 0) {
            /* After two, the gateway would not read the end of the input. */
            add_item(u, STEP_LARGE_NOTE, &u->owner->users.n_notes);
        } else {
            add_item(u, draw(u, 4) == 0 ? STEP_SCRIPT_NOTE : STEP_NOTE,
                     &u->owner->users.n_notes);
        }
    }
}

static void plan_pops(struct sim_user *u)
{
    static const enum sim_step_kind list_polls[] = {STEP_LPOP, STEP_RPOP_COUNT,
                                                    STEP_GET};
    static const enum sim_step_kind zset_polls[] = {STEP_ZPOPMIN, STEP_ZMPOP,
                                                    STEP_GET};
    static const enum sim_step_kind list_waits[] = {STEP_BLPOP, STEP_BRPOP,
                                                    STEP_BLMPOP};
    bool is_list = u->role == ROLE_LIST_CONSUMER;

    for (int64_t n = draw(u, 2) * draw(u, 4); n > 0; n--) {
        add(u, is_list ? DRAW_FROM(u, list_polls) : DRAW_FROM(u, zset_polls),
            0);
    }
    if (u->n_steps == 0 || draw(u, 4) == 0) {
        add(u, is_list ? DRAW_FROM(u, list_waits) : STEP_BZPOPMIN, draw(u, 3));
    }
}

void sim_user_plan(struct sim_user *u)
{
    u->n_steps = u->n_sent = u->n_answered = 0;
    if (u->role == ROLE_LISTENER) {
        if (u->heard < 0) {
            add(u, STEP_SUBSCRIBE, 0);
        }
        return;
    }
    if (u->owner->is_ending && !sim_user_consumes(u)) {
        return;
    }
    if (u->db == 0) {
        add(u, STEP_SELECT,
            u->role == ROLE_WRITER ? SIM_USER_FIRST_DB : SIM_USER_SHARED_DB);
        if (draw(u, 3) == 0) {
            add(u, STEP_HELLO, 0);
            return;
        }
    }
    if (u->role == ROLE_RETRIER) {
        plan_notes(u);
    } else if (sim_user_consumes(u)) {
        plan_pops(u);
    } else if (u->owner->has_large_values &&
               draw(u, u->owner->lone_fault == SIM_LONE_SESSION_END ? 5 : 50) ==
                   0) {
        plan_backlog(u);
    } else {
        for (int64_t n = 1 + draw(u, 2) * draw(u, 7); n > 0; n--) {
            add_work(u);
        }
    }
}
