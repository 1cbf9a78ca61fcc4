/* Implements the snapshot API: stores streams of a program in files of a chain.
 *
 * The files of the chain are numbered: a base (0, n], increments (n, n + 1], (n
 * + 1, n + 2]. The program's own sequences are in the stream headers.
 *
 * Each call locks the directory and reads the manifest, so handles and
 * processes can share a directory, one call at a time. */
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "persist/compact.h"
#include "persist/directory.h"
#include "persist/error.h"
#include "persist/loaded.h"
#include "persist/stream_header.h"
#include "persist/stream_manifest.h"
#include "persist/stream.h"
#include "persist/unwind.h"
#include "util/file.h"
#include "snapshot/snapshot.h"

static const uint8_t stream_id[SNAPSHOT_CLUSTER_ID_SIZE + 1] =
    STREAM_CLUSTER_ID;

struct snapshot_private {
    char dir[DIRECTORY_PATH_MAX];
    pthread_mutex_t lock; /* held during a call; guards the fields below */
    struct file *dir_lock;
    struct file *dir_pin;
    struct snapshot_manifest chain; /* valid during a call */
    /* This handle has loaded or applied the files of this base through this
     * number; 0: none. */
    uint8_t applied_base[SNAPSHOT_ID_SIZE];
    uint64_t applied_to;
    uint8_t created_base[SNAPSHOT_ID_SIZE]; /* the last one of this handle */
    const void *created_from;               /* the engine that saved it */
    struct wal_private *log; /* of persist_init; NULL: a separate handle */
};

/* ---- the chain during a call ----------------------------------------------*/

/* The length of the directory was checked by directory_make. */
static const char *path_of(const struct snapshot_private *s, const char *folder,
                           const char *name, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/%s%s", s->dir, folder, name);
    return out;
}

static void leave(void *handle)
{
    struct snapshot_private *s = handle;

    snapshot_manifest_clear(&s->chain);
    file_close(s->dir_lock);
    s->dir_lock = NULL;
    pthread_mutex_unlock(&s->lock);
}

/* If the manifest is lost, only a call that replaces the snapshot continues. */
static int open_chain(struct snapshot_private *s, bool needs_chain,
                      struct err_info *info)
{
    int rv = snapshot_chain_load(s->dir, stream_id, &s->chain, info);

    if (rv == 0 && s->chain.n_files == 0) {
        rv = stream_manifest_check_missing(s->dir, info);
        if (rv == ERR_CORRUPT && !needs_chain) {
            info->message[0] = '\0';
            return 0;
        }
    } else if (rv == 0) {
        stream_manifest_end(s->dir);
    }
    return rv == 0 ? snapshot_chain_clean(s->dir, &s->chain, info) : rv;
}

/* Begin a call. A log may have been created around the directory since the last
 * one. */
static int enter(struct snapshot_private *s, bool needs_chain,
                 struct err_info *info)
{
    char path[PATH_MAX];
    int rv;

    pthread_mutex_lock(&s->lock);
    rv = directory_check_unowned(s->dir, info);
    (void)path_of(s, "", "LOCK", path);
    rv = rv == 0
             ? error_about(info, file_lock(path, &s->dir_lock), "lock", path)
             : rv;
    rv = rv == 0 ? open_chain(s, needs_chain, info) : rv;
    if (rv != 0) {
        leave(s);
    }
    return rv;
}

static bool is_base(const struct snapshot_private *s,
                    const uint8_t id[SNAPSHOT_ID_SIZE])
{
    return memcmp(id, s->chain.files[0].id, SNAPSHOT_ID_SIZE) == 0;
}

static uint64_t chain_to(const struct snapshot_private *s)
{
    return s->chain.n_files == 0 ? 0 : s->chain.files[s->chain.n_files - 1].to;
}

static int read_stream_header(const struct snapshot_private *s, unsigned i,
                              struct stream_header *out, struct err_info *info)
{
    const struct snapshot_meta *meta;
    struct snapshot_reader *reader;
    char path[PATH_MAX];
    int rv = snapshot_reader_open(path_of(s, "", s->chain.files[i].name, path),
                                  &reader, info);

    if (rv != 0) {
        return rv;
    }
    meta = snapshot_reader_meta(reader);
    rv = stream_header_decode(meta->configuration, meta->configuration_size,
                              out);
    snapshot_reader_close(reader);
    if (rv == 0 && (out->kind == STREAM_HEADER_INCREMENT) != (i > 0)) {
        rv = ERR_CORRUPT;
    }
    return rv == 0 ? 0
                   : err_set(info, rv,
                             "snapshot file %s was not written by this library",
                             path);
}

