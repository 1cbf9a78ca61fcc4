/* Answers the requests of a gateway's client that no node answers. */
#include "gateway/logic/recovery.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "gateway/logic/answer.h"
#include "gateway/logic/fold.h"
#include "gateway/logic/locals.h"
#include "gateway/logic/state.h"

void recovery_link_lost(struct caller *c, uint64_t served_ms)
{
    queue_note_lost_link(c, served_ms);
    attachment_detach(c, true);
    if (c->settings.is_monitor) {
        ending_finish(c, "monitor");
    }
}

/* Fail the first call, or all parts of a batch. */
static void fail_first(struct caller *c, const char *cause)
{
    struct gateway_stats *stats = &c->gateway->stats;
    bool is_in_doubt = caller_first(c)->queued.state == CALL_IN_DOUBT;
    bool is_batch = caller_first(c)->role == CALL_BATCH;
    char text[ERR_MESSAGE_MAX];

    assert(c->queue.n_sent == 0);
    for (unsigned n = is_batch ? queue_split_batch(c) : 1;
         n > 0 && !caller_has_ended(c); n--) {
        bool may_have_run = is_in_doubt && (caller_first(c)->is_write ||
                                            caller_first(c)->is_unrepeatable);

        if (is_batch && answer_select(c)) {
            continue;
        }
        (void)snprintf(
            text, sizeof text,
            may_have_run
                ? "-UNKNOWN the write may or may not have been applied: %s\r\n"
                : "-CLUSTERDOWN %s; retry\r\n",
            cause);
        stats->n_unknown += may_have_run && !c->is_push_back_client;
        stats->n_clusterdown += !may_have_run && !c->is_push_back_client;
        answer_first(c, bytes_of(text));
    }
}

/* ---- after a failover ---- */

/* A stored null does not answer a blocking call. XREADGROUP stores one if its
 * attempt changes the group but finds no entry, and must then wait on. */
static bool has_stored_reply(const struct call *call)
{
    struct bytes reply = buffer_bytes(&call->stamp.stored);

    return reply.size > 0 && !(call->is_blocking && reply_is_null(reply));
}

/* Whether the gateway cannot find out any more if a write has run. */
static bool is_lost(const struct gateway *g, const struct call *call)
{
    return call->stamp.sequence != 0 &&
           (call->stamp.session != g->lease.session ||
            call->stamp.stored.failed);
}

/* Answer the first call, which must not be sent again: this call or a later one
 * has run, or may have. A write without a stored reply was refused by a node.
 */
static void answer_without_repeating(struct caller *c)
{
    struct call *call = caller_first(c);

    if (has_stored_reply(call) && !call->stamp.stored.failed) {
        struct buffer reply = slots_take_stored(call);

        if (c->settings.resp3) {
            resp3_convert(&reply, 0);
        }
        if (bytes_starts(buffer_bytes(&reply), bytes_of("-UNKNOWN "))) {
            returns_count_unknown(c);
        }
        c->gateway->stats.n_recovered++;
        slots_count_large(c->gateway, buffer_size(&reply));
        queue_note_reply(c);
        if (call->role == CALL_EXEC) {
            locals_answer(c, buffer_bytes(&reply));
        } else { /* a read is logged as a transaction */
            answer_first(c, call->is_write || buffer_data(&reply)[0] != '*'
                                ? buffer_bytes(&reply)
                                : resp_elements(buffer_bytes(&reply)));
        }
        buffer_close(&reply);
    } else if (call->role == CALL_MULTI || call->role == CALL_QUEUED ||
               call->sets_caching) {
        answer_first(
            c, bytes_of(call->role == CALL_QUEUED ? "+QUEUED\r\n" : "+OK\r\n"));
    } else if (is_lost(c->gateway, call)) {
        returns_count_unknown(c);
        /* A blocked client gains nothing from an error, so it waits on. No call
         * after it was sent. */
        if (!call->is_blocking) {
            fail_first(c, "the session of the gateway has ended");
        }
    } else {
        queue_set_state(c, call, CALL_WAITING);
        fail_first(c, call->is_write
                          ? "a node refused the write, and its error was lost"
                          : "the reply was lost, and a later write has run");
    }
}

