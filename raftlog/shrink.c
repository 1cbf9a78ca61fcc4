/* Frees the disk space of segment files that exceed the log's disk budget
 * (budget.h).
 *
 * A job deletes a free file, or shortens a prepared one. A prepared file is
 * never deleted, because another program could take its space. An active
 * segment that is too large ends early; after its release it is a free file.
 *
 * The pool holds no data, so every state that a crash leaves is valid. A job
 * that fails leaves its file to the next start. */
#include "raftlog/internal.h"

#include <stdlib.h>

/* A file that is this much smaller than a new one causes needless syncs. */
enum { SMALL_PART = 8 };

struct shrink_job {
    struct job job;
    char *path;
    struct pool_file file;
    uint64_t bytes; /* its next size; 0: it is deleted */
    int status;
};

/* The new size is durable before a header can record it. */
static void shrink_run(struct job *job)
{
    struct shrink_job *j = (struct shrink_job *)job;
    struct file *file = NULL;

    if (j->bytes == 0) {
        j->status = file_unlink(j->path);
        return;
    }
    j->status = file_open(j->path, FILE_WRITE, &file);
    j->status = j->status == 0 ? file_truncate(file, j->bytes) : j->status;
    j->status = j->status == 0 ? file_sync(file) : j->status;
    file_close(file);
    if (j->status != 0) {
        (void)file_unlink(j->path);
    }
}

uint64_t shrink_if_disk_is_full(const char *pool_dir, struct pool_file file,
                                uint64_t bytes)
{
    char name[SEGMENT_NAME_MAX], path[FILE_PATH_MAX];
    struct shrink_job j = {.path = path, .file = file, .bytes = bytes};
    uint64_t free_bytes;

    if (bytes >= file.bytes || file_free_bytes(pool_dir, &free_bytes) != 0 ||
        free_bytes >= file.bytes - bytes) {
        return file.bytes;
    }
    segment_pool_name(name, file.id);
    (void)file_path(path, pool_dir, name);
    shrink_run(&j.job);
    return j.status == 0 ? bytes : 0;
}

static void shrink_finish(struct job *job)
{
    struct shrink_job *j = (struct shrink_job *)job;
    struct raftlog *log = job->log;

    log->shrinking = false;
    if (j->status == 0 && j->bytes > 0) {
        space_pool_add(log, j->file.id, j->bytes);
    }
    log->prepare_at_ms = 0; /* there is space again */
    log->changed = true;
    sizing_job_done(log, j->file.bytes);
    space_maintain(log);
}

static void shrink_destroy(struct job *job)
{
    free(((struct shrink_job *)job)->path);
    free(job);
}

static void shrink_start(struct raftlog *log, size_t i)
{
    struct shrink_job *j = calloc(1, sizeof *j);
    char name[SEGMENT_NAME_MAX];

    segment_pool_name(name, log->pool[i].id);
    if (j == NULL || (j->path = file_path_new(log->pool_dir, name)) == NULL) {
        free(j); /* raftlog_tick retries it */
        return;
    }
    j->job.run = shrink_run;
    j->job.finish = shrink_finish;
    j->job.destroy = shrink_destroy;
    j->bytes =
        log->n_pool > log->options.n_prepared ? 0 : log->budget.segment_bytes;
    j->file = space_pool_take(log, i);
    log->shrinking = true;
    sizing_job_started(log, j->file.bytes);
    job_start(log, &j->job);
}

/* The next file to delete or shorten; n_pool: none. The log needs
 * `needed_bytes` for a file that the pool lacks. */
static size_t find_surplus(const struct raftlog *log, uint64_t needed_bytes)
{
    const struct budget *b = &log->budget;
    size_t largest = 0, smallest = 0;

    for (size_t i = 1; i < log->n_pool; i++) {
        largest = log->pool[i].bytes > log->pool[largest].bytes ? i : largest;
        smallest =
            log->pool[i].bytes < log->pool[smallest].bytes ? i : smallest;
    }
    if (log->n_pool > 0 && log->pool[largest].bytes > b->file_bytes_max) {
        return largest;
    }
    if (log->n_pool > log->options.n_prepared &&
        (needed_bytes > 0 || space_pool_bytes(log) > b->pool_bytes ||
         log->pool[smallest].bytes < b->segment_bytes / SMALL_PART)) {
        return smallest;
    }
    return log->n_pool;
}

void shrink_pool(struct raftlog *log, uint64_t needed_bytes)
{
    size_t i = find_surplus(log, needed_bytes);

    /* Pending entries were promised the space of the pool. */
    if (i < log->n_pool &&
        (log->requested_bytes == 0 ||
         log->pool[i].bytes < log->requested_bytes) &&
        !log->shrinking && !log->stopped && !log->closing &&
        (needed_bytes > 0 ||
         log->commit.unframed_bytes <= space_left(log) / 2)) {
        shrink_start(log, i);
    }
}

bool shrink_ends_segment(const struct raftlog *log)
{
    return log->active->bytes > log->budget.file_bytes_max && !log->shrinking &&
           find_surplus(log, 0) == log->n_pool && space_has_spare(log);
}

bool raftlog_is_shrinking(const struct raftlog *log)
{
    return !log->stopped &&
           (log->shrinking || log->releasing || log->rotating ||
            log->oldest_wanted > log->segments->id ||
            find_surplus(log, 0) < log->n_pool || shrink_ends_segment(log));
}
