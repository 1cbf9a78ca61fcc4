/* Starts the other programs of ConcordKV as child processes of
 * concordkv-dropin. */
#ifndef DROPIN_CHILD_H
#define DROPIN_CHILD_H

#include <sys/types.h>

/* Run argv[0] from the folder of this program, or else from PATH. The child is
 * killed if this process exits. `prepare` may be NULL; it runs in the child,
 * and returns 0 or -1. Returns the pid, or -1 with errno. */
pid_t child_start(const char *const *argv, int (*prepare)(void *ctx),
                  void *ctx);
/* The same, but wait for the child. A signal that interrupts the wait stops the
 * child. Returns the status of waitpid, or -1. */
int child_run(const char *const *argv, int (*prepare)(void *ctx), void *ctx);

#endif
