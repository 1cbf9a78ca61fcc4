/* Counts error replies by their first word and by their command, as Redis does
 * for INFO errorstats and commandstats.
 *
 * Thread: the loop. All pointers are borrowed. */
#ifndef NODE_SESSION_ERRORS_H
#define NODE_SESSION_ERRORS_H

#include "node/session/stats.h"
#include "util/byte.h"

/* Count an error reply under its first word, such as ERR or WRONGTYPE. `error`
 * begins with '-' and may be truncated. Once ERROR_KINDS_MAX different words
 * are known, a new word counts only in the total. */
void errors_count(struct service_stats *stats, struct bytes error);
/* Record that a call, already counted in calls->n, ended with this error. It
 * counts in n_refused if the error means that the command was not executed
 * (such as -BUSY or -OOM), else in n_failed. */
void errors_count_call(struct service_calls *calls, struct bytes error);

#endif
