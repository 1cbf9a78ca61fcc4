/* The checks of `concordctl grow`, which moves the data of a service to a
 * cluster of new nodes. They verify that the new nodes will serve the same
 * clients in the same way, and change nothing.
 *
 * The "service" is a container of the Docker image that replaces Redis, in
 * which concordkv-dropin runs a single node. */
#ifndef CLI_CLUSTER_GROW_CHECK_H
#define CLI_CLUSTER_GROW_CHECK_H

#include "cli/cluster/conn.h"

/* What a node has reported. Begin with zeroes and the endpoint. */
struct grow_node {
    struct endpoint endpoint;
    char address[ENDPOINT_TEXT_MAX]; /* the endpoint as text */
    bool needs_password;
    struct node_info info;
    redisReply *fields, *config; /* of INFO and CONFIG GET; grow_node_close */
};

/* Ask the node, or ask it again. `like` is the service's node, or NULL for that
 * node itself. Errors: ERR_ACCESS, which is permanent; those of conn_call. */
int grow_node_ask(struct grow_node *n, const struct grow_node *like,
                  struct err_info *info);
void grow_node_close(struct grow_node *n);

/* The value of an option in a reply to CONFIG GET, borrowed; "": none. */
const char *grow_option(const redisReply *config, const char *name);
/* Whether these are the options that concordkv-dropin gives its node. */
bool grow_is_dropin_node(const redisReply *config);

/* Check the service's node, its data directory, and the environment variables
 * of its container. Errors: ERR_INVALID. */
int grow_check_service(const struct grow_node *service, struct err_info *info);
/* Compare a new node with the service's node. Errors: ERR_INVALID. */
int grow_check_node(const struct grow_node *n, const struct grow_node *service,
                    struct err_info *info);
/* Warn of limits of the service that the new node lacks. */
void grow_warn_of_limits(const struct grow_node *n,
                         const struct grow_node *service);

#endif
