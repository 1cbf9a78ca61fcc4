/* What commands of an AOF do to keys, as far as the command table of a node
 * does not say it. Pure. */
#ifndef CLI_DATA_AOF_COMMAND_H
#define CLI_DATA_AOF_COMMAND_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

/* Return true if an unknown command can be skipped, because it belongs to a
 * module or a type that nodes lack, or because it writes no key. Returns false
 * for scripts. */
bool aof_command_is_ignored(struct bytes name);
/* Return the position of the only key that an unknown command writes; 0 if the
 * position is not known. */
uint32_t aof_command_written_key(uint32_t argc, const struct bytes *argv);
/* Rewrite a form that Redis sends to its AOF and replicas, but that a node does
 * not accept. Returns the new number of arguments. */
uint32_t aof_command_simplify(uint32_t argc, struct bytes *argv);
/* Whether it is RESTORE of a type that no node has. */
bool aof_command_restores_module(uint32_t argc, const struct bytes *argv);
/* Whether the command sets an expiry that counts from the present, or a time in
 * a stream. */
bool aof_command_needs_clock(uint32_t argc, const struct bytes *argv);

#endif
