/* Reads the password of a node or of concordctl. */
#ifndef UTIL_PASSWORD_H
#define UTIL_PASSWORD_H

#include "util/err.h"

enum { PASSWORD_MAX = 4096 }; /* bytes */

struct passwords {
    char first[PASSWORD_MAX + 1];
    char second[PASSWORD_MAX + 1]; /* while it is being changed; else "" */
};

/* Read the one or two lines of a file or pipe. If path is NULL or "", take
 * CONCORDKV_PASSWORD; first is "" without it. Blocks. Errors: ERR_INVALID. */
int password_read_all(const char *path, struct passwords *out,
                      struct err_info *info);
/* The same for the first password alone. */
int password_read(const char *path, char out[PASSWORD_MAX + 1],
                  struct err_info *info);

#endif
