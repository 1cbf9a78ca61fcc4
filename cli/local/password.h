/* The password of a local cluster.
 *
 * <dir>/password-file is a symbolic link to the password file that was given at
 * a start. Later starts pass that file to the nodes, and the subcommands of
 * `concordctl local` log in with it. A password from CONCORDKV_PASSWORD or a
 * pipe is never stored; a node that had such a password refuses to start
 * without it. The functions that return an int report failures on stderr and
 * return exit codes. */
#ifndef CLI_LOCAL_PASSWORD_H
#define CLI_LOCAL_PASSWORD_H

#include "cli/local/local.h"
#include "cli/verb/verb.h"

/* Write the path of the link to out, of LOCAL_PATH_MAX + 64 bytes. Returns
 * whether the link exists. */
bool local_password_link(const struct local *l, char *out);
/* Log in with the linked file, unless a password is given. Errors: ERR_INVALID,
 * ERR_NOMEM. */
int local_password_use_linked(const struct local *l, struct err_info *info);
/* Call this before starting nodes. If a password file is given, link to it. If
 * no password is given, use the file that is already linked. */
int local_password_prepare(const struct invocation *in, const struct local *l);
/* Fail if a password is given, but this running node has none. */
int local_password_check_node(const struct local *l, uint64_t node);

#endif
