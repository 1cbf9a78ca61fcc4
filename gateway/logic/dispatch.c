/* Sends the calls of a client over the active link, and repeats them on the
 * next one.
 *
 * Invariant: while a write is on the link, each unanswered call before it is a
 * write whose reply the cluster stores, or belongs to a transaction that is
 * such a write. So after a failover, this file answers the calls through the
 * last stored reply. All later calls have had no effect, and are sent again. */
#include "gateway/logic/private.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/command/channels.h"

enum {
    /* A client sends no more while this many calls or bytes are unanswered. */
    CALLER_CALLS_MAX = 1024,
    CALLER_BYTES_MAX = 1024 * 1024,
    /* The same for all clients together. A client without unanswered calls has
     * twice this limit, and none for a call of at most SMALL_BYTES. */
    LINK_BYTES_MAX = 32 * 1024 * 1024,
    SMALL_BYTES = 4096,
    /* Before its login, a client may send SMALL_BYTES and SMALL_ARGS. */
    SMALL_ARGS = 32,
    FRAME_BYTES = 64, /* of a request, around its arguments */
    REPORT_BYTES = LINK_WINDOW_BYTES / 4
};

static void put_signal(struct caller *c, enum link_up_kind kind,
                       uint64_t number)
{
    node_put(c->gateway->active,
             &(struct link_head){.kind = (uint8_t)kind,
                                 .client = c->by_id.hash,
                                 .number = number},
             0, (struct bytes){NULL, 0});
}

/* ---- leaving a link ---- */

static void release_window(struct gateway *g, uint64_t bytes)
{
    g->sent_bytes -= bytes;
    g->wakes_all |= g->lacks_window;
    g->lacks_window = false;
}

static void uncount_sent(struct caller *c, const struct call *call)
{
    struct gateway *g = c->gateway;

    c->n_sent--;
    c->n_sent_writes -= call->is_write;
    c->n_holding -= call->holds_writes;
    c->sent_bytes -= call->size;
    g->n_sent--;
    release_window(g, call->size);
}

static void end_restoring(struct caller *c)
{
    if (c->restoring_bytes > 0) {
        release_window(c->gateway, c->restoring_bytes);
        c->restoring_bytes = 0;
    }
}

void dispatch_detach(struct caller *c)
{
    struct gateway *g = c->gateway;

    if (c->stage == CALLER_DETACHED) {
        return;
    }
    if (g->active != NULL) {
        put_signal(c, LINK_CLOSE, 0);
    }
    for (struct call *call = caller_first(c); call != c->unsent;
         call = call_after(call)) {
        uncount_sent(c, call);
        if (!call->is_in_doubt) {
            lease_release_slot(g, call);
        }
    }
    table_remove(&g->by_id, &c->by_id);
    g->n_sent -= c->n_restoring;
    end_restoring(c);
    c->unsent = caller_first(c);
    c->stage = CALLER_DETACHED;
    c->n_restoring = c->n_optional = c->n_unreported = 0;
    c->sent_input = LINK_INPUT_OPEN;
    caller_wake(c);
}

void dispatch_link_lost(struct caller *c, uint64_t served_ms)
{
    for (struct call *call = caller_first(c); call != c->unsent;
         call = call_after(call)) {
        call->is_in_doubt = call->sequence != 0 || call->is_single_try;
        c->n_in_doubt += call->is_in_doubt;
        /* Restart the time limit, because the node may have worked on the call.
         * Do so only once, so that a call which ends every link does fail. */
        if ((call->is_blocking || !call->has_lost_link) &&
            served_ms > call->waiting_ms) {
            call->waiting_ms = served_ms;
        }
        call->has_lost_link = true;
    }
    if (caller_first(c) != c->unsent && caller_first(c)->is_blocking) {
        c->progress_ms = served_ms;
    }
    dispatch_detach(c);
    if (c->has_sent_end || c->settings.is_monitor) {
        caller_finish(c, c->has_sent_end ? NULL : "monitor");
    }
}

/* ---- answers without a node ---- */

static void fail_first(struct caller *c, const char *cause)
{
    char text[ERR_MESSAGE_MAX];
    bool may_have_run = caller_first(c)->is_in_doubt;

    (void)snprintf(
        text, sizeof text,
        may_have_run
            ? "-UNKNOWN the write may or may not have been applied: %s\r\n"
            : "-CLUSTERDOWN %s; retry\r\n",
        cause);
    c->gateway->stats.n_unknown += may_have_run;
    c->gateway->stats.n_clusterdown += !may_have_run;
    caller_answer(c, bytes_of(text));
}

