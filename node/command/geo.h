/* What the GEO commands share. Their keys are sorted sets whose scores are
 * positions (globe.h). The parsers return false after writing an error reply;
 * if `reply` is NULL, they write nothing. */
#ifndef NODE_COMMAND_GEO_H
#define NODE_COMMAND_GEO_H

#include "node/command/elements.h"
#include "node/command/globe.h"

/* The units of work for computing or writing one number. */
enum { GEO_NUMBER_WORK = 8 };

/* Return true if `error` is NULL. Otherwise write it as the reply, unless
 * `reply` is NULL. */
static inline bool geo_accept(const char *error, struct buffer *reply)
{
    return reply != NULL ? command_accept(error, reply) : error == NULL;
}

/* Parse argv[0] and argv[1] as longitude and latitude. */
bool geo_parse_point(const struct bytes *argv, struct globe_point *p,
                     struct buffer *reply);
bool geo_parse_unit(struct bytes text, double *unit_m, struct buffer *reply);
/* Get the position of a member. Returns false, without a reply, if the member
 * does not exist. */
bool geo_find(const struct collection *c, struct bytes member,
              struct globe_point *p);
void geo_reply_point(const struct command_env *env, struct globe_point p,
                     struct buffer *reply);
void geo_reply_distance(double distance, struct buffer *reply);

#endif
