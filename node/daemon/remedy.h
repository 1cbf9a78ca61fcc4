/* Says what to do about a data directory with which the node cannot start. */
#ifndef NODE_DAEMON_REMEDY_H
#define NODE_DAEMON_REMEDY_H

#include "node/config/config.h"
#include "util/file.h"

enum { REMEDY_MAX = 4 * (FILE_PATH_MAX + CONFIG_NAME_MAX) + 256 };

/* Write the text that continues the message of a failed start; "": none. It may
 * end with a command for a shell. Blocks. */
void remedy_find(const struct config *config, const struct err_info *failure,
                 char out[REMEDY_MAX]);

#endif
