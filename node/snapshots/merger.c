/* Merges files of the chain while the node runs, so that a start loads few
 * files, and the disk holds at most about twice the live data.
 *
 * A pool thread streams the files into a new one, in steps, reads it back, and
 * compares the state hash of a base. Only then does the new file replace them.
 * Snapshots may extend the chain in the meantime. Neither the store nor the
 * loop is involved.
 *
 * If the base is due, the newest deltas stay as they are: a follower that lags
 * a little can use them, but not a new base.
 *
 * With log_retention_ms, the old files (retention_old_files) are merged only
 * with each other, because a restore of an earlier moment begins at their end.
 * The next file stays as it is, so that it becomes old in its turn.
 *
 * Failure cases:
 *   I/O error, disk full   the new file is removed, the chain stays; retried
 *   the chain is replaced  by an installed snapshot or a new base: the merge is
 *                          aborted
 *   the node stops         the file is removed at the next start */
#include "node/snapshots/private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/snapshots/pace.h"
#include "util/file.h"

enum {
    N_PASSES = 2,                /* over each record: writing and checking */
    STEP_BYTES = 4 * 1024 * 1024 /* of records, between checks of the pace */
};

enum phase { MERGE_WRITE, MERGE_CHECK, MERGE_ADOPT };

struct merger {
    struct snapshots *owner; /* NULL: aborted, the job's done frees */
    enum phase phase;        /* the pool thread's while working */
    struct node_io io;
    char *dir;
    struct snapshot_manifest chain; /* at the start, then the next one */
    struct snapshot_manifest previous;
    unsigned first, end; /* the files first..end-1 are merged */
    struct snapshot_merge *source;
    struct snapshot_writer *writer;
    struct snapshot_file file; /* the new one */
    uint64_t file_raw_bytes;   /* its records before compression */
    char *path;                /* of it; NULL: none, or adopted */
    struct snapshot_reader *reader;
    struct store_digest digest;
    uint64_t started_ms;
    struct pace pace;
    uint64_t bytes; /* records read so far */
    bool working;   /* a pool thread has it */
    bool adopting;  /* the chain on disk is being replaced */
    int status;
    struct err_info info;
};

static void merger_free(void *arg)
{
    struct merger *m = arg;

    snapshot_merge_close(m->source);
    snapshot_writer_abort(m->writer);
    snapshot_reader_close(m->reader);
    if (m->path != NULL) {
        (void)file_unlink(m->path);
    }
    snapshot_manifest_clear(&m->chain);
    snapshot_manifest_clear(&m->previous);
    free(m->path);
    free(m->dir);
    free(m);
}

/* ---- pool thread ---- */

static int begin_writing(struct merger *m)
{
    struct snapshot_meta meta;
    int rv = snapshot_merge_open(m->dir, &m->chain, m->first, m->end,
                                 &m->source, &m->info);

    if (rv != 0) {
        return rv;
    }
    meta = *snapshot_merge_meta(m->source);
    meta.from = m->chain.files[m->first].from;
    rv = snapshot_writer_new(m->dir, &meta, &m->writer, &m->info);
    if (rv == 0) {
        snapshot_writer_spread(m->writer);
    }
    return rv;
}

static int end_writing(struct merger *m)
{
    static const char incoming[] = "incoming/";
    struct snapshot_writer *writer = m->writer;
    char name[sizeof incoming + SNAPSHOT_NAME_MAX];
    int rv;

    m->writer = NULL;
    m->file_raw_bytes = snapshot_writer_raw_bytes(writer);
    snapshot_merge_close(m->source);
    m->source = NULL;
    rv = snapshot_writer_finish(writer, &m->file, &m->info);
    if (rv != 0) {
        return rv;
    }
    (void)snprintf(name, sizeof name, "%s%s", incoming, m->file.name);
    m->path = file_path_new(m->dir, name);
    if (m->path == NULL) {
        return err_set(&m->info, ERR_NOMEM, "no memory for a path");
    }
    m->phase = MERGE_CHECK;
    return snapshot_reader_open(m->path, &m->reader, &m->info);
}

