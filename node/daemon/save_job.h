/* Writes the RDB file in a child process, which has a copy-on-write image of
 * the store, as in Redis. So the file is a point-in-time copy, and the node
 * continues to serve.
 *
 * The child writes PATH.part, syncs it, and renames it. An RDB file that the
 * node has imported is first kept as PATH.imported, if there is space for it.
 *
 * Failure cases, after each of which PATH is unchanged:
 *   the file exceeds its limit             the child only counts the rest, and
 *                                          reports the size
 *   the memory becomes short               the child gives up, before the node
 *                                          has to refuse a write
 *   the kernel is out of memory            it kills the child first
 *   the node exits                         the child is killed, and the next
 *                                          start deletes PATH.part
 *
 * Thread: the loop. */
#ifndef NODE_DAEMON_SAVE_JOB_H
#define NODE_DAEMON_SAVE_JOB_H

#include <sys/types.h>

#include "node/store/store.h"
#include "util/err.h"

/* What to save, and where. */
struct save_order {
    const char *path, *data_dir;
    /* The hash of the data, which is recorded for the new file
     * (rdb_known.h). */
    const char *note;
    struct store *store;
    uint64_t clock_ms;
    uint64_t memory_limit; /* of both processes together */
    uint64_t bytes_max;    /* of the file */
    /* With a larger file, an imported one is replaced instead of kept. */
    uint64_t keeping_bytes_max;
};

struct save_job {
    pid_t pid;                  /* 0: not running */
    struct save_result *result; /* shared with the child */
    const char *path;
    bool has_replaced_import; /* valid after a success */
};

/* order is borrowed, and its path retained. Errors: ERR_NOMEM. */
int save_job_start(struct save_job *j, const struct save_order *order,
                   struct err_info *info);
/* Return whether the job has ended; out->code is then 0 after a success. */
bool save_job_has_ended(struct save_job *j, bool waits, struct err_info *out);
/* End a running job at once. Then call save_job_has_ended. */
void save_job_kill(const struct save_job *j);
/* Delete what a killed job has left. */
void save_job_clean(const char *path);

#endif
