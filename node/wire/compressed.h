/* The compressed form of a message to a peer, or of a reply to a backup.
 *
 * Layout (integers little-endian):
 *   u8 COMPRESSED_MAGIC | u32 raw size of the body | u8 size of the head |
 *   head, not compressed | body as one LZ4 block
 * The plain message is the head followed by the raw body. It never begins with
 * that first byte. Only the body is compressed, so that frames with different
 * heads can share it. The transport or TCP protects the bytes.
 *
 * A node sends this form to its peers, and to a backup that asks for it. Pure:
 * no I/O. */
#ifndef NODE_WIRE_COMPRESSED_H
#define NODE_WIRE_COMPRESSED_H

#include "node/wire/wire.h"
#include "util/lz4_block.h"

enum {
    COMPRESSED_MAGIC = 128,
    COMPRESSED_PREFIX_SIZE = 6, /* the bytes before the head */
    /* Limits of a raw body. A smaller one fits into a packet; a larger one
     * would block the loop. A receiver checks only the upper limit. */
    COMPRESSED_RAW_MIN = 1024,
    COMPRESSED_RAW_MAX = 1024 * 1024
};

struct compressed_body {
    void *block;
    uint32_t size, raw_size;
};

/* Whether to call compressed_make for a body of this size. */
bool compressed_is_due(struct lz4_policy *policy, size_t raw_size);
/* Compress a body; the caller drops the reference to out->block. False: that
 * saves less than an eighth, or there is no memory. */
bool compressed_make(struct lz4_policy *policy, struct bytes raw,
                     struct compressed_body *out);
/* Turn a frame that has only its head into the compressed form with this body,
 * of which it takes a reference. */
void compressed_attach(struct wire_frame *f,
                       const struct compressed_body *body);
/* The size of the head and the body of any frame, without compression. */
uint64_t compressed_plain_size(const struct wire_frame *f);

static inline bool compressed_is(struct bytes message)
{
    return message.size > 0 && message.data[0] == COMPRESSED_MAGIC;
}

/* Decode a compressed message into a block with exactly the plain one; the
 * caller drops the reference. The sizes are checked before memory is allocated.
 * Errors: ERR_PROTOCOL, ERR_NOMEM. */
int compressed_expand(struct bytes message, void **out, struct err_info *info);
/* The LZ4 block of a message that compressed_expand has accepted. It decodes to
 * the last *raw_size bytes of the plain message. */
struct bytes compressed_lz4(struct bytes message, size_t *raw_size);

#endif
