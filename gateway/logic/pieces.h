/* Carries large frames in pieces, between which the frames of other clients
 * pass. Each side confirms the pieces that it gets, except the last window of a
 * reply. That keeps the queues of the sockets short, and shows that a slow link
 * is alive.
 *
 * Invariants: only a client on the link has pieces. It is in `uploads` exactly
 * if its upload is not empty. */
#ifndef GATEWAY_LOGIC_PIECES_H
#define GATEWAY_LOGIC_PIECES_H

#include "gateway/logic/gateway.h"
#include "node/wire/link_frame.h"
#include "util/list.h"

struct pieces {
    struct buffer upload, download;
    struct list_link upload_link;
    uint64_t n_unconfirmed; /* bytes for LINK_PIECE_READ */
};

struct pieces_link {
    struct list uploads;
    uint64_t sent_bytes; /* not confirmed yet */
    struct caller
        *downloader; /* gets pieces even if memory is short; or NULL */
    bool has_waiting_download; /* another client waits for that */
    uint64_t moved_ms;         /* when a large frame last made progress */
};

/* Like frames_put for the active node, but in the order of the client's frames,
 * and in pieces if it is large. */
void pieces_put(struct caller *c, const struct link_head *head, uint32_t argc,
                struct bytes args);
void pieces_put_text(struct caller *c, const struct link_head *head,
                     const char *text);
/* Send pieces of each client in turn, while less than LINK_PIECES_BYTES_MAX is
 * unconfirmed. */
void pieces_flush(struct gateway *g);
/* Handle LINK_PIECE_TAKEN. */
void pieces_taken(struct gateway *g, uint64_t size);
/* Handle LINK_PIECE_DOWN. False: out of memory. */
bool pieces_receive(struct caller *c, struct bytes piece, uint64_t rest);
/* Bytes have arrived of a reply that the cluster had stored for a failover
 * (slots.h). Such a reply is never sent in pieces. */
void pieces_note_stored(struct gateway *g);
/* Let the node send further pieces, if the memory allows it. */
void pieces_confirm(struct caller *c);
/* Take the pieces that were received; the caller closes the buffer. */
struct buffer pieces_take(struct caller *c);
/* Drop the pieces of a client that leaves the link. */
void pieces_drop(struct caller *c);
void pieces_link_lost(struct gateway *g);

#endif
