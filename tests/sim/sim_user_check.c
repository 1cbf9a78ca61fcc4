/* Checks each reply that a user gets, and accounts for jobs and notes. */
#include "tests/sim/sim_gateway.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* What is known about a job or a note. */
enum { ITEM_WRITTEN = 1, ITEM_REFUSED = 2, ITEM_SEEN = 4, ITEM_ABANDONED = 8 };

/* The gateway cannot tell this much of a freeze from a late timer. */
enum { FREEZE_SLACK_US = 150 * 1000 };

/* ---- parsing ---- */

/* The number on this line of a reply; 0: it has none. */
static int64_t number_at(struct bytes reply, unsigned line)
{
    char text[128] = "", *at = text;

    memcpy(text, reply.data,
           reply.size < sizeof text ? reply.size : sizeof text - 1);
    for (; line > 0 && at != NULL; line--) {
        at = strchr(at, '\n');
        at = at != NULL ? at + 1 : NULL;
    }
    return at != NULL ? strtoll(at + (*at == ':' || *at == '$'), NULL, 10) : 0;
}

static bool has_text(struct bytes reply, const char *text)
{
    return memmem(reply.data, reply.size, text, strlen(text)) != NULL;
}

/* The number after the next `prefix`, to which `rest` moves; 0: none. */
static int64_t next_item(struct bytes *rest, const char *prefix)
{
    const uint8_t *at = memmem(rest->data, rest->size, prefix, strlen(prefix));

    if (at == NULL) {
        return 0;
    }
    *rest = bytes_after(*rest, (size_t)(at - rest->data) + strlen(prefix));
    return number_at(*rest, 0) % SIM_USER_ITEMS_MAX;
}

static bool is_null(const struct sim_user *u, struct bytes reply)
{
    return u->resp3 ? bytes_is(reply, "_\r\n")
                    : bytes_is(reply, "*-1\r\n") || bytes_is(reply, "$-1\r\n");
}

static bool is_large(struct bytes reply, int64_t size)
{
    struct buffer value = {0};
    bool is_equal;

    COVER(gateway_large_reply);
    sim_user_put_large(&value, (size_t)size);
    is_equal = bytes_compare(reply, buffer_bytes(&value)) == 0;
    buffer_close(&value);
    return is_equal;
}

static bool is_exec(const struct sim_user_step *step)
{
    return step->kind >= STEP_EXEC && step->kind <= STEP_EXEC_BROKEN;
}

static bool is_note(const struct sim_user_step *step)
{
    return step->kind >= STEP_NOTE && step->kind <= STEP_LARGE_NOTE;
}

/* The job or note that a step writes; NULL: none. */
static uint8_t *item_of(struct sim_user *u, const struct sim_user_step *step)
{
    if (step->kind >= STEP_LIST_JOB && step->kind <= STEP_ZSET_JOB) {
        return &u->owner->users.jobs[step->number];
    }
    return is_note(step) ? &u->owner->users.notes[step->number] : NULL;
}

/* ---- errors ---- */

static bool had_outage(const struct sim_user *u, const struct sim_moment *since)
{
    return u->active.n_failovers > since->n_failovers ||
           gateway_unready(u->owner->gateway) != NULL;
}

static bool is_overdue(const struct sim_user *u, const struct sim_moment *since)
{
    uint64_t slack_us =
        1000 + FREEZE_SLACK_US * (u->active.n_freezes - since->n_freezes +
                                  since->ends_freeze);

    return u->owner->may_fail && u->active.awake_us + slack_us >=
                                     since->awake_us + u->owner->wait_ms * 1000;
}

/* A full disk, a limit and SCRIPT KILL refuse writes also without a gateway. */
static bool is_refusal(const struct sim_gateway *g, struct bytes reply)
{
    if (g->sim->faults.slow_until_us != 0 &&
        bytes_starts(reply, bytes_of("-BUSY "))) {
        return true; /* the simulator has made scripts slow */
    }
    return g->sim->faults.n_refusing > 0 &&
           (has_text(reply, "SCRIPT KILL") || has_text(reply, "NOSPACE") ||
            has_text(reply, "OOM") || has_text(reply, "(limit ") ||
            has_text(reply, "EXECABORT"));
}

