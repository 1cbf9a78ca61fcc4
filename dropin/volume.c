/* Examines and renames the files in the data volume of Redis; see volume.h. */
#include "dropin/volume.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <inttypes.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "node/rdb/rdb.h"
#include "node/rdb/rdb_known.h"
#include "util/checksum.h"

enum { CHUNK_BYTES = 256 * 1024, OPEN_DIRS_MAX = 8, COPIES_MAX = 1000 };
enum { NS = 1000 * 1000 * 1000 }; /* in a second */

static const char names_file[] = "concordkv.names";

/* The guard is a stub AOF that keeps Redis from starting empty: Redis exits at
 * an unknown command of its AOF, and prints the name. */
static const char guard[] =
    "*1\r\n$72\r\n"
    "the data is in ConcordKV; first run redis-server --to-redis in its image"
    "\r\n";

static char chunk[CHUNK_BYTES];

bool volume_has(const char *path)
{
    return access(path, F_OK) == 0 || errno != ENOENT;
}

int volume_lock(struct volume *v, bool is_shared)
{
    v->lock = open(v->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return flock(v->lock, (is_shared ? LOCK_SH : LOCK_EX) | LOCK_NB) != 0 &&
                   errno == EWOULDBLOCK
               ? ERR_LOCKED
               : 0;
}

void volume_pass_lock(const struct volume *v)
{
    (void)fcntl(v->lock, F_SETFD, 0);
}

/* ---- concordkv.names ---- */

/* Times in nanoseconds. 0: the file is missing, or its file system has no such
 * time. */
struct times {
    int64_t born, modified, changed;
};

static int64_t nanoseconds(struct statx_timestamp t)
{
    /* The product must not overflow. */
    return t.tv_sec < 0 || t.tv_sec > UINT32_MAX ? 0
                                                 : t.tv_sec * NS + t.tv_nsec;
}

static struct times times_of(const char *dir, const char *name)
{
    char path[FILE_PATH_MAX];
    struct statx st;

    if (file_path(path, dir, name) != 0 ||
        statx(AT_FDCWD, path, 0, STATX_BASIC_STATS | STATX_BTIME, &st) != 0) {
        return (struct times){0, 0, 0};
    }
    return (struct times){st.stx_mask & STATX_BTIME ? nanoseconds(st.stx_btime)
                                                    : 0,
                          nanoseconds(st.stx_mtime), nanoseconds(st.stx_ctime)};
}

/* Each start dates concordkv.names 1 ns after its birth. No copy of the file
 * keeps that distance. The file's time of change is then that of the start. */
static void mark_original(const char *dir, const char *path)
{
    int64_t ns = times_of(dir, names_file).born + 1;
    struct timespec times[] = {{0, UTIME_OMIT}, {ns / NS, ns % NS}};

    if (ns > 1) {
        (void)utimensat(AT_FDCWD, path, times, 0);
    }
}

/* The line "adopted" is required but unused; the line "retired" is optional. */
bool volume_load_names(const char *dir, struct volume_names *out)
{
    char path[FILE_PATH_MAX];
    void *text = NULL;
    size_t size;
    int appendonly = 0, is_retired = 0;
    bool found =
        file_path(path, dir, names_file) == 0 &&
        file_read_all(path, 2 * sizeof *out, &text, &size) == 0 &&
        sscanf(text,
               "dbfilename %255[^\n] appendfilename %255[^\n] "
               "appenddirname %255[^\n] appendonly %d adopted %*d retired %d",
               out->rdb, out->aof, out->aof_dir, &appendonly, &is_retired) >= 4;

    free(text);
    out->appendonly = appendonly != 0;
    out->is_retired = is_retired != 0;
    return found;
}

static bool is_served(const char *dir, char out[FILE_PATH_MAX])
{
    struct volume_names names;

    return volume_load_names(dir, &names) && realpath(dir, out) != NULL;
}

bool volume_find_served(char out[FILE_PATH_MAX])
{
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    const struct mntent *mount;
    glob_t below = {0};
    bool found = false;

    (void)glob("{*,*/*}", GLOB_BRACE | GLOB_ONLYDIR, NULL, &below);
    for (size_t i = 0; !found && i < below.gl_pathc; i++) {
        found = is_served(below.gl_pathv[i], out);
    }
    globfree(&below);
    if (mounts != NULL) {
        while (!found && (mount = getmntent(mounts)) != NULL) {
            found = is_served(mount->mnt_dir, out);
        }
        (void)endmntent(mounts);
    }
    return found;
}

int volume_save_names(const struct volume *v)
{
    const struct volume_names *n = &v->names;
    char path[FILE_PATH_MAX], text[2 * sizeof *n];
    void *old = NULL;
    size_t old_size;
    int size =
        snprintf(text, sizeof text,
                 "dbfilename %s\nappendfilename %s\nappenddirname %s\n"
                 "appendonly %d\nadopted 0\nretired %d\n",
                 n->rdb, n->aof, n->aof_dir, n->appendonly, n->is_retired);
    int rc = file_path(path, v->dir, names_file);

    if (rc == 0 && (file_read_all(path, sizeof text, &old, &old_size) != 0 ||
                    strcmp(old, text) != 0)) {
        rc = file_replace(path, text, (size_t)size);
    }
    if (rc == 0) {
        mark_original(v->dir, path);
    }
    free(old);
    return rc;
}

static struct stat owner; /* nftw has no context */

static int give(const char *path, const struct stat *st, int type,
                struct FTW *at)
{
    (void)st, (void)type, (void)at;
    return lchown(path, owner.st_uid, owner.st_gid);
}

void volume_give_to_service(const struct volume *v, const char *path)
{
    char names[FILE_PATH_MAX];

    if (geteuid() == 0 && file_path(names, v->dir, names_file) == 0 &&
        (stat(names, &owner) == 0 || stat(v->dir, &owner) == 0)) {
        (void)nftw(path, give, OPEN_DIRS_MAX, FTW_PHYS | FTW_DEPTH);
    }
}

/* ---- the files of Redis ---- */

static bool is_guard(const char *path)
{
    void *text = NULL;
    size_t size;
    bool found = file_read_all(path, sizeof guard, &text, &size) == 0 &&
                 strcmp(text, guard) == 0;

    free(text);
    return found;
}

/* Redis 3.2 and later begin an RDB file with auxiliary fields, and ConcordKV
 * writes none. In an AOF, Redis may have appended commands: only without them
 * do the last bytes complete the checksum, which makes that of the file 0. */
static bool is_own(const char *path, bool is_aof)
{
    FILE *file = fopen(path, "re");
    size_t n = file != NULL ? fread(chunk, 1, sizeof chunk, file) : 0;
    uint8_t first = (uint8_t)chunk[RDB_FILE_HEAD_BYTES];
    uint64_t crc = 0;
    bool found =
        n > RDB_FILE_HEAD_BYTES &&
        (memcmp(chunk, "REDIS", 5) == 0 || memcmp(chunk, "VALKEY", 6) == 0) &&
        (first == RDB_OP_SELECT || first == RDB_OP_END);

    for (; found && is_aof && n > 0; n = fread(chunk, 1, sizeof chunk, file)) {
        crc = rdb_checksum(crc, chunk, n);
    }
    if (file != NULL) {
        found &= !ferror(file);
        (void)fclose(file);
    }
    return found && crc == 0;
}

static uint64_t total; /* nftw has no context */

/* Only the contents count: a copy of the volume has other times and order. */
static int add_file(const char *path, const struct stat *st, int type,
                    struct FTW *at)
{
    uint64_t sum = 0;
    size_t n;
    (void)st, (void)at;

    if (type == FTW_D) {
        return 0;
    }
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return -1;
    }
    while ((n = fread(chunk, 1, sizeof chunk, file)) > 0) {
        sum = checksum(chunk, n, sum);
    }
    total += sum;
    int rc = ferror(file) ? -1 : 0;
    return fclose(file) != 0 ? -1 : rc;
}

