/* The options of a node that was started without any, on a machine with
 * DEFAULTS_MEMORY, with four exceptions. Tests change the fields that they are
 * about. */
#ifndef TESTS_LIB_DEFAULTS_H
#define TESTS_LIB_DEFAULTS_H

#include "node/config/layers.h"

#define DEFAULTS_MEMORY (UINT64_C(8) << 30)

static inline const struct config *defaults_config(void)
{
    static struct config c;

    config_init(&c);
    /* The lowest limit, which a test can reach quickly. */
    c.service.writes.request_bytes_max = COMMAND_OLD_REPLY_MAX;
    /* The sessions of a test have no loopback address. */
    c.service.protected_mode = false;
    /* Tests of rights create users on nodes without a password. */
    c.service.users_need_password = false;
    return &c;
}

static inline struct service_options defaults_service(void)
{
    struct service_options o =
        config_service_options(defaults_config(), DEFAULTS_MEMORY);

    /* Unused memory of the data would raise the limits of clients. */
    o.writes.memory_max = 0;
    return o;
}

static inline struct replica_options defaults_replica(void)
{
    return config_replica_options(defaults_config(), DEFAULTS_MEMORY);
}

#endif
