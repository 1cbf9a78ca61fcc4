#include "node/daemon/own_files.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "node/net/server_log.h"
#include "util/array.h"
#include "util/file.h"

enum { NAME_BYTES = 160 };

struct own_file {
    char name[NAME_BYTES]; /* in the data directory */
    uint64_t birth, modified;
};

static struct {
    const char *dir;
    time_t complete_s;     /* when no file was last missing */
    pthread_mutex_t mutex; /* for the rest */
    struct own_file *files;
    size_t n_files, capacity;
    unsigned n_changes; /* in progress; `files` may then be outdated */
} own = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* The name of a guarded file in the data directory; NULL: it is none. */
static const char *name_of(const char *path)
{
    static const char *const patterns[] = {
        "identity",           "members",    "protection",      "hardstate.[01]",
        "snapshots/MANIFEST", "log/*.seg*", "snapshots/*.lz4*"};
    size_t n = strlen(own.dir);

    if (path == NULL || strncmp(path, own.dir, n) != 0 || path[n] != '/' ||
        strlen(path + n) > NAME_BYTES) {
        return NULL;
    }
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++) {
        if (fnmatch(patterns[i], path + n + 1, FNM_PATHNAME) == 0) {
            return path + n + 1;
        }
    }
    return NULL;
}

/* Whether a person or an editor has made this name, as in X.seg.bak or
 * .X.seg.swp. It is no sign of a copy, unlike rsync's .X.seg.Ab12Cd. */
static bool is_stray(const char *name)
{
    const char *suffix = strrchr(name, '.');

    return suffix != NULL && strchr(name, '/') != NULL &&
           strcmp(suffix, ".seg") != 0 && strcmp(suffix, ".lz4") != 0 &&
           fnmatch("*/.*.??????", name, 0) != 0;
}

