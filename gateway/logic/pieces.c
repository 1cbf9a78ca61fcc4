/* Carries large frames in pieces, between which the frames of other clients
 * pass. Each side confirms the pieces that it gets. That keeps the queues of
 * the sockets short, and shows that a slow link is alive. */
#include "gateway/logic/private.h"

#include <assert.h>

/* ---- to the node ---- */

void pieces_put(struct caller *c, const struct link_head *head, uint32_t argc,
                struct bytes args)
{
    struct gateway *g = c->gateway;
    bool is_listed = buffer_size(&c->upload) > 0;

    if (!is_listed && !c->upload.failed &&
        (args.size <= LINK_PIECE_BYTES ||
         (g->active->flags & LINK_EXTENDED) == 0)) {
        node_put(g->active, head, argc, args);
        return;
    }
    frame_put(&c->upload, head, argc, args);
    g->active->n_frames++;
    if (!is_listed && buffer_size(&c->upload) > 0) {
        list_append(&g->uploads, &c->upload_link);
    }
}

void pieces_put_text(struct caller *c, const struct link_head *head,
                     const char *text)
{
    struct buffer arg = {0};

    resp_text(&arg, text);
    c->upload.failed |= arg.failed;
    pieces_put(c, head, 1, buffer_bytes(&arg));
    buffer_close(&arg);
}

void pieces_flush(struct gateway *g)
{
    while (!list_is_empty(&g->uploads) &&
           g->piece_bytes < LINK_PIECES_BYTES_MAX) {
        struct caller *c =
            LIST_ITEM(list_pop(&g->uploads), struct caller, upload_link);
        struct bytes piece = buffer_bytes(&c->upload);

        assert(c->stage == CALLER_RESTORED && !c->upload.failed);
        piece.size =
            piece.size < LINK_PIECE_BYTES ? piece.size : LINK_PIECE_BYTES;
        node_put_text(
            g->active,
            &(struct link_head){.kind = LINK_PIECE_UP, .client = c->by_id.hash},
            piece);
        g->piece_bytes += piece.size;
        buffer_consume(&c->upload, piece.size);
        if (buffer_size(&c->upload) > 0) {
            list_append(&g->uploads, &c->upload_link);
        } else {
            buffer_close(&c->upload);
        }
    }
}

static void note_progress(struct gateway *g)
{
    if (gateway_serving(g) != NULL) {
        g->moved_ms = gateway_now_ms(g);
    }
}

void pieces_taken(struct gateway *g, uint64_t size)
{
    g->piece_bytes -= size < g->piece_bytes ? size : g->piece_bytes;
    note_progress(g);
}

/* ---- from the node ---- */

void pieces_receive(struct caller *c, struct bytes piece, uint64_t rest)
{
    struct gateway *g = c->gateway;

    if (g->downloader == NULL) {
        g->downloader = c;
    }
    if (g->downloader == c && rest <= g->options.memory_max) {
        (void)buffer_reserve(&c->download, rest);
    }
    buffer_append(&c->download, piece.data, piece.size);
    c->n_unconfirmed += piece.size;
    note_progress(g);
    caller_wake(c);
    if (c->download.failed) {
        caller_finish(c, "memory");
    }
}

/* Only a complete reply can leave, so parts must not fill the memory. */
void pieces_confirm(struct caller *c)
{
    struct gateway *g = c->gateway;

    if (c->n_unconfirmed == 0) {
        return;
    }
    if (g->downloader == NULL) {
        g->downloader = c;
    }
    if (g->downloader != c && g->stats.memory > g->options.memory_max / 8) {
        g->lacks_download = true;
        return;
    }
    node_put(g->active,
             &(struct link_head){.kind = LINK_PIECE_READ,
                                 .client = c->by_id.hash,
                                 .number = c->n_unconfirmed},
             0, (struct bytes){NULL, 0});
    c->n_unconfirmed = 0;
}

struct buffer pieces_take(struct caller *c)
{
    struct gateway *g = c->gateway;
    struct buffer pieces = c->download;

    buffer_init(&c->download);
    c->n_unconfirmed = 0; /* the node counts again from 0 for the next frame */
    if (g->downloader == c) {
        g->downloader = NULL;
        g->wakes_all |= g->lacks_download;
        g->lacks_download = false;
    }
    return pieces;
}

void pieces_drop(struct caller *c)
{
    struct buffer pieces = pieces_take(c);

    buffer_close(&pieces);
    if (buffer_size(&c->upload) > 0) {
        list_remove(&c->gateway->uploads, &c->upload_link);
    }
    buffer_close(&c->upload);
}
