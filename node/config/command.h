/* The command CONFIG: options of the node, and the parameters of Redis that its
 * tools read. */
#ifndef NODE_CONFIG_COMMAND_H
#define NODE_CONFIG_COMMAND_H

#include "node/resp/buffer.h"
#include "node/config/config.h"
#include "util/byte.h"

/* The process. Each function may be NULL. */
struct config_hooks {
    void *ctx;
    void (*changed)(void *ctx); /* apply the new options */
    void (*reset_stats)(void *ctx);
    unsigned notify_flags; /* see notify_setting */
};

/* Execute a CONFIG command that command_check has accepted. SET changes all of
 * its options, or none if one is rejected. */
void config_command(struct config *c, const struct config_hooks *hooks,
                    uint32_t argc, const struct bytes *argv,
                    struct buffer *reply);

#endif