/* Whether an increment may begin at `from` after this file. A range excludes
 * its start, so 101..200 after 1..100 lacks the change 101. A base without a
 * sequence allows any start. */
static bool continues(const struct stream_header *before, uint64_t from)
{
    return from == before->to ||
           (before->kind != STREAM_HEADER_INCREMENT && before->to == 0);
}

/* Check that the increments from index `first` on belong to the base and have
 * no gap. */
static int check_increments(const struct snapshot_private *s, unsigned first,
                            struct err_info *info)
{
    struct stream_header before;
    int rv = first < s->chain.n_files
                 ? read_stream_header(s, first - 1, &before, info)
                 : 0;

    for (unsigned i = first; rv == 0 && i < s->chain.n_files; i++) {
        struct stream_header header;

        rv = read_stream_header(s, i, &header, info);
        if (rv != 0) {
            break;
        }
        if (memcmp(header.base, s->chain.files[0].id, sizeof header.base) !=
            0) {
            return err_set(info, ERR_CORRUPT,
                           "increment %s/%s was made for another base", s->dir,
                           s->chain.files[i].name);
        }
        if (!continues(&before, header.from)) {
            return err_set(
                info, ERR_RANGE,
                "increment %s/%s begins at %" PRIu64
                ", but the one before it ends at %" PRIu64 ": create a base",
                s->dir, s->chain.files[i].name, header.from, before.to);
        }
        before = header;
    }
    return rv;
}

/* Verify a file of the chain (folder ""), or one that is not adopted yet. */
static int verify_file(const struct snapshot_private *s, const char *folder,
                       const struct snapshot_file *file, struct err_info *info)
{
    char path[PATH_MAX];

    return snapshot_file_verify(path_of(s, folder, file->name, path), file,
                                stream_id, info);
}

/* The callback of a call, with its arguments. */
struct call {
    int (*whole)(void *engine, FILE *stream);
    int (*range)(void *engine, FILE *stream, uint64_t from, uint64_t to);
    void *engine;
    uint64_t from;
    uint64_t to;
};

static void abandon(void *ends)
{
    struct stream_ends *o = ends;
    struct err_info ignored;

    (void)stream_finish(o->stream, o->file, &ignored);
    snapshot_writer_abort(o->writer);
    snapshot_reader_close(o->reader);
    if (o->patches != NULL) {
        file_close(o->patches->file);
    }
}

/* Run the callback on a stream. path names the file of a reader. */
static int run_callback(struct stream_ends o, const struct call *call,
                        const char *path, struct err_info *info)
{
    int result, rv = stream_open(&o, info);

    if (rv != 0) {
        return rv;
    }
    UNWIND_WITH(
        abandon, &o,
        result = call->whole != NULL
                     ? call->whole(call->engine, o.file)
                     : call->range(call->engine, o.file, call->from, call->to));
    rv = stream_finish(o.stream, o.file, info);
    return rv != 0 || result == 0
               ? rv
               : err_set(info, ERR_STOPPED, "the callback stopped %s%s",
                         path == NULL ? "the snapshot; nothing has changed"
                                      : "reading ",
                         path == NULL ? "" : path);
}

/* ---- writing --------------------------------------------------------------*/

/* Replace a file that is not adopted yet by a copy with the patches. */
static int patch_file(const struct snapshot_private *s,
                      const struct snapshot_meta *meta,
                      const struct stream_patches *patches,
                      struct snapshot_file *file, struct err_info *info)
{
    struct snapshot_reader *reader = NULL;
    struct snapshot_writer *writer = NULL;
    char path[PATH_MAX];
    int rv = snapshot_reader_open(path_of(s, "incoming/", file->name, path),
                                  &reader, info);

    (void)file_unlink(path); /* else the next call deletes it */
    rv = rv == 0 ? snapshot_writer_new(s->dir, meta, &writer, info) : rv;
    rv = rv == 0 ? stream_copy(reader, patches, writer, info) : rv;
    snapshot_reader_close(reader);
    if (rv != 0) {
        snapshot_writer_abort(writer);
        return rv;
    }
    return snapshot_writer_finish(writer, file, info);
}

