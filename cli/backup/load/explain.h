/* The messages about the plan of a restore (plan.h). They name the nearest
 * moments that can be restored, so a function may read the clock of a state. */
#ifndef CLI_BACKUP_LOAD_EXPLAIN_H
#define CLI_BACKUP_LOAD_EXPLAIN_H

#include "cli/backup/load/plan.h"
#include "cli/backup/load/rebuild.h"

/* List the histories on stderr, if one was chosen or is missing. */
void explain_history(const struct catalog *c, const struct plan_request *r,
                     const struct plan *p);
/* Describe a verdict other than PLAN_LOAD, and return its error code. */
int explain_verdict(struct catalog *c, const struct plan_request *r,
                    const struct plan *p, struct err_info *info);
/* The same for PLAN_SHORT: the backup lacks entries, or ends too early. */
int explain_short(struct catalog *c, struct catalog_history *h,
                  const struct state *s, const struct rebuild_replay *r,
                  struct err_info *info);
/* Add advice to the error of a replay that has stopped at s. */
void explain_replay(struct catalog *c, struct catalog_history *h,
                    const struct state *s, const struct rebuild_replay *r,
                    struct err_info *info);
/* After the chosen history has failed, print a warning for each other one that
 * is damaged, because the planner may have passed over it for that reason. */
void explain_other_damage(const struct catalog *c,
                          const struct catalog_history *chosen);
/* Print a warning if a state comes from another sequence of writes than the
 * log, as after a restart from older disks. */
void explain_lineage(const struct catalog *c, const struct catalog_history *h);
/* Print the warnings about a state that was loaded. */
void explain_result(const struct catalog *c, const struct plan_request *r,
                    const struct plan *p, const struct state *s);
/* Print a warning, with the name of the remote in its paths. */
void explain_warn(const struct catalog *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Warn if an old manifest hides states after the restored index. */
void explain_unlisted(const struct catalog *c, const struct catalog_history *h,
                      uint64_t index);
/* Refuse a doubtful plan, or else its moment, which precedes an online restore.
 * Returns ERR_EXISTS. */
int explain_doubt(const struct catalog *c, const struct plan_request *r,
                  const struct plan *p, struct err_info *info);

#endif