static uint64_t ns_of(struct statx_timestamp t)
{
    return (uint64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

/* No copy has the birth time of its original. Inode numbers are no substitute:
 * some file systems reuse them at once, and others change them. */
static bool examine(const char *path, struct own_file *out, time_t *changed_s)
{
    const char *name = name_of(path);
    struct statx st;

    if (name == NULL ||
        statx(AT_FDCWD, path, 0, STATX_BASIC_STATS | STATX_BTIME, &st) != 0) {
        return false;
    }
    strcpy(out->name, name);
    out->birth = (st.stx_mask & STATX_BTIME) != 0 ? ns_of(st.stx_btime) : 0;
    /* The node never writes into a file whose name has no suffix. */
    out->modified = strchr(name, '.') == NULL ? ns_of(st.stx_mtime) : 0;
    *changed_s = st.stx_ctime.tv_sec;
    return true;
}

/* ---- the table; the caller holds the mutex ---- */

static struct own_file *find(const char *name)
{
    for (size_t i = 0; name != NULL && i < own.n_files; i++) {
        if (strcmp(own.files[i].name, name) == 0) {
            return &own.files[i];
        }
    }
    return NULL;
}

/* Record that the file at this path, or its absence, is the node's work. */
static int record(const char *path)
{
    struct own_file *f = find(name_of(path)), found;
    time_t changed_s;

    if (f != NULL) {
        *f = own.files[--own.n_files];
    }
    if (examine(path, &found, &changed_s) && !is_stray(found.name) &&
        array_reserve(&own.files, &own.capacity, own.n_files + 1,
                      sizeof found) == 0) {
        own.files[own.n_files++] = found;
    }
    return 0;
}

/* In an overlay, a file of the lower layer gets a new birth time when it is
 * first opened for writing. The node writes into no snapshot. */
static int record_at_start(const char *path)
{
    const char *name = name_of(path);
    struct file *f;

    if (name != NULL && fnmatch("snapshots/*", name, 0) != 0 &&
        file_open(path, FILE_WRITE, &f) == 0) {
        file_close(f);
    }
    return record(path);
}

/* After a new manifest, the node deletes only the old snapshots that it finds.
 * Any other would count as missing forever. */
static void drop_missing_snapshots(void)
{
    for (size_t i = own.n_files; i-- > 0;) {
        if (fnmatch("snapshots/*.lz4*", own.files[i].name, 0) == 0 &&
            file_is_missing(own.dir, own.files[i].name)) {
            own.files[i] = own.files[--own.n_files];
        }
    }
}

static bool is_foreign(const char *path)
{
    struct own_file *f = find(name_of(path)), found;
    time_t changed_s;

    return examine(path, &found, &changed_s) &&
           (f == NULL || f->birth != found.birth ||
            f->modified != found.modified);
}

/* A small file that has only been modified may be damaged. */
static int has_arrived(const char *path)
{
    struct own_file *f = find(name_of(path)), found;
    time_t changed_s;

    /* The clock of the file system lags by a few milliseconds. */
    return examine(path, &found, &changed_s) && !is_stray(found.name) &&
           changed_s >= own.complete_s - 1 &&
           (f == NULL || f->birth != found.birth);
}

struct walk {
    char folder[FILE_PATH_MAX];
    int (*visit)(const char *path);
};

static int visit_name(void *ctx, const char *name)
{
    const struct walk *w = ctx;
    char path[FILE_PATH_MAX];

    return file_path(path, w->folder, name) == 0 ? w->visit(path) : 0;
}

/* Whether `visit` returns 1 for any file. */
static bool walk(int (*visit)(const char *path))
{
    static const char *const folders[] = {"", "/log", "/snapshots"};
    struct walk w = {.visit = visit};

    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
        (void)snprintf(w.folder, sizeof w.folder, "%s%s", own.dir, folders[i]);
        if (file_list(w.folder, visit_name, &w) == 1) {
            return true;
        }
    }
    return false;
}

/* ---- changes; any thread ---- */

/* A name that is about to be replaced stays, so that a crash cannot lose it. */
static int save(const char *path, bool keeps_name)
{
    char folder[FILE_PATH_MAX], to[2 * FILE_PATH_MAX];
    struct timespec now;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    (void)file_path(folder, own.dir, "foreign");
    (void)snprintf(to, sizeof to, "%s%s.%lld.%09ld", folder, strrchr(path, '/'),
                   (long long)now.tv_sec, now.tv_nsec);
    if (file_make_dir_durable(folder) != 0 ||
        (!(keeps_name && link(path, to) == 0) && rename(path, to) != 0)) {
        return -1;
    }
    server_log_event(EVENT_WARN, "foreign_file_saved name=%s", name_of(path));
    return 0;
}

/* See file_guard. The mutex is not held during the change, which can be slow.
 */
static int change(const char *from, const char *to)
{
    pthread_mutex_lock(&own.mutex);
    bool saves_from = is_foreign(from), saves_to = is_foreign(to);
    own.n_changes++;
    pthread_mutex_unlock(&own.mutex);

    bool is_saved = (!saves_from || save(from, false) == 0) &&
                    (!saves_to || save(to, true) == 0);
    int rc = !is_saved ? -1 : to != NULL ? rename(from, to) : unlink(from);
    int error = errno;

    pthread_mutex_lock(&own.mutex);
    if (is_saved) {
        record(from);
        record(rc == 0 || !saves_to ? to : NULL);
    }
    if (rc == 0 && name_of(to) != NULL &&
        strcmp(name_of(to), "snapshots/MANIFEST") == 0) {
        drop_missing_snapshots();
    }
    own.n_changes--;
    pthread_mutex_unlock(&own.mutex);
    errno = error;
    return rc;
}

void own_files_guard(const char *data_dir)
{
    own.dir = data_dir;
    own.complete_s = time(NULL);
    (void)walk(record_at_start);
    file_guard = change;
}

bool own_files_are_being_replaced(void)
{
    time_t now = time(NULL);
    bool lacks_one = false;

    pthread_mutex_lock(&own.mutex);
    for (size_t i = 0; i < own.n_files && !lacks_one; i++) {
        lacks_one = file_is_missing(own.dir, own.files[i].name);
    }
    own.complete_s = lacks_one ? own.complete_s : now;
    bool has_copy = lacks_one && own.n_changes == 0 && walk(has_arrived);
    pthread_mutex_unlock(&own.mutex);
    return has_copy;
}