/* A write that has waited in the leader's queue for the request timeout gets
 * -BUSY if a trial has paused in that time. So do the writes after it. */
static bool is_recalled(const struct sim_user *u, struct bytes reply)
{
    return bytes_starts(reply, bytes_of("-BUSY ")) &&
           u->active.us - u->steps[0].sent.us >= u->owner->timeout_us;
}

static bool follows_lost_leader(const struct sim *sim, unsigned node)
{
    uint64_t leader =
        sim->nodes[node].up ? replica_leader(sim->nodes[node].replica) : 0;

    return leader != 0 && leader != node && leader <= SIM_NODES_MAX &&
           !sim_net_notified(&sim->net, node, (unsigned)leader);
}

/* In an overload, the requests of a user that has given up are dropped. Writes
 * wait that long behind slow ones, or for space on the leader's disk. Reads
 * wait for a backlog of entries whose steps the simulator slows. A follower may
 * also wait that long for a lost leader, before its election timeout. */
static bool is_dropped(const struct sim_user *u, struct bytes reply)
{
    const struct sim *sim = u->owner->sim;

    return u->state == USER_GAVE_UP &&
           (sim->long_write_us > 0 || sim->faults.n_refusing > 0 ||
            sim->backlog_us > u->steps[0].sent.us ||
            follows_lost_leader(sim, u->owner->used_node)) &&
           bytes_starts(reply, bytes_of("-BUSY the node is overloaded"));
}

static bool may_get_error(const struct sim_user *u,
                          const struct sim_user_step *step, struct bytes reply)
{
    const struct sim_gateway *g = u->owner;
    bool is_unknown = bytes_starts(reply, bytes_of("-UNKNOWN "));
    /* It must succeed on a full disk or memory, even if its reply is stored. */
    bool is_read = step->kind == STEP_GET || step->kind == STEP_UNLOGGED_GET;

    if (u->state == USER_GAVE_UP &&
        (is_unknown || bytes_starts(reply, bytes_of("-CLUSTERDOWN ")))) {
        return true;
    }
    if (has_text(reply, "a node refused the write")) {
        return g->sim->faults.n_refusing > 0 &&
               (step->was_refused ||
                (is_exec(step) && g->aborted_us >= u->steps[0].sent.us));
    }
    if (has_text(reply, "a later write has run")) {
        /* The leader has refused to store the reply of a read. */
        return g->sim->faults.n_refusing > 0 && had_outage(u, &step->sent);
    }
    if (has_text(reply, "session")) {
        COVER(gateway_session_lost);
        return g->may_lose_session && had_outage(u, &step->sent) &&
               !sim_step_blocks(step);
    }
    if (has_text(reply, "not served for")) {
        return is_overdue(u, &step->sent);
    }
    return (step->kind == STEP_KILL && is_unknown &&
            had_outage(u, &step->sent)) ||
           (has_text(reply, "EXECABORT") && u->has_error) ||
           is_recalled(u, reply) || is_dropped(u, reply) ||
           (is_read ? is_refusal(g, reply) && has_text(reply, "(limit reply")
                    : is_refusal(g, reply));
}

static bool take_error(struct sim_user *u, const struct sim_user_step *step,
                       struct bytes reply)
{
    struct sim_user_keys *keys = &u->keys[u->db % 2];
    bool is_possible = may_get_error(u, step, reply);
    uint8_t *item = item_of(u, step);

    u->has_error = true;
    if (!bytes_starts(reply, bytes_of("-UNKNOWN "))) {
        if (item != NULL) {
            is_possible &= (*item & ITEM_SEEN) == 0;
            *item |= ITEM_REFUSED;
        }
    } else if (step->kind == STEP_PUSH || step->kind == STEP_POP) {
        keys->length = -1; /* permanently: an element may return at any time */
    } else if (step->kind == STEP_SWAP) {
        keys->swapped = -1;
    } else if (step->kind == STEP_INCR || step->kind == STEP_SCRIPT ||
               is_exec(step)) {
        keys->high++;
    }
    return is_possible;
}

