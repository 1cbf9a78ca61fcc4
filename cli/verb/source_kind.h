/* Recognizes what a path given to a verb is, so that a verb that cannot read it
 * names the verb that can. It reads only the names in a directory, or the first
 * bytes of a regular file. All functions block. */
#ifndef CLI_VERB_SOURCE_KIND_H
#define CLI_VERB_SOURCE_KIND_H

#include <stdbool.h>

#include "util/err.h"

/* Bits, because a directory can hold several things. An error names the lowest.
 */
enum source_kind {
    SOURCE_NODE = 1 << 0,     /* a data directory */
    SOURCE_BACKUP = 1 << 1,   /* a backup directory, or one of its histories */
    SOURCE_CHAIN = 1 << 2,    /* a chain of a backup, or snapshots/ of a node */
    SOURCE_LOG = 1 << 3,      /* log/ of a node or backup, or one segment */
    SOURCE_LOG_FILE = 1 << 4, /* one file of the log of a backup */
    SOURCE_SNAPSHOT = 1 << 5, /* one base or delta */
    SOURCE_HARDSTATE = 1 << 6, /* one of a node's two hard state files */
    SOURCE_KEYS = 1 << 7,      /* an export, RDB file, AOF or appendonlydir */
    SOURCE_REDIS_DIR = 1 << 8, /* the parent of an RDB file or appendonlydir */
    SOURCE_REMOTE = 1 << 9,    /* see source_kind_is_remote */
    SOURCE_FILE = 1 << 10, /* any other file, also a damaged one or a pipe */
    SOURCE_MISSING = 1 << 11,

    SOURCE_RESTORABLE =
        SOURCE_NODE | SOURCE_BACKUP | SOURCE_CHAIN | SOURCE_REMOTE
};

/* Whether a name has a colon before any slash. As for rclone, only the text
 * decides, so ./NAME is always local. */
bool source_kind_is_remote(const char *path);

/* Return the kinds of a path; 0 for any other directory, and for a path that
 * cannot be examined. */
unsigned source_kind_of(const char *path);

/* Check that the path has one of the accepted kinds, or none at all. Note on
 * stderr if a remote hides a local path, so call it once for each argument.
 * Errors, with cause and advice: ERR_IO for a file; else ERR_NOTFOUND. */
int source_kind_check(const char *path, unsigned accepted,
                      struct err_info *info);
/* Check that a path to write to is local. Errors: ERR_INVALID. */
int source_kind_check_target(const char *path, struct err_info *info);

#endif
