/* Counts error replies by their first word and by their command, as Redis does
 * for INFO errorstats and commandstats.
 *
 * Thread: the loop. All pointers are borrowed. */
#ifndef NODE_SESSION_ERRORS_H
#define NODE_SESSION_ERRORS_H

#include "node/session/stats.h"
#include "util/byte.h"

/* Count a reply that begins with '-'; it may be cut. After ERROR_KINDS_MAX
 * different words, a new one counts only in the total. */
void errors_count(struct service_stats *stats, struct bytes error);
/* Count the errors among the replies of an EXEC; ignore what is no array. */
void errors_count_exec(struct service_stats *stats, struct bytes reply);
/* Count a call that is in calls->n and has this error as failed, or as rejected
 * if the error means that it was not executed. */
void errors_count_call(struct service_calls *calls, struct bytes error);

#endif
