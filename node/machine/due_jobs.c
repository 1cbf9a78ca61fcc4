#include "node/machine/due_jobs.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "node/resp/resp.h"
#include "util/checksum.h"

/* The ids of one reply fill at most a quarter of the table, so that practically
 * no bucket overflows. */
enum { BUCKET_IDS = 32, BUCKET_IDS_MEAN = BUCKET_IDS / 4, BUCKETS_MIN = 4096 };
enum { COPIES_MAX = 4 }; /* of one id */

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

struct search {
    struct due_jobs jobs;
    bool removes, has_found;
};

static void search_id(struct search *s, uint64_t hash, size_t job_size)
{
    struct due_id *ids = s->jobs.buckets[hash % s->jobs.n_buckets].ids;

    for (unsigned i = 0; i < BUCKET_IDS && ids[i].job_size > 0; i++) {
        if (ids[i].tag != hash >> 32 ||
            job_size > (size_t)ids[i].job_size + DUE_JOBS_GROWTH_MAX) {
            continue;
        }
        s->has_found = true;
        if (s->removes) {
            memmove(ids + i, ids + i + 1, (BUCKET_IDS - 1 - i) * sizeof *ids);
            ids[BUCKET_IDS - 1].job_size = 0;
        }
        return;
    }
}

/* proposal_visit_cb. The job is the last argument. All arguments count as its
 * size, so that an id admits no other data. */
static void search_command(void *ctx, const struct command *c, uint32_t argc,
                           const struct bytes *argv)
{
    uint64_t hashes[DUE_JOBS_JOB_IDS_MAX];
    size_t size = 0;

    if ((c->flags & COMMAND_ADDS_ELEMENTS) == 0) {
        return;
    }
    for (uint32_t i = 1; i < argc; i++) {
        size += argv[i].size;
    }
    for (unsigned i = 0, n = find_ids(argv[argc - 1], hashes); i < n; i++) {
        search_id(ctx, hashes[i], size);
    }
}

static bool search(struct search s, const struct proposal *p)
{
    if (s.jobs.buckets != NULL) {
        proposal_visit(p, search_command, &s);
    }
    return s.has_found;
}

bool due_jobs_match(const struct due_jobs *jobs, const struct proposal *p)
{
    return jobs != NULL && search((struct search){.jobs = *jobs}, p);
}

bool due_jobs_remove(struct due_jobs *jobs, const struct proposal *p)
{
    return search((struct search){.jobs = *jobs, .removes = true}, p);
}

void due_jobs_clear(struct due_jobs *jobs)
{
    free(jobs->buckets);
    *jobs = (struct due_jobs){NULL, 0};
}
