/* Sends the calls of a client over the active link, and takes their replies.
 *
 * Invariant: while a write is on the link, each unanswered call before it is a
 * write of the same session whose reply the cluster stores, or belongs to a
 * transaction that is such a write. recovery.c relies on that. */
#include "gateway/logic/private.h"

#include <assert.h>

#include "node/command/channels.h"

enum {
    /* A client sends no more while this many calls or bytes are unanswered. */
    CALLER_CALLS_MAX = 1024,
    CALLER_BYTES_MAX = 1024 * 1024,
    /* The same for all clients together. A client without unanswered calls has
     * twice this limit, and none for a call of at most SMALL_BYTES. */
    LINK_BYTES_MAX = LINK_SENT_BYTES_MAX / 2,
    SMALL_BYTES = 4096,
    /* Before its login, a client may send SMALL_BYTES and SMALL_ARGS. */
    SMALL_ARGS = 32,
    FRAME_BYTES = 64, /* of a request, around its arguments */
    REPORT_BYTES = LINK_WINDOW_BYTES / 4
};

/* The end of the input must follow the requests; other signals need not. */
static void put_signal(struct caller *c, enum link_up_kind kind,
                       uint64_t number)
{
    const struct link_head head = {
        .kind = (uint8_t)kind, .client = c->by_id.hash, .number = number};
    const struct bytes none = {NULL, 0};

    if (kind == LINK_END || kind == LINK_EOF) {
        pieces_put(c, &head, 0, none);
    } else {
        node_put(c->gateway->active, &head, 0, none);
    }
}

/* ---- leaving a link ---- */

static void end_restoring(struct caller *c)
{
    if (c->restoring_bytes > 0) {
        gateway_release_window(c->gateway, c->restoring_bytes);
        c->restoring_bytes = 0;
    }
}

/* A node of release 0.4 undoes a blocking pop after LINK_END or LINK_CLOSE.
 * Using its stored reply as well would double the elements. */
static bool is_left_to_node(const struct caller *c, const struct call *call)
{
    return c->node_undoes_pops && call->is_blocking && call->undo_code != 0 &&
           (c->has_sent_end || c->gateway->active != NULL);
}

void dispatch_detach(struct caller *c, bool may_have_run)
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
        bool is_in_doubt =
            may_have_run && (call->sequence != 0 || call->is_single_try);

        if (is_in_doubt && is_left_to_node(c, call)) {
            returns_count_unknown(c);
            is_in_doubt = false;
        }
        caller_set_state(c, call, is_in_doubt ? CALL_IN_DOUBT : CALL_WAITING);
    }
    assert(c->n_sent == 0 && c->n_holding == 0 && c->sent_bytes == 0);
    cached_invalidate(c);
    pieces_drop(c);
    table_remove(&g->by_id, &c->by_id);
    g->n_sent -= c->n_restoring;
    g->n_restoring -= c->n_restoring;
    end_restoring(c);
    c->unsent = caller_first(c);
    c->stage = CALLER_DETACHED;
    c->n_restoring = c->n_optional = c->n_unreported = 0;
    c->sent_input = LINK_INPUT_OPEN;
    caller_wake(c);
}

/* ---- sending ---- */

static bool is_anonymous(const struct caller *c, const struct node *node)
{
    return (node->flags & LINK_NEEDS_LOGIN) != 0 &&
           c->settings.calls[SETTING_LOGIN] == NULL;
}

static void count_restoring(struct caller *c, uint64_t n)
{
    c->n_restoring += n;
    c->gateway->n_restoring += n;
    c->gateway->n_sent += n;
}

static void open_on(struct caller *c, struct node *node)
{
    const struct settings *s = &c->settings;
    const struct call *login = s->calls[SETTING_LOGIN];
    struct gateway *g = c->gateway;
    struct link_head head = {
        .kind = LINK_OPEN,
        .flags = (list_is_empty(&s->subscribed) ? 0 : LINK_RESUMES) |
                 (s->has_written || c->n_in_doubt > 0 ? LINK_WROTE : 0) |
                 (c->context.may_hold_job ? 0 : LINK_NO_JOB) |
                 (c->is_courier ? LINK_RESTORES : 0),
        .client = ++g->last_id};

    if (!table_add(&g->by_id, &c->by_id, head.client)) {
        caller_finish(c, "memory");
        return;
    }
    c->stage = CALLER_OPENED;
    c->node_undoes_pops = (node->flags & LINK_EXTENDED) == 0;
    node_put_text(node, &head, bytes_of(c->address));
    if (login != NULL) {
        head = (struct link_head){.kind = LINK_REQUEST, .client = head.client};
        node_put(node, &head, login->argc, call_args(login));
        count_restoring(c, 1);
    }
}

