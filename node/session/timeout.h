/* Refuses requests whose time limit has expired.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_TIMEOUT_H
#define NODE_SESSION_TIMEOUT_H

#include <stdint.h>

struct core;

struct timeout {
    /* Until then, overdue requests wait for the disk of the only voter. */
    uint64_t disk_until_ms;
};

/* Refuse the requests whose time limit has expired. */
void request_expire_due(struct core *s);

#endif
