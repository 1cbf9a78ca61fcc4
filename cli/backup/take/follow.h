/* backup --follow: stores the log of a cluster until a signal ends it. */
#ifndef CLI_BACKUP_TAKE_FOLLOW_H
#define CLI_BACKUP_TAKE_FOLLOW_H

#include "cli/verb/verb.h"

/* Takes one snapshot backup into a history, and returns an exit code. */
typedef int follow_backup_cb(const struct invocation *in, char *history);

/* Store the log in a history until a signal or a permanent error. back_up runs
 * in a child process. Returns an exit code, or HISTORY_WAS_LEFT if the caller
 * must begin again in a newer history. */
int follow_run(const struct invocation *in, char *history,
               follow_backup_cb *back_up);

#endif
