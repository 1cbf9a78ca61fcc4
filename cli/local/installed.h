/* Finds the node that the Debian package runs on this machine. */
#ifndef CLI_LOCAL_INSTALLED_H
#define CLI_LOCAL_INSTALLED_H

#include "cli/verb/endpoint.h"

#define INSTALLED_SETTINGS "/etc/default/concordkv"

/* Get the node's client address from the file of environment variables that the
 * service reads. Returns false if the file is missing or configures no node. */
bool installed_find(const char *path, struct endpoint *out);

#endif
