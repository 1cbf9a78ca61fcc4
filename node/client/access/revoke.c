/* Checks unanswered requests again after their user has lost rights. */
#include "node/client/access/revoke.h"

#include "node/client/client.h"
#include "node/resp/resp.h"

/* The work of all checks after one change. Requests beyond it are refused. */
enum { STEPS_MAX = 16 * SERVICE_STEP_BUDGET };

static const struct access_user *user_of(const struct request *r)
{
    return (const struct access_user *)r->user;
}

static bool has_lost_rights(const struct request *r)
{
    return r->state != REQUEST_DONE && r->user != NULL &&
           user_of(r)->change != ACCESS_KEPT;
}

/* Whether r may run with these arguments. False after writing an error. */
static bool is_allowed(const struct request *r, uint32_t argc,
                       const struct bytes *argv, struct buffer *error)
{
    enum rights_result result = RIGHTS_TOO_SLOW;
    struct bytes denied = {NULL, 0};
    uint64_t n_steps = SERVICE_ARGUMENT_STEPS;

    if (r->core->steps_used < STEPS_MAX) {
        result = rights_check(&user_of(r)->rights, r->command, argc, argv,
                              &denied, &n_steps);
    }
    core_charge_work(r->core, n_steps);
    if (result != RIGHTS_ALLOWED) {
        access_refuse(r->core, r->session, result, r->command, argc, argv,
                      denied, error);
    }
    return result == RIGHTS_ALLOWED;
}

/* w: the write of r, or NULL. False after writing an error. */
static bool may_continue(const struct request *r, const struct write *w,
                         struct buffer *error)
{
    struct proposal p;
    bool allowed = false;

    if (user_of(r)->change == ACCESS_DELETED) {
        resp_error(error, "NOPERM the user has been deleted");
    } else if (r->command->code == COMMAND_CODE_EXEC) {
        resp_error(error, TRANSACTION_ERROR_ABORTED);
    } else if (w == NULL) {
        allowed = request_is_login(r) || is_allowed(r, r->argc, r->argv, error);
    } else if (proposal_decode(w->payload, w->size, &p) == 0) {
        /* A stored read has one command, and a shared attempt equal ones. */
        struct byte_reader commands = byte_reader(p.transaction.commands.data,
                                                  p.transaction.commands.size);

        allowed = is_allowed(r,
                             p.kind == PROPOSAL_COMMAND
                                 ? p.argc
                                 : transaction_next(&commands, p.argv),
                             p.argv, error);
        proposal_clear(&p);
    } else {
        resp_error(error, "ERR out of memory");
    }
    return allowed;
}

/* Whether r can still be refused with an error; otherwise its session must be
 * closed. A push by which a gateway returns undelivered elements
 * (relay.restores) cannot. A write can if the leader also checks it for a
 * change of its user (may_name_user). */
static bool can_take_error(const struct request *r, const struct write *w)
{
    if (user_of(r)->change == ACCESS_DELETED ||
        (r->session->relay != NULL && r->session->relay->restores)) {
        return false;
    }
    if (w != NULL) {
        return w->may_name_user;
    }
    return r->state != REQUEST_BLOCKED && r->state != REQUEST_OPERATING &&
           !(r->kind == REQUEST_LATER && r->state == REQUEST_READY);
}

void revoke_check(struct request *r)
{
    struct core *s = r->core;
    const struct write *w =
        r->state == REQUEST_WRITING ? forward_find(s, r->write_id) : NULL;
    struct buffer error = {0};

    if (r->user == NULL || may_continue(r, w, &error)) {
        return;
    }
    if (r->session != NULL && !can_take_error(r, w)) {
        session_kill(r->session);
    }
    if (w != NULL ? w->may_name_user : can_take_error(r, NULL)) {
        if (w != NULL) {
            (void)forward_remove(s, r->write_id);
        }
        buffer_move(&r->reply, &error);
        request_done(r);
    }
    buffer_close(&error);
}

/* Whether r may be a part of the attempt of an equal pop that has passed. */
static bool shares_attempt(const struct request *r)
{
    const struct request *previous =
        LIST_ITEM(r->link.previous, struct request, link);

    return r->repeats_previous && previous != NULL &&
           previous->state != REQUEST_DONE;
}

/* r may be freed. */
static void check(struct request *r)
{
    if (!has_lost_rights(r) || shares_attempt(r)) {
        return;
    }
    if (request_can_split(r) && user_of(r)->change != ACCESS_DELETED) {
        request_set_split(r);
    } else {
        revoke_check(r);
    }
}

void revoke_requests(struct core *s)
{
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        request_detach_all(at);
        LIST_FOR_EACH (struct request, r, &at->requests.list, link) {
            check(r);
        }
    }
    /* The writes of closed sessions, and the pops of blocked clients. */
    for (uint64_t id = s->forward.first_id; id < s->forward.end_id; id++) {
        const struct write *w = forward_find(s, id);

        if (w != NULL && w->request->session == NULL) {
            check(w->request);
        }
    }
}
