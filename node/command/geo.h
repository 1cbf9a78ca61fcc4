/* What the GEO commands share. Their keys are sorted sets whose scores are
 * positions (globe.h). The parsers return false after writing an error reply;
 * reply NULL: none. */
#ifndef NODE_COMMAND_GEO_H
#define NODE_COMMAND_GEO_H

#include "node/command/elements.h"
#include "node/command/globe.h"

enum { GEO_NUMBER_WORK = 8 }; /* of computing or writing one number */

/* As command_accept. */
static inline bool geo_accept(const char *error, struct buffer *reply)
{
    return reply != NULL ? command_accept(error, reply) : error == NULL;
}

/* Parse argv[0] and argv[1] as longitude and latitude. */
bool geo_parse_point(const struct bytes *argv, struct globe_point *p,
                     struct buffer *reply);
bool geo_parse_unit(struct bytes text, double *unit_m, struct buffer *reply);
/* False, without a reply, if there is no such member. */
bool geo_find(const struct collection *c, struct bytes member,
              struct globe_point *p);
void geo_reply_point(const struct command_env *env, struct globe_point p,
                     struct buffer *reply);
void geo_reply_distance(double distance, struct buffer *reply);

#endif
