/* Temporary directories that never outlive the process. Thread: main. */
#ifndef CLI_OUTPUT_SCRATCH_H
#define CLI_OUTPUT_SCRATCH_H

#include "util/err.h"

/* Return the private directory of this process; the first success creates it in
 * $TMPDIR, or else in `parent`. It is deleted at exit, and by a child process
 * after a kill. Returns NULL and sets info if it cannot be created. */
const char *scratch_dir(const char *parent, struct err_info *info);

/* Delete a folder with its contents, if it exists. Links are not followed, and
 * other file systems are not entered. Errors: ERR_IO. */
int scratch_delete_tree(const char *path, struct err_info *info);

#endif
