/* The frames that wait to be sent to one node. All bytes are borrowed. Without
 * memory, `out` is marked as failed, and the next flush closes the link. */
#ifndef GATEWAY_LOGIC_FRAMES_H
#define GATEWAY_LOGIC_FRAMES_H

#include "node/resp/buffer.h"
#include "node/wire/link_frame.h"

struct node;

struct frames {
    struct buffer out;
    uint64_t n_frames, n_bytes; /* of this connection; see frames_has_budget */
};

/* Queue a frame. args: argc bulk strings of RESP. */
void frames_put(struct node *node, const struct link_head *head, uint32_t argc,
                struct bytes args);
/* Queue a frame with one argument. */
void frames_put_text(struct node *node, const struct link_head *head,
                     struct bytes text);
void frames_put_texts(struct node *node, const struct link_head *head,
                      uint32_t n, const struct bytes *texts);
/* Append encoded arguments that the argc of the last frames_put has counted. */
void frames_put_more(struct node *node, struct bytes args);
/* Count a frame, but append it to a buffer that is sent later, in pieces. */
void frames_put_to(struct node *node, struct buffer *out,
                   const struct link_head *head, uint32_t argc,
                   struct bytes args);
/* Make space for this many bytes of frames, if memory allows it. */
void frames_reserve(struct node *node, size_t size);
/* Whether more frames may be sent. A node limits a link until one of its
 * clients has logged in. */
bool frames_has_budget(const struct node *node);
/* Drop the frames and the counts of a closed connection. */
void frames_clear(struct node *node);

#endif
