/* Runs a command that must end before a deadline, which can be extended.
 *
 *   guard_start; guard_wait and guard_set_deadline in turn; guard_finish
 *
 * A separate process, the guard, is the parent of the command and watches the
 * deadline. So the command is also stopped if the caller hangs or is killed.
 * The command has its own process group. At the deadline that group gets
 * SIGTERM, and grace_ms later SIGKILL. The guard exits when the group is empty.
 *
 * From start to finish, the caller's SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1
 * and SIGUSR2 are forwarded to the group, and Ctrl-Z is ignored. The group gets
 * the terminal when it reads from it. Only one guard can run at a time. */
#ifndef CLI_DATA_GUARD_H
#define CLI_DATA_GUARD_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "util/err.h"

struct guard {
    pid_t pid;
    /* A socket that carries deadlines to the guard, and the outcome back. */
    int fd;
};

enum guard_outcome {
    GUARD_ENDED,   /* the command has ended before the deadline */
    GUARD_STOPPED, /* the guard has stopped the command */
    /* The guard itself was killed; children of the command may still run. */
    GUARD_KILLED
};

/* The clock of deadlines. It also runs while the machine is suspended. */
int64_t guard_now_ms(void);

/* argv ends with NULL. Errors: ERR_STOPPED (after Ctrl-C), ERR_IO. */
int guard_start(struct guard *g, char *const *argv, int64_t deadline_ms,
                int64_t grace_ms, struct err_info *info);
/* Set a new deadline. This has no effect once the guard has begun to stop the
 * command. */
void guard_set_deadline(const struct guard *g, int64_t deadline_ms);
/* Wait until the guard exits or until_ms is reached. Returns whether the guard
 * has exited. */
bool guard_wait(const struct guard *g, int64_t until_ms);
/* Call it after guard_wait has returned true. *code is the exit code of the
 * command as a shell reports it: 126 or 127 if the command could not be
 * started, or 128 plus the signal that ended it. */
enum guard_outcome guard_finish(struct guard *g, int *code);

#endif
