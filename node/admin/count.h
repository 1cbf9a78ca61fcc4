/* The command CLUSTER. Its subcommand COUNTKEYSINSLOT spreads its work over
 * several loop iterations.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_COUNT_H
#define NODE_ADMIN_COUNT_H

#include "node/session/handler.h"

extern const struct handler count_handler;

#endif
