/* The sentences with which `concordctl status` and `doctor` describe the voters
 * and the last change of the leader. No state and no I/O.
 *
 * The functions that return bool write `out` only if they return true, which
 * means that there is something to report. */
#ifndef CLI_CLUSTER_EXPLAIN_H
#define CLI_CLUSTER_EXPLAIN_H

#include "cli/cluster/info.h"

enum { EXPLAIN_MAX = 240 };

bool explain_sickness(const struct info_voter *voter, char out[EXPLAIN_MAX]);
/* What an operator can do about a sick voter; static. */
const char *explain_remedy(const struct info_voter *voter);
/* Report a slow disk of this node, with the remedy. Unlike a sickness, that
 * needs no faster node to compare with. */
bool explain_disk(const struct node_info *info, char out[EXPLAIN_MAX]);
/* Name the unhealthy voters, if the healthy ones are at most a bare
 * majority. */
bool explain_tolerance(const struct node_info *info, char out[EXPLAIN_MAX]);
/* Say which node last lost the leadership, when and why. */
bool explain_change(const struct node_info *info, char out[EXPLAIN_MAX]);

#endif
