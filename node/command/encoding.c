/* Commands in log entries. The decoder trusts nothing, as an entry may come
 * from a node of another version. */
#include "node/command/encoding.h"

#include <string.h>

#include "util/err.h"

void encoding_put_bytes(struct byte_writer *w, struct bytes b)
{
    byte_put_varint(w, b.size);
    byte_put(w, b.data, b.size);
}

bool encoding_get_bytes(struct byte_reader *r, struct bytes *out)
{
    uint64_t size = byte_get_varint(r);

    if (size > byte_left(r)) {
        r->failed = true;
        return false;
    }
    out->size = (size_t)size;
    out->data = byte_get(r, out->size);
    return !r->failed;
}

uint64_t command_encoded_size(uint32_t argc, const struct bytes *argv)
{
    uint64_t n = 2 + byte_varint_size(argc - 1);

    for (uint32_t i = 1; i < argc; i++) {
        n += byte_varint_size(argv[i].size) + argv[i].size;
    }
    return n;
}

void command_encode(uint16_t code, uint32_t argc, const struct bytes *argv,
                    struct byte_writer *w)
{
    struct byte_writer rest = *w; /* a copy can stay in registers */

    byte_put_u16(&rest, code);
    byte_put_varint(&rest, argc - 1);
    for (uint32_t i = 1; i < argc; i++) {
        byte_put_varint(&rest, argv[i].size);
        byte_put(&rest, argv[i].data, argv[i].size);
    }
    *w = rest;
}

/* A count of bytes or arguments, and the position after it. */
struct count {
    uint64_t n; /* UINT64_MAX: malformed */
    const uint8_t *after;
};

__attribute__((noinline)) static struct count get_long_count(const uint8_t *at,
                                                             const uint8_t *end)
{
    struct byte_reader r = {at, end, false};
    uint64_t n = byte_get_long_varint(&r);

    return (struct count){r.failed ? UINT64_MAX : n, r.at};
}

/* Read a varint. False: it is malformed, or exceeds the bytes after it. */
static inline bool get_count(const uint8_t *at, const uint8_t *end,
                             struct count *out)
{
    *out = at < end && *at < 0x80 ? (struct count){*at, at + 1}
                                  : get_long_count(at, end);
    return out->n <= (size_t)(end - out->after);
}

int command_decode(struct byte_reader *r, const struct command **command,
                   uint32_t *argc)
{
    struct count count;
    bool fits;

    if (byte_left(r) < 2) {
        r->failed = true;
        return ERR_CORRUPT;
    }
    /* An argument takes at least one byte, which bounds the memory for argv. */
    fits = get_count(r->at + 2, r->end, &count);
    *command = command_by_code((uint16_t)(r->at[0] | r->at[1] << 8));
    r->at = count.after;
    if (*command == NULL && count.n != UINT64_MAX) {
        return ERR_VERSION;
    }
    if (!fits || count.n >= COMMAND_ARGS_MAX ||
        !command_arity_fits((*command)->arity, (uint32_t)count.n + 1)) {
        return ERR_CORRUPT;
    }
    *argc = (uint32_t)count.n + 1;
    return 0;
}

bool command_decode_args(struct byte_reader *r, const struct command *command,
                         uint32_t argc, struct bytes *argv)
{
    const uint8_t *at = r->at, *end = r->end;
    struct count size;

    for (uint32_t i = 1; i < argc; i++) {
        if (!get_count(at, end, &size)) {
            r->failed = true;
            return false;
        }
        if (argv != NULL) {
            argv[i] = (struct bytes){size.after, (size_t)size.n};
        }
        at = size.after + size.n;
    }
    r->at = at;
    if (argv != NULL) {
        argv[0] =
            (struct bytes){(const uint8_t *)command->name, command->name_size};
    }
    return !r->failed;
}

__attribute__((flatten)) uint32_t command_decode_next(
    struct byte_reader *r, const struct command **command, struct bytes *argv)
{
    uint32_t argc;

    return command_decode(r, command, &argc) == 0 &&
                   command_decode_args(r, *command, argc, argv)
               ? argc
               : 0;
}
