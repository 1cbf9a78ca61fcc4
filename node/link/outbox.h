/* Cuts the output of a gateway client's session into frames, and sends them as
 * far as the gateway has confirmed earlier ones. A large frame is sent in
 * pieces.
 *
 * Thread: the loop. */
#ifndef NODE_LINK_OUTBOX_H
#define NODE_LINK_OUTBOX_H

#include "node/link/link.h"

struct outbox {
    struct link *link;
    struct session *session;
    uint64_t client;
    /* The heads of the frames whose bytes are in the output of the session. */
    struct buffer heads;
    size_t n_framed;   /* the bytes of the output that have a head */
    uint64_t index;    /* the log index in the last frame */
    uint64_t n_unread; /* bytes sent, but not confirmed by LINK_READ */
    /* The bytes of the first frame in `heads` that are: sent in pieces; not
     * confirmed; not sent yet, after its first piece. */
    uint64_t n_pieces, n_unconfirmed, n_remaining;
    struct buffer messages; /* published, and not in the output yet */
    bool is_holding;        /* `messages` also has the beginning of a reply */
    unsigned n_joined;      /* replies that the next LINK_REPLY still lacks */
    struct buffer joined;   /* those that it has */
};

/* Both pointers are retained. */
void outbox_init(struct outbox *o, struct link *l, struct session *session,
                 uint64_t client);
void outbox_close(struct outbox *o);
/* Make one frame of the output that was added since the last frame. Without
 * memory, the session fails. */
void outbox_frame(struct outbox *o, enum link_down_kind kind);
/* The same as LINK_MESSAGES, if there is such output, like the lines of
 * MONITOR. */
void outbox_frame_rest(struct outbox *o);
/* Let the next n replies share one frame. False: earlier ones still wait. */
bool outbox_join(struct outbox *o, unsigned n);
/* Make one frame of `messages`, unless they are held: the beginning of a reply
 * waits there for its end. */
void outbox_frame_messages(struct outbox *o);
/* Take the bytes of `part`. They and all later messages become the beginning of
 * the next LINK_REPLY. */
void outbox_hold(struct outbox *o, struct buffer *part);
void outbox_send(struct outbox *o);
/* Handle LINK_READ or LINK_PIECE_READ. */
void outbox_confirm(struct outbox *o, const struct link_head *h);
/* The bytes that wait until the client reads. A frame that has begun does not,
 * nor do the parts of outbox_hold. */
uint64_t outbox_waiting_bytes(const struct outbox *o);

static inline bool outbox_is_empty(const struct outbox *o)
{
    return buffer_size(&o->heads) == 0;
}

#endif