void recovery_resolve(struct caller *c)
{
    uint64_t n = 0, n_to_answer = 0;

    if (!queue_has_write_in_doubt(c)) {
        return;
    }
    assert(c->queue.n_sent == 0);
    (void)fold_undo(c);
    LIST_FOR_EACH (struct call, call, &c->queue.calls, link) {
        n++;
        if (call->queued.state == CALL_IN_DOUBT && call->is_write &&
            (has_stored_reply(call) || is_lost(c->gateway, call))) {
            n_to_answer = n;
        }
    }
    for (n = 0; n < n_to_answer && !caller_has_ended(c); n++) {
        answer_without_repeating(c);
    }
    if (n_to_answer > 0) {
        cached_invalidate(c); /* no node tracks the keys of a stored reply */
    }
    LIST_FOR_EACH (struct call, call, &c->queue.calls, link) {
        if (call->queued.state == CALL_IN_DOUBT && !call->is_unrepeatable) {
            queue_set_state(c, call, CALL_WAITING);
        }
    }
}

/* ---- without a node ---- */

/* Fail the first call. That may abort or end a transaction, so the client is
 * detached, and the node gets its state again. */
static void fail_unsent(struct caller *c, const char *cause)
{
    attachment_detach(c, false);
    returns_abandon(c);
    fail_first(c, cause);
}

/* Whether an overdue call succeeds instead of failing, because the requests
 * after it rely on it. The next node gets it with the client's other settings;
 * a WATCH then makes EXEC return null. */
static bool needs_no_node(const struct caller *c, const struct call *call)
{
    return call_selects(call) || call->role == CALL_MULTI ||
           (call->role == CALL_WATCH &&
            list_is_empty(&c->settings.transaction));
}

/* A call that waits for the large frames of other clients is being served. A
 * push-back client has no such time limit. */
static bool is_overdue(const struct caller *c)
{
    const struct gateway *g = c->gateway;

    return !c->is_push_back_client &&
           queue_waited_ms(c) >= g->options.wait_ms &&
           (c->queue.n_lost_links >= QUEUE_LOST_LINKS_MAX ||
            gateway_now_ms(g) - g->pieces.moved_ms >= g->options.wait_ms);
}

static void fail_overdue(struct caller *c)
{
    const char *unready = gateway_unready(c->gateway);
    char cause[ERR_MESSAGE_MAX / 2];

    (void)snprintf(cause, sizeof cause, "not served for %" PRIu64 " ms (%s)",
                   c->gateway->options.wait_ms,
                   unready != NULL ? unready : "no node has answered");
    fail_unsent(c, cause);
}

/* Whether a write must fail because the cluster has refused to open or renew
 * the gateway's session (lease.h). */
static bool lacks_session(const struct caller *c, const struct call *call)
{
    const struct lease *l = &c->gateway->lease;

    return call->is_write && c->queue.n_in_doubt == 0 && !l->is_current &&
           caller_is_attached(c) && buffer_size(&l->refusal) > 0;
}

/* Prepare a folded call for its failure. If it may have run, only its EXEC
 * must fail: an error of a queued command would invite a retry. */
static void unfold_failing(struct caller *c)
{
    for (unsigned n = fold_undo(c);
         n > 0 && c->queue.n_in_doubt > 0 && !caller_has_ended(c); n--) {
        answer_without_repeating(c);
    }
}

void recovery_answer(struct caller *c)
{
    const struct call *call;
    /* After a failed change of the connection, such as a login, no call may
     * run. */
    bool has_failed_setting = false;

    while ((call = caller_first(c)) != NULL && call == c->queue.unsent &&
           c->queue.retry_ms == 0) {
        struct bytes rest = call_args(call), reply;

        if (call_is_local(call)) {
            (void)call_next_arg(&rest, &reply);
            answer_first(c, reply);
        } else if (call->n_folded > 0 &&
                   (ending_fails_unsent(c) || ending_may_be_retry(c, call) ||
                    lacks_session(c, call) || is_overdue(c))) {
            unfold_failing(c);
        } else if (call->queued.state == CALL_IN_DOUBT &&
                   call->is_unrepeatable) {
            fail_unsent(c, "the node failed before it replied");
        } else if (ending_fails_unsent(c)) {
            fail_unsent(c, "the client closed its connection while it waited");
        } else if (ending_may_be_retry(c, call)) {
            c->gateway->stats.n_clusterdown++;
            ending_finish(c, NULL);
        } else if (lacks_session(c, call)) {
            attachment_detach(c, false);
            answer_first(c, buffer_bytes(&c->gateway->lease.refusal));
        } else if (!has_failed_setting && !is_overdue(c)) {
            break;
        } else if (c->gateway->closes_overdue) {
            ending_finish_overdue(c);
        } else if (!has_failed_setting && needs_no_node(c, call)) {
            attachment_detach(c, false);
            answer_first(c, bytes_of("+OK\r\n"));
        } else {
            has_failed_setting |= call->is_setting && call->role == CALL_PLAIN;
            fail_overdue(c);
        }
    }
}
