/* Stops the cluster of CONCORDKV_ENDPOINTS from acknowledging writes, so that
 * an export has all of them. The pause of a node ends when it restarts, so
 * call cluster_pause_check after the export.
 *
 * The functions run concordctl with the login of the environment, once for each
 * endpoint. They block, fork, and report on stderr. */
#ifndef DROPIN_CLUSTER_PAUSE_H
#define DROPIN_CLUSTER_PAUSE_H

#include "cli/verb/endpoint.h"
#include "util/err.h"

struct cluster_pause {
    struct endpoint_list endpoints;
    struct endpoint_login login;
};

/* Read the endpoints. Errors: ERR_INVALID, ERR_TOOBIG. */
int cluster_pause_init(struct cluster_pause *p, struct err_info *info);
/* Pause the writes of every endpoint, and disconnect its clients.
 * Errors: ERR_IO an endpoint has not confirmed this; others may be paused. */
int cluster_pause_begin(const struct cluster_pause *p, struct err_info *info);
/* Errors: ERR_IO an endpoint does not confirm that it is paused. */
int cluster_pause_check(const struct cluster_pause *p, struct err_info *info);
/* End the pause. A failure is only reported. */
void cluster_pause_end(const struct cluster_pause *p);

#endif
