/* backup --follow: stores the log of a cluster until a signal ends it. */
#ifndef CLI_BACKUP_FOLLOW_H
#define CLI_BACKUP_FOLLOW_H

#include "cli/verb/verb.h"

/* back_up takes one ordinary backup; it is called in a child process. Returns
 * an exit code. */
int follow_run(const struct invocation *in, verb_run_cb back_up);

#endif
