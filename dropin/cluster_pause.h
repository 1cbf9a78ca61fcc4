/* Stops the cluster of CONCORDKV_ENDPOINTS from acknowledging writes, so that
 * an export has all of them. The pause of a node ends when it restarts.
 *
 * Both functions run concordctl with the login of the environment. They block,
 * fork, and report on stderr. */
#ifndef DROPIN_CLUSTER_PAUSE_H
#define DROPIN_CLUSTER_PAUSE_H

#include "util/err.h"

/* Pause the writes of every endpoint, and disconnect its clients.
 * Errors: ERR_IO an endpoint has not confirmed this; others may be paused. */
int cluster_pause(struct err_info *info);
/* End the pause. A failure is only reported. */
void cluster_unpause(void);

#endif
