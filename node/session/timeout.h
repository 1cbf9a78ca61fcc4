/* Refuses requests whose time limit has expired.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_TIMEOUT_H
#define NODE_SESSION_TIMEOUT_H

struct core;

/* Refuse the requests whose time limit has expired. */
void request_expire_due(struct core *s);

#endif