static void clear_doubt(struct caller *c, struct call *call)
{
    c->n_in_doubt -= call->is_in_doubt;
    call->is_in_doubt = false;
    lease_release_slot(c->gateway, call);
}

/* A stored null does not answer a blocking call. XREADGROUP stores one if its
 * attempt changes the group but finds no entry, and must then wait on. */
static bool has_stored_reply(const struct call *call)
{
    struct bytes reply = buffer_bytes(&call->stored);

    return reply.size > 0 &&
           !(call->is_blocking &&
             (bytes_is(reply, "*-1\r\n") || bytes_is(reply, "$-1\r\n")));
}

/* Whether the gateway cannot find out any more if a write has run. */
static bool is_lost(const struct gateway *g, const struct call *call)
{
    return call->sequence != 0 &&
           (call->session != g->lease.session || call->stored.failed);
}

/* Answer the first call, which must not be sent again: this call or a later one
 * has run, or may have. A write without a stored reply was refused by a node.
 */
static void answer_past(struct caller *c)
{
    struct call *call = caller_first(c);
    struct buffer reply = call->stored;

    if (has_stored_reply(call) && !reply.failed) {
        buffer_init(&call->stored);
        if (c->settings.resp3) {
            resp3_convert(&reply, 0);
        }
        c->gateway->stats.n_recovered++;
        c->gateway->lease.large_bytes += buffer_size(&reply);
        c->progress_ms = gateway_now_ms(c->gateway);
        (call->role == CALL_EXEC ? locals_answer
                                 : caller_answer)(c, buffer_bytes(&reply));
        buffer_close(&reply);
    } else if (call->role == CALL_MULTI || call->role == CALL_QUEUED) {
        caller_answer(
            c, bytes_of(call->role == CALL_MULTI ? "+OK\r\n" : "+QUEUED\r\n"));
    } else if (is_lost(c->gateway, call)) {
        fail_first(c, "the session of the gateway has ended");
    } else {
        clear_doubt(c, call);
        fail_first(c, "a node refused the write, and its error was lost");
    }
}

void dispatch_resolve(struct caller *c)
{
    uint64_t n = 0, n_past = 0;

    if (c->n_in_doubt == 0) {
        return;
    }
    LIST_FOR_EACH (struct call, call, &c->calls, link) {
        n++;
        if (call->is_in_doubt &&
            (has_stored_reply(call) || is_lost(c->gateway, call))) {
            n_past = n;
        }
    }
    for (; n_past > 0 && !c->is_finished; n_past--) {
        answer_past(c);
    }
    LIST_FOR_EACH (struct call, call, &c->calls, link) {
        if (call->is_in_doubt && !call->is_single_try) {
            buffer_close(&call->stored);
            clear_doubt(c, call);
        }
    }
}

/* Fail the first call. That may abort or end a transaction, so the client is
 * detached, and the node gets its state again. */
static void fail_unsent(struct caller *c, const char *cause)
{
    dispatch_detach(c);
    fail_first(c, cause);
}

static bool is_local(const struct call *call)
{
    return call->role == CALL_LOCAL || call->role == CALL_FINAL;
}

static void answer_local(struct caller *c)
{
    struct bytes rest = call_args(caller_first(c)), arg;

    (void)call_next_arg(&rest, &arg);
    caller_answer(c, arg);
}

/* Whether an overdue call succeeds instead of failing, because the requests
 * after it rely on it. The next node gets it with the client's other settings;
 * a WATCH then makes EXEC return null. */
static bool needs_no_node(const struct caller *c, const struct call *call)
{
    struct bytes rest = call_args(call), arg;
    unsigned db;

    if (call->role == CALL_PLAIN && call->is_setting &&
        call->command->code == COMMAND_CODE_SELECT) {
        (void)call_next_arg(&rest, &arg);
        return call_next_arg(&rest, &arg) && command_parse_db(arg, &db, NULL);
    }
    return call->role == CALL_MULTI ||
           (call->role == CALL_WATCH &&
            list_is_empty(&c->settings.transaction));
}

