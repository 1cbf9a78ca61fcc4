#include "node/machine/due_jobs.h"

#include "node/command/category.h"
#include "node/resp/resp.h"
#include "util/checksum.h"

enum { COPIES_MAX = 4 };       /* of one id */
enum { NAME_BYTES_MAX = 256 }; /* of a queue */
enum { HASHES_MAX = JOB_IDS_MAX + 1 };

/* Get the hashes of the ids of a job, and that of its whole text. */
static unsigned hash_job(struct bytes job, uint64_t out[HASHES_MAX])
{
    unsigned n = job_ids_scan(job, out);

    out[n] = checksum(job.data, job.size, 1);
    return n + 1;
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
    uint64_t hashes[HASHES_MAX];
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

/* Checks what the commands of a request add. */
struct push {
    const struct job_ids *jobs;
    struct job_ids *removed; /* NULL, or `jobs` to delete the ids that match */
    bool has_other;          /* data that are no due job */
    size_t n_jobs, n_names;
    size_t size, size_max; /* of all arguments */
};

/* The size for which an element is kept, plus DUE_JOBS_GROWTH_MAX; 0 if it is
 * not kept, or has grown more. */
static size_t find_job(struct push *push, struct bytes element)
{
    uint64_t hashes[HASHES_MAX];
    size_t size_max = 0;

    for (unsigned i = 0, n = hash_job(element, hashes); i < n; i++) {
        struct job_id *id = job_ids_find(push->jobs, hashes[i], NULL);

        while (id != NULL &&
               element.size > (size_t)id->number + DUE_JOBS_GROWTH_MAX) {
            id = job_ids_find(push->jobs, hashes[i], id);
        }
        if (id != NULL) {
            size_max = (size_t)id->number + DUE_JOBS_GROWTH_MAX;
        }
        if (id != NULL && push->removed != NULL) {
            job_ids_remove(push->removed, hashes[i], id);
        }
    }
    return size_max;
}

/* proposal_visit_cb. Each job may come with one short element, because older
 * releases of Sidekiq add the name of the queue to a set. */
static void check_command(void *ctx, const struct command *c, uint32_t argc,
                          const struct bytes *argv)
{
    struct push *push = ctx;
    /* In other types, a score or a field precedes each element. */
    uint32_t step =
        (c->categories & (CATEGORY_LIST | CATEGORY_SET)) != 0 ? 1 : 2;

    if ((command_called_flags(c, argc, argv) &
         (COMMAND_DENYOOM | COMMAND_DRAINS)) == 0) {
        return;
    }
    push->has_other |= (c->flags & COMMAND_ADDS_ELEMENTS) == 0;
    for (uint32_t i = argc - 1; i >= 2 && !push->has_other; i -= step) {
        size_t size_max = find_job(push, argv[i]);

        push->size_max += size_max;
        if (size_max > 0) {
            push->n_jobs++;
        } else {
            push->has_other =
                argv[i].size > NAME_BYTES_MAX || push->n_names++ > push->n_jobs;
        }
    }
    for (uint32_t i = 1; i < argc && !push->has_other; i++) {
        push->size += argv[i].size;
    }
}

bool due_jobs_match(const struct job_ids *jobs, const struct proposal *p)
{
    struct push push = {.jobs = jobs};

    if (!job_ids_is_empty(jobs)) {
        proposal_visit(p, check_command, &push);
    }
    return !push.has_other && push.n_jobs > 0 && push.size <= push.size_max;
}

bool due_jobs_remove(struct job_ids *jobs, const struct proposal *p)
{
    struct push push = {.jobs = jobs, .removed = jobs};

    if (!due_jobs_match(jobs, p)) {
        return false;
    }
    proposal_visit(p, check_command, &push);
    return true;
}
