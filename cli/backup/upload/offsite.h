/* Tracks which files of a history --copy-to and --exec have copied off-site.
 *
 * Sequence: offsite_init; offsite_scan; if there are new files, offsite_run in
 * a child process; after its success, offsite_confirm. Names suffice, because a
 * restore needs no later version of any file. At the start, all files are
 * new. */
#ifndef CLI_BACKUP_UPLOAD_OFFSITE_H
#define CLI_BACKUP_UPLOAD_OFFSITE_H

#include <stdbool.h>
#include <stddef.h>

#include "cli/backup/clock_skew.h"
#include "cli/backup/remote/remote.h"
#include "cli/backup/retention.h"
#include "cli/verb/verb.h"

struct offsite_paths {
    char **items; /* sorted; owned */
    size_t n, capacity;
};

struct offsite {
    const char *command;  /* NULL: none */
    const char *lists;    /* the folder for its lists of files; NULL: none */
    struct remote remote; /* its name is NULL without --copy-to */
    bool compares;        /* the next run asks the remote which files it has */
    bool trims;           /* such a run also begins to apply `keep` there */
    bool checks_end;      /* any other run first lists the end of the log */
    struct retention keep;
    struct clock_skew clock_skew; /* the caller sets it before offsite_run */
    bool is_continuous;
    const struct endpoint_list *endpoints;
    const char *dir, *history; /* the second path begins with the first */
    struct offsite_paths found, copied;
};

/* Whether the options ask for a copy. */
bool offsite_is_wanted(const struct invocation *in);
/* Check the options of the copy, which must be in another place than the
 * backup. Returns an exit code, after reporting a failure on stderr. */
int offsite_check(const struct invocation *in);
/* in and history are retained. */
void offsite_init(struct offsite *o, const struct invocation *in,
                  const char *history);
/* List the files, and return 1 if any is new, else 0. Errors: those of
 * file_list. */
int offsite_scan(struct offsite *o);
/* A follow_job_cb that copies to the remote, and executes the command, with
 * BACKUP_DIR, BACKUP_NEW and BACKUP_PACKED of docs/reference/BACKUP.md. If the
 * directory was rolled back (rollback.h), it creates a newer history instead,
 * and fails. */
int offsite_run(const void *offsite);
/* --repair, after offsite_run and instead of offsite_confirm: replace each file
 * of the copy that differs from an intact local file. Returns an exit code,
 * after reporting the result on stderr. */
int offsite_repair(struct offsite *o);
/* Count the listed files as copied. Returns false if a new one was deleted
 * during the run, so that the command may have skipped it. */
bool offsite_confirm(struct offsite *o);
void offsite_close(struct offsite *o);

#endif