static bool has_write_in_doubt(const struct caller *c)
{
    for (const struct call *call = caller_first(c);
         call != NULL && c->n_in_doubt > 0; call = call_after(call)) {
        if (call->state == CALL_IN_DOUBT && !call->is_single_try) {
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
    if (g->sent_bytes >= LINK_SENT_BYTES_MAX) {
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
    count_restoring(c, settings_restore(c, node, &c->n_optional));
    c->stage = CALLER_RESTORED;
    return c->n_restoring == 0;
}

static bool has_window(struct caller *c, const struct call *call)
{
    struct gateway *g = c->gateway;
    const struct call *before =
        LIST_ITEM(call->link.previous, struct call, link);

    /* Send nothing after a blocking call: it would occupy the window of the
     * link for as long as that call waits. Of a batch, only a part may run. */
    if (c->n_sent >= CALLER_CALLS_MAX || c->sent_bytes >= CALLER_BYTES_MAX ||
        (c->n_sent > 0 &&
         (before->is_blocking || before->role == CALL_BATCH))) {
        return false;
    }
    if (c->n_sent > 0 ? g->sent_bytes >= LINK_BYTES_MAX
                      : g->sent_bytes >= LINK_SENT_BYTES_MAX &&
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
    uint64_t delay_ms = c->n_sent_writes == 0 && !c->is_courier
                            ? timeouts_delay_ms(g, call)
                            : 0;

    if (delay_ms > 0) {
        c->retry_ms = g->tick_ms + delay_ms;
        return false;
    }
    if (!lease_is_ready(g) ||
        (c->n_sent_writes > 0 && c->session != g->lease.session) ||
        !lease_take_slot(g, call, c->n_sent_writes > 0)) {
        return false;
    }
    c->session = call->session;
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

/* Whether a subscription or watch must wait until the session is open. The
 * nodes keep the messages and changes for a failover only while a session
 * exists. */
static bool awaits_lease(struct caller *c, const struct node *node,
                         const struct call *call)
{
    struct gateway *g = c->gateway;
    bool subscribes = call->is_setting && channels_subscribes(call->command);

    if (!subscribes && call->role != CALL_WATCH) {
        return false;
    }
    if (is_anonymous(c, node)) {
        return c->n_sent > 0; /* a login may be in progress */
    }
    if (subscribes && g->settled == 0) {
        g->settled = LINK_UNSETTLED;
    }
    return !lease_is_ready(g) && buffer_size(&g->lease.refusal) == 0;
}

/* SCRIPT KILL must not wait for the session, which waits for the script. */
static bool needs_stamp(const struct caller *c, const struct node *node,
                        const struct call *call)
{
    return call->is_write && !is_anonymous(c, node) &&
           !(call->kills_script && (node->flags & LINK_EXTENDED) != 0);
}

/* Whether the call must wait for the replies to earlier calls. If their session
 * has ended, all calls on the link are sent again. */
static bool is_held(const struct caller *c, const struct call *call,
                    bool is_refused)
{
    return (c->n_holding > 0 && (call->is_write || is_refused)) ||
           (c->n_sent_writes > 0 && call->is_single_try);
}

/* Send the first unsent call. False: the call must wait. */
static bool send_next(struct caller *c, struct node *node)
{
    struct gateway *g = c->gateway;
    struct call *call = c->unsent;
    const char *refusal = refusal_of(c, node, call);
    struct link_head head = {.kind = call->role == CALL_REFUSED ? LINK_REFUSE
                                     : call->role == CALL_BATCH ? LINK_BATCH
                                                                : LINK_REQUEST,
                             .flags =
                                 call->role == CALL_QUEUED ? LINK_QUEUED : 0,
                             .client = c->by_id.hash};

    if (call_is_local(call) || call->state == CALL_IN_DOUBT ||
        !has_window(c, call) || !node_has_budget(node) ||
        is_held(c, call, refusal != NULL)) {
        return false;
    }
    if (refusal == NULL &&
        (needs_stamp(c, node, call) ? !stamp(c, call, &head)
                                    : awaits_lease(c, node, call))) {
        return false;
    }
    if (call->is_blocking && call->was_sent) {
        uint64_t ms = gateway_real_ms(g) - call->first_ms;

        head.small = ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
    } else if (call->is_blocking) {
        call->first_ms = gateway_real_ms(g);
    }
    if (refusal != NULL) {
        call->holds_writes = true;
        head.kind = LINK_REFUSE;
        pieces_put_text(c, &head, refusal);
    } else {
        pieces_put(c, &head, call->argc, call_args(call));
    }
    g->stats.n_repeated += call->was_sent;
    call->was_sent = true;
    caller_set_state(c, call, CALL_SENT);
    return true;
}

static void send_calls(struct caller *c, struct node *node)
{
    if (c->n_sent == 0 && (node->flags & LINK_TAKES_BATCHES) != 0 &&
        !is_anonymous(c, node)) {
        batch_form(c);
    } else if (c->unsent != NULL && c->unsent->role == CALL_BATCH) {
        (void)batch_dissolve(c);
    }
    while (c->unsent != NULL && send_next(c, node)) {
    }
}

/* Finish an ending client that has no call left, has given up an upload, or
 * only waits for elements. If its blocking call is on the link, ask the node to
 * end the wait. The node still sends the elements that it has taken. */
static void end_if_due(struct caller *c)
{
    const struct call *call = caller_first(c);

    if (!caller_is_ending(c) || c->is_finished) {
        return;
    }
    if (call == NULL || (c->has_given_up && buffer_size(&c->upload) > 0) ||
        (call->state == CALL_WAITING &&
         (call->is_blocking || c->has_sent_end))) {
        caller_finish(c, NULL);
    } else if (call->is_blocking && call->state == CALL_SENT &&
               !c->has_sent_end) {
        c->has_sent_end = true;
        put_signal(c, LINK_END, 0);
    }
}

/* A client that has closed its side may have timed out. The node can then drop
 * calls that still wait, as it does for its own clients. */
static void report_eof(struct caller *c)
{
    enum link_input input = c->unsent != NULL && !c->has_given_up
                                ? LINK_INPUT_CLOSED
                                : LINK_INPUT_COMPLETE;

    if (c->has_given_up && c->n_sent_writes > 0 &&
        (c->gateway->active->flags & LINK_EXTENDED) != 0) {
        input = LINK_INPUT_ABANDONED;
    }
    if (c->has_eof && c->n_sent > 0 && input != c->sent_input) {
        c->sent_input = input;
        put_signal(c, LINK_EOF, input);
    }
}

/* A silent node gets no further call, which would then be in doubt too. */
void dispatch_run(struct caller *c)
{
    struct gateway *g = c->gateway;
    struct node *node = gateway_serving(g);

    returns_intercept(c);
    recovery_answer(c);
    end_if_due(c);
    pieces_confirm(c);
    if (node == NULL || c->is_finished || !attach(c, node)) {
        return;
    }
    if (!c->has_sent_end && !c->has_given_up && c->retry_ms == 0 &&
        !node_is_silent(g, node)) {
        send_calls(c, node);
    }
    report_eof(c);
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
    c->gateway->n_restoring--;
    if (c->n_restoring == 0) {
        end_restoring(c);
        cached_invalidate(c); /* BCAST has missed the changes until now */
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
        dispatch_detach(c, false); /* repeat this call and all later ones */
        return;
    }
    if (c->has_sent_end && call->is_blocking && reply_is_null(reply)) {
        dispatch_detach(c, false); /* LINK_END is no timeout */
        return;
    }
    c->n_lost_links = 0;
    c->progress_ms = gateway_now_ms(g);
    caller_answer(c, reply);
    if (caller_first(c) != NULL && caller_first(c)->is_blocking) {
        caller_first(c)->first_ms = gateway_real_ms(g);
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

static void take_frame(struct caller *c, const struct link_head *head,
                       struct bytes body)
{
    c->position = head->number != 0 ? head->number : c->position;
    c->n_unreported += head->kind != LINK_REWRITE ? body.size : 0;
    if (head->kind == LINK_MESSAGES) {
        caller_write(c, body);
    } else if (head->kind == LINK_REPLY && c->n_restoring > 0) {
        restored(c, body);
    } else if (head->kind == LINK_REPLY && c->n_sent > 0) {
        replied(c, body);
    } else if (head->kind == LINK_REWRITE && c->n_sent > 0) {
        rewrite(c, body);
    } else if (!c->is_courier || !returns_postpone(c, true)) {
        dispatch_detach(c,
                        !c->has_sent_end || head->flags == LINK_REPLIES_LOST);
        caller_finish(c, c->has_sent_end || c->has_given_up ? NULL : "node");
    }
    if (body.size > 0 || head->kind != LINK_MESSAGES) {
        caller_wake(c);
    }
}

void dispatch_frame(struct gateway *g, const struct link_head *head,
                    struct bytes body)
{
    struct caller *c = find_caller(g, head->client);
    struct buffer whole;

    if (c == NULL) {
        return;
    }
    if (head->kind == LINK_PIECE_DOWN) {
        pieces_receive(c, body, head->number);
    } else if (buffer_size(&c->download) == 0) {
        take_frame(c, head, body);
    } else {
        whole = pieces_take(c);
        buffer_append(&whole, body.data, body.size);
        if (whole.failed || head->kind == LINK_CLOSED) {
            caller_finish(c, whole.failed ? "memory" : "node");
        } else {
            take_frame(c, head, buffer_bytes(&whole));
        }
        buffer_close(&whole);
    }
}
