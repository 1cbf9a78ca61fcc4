/* PUBSUB: the channels and subscribers in the scope of a client (scope.h).
 *
 * NUMSUB counts CHANNEL_STEP channels at a time, on all nodes. The lists of
 * channels and patterns are merged in steps too.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_CENSUS_H
#define NODE_CLIENT_CENSUS_H

#include "node/client/survey.h"

extern const struct handler census_handler;

/* Answer a checked PUBSUB of a peer. */
void census_answer(struct core *s, uint32_t argc, const struct bytes *argv,
                   struct buffer *answer);

#endif
