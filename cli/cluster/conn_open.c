/* Connecting to a node; see conn.h. Unit tests replace this file by pairs of
 * sockets. */
#include "cli/cluster/conn.h"
#include "cli/cluster/credentials.h"

int conn_open(struct conn *c, const struct endpoint *peer, int64_t deadline_ms,
              struct err_info *info)
{
    return conn_open_as(c, peer, credentials_get(), deadline_ms, info);
}