/* Delete a new file if the log would lack the space for its next base. */
static int check_space(const struct snapshot_private *s,
                       const struct snapshot_file *file, struct err_info *info)
{
    uint64_t freed = file->from == 0 ? snapshot_chain_bytes(&s->chain, 0) : 0;
    char path[PATH_MAX];

    if (s->log == NULL || file->size <= freed || wal_is_forked(s->log) ||
        compact_space_remains(s->log, freed)) {
        return 0;
    }
    (void)file_unlink(path_of(s, "incoming/", file->name, path));
    return err_set(
        info, ERR_NOSPACE,
        "cannot keep the snapshot in %s: no space left on the device, "
        "except for a compaction; free some, or delete keys and compact",
        s->dir);
}

/* Write and verify a file (from, to], without adding it to the chain. If call
 * is NULL, the file is empty. */
static int write_file(const struct snapshot_private *s, uint64_t from,
                      uint64_t to, const struct stream_header *header,
                      const struct call *call, struct snapshot_file *file,
                      struct err_info *info)
{
    uint8_t encoded[STREAM_HEADER_SIZE];
    struct stream_patches patches = {s->dir, NULL};
    struct snapshot_writer *writer;
    struct snapshot_meta meta = {.from = from, .to = to, .to_term = 1};
    int rv;

    stream_header_encode(header, encoded);
    memcpy(meta.cluster_id, stream_id, sizeof meta.cluster_id);
    meta.configuration = encoded;
    meta.configuration_size = sizeof encoded;
    rv = snapshot_writer_new(s->dir, &meta, &writer, info);
    if (rv != 0) {
        return rv;
    }
    rv = call == NULL ? 0
                      : run_callback((struct stream_ends){.writer = writer,
                                                          .patches = &patches},
                                     call, NULL, info);
    if (rv != 0) {
        snapshot_writer_abort(writer);
    }
    rv = rv == 0 ? snapshot_writer_finish(writer, file, info) : rv;
    if (rv == 0 && patches.file != NULL) {
        rv = patch_file(s, &meta, &patches, file, info);
    }
    file_close(patches.file);
    rv = rv == 0 ? check_space(s, file, info) : rv;
    return rv == 0 ? verify_file(s, "incoming/", file, info) : rv;
}

