/* Finds the node that the Debian package runs on this machine. */
#ifndef CLI_LOCAL_INSTALLED_H
#define CLI_LOCAL_INSTALLED_H

#include "cli/verb/endpoint.h"

#define INSTALLED_SETTINGS "/etc/default/concordkv"

/* Get the client address from a file of variables, as the service reads it.
 * False if the file is missing or sets up no node. */
bool installed_find(const char *path, struct endpoint *out);

#endif
