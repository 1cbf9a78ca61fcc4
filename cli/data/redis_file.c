/* Files of Redis as input of import; see redis_file.h. */
#include "cli/data/redis_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cli/data/aof_file.h"
#include "cli/data/record_write.h"
#include "node/store/store.h"

enum {
    PATH_MAX_BYTES = 4096,
    COPY_BYTES = 256 * 1024,
    HEAD_BYTES = 5, /* "REDIS" */
    HEAD_TRIES = 100,
    HEAD_WAIT_MS = 10
};

static bool ends_with(const char *text, const char *end)
{
    size_t size = strlen(text), end_size = strlen(end);
    return size >= end_size && strcmp(text + size - end_size, end) == 0;
}

bool redis_file_is(const char *path, int fd)
{
    char head[5];
    struct stat st;
    return ends_with(path, ".aof") || ends_with(path, ".manifest") ||
           (fstat(fd, &st) == 0 && S_ISDIR(st.st_mode)) ||
           (pread(fd, head, 5, 0) == 5 && memcmp(head, "REDIS", 5) == 0);
}

/* ---- pipes ---- */

/* Read the first bytes, which stay in the pipe. False if there are fewer, or fd
 * is no pipe. */
static bool peek_head(int fd, char head[HEAD_BYTES])
{
    ssize_t n = 0;
    for (int i = 0; i < HEAD_TRIES && n != HEAD_BYTES; i++) {
        int copy[2];
        if (i > 0) {
            (void)poll(NULL, 0, HEAD_WAIT_MS);
        }
        if (pipe2(copy, O_CLOEXEC) != 0) {
            return false;
        }
        n = tee(fd, copy[1], HEAD_BYTES, 0);
        if (n > 0) {
            n = read(copy[0], head, (size_t)n);
        }
        close(copy[0]);
        close(copy[1]);
        if (n <= 0 || memcmp(head, "REDIS", (size_t)n) != 0) {
            return false;
        }
    }
    return n == HEAD_BYTES;
}

static bool copy_all(int from, int to)
{
    static char buffer[COPY_BYTES];
    ssize_t size;
    while ((size = read(from, buffer, sizeof(buffer))) > 0) {
        for (ssize_t done = 0, n; done < size; done += n) {
            n = write(to, buffer + done, (size_t)(size - done));
            if (n < 0) {
                return false;
            }
        }
    }
    return size == 0 && lseek(to, 0, SEEK_SET) == 0;
}

int redis_file_copy_pipe(int fd, struct err_info *info)
{
    char head[HEAD_BYTES], path[PATH_MAX_BYTES];
    const char *folder = getenv("TMPDIR");
    if (!peek_head(fd, head)) {
        return 0;
    }
    folder = folder != NULL && *folder != '\0' ? folder : "/tmp";
    (void)snprintf(path, sizeof(path), "%s/concordctl.XXXXXX", folder);
    int copy = mkostemp(path, O_CLOEXEC);
    if (copy >= 0) {
        (void)unlink(path);
    }
    if (copy < 0 || !copy_all(fd, copy) || dup3(copy, fd, O_CLOEXEC) < 0) {
        err_set(info, ERR_IO,
                "cannot copy the RDB file from the pipe to %s: %s; set TMPDIR "
                "to another directory, or import the file itself",
                folder, strerror(errno));
    }
    if (copy >= 0) {
        close(copy);
    }
    return info->code;
}

/* ---- output ---- */

struct output {
    struct redis_file *file;
    FILE *out;
    uint64_t now_ms;
};

static bool put_key(void *ctx, const struct rdb_key *key)
{
    struct output *o = ctx;
    struct record r = {.key = (char *)(uintptr_t)key->key.data,
                       .key_size = key->key.size,
                       .value = (char *)(uintptr_t)key->value.data,
                       .value_size = key->value.size,
                       .expire_at_ms = key->expire_at_ms};
    if (key->db >= STORE_DATABASES) {
        skipped_count(&o->file->skipped, "keys of databases above 15");
    } else if (key->expire_at_ms != 0 && key->expire_at_ms <= o->now_ms) {
        skipped_count(&o->file->skipped, "expired keys");
    } else {
        o->file->databases |= UINT32_C(1) << key->db;
        if (key->db == o->file->db) {
            record_write(o->out, RECORD_RESP, &r);
        }
    }
    return !ferror(o->out); /* the import has ended */
}

/* ---- the files of an AOF ---- */

static void execute_file(struct redis_file *f, struct aof *aof, int fd,
                         const char *path, bool last)
{
    struct redis_input in;
    redis_input_init(&in, fd, path, &f->progress, &f->error);
    aof_execute(aof, &in, last, &f->skipped);
    redis_input_close(&in);
}

