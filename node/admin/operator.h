/* The commands CONCORDKV, SAVE and BGSAVE.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_OPERATOR_H
#define NODE_ADMIN_OPERATOR_H

#include "node/session/handler.h"

extern const struct handler operator_handler;        /* CONCORDKV */
extern const struct handler operator_save_handler;   /* SAVE */
extern const struct handler operator_bgsave_handler; /* BGSAVE */

#endif
