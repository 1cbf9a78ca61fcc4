/* Turns a literal prefix into a pattern for SCAN. Pure. */
#ifndef CLI_DATA_PREFIX_H
#define CLI_DATA_PREFIX_H

#include <stdbool.h>

/* A glob pattern for all keys that begin with prefix, or for only that key
 * (caller frees). NULL: out of memory. */
char *prefix_pattern(const char *prefix, bool is_exact);

#endif