static bool is_imported(const struct volume *v, const struct source *s)
{
    void *text = NULL;
    size_t size = 0;
    bool found =
        !volume_has(v->importing) &&
        file_read_all(v->imported, 2 * VOLUME_LINE_BYTES, &text, &size) == 0 &&
        memmem(text, size, s->line, strlen(s->line)) != NULL;

    free(text);
    return found;
}

static int identify(const struct volume *v, struct source *s,
                    struct err_info *info)
{
    bool is_aof = s == &v->aof;

    total = 0;
    if (!volume_has(s->path)) {
        s->state = SOURCE_NONE;
    } else if (is_own(s->path, is_aof)) {
        s->state = SOURCE_OWN;
    } else if (nftw(s->files, add_file, OPEN_DIRS_MAX, 0) != 0) {
        return err_set(info, ERR_IO, "cannot read %s: %s", s->files,
                       strerror(errno));
    } else {
        (void)snprintf(s->line, sizeof s->line, "%s %016" PRIx64 "\n",
                       is_aof ? "aof" : "rdb", total);
        s->state = is_imported(v, s) ? SOURCE_IMPORTED : SOURCE_NEW;
    }
    return 0;
}

static int add_size(const char *path, const struct stat *st, int type,
                    struct FTW *at)
{
    (void)path, (void)at;
    total += type == FTW_F ? (uint64_t)st->st_size : 0;
    return 0;
}

