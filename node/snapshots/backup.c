/* Lets clients copy the chain for a backup: lists it, and reads ranges of its
 * files. If the node cannot take a snapshot, they read the log after it too.
 *
 * The files of a listed chain are kept open. So they stay readable when
 * snapshots and merges delete them, and nothing remains on the disk if the node
 * ends. They are closed IDLE_MS after the last read, when other chains were
 * listed since, or when a full disk needs the space of a deleted one. The
 * client then lists the chain again and continues, as after a restart of the
 * node.
 *
 * The rate of all clients together is that of one follower. */
#include "node/snapshots/private.h"

#include <stdlib.h>
#include <string.h>

#include "node/snapshots/backup_log.h"
#include "util/block.h"
#include "util/file.h"

enum { IDLE_MS = 60 * 1000, LARGE_TURN_MS = 2000, LARGE_IDLE_MS = 10 * 1000 };

/* A listed chain. Its files are only read, so any thread may use them. */
struct backup_chain {
    unsigned refs; /* of struct backups and of jobs; the loop's */
    uint64_t used_ms;
    bool is_unreadable; /* a read has failed since the last tick */
    struct snapshot_manifest manifest;
    struct file *files[SNAPSHOT_FILES_MAX];
};

struct backup_job {
    struct snapshots *owner; /* of a job that lists; NULL: closed */
    struct backup_chain *chain;
    char *dir;                   /* to open the files in; NULL: they are open */
    struct snapshot_range range; /* to read, unless the chain is listed */
    struct backup_log_head head; /* of a job that reads the log */
    struct snapshots *loader;    /* if it is backups.loading; else NULL */
    uint64_t offset;             /* in a large entry */
    void *data;                  /* a block */
    size_t size;
    bool working; /* a pool thread has it */
    bool freed;   /* when the pool thread has finished */
    int status;
};

static void chain_free(void *arg)
{
    struct backup_chain *c = arg;
    for (unsigned i = 0; i < c->manifest.n_files; i++) {
        file_close(c->files[i]);
    }
    snapshot_manifest_clear(&c->manifest);
    free(c);
}

static void chain_release(struct snapshots *s, struct backup_chain *c)
{
    if (c != NULL && --c->refs == 0) {
        snapshots_dispose(&s->io, chain_free, c);
    }
}

/* A job may outlive the thread pool. */
static void job_free(struct backup_job *job)
{
    if (job->chain != NULL && --job->chain->refs == 0) {
        chain_free(job->chain);
    }
    block_unref(job->data);
    free(job->dir);
    free(job);
}

/* ---- pool thread ---- */

static int open_files(struct backup_chain *c, const char *dir)
{
    char path[FILE_PATH_MAX];
    int rv = 0;
    for (unsigned i = 0; i < c->manifest.n_files && rv == 0; i++) {
        rv = file_path(path, dir, c->manifest.files[i].name);
        rv = rv == 0 ? file_open(path, FILE_READ, &c->files[i]) : rv;
    }
    return rv;
}

static int read_range(struct backup_job *job)
{
    const struct snapshot_manifest *m = &job->chain->manifest;
    const struct snapshot_file *file = snapshot_manifest_find(m, job->range.id);
    size_t n = 0;
    int rv = file_read_at(job->chain->files[file - m->files], job->data,
                          job->size, job->range.offset, &n);
    return rv == 0 && n != job->size ? ERR_CORRUPT : rv;
}

static void work(void *arg)
{
    struct backup_job *job = arg;
    job->status =
        job->dir != NULL ? open_files(job->chain, job->dir) : read_range(job);
}

/* ---- loop ---- */

/* The place of the chain that was used least recently. */
static struct backup_chain **oldest(struct backups *b)
{
    struct backup_chain **found = &b->chains[0];
    for (unsigned i = 0; i < BACKUP_CHAINS_MAX; i++) {
        struct backup_chain **at = &b->chains[i];
        if (*at == NULL) {
            return at;
        }
        if ((*at)->used_ms < (*found)->used_ms) {
            found = at;
        }
    }
    return found;
}

static void done(void *arg)
{
    struct backup_job *job = arg;
    struct snapshots *s = job->owner;
    job->working = false;
    if (s != NULL) {
        s->backups.listing = NULL;
        if (job->status == 0) {
            struct backup_chain **place = oldest(&s->backups);
            chain_release(s, *place);
            *place = job->chain;
            job->chain->refs++;
        } else if (job->status == ERR_NOTFOUND) {
            job->status = ERR_AGAIN; /* the chain was replaced during the job */
            heal_look_up(s);
        }
    }
    if (job->chain != NULL && err_is_damage(job->status)) {
        job->chain->is_unreadable = true;
    }
    if (job->freed) {
        job_free(job);
    }
}

