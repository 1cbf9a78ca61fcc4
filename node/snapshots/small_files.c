/* Checks and rewrites the folders of a node, and the files whose whole content
 * it has in memory (node_io.list_files). Only the check runs in the thread
 * pool. The rare rewrite blocks the loop, so the content cannot change during
 * it. */
#include "node/snapshots/private.h"

#include <stdlib.h>
#include <string.h>

#include "util/file.h"

/* Parents first. */
static const char *const folders[] = {"log", "log/pool", "snapshots",
                                      "snapshots/incoming"};
enum { N_FOLDERS = sizeof folders / sizeof *folders };

struct small_files_job {
    struct snapshots *owner; /* NULL: closed */
    struct node_files files;
    int results[NODE_FILES_MAX];
};

/* The caller clears *out. */
static void list(const struct snapshots *s, struct node_files *out)
{
    out->n = 0;
    s->node.list_files(s->node.ctx, out);
}

/* NULL: all exist. */
static const char *missing_name(const struct node_files *files)
{
    for (unsigned i = 0; i < N_FOLDERS + files->n; i++) {
        const char *name =
            i < N_FOLDERS ? folders[i] : files->at[i - N_FOLDERS].name;

        if (file_is_missing(files->dir, name)) {
            return name;
        }
    }
    return NULL;
}

bool small_files_lack_one(const struct snapshots *s)
{
    struct node_files files;
    bool lacks;

    list(s, &files);
    lacks = missing_name(&files) != NULL;
    node_files_clear(&files);
    return lacks;
}

static bool has_content(const struct node_file *f, const void *data,
                        size_t size)
{
    return f->size == size && memcmp(f->data, data, size) == 0;
}

/* Pool thread. */
static void work(void *arg)
{
    struct small_files_job *job = arg;

    for (unsigned i = 0; i < job->files.n; i++) {
        const struct node_file *f = &job->files.at[i];
        char path[FILE_PATH_MAX];
        void *data = NULL;
        size_t size = 0;
        int rv = file_path(path, job->files.dir, f->name);

        file_evict(job->files.dir, f->name);
        rv = rv == 0 ? file_read_all(path, f->size, &data, &size) : rv;
        job->results[i] =
            rv == ERR_TOOBIG || (rv == 0 && !has_content(f, data, size))
                ? ERR_CORRUPT
                : rv;
        free(data);
    }
}

static void report(struct snapshots *s, const char *dir, const char *name,
                   int status)
{
    struct err_info info;

    if (!s->small_files.is_damaged) {
        s->small_files.is_damaged = true;
        (void)err_set(&info, status, "%.400s/%s: %s", dir, name,
                      err_text(status));
        heal_found(s, "files", &info);
    }
}

/* A result counts only if the node has not changed that file since. */
static void judge(struct snapshots *s, const struct small_files_job *job)
{
    struct node_files now;
    const char *missing;

    list(s, &now);
    missing = missing_name(&now);
    if (missing != NULL) {
        report(s, now.dir, missing, ERR_NOTFOUND);
    }
    for (unsigned i = 0; i < now.n && i < job->files.n; i++) {
        if (err_is_damage(job->results[i]) &&
            has_content(&job->files.at[i], now.at[i].data, now.at[i].size)) {
            report(s, now.dir, now.at[i].name, job->results[i]);
        }
    }
    node_files_clear(&now);
}

static void done(void *arg)
{
    struct small_files_job *job = arg;

    if (job->owner != NULL) {
        job->owner->small_files.job = NULL;
        judge(job->owner, job);
    }
    node_files_clear(&job->files);
    free(job);
}

void small_files_check(struct snapshots *s)
{
    struct small_files_job *job;

    if (s->small_files.job == NULL && (job = malloc(sizeof *job)) != NULL) {
        job->owner = s;
        list(s, &job->files);
        s->small_files.job = job;
        s->io.work(s->io.ctx, work, done, job);
    }
}

int small_files_rewrite(struct snapshots *s, struct err_info *info)
{
    struct node_files files;
    char path[FILE_PATH_MAX];
    int rv = 0;

    list(s, &files);
    for (unsigned i = 0; rv == 0 && i < N_FOLDERS; i++) {
        if (file_is_missing(files.dir, folders[i])) {
            (void)file_path(path, files.dir, folders[i]);
            rv = file_make_dir_durable(path);
        }
    }
    for (unsigned i = 0; rv == 0 && s->small_files.is_damaged && i < files.n;
         i++) {
        (void)file_path(path, files.dir, files.at[i].name);
        rv = file_replace(path, files.at[i].data, files.at[i].size);
    }
    node_files_clear(&files);
    if (rv != 0) {
        return err_set(info, rv, "cannot write %.400s: %s", path, err_text(rv));
    }
    s->small_files.is_damaged = false;
    return 0;
}

void small_files_close(struct snapshots *s)
{
    if (s->small_files.job != NULL) {
        s->small_files.job->owner = NULL;
    }
}
