/* Tracks which files of a history the command of --exec has copied.
 *
 * Sequence: offsite_scan; if there are new files, offsite_run in a child
 * process; after its success, offsite_confirm. Names suffice, because a restore
 * needs no later version of any file. At the start, all files are new. */
#ifndef CLI_BACKUP_OFFSITE_H
#define CLI_BACKUP_OFFSITE_H

#include <stdbool.h>
#include <stddef.h>

struct offsite_paths {
    char **items; /* sorted; owned */
    size_t n, capacity;
};

/* The caller zeroes this struct and sets the texts, which are retained. */
struct offsite {
    const char *command;
    const char *dir, *history; /* the second path begins with the first */
    struct offsite_paths found, copied;
};

/* List the files, and return 1 if any is new, else 0. Errors: those of
 * file_list. */
int offsite_scan(struct offsite *o);
/* A follow_job_cb that executes the command, with BACKUP_DIR, BACKUP_NEW and
 * BACKUP_PACKED of docs/BACKUP.md. */
int offsite_run(const void *offsite);
/* Count the listed files as copied. Returns false if a new one was deleted
 * during the run, so that the command may have skipped it. */
bool offsite_confirm(struct offsite *o);
void offsite_close(struct offsite *o);

#endif
