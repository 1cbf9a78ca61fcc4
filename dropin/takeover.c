#include "dropin/takeover.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "dropin/private_node.h"
#include "util/checksum.h"
#include "util/file.h"

enum { LINE_BYTES = 32, CHUNK_BYTES = 256 * 1024, OPEN_DIRS_MAX = 8 };

/* The RDB file or the AOF. */
struct source {
    char path[FILE_PATH_MAX];  /* to import */
    char files[FILE_PATH_MAX]; /* the same, or the directory of a manifest */
    char line[LINE_BYTES];     /* for concordkv.imported; "": there is none */
};

struct folder {
    const struct takeover *t;
    char node[FILE_PATH_MAX], importing[FILE_PATH_MAX], record[FILE_PATH_MAX];
    struct source rdb, aof;
};

/* A path that cannot be examined counts, so that its use reports the cause. */
static bool exists(const char *path)
{
    return access(path, F_OK) == 0 || errno != ENOENT;
}

static int locate(struct folder *f)
{
    const struct takeover *t = f->t;
    const char *rdb = t->dbfilename ? t->dbfilename : "dump.rdb";
    const char *aof = t->appendfilename ? t->appendfilename : "appendonly.aof";
    const char *parts = t->appenddirname ? t->appenddirname : "appendonlydir";

    if (file_path(f->node, t->dir, "concordkv") != 0 ||
        file_path(f->importing, t->dir, "concordkv.importing") != 0 ||
        file_path(f->record, t->dir, "concordkv.imported") != 0 ||
        file_path(f->rdb.path, t->dir, rdb) != 0 ||
        file_path(f->rdb.files, t->dir, rdb) != 0 ||
        file_path(f->aof.files, t->dir, parts) != 0 ||
        snprintf(f->aof.path, FILE_PATH_MAX, "%s/%s.manifest", f->aof.files,
                 aof) >= FILE_PATH_MAX) {
        return ERR_INVALID;
    }
    /* As in Redis 7, a single file counts only if there is no manifest. */
    if (!exists(f->aof.path) && (file_path(f->aof.path, t->dir, aof) != 0 ||
                                 file_path(f->aof.files, t->dir, aof) != 0)) {
        return ERR_INVALID;
    }
    return 0;
}

static uint64_t total; /* nftw has no context */

/* Only the contents count: a copy of the volume has other times and order. */
static int add_file(const char *path, const struct stat *st, int type,
                    struct FTW *at)
{
    static char chunk[CHUNK_BYTES];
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

static int identify(struct source *s, const char *kind, struct err_info *info)
{
    total = 0;
    s->line[0] = '\0';
    if (exists(s->path) && (nftw(s->files, add_file, OPEN_DIRS_MAX, 0) != 0 ||
                            snprintf(s->line, LINE_BYTES, "%s %016" PRIx64 "\n",
                                     kind, total) < 0)) {
        return err_set(info, ERR_IO, "cannot read %s: %s", s->files,
                       strerror(errno));
    }
    return 0;
}

static bool is_imported(const struct folder *f, const struct source *s)
{
    void *text = NULL;
    size_t size = 0;
    bool found = !exists(f->importing) &&
                 file_read_all(f->record, 2 * LINE_BYTES, &text, &size) == 0 &&
                 memmem(text, size, s->line, strlen(s->line)) != NULL;
    free(text);
    return found;
}

static int remove_entry(const char *path, const struct stat *st, int type,
                        struct FTW *at)
{
    (void)st, (void)type, (void)at;
    return remove(path);
}

/* The record goes first: without the directory, it would count as valid. */
static bool discard_import(const struct folder *f)
{
    return (unlink(f->record) == 0 || errno == ENOENT) &&
           file_sync_dir(f->t->dir) == 0 &&
           (!exists(f->importing) ||
            nftw(f->importing, remove_entry, OPEN_DIRS_MAX,
                 FTW_DEPTH | FTW_PHYS) == 0);
}

static int import(struct folder *f, const struct source *s,
                  struct err_info *info)
{
    const struct takeover *t = f->t;
    const char *options[] = {
        "--strict", t->appendonly ? "--format=aof" : "--format=rdb",
        t->aof_load_truncated ? NULL : "--whole-aof", NULL};
    char record[2 * LINE_BYTES];
    struct source after = *s;