static int write_step(struct merger *m)
{
    uint64_t end = m->bytes + STEP_BYTES;
    struct snapshot_record record;
    int rv = m->source == NULL ? begin_writing(m) : 0;

    while (rv == 0 && m->bytes < end) {
        rv = snapshot_merge_next(m->source, &record, &m->info);
        if (rv == 0) {
            return end_writing(m);
        }
        if (rv == 1) {
            m->bytes += record.key.size + record.value.size;
            rv = snapshot_writer_add(m->writer, &record);
            if (rv != 0) {
                err_set(&m->info, rv, "cannot write: %s", err_text(rv));
            }
        }
    }
    return rv;
}

static int end_checking(struct merger *m)
{
    snapshot_reader_close(m->reader);
    m->reader = NULL;
    if (m->first == 0 &&
        store_digest_check(&m->digest, m->file.state_hash) != 0) {
        return err_set(&m->info, ERR_CORRUPT,
                       "the merged state has another hash than the chain");
    }
    m->phase = MERGE_ADOPT;
    return 0;
}

static int check_step(struct merger *m)
{
    uint64_t end = m->bytes + STEP_BYTES;
    struct snapshot_record record;
    int rv = 0;

    while (rv == 0 && m->bytes < end) {
        rv = snapshot_reader_next(m->reader, &record, &m->info);
        if (rv == 0) {
            return end_checking(m);
        }
        if (rv == 1) {
            m->bytes += record.key.size + record.value.size;
            rv = store_digest_add(&m->digest, record.db, record.key,
                                  record.value, record.type, record.expire_ms);
            if (rv != 0) {
                err_set(&m->info, rv, "cannot check: %s", err_text(rv));
            }
        }
    }
    return rv;
}

static void step(void *arg)
{
    struct merger *m = arg;

    if (m->status != 0) {
        return;
    }
    if (m->phase == MERGE_WRITE) {
        m->status = write_step(m);
    } else if (m->phase == MERGE_CHECK) {
        m->status = check_step(m);
    } else {
        m->status =
            snapshots_adopt_once(m->dir, &m->previous, &m->chain, &m->info);
    }
    if (m->status != 0) { /* before the disk is measured again */
        snapshot_writer_abort(m->writer);
        m->writer = NULL;
    }
}

static void work(void *arg)
{
    pace_run(&((struct merger *)arg)->pace, step, arg);
}

/* ---- loop ---- */

static void done(void *arg);

/* The new file takes the place of those that were merged. */
static int prepare_chain(struct merger *m)
{
    const struct snapshots *s = m->owner;
    struct snapshot_file *files = m->chain.files;
    unsigned n_after = s->chain.n_files - m->end;
    int rv;

    snapshot_manifest_clear(&m->chain);
    rv = snapshot_manifest_copy(&m->chain, &s->chain);
    rv = rv == 0 ? snapshot_manifest_copy(&m->previous, &s->chain) : rv;
    if (rv != 0) {
        return err_set(&m->info, rv, "no memory for a manifest");
    }
    files[m->first] = m->file;
    memmove(&files[m->first + 1], &files[m->end], n_after * sizeof *files);
    m->chain.n_files = m->first + 1 + n_after;
    m->adopting = true;
    return 0;
}

/* Start the next step, unless it has to wait; then the tick does. */
static void next_step(struct snapshots *s)
{
    struct merger *m = s->merger;

    if (m->phase == MERGE_ADOPT) {
        if (s->snapshotter != NULL || snapshots_is_receiving(s) ||
            compaction_must_wait(s) || hold_is_active(s)) {
            return;
        }
        m->status = prepare_chain(m);
    } else if (!pace_allows(&m->pace, s, m->bytes) &&
               s->chain.n_files < SNAPSHOT_FILES_MAX) {
        return; /* but a full chain delays the next snapshot */
    }
    m->working = true;
    s->io.work(s->io.ctx, work, done, m);
}

static void complete(struct snapshots *s, struct merger *m)
{
    free(m->path);
    m->path = NULL; /* the file has moved */
    compaction_wrote(&s->compaction, COMPACTION_MERGE, m->file.size,
                     m->file_raw_bytes);
    node_io_event(&s->io, EVENT_INFO,
                  "snapshots_merged files=%u index=%llu bytes=%llu ms=%llu",
                  m->end - m->first, (unsigned long long)m->file.to,
                  (unsigned long long)m->file.size,
                  (unsigned long long)(snapshots_now_ms(s) - m->started_ms));
    snapshots_set_chain(s, &m->chain, s->taken_ms, s->log_written);
    if (s->chain.n_files == 1) {
        compaction_has_new_base(s, snapshots_now_ms(s) - m->started_ms);
    }
}

