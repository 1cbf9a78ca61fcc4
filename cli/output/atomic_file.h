/* A result file that is replaced only when it is complete.
 *
 *   atomic_file_open -> write to f->out -> atomic_file_commit or _abandon
 *
 * Data is written to a file without a name, so that a killed process leaves
 * nothing, or to PATH.<pid>.part if the file system has no such files. A new
 * file is private to its owner. One that replaces a file gets its owner and
 * group, and their permissions. Commit names the file, syncs it, renames it to
 * PATH and syncs the directory. Anything but a regular file is written
 * directly. */
#ifndef CLI_OUTPUT_ATOMIC_FILE_H
#define CLI_OUTPUT_ATOMIC_FILE_H

#include <stdbool.h>
#include <stdio.h>

#include "util/err.h"

enum { ATOMIC_FILE_PATH_MAX = 4096 };

struct atomic_file {
    FILE *out; /* owned, or stdout */
    char path[ATOMIC_FILE_PATH_MAX];
    char part[ATOMIC_FILE_PATH_MAX + 32]; /* empty: written directly */
    bool has_part;                        /* that name exists */
};

/* path "-" or "/dev/stdout" is stdout. Errors: ERR_IO, ERR_TOOBIG. */
int atomic_file_open(struct atomic_file *f, const char *path,
                     struct err_info *info);
/* Errors: ERR_IO; the file is then unchanged. */
int atomic_file_commit(struct atomic_file *f, struct err_info *info);
void atomic_file_abandon(struct atomic_file *f);
bool atomic_file_is_stdout(const struct atomic_file *f);

#endif
