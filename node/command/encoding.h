/* The encoding of a command in log entries:
 *
 *   u16 code | varint n | n * (varint size, bytes)
 *
 * n is the number of arguments without the name, which the code represents. */
#ifndef NODE_COMMAND_ENCODING_H
#define NODE_COMMAND_ENCODING_H

#include <stdbool.h>
#include <stdint.h>

#include "node/command/command.h"
#include "util/byte.h"

/* In bytes. */
uint64_t command_encoded_size(uint32_t argc, const struct bytes *argv);
/* argv[0] is ignored. */
void command_encode(uint16_t code, uint32_t argc, const struct bytes *argv,
                    struct byte_writer *w);

/* Read the command and its number of arguments, with the name; the arguments
 * follow. Errors: ERR_VERSION unknown code; ERR_CORRUPT, also if the number
 * does not fit the command. */
int command_decode(struct byte_reader *r, const struct command **command,
                   uint32_t *argc);
/* Read the arguments into argv, which borrows them; argv NULL: skip them. False
 * if they are malformed. */
bool command_decode_args(struct byte_reader *r, const struct command *command,
                         uint32_t argc, struct bytes *argv);
/* Both steps, for bytes that were validated. Returns argc; 0 at their end. */
uint32_t command_decode_next(struct byte_reader *r,
                             const struct command **command,
                             struct bytes *argv);

/* varint size, bytes */
void encoding_put_bytes(struct byte_writer *w, struct bytes b);
bool encoding_get_bytes(struct byte_reader *r, struct bytes *out);

#endif
