/* Lets a backup directory continue with a new cluster, for --any-cluster.
 *
 * The new cluster may be empty by accident, as after the loss of a volume. So
 * it gets no history until it has a key. doubt.h then says whether it replaces
 * the earlier cluster of the directory, or else of the copy. Thread: main;
 * blocking. */
#ifndef CLI_BACKUP_TAKE_SUCCESSOR_H
#define CLI_BACKUP_TAKE_SUCCESSOR_H

#include "cli/verb/verb.h"

/* Begin a history, if the cluster at the endpoints needs one. With --follow,
 * wait for its first key. After a signal, --follow makes one more attempt, and
 * the signal stays pending. Returns an exit code, after reporting a failure. */
int successor_prepare(const struct invocation *in);

#endif