static int start(struct snapshots *s, struct backup_job *job,
                 struct backup_job **out)
{
    job->working = true;
    *out = job;
    s->io.work(s->io.ctx, work, done, job);
    return 0;
}

int snapshots_backup_list(struct snapshots *s, struct backup_job **out)
{
    struct backup_job *job;
    void *data = NULL;
    int rv;

    if (s->chain.n_files == 0) {
        return ERR_NOTFOUND;
    }
    if (s->damaged) {
        return ERR_CORRUPT;
    }
    if (s->backups.listing != NULL) {
        return ERR_AGAIN;
    }
    job = calloc(1, sizeof *job);
    if (job == NULL) {
        return ERR_NOMEM;
    }
    job->dir = strdup(s->dir);
    job->chain = calloc(1, sizeof *job->chain);
    rv = job->dir == NULL || job->chain == NULL ? ERR_NOMEM : 0;
    if (rv == 0) {
        job->chain->refs = 1;
        job->chain->used_ms = snapshots_now_ms(s);
        rv = snapshot_manifest_copy(&job->chain->manifest, &s->chain);
    }
    rv = rv == 0 ? snapshot_manifest_encode(&s->chain, &data, &job->size) : rv;
    if (rv == 0) {
        job->data = block_new(job->size);
        rv = job->data == NULL ? ERR_NOMEM : 0;
    }
    if (rv != 0) {
        free(data);
        job_free(job);
        return rv;
    }
    memcpy(job->data, data, job->size);
    free(data);
    job->owner = s;
    s->backups.listing = job;
    return start(s, job, out);
}

/* A listed chain with this range; it and all others with the file count as
 * used. */
static int find_range(struct snapshots *s, const struct snapshot_range *range,
                      struct backup_chain **out)
{
    int rv = ERR_NOTFOUND;
    for (unsigned i = 0; i < BACKUP_CHAINS_MAX; i++) {
        struct backup_chain *c = s->backups.chains[i];
        const struct snapshot_file *file =
            c != NULL ? snapshot_manifest_find(&c->manifest, range->id) : NULL;
        if (file == NULL) {
            continue;
        }
        if (range->size == 0 || range->size > SNAPSHOTS_BACKUP_READ_MAX ||
            range->offset > file->size ||
            range->size > file->size - range->offset) {
            return ERR_RANGE;
        }
        c->used_ms = snapshots_now_ms(s);
        *out = c;
        rv = 0;
    }
    return rv;
}

int snapshots_backup_read(struct snapshots *s,
                          const struct snapshot_range *range,
                          struct backup_job **out)
{
    struct backup_chain *chain = NULL;
    struct backup_job *job;
    int rv = find_range(s, range, &chain);

    if (rv != 0) {
        return rv;
    }
    if (!credit_take(s, &s->backups.credit, range->size)) {
        return ERR_AGAIN;
    }
    job = calloc(1, sizeof *job);
    if (job == NULL) {
        return ERR_NOMEM;
    }
    job->data = block_new(range->size);
    if (job->data == NULL) {
        free(job);
        return ERR_NOMEM;
    }
    job->range = *range;
    job->size = range->size;
    job->chain = chain;
    chain->refs++;
    return start(s, job, out);
}

/* ---- the log ---- */

static void drop_large(struct snapshots *s)
{
    if (s->backups.large_index != 0) {
        snapshots_dispose(&s->io, block_unref, s->backups.large.block);
        s->backups.large_index = 0;
    }
}

static int encode_piece(struct snapshots *s, struct backup_job *job)
{
    const struct raftlog_entry *e = &s->backups.large;
    if (job->offset >= e->size) {
        return ERR_RANGE;
    }
    job->data = backup_log_encode_piece(&job->head, e, (size_t)job->offset,
                                        SNAPSHOTS_BACKUP_READ_MAX, &job->size);
    s->backups.large_used_ms = snapshots_now_ms(s);
    if (e->size - job->offset <= SNAPSHOTS_BACKUP_READ_MAX) {
        drop_large(s);
    }
    return job->data == NULL ? ERR_NOMEM : 0;
}

/* raftlog_read_cb */
static void log_read(void *ctx, int status, uint64_t first,
                     const struct raftlog_entry *entries, size_t n)
{
    struct backup_job *job = ctx;
    struct snapshots *s = job->loader;
    if (status == 0 && s != NULL &&
        entries[0].size > SNAPSHOTS_BACKUP_READ_MAX) {
        drop_large(s);
        s->backups.large = entries[0];
        s->backups.large_index = first;
        (void)block_ref(entries[0].block);
        status = encode_piece(s, job);
    } else if (status == 0 && job->offset > 0) {
        status = ERR_RANGE;
    } else if (status == 0) {
        job->data = backup_log_encode(&job->head, entries, n, &job->size);
        status = job->data == NULL ? ERR_NOMEM : 0;
    }
    if (s != NULL) {
        s->backups.loading = NULL;
    }
    job->status = status;
    done(job);
}

