/* Creates and checks the directories of the C API. */
#ifndef PERSIST_DIRECTORY_H
#define PERSIST_DIRECTORY_H

#include "util/err.h"
#include "util/file.h"

enum { DIRECTORY_PATH_MAX = 3800 };

/* Create dir durably if it is missing; its parent must exist. `path` gets its
 * absolute path, which a later chdir does not change. Errors:
 * ERR_INVALID empty or too long; ERR_NOTFOUND no parent; ERR_EXISTS not a
 * directory; ERR_ACCESS; ERR_NOSPACE; ERR_IO. */
int directory_make(const char *dir, char path[DIRECTORY_PATH_MAX],
                   struct err_info *info);

/* Replace `path` by one that also survives a rename of the directory, if the
 * system can. Then it sets *pin, which the caller closes. Errors: ERR_FILES;
 * ERR_NOMEM. */
int directory_pin(char path[DIRECTORY_PATH_MAX], struct file **pin,
                  struct err_info *info);
/* Replace such paths in a message by the present names, while they are pinned.
 */
void directory_name_in(char message[ERR_MESSAGE_MAX]);

/* Errors: ERR_INVALID dir is a folder whose files belong to a log, or to the
 * chain of another directory. */
int directory_check_unowned(const char *dir, struct err_info *info);

#endif