void dispatch_expire(struct caller *c)
{
    const struct gateway *g = c->gateway;
    const struct call *call;
    char cause[ERR_MESSAGE_MAX / 2];
    /* The calls after a failed setting, such as a login, must not run. */
    bool has_failed_setting = false;

    while ((call = caller_first(c)) != NULL && call == c->unsent) {
        uint64_t since_ms = call->waiting_ms > c->progress_ms ? call->waiting_ms
                                                              : c->progress_ms;
        const char *unready;

        if (is_local(call)) {
            answer_local(c);
            continue;
        }
        if (!has_failed_setting &&
            gateway_now_ms(g) < since_ms + g->options.wait_ms) {
            break;
        }
        if (!has_failed_setting && needs_no_node(c, call)) {
            dispatch_detach(c);
            caller_answer(c, bytes_of("+OK\r\n"));
            continue;
        }
        has_failed_setting |= call->is_setting && call->role == CALL_PLAIN;
        unready = gateway_unready(g);
        (void)snprintf(cause, sizeof cause,
                       "not served for %" PRIu64 " ms (%s)", g->options.wait_ms,
                       unready != NULL ? unready : "no node has answered");
        fail_unsent(c, cause);
    }
}

/* ---- sending ---- */

static bool is_anonymous(const struct caller *c, const struct node *node)
{
    return (node->flags & LINK_NEEDS_LOGIN) != 0 &&
           c->settings.calls[SETTING_LOGIN] == NULL;
}

static void open_on(struct caller *c, struct node *node)
{
    const struct settings *s = &c->settings;
    const struct call *login = s->calls[SETTING_LOGIN];
    struct gateway *g = c->gateway;
    struct link_head head = {
        .kind = LINK_OPEN,
        .flags = (list_is_empty(&s->subscribed) ? 0 : LINK_RESUMES) |
                 (s->has_written || c->n_in_doubt > 0 ? LINK_WROTE : 0),
        .client = ++g->last_id};

    if (!table_add(&g->by_id, &c->by_id, head.client)) {
        caller_finish(c, "memory");
        return;
    }
    c->stage = CALLER_OPENED;
    node_put_text(node, &head, bytes_of(c->address));
    if (login != NULL) {
        head = (struct link_head){.kind = LINK_REQUEST, .client = head.client};
        node_put(node, &head, login->argc, call_args(login));
        c->n_restoring++;
        g->n_sent++;
    }
}

static bool has_write_in_doubt(const struct caller *c)
{
    for (const struct call *call = caller_first(c);
         call != NULL && c->n_in_doubt > 0; call = call_after(call)) {
        if (call->is_in_doubt && !call->is_single_try) {
            return true;
        }
    }
    return false;
}

/* Restoring copies an open transaction, so a large one needs the window of the
 * link. False: the client must wait. */
static bool begin_restoring(struct caller *c)
{
    struct gateway *g = c->gateway;

    if (list_is_empty(&c->settings.transaction) ||
        c->settings.memory <= SMALL_BYTES) {
        return true;
    }
    if (g->sent_bytes >= (uint64_t)2 * LINK_BYTES_MAX) {
        g->lacks_window = true;
        return false;
    }
    c->restoring_bytes = c->settings.memory;
    g->sent_bytes += c->restoring_bytes;
    return true;
}

/* Open the client on a node, and restore its settings there. Returns whether
 * that is complete. */
static bool attach(struct caller *c, struct node *node)
{
    bool is_trusted = (node->flags & LINK_TRUSTED) != 0;
    uint64_t n;

    if (c->stage == CALLER_RESTORED) {
        return c->n_restoring == 0;
    }
    if (is_anonymous(c, node) && c->settings.memory > 0) {
        caller_finish(c, "login");
        return false;
    }
    if (c->stage == CALLER_DETACHED && node_has_budget(node) &&
        (is_trusted || c->unsent != NULL || !is_anonymous(c, node))) {
        open_on(c, node);
    }
    if (c->stage == CALLER_DETACHED || has_write_in_doubt(c) ||
        (!is_trusted && !is_anonymous(c, node)) || !begin_restoring(c)) {
        return false;
    }
    n = settings_restore(c, node, &c->n_optional);
    c->n_restoring += n;
    c->gateway->n_sent += n;
    c->stage = CALLER_RESTORED;
    return c->n_restoring == 0;
}

static bool has_window(struct caller *c, const struct call *call)
{
    struct gateway *g = c->gateway;

    /* Send nothing after a blocking call: it would occupy the window of the
     * link for as long as that call waits. */
    if (c->n_sent >= CALLER_CALLS_MAX || c->sent_bytes >= CALLER_BYTES_MAX ||
        (c->n_sent > 0 &&
         LIST_ITEM(call->link.previous, struct call, link)->is_blocking)) {
        return false;
    }
    if (c->n_sent > 0 ? g->sent_bytes >= LINK_BYTES_MAX
                      : g->sent_bytes >= (uint64_t)2 * LINK_BYTES_MAX &&
                            call->size > SMALL_BYTES) {
        g->lacks_window = true;
        return false;
    }
    return true;
}

/* The error for a call that is too large to send, because the node would close
 * the whole link; NULL: the call may be sent. */
