/* Words a message for the users of concordkv-dropin. They cannot give options
 * to the node or gateway, so an option is replaced by the directive of Redis
 * that sets it, or else by its variable. Pure, except for reading the variable
 * below. */
#ifndef NODE_NET_WORDING_H
#define NODE_NET_WORDING_H

#include <stddef.h>

/* The launcher sets it to "node" or "gateway". */
#define WORDING_VARIABLE "CONCORDCTL_LAUNCHER"

/* Return `text` if the launcher has not started this process. Otherwise return
 * `out`, with as much of the new text as fits. */
const char *wording_adapt(const char *text, char *out, size_t out_size);

#endif
