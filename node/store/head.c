/* Encodes and decodes the head of a large collection; see head.h. */
#include "node/store/head.h"

#include <string.h>

enum { TIMED_SIZE = HEAD_SIZE + 2 * 8 };

static bool is_timed(uint8_t type, struct bytes value)
{
    return type == (STORE_HASH | STORE_TREE) && value.size == TIMED_SIZE;
}

static size_t state_size(uint8_t type)
{
    return type == (STORE_STREAM | STORE_TREE) ? HEAD_STATE_SIZE : 0;
}

bool head_decode(uint8_t type, struct bytes value, struct head *out)
{
    struct byte_reader r;

    memset(out, 0, sizeof *out);
    if (!store_type_is_tree(type) ||
        (value.size != HEAD_SIZE + state_size(type) &&
         !is_timed(type, value))) {
        return false;
    }
    r = byte_reader(value.data, value.size);
    out->id = byte_get_u64(&r);
    out->count = byte_get_u64(&r);
    out->bytes = byte_get_u64(&r);
    out->element_max = byte_get_u32(&r);
    out->sum.low = byte_get_u64(&r);
    out->sum.high = byte_get_u64(&r);
    memcpy(out->state, value.data + HEAD_SIZE, state_size(type));
    if (is_timed(type, value)) {
        out->first_ms = byte_get_u64(&r);
        out->last_ms = byte_get_u64(&r);
        if (out->first_ms == 0) {
            memset(out, 0, sizeof *out);
            return false;
        }
    }
    return true;
}

uint64_t store_item_end_ms(const struct store_item *item)
{
    uint64_t expire_ms = store_item_expire_ms(item);
    uint8_t type = store_item_type(item);
    struct head head;

    if (!store_type_is_tree(type) || !is_timed(type, store_item_value(item)) ||
        !head_decode(type, store_item_value(item), &head) ||
        head.last_ms == 0) {
        return expire_ms;
    }
    return expire_ms != 0 && expire_ms < head.last_ms ? expire_ms
                                                      : head.last_ms;
}

bool store_item_is_movable(const struct store_item *item)
{
    struct head head;

    return !head_decode(store_item_type(item), store_item_value(item), &head) ||
           head_id_is_movable(head.id);
}

struct bytes head_encode(uint8_t type, const struct head *head,
                         uint8_t space[HEAD_SIZE_MAX])
{
    struct byte_writer w = byte_writer(space, HEAD_SIZE_MAX);

    byte_put_u64(&w, head->id);
    byte_put_u64(&w, head->count);
    byte_put_u64(&w, head->bytes);
    byte_put_u32(&w, head->element_max);
    byte_put_u64(&w, head->sum.low);
    byte_put_u64(&w, head->sum.high);
    if (head->first_ms != 0) {
        byte_put_u64(&w, head->first_ms);
        byte_put_u64(&w, head->last_ms);
        return (struct bytes){space, TIMED_SIZE};
    }
    byte_put(&w, head->state, state_size(type));
    return (struct bytes){space, HEAD_SIZE + state_size(type)};
}