static const char *refusal_of(const struct caller *c, const struct node *node,
                              const struct call *call)
{
    if (is_anonymous(c, node) &&
        (call->size > SMALL_BYTES || call->argc > SMALL_ARGS)) {
        return "NOAUTH Authentication required.";
    }
    return call->size + FRAME_BYTES > c->gateway->request_max
               ? "ERR request is too large" LIMIT_MARK_REQUEST
               : NULL;
}

/* Put a stamp for a write into its frame. False: the write must wait. */
static bool stamp(struct caller *c, struct call *call, struct link_head *head)
{
    struct gateway *g = c->gateway;

    if (!lease_is_ready(g) || !lease_take_slot(g, call, c->n_sent_writes > 0)) {
        return false;
    }
    /* A watching or aborted EXEC may fail without an entry. A write that is
     * alone may skip its entry too, if later writes wait for it. */
    call->holds_writes |=
        (call->role == CALL_EXEC &&
         (c->settings.is_watching || c->settings.is_aborted)) ||
        (call_after(call) == NULL && c->n_sent_writes == 0);
    head->flags = call->holds_writes ? LINK_LAST : 0;
    head->number = call->sequence;
    head->slot = call->slot;
    return true;
}

/* Whether a subscription must wait until the session is open. The nodes keep
 * messages for a failover only while a session exists. */
static bool awaits_lease(struct caller *c, const struct call *call)
{
    return call->is_setting && channels_subscribes(call->command) &&
           !lease_is_ready(c->gateway) &&
           buffer_size(&c->gateway->lease.refusal) == 0;
}

/* Send the first unsent call. False: the call must wait. */
static bool send_next(struct caller *c, struct node *node)
{
    struct gateway *g = c->gateway;
    struct call *call = c->unsent;
    const char *refusal = refusal_of(c, node, call);
    struct link_head head = {
        .kind = call->role == CALL_REFUSED ? LINK_REFUSE : LINK_REQUEST,
        .flags = call->role == CALL_QUEUED ? LINK_QUEUED : 0,
        .client = c->by_id.hash};

    if (is_local(call) || call->is_in_doubt || !has_window(c, call) ||
        !node_has_budget(node) ||
        (c->n_holding > 0 && (call->is_write || refusal != NULL))) {
        return false;
    }
    if (refusal == NULL && !is_anonymous(c, node) &&
        (call->is_write ? !stamp(c, call, &head) : awaits_lease(c, call))) {
        return false;
    }
    if (call->is_blocking && call->was_sent) {
        uint64_t ms = gateway_now_ms(g) - call->first_ms;

        head.small = ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
    }
    /* After a failover, the clients block again in the order of this list. */
    if (call->is_blocking && !call->was_sent) {
        list_remove(&g->callers, &c->link);
        list_append(&g->callers, &c->link);
    }
    if (refusal != NULL) {
        call->holds_writes = true;
        head.kind = LINK_REFUSE;
        node_put_text(node, &head, bytes_of(refusal));
    } else {
        node_put(node, &head, call->argc, call_args(call));
    }
    g->stats.n_repeated += call->was_sent;
    call->was_sent = true;
    c->unsent = call_after(call);
    c->n_sent++;
    c->n_sent_writes += call->is_write;
    c->n_holding += call->holds_writes;
    c->sent_bytes += call->size;
    g->n_sent++;
    g->sent_bytes += call->size;
    return true;
}

/* Answer the first call if it will never be sent. False: it may yet be sent. */
static bool answer_unsendable(struct caller *c)
{
    const struct lease *l = &c->gateway->lease;
    const struct call *call = caller_first(c);

    if (call == NULL || call != c->unsent) {
        return false;
    }
    if (is_local(call)) {
        answer_local(c);
    } else if (call->is_in_doubt && call->is_single_try) {
        fail_unsent(c, "the node failed before it replied");
    } else if (call->is_write && c->n_in_doubt == 0 && !l->is_current &&
               c->stage == CALLER_RESTORED && c->n_restoring == 0 &&
               buffer_size(&l->refusal) > 0) {
        dispatch_detach(c);
        caller_answer(c, buffer_bytes(&l->refusal));
    } else {
        return false;
    }
    return true;
}

/* Finish an ending client that has no call left, or only waits for elements. If
 * its blocking call is on the link, ask the node to end the wait. The node then
 * sends the reply, or puts back the elements that it has taken. */
