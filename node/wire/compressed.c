/* Compresses the body of a message to a peer or a backup with LZ4; compressed.h
 * has the layout. */
#include "node/wire/compressed.h"

#include <assert.h>
#include <string.h>

#include "util/block.h"

enum { SAVED_SHARE = 8 }; /* compression must save an eighth */

bool compressed_is_due(struct lz4_policy *policy, size_t raw_size)
{
    return raw_size >= COMPRESSED_RAW_MIN && raw_size <= COMPRESSED_RAW_MAX &&
           lz4_policy_tries(policy);
}

bool compressed_make(struct lz4_policy *policy, struct bytes raw,
                     struct compressed_body *out)
{
    size_t saving = raw.size / SAVED_SHARE;
    void *block = block_new(raw.size - saving);
    size_t size = block != NULL
                      ? lz4_block_compress(raw.data, raw.size, saving, block)
                      : 0;

    assert(raw.size <= COMPRESSED_RAW_MAX);
    lz4_policy_record(policy, size > 0);
    if (size == 0) {
        block_unref(block);
        return false;
    }
    *out = (struct compressed_body){block, (uint32_t)size, (uint32_t)raw.size};
    return true;
}

void compressed_attach(struct wire_frame *f, const struct compressed_body *body)
{
    struct byte_writer w = byte_writer(f->head, COMPRESSED_PREFIX_SIZE);

    assert(f->body == NULL &&
           f->head_size <= sizeof f->head - COMPRESSED_PREFIX_SIZE);
    memmove(f->head + COMPRESSED_PREFIX_SIZE, f->head, f->head_size);
    byte_put_u8(&w, COMPRESSED_MAGIC);
    byte_put_u32(&w, body->raw_size);
    byte_put_u8(&w, (uint8_t)f->head_size);
    f->head_size += COMPRESSED_PREFIX_SIZE;
    f->body = block_ref(body->block);
    f->body_at = body->block;
    f->body_size = body->size;
}

uint64_t compressed_plain_size(const struct wire_frame *f)
{
    struct byte_reader r = byte_reader(f->head, f->head_size);

    return byte_get_u8(&r) == COMPRESSED_MAGIC
               ? (uint64_t)byte_get_u32(&r) + f->head_size -
                     COMPRESSED_PREFIX_SIZE
               : (uint64_t)f->head_size + f->body_size;
}

static int fail_damaged(struct err_info *info, uint32_t raw_size)
{
    return err_set(info, ERR_PROTOCOL,
                   "compressed message is damaged: it does not decode to its "
                   "%u bytes",
                   raw_size);
}

int compressed_expand(struct bytes message, void **out, struct err_info *info)
{
    struct byte_reader r = byte_reader(message.data, message.size);
    uint8_t magic = byte_get_u8(&r);
    uint32_t raw_size = byte_get_u32(&r);
    uint8_t head_size = byte_get_u8(&r);
    const uint8_t *head = byte_get(&r, head_size);
    uint8_t *block;
    int rv;

    if (r.failed || magic != COMPRESSED_MAGIC) {
        return err_set(info, ERR_PROTOCOL,
                       "compressed message has a malformed head");
    }
    rv = lz4_block_check(byte_left(&r), raw_size, COMPRESSED_RAW_MAX);
    if (rv == ERR_TOOBIG) {
        return err_set(info, ERR_PROTOCOL,
                       "compressed message claims %u bytes; the limit is %d",
                       raw_size, (int)COMPRESSED_RAW_MAX);
    }
    if (rv != 0) {
        return fail_damaged(info, raw_size);
    }
    block = block_new((size_t)head_size + raw_size);
    if (block == NULL) {
        return err_set(info, ERR_NOMEM, "no memory for a message of %u bytes",
                       raw_size);
    }
    memcpy(block, head, head_size);
    if (lz4_block_decode(r.at, byte_left(&r), block + head_size, raw_size) !=
        0) {
        block_unref(block);
        return fail_damaged(info, raw_size);
    }
    *out = block;
    return 0;
}

struct bytes compressed_lz4(struct bytes message, size_t *raw_size)
{
    struct byte_reader r = byte_reader(message.data + 1, message.size - 1);

    *raw_size = byte_get_u32(&r);
    (void)byte_get(&r, byte_get_u8(&r));
    assert(!r.failed);
    return (struct bytes){r.at, byte_left(&r)};
}
