/* Deletion of a directory tree; see tree.h. */
#include "util/tree.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>

#include "util/err.h"

enum { OPEN_DIRS_MAX = 16 };

static int delete_entry(const char *path, const struct stat *st, int type,
                        struct FTW *place)
{
    (void)st;
    (void)type;
    (void)place;
    return remove(path);
}

int tree_delete(const char *path, enum tree_mounts mounts)
{
    int flags =
        FTW_DEPTH | FTW_PHYS | (mounts == TREE_SKIP_MOUNTS ? FTW_MOUNT : 0);
    return nftw(path, delete_entry, OPEN_DIRS_MAX, flags) == 0
               ? 0
               : err_from_errno(errno);
}