    fprintf(stderr, "concordkv-dropin: importing %s\n", s->files);
    if (!discard_import(f) || file_make_dir_durable(f->importing) != 0) {
        return err_set(info, ERR_IO, "cannot create %s: %s", f->importing,
                       strerror(errno));
    }
    int rc = private_node_import(f->importing, s->path, options, info);
    rc = rc != 0 ? rc : identify(&after, t->appendonly ? "aof" : "rdb", info);
    if (rc == 0 && strcmp(after.line, s->line) != 0) {
        rc = err_set(info, ERR_LOCKED,
                     "%s has changed during its import: stop Redis first",
                     s->files);
    }
    if (rc == 0) {
        int n =
            snprintf(record, sizeof record, "%s%s", f->rdb.line, f->aof.line);
        rc = file_replace(f->record, record, (size_t)n);
        rc = rc != 0 ? rc : file_rename(f->importing, f->node);
        if (rc == 0 && (rc = file_sync_dir(t->dir)) == 0) {
            return 0;
        }
        err_set(info, rc, "cannot write in %s: %s", t->dir, err_text(rc));
    }
    if (exists(f->importing)) {
        (void)discard_import(f); /* to free the disk */
    }
    return rc;
}

static int decide(struct folder *f, struct err_info *info)
{
    const struct takeover *t = f->t;
    const struct source *s = t->appendonly ? &f->aof : &f->rdb;
    const struct source *other = t->appendonly ? &f->rdb : &f->aof;
    bool is_new = s->line[0] != '\0' && !is_imported(f, s);

    if (other->line[0] != '\0' && !is_imported(f, other)) {
        fprintf(stderr,
                "concordkv-dropin: warning: %s is ignored, as by Redis "
                "with appendonly %s\n",
                other->files, t->appendonly ? "yes" : "no");
    }
    if (t->is_gateway && exists(f->node)) {
        return err_set(info, ERR_EXISTS,
                       "a gateway would hide the data in %s: copy it with "
                       "'concordctl restore %s --online', then rename that "
                       "directory",
                       f->node, f->node);
    }
    if (t->is_gateway) {
        return !is_new
                   ? 0
                   : err_set(
                         info, ERR_EXISTS,
                         "a gateway would hide the data in %s: copy it with "
                         "'concordctl import %s', then rename it",
                         s->files, s->path);
    }
    if (exists(f->importing) && !discard_import(f)) {
        return err_set(info, ERR_IO, "cannot delete %s: %s", f->importing,
                       strerror(errno));
    }
    if (exists(f->node)) {
        return !is_new ? 0
                       : err_set(info, ERR_EXISTS,
                                 "%s has data that was not imported into %s: "
                                 "rename the "
                                 "one that you do not want to serve",
                                 s->files, f->node);
    }
    if (s->line[0] != '\0' && !is_new) {
        return err_set(info, ERR_NOTFOUND,
                       "%s was imported, but %s is missing: put it back, or "
                       "delete %s to import the old data again",
                       s->files, f->node, f->record);
    }
    return is_new ? import(f, s, info) : 0;
}

int takeover_run(const struct takeover *t, struct err_info *info)
{
    static struct folder f;

    f.t = t;
    if (locate(&f) != 0) {
        return err_set(info, ERR_INVALID, "a path below %s is too long",
                       t->dir);
    }
    /* Gateways change nothing, and may share a volume. */
    int lock = open(t->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = 0;
    if (flock(lock, (t->is_gateway ? LOCK_SH : LOCK_EX) | LOCK_NB) != 0 &&
        errno == EWOULDBLOCK) {
        rc = err_set(info, ERR_LOCKED, "another process is starting in %s",
                     t->dir);
    }
    rc = rc != 0 ? rc : identify(&f.rdb, "rdb", info);
    rc = rc != 0 ? rc : identify(&f.aof, "aof", info);
    rc = rc != 0 ? rc : decide(&f, info);
    if (lock >= 0) {
        close(lock);
    }
    return rc;
}
