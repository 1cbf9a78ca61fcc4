/* Takes the frames that the nodes send, and passes each to the file that it
 * concerns. */
#include "gateway/logic/gateway.h"

#include <stdio.h>

#include "gateway/logic/answer.h"
#include "gateway/logic/state.h"

/* ---- frames about a client ---- */

static void replied(struct caller *c, struct bytes reply, struct buffer *owner)
{
    struct gateway *g = c->gateway;
    const struct call *call = caller_first(c);

    if (call->stamp.sequence != 0 &&
        lease_note_reply(
            g, call, bytes_after(reply, resp_skip(reply, call->n_folded)))) {
        attachment_detach(c, false); /* repeat this call and all later ones */
        return;
    }
    if (c->attachment.has_sent_end && call->is_blocking &&
        reply_is_null(reply)) {
        attachment_detach(c, false); /* LINK_END is no timeout */
        return;
    }
    queue_note_reply(c);
    answer_first_from(c, reply, owner);
    queue_note_first_begins(c);
}

/* Replace the arguments of the first call by those of a request in RESP. */
static void rewrite(struct caller *c, struct bytes request)
{
    struct call *old = caller_first(c), *call = NULL;
    struct resp_parser parser;
    const struct bytes *argv;
    uint32_t argc;
    size_t used;

    resp_parser_init(&parser, &c->input.parser.limits);
    if (resp_parse(&parser, request.data, request.size, &used, &argc, &argv) ==
            RESP_REQUEST &&
        argc == old->argc && !old->is_write && !call_is_passed(old)) {
        call = call_copy_with(old, argv);
    }
    resp_parser_close(&parser);
    if (call != NULL) {
        queue_rewrite(c, call);
    }
}

/* owner: see answer_first_from. */
static void take_frame(struct caller *c, const struct link_head *head,
                       struct bytes body, struct buffer *owner)
{
    attachment_note_frame(c, head, body.size);
    if (head->kind == LINK_MESSAGES) {
        redirect_messages(c, body);
        settings_note_messages(c, head->number, body.size == 0);
    } else if (head->kind == LINK_REPLY && c->attachment.n_restoring > 0) {
        if (!attachment_note_restored(c, body)) {
            ending_finish(c, "settings");
        }
    } else if (head->kind == LINK_REPLY && c->queue.n_sent > 0) {
        replied(c, body, owner);
    } else if (head->kind == LINK_REWRITE && c->queue.n_sent > 0) {
        rewrite(c, body);
    } else if (head->kind == LINK_CONFIRM) {
        attachment_confirm(c);
    } else if (head->kind == LINK_TRACKED) {
        cached_note_key(c, body);
    } else {
        ending_note_closed(c, head->flags == LINK_REPLIES_LOST);
    }
    if (body.size > 0 || head->kind != LINK_MESSAGES) {
        callers_wake(c);
    }
}

static void take_for_client(struct gateway *g, const struct link_head *head,
                            struct bytes body)
{
    struct caller *c = attachment_find(g, head->client);
    struct buffer whole;

    if (c == NULL) {
        return;
    }
    if (head->kind == LINK_PIECE_DOWN) {
        if (!pieces_receive(c, body, head->number)) {
            ending_finish(c, "memory");
        }
    } else if (buffer_size(&c->pieces.download) == 0) {
        take_frame(c, head, body, NULL);
    } else {
        whole = pieces_take(c);
        buffer_append(&whole, body.data, body.size);
        if (whole.failed || head->kind == LINK_CLOSED) {
            ending_finish(c, whole.failed ? "memory" : "node");
        } else {
            take_frame(c, head, buffer_bytes(&whole), &whole);
        }
        buffer_close(&whole);
    }
}

/* ---- frames of a link ---- */

static void take_from_active(struct gateway *g, const struct link_head *head,
                             struct bytes body)
{
    if (head->kind == LINK_PIECE_TAKEN) {
        pieces_taken(g, head->number);
    } else if (head->kind == LINK_STORED) {
        slots_store(g, head, body);
    } else if (head->kind == LINK_CHANGED) {
        lease_changed(g, body);
    } else {
        take_for_client(g, head, body);
    }
}

/* Close the link to a node that has sent an error of RESP instead of a frame,
 * for example because it requires TLS. */
static void refused(struct gateway *g, struct node *node, struct bytes data)
{
    char text[ERR_MESSAGE_MAX];
    size_t size = 0;

    while (size < data.size && size < 80 && data.data[size] >= ' ' &&
           data.data[size] != '\'' && data.data[size] != '"') {
        size++;
    }
    (void)snprintf(text, sizeof text, "the node refuses the gateway: %.*s",
                   (int)size, data.data);
    choice_drop(g, node,
                data.data[0] == '-' ? text
                                    : "this is not the client port of a node");
}

/* Returns the incomplete frame at the end. */
static struct bytes take_frames(struct gateway *g, struct node *node,
                                struct bytes rest)
{
    while (rest.size > 0 && node->state != NODE_DOWN) {
        struct link_head head;
        struct bytes body;

        if (rest.data[0] < LINK_STATUS || rest.data[0] > LINK_CONFIRM) {
            refused(g, node, rest);
            break;
        }
        if (rest.size < LINK_DOWN_BYTES) {
            break;
        }
        head = link_decode_down(rest.data);
        if (head.small > g->options.memory_max && node != g->choice.active) {
            choice_drop(g, node, "its frame is too large");
            break;
        }
        if (node == g->choice.active && head.kind == LINK_STORED) {
            pieces_note_stored(g);
        }
        if (rest.size - LINK_DOWN_BYTES < head.small) {
            break;
        }
        body = (struct bytes){rest.data + LINK_DOWN_BYTES, head.small};
        rest = bytes_after(rest, LINK_DOWN_BYTES + body.size);
        if (head.kind == LINK_STATUS &&
            !(node->has_options && link_has_mark(&head))) {
            choice_drop(g, node, "the node is too old; upgrade it");
        } else if (head.kind == LINK_STATUS) {
            choice_note_time(g);
            nodes_note_status(g, node, &head, body);
            choice_note_status(g, node);
        } else if (head.kind == LINK_OPTIONS) {
            nodes_note_options(g, node, &head, body);
        } else if (head.kind == LINK_DELAY) {
            route_note_delay(g, node, &head);
        } else if (node == g->choice.active) {
            take_from_active(g, &head, body);
        }
    }
    return rest;
}

void gateway_node_input(struct gateway *g, unsigned number, struct bytes data)
{
    struct node *node = &g->nodes[number];

    if (node->state == NODE_DOWN) {
        return;
    }
    if (node == g->choice.active && nodes_is_silent(g, node)) {
        callers_wake_all(g);
    }
    do {
        struct bytes frames = nodes_begin_input(g, node, &data);

        if (!nodes_end_input(node, take_frames(g, node, frames))) {
            choice_drop(g, node, "out of memory");
        }
    } while (data.size > 0 && node->state != NODE_DOWN);
    choice_note_replies(g);
}
