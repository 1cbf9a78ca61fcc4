/* The operation of SCRIPT KILL, and the leader's part of it. */
#include "node/admin/script_kill.h"

#include "node/resp/resp.h"
#include "node/session/core.h"

#define ERROR_NOT_BUSY "NOTBUSY No scripts in execution right now."

struct script_kill {
    struct operation operation;
    uint64_t id;   /* matches the leader's result to this request */
    uint64_t term; /* the term whose leader was asked; 0: none yet */
    uint64_t deadline_ms;
};

static struct script_kill *kill_of(struct operation *o)
{
    return (struct script_kill *)o;
}

/* Answer the client. `status` is the result of replica_kill_script on the
 * leader: 0 if a script was stopped. */
static void conclude(struct operation *o, int status)
{
    if (status == 0) {
        resp_simple(&o->request->reply, "OK");
    } else {
        resp_error(&o->request->reply, ERROR_NOT_BUSY);
    }
    operation_done(o);
}

static void expire(struct operation *o)
{
    struct core *s = o->request->core;

    if (kill_of(o)->term != 0) {
        s->stats.n_unknown++;
        resp_error(&o->request->reply,
                   "UNKNOWN the leader has not confirmed SCRIPT KILL");
    } else {
        s->stats.n_clusterdown++;
        resp_error(&o->request->reply,
                   "CLUSTERDOWN no leader is reachable; retry");
    }
    operation_done(o);
}

static void kill_poll(struct operation *o)
{
    struct script_kill *k = kill_of(o);
    struct core *s = o->request->core;
    uint64_t leader = replica_leader(s->replica), now = core_now_ms(s);
    const struct wire_message m = {
        .type = WIRE_KILL, .as.stop = {k->id, replica_term(s->replica), 0}};

    if (replica_is_leader(s->replica)) {
        conclude(o, replica_kill_script(s->replica));
    } else if (s->drained || now >= k->deadline_ms) {
        expire(o);
    } else if (leader != 0 && core_level(s) < LEVEL_4) {
        resp_error(&o->request->reply,
                   ERROR_NOT_BUSY " Below feature level 4, only the "
                                  "leader can kill a script.");
        operation_done(o);
    } else {
        if (leader != 0 && k->term != m.as.stop.term &&
            core_send(s, leader, &m, NULL, 0)) {
            k->term = m.as.stop.term;
        }
        operation_due(o, now + SERVICE_RETRY_MS);
    }
}

static void begin(struct request *r)
{
    struct core *s = r->core;
    struct script_kill *k = operation_new(r, sizeof *k, kill_poll, NULL);

    if (k != NULL) {
        k->id = s->io.random(s->io.ctx);
        k->deadline_ms = core_now_ms(s) + s->options.request_timeout_ms;
        kill_poll(&k->operation);
    }
}

const struct handler script_kill_handler = {
    .begin = begin,
    .passes_snapshot = true,
    .passes_work = true,
};

/* As leader, stop the running script for a follower and send the result. A node
 * that does not lead in that term sends nothing; the follower then asks the new
 * leader. */
static void receive_kill(struct core *s, const struct wire_message *m)
{
    struct wire_message result = {.type = WIRE_KILL_RESULT,
                                  .as.stop = m->as.stop};

    if (replica_is_leader(s->replica) &&
        m->as.stop.term == replica_term(s->replica)) {
        result.as.stop.status = replica_kill_script(s->replica);
        (void)core_send(s, m->from, &result, NULL, 0);
    }
}

void script_kill_message(struct core *s, const struct wire_message *m)
{
    struct operation *o;

    if (s->replica == NULL || s->stopping) {
        return;
    }
    if (m->type == WIRE_KILL) {
        receive_kill(s, m);
        return;
    }
    o = operation_find(s, NULL, kill_poll);
    while (o != NULL && kill_of(o)->id != m->as.stop.request_id) {
        o = operation_find(s, o, kill_poll);
    }
    if (o != NULL && kill_of(o)->term == m->as.stop.term) {
        conclude(o, m->as.stop.status);
    }
}
