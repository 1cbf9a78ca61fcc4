/* Work that a continuous backup does in a child process, so that it never
 * delays the copying of the log: a snapshot backup, or the user's command of
 * --exec.
 *
 * A job has its own process group, and gets SIGTERM if its parent dies. After a
 * failure, the pause before the next run doubles from 1 s to 1 minute. */
#ifndef CLI_BACKUP_FOLLOW_JOB_H
#define CLI_BACKUP_FOLLOW_JOB_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* The caller zeroes this struct and sets name, limit_ms and limit_adapts. */
struct follow_job {
    const char *name; /* for messages; retained */
    pid_t pid;        /* 0: the job is not running */
    int64_t limit_ms; /* a longer run is killed, and fails; 0: no limit */
    /* A run may also take twice took_ms, so that slow work finishes. */
    bool limit_adapts;
    int64_t took_ms; /* of the last run that has succeeded or was killed */
    int64_t started_ms, pause_ms, retry_ms;
};

/* The work of a job. It runs in the child process, which shares only stdout and
 * stderr with its parent, and returns the child's exit code. */
typedef int follow_job_cb(const void *arg);

/* Start the job. Returns false if it is already running, is pausing after a
 * failure, or cannot be started. */
bool follow_job_start(struct follow_job *job, follow_job_cb *run,
                      const void *arg);
/* Return true if the job has succeeded since the last call. A failure is
 * reported on stderr. */
bool follow_job_poll(struct follow_job *job);
/* Stop the job with SIGTERM, and with SIGKILL if it still runs after 5 s. */
void follow_job_stop(struct follow_job *job);

/* A follow_job_cb that executes a text with /bin/sh. */
int follow_job_shell(const void *command);

#endif
