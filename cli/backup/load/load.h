/* Executes the plan of a restore (plan.h): reads the facts that the planner
 * asks for, loads the planned state, and plans again after damage. All
 * functions block. */
#ifndef CLI_BACKUP_LOAD_LOAD_H
#define CLI_BACKUP_LOAD_LOAD_H

#include "cli/backup/load/plan.h"
#include "cli/verb/verb.h"

/* Load the moment that --at and --history name, from a backup, its remote copy,
 * or the data directory of a stopped node. Set *limit to the meaning of --at.
 * Prints warnings and errors, and returns an exit code. dir is locked only
 * during the call. The caller calls state_close, also after an error. */
int load_moment(const char *dir, const struct options *o,
                struct state_limit *limit, struct state *s);
/* The same for the cluster with this id, as INFO shows it, whose history is
 * preferred unless it has never had a key. */
int load_moment_for(const char *cluster_id, const char *dir,
                    const struct options *o, struct state_limit *limit,
                    struct state *s);
/* Print an error about a backup or a directory, and return its exit code. */
int load_fail(const struct err_info *info);

/* How often to start again with a remote whose files keep vanishing. */
enum { LOAD_LISTINGS_MAX = 3 };

/* A backup and the history that a request means. */
struct load {
    struct plan_request request; /* the caller sets it */
    bool locks;                  /* likewise: lock the chosen history */
    struct catalog catalog;
    struct plan plan;
    struct catalog_history *history;
    struct file *lock;
    bool is_exact; /* set by load_state; false: it loaded an earlier state */
};

/* Set l->request.cluster_id to a cluster id as INFO shows it; any other text
 * means none. */
void load_prefer(struct load *l, const char *cluster_id);
/* Read the catalog, choose a history, and print that choice. source is
 * retained. The caller calls load_close, also after an error. Errors: those of
 * catalog_open, explain_verdict and state_lock. */
int load_open(struct load *l, const char *source, struct err_info *info);
/* Load the planned moment of that history. Errors: those of explain.h,
 * rebuild.h and download.h; ERR_BUSY the state is incomplete; ERR_EXISTS the
 * request must name the history. */
int load_state(struct load *l, struct state *out, struct err_info *info);
void load_close(struct load *l);
/* Replace an error by that of a failed download, if any, and name the remote
 * in it. Returns the resulting code. */
int load_check(const struct catalog *c, int rv, struct err_info *info);

/* These run the function of plan.h, and read what it needs. */
struct plan load_choose(struct catalog *c, const struct plan_request *r);
struct log_position load_last_position(struct catalog *c,
                                       const struct catalog_history *h);
struct plan_window load_window(struct catalog *c,
                               const struct catalog_history *h,
                               uint64_t since_ms);

#endif
