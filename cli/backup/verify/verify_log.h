/* The part of `concordctl verify` that checks the log of a continuous
 * backup. */
#ifndef CLI_BACKUP_VERIFY_VERIFY_LOG_H
#define CLI_BACKUP_VERIFY_VERIFY_LOG_H

#include "cli/backup/load/catalog.h"
#include "cli/inspect/inspect.h"
#include "node/store/source.h"

/* Read each log file of a history, replay the entries, and list the ranges that
 * can be restored. Does nothing if it has no log. Both functions ignore the
 * entries up to the index `after`. */
void verify_log(struct inspect *inspect, struct catalog *c,
                struct catalog_history *h, uint64_t after);
/* Add a problem for each gap, and for a damaged END. */
void verify_log_names(struct inspect_problems *p, const struct log_dir *log,
                      uint64_t after);
/* Name the remote in all problems, instead of its temporary folder. */
void verify_name_source(struct inspect_problems *p, const struct download *d);
/* Record the index of the newest complete data set, or of the newest that was
 * saved in the middle of `restore --online`. Returns the word for the
 * listing. */
const char *verify_record_state(struct inspect *inspect, uint64_t index,
                                struct store *store);

#endif