/* ---- other replies; each function returns whether the reply is possible ----
 */

static bool take_count(struct sim_user_keys *keys, int64_t n, bool is_write)
{
    bool fits = n - is_write >= keys->low && n - is_write <= keys->high;

    keys->low = n;
    keys->high = is_write ? n : keys->high;
    return fits;
}

static bool take_exec(struct sim_user *u, const struct sim_user_step *step,
                      struct bytes reply)
{
    if (is_null(u, reply)) {
        return step->kind == STEP_EXEC_BROKEN ||
               (step->kind == STEP_EXEC_WATCHED &&
                (u->active.n_gaps > u->watched.n_gaps ||
                 is_overdue(u, &u->watched)));
    }
    if (step[-2].kind == STEP_QUEUE_SCRIPT &&
        bytes_starts(reply, bytes_of("*2\r\n-OOM "))) {
        /* As in Redis, only the script fails. */
        return is_refusal(u->owner, reply) &&
               !(step->kind == STEP_EXEC_BROKEN && u->has_broken_watch);
    }
    if (step->kind == STEP_EXEC_WATCHED && had_outage(u, &u->watched)) {
        COVER(gateway_watch_kept);
    }
    return !(step->kind == STEP_EXEC_BROKEN && u->has_broken_watch) &&
           bytes_starts(reply, bytes_of("*2\r\n")) &&
           take_count(&u->keys[u->db % 2], number_at(reply, 1), true);
}

static bool take_jobs(struct sim_user *u, const struct sim_user_step *step,
                      struct bytes reply)
{
    struct sim_users *users = &u->owner->users;
    int64_t job;

    if (!has_text(reply, "job:")) {
        /* The gateway counts in milliseconds. */
        return (is_null(u, reply) || bytes_is(reply, "*0\r\n")) &&
               (!sim_step_blocks(step) || u->state == USER_GAVE_UP ||
                (step->number > 0 && u->active.us - step->sent.us >=
                                         (uint64_t)step->number * 990 * 1000));
    }
    while ((job = next_item(&reply, "job:")) > 0) {
        char score[32];

        (void)snprintf(score, sizeof score, "%" PRId64 ".5\r\n", job);
        if (job > users->n_jobs || (users->jobs[job] & ~ITEM_WRITTEN) != 0 ||
            (u->role == ROLE_ZSET_CONSUMER && !has_text(reply, score))) {
            return false;
        }
        users->jobs[job] |= ITEM_SEEN;
    }
    return u->state != USER_GAVE_UP; /* nobody would read the job */
}

/* The list has its notes once each, in the order in which they were sent. */
static bool take_notes(struct sim_user *u, const struct sim_user_step *step,
                       struct bytes reply)
{
    struct sim_users *users = &u->owner->users;
    int64_t next = next_item(&reply, "note:");

    if (u->state == USER_GAVE_UP) {
        return true; /* it is concurrent with the writes of its successor */
    }
    for (int64_t note = users->first_note; note <= step->number; note++) {
        if ((users->notes[note] &
             (note == next ? ITEM_REFUSED : ITEM_WRITTEN | ITEM_SEEN)) != 0) {
            sim_trace(u->owner->sim, "u%u expects note %" PRId64 " otherwise",
                      u->id, note);
            return false;
        }
        if (note == next) {
            users->notes[note] |= ITEM_SEEN;
            next = next_item(&reply, "note:");
        }
    }
    return next == 0;
}

static bool take_reply(struct sim_user *u, const struct sim_user_step *step,
                       struct bytes reply)
{
    struct sim_users *users = &u->owner->users;
    struct sim_user_keys *keys = &u->keys[u->db % 2], was = *keys;
    int64_t n = number_at(reply, 0);

