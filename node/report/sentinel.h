/* ROLE and SENTINEL, for clients that find the master through Redis Sentinel.
 * Every node is a Sentinel of one master: the leader, whose name is that of the
 * cluster. The replies have the form of Redis 7, and depend only on struct
 * cluster_facts. */
#ifndef NODE_REPORT_SENTINEL_H
#define NODE_REPORT_SENTINEL_H

#include "node/report/cluster.h"

void role_command(const struct cluster_facts *f, struct buffer *reply);
/* Append the lines of INFO sentinel. */
void sentinel_info(const struct cluster_facts *f, struct buffer *text);
/* Reply to a validated SENTINEL command, except a FAILOVER of this cluster. */
void sentinel_command(const struct cluster_facts *f, const struct bytes *argv,
                      struct buffer *reply);

#endif
