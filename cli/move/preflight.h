/* The checks with which `concordctl import --follow` begins a move: memory,
 * eviction, commands, clock, and the replicas and rights that --finish will
 * need.
 *
 * They change nothing on the source, and print their findings to stderr. Only a
 * copy that would cost data is refused; other findings are warnings. */
#ifndef CLI_MOVE_PREFLIGHT_H
#define CLI_MOVE_PREFLIGHT_H

#include "cli/move/move.h"

/* Wait up to --timeout for a master, and check it before replication starts at
 * `from`, which is borrowed. Returns an exit code. */
int preflight_source(struct move *m, const struct position *from);
/* Check that the source has the memory to fill its backlog. Errors:
 * ERR_INVALID. */
int preflight_check_backlog(const struct origin_facts *f,
                            struct err_info *info);

/* Errors: ERR_INVALID (the source has functions, and --partial is not given).
 */
int preflight_check_functions(const struct move *m,
                              const struct origin_facts *f,
                              struct err_info *info);

#endif
