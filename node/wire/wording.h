/* Words a message for the users of concordkv-dropin. They cannot give options
 * to the node or gateway, so an option is replaced by the directive of Redis
 * that sets it, or else by its environment variable. Thread: any. */
#ifndef NODE_WIRE_WORDING_H
#define NODE_WIRE_WORDING_H

#include <stddef.h>

/* The launcher sets it to "node" or "gateway". */
#define WORDING_VARIABLE "CONCORDCTL_LAUNCHER"

/* role: "node" or "gateway". Return `out`, with as much of the new text as
 * fits; or `text`, if it names no option or role is NULL. */
const char *wording_for(const char *role, const char *text, char *out,
                        size_t out_size);
/* The same for this process, if the launcher has started it. */
const char *wording_adapt(const char *text, char *out, size_t out_size);

#endif