static void end_if_due(struct caller *c)
{
    const struct call *call = caller_first(c);

    if (!caller_is_ending(c) || c->is_finished) {
        return;
    }
    if (call == NULL ||
        (call->is_blocking && call == c->unsent && !call->is_in_doubt)) {
        caller_finish(c, NULL);
    } else if (call->is_blocking && call != c->unsent && !c->has_sent_end) {
        c->has_sent_end = true;
        put_signal(c, LINK_END, 0);
    }
}

/* A client that has closed its side may have timed out. The node can then drop
 * calls that still wait, as it does for its own clients. */
static void report_eof(struct caller *c)
{
    enum link_input input =
        c->unsent != NULL ? LINK_INPUT_CLOSED : LINK_INPUT_COMPLETE;

    if (c->has_eof && c->n_sent > 0 && input != c->sent_input) {
        c->sent_input = input;
        put_signal(c, LINK_EOF, input);
    }
}

void dispatch_run(struct caller *c)
{
    struct node *node = gateway_serving(c->gateway);

    if (c->unsent != NULL && c->unsent->has_lost_link) {
        dispatch_expire(c);
    }
    while (answer_unsendable(c)) {
    }
    end_if_due(c);
    if (node != NULL && !c->is_finished && !c->has_sent_end &&
        attach(c, node)) {
        while (c->unsent != NULL && send_next(c, node)) {
        }
        report_eof(c);
    }
}

/* ---- frames of the node ---- */

void dispatch_report_read(struct caller *c)
{
    if (c->n_unreported >= REPORT_BYTES &&
        buffer_size(&c->out) < REPORT_BYTES) {
        put_signal(c, LINK_READ, c->n_unreported);
        c->n_unreported = 0;
    }
}

static void restored(struct caller *c, struct bytes reply)
{
    bool is_optional = c->n_restoring <= c->n_optional;

    c->n_restoring--;
    c->gateway->n_sent--;
    if (c->n_restoring == 0) {
        end_restoring(c);
    }
    if (!is_optional && bytes_starts(reply, bytes_of("-"))) {
        caller_finish(c, "settings");
    }
}

static void replied(struct caller *c, struct bytes reply)
{
    struct gateway *g = c->gateway;
    const struct call *call = caller_first(c);

    if (call->sequence != 0 && lease_note_reply(g, call, reply)) {
        dispatch_detach(c); /* repeat this call and all later ones */
        return;
    }
    uncount_sent(c, call);
    c->progress_ms = gateway_now_ms(g);
    caller_answer(c, reply);
    if (caller_first(c) != NULL) {
        caller_first(c)->first_ms = c->progress_ms;
    }
}

/* Replace the arguments of the first call by those of a request in RESP. */
static void rewrite(struct caller *c, struct bytes request)
{
    struct call *old = caller_first(c), *call = NULL;
    struct resp_parser parser;
    const struct bytes *argv;
    uint32_t argc;
    size_t used, size;

    resp_parser_init(&parser, &c->parser.limits);
    if (resp_parse(&parser, request.data, request.size, &used, &argc, &argv) ==
            RESP_REQUEST &&
        argc == old->argc && !old->is_write) {
        call = call_new(argc, argv);
    }
    resp_parser_close(&parser);
    if (call == NULL) {
        return;
    }
    size = call->size;
    *call = *old;
    call->size = size;
    list_remove(&c->calls, &old->link);
    list_prepend(&c->calls, &call->link);
    c->call_bytes += size - old->size;
    c->sent_bytes += size - old->size;
    c->gateway->sent_bytes += size - old->size;
    call_free(old);
}

static struct caller *find_caller(const struct gateway *g, uint64_t id)
{
    LIST_FOR_EACH (struct caller, c, table_chain(&g->by_id, id), by_id.chain) {
        if (c->by_id.hash == id) {
            return c;
        }
    }
    return NULL;
}

void dispatch_frame(struct gateway *g, const struct link_head *head,
                    struct bytes body)
{
    struct caller *c = find_caller(g, head->client);

    if (c == NULL) {
        return;
    }
    c->position = head->number != 0 ? head->number : c->position;
    c->n_unreported += head->kind != LINK_REWRITE ? body.size : 0;
    if (head->kind == LINK_MESSAGES) {
        buffer_append(&c->out, body.data, body.size);
    } else if (head->kind == LINK_REPLY && c->n_restoring > 0) {
        restored(c, body);
    } else if (head->kind == LINK_REPLY && c->n_sent > 0) {
        replied(c, body);
    } else if (head->kind == LINK_REWRITE && c->n_sent > 0) {
        rewrite(c, body);
    } else {
        caller_finish(c, c->has_sent_end ? NULL : "node");
    }
    if (body.size > 0 || head->kind != LINK_MESSAGES) {
        caller_wake(c);
    }
}
