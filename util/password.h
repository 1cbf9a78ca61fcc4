/* Reads the password of a node or of concordctl. */
#ifndef UTIL_PASSWORD_H
#define UTIL_PASSWORD_H

#include "util/err.h"

enum { PASSWORD_MAX = 4096 }; /* bytes */

/* Read the only line of a file or pipe. If path is NULL or "", take
 * CONCORDKV_PASSWORD; out is "" without it. Blocks. Errors: ERR_INVALID. */
int password_read(const char *path, char out[PASSWORD_MAX + 1],
                  struct err_info *info);

#endif