/* Find the manifest of a directory. */
static bool find_manifest(const char *directory, char *out, size_t size)
{
    DIR *d = opendir(directory);
    const struct dirent *entry;
    bool found = false;
    while (d != NULL && !found && (entry = readdir(d)) != NULL) {
        if (ends_with(entry->d_name, ".manifest")) {
            found = snprintf(out, size, "%s/%s", directory, entry->d_name) <
                    (int)size;
        }
    }
    if (d != NULL) {
        closedir(d);
    }
    return found;
}

/* Execute the files that a manifest lists: "file NAME seq N type b|i|h", the
 * base first. History files (h) are obsolete. */
static void execute_manifest(struct redis_file *f, struct aof *aof,
                             const char *path)
{
    char names[2][PATH_MAX_BYTES], line[1200], name[1024], type;
    const char *slash = strrchr(path, '/');
    int folder = slash != NULL ? (int)(slash - path + 1) : 0;
    FILE *manifest = fopen(path, "re");
    unsigned n = 0;
    bool more = manifest != NULL;
    if (manifest == NULL) {
        err_set(&f->error, ERR_IO, "cannot open %s: %s", path, strerror(errno));
        return;
    }
    /* The last file may be incomplete, so execute each when the next is known.
     */
    while (more && f->error.code == 0) {
        more = fgets(line, sizeof(line), manifest) != NULL;
        if (more &&
            (sscanf(line, "file %1023s seq %*u type %c", name, &type) != 2 ||
             type == 'h')) {
            continue;
        }
        if (n > 0) {
            const char *before = names[(n - 1) % 2];
            int fd = open(before, O_RDONLY | O_CLOEXEC);
            if (fd < 0) {
                err_set(&f->error, ERR_IO, "cannot open %s: %s", before,
                        strerror(errno));
                break;
            }
            execute_file(f, aof, fd, before, !more);
            close(fd);
        }
        snprintf(names[n % 2], PATH_MAX_BYTES, "%.*s%s", folder, path, name);
        n++;
    }
    fclose(manifest);
}

static void execute_aof(struct redis_file *f)
{
    char manifest[PATH_MAX_BYTES];
    struct stat st;
    f->aof = aof_new();
    if (f->aof == NULL) {
        err_set(&f->error, ERR_NOMEM, "out of memory");
    } else if (fstat(f->in, &st) == 0 && S_ISDIR(st.st_mode)) {
        if (find_manifest(f->path, manifest, sizeof(manifest))) {
            execute_manifest(f, f->aof, manifest);
        } else {
            err_set(&f->error, ERR_NOTFOUND, "%s contains no .manifest",
                    f->path);
        }
    } else if (ends_with(f->path, ".manifest")) {
        execute_manifest(f, f->aof, f->path);
    } else {
        execute_file(f, f->aof, f->in, f->path, true);
    }
}

/* ---- the thread ---- */

static void *convert(void *ctx)
{
    struct redis_file *f = ctx;
    struct output o = {f, fdopen(f->out, "w"), (uint64_t)time(NULL) * 1000};
    sigset_t pipe_signal;
    sigemptyset(&pipe_signal);
    sigaddset(&pipe_signal, SIGPIPE); /* the import may end first */
    pthread_sigmask(SIG_BLOCK, &pipe_signal, NULL);
    if (o.out == NULL) {
        err_set(&f->error, ERR_NOMEM, "out of memory");
        close(f->out);
        return NULL;
    }
    if (f->is_aof) {
        if (f->aof == NULL) {
            execute_aof(f);
        }
        if (f->error.code == 0) {
            aof_visit(f->aof, put_key, &o);
        }
    } else {
        struct redis_input in;
        redis_input_init(&in, f->in, f->path, &f->progress, &f->error);
        rdb_file_read(&in, &f->skipped, put_key, &o);
        redis_input_close(&in);
    }
    fclose(o.out);
    return NULL;
}

int redis_file_open(struct redis_file *f, const char *path, int fd, uint64_t db)
{
    int ends[2];
    char head[5];
    struct stat st;
    struct aof *aof = f->aof;
    memset(f, 0, sizeof(*f));
    f->aof = aof;
    f->path = path;
    f->in = fd;
    f->db = db;
    f->size =
        fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
    f->progress = aof != NULL ? f->size : 0;
    f->is_aof = ends_with(path, ".aof") || ends_with(path, ".manifest") ||
                pread(fd, head, 5, 0) != 5;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return err_set(&f->error, ERR_IO, "cannot create a pipe: %s",
                       strerror(errno)),
               -1;
    }
    f->out = ends[1];
    if (pthread_create(&f->thread, NULL, convert, f) != 0) {
        close(ends[0]);
        close(ends[1]);
        return err_set(&f->error, ERR_NOMEM, "cannot start a thread"), -1;
    }
    return ends[0];
}

void redis_file_close(struct redis_file *f)
{
    pthread_join(f->thread, NULL);
}

void redis_file_free(struct redis_file *f)
{
    if (f->aof != NULL) {
        aof_free(f->aof);
        f->aof = NULL;
    }
}
