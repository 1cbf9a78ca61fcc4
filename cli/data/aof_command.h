/* What commands of an AOF do to strings, as far as the command table of a node
 * does not say it. Pure. */
#ifndef CLI_DATA_AOF_COMMAND_H
#define CLI_DATA_AOF_COMMAND_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

/* Whether a command that no node knows belongs to another data type or a
 * module, and so writes no string. False for scripts and HyperLogLogs. */
bool aof_command_is_of_other_type(struct bytes name);
/* The position of the key that the command replaces with another type, whatever
 * its type was; 0 if there is none. */
uint32_t aof_command_replaced_key(uint32_t argc, const struct bytes *argv);
/* Whether the command sets an expiry that counts from the present. */
bool aof_command_is_relative(uint32_t argc, const struct bytes *argv);

#endif
