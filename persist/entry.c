#include "persist/entry.h"

#include <assert.h>

size_t entry_size(const struct entry *e)
{
    if (e->kind == ENTRY_NOOP || e->kind == ENTRY_BATCH) {
        return e->value.size;
    }
    return byte_varint_size(e->key.size) + e->key.size + e->value.size;
}

void entry_encode(const struct entry *e, void *out)
{
    struct byte_writer w = byte_writer(out, entry_size(e));

    if (e->kind != ENTRY_NOOP && e->kind != ENTRY_BATCH) {
        byte_put_varint(&w, e->key.size);
        byte_put(&w, e->key.data, e->key.size);
    }
    byte_put(&w, e->value.data, e->value.size);
    assert(!w.failed && w.at == w.end);
}

size_t entry_size_in_batch(const struct entry *op)
{
    return 1 + byte_varint_size(op->value.size) + entry_size(op);
}

void entry_put_in_batch(struct byte_writer *w, const struct entry *op)
{
    byte_put_u8(w, (uint8_t)op->kind);
    byte_put_varint(w, op->key.size);
    byte_put_varint(w, op->value.size);
    byte_put(w, op->key.data, op->key.size);
    byte_put(w, op->value.data, op->value.size);
}

/* Returns false, and takes nothing, unless a valid operation is next. */
static bool take_from_batch(struct bytes *payload, struct entry *op)
{
    struct byte_reader r = byte_reader(payload->data, payload->size);
    uint8_t kind = byte_get_u8(&r);
    uint64_t key_size = byte_get_varint(&r);
    uint64_t value_size = byte_get_varint(&r);

    if (r.failed || key_size > byte_left(&r) ||
        value_size > byte_left(&r) - key_size ||
        (kind == ENTRY_DEL ? value_size != 0
                           : kind != ENTRY_SET && kind != ENTRY_MOD)) {
        return false;
    }
    op->kind = (enum entry_kind)kind;
    op->key = (struct bytes){r.at, (size_t)key_size};
    op->value = (struct bytes){r.at + key_size, (size_t)value_size};
    payload->data = op->value.data + op->value.size;
    payload->size = byte_left(&r) - op->key.size - op->value.size;
    return true;
}

bool entry_next(struct entry *rest, struct entry *op)
{
    if (rest->kind == ENTRY_BATCH) {
        return take_from_batch(&rest->value, op);
    }
    *op = *rest;
    rest->kind = ENTRY_NOOP;
    return op->kind != ENTRY_NOOP;
}

size_t entry_data_bytes(const struct entry *e)
{
    size_t bytes = 0;

    for (struct entry rest = *e, op; entry_next(&rest, &op);) {
        bytes += op.key.size + op.value.size;
    }
    return bytes;
}

int entry_decode(uint8_t kind, const void *data, size_t size, struct entry *out)
{
    struct byte_reader r = byte_reader(data, size);
    struct entry e = {(enum entry_kind)kind, {NULL, 0}, {data, size}}, op;
    struct bytes rest = e.value;
    bool is_valid = kind == ENTRY_NOOP && size == 0;

    if (kind == ENTRY_BATCH) {
        do {
            is_valid = take_from_batch(&rest, &op);
        } while (is_valid && rest.size > 0);
    } else if (kind == ENTRY_SET || kind == ENTRY_DEL || kind == ENTRY_MOD) {
        uint64_t key_size = byte_get_varint(&r);

        if (r.failed || key_size > byte_left(&r)) {
            return ERR_CORRUPT;
        }
        e.key = (struct bytes){r.at, (size_t)key_size};
        e.value = (struct bytes){r.at + key_size, byte_left(&r) - e.key.size};
        is_valid = kind != ENTRY_DEL || e.value.size == 0;
    }
    if (!is_valid) {
        return ERR_CORRUPT;
    }
    *out = e;
    return 0;
}
