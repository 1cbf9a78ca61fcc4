/* Keeps a verb from writing its result to a place that is deleted with its
 * container: the container's own file system, a tmpfs, or an anonymous volume.
 * A verb that may be run as a drill, whose result is meant to be deleted, gets
 * a warning instead.
 *
 * Another container may be a machine for its user, so the check runs only in
 * the images of ConcordKV. They set CONCORDCTL_EPHEMERAL or CONCORDCTL_VOLUME.
 * An empty CONCORDCTL_EPHEMERAL turns the check off. */
#ifndef CLI_VERB_EPHEMERAL_H
#define CLI_VERB_EPHEMERAL_H

#include "cli/verb/verb.h"

/* Check the path that in->verb->writes_to returns; it must also be local.
 * Errors: ERR_INVALID. */
int ephemeral_check(const struct invocation *in, struct err_info *info);

/* Whether a line of /proc/self/mountinfo describes a mount that ends with its
 * container. */
bool ephemeral_mount_is_temporary(const char *line);

#endif
