#include "node/machine/due_jobs.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "node/resp/resp.h"
#include "util/checksum.h"

/* The ids of one reply fill at most a quarter of the table, so that practically
 * no bucket overflows. */
enum { BUCKET_IDS = 32, BUCKET_IDS_MEAN = BUCKET_IDS / 4, BUCKETS_MIN = 4096 };
enum { COPIES_MAX = 4 };       /* of one id */
enum { NAME_BYTES_MAX = 256 }; /* of a queue, with the key of its set */

struct due_id {
    uint32_t tag;      /* the high half of the id's hash */
    uint32_t job_size; /* 0: the slot is empty */
};

struct due_bucket {
    struct due_id ids[BUCKET_IDS]; /* the newest first, without gaps */
};

static bool is_id_byte(uint8_t byte)
{
    return isxdigit(byte) || byte == '-';
}

/* Get the hashes of the first ids in a job, and return their number. Of other
 * text, this reads only about one byte in DUE_JOBS_ID_MIN. */
static unsigned find_ids(struct bytes job, uint64_t out[DUE_JOBS_JOB_IDS_MAX])
{
    unsigned n = 0;

    for (size_t at = DUE_JOBS_ID_MIN - 1;
         at < job.size && n < DUE_JOBS_JOB_IDS_MAX; at += DUE_JOBS_ID_MIN) {
        size_t start = at;

        while (at < job.size && is_id_byte(job.data[at])) {
            at++;
        }
        while (at > start && start > 0 && is_id_byte(job.data[start - 1])) {
            start--;
        }
        if (at - start >= DUE_JOBS_ID_MIN) {
            out[n++] = checksum(job.data + start, at - start, 0);
        }
    }
    return n;
}

size_t due_jobs_count_ids(struct bytes reply)
{
    uint64_t hashes[DUE_JOBS_JOB_IDS_MAX];
    size_t n_ids = 0;

    for (struct bytes job; resp_next_string(&reply, &job);) {
        unsigned n = find_ids(job, hashes);

        if (n == 0) {
            return 0;
        }
        n_ids += n;
    }
    return n_ids;
}

/* Replace a table that is too small for n_ids by an empty one. */
static bool reserve(struct due_jobs *jobs, size_t n_ids)
{
    size_t n = n_ids / BUCKET_IDS_MEAN > BUCKETS_MIN ? n_ids / BUCKET_IDS_MEAN
                                                     : BUCKETS_MIN;
    struct due_bucket *buckets;

    if (n <= jobs->n_buckets) {
        return true;
    }
    buckets = calloc(n, sizeof *buckets);
    if (buckets != NULL) {
        free(jobs->buckets);
        *jobs = (struct due_jobs){buckets, n};
    }
    return buckets != NULL;
}

/* Many jobs can share an id, such as that of a customer. Its copies are
 * limited, so that they do not replace the other ids of their bucket. */
static void add_id(struct due_jobs *jobs, uint64_t hash, size_t job_size)
{
    struct due_id *ids = jobs->buckets[hash % jobs->n_buckets].ids;
    uint32_t tag = (uint32_t)(hash >> 32);
    unsigned n_copies = 0;

    for (unsigned i = 0; i < BUCKET_IDS && ids[i].job_size > 0; i++) {
        n_copies += ids[i].tag == tag;
    }
    if (n_copies < COPIES_MAX) {
        memmove(ids + 1, ids, (BUCKET_IDS - 1) * sizeof *ids);
        ids[0] = (struct due_id){tag, (uint32_t)job_size};
    }
}

bool due_jobs_add(struct due_jobs *jobs, struct bytes reply)
{
    size_t n_ids = due_jobs_count_ids(reply);
    uint64_t hashes[DUE_JOBS_JOB_IDS_MAX];

    if (n_ids == 0 || !reserve(jobs, n_ids)) {
        return false;
    }
    for (struct bytes job; resp_next_string(&reply, &job);) {
        for (unsigned i = 0, n = find_ids(job, hashes); i < n; i++) {
            add_id(jobs, hashes[i], job.size);
        }
    }
    return true;
}

/* Whether an id is kept for a job of about this size. */
static bool find_kept(const struct due_jobs *jobs, uint64_t hash,
                      size_t job_size, bool removes)
{
    struct due_id *ids = jobs->buckets[hash % jobs->n_buckets].ids;

    for (unsigned i = 0; i < BUCKET_IDS && ids[i].job_size > 0; i++) {
        if (ids[i].tag != hash >> 32 ||
            job_size > (size_t)ids[i].job_size + DUE_JOBS_GROWTH_MAX) {
            continue;
        }
        if (removes) {
            memmove(ids + i, ids + i + 1, (BUCKET_IDS - 1 - i) * sizeof *ids);
            ids[BUCKET_IDS - 1].job_size = 0;
        }
        return true;
    }
    return false;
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

/* The request must add nothing but the job, so that an id admits no other data.
 * Older releases of Sidekiq add the name of the queue in the same transaction.
 */
static bool search(const struct due_jobs *jobs, const struct proposal *p,
                   bool removes)
{
    uint64_t hashes[DUE_JOBS_JOB_IDS_MAX];
    struct additions a = {.n_commands = 0};
    bool has_found = false;

    if (jobs == NULL || jobs->buckets == NULL) {
        return false;
    }
    proposal_visit(p, note_addition, &a);
    for (unsigned i = 0, n = a.n_commands == 1 ? find_ids(a.job, hashes) : 0;
         i < n; i++) {
        has_found |= find_kept(jobs, hashes[i], a.size, removes);
    }
    return has_found;
}

bool due_jobs_match(const struct due_jobs *jobs, const struct proposal *p)
{
    return search(jobs, p, false);
}

bool due_jobs_remove(struct due_jobs *jobs, const struct proposal *p)
{
    return search(jobs, p, true);
}

void due_jobs_clear(struct due_jobs *jobs)
{
    free(jobs->buckets);
    *jobs = (struct due_jobs){NULL, 0};
}
