/* The files in `dir`, the data volume: those of Redis, and those that
 * concordkv-dropin adds.
 *
 *   concordkv            the data directory of the node
 *   concordkv.importing  the same during the import
 *   concordkv.imported   a line "KIND CHECKSUM" for the RDB file and the AOF,
 *                        as they were at the import
 *   concordkv.names      the settings of the last start that name these files;
 *                        its times show whether the volume is a copy
 *   concordkv.returned   exists from an export by --to-redis to the next start;
 *                        empty unless the node has a record of that export
 *   concordkv.restore    the node that --restore builds (restore.h)
 *
 * Data are never deleted here, only renamed. All functions block. */
#ifndef DROPIN_VOLUME_H
#define DROPIN_VOLUME_H

#include <limits.h>

#include "util/err.h"
#include "util/file.h"

/* The default names of Redis. */
#define VOLUME_RDB "dump.rdb"
#define VOLUME_AOF "appendonly.aof"
#define VOLUME_AOF_DIR "appendonlydir"

enum { VOLUME_LINE_BYTES = 32 };

struct volume_names {
    char rdb[NAME_MAX + 1], aof[NAME_MAX + 1], aof_dir[NAME_MAX + 1];
    bool appendonly;
    bool is_retired; /* a gateway has started, and has left no RDB file */
};

/* The RDB file or the AOF. */
struct source {
    char path[FILE_PATH_MAX];     /* to import */
    char files[FILE_PATH_MAX];    /* the same, or the directory of a manifest */
    char line[VOLUME_LINE_BYTES]; /* for concordkv.imported */
    enum {
        SOURCE_NONE,
        /* A stub AOF that stops Redis; see volume_retire_aof. */
        SOURCE_GUARD,
        SOURCE_OWN,      /* written by ConcordKV, and not changed since */
        SOURCE_IMPORTED, /* as in concordkv.imported */
        SOURCE_NEW       /* has data that only Redis has served */
    } state;
};

struct volume {
    const char *dir;
    int lock;
    struct volume_names names;
    char node[FILE_PATH_MAX], importing[FILE_PATH_MAX], imported[FILE_PATH_MAX];
    char returned[FILE_PATH_MAX];
    char single_aof[FILE_PATH_MAX]; /* where Redis 6 has its AOF */
    struct source rdb, aof;
};

/* A path that cannot be examined counts, so that its use reports the cause. */
bool volume_has(const char *path);
static inline bool source_has_data(const struct source *s)
{
    return s->state >= SOURCE_OWN;
}

/* Lock dir until this process exits. Errors: ERR_LOCKED. */
int volume_lock(struct volume *v, bool is_shared);
/* Let the program that replaces this process keep the lock. */
void volume_pass_lock(const struct volume *v);
/* Read concordkv.names. Returns false if it is missing or invalid. */
bool volume_load_names(const char *dir, struct volume_names *out);
/* Find a folder in which a service has run: a mount point, or one up to two
 * levels below the working directory. */
bool volume_find_served(char out[FILE_PATH_MAX]);
/* Errors: those of file_replace. */
int volume_save_names(const struct volume *v);
/* As root, give a file or tree to the user that has last served in dir, or else
 * to the owner of dir. Failures are ignored. */
void volume_give_to_service(const struct volume *v, const char *path);

/* The size of the RDB file and the AOF. It needs only dir and names. */
uint64_t volume_redis_bytes(const struct volume *v);
/* Fill in v from its dir and names. Reads all files that Redis has written.
 * Errors: ERR_INVALID, ERR_IO. */
int volume_examine(struct volume *v, struct err_info *info);
/* Who has put the RDB file next to the node. */
enum volume_origin {
    ORIGIN_NODE,    /* the node has written or imported it */
    ORIGIN_UNKNOWN, /* the node has no record of it, but no user has put it
                       there */
    ORIGIN_USER
};
/* Call it after volume_examine has found that file and the node, and before
 * volume_save_names. */
enum volume_origin volume_rdb_origin(const struct volume *v);
/* Find another file in dir that looks like data of Redis. */
bool volume_find_other(const struct volume *v, char out[NAME_MAX + 1]);

/* Rename a path to PATH.SUFFIX, with a number if that exists, and report it.
 * A missing path is no error. Errors: ERR_IO. */
int volume_set_aside(const struct volume *v, const char *path,
                     const char *suffix, struct err_info *info);
/* Rename the AOF. Redis would then start empty, so if `guards` is set, leave a
 * stub AOF that makes Redis exit with advice. A single AOF of Redis 6 gets
 * none, because a backup job would copy that file in its place. Errors:
 * ERR_IO. */
int volume_retire_aof(const struct volume *v, bool guards,
                      struct err_info *info);

#endif
