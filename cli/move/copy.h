/* The first phase of a move: copies the keys of the RDB file that the source
 * has sent.
 *
 * Keys whose expiry time has passed are copied too, because a later write of
 * the source can extend that time. The functions return an exit code; fd is
 * borrowed. */
#ifndef CLI_MOVE_COPY_H
#define CLI_MOVE_COPY_H

#include "cli/move/batch.h"

/* Read the whole file, count its keys, and print those that a node cannot
 * store. */
int copy_check(struct move *m, int fd, uint64_t *n_keys);
int copy_keys(struct batch *b, int fd, uint64_t n_keys);

#endif