static void done(void *arg)
{
    struct merger *m = arg;
    struct snapshots *s = m->owner;

    m->working = false;
    if (s == NULL) {
        snapshots_dispose(&m->io, merger_free, m);
        return;
    }
    if (m->status == 0 && !m->adopting) {
        pace_step_done(&m->pace, 0);
        next_step(s);
        return;
    }
    if (m->status == 0) {
        complete(s, m);
    } else {
        node_io_event(&s->io, EVENT_WARN, "snapshot_merge_failed error=\"%s\"",
                      m->info.message);
        if (m->status == ERR_CORRUPT) {
            check_failed(s, &m->info);
        } else if (err_is_damage(m->status)) {
            heal_suspect(s);
        }
    }
    s->merger = NULL;
    disk_job_ended(s, DISK_JOB_MERGE, m->status);
    snapshots_dispose(&m->io, merger_free, m);
}

/* The end of the files to merge with the base: the newest deltas, with at most
 * half of the bytes of all, stay. */
static unsigned base_end(const struct snapshot_manifest *chain)
{
    uint64_t stay_max = snapshot_chain_bytes(chain, 1) / 2;
    unsigned end = chain->n_files;

    while (snapshot_chain_bytes(chain, end - 1) <= stay_max) {
        end--;
    }
    return end;
}

static void merger_start(struct snapshots *s, unsigned first, unsigned end)
{
    struct merger *m = calloc(1, sizeof *m);

    if (m == NULL) {
        return;
    }
    m->dir = strdup(s->dir);
    if (m->dir == NULL || snapshot_manifest_copy(&m->chain, &s->chain) != 0) {
        merger_free(m);
        return;
    }
    m->owner = s;
    m->io = s->io;
    m->first = first;
    m->end = end;
    m->started_ms = snapshots_now_ms(s);
    pace_init(&m->pace, s, N_PASSES);
    s->merger = m;
    disk_update(s);
    next_step(s);
}

/* Like snapshot_merge_first, for the files first..end-1. */
static unsigned first_due(const struct snapshots *s, unsigned first,
                          unsigned end)
{
    struct snapshot_manifest part = {.n_files = end - first};

    memcpy(part.files, &s->chain.files[first],
           part.n_files * sizeof *part.files);
    return first + snapshot_merge_first(&part);
}

void merger_tick(struct snapshots *s)
{
    bool merges_all = s->disk.plan.job == DISK_JOB_MERGE;
    unsigned n = s->chain.n_files, first, end;

    if (s->merger != NULL) {
        if (!s->merger->working) {
            next_step(s);
        }
        return;
    }
    if (n < 2 || snapshots_is_receiving(s) || s->damaged ||
        disk_has_barred_job(s) || quota_probe_bytes(s) > 0 ||
        s->disk.plan.job == DISK_JOB_BASE || snapshotter_is_taking_base(s) ||
        hold_is_active(s)) {
        return;
    }
    end = merges_all ? n : retention_old_files(s);
    first = merges_all ? 0 : first_due(s, 0, end);
    if (first == 0 && !s->disk.plan.base_fits) {
        /* The deltas of deletions must not fill the chain. */
        first = n > SNAPSHOT_FILES_MAX / 2 && end > 2 ? 1 : end;
    }
    if (first == end && end + 1 < n) {
        first = first_due(s, end + 1, n);
        end = n;
    } else if (first == 0 && end == n && !merges_all) {
        end = base_end(&s->chain);
    }
    if (first < end) {
        merger_start(s, first, end);
    }
}

bool merger_is_adopting(const struct snapshots *s)
{
    return s->merger != NULL && s->merger->adopting;
}

void merger_abort(struct snapshots *s)
{
    struct merger *m = s->merger;

    if (m == NULL) {
        return;
    }
    s->merger = NULL;
    m->owner = NULL;
    if (!m->working) {
        snapshots_dispose(&m->io, merger_free, m);
    }
}
