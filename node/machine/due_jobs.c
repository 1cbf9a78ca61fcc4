#include "node/machine/due_jobs.h"

#include "node/resp/resp.h"
#include "util/checksum.h"

enum { COPIES_MAX = 4 };       /* of one id */
enum { NAME_BYTES_MAX = 256 }; /* of a queue, with the key of its set */

/* Get the hashes of the ids of a job, or else that of its whole text. */
static unsigned hash_job(struct bytes job, uint64_t out[JOB_IDS_MAX])
{
    unsigned n = job_ids_scan(job, out);

    if (n == 0) {
        out[n++] = checksum(job.data, job.size, 0);
    }
    return n;
}

enum due_reply due_jobs_classify(struct bytes reply)
{
    enum due_reply kind = DUE_REPLY_NO_JOB;
    uint64_t hashes[JOB_IDS_MAX];

    for (struct bytes job; resp_next_string(&reply, &job);) {
        if (job_ids_scan(job, hashes) == 0) {
            return DUE_REPLY_TEXTS;
        }
        kind = DUE_REPLY_IDS;
    }
    return kind;
}

/* Many jobs can share an id, such as that of a customer. Its copies are
 * limited, so that they do not replace other ids. The number of an id is the
 * size of its job. */
static void add_id(struct job_ids *jobs, uint64_t hash, size_t job_size)
{
    unsigned n_copies = 0;

    for (const struct job_id *id = job_ids_find(jobs, hash, NULL); id != NULL;
         id = job_ids_find(jobs, hash, id)) {
        n_copies++;
    }
    if (n_copies < COPIES_MAX) {
        job_ids_add(jobs, hash, (uint32_t)job_size);
    }
}

bool due_jobs_add(struct job_ids *jobs, struct bytes reply)
{
    uint64_t hashes[JOB_IDS_MAX];
    size_t n_ids = 0;

    for (struct bytes rest = reply, job; resp_next_string(&rest, &job);) {
        n_ids += hash_job(job, hashes);
    }
    if (n_ids == 0 || !job_ids_reserve(jobs, n_ids)) {
        return false;
    }
    for (struct bytes job; resp_next_string(&reply, &job);) {
        for (unsigned i = 0, n = hash_job(job, hashes); i < n; i++) {
            add_id(jobs, hashes[i], job.size);
        }
    }
    return true;
}

/* Find an id that is kept for a job of about this size; NULL: there is none. */
static struct job_id *find_kept(const struct job_ids *jobs, uint64_t hash,
                                size_t job_size)
{
    struct job_id *id = job_ids_find(jobs, hash, NULL);

    while (id != NULL && job_size > (size_t)id->number + DUE_JOBS_GROWTH_MAX) {
        id = job_ids_find(jobs, hash, id);
    }
    return id;
}

/* What the commands of a request add. */
struct additions {
    unsigned n_commands; /* without the SADD of a queue's name */
    bool has_name;
    struct bytes job; /* the last argument; empty unless it is an element */
    size_t size;      /* of all arguments */
};

/* proposal_visit_cb */
static void note_addition(void *ctx, const struct command *c, uint32_t argc,
                          const struct bytes *argv)
{
    struct additions *a = ctx;
    size_t size = 0;

    if ((command_called_flags(c, argc, argv) &
         (COMMAND_DENYOOM | COMMAND_DRAINS)) == 0) {
        return;
    }
    for (uint32_t i = 1; i < argc; i++) {
        size += argv[i].size;
    }
    if (c->code == COMMAND_CODE_SADD && size <= NAME_BYTES_MAX &&
        !a->has_name) {
        a->has_name = true;
    } else if (a->n_commands++ == 0 &&
               (c->flags & COMMAND_ADDS_ELEMENTS) != 0) {
        a->job = argv[argc - 1];
        a->size = size;
    }
}

/* Get the hashes and the size of the job that a request pushes, and return the
 * number of hashes. The request must add nothing but the job, so that an id
 * admits no other data. Older releases of Sidekiq add the name of the queue in
 * the same transaction. */
static unsigned hash_push(const struct job_ids *jobs, const struct proposal *p,
                          uint64_t out[JOB_IDS_MAX], size_t *size)
{
    struct additions a = {.n_commands = 0};

    if (job_ids_is_empty(jobs)) {
        return 0;
    }
    proposal_visit(p, note_addition, &a);
    *size = a.size;
    return a.n_commands == 1 && a.job.size > 0 ? hash_job(a.job, out) : 0;
}

bool due_jobs_match(const struct job_ids *jobs, const struct proposal *p)
{
    uint64_t hashes[JOB_IDS_MAX];
    size_t size = 0;

    for (unsigned i = 0, n = hash_push(jobs, p, hashes, &size); i < n; i++) {
        if (find_kept(jobs, hashes[i], size) != NULL) {
            return true;
        }
    }
    return false;
}

bool due_jobs_remove(struct job_ids *jobs, const struct proposal *p)
{
    uint64_t hashes[JOB_IDS_MAX];
    bool has_found = false;
    size_t size = 0;

    for (unsigned i = 0, n = hash_push(jobs, p, hashes, &size); i < n; i++) {
        struct job_id *id = find_kept(jobs, hashes[i], size);

        if (id != NULL) {
            job_ids_remove(jobs, hashes[i], id);
            has_found = true;
        }
    }
    return has_found;
}