/* Readers of pieces take turns, so that all together hold one large entry. */
static bool must_wait(const struct snapshots *s, uint64_t first)
{
    const struct backups *b = &s->backups;
    return b->loading != NULL ||
           (b->large_index != 0 && b->large_index != first &&
            snapshots_now_ms(s) - b->large_used_ms < LARGE_TURN_MS);
}

/* offset NULL: send a large entry at once. */
static int start_log(struct snapshots *s, uint64_t first,
                     const uint64_t *offset, struct backup_job **out)
{
    struct snapshots_view v = snapshots_view(s);
    bool has_entries = first > 0 && first <= v.applied_index;
    bool in_pieces = has_entries && offset != NULL;
    struct backup_job *job;
    int rv = 0;

    if (snapshots_is_receiving(s)) {
        return ERR_NOTFOUND;
    }
    if (v.store == NULL || (in_pieces && must_wait(s, first)) ||
        (has_entries &&
         !credit_take(s, &s->backups.credit, SNAPSHOTS_BACKUP_READ_MAX))) {
        return ERR_AGAIN;
    }
    job = calloc(1, sizeof *job);
    if (job == NULL) {
        return ERR_NOMEM;
    }
    memcpy(job->head.cluster_id, s->chain.cluster_id,
           sizeof job->head.cluster_id);
    job->head.index = v.applied_index;
    job->head.term = v.applied_term;
    job->head.state_hash = store_hash(v.store);
    job->offset = in_pieces ? *offset : 0;
    if (in_pieces && first == s->backups.large_index) {
        job->status = encode_piece(s, job);
    } else if (has_entries) {
        job->working = true;
        rv = raftlog_read(s->log, first, v.applied_index,
                          SNAPSHOTS_BACKUP_READ_MAX, log_read, job);
    } else {
        log_read(job, 0, first, NULL, 0);
    }
    if (rv != 0) {
        job_free(job);
        return rv == ERR_BUSY ? ERR_AGAIN : rv;
    }
    if (in_pieces && job->working) {
        job->loader = s;
        s->backups.loading = job;
    }
    *out = job;
    return 0;
}

int snapshots_backup_log(struct snapshots *s, uint64_t first,
                         struct backup_job **out)
{
    retention_serves_backup(s);
    return start_log(s, first, NULL, out);
}

int snapshots_backup_piece(struct snapshots *s, uint64_t first, uint64_t offset,
                           struct backup_job **out)
{
    retention_serves_backup(s);
    return start_log(s, first, &offset, out);
}

/* ---- all jobs ---- */

int snapshots_backup_result(const struct backup_job *job, struct bytes *out)
{
    if (job->working) {
        return ERR_BUSY;
    }
    if (job->status == 0) {
        out->data = job->data;
        out->size = job->size;
    }
    return job->status;
}

void snapshots_backup_free(struct backup_job *job)
{
    job->freed = true;
    if (!job->working) {
        job_free(job);
    }
}

static bool has_deleted_file(const struct snapshots *s,
                             const struct backup_chain *c)
{
    for (unsigned i = 0; i < c->manifest.n_files; i++) {
        if (snapshot_manifest_find(&s->chain, c->manifest.files[i].id) ==
            NULL) {
            return true;
        }
    }
    return false;
}

static void release(struct snapshots *s, unsigned i)
{
    chain_release(s, s->backups.chains[i]);
    s->backups.chains[i] = NULL;
}

void backups_tick(struct snapshots *s)
{
    struct raftlog_stats log;
    raftlog_get_stats(s->log, &log);
    for (unsigned i = 0; i < BACKUP_CHAINS_MAX; i++) {
        struct backup_chain *c = s->backups.chains[i];
        if (c != NULL && c->is_unreadable) {
            c->is_unreadable = false;
            heal_suspect(s);
        }
        /* A new base can have the id of the damaged file that is open here. */
        if (c != NULL &&
            (s->damaged || snapshots_now_ms(s) - c->used_ms >= IDLE_MS ||
             (log.no_space && has_deleted_file(s, c)))) {
            release(s, i);
        }
    }
    if (snapshots_now_ms(s) - s->backups.large_used_ms >= LARGE_IDLE_MS) {
        drop_large(s);
    }
}

void backups_close(struct snapshots *s)
{
    for (unsigned i = 0; i < BACKUP_CHAINS_MAX; i++) {
        release(s, i);
    }
    drop_large(s);
    if (s->backups.loading != NULL) {
        s->backups.loading->loader = NULL;
        s->backups.loading = NULL;
    }
    if (s->backups.listing != NULL) {
        s->backups.listing->owner = NULL;
        s->backups.listing = NULL;
    }
}
