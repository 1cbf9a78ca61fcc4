/* backup --follow: stores the log of a cluster until a signal ends it. */
#ifndef CLI_BACKUP_FOLLOW_H
#define CLI_BACKUP_FOLLOW_H

#include "cli/verb/verb.h"

/* Run `backup --follow`, and return its exit code. back_up takes one ordinary
 * backup, and is called in a child process. */
int follow_run(const struct invocation *in, verb_run_cb back_up);

#endif
