/* Keeps a verb from writing its result to a place that is deleted on exit.
 *
 * A process cannot see whether its container is removed when it exits, and a
 * user of `docker exec` may copy a file out of any folder. So the check needs
 * two variables: a compose file sets CONCORDCTL_EPHEMERAL for a service that is
 * run with --rm, and scripts/internal/image-cli sets CONCORDCTL_CONTAINER for
 * the main process. Then a tmpfs of the container and an anonymous volume are
 * refused. A verb that may be run as a rehearsal, whose result is meant to be
 * deleted, gets a warning instead.
 *
 * In the drop-in container image, those places and the container's own file
 * system get a warning. */
#ifndef CLI_VERB_EPHEMERAL_H
#define CLI_VERB_EPHEMERAL_H

#include "cli/verb/verb.h"

/* Check the path that in->verb->writes_to returns. Errors: ERR_INVALID. */
int ephemeral_check(const struct invocation *in, struct err_info *info);

/* Whether a line of /proc/self/mountinfo describes a mount that ends with its
 * container. */
bool ephemeral_mount_is_temporary(const char *line);

#endif
