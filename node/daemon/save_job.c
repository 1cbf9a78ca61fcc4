/* Writes the RDB file in a child process. */
#include "node/daemon/save_job.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "node/command/rdb_save.h"
#include "node/rdb/rdb_known.h"
#include "util/file.h"
#include "util/number.h"

enum {
    CHUNK_BYTES = 256 * 1024,
    /* Unsynced pages count as memory of a container, and delay the log. */
    SYNC_BYTES = 4 * 1024 * 1024,
    /* This share of the memory stays free for the node. */
    RESERVE_SHARE = 16,
    CHECK_MIN_NS = 20 * 1000 * 1000
};

struct save_result {
    struct err_info info;
    bool has_replaced_import;
};

struct output {
    struct save_result *result;
    const struct save_order *order;
    char part[FILE_PATH_MAX], kept[FILE_PATH_MAX], dir[FILE_PATH_MAX];
    struct file *file; /* NULL: it did not fit, and is deleted */
    uint64_t size, check_ns;
    unsigned n_puts;
    size_t n_buffered;
    uint8_t chunk[CHUNK_BYTES];
};

static int with_suffix(char out[FILE_PATH_MAX], const char *path,
                       const char *suffix)
{
    return snprintf(out, FILE_PATH_MAX, "%s%s", path, suffix) < FILE_PATH_MAX
               ? 0
               : ERR_INVALID;
}

void save_job_clean(const char *path)
{
    char part[FILE_PATH_MAX];

    if (with_suffix(part, path, ".part") == 0) {
        (void)file_unlink(part);
    }
}

/* ---- the child ---- */

/* A size in a file of /proc; 0 if it is unknown. */
static uint64_t proc_bytes(pid_t pid, const char *name, const char *format)
{
    char text[256];
    unsigned long long kib = 0;

    (void)snprintf(text, sizeof text, "/proc/%d/%s", (int)pid, name);
    FILE *f = fopen(text, "re");
    while (f != NULL && fgets(text, sizeof text, f) != NULL &&
           sscanf(text, format, &kib) != 1) {
    }
    if (f != NULL) {
        (void)fclose(f);
    }
    return kib * 1024;
}

/* Each page that the node changes becomes a private page of the child. Counting
 * them is slow, so it gets at most a tenth of the time. */
static int check_memory(struct output *o)
{
    uint64_t limit = o->order->memory_limit, now = uv_hrtime();

    if (now < o->check_ns) {
        return 0;
    }
    uint64_t used = proc_bytes(getppid(), "status", "RssAnon: %llu") +
                    proc_bytes(getpid(), "smaps_rollup", "Private_Dirty: %llu");
    o->check_ns = now + CHECK_MIN_NS + 10 * (uv_hrtime() - now);
    return used > limit - limit / RESERVE_SHARE ? ERR_NOMEM : 0;
}

static int write_chunk(struct output *o, bool is_last)
{
    uint64_t end = o->size + o->n_buffered;
    int rc = end <= o->order->bytes_max
                 ? file_write_at(o->file, o->chunk, o->n_buffered, o->size)
                 : ERR_NOSPACE;

    if (rc == 0 && (is_last || end % SYNC_BYTES == 0)) {
        rc = file_sync(o->file);
        file_drop_cache(o->file);
    }
    return rc;
}

static int flush(struct output *o, bool is_last)
{
    int rc = o->file != NULL ? write_chunk(o, is_last) : 0;

    if (rc == ERR_NOSPACE) {
        file_close(o->file);
        o->file = NULL;
        rc = file_unlink(o->part);
    }
    o->size += o->n_buffered;
    o->n_buffered = 0;
    return rc == 0 && !is_last ? check_memory(o) : rc;
}

static int put(void *ctx, const void *data, size_t size)
{
    struct output *o = ctx;
    struct bytes rest = {data, size};
    int rc = ++o->n_puts % 1024 == 0 ? check_memory(o) : 0;

    while (rc == 0 && rest.size > 0) {
        size_t n = number_min(rest.size, CHUNK_BYTES - o->n_buffered);

        memcpy(o->chunk + o->n_buffered, rest.data, n);
        rest = bytes_after(rest, n);
        o->n_buffered += n;
        rc = o->n_buffered == CHUNK_BYTES ? flush(o, false) : 0;
    }
    return rc;
}

/* Keep an RDB file that the node has imported as PATH.imported. Use a hard link
 * if the file system has them, so that PATH stays in place. */
static int keep_imported(const struct output *o)
{
    (void)file_unlink(o->kept);
    return link(o->order->path, o->kept) == 0
               ? 0
               : file_rename(o->order->path, o->kept);
}

/* Rename the new file to PATH. The data directory records which RDB file is the
 * node's own, with a note: the hash of the saved data, or "imported"
 * (rdb_known.h). During the rename, that record names both files, so that the
 * node recognizes either after a crash. */
