#include "node/replica/state.h"

#include <stdlib.h>

#include "util/checksum.h"
#include "util/file.h"

enum { VERSION = 1, FILE_BYTES_MAX = 64 * 1024, RETRY_MS = 5000 };

static const char magic[] = "CKVmembr";
static const char file_name[] = "members";

struct last_members_job {
    /* NULL if the replica was closed during the write. */
    struct replica *replica;
    char path[FILE_PATH_MAX];
    int status;
    size_t size;
    uint8_t data[];
};

void last_members_encode(uint64_t index, const void *configuration, size_t size,
                         uint8_t *out)
{
    struct byte_writer w = byte_writer(out, size + LAST_MEMBERS_OVERHEAD);

    byte_put(&w, magic, sizeof magic - 1);
    byte_put_u32(&w, VERSION);
    byte_put_u64(&w, index);
    byte_put(&w, configuration, size);
    byte_put_u64(&w, checksum(out, (size_t)(w.at - out), 0));
}

int last_members_decode(const void *data, size_t size, uint64_t *index,
                        struct raft_configuration *conf)
{
    struct byte_reader r;
    uint64_t found;
    int rv = checksum_open(data, size, magic, VERSION, 0, &r);

    if (rv != 0) {
        return rv;
    }
    found = byte_get_u64(&r);
    rv = r.failed ? ERR_CORRUPT
                  : wire_configuration_decode(r.at, byte_left(&r), conf);
    if (rv == 0) {
        *index = found;
    }
    return rv;
}

int last_members_load(const char *data_dir, uint64_t *index,
                      struct raft_configuration *conf)
{
    char path[FILE_PATH_MAX];
    void *data = NULL;
    size_t size = 0;
    int rv = file_path(path, data_dir, file_name);

    rv = rv == 0 ? file_read_all(path, FILE_BYTES_MAX, &data, &size) : rv;
    rv = rv == 0 ? last_members_decode(data, size, index, conf) : rv;
    free(data);
    return rv;
}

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
    if (job == NULL || file_path(job->path, r->data_dir, file_name) != 0) {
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

void last_members_close(struct last_members *m)
{
    if (m->job != NULL) {
        m->job->replica = NULL;
    }
}