uint64_t volume_redis_bytes(const struct volume *v)
{
    const char *names[] = {v->names.rdb, v->names.aof, v->names.aof_dir};
    char path[FILE_PATH_MAX];

    total = 0;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (file_path(path, v->dir, names[i]) == 0) {
            (void)nftw(path, add_size, OPEN_DIRS_MAX, 0);
        }
    }
    return total;
}

int volume_examine(struct volume *v, struct err_info *info)
{
    const struct volume_names *n = &v->names;
    char base[FILE_PATH_MAX]; /* where Redis 7 moves a single AOF */

    v->rdb.line[0] = v->aof.line[0] = '\0';
    if (file_path(v->node, v->dir, "concordkv") != 0 ||
        file_path(v->importing, v->dir, "concordkv.importing") != 0 ||
        file_path(v->imported, v->dir, "concordkv.imported") != 0 ||
        file_path(v->returned, v->dir, "concordkv.returned") != 0 ||
        file_path(v->rdb.path, v->dir, n->rdb) != 0 ||
        file_path(v->rdb.files, v->dir, n->rdb) != 0 ||
        file_path(v->single_aof, v->dir, n->aof) != 0 ||
        file_path(v->aof.files, v->dir, n->aof_dir) != 0 ||
        file_path(base, v->aof.files, n->aof) != 0 ||
        snprintf(v->aof.path, FILE_PATH_MAX, "%s.manifest", base) >=
            FILE_PATH_MAX) {
        return err_set(info, ERR_INVALID,
                       "a path below %s is too long; set a shorter dir",
                       v->dir);
    }
    /* As in Redis 7, a single file counts only if there is no manifest. */
    if (!volume_has(v->aof.path)) {
        memcpy(v->aof.path, v->single_aof, FILE_PATH_MAX);
        memcpy(v->aof.files, v->single_aof, FILE_PATH_MAX);
        memcpy(base, v->single_aof, FILE_PATH_MAX);
    }
    v->aof.state = SOURCE_GUARD;
    int rc = is_guard(base) ? 0 : identify(v, &v->aof, info);
    return rc != 0 ? rc : identify(v, &v->rdb, info);
}

enum volume_origin volume_rdb_origin(const struct volume *v)
{
    struct times rdb = times_of(v->dir, v->names.rdb);
    struct times names = times_of(v->dir, names_file);
    struct times record = times_of(v->node, RDB_KNOWN_FILE);
    struct rdb_known file;

    (void)rdb_known_read(v->node, v->rdb.path, &file);
    if (file.note[0] != '\0') {
        /* The backup that a user puts back may equal the last save. The times
         * show that, unless the volume is a copy. */
        int64_t seen =
            record.modified > names.changed ? record.modified : names.changed;

        return names.modified == names.born + 1 && rdb.changed > seen &&
                       (rdb.modified > seen || rdb.born > seen)
                   ? ORIGIN_USER
                   : ORIGIN_NODE;
    }
    /* Both files are older than their birth, so tar or a similar tool has
     * copied the volume. It may have read the RDB file and the record on either
     * side of a save. */
    if (names.born > names.modified && rdb.born > rdb.modified) {
        return ORIGIN_UNKNOWN;
    }
    /* A node can lack the record, for example after a salvage. */
    if (record.changed == 0 &&
        (v->rdb.state == SOURCE_IMPORTED ||
         rdb.changed < times_of(v->node, "identity").changed)) {
        return ORIGIN_UNKNOWN;
    }
    return ORIGIN_USER;
}

