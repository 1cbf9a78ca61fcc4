/* Keeps a copy of the last Raft configuration in a file outside the log, for
 * the repair of a damaged log; see last_members.h. */
#include "node/replica/state.h"

#include <stdlib.h>

#include "util/checksum.h"
#include "util/file.h"

enum { RETRY_MS = 5000 };

struct last_members_job {
    /* NULL if the replica was closed during the write. */
    struct replica *replica;
    char path[FILE_PATH_MAX];
    int status;
    size_t size;
    uint8_t data[];
};

/* Runs on a thread of the pool. */
static void write_file(void *arg)
{
    struct last_members_job *job = arg;

    job->status = file_replace(job->path, job->data, job->size);
}

static void written(void *arg)
{
    struct last_members_job *job = arg;
    struct replica *r = job->replica;

    if (r != NULL) {
        r->last_members.job = NULL;
    }
    if (r != NULL && job->status != 0) {
        r->last_members.sum = 0;
        r->last_members.retry_ms = replica_now(r) + RETRY_MS;
    }
    free(job);
}

void last_members_save(struct replica *r)
{
    const struct configuration *c = configuration_latest(&r->configurations);
    struct last_members *m = &r->last_members;
    struct last_members_job *job;

    /* Do not write while members_unknown is set. After a repair, the node
     * receives its log again, including configurations that were replaced long
     * ago. */
    if (c->block == NULL || m->job != NULL ||
        checksum(c->block, c->size, c->index) == m->sum ||
        r->voting.members_unknown || replica_now(r) < m->retry_ms) {
        return;
    }
    job = malloc(sizeof *job + c->size + LAST_MEMBERS_OVERHEAD);
    if (job == NULL ||
        file_path(job->path, r->data_dir, LAST_MEMBERS_FILE) != 0) {
        free(job);
        return;
    }
    job->replica = r;
    job->size = c->size + LAST_MEMBERS_OVERHEAD;
    last_members_encode(c->index, c->block, c->size, job->data);
    m->sum = checksum(c->block, c->size, c->index);
    m->job = job;
    r->io.work(r->io.ctx, write_file, written, job);
}

void last_members_list(const struct replica *r, struct node_files *files)
{
    const struct configuration *c = configuration_latest(&r->configurations);
    size_t size = c->size + LAST_MEMBERS_OVERHEAD;
    uint8_t *data;

    if (c->block != NULL && r->last_members.job == NULL &&
        checksum(c->block, c->size, c->index) == r->last_members.sum &&
        (data = malloc(size)) != NULL) {
        last_members_encode(c->index, c->block, c->size, data);
        node_files_add(files, LAST_MEMBERS_FILE, data, size);
        free(data);
    }
}

void last_members_close(struct last_members *m)
{
    if (m->job != NULL) {
        m->job->replica = NULL;
    }
}