    switch (step->kind) {
    case STEP_INCR:
    case STEP_SCRIPT:
        return take_count(keys, n, true);
    case STEP_GET:
        return take_count(keys, number_at(reply, 1), false) &&
               (keys->low > 0 || is_null(u, reply));
    case STEP_UNLOGGED_GET:
        return take_count(keys, number_at(reply, 1), false);
    case STEP_PUSH:
        return was.length < 0 || n == ++keys->length;
    case STEP_POP:
        keys->length -= was.length > 0;
        return was.length < 0 || is_null(u, reply) == (was.length == 0);
    case STEP_WRONG_TYPE:
        return bytes_is(reply, ":0\r\n") ? was.low == 0
                                         : was.high > 0 && reply.data[0] == '-';
    case STEP_SELECT:
        u->db = (unsigned)step->number;
        return bytes_is(reply, "+OK\r\n");
    case STEP_NOTIFY:
        users->published = n > users->published ? n : users->published;
        return n > 0;
    case STEP_ECHO:
        return is_large(reply, step->number);
    case STEP_SWAP:
        keys->swapped = step->number;
        return is_null(u, reply)
                   ? was.swapped <= 0
                   : is_large(reply, was.swapped < 0 ? n : was.swapped);
    case STEP_KILL:
        return reply.data[0] == ':';
    case STEP_FLICKER:
        return bytes_is(reply, ":1\r\n");
    case STEP_WATCH:
        u->watched = step->sent;
        return bytes_is(reply, "+OK\r\n");
    case STEP_MULTI:
        u->has_error = false;
        return bytes_is(reply, "+OK\r\n");
    case STEP_REWRITE:
        return bytes_is(reply, "+OK\r\n");
    case STEP_QUEUE_INCR:
    case STEP_QUEUE_SCRIPT:
    case STEP_QUEUE_PUBLISH:
        return bytes_is(reply, "+QUEUED\r\n");
    case STEP_EXEC:
    case STEP_EXEC_WATCHED:
    case STEP_EXEC_BROKEN:
        return take_exec(u, step, reply);
    case STEP_LIST_JOB:
    case STEP_PLAIN_JOB:
    case STEP_LARGE_JOB:
    case STEP_ZSET_JOB:
    case STEP_NOTE:
    case STEP_SCRIPT_NOTE:
    case STEP_LARGE_NOTE:
        *item_of(u, step) |= u->state != USER_GAVE_UP ? ITEM_WRITTEN : 0;
        return n > 0;
    case STEP_READ_NOTES:
        return take_notes(u, step, reply);
    case STEP_SUBSCRIBE:
        u->heard = 0;
        return has_text(reply, "subscribe");
    case STEP_HELLO:
        u->resp3 = true;
        return reply.data[0] == '%';
    default:
        return take_jobs(u, step, reply);
    }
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
    struct sim_user_step *step = &u->steps[u->n_answered];

    if (u->n_answered == u->n_sent) {
        return take_message(u, reply);
    }
    u->n_answered++;
    if (reply.data[0] == '-' &&
        !(step->kind == STEP_WRONG_TYPE && has_text(reply, "WRONGTYPE"))) {
        return take_error(u, step, reply);
    }
    COVER(gateway_reply);
    u->owner->users.n_replies++;
    /* Before STEP_EXEC_BROKEN, the step after WATCH writes a watched key. */
    if (step->kind == STEP_WATCH ||
        (step > u->steps && step[-1].kind == STEP_WATCH)) {
        u->has_broken_watch = step->kind != STEP_WATCH;
    }
    return take_reply(u, step, reply);
}

void sim_user_check_reply(struct sim_user *u, struct bytes reply)
{
    struct sim *sim = u->owner->sim;
    bool is_possible = u->state != USER_BROKEN && take(u, reply);
    char text[ERR_MESSAGE_MAX];

    if (sim->options.trace || !is_possible) {
        err_escape(text, sizeof text, reply.data, reply.size);
        sim_trace(sim, "u%u gets %s", u->id, text);
    }
    if (!is_possible) {
        sim_fail(sim, "gateway: user %u cannot get %s", u->id, text);
    }
}

