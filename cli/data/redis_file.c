/* Files of Redis as input of import; see redis_file.h. */
#include "cli/data/redis_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/verb/words.h"

enum { HEAD_BYTES = 1024 };

static bool begins_with(struct bytes head, const char *text)
{
    return head.size >= strlen(text) &&
           strncasecmp((const char *)head.data, text, strlen(text)) == 0;
}

static bool contains(struct bytes b, const char *text)
{
    return b.size > 0 && memmem(b.data, b.size, text, strlen(text)) != NULL;
}

static bool is_manifest(const char *path, struct bytes head)
{
    return !contains(head, "\t") &&
           (record_path_ends(path, ".manifest") ||
            (begins_with(head, "file ") && contains(head, " seq ") &&
             contains(head, " type ")));
}

/* Also one whose first bytes are missing or damaged. */
static bool is_rdb(const char *path, struct bytes head)
{
    return rdb_file_is(head) ||
           (record_path_ends(path, ".rdb") &&
            (head.size == 0 || memchr(head.data, 0, head.size) != NULL ||
             (head.size < RDB_FILE_HEAD_BYTES && !contains(head, "\t"))));
}

bool redis_file_is(const char *path, struct bytes head)
{
    return is_rdb(path, head) || is_manifest(path, head) ||
           (begins_with(head, "#TS:") && contains(head, "\r\n*")) ||
           (record_path_ends(path, ".aof") &&
            (begins_with(head, "*") || begins_with(head, "#")));
}

bool redis_file_may_be_aof(struct bytes head)
{
    return begins_with(head, "*2\r\n$6\r\nSELECT\r\n");
}

/* ---- the files of an AOF ---- */

static void execute_file(struct redis_file *f, const char *path, bool last)
{
    struct redis_input in;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        err_set(&f->error, ERR_IO, "cannot open %s: %s", path, strerror(errno));
        return;
    }
    redis_input_init(&in, fd, path, &f->error);
    aof_execute(f->aof, &in, 0, last);
    redis_input_close(&in);
    close(fd);
}

/* Parse "file NAME seq N type b|i|h", whose pairs may have any order. Returns
 * the type, '#' for a comment or an empty line, or 0 if it is invalid. */
static char parse_manifest_line(const char *line, char name[NAME_MAX + 1])
{
    struct words w;
    char type = '\0';
    *name = '\0';
    if (line[0] == '#' || line[strspn(line, " \r\n")] == '\0') {
        return '#';
    }
    if (words_split(&w, line, NULL) != 0) {
        return '\0';
    }
    for (int i = 0; w.n_words % 2 == 0 && i < w.n_words; i += 2) {
        const char *value = w.words[i + 1];
        if (strcasecmp(w.words[i], "file") == 0 && w.sizes[i + 1] <= NAME_MAX &&
            strchr(value, '/') == NULL) {
            memcpy(name, value, w.sizes[i + 1] + 1);
        } else if (strcasecmp(w.words[i], "type") == 0 && strlen(value) == 1 &&
                   strchr("bih", *value) != NULL) {
            type = *value;
        }
    }
    words_close(&w);
    return *name != '\0' ? type : '\0';
}

/* Execute the files of one type, and count those that are left. With the type
 * 0, count all instead. */
