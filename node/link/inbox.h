/* Joins the pieces of a gateway client's large frames (LINK_PIECE_UP).
 *
 * Thread: the loop. */
#ifndef NODE_LINK_INBOX_H
#define NODE_LINK_INBOX_H

#include "node/resp/resp.h"
#include "node/session/core.h"

struct inbox {
    struct buffer input;
    struct resp_parser parser;
};

/* Handle a frame; all is borrowed. False: it is malformed. */
typedef bool inbox_frame_cb(void *ctx, const struct link_head *h, uint32_t argc,
                            const struct bytes *argv);

void inbox_init(struct inbox *in);
void inbox_close(struct inbox *in);
/* Call cb for each frame that the piece completes. False: a frame is malformed
 * or too large, or there is no memory. */
bool inbox_add(struct inbox *in, struct core *s, struct bytes piece,
               inbox_frame_cb *cb, void *ctx);
uint64_t inbox_memory(const struct inbox *in);

#endif