static bool has_end(const char *name, const char *end)
{
    size_t n = strlen(name), m = strlen(end);

    return n > m && strcmp(name + n - m, end) == 0;
}

/* Whether the name has this extension, perhaps followed by the suffix of
 * volume_set_aside. */
static bool has_kind(const char *name, const char *kind)
{
    const char *at = strstr(name, kind);

    return at != NULL && (has_end(name, kind) ||
                          strcmp(at + strlen(kind), ".imported") == 0 ||
                          strcmp(at + strlen(kind), ".old") == 0);
}

static int find_manifest(void *ctx, const char *name)
{
    (void)ctx;
    return has_end(name, ".aof.manifest");
}

struct search {
    const struct volume *volume;
    char *found;
};

static int find_other(void *ctx, const char *name)
{
    const struct search *s = ctx;
    const struct volume *v = s->volume;
    char path[FILE_PATH_MAX];

    if (file_path(path, v->dir, name) != 0 || strcmp(path, v->aof.files) == 0 ||
        (strcmp(path, v->single_aof) == 0 && is_guard(path)) ||
        !(has_kind(name, ".rdb") || has_kind(name, ".aof") ||
          file_list(path, find_manifest, NULL) > 0)) {
        return 0;
    }
    return snprintf(s->found, NAME_MAX + 1, "%s", name);
}

bool volume_find_other(const struct volume *v, char out[NAME_MAX + 1])
{
    return file_list(v->dir, find_other, &(struct search){v, out}) > 0;
}

/* ---- renaming ---- */

int volume_set_aside(const struct volume *v, const char *path,
                     const char *suffix, struct err_info *info)
{
    char to[FILE_PATH_MAX + 32];

    if (!volume_has(path)) {
        return 0;
    }
    (void)snprintf(to, sizeof to, "%s.%s", path, suffix);
    for (int i = 2; i < COPIES_MAX && volume_has(to); i++) {
        (void)snprintf(to, sizeof to, "%s.%s.%d", path, suffix, i);
    }
    errno = EEXIST;
    if (volume_has(to) || file_rename(path, to) != 0 ||
        file_sync_dir(v->dir) != 0) {
        return err_set(info, ERR_IO, "cannot rename %s: %s", path,
                       strerror(errno));
    }
    fprintf(stderr, "concordkv-dropin: renamed %s to %s\n", path, to);
    return 0;
}

static int find_foreign_part(void *ctx, const char *name)
{
    const char *own = ctx;

    return has_end(name, ".manifest") &&
           (strncmp(name, own, strlen(own)) != 0 ||
            strcmp(name + strlen(own), ".manifest") != 0);
}

/* Without its manifest, Redis ignores the other files. Renaming only the
 * manifest must suffice where the directory is a mount point, or has the AOF of
 * another server too. */
static int set_parts_aside(const struct volume *v, const char *suffix,
                           struct err_info *info)
{
    char own[sizeof v->names.aof];
    int rc;

    memcpy(own, v->names.aof, sizeof own);
    if (file_list(v->aof.files, find_foreign_part, own) == 0 &&
        volume_set_aside(v, v->aof.files, suffix, info) == 0) {
        return 0;
    }
    rc = volume_set_aside(v, v->aof.path, suffix, info);
    (void)file_sync_dir(v->aof.files);
    return rc;
}

int volume_retire_aof(const struct volume *v, bool guards,
                      struct err_info *info)
{
    const char *suffix = v->aof.state == SOURCE_IMPORTED ? "imported" : "old";
    bool has_parts = strcmp(v->aof.files, v->single_aof) != 0;
    int rc = 0;

    /* Next to a manifest, a single file is older. It must not take its place.
     */
    if (!is_guard(v->single_aof)) {
        rc = volume_set_aside(v, v->single_aof, has_parts ? "old" : suffix,
                              info);
    }
    if (rc == 0 && guards && (has_parts || v->aof.state == SOURCE_OWN) &&
        file_replace(v->single_aof, guard, strlen(guard)) != 0) {
        rc = err_set(info, ERR_IO, "cannot write %s: %s", v->single_aof,
                     strerror(errno));
    }
    return rc == 0 && has_parts ? set_parts_aside(v, suffix, info) : rc;
}
