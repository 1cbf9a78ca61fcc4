/* Takes the cluster secret from the variable CONCORDKV_CLUSTER_SECRET. */
#ifndef NODE_DAEMON_SECRET_H
#define NODE_DAEMON_SECRET_H

#include "node/config/config.h"

/* If the variable is set and --cluster-secret-file is not, put the secret into
 * a file in memory, and set that option to its path. The file stays open until
 * the process exits. Errors: ERR_INVALID, ERR_IO. */
int secret_take_variable(struct config *config, struct err_info *info);

#endif