static void walk_manifest(struct redis_file *f, FILE *manifest,
                          const char *path, char wanted, unsigned *n_left)
{
    char line[HEAD_BYTES * 2], name[NAME_MAX + 1], file[PATH_MAX + NAME_MAX];
    const char *slash = strrchr(path, '/');
    int folder = slash != NULL ? (int)(slash - path + 1) : 0;
    if (fseek(manifest, 0, SEEK_SET) != 0) {
        err_set(&f->error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
    }
    for (unsigned number = 1;
         f->error.code == 0 && fgets(line, sizeof(line), manifest) != NULL;
         number++) {
        char type = parse_manifest_line(line, name);
        if (type == '\0') {
            err_set(&f->error, ERR_CORRUPT,
                    "%s, line %u: expected \"file NAME seq N type b|i|h\"",
                    path, number);
        } else if (wanted == '\0') {
            *n_left += type == 'b' || type == 'i';
        } else if (type == wanted) {
            (void)snprintf(file, sizeof(file), "%.*s%s", folder, path, name);
            execute_file(f, file, --*n_left == 0);
        }
    }
    if (ferror(manifest)) {
        err_set(&f->error, ERR_IO, "cannot read %s", path);
    }
}

/* Execute the base, then the increments. History files are obsolete. */
static void execute_manifest(struct redis_file *f, const char *path)
{
    unsigned n_files = 0;
    FILE *manifest = fopen(path, "re");
    if (manifest == NULL) {
        err_set(&f->error, ERR_IO,
                "cannot open the manifest %s: %s; import its directory", path,
                strerror(errno));
        return;
    }
    walk_manifest(f, manifest, path, '\0', &n_files);
    if (f->error.code == 0 && n_files == 0) {
        err_set(&f->error, ERR_CORRUPT, "the manifest %s lists no file", path);
    }
    walk_manifest(f, manifest, path, 'b', &n_files);
    walk_manifest(f, manifest, path, 'i', &n_files);
    (void)fclose(manifest);
}

static void execute_directory(struct redis_file *f)
{
    char manifest[PATH_MAX + NAME_MAX];
    const struct dirent *entry;
    unsigned n = 0;
    DIR *d = opendir(f->path);
    while (d != NULL && (entry = readdir(d)) != NULL) {
        /* Redis writes the next manifest under a temporary name. */
        if (record_path_ends(entry->d_name, ".manifest") &&
            strncmp(entry->d_name, "temp-", 5) != 0) {
            (void)snprintf(manifest, sizeof(manifest), "%s/%s", f->path,
                           entry->d_name);
            n++;
        }
    }
    if (d != NULL) {
        closedir(d);
    }
    if (n == 1) {
        execute_manifest(f, manifest);
    } else {
        err_set(&f->error, ERR_NOTFOUND,
                "%s contains %s .manifest; name the file to import", f->path,
                n == 0 ? "no" : "more than one");
    }
}

/* ---- keys ---- */

static void read_from_start(struct redis_file *f)
{
    rdb_file_close(&f->rdb);
    redis_input_close(&f->in);
    redis_input_init(&f->in, f->fd, f->path, &f->error);
    if (lseek(f->fd, f->start, SEEK_SET) < 0) {
        redis_input_fail(&f->in, strerror(errno));
    }
}

static bool add_part(void *ctx, const struct rdb_part *part)
{
    struct redis_file *f = ctx;
    struct command_spool *p = &f->spool;
    if (part->kind == RDB_PART_ELEMENT && part->time_ms != 0 &&
        part->time_ms <= f->now_ms) {
        skipped_count(p->discards ? &f->skipped : &f->again, "expired fields");
    } else if (p->discards) {
        p->size++;
    } else {
        command_spool_add(p, part);
    }
    return true;
}

/* Read a collection into the spool. Returns whether it has any part. */
static bool pack(struct redis_file *f, struct rdb_key *key)
{
    command_spool_begin(&f->spool, key->key, key->kind);
    if (f->aof == NULL) {
        rdb_file_parts(&f->rdb, key, add_part, f);
    } else if (aof_parts(f->aof, add_part, f) != 0) {
        err_set(&f->error, ERR_NOMEM, "out of memory");
    }
    if (f->error.code == 0) {
        (void)command_spool_end(&f->spool, &f->error);
    }
    return f->spool.size > 0;
}

/* The next key that is to be imported; the others are counted. */
static bool next_key(struct redis_file *f, struct skipped *skipped,
                     struct rdb_key *key)
{
    while (f->error.code == 0 &&
           (f->aof != NULL ? aof_next(f->aof, key)
                           : rdb_file_next(&f->rdb, key))) {
        f->number++;
        if (f->skipped.db != SKIPPED_ANY_DB && key->db != f->skipped.db) {
            skipped->n_elsewhere++;
        } else if (key->expire_at_ms != 0 && key->expire_at_ms <= f->now_ms) {
            skipped_count(skipped, "expired keys");
        } else if (key->excess == NULL && key->kind != RDB_NONE &&
                   !pack(f, key) && key->excess == NULL) {
            skipped_count(skipped, "empty collections");
        } else if (key->excess != NULL) {
            skipped_lose(skipped, key->excess, key->db, key->key, f->in.offset);
        } else {
            return f->error.code == 0;
        }
    }
    return false;
}

static void count_keys(struct redis_file *f)
{
    struct rdb_key key;
    f->spool.discards = true;
    while (next_key(f, &f->skipped, &key)) {
    }
    f->spool.discards = false;
    f->n_keys = f->number;
    f->number = 0;
}

/* Check an RDB file. Returns false if it is only the preamble of an AOF. */
static bool check_rdb(struct redis_file *f)
{
    rdb_file_open(&f->rdb, &f->in, &f->skipped);
    f->rdb.may_end_early = true;
    count_keys(f);
    bool complete = !rdb_file_has_more(&f->in);
    read_from_start(f);
    if (complete && f->error.code == 0) {
        rdb_file_open(&f->rdb, &f->in, &f->again);
        f->rdb.may_end_early = true;
    }
    return complete;
}

int redis_file_open(struct redis_file *f, const char *path, int fd, uint64_t db,
                    uint64_t now_ms)
{
    struct stat st;
    struct bytes head = {NULL, 0};
    bool is_directory = fstat(fd, &st) == 0 && S_ISDIR(st.st_mode);
    memset(f, 0, sizeof(*f));
    f->path = path;
    f->fd = fd;
    f->start = lseek(fd, 0, SEEK_CUR);
    f->now_ms = now_ms;
    f->skipped.db = db;
    redis_input_init(&f->in, fd, path, &f->error);
    if (!is_directory) {
        head = redis_input_peek_some(&f->in, HEAD_BYTES);
    }
    bool has_rdb = !is_directory && is_rdb(path, head);
    bool has_manifest = !is_directory && !has_rdb && is_manifest(path, head);
    if (f->error.code != 0 || (has_rdb && check_rdb(f))) {
        return f->error.code;
    }
    f->skipped = (struct skipped){.db = db};
    f->aof = aof_new(&f->skipped, now_ms);
    if (f->aof == NULL) {
        return err_set(&f->error, ERR_NOMEM, "out of memory");
    }
    if (is_directory) {
        execute_directory(f);
    } else if (has_manifest) {
        execute_manifest(f, path);
    } else {
        /* Redis begins with SELECT; an export with --db has none. */
        aof_execute(f->aof, &f->in,
                    has_rdb || db == SKIPPED_ANY_DB ? 0 : (unsigned)db, true);
    }
    count_keys(f);
    return f->error.code;
}

int redis_file_next(struct redis_file *f, struct record *record, uint64_t *db)
{
    struct rdb_key key;
    if (!next_key(f, &f->again, &key)) {
        return f->error.code;
    }
    *record = (struct record){.key = (char *)(uintptr_t)key.key.data,
                              .key_size = key.key.size,
                              .value = (char *)(uintptr_t)key.value.data,
                              .value_size = key.value.size,
                              .expire_at_ms = key.expire_at_ms,
                              .kind = key.kind,
                              .spool = key.kind != RDB_NONE ? &f->spool : NULL};
    *db = key.db;
    return 1;
}

void redis_file_close(struct redis_file *f)
{
    rdb_file_close(&f->rdb);
    redis_input_close(&f->in);
    command_spool_close(&f->spool);
    aof_free(f->aof);
    f->aof = NULL;
}
