/* Names the equivalent when a node is given an option of Redis, such as
 * --maxmemory. The functions have no side effects. */
#ifndef NODE_CONFIG_REDIS_NAMES_H
#define NODE_CONFIG_REDIS_NAMES_H

#include <stddef.h>

#include "util/err.h"

/* Return a static text on what replaces this option, or NULL if it is unknown.
 */
const char *redis_names_advice(const char *name, size_t size);

/* Errors: ERR_INVALID, with the advice, if argv has such an option. */
int redis_names_check(int argc, char *const *argv, struct err_info *info);

#endif