/* ---- users that leave ---- */

void sim_user_check_close(const struct sim_user *u)
{
    /* As in Redis, a blocked client whose input ends gets no reply. */
    bool is_served =
        u->n_answered == u->n_sent || sim_step_blocks(&u->steps[u->n_answered]);

    if (u->state >= USER_GAVE_UP || (is_served && u->owner->is_stopping)) {
        return;
    }
    if (is_served && u->state == USER_HALF_CLOSED) {
        COVER(gateway_pipe_served);
    } else if (u->role == ROLE_LISTENER) {
        COVER(gateway_subscriber_closed);
    } else if (u->may_be_killed) {
        COVER(gateway_client_killed);
    } else {
        sim_fail(u->owner->sim, "gateway: user %u is closed", u->id);
    }
}

void sim_user_abandon(struct sim_user *u)
{
    for (unsigned i = u->n_answered; i < u->n_sent; i++) {
        if (is_note(&u->steps[i])) {
            u->owner->users.notes[u->steps[i].number] |= ITEM_ABANDONED;
        }
    }
}

void sim_users_check_sent(struct sim_gateway *g, struct bytes data)
{
    int64_t note;

    while ((note = next_item(&data, "note:")) > 0) {
        if ((g->users.notes[note] & ITEM_ABANDONED) != 0) {
            sim_fail(g->sim, "gateway: abandoned note %" PRId64 " is sent",
                     note);
        }
    }
}

/* ---- the end ---- */

uint64_t sim_users_count_pops(const struct sim_gateway *g)
{
    uint64_t n = 0;

    for (const struct sim_user *u = g->users.all;
         u < g->users.all + SIM_USERS_MAX; u++) {
        for (unsigned i = u->n_answered; u->id != 0 && i < u->n_sent; i++) {
            n += sim_step_pops(&u->steps[i]);
        }
    }
    return n;
}

static bool has_empty_queues(struct sim *sim)
{
    const struct sim_node *leader = sim_leader(sim);
    struct store *store;

    if (leader == NULL ||
        !machine_is_committed(replica_machine(leader->replica))) {
        return false;
    }
    store = machine_store(replica_machine(leader->replica));
    return store_get(store, SIM_USER_SHARED_DB, bytes_of("glist")) == NULL &&
           store_get(store, SIM_USER_SHARED_DB, bytes_of("gzset")) == NULL;
}

const char *sim_users_missing(const struct sim_gateway *g)
{
    static char text[64];
    const struct sim_users *users = &g->users;
    uint64_t n_excused =
        SIM_USER_POP_MAX *
        (users->n_lost_pops + gateway_get_stats(g->gateway).n_elements_lost);

    for (const struct sim_user *u = users->all; u < users->all + SIM_USERS_MAX;
         u++) {
        if (u->id != 0 &&
            (u->state != USER_OPEN ||
             (!sim_user_consumes(u) && u->n_answered < u->n_steps))) {
            (void)snprintf(text, sizeof text, "user %u waits", u->id);
            return text;
        }
        if (u->id != 0 && u->role == ROLE_LISTENER && u->heard != 0 &&
            u->heard < users->published) {
            return "a listener lacks messages";
        }
    }
    if (!has_empty_queues(g->sim)) {
        return "a job is not taken";
    }
    for (int64_t job = 1; job <= users->n_jobs; job++) {
        if (users->jobs[job] == ITEM_WRITTEN && n_excused-- == 0) {
            (void)snprintf(text, sizeof text, "job %" PRId64 " is lost", job);
            return text;
        }
    }
    return NULL;
}

void sim_users_write_off_jobs(struct sim_gateway *g)
{
    for (int64_t job = 1; job <= g->users.n_jobs; job++) {
        g->users.jobs[job] &= (uint8_t)~ITEM_WRITTEN;
    }
    g->users.n_lost_pops = 0;
}