static int install(const struct output *o)
{
    const struct save_order *order = o->order;
    struct rdb_known old, new;
    int rc = rdb_known_read(order->data_dir, o->part, &new);

    (void)rdb_known_read(order->data_dir, order->path, &old);
    (void)snprintf(new.note, sizeof new.note, "%s", order->note);
    if (rc == 0 && strcmp(old.note, RDB_KNOWN_IMPORTED) == 0) {
        o->result->has_replaced_import = o->size > order->keeping_bytes_max;
        rc = o->result->has_replaced_import ? 0 : keep_imported(o);
    }
    if (rc == 0) {
        rc = rdb_known_write(order->data_dir, &new,
                             old.note[0] != '\0' ? &old : NULL);
    }
    rc = rc == 0 ? file_rename(o->part, order->path) : rc;
    rc = rc == 0 ? file_sync_dir(o->dir) : rc;
    if (rc == 0) {
        (void)rdb_known_write(order->data_dir, &new, NULL);
    }
    return rc;
}

static int write_file(struct output *o)
{
    const struct save_order *order = o->order;
    char copy[FILE_PATH_MAX];
    int rc = with_suffix(o->kept, order->path, ".imported");

    rc = rc == 0 ? with_suffix(o->part, order->path, ".part") : rc;
    rc = rc == 0 ? with_suffix(copy, order->path, "") : rc;
    rc = rc == 0 ? with_suffix(o->dir, dirname(copy), "") : rc;
    if (rc == 0) {
        save_job_clean(order->path);
        rc = file_open(o->part, FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE,
                       &o->file);
        rc = rc == ERR_NOSPACE ? 0 : rc;
    }
    if (rc == 0) {
        rc = rdb_save(&(struct rdb_save){order->store, order->clock_ms,
                                         DUMPED_AS_REDIS, o, put, NULL});
    }
    rc = rc > 0 ? flush(o, true) : rc;
    rc = rc == 0 && o->file == NULL ? ERR_NOSPACE : rc;
    return rc == 0 ? install(o) : rc;
}

static void describe(const struct output *o, int rc)
{
    enum { MIB = 1024 * 1024 };

    if (rc == ERR_NOSPACE) {
        err_set(&o->result->info, rc,
                "cannot write %s: the disk is too full for its %.1f MiB, "
                "next to the space that the node needs; free at least %" PRIu64
                " MiB, or enlarge the volume",
                o->order->path, (double)o->size / MIB,
                number_excess(o->size, o->order->bytes_max) / MIB + 1);
        return;
    }
    err_set(&o->result->info, rc, "cannot write %s: %s", o->order->path,
            rc == ERR_NOMEM ? "memory is short; give the container more, or "
                              "save while fewer keys change"
                            : err_text(rc));
}

/* Other threads may have held locks at the fork. So the child must not write to
 * the server log, or change the store. Signals stay blocked. */
static void run_child(pid_t parent, const struct save_order *order,
                      struct save_result *result)
{
    static struct output o;

    closefrom(STDERR_FILENO + 1); /* sockets and locks must end with the node */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) {
        _exit(1);
    }
    prctl(PR_SET_NAME, "concordkv-save");
    FILE *score = fopen("/proc/self/oom_score_adj", "we");
    if (score != NULL) {
        (void)fputs("1000", score);
        (void)fclose(score);
    }
    o.order = order;
    o.result = result;
    int rc = write_file(&o);
    describe(&o, rc);
    _exit(rc != 0);
}

/* ---- the node ---- */

int save_job_start(struct save_job *j, const struct save_order *order,
                   struct err_info *info)
{
    struct save_result *result =
        mmap(NULL, sizeof *result, PROT_READ | PROT_WRITE,
             MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pid_t parent = getpid(), pid = -1;
    sigset_t all, before;

    if (result != MAP_FAILED) {
        err_set(&result->info, ERR_STOPPED,
                "cannot write %s: its process was killed, perhaps for lack of "
                "memory",
                order->path);
        sigfillset(&all);
        pthread_sigmask(SIG_SETMASK, &all, &before);
        if ((pid = fork()) == 0) {
            run_child(parent, order, result);
        }
        pthread_sigmask(SIG_SETMASK, &before, NULL);
    }
    if (pid > 0) {
        *j = (struct save_job){pid, result, order->path, false};
        return 0;
    }
    err_set(info, ERR_NOMEM, "cannot write %s: no process can start: %s",
            order->path, strerror(errno));
    if (result != MAP_FAILED) {
        munmap(result, sizeof *result);
    }
    return ERR_NOMEM;
}

bool save_job_has_ended(struct save_job *j, bool waits, struct err_info *out)
{
    pid_t pid;

    do {
        pid = waitpid(j->pid, NULL, waits ? 0 : WNOHANG);
    } while (pid < 0 && errno == EINTR);
    if (pid == 0) {
        return false;
    }
    *out = j->result->info;
    j->has_replaced_import = j->result->has_replaced_import;
    munmap(j->result, sizeof *j->result);
    if (out->code != 0) {
        save_job_clean(j->path);
    }
    j->pid = 0;
    return true;
}

void save_job_kill(const struct save_job *j)
{
    kill(j->pid, SIGKILL);
}
