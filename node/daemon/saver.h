/* Decides when the node writes --rdb-file (save_job.h): for SAVE and BGSAVE, at
 * the save points of --rdb-save, and at a stop if there are save points.
 *
 * The last two create the file only with --rdb-create. They never replace one
 * that the node has neither written nor imported, because a user may have put
 * it there for a restore.
 *
 * Without --rdb-file, all functions do nothing. Thread: the loop. */
#ifndef NODE_DAEMON_SAVER_H
#define NODE_DAEMON_SAVER_H

#include "node/daemon/save_job.h"
#include "node/rdb/rdb_known.h"
#include "node/report/info.h"
#include "node/session/options.h"

struct daemon;

enum saver_stop { SAVER_STOP_DEFAULT, SAVER_STOP_SAVE, SAVER_STOP_NOSAVE };

/* Identifies the contents of the store at one moment. */
struct saver_data_version {
    char hash[RDB_KNOWN_TEXT_BYTES];
    uint64_t n_changes; /* of the store until then */
};

struct saver {
    struct save_job job;
    uint64_t n_started, n_done;
    uint64_t last_good; /* the number of the last job that succeeded */
    bool is_requested;  /* by a client; no job has started for it */
    bool job_is_requested;
    struct err_info failure; /* of the last attempt; code 0: none */
    struct saver_data_version file,
        next;                     /* of the file, and of the running job */
    uint64_t saved_s, started_ms; /* wall clock; daemon_now_ms */
    uint64_t retry_ms;            /* no automatic attempt before */
    uint64_t waiting_since_ms;    /* for disk space; 0: it does not wait */
    enum saver_stop stop;
};

extern const struct service_saver saver_calls; /* their ctx is the daemon */

void saver_open(struct daemon *d);
void saver_tick(struct daemon *d);
/* Apply the option SAVE or NOSAVE of SHUTDOWN. */
void saver_take_shutdown(struct daemon *d, uint32_t argc,
                         const struct bytes *argv);
/* Call before the node leaves DAEMON_RUNNING. */
void saver_plan_stop(struct daemon *d);
/* After the last reply: write the file if that was planned. Blocks. */
void saver_close(struct daemon *d);
void saver_describe(struct daemon *d, struct info_rdb *out);

#endif