static int adopt(struct snapshot_private *s, const struct snapshot_file *first,
                 const struct snapshot_file *last, struct err_info *info)
{
    struct snapshot_manifest *next = malloc(sizeof *next);
    int rv;

    if (next == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    *next = s->chain;
    if (first != NULL) {
        next->n_files = 1;
        next->files[0] = *first;
    }
    if (last != NULL) {
        next->files[next->n_files++] = *last;
    }
    next->configuration = NULL; /* a stored chain can have marks here */
    next->configuration_size = 0;
    rv = s->chain.n_files == 0 ? stream_manifest_begin(s->dir, &s->chain, info)
                               : 0;
    rv = rv == 0 ? snapshot_chain_adopt(s->dir, &s->chain, next, info) : rv;
    if (rv == 0 && first != NULL) {
        stream_manifest_end(s->dir);
        memcpy(s->created_base, first->id, sizeof s->created_base);
    }
    free(next);
    return rv;
}

static int create_base(struct snapshot_private *s, const struct call *call,
                       struct err_info *info)
{
    struct stream_header header = {STREAM_HEADER_BASE, 0, call->to, {0}};
    struct snapshot_file file;
    int rv = write_file(s, 0, chain_to(s) + 1, &header, call, &file, info);

    rv = rv == 0 ? adopt(s, &file, NULL, info) : rv;
    if (rv == 0) {
        s->created_from = call->engine;
    }
    return rv;
}

/* Check that a new increment could be applied. The whole chain counts, because
 * stored increments can have gaps. */
static int check_start(const struct snapshot_private *s, uint64_t from,
                       struct err_info *info)
{
    struct stream_header last;
    int rv = check_increments(s, 1, info);

    rv =
        rv == 0 ? read_stream_header(s, s->chain.n_files - 1, &last, info) : rv;
    if (rv == 0 && !continues(&last, from)) {
        return err_set(info, ERR_RANGE,
                       "cannot add an increment from %" PRIu64
                       ": the snapshot in %s ends at %" PRIu64
                       "; begin there, or create a base",
                       from, s->dir, last.to);
    }
    /* Nothing shows whether changes were made between such a base and `from`.
     */
    if (rv == 0 && last.to == 0 && !is_base(s, s->created_base) &&
        !is_base(s, s->applied_base)) {
        return err_set(info, ERR_RANGE,
                       "cannot add an increment: the snapshot in %s has no "
                       "sequence, and this handle has not created or loaded "
                       "it; call snapshot_create_at first",
                       s->dir);
    }
    return rv;
}

static int create_increment(struct snapshot_private *s, const struct call *call,
                            struct err_info *info)
{
    struct stream_header header = {
        STREAM_HEADER_INCREMENT, call->from, call->to, {0}};
    struct stream_header none = {STREAM_HEADER_NO_BASE, 0, 0, {0}};
    bool has_base = s->chain.n_files > 0;
    struct snapshot_file base;
    struct snapshot_file file;
    int rv = 0;

    if (s->chain.n_files == SNAPSHOT_FILES_MAX) {
        return err_set(info, ERR_TOOBIG,
                       "%s has the maximum of %d increments: create a base",
                       s->dir, SNAPSHOT_FILES_MAX - 1);
    }
    if (has_base) {
        base = s->chain.files[0];
        rv = check_start(s, call->from, info);
    } else {
        rv = write_file(s, 0, 1, &none, NULL, &base, info);
    }
    if (rv != 0) {
        return rv;
    }
    memcpy(header.base, base.id, sizeof header.base);
    rv = write_file(s, has_base ? chain_to(s) : 1,
                    has_base ? chain_to(s) + 1 : 2, &header, call, &file, info);
    return rv == 0 ? adopt(s, has_base ? NULL : &base, &file, info) : rv;
}

/* ---- reading --------------------------------------------------------------*/

static int verify(const struct snapshot_private *s, unsigned first,
                  struct err_info *info)
{
    int rv = 0;

    for (unsigned i = first; rv == 0 && i < s->chain.n_files; i++) {
        rv = verify_file(s, "", &s->chain.files[i], info);
    }
    return rv;
}

/* Pass one file to the callback, and record that the store has it. */
static int give(struct snapshot_private *s, unsigned i, const struct call *call,
                struct err_info *info)
{
    struct snapshot_reader *reader = NULL;
    char path[PATH_MAX];
    int rv = snapshot_reader_open(path_of(s, "", s->chain.files[i].name, path),
                                  &reader, info);

    rv = rv == 0 ? run_callback((struct stream_ends){.reader = reader}, call,
                                path, info)
                 : rv;
    snapshot_reader_close(reader);
    if (rv == 0) {
        memcpy(s->applied_base, s->chain.files[0].id, sizeof s->applied_base);
        s->applied_to = s->chain.files[i].to;
        loaded_add(call->engine);
        if (s->log != NULL) {
            __atomic_store_n(&s->log->streams.is_loaded, true,
                             __ATOMIC_RELAXED);
        }
    }
    return rv;
}

/* Check that the increments continue the state that this handle has seen.
 * Without a load, only the store that saved the base has it. */
static int check_base(const struct snapshot_private *s, const void *engine,
                      struct err_info *info)
{
    struct stream_header base = {STREAM_HEADER_BASE, 0, 0, {0}};
    int rv;

    if (s->applied_to > 0
            ? is_base(s, s->applied_base)
            : is_base(s, s->created_base) && engine == s->created_from) {
        return 0;
    }
    rv = s->applied_to == 0 ? read_stream_header(s, 0, &base, info) : 0;
    return rv != 0 || base.kind == STREAM_HEADER_NO_BASE
               ? rv
               : err_set(info, ERR_RANGE,
                         "the increments in %s belong to a snapshot that this "
                         "handle has not loaded: call snapshot_load first",
                         s->dir);
}

static int apply_all(struct snapshot_private *s, const struct call *call,
                     struct err_info *info)
{
    unsigned first = 1;
    int rv;

    if (s->chain.n_files == 0) {
        return err_set(info, ERR_NOTFOUND, "%s has no snapshot", s->dir);
    }
    while (first < s->chain.n_files &&
           s->chain.files[first].to <= s->applied_to) {
        first++;
    }
    rv = check_base(s, call->engine, info);
    rv = rv == 0 ? verify(s, first, info) : rv;
    rv = rv == 0 ? check_increments(s, first, info) : rv;
    for (unsigned i = first; rv == 0 && i < s->chain.n_files; i++) {
        rv = give(s, i, call, info);
    }
    return rv;
}

static int load_base(struct snapshot_private *s, const struct call *call,
                     struct err_info *info)
{
    struct stream_header header;
    int rv = 0;

    header.kind = STREAM_HEADER_NO_BASE;
    if (s->chain.n_files > 0) {
        rv = read_stream_header(s, 0, &header, info);
    }
    if (rv == 0 && header.kind == STREAM_HEADER_NO_BASE) {
        return err_set(info, ERR_NOTFOUND, "%s has no base", s->dir);
    }
    rv = rv == 0 ? verify(s, 0, info) : rv;
    return rv == 0 ? give(s, 0, call, info) : rv;
}

/* ---- the API --------------------------------------------------------------*/

/* Run a call of the API with the directory locked. Only a new base needs no
 * chain. Only reading names the salvage, which needs the directory of a log. */
static int run(snapshot_t *snap,
               int (*work)(struct snapshot_private *s, const struct call *call,
                           struct err_info *info),
               struct call call)
{
    struct snapshot_private *s = snap == NULL ? NULL : snap->snapshot_private;
    struct err_info info = {0, ""};
    int rv;

    if (s == NULL) {
        return error_say(ERR_INVALID, "the snapshot handle is not open");
    }
    if (call.whole == NULL && call.range == NULL) {
        return error_say(ERR_INVALID, "the callback is NULL");
    }
    if (call.range != NULL && call.from >= call.to) {
        return error_say(ERR_INVALID,
                         "the increment's range is empty: from %" PRIu64
                         " to %" PRIu64,
                         call.from, call.to);
    }
    rv = enter(s, work != create_base, &info);
    if (rv == 0) {
        UNWIND_WITH(leave, s, rv = work(s, &call, &info));
        leave(s);
    }
    return s->log != NULL && (work == load_base || work == apply_all)
               ? wal_return(s->log->dir, rv, &info)
               : error_return(rv, &info);
}

void snapshots_attach(snapshot_t *snap, struct wal_private *w)
{
    w->streams.handle = snap->snapshot_private;
    w->streams.handle->log = w;
}

void snapshots_detach(struct wal_private *w)
{
    struct snapshot_private *s = w->streams.handle;

    if (s != NULL) {
        pthread_mutex_lock(&s->lock);
        s->log = NULL;
        pthread_mutex_unlock(&s->lock);
    }
}

int snapshot_init(snapshot_t *snap, const char *dir)
{
    struct err_info info = {0, ""};
    struct snapshot_private *s;
    int rv;

    if (snap == NULL || dir == NULL) {
        return error_say(ERR_INVALID, "the handle or the directory is NULL");
    }
    memset(snap, 0, sizeof *snap);
    s = calloc(1, sizeof *s);
    if (s == NULL) {
        return error_return(ERR_NOMEM, NULL);
    }
    pthread_mutex_init(&s->lock, NULL);
    snap->snapshot_private = s;
    rv = directory_make(dir, s->dir, &info);
    rv = rv == 0 ? directory_pin(s->dir, &s->dir_pin, &info) : rv;
    rv = rv == 0 ? enter(s, false, &info) : rv;
    if (rv == 0) {
        leave(s);
    } else if (rv != ERR_LOCKED) { /* locked: in use, so it is valid */
        directory_name_in(info.message);
        snapshot_destroy(snap);
        return error_return(rv, &info);
    }
    return 0;
}

void snapshot_destroy(snapshot_t *snap)
{
    struct snapshot_private *s = snap == NULL ? NULL : snap->snapshot_private;

    if (s == NULL) {
        return;
    }
    if (s->log != NULL) {
        s->log->streams.handle = NULL;
    }
    pthread_mutex_destroy(&s->lock);
    file_close(s->dir_pin);
    free(s);
    memset(snap, 0, sizeof *snap);
}

int snapshot_create_at(snapshot_t *snap, void *engine, uint64_t seq,
                       int (*save)(void *engine, FILE *stream))
{
    return run(snap, create_base, (struct call){save, NULL, engine, 0, seq});
}

int snapshot_create(snapshot_t *snap, void *engine,
                    int (*save)(void *engine, FILE *stream))
{
    return snapshot_create_at(snap, engine, 0, save);
}

int snapshot_create_incremental(snapshot_t *snap, void *engine, uint64_t from,
                                uint64_t to,
                                int (*save)(void *engine, FILE *stream,
                                            uint64_t from, uint64_t to))
{
    return run(snap, create_increment,
               (struct call){NULL, save, engine, from, to});
}

int snapshot_load(snapshot_t *snap, void *engine,
                  int (*load)(void *engine, FILE *stream))
{
    return run(snap, load_base, (struct call){load, NULL, engine, 0, 0});
}

int snapshot_apply_incremental(snapshot_t *snap, void *engine,
                               int (*apply)(void *engine, FILE *stream))
{
    return run(snap, apply_all, (struct call){apply, NULL, engine, 0, 0});
}
