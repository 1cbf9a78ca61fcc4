/* EVAL, its variants and SCRIPT. They are writes that carry the name of their
 * user, whose rights the leader checks for each command of a script.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_SCRIPT_H
#define NODE_CLIENT_SCRIPT_H

#include "node/session/handler.h"

extern const struct handler script_handler;

#endif
