/* Reads the password of a node or of concordctl. */
#ifndef UTIL_PASSWORD_H
#define UTIL_PASSWORD_H

#include "util/err.h"

enum { PASSWORD_MAX = 4096 }; /* bytes */

struct passwords {
    char first[PASSWORD_MAX + 1];
    char second[PASSWORD_MAX + 1]; /* while it is being changed; else "" */
    /* What release 0.2 reads, if that is not first; else "". It includes a byte
     * order mark, and the line ends of the variable. A node accepts it too, and
     * concordctl tries it next, so that both releases work together. */
    char verbatim[PASSWORD_MAX + 1];
};

/* Read the one or two lines of a file or pipe, without a byte order mark and
 * blank last lines. If path is NULL or "", read CONCORDKV_PASSWORD in the same
 * way, or verbatim if no file may have its text; first is "" without it.
 * Blocks. If it skips a comment, info gets a warning. Errors: ERR_INVALID. */
int password_read(const char *path, struct passwords *out,
                  struct err_info *info);

#endif
