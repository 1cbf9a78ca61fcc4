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
    byte_put_u16(w, code);
    byte_put_varint(w, argc - 1);
    for (uint32_t i = 1; i < argc; i++) {
        encoding_put_bytes(w, argv[i]);
    }
}

int command_decode(struct byte_reader *r, const struct command **command,
                   uint32_t *argc)
{
    uint16_t code = byte_get_u16(r);
    uint64_t n = byte_get_varint(r);

    if (r->failed) {
        return ERR_CORRUPT;
    }
    *command = command_by_code(code);
    if (*command == NULL) {
        return ERR_VERSION;
    }
    /* An argument takes at least one byte, which bounds the memory for argv. */
    if (n > byte_left(r) || n >= COMMAND_ARGS_MAX ||
        !command_arity_fits((*command)->arity, (uint32_t)n + 1)) {
        return ERR_CORRUPT;
    }
    *argc = (uint32_t)n + 1;
    return 0;
}

bool command_decode_args(struct byte_reader *r, const struct command *command,
                         uint32_t argc, struct bytes *argv)
{
    struct byte_reader rest = *r; /* a copy can stay in registers */
    struct bytes arg;

    for (uint32_t i = 1; i < argc; i++) {
        if (!encoding_get_bytes(&rest, &arg)) {
            r->failed = true;
            return false;
        }
        if (argv != NULL) {
            argv[i] = arg;
        }
    }
    r->at = rest.at;
    if (argv != NULL) {
        argv[0] = bytes_of(command->name);
    }
    return true;
}
