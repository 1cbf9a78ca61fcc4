#include "node/machine/due_jobs.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "node/resp/resp.h"
#include "util/checksum.h"

/* DUE_JOBS_IDS_MAX ids fill an eighth of the table, so that practically no
 * bucket overflows. */
enum { BUCKET_IDS = 32, N_BUCKETS = 8 * DUE_JOBS_IDS_MAX / BUCKET_IDS };

struct due_id {
    uint32_t tag;      /* the high half of the id's hash */
    uint32_t job_size; /* 0: the slot is empty */
};

struct due_bucket {
    struct due_id ids[BUCKET_IDS]; /* the newest first, without gaps */
};

/* Get the hashes of the first ids in a job, and return their number. */
static unsigned find_ids(struct bytes job, uint64_t out[DUE_JOBS_JOB_IDS_MAX])
{
    unsigned n = 0;

    for (size_t at = 0; at < job.size && n < DUE_JOBS_JOB_IDS_MAX; at++) {
        size_t start = at;

        while (at < job.size &&
               (isxdigit(job.data[at]) || job.data[at] == '-')) {
            at++;
        }
        if (at - start >= DUE_JOBS_ID_MIN) {
            out[n++] = checksum(job.data + start, at - start, 0);
        }
    }
    return n;
}

bool due_jobs_have_ids(struct bytes reply)
{
    uint64_t hashes[DUE_JOBS_JOB_IDS_MAX];
    unsigned n_ids = 0;

    for (struct bytes job; resp_next_string(&reply, &job);) {
        unsigned n = find_ids(job, hashes);

        n_ids += n;
        if (n == 0 || n_ids > DUE_JOBS_IDS_MAX) {
            return false;
        }
    }
    return n_ids > 0;
}

void due_jobs_add(struct due_jobs *jobs, struct bytes reply)
{
    uint64_t hashes[DUE_JOBS_JOB_IDS_MAX];

    if (jobs->buckets == NULL) {
        jobs->buckets = calloc(N_BUCKETS, sizeof *jobs->buckets);
    }
    for (struct bytes job;
         jobs->buckets != NULL && resp_next_string(&reply, &job);) {
        for (unsigned i = 0, n = find_ids(job, hashes); i < n; i++) {
            struct due_id *ids = jobs->buckets[hashes[i] % N_BUCKETS].ids;

            memmove(ids + 1, ids, (BUCKET_IDS - 1) * sizeof *ids);
            ids[0] = (struct due_id){(uint32_t)(hashes[i] >> 32),
                                     (uint32_t)job.size};
        }
    }
}

struct search {
    struct due_bucket *buckets;
    bool removes, has_found;
};

static void search_id(struct search *s, uint64_t hash, size_t job_size)
{
    struct due_id *ids = s->buckets[hash % N_BUCKETS].ids;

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

/* proposal_visit_cb. Only a push of a single job matches, so that an id admits
 * no other data. */
static void search_command(void *ctx, const struct command *c, uint32_t argc,
                           const struct bytes *argv)
{
    uint64_t hashes[DUE_JOBS_JOB_IDS_MAX];

    if (argc == 3 &&
        (c->code == COMMAND_CODE_LPUSH || c->code == COMMAND_CODE_RPUSH)) {
        for (unsigned i = 0, n = find_ids(argv[2], hashes); i < n; i++) {
            search_id(ctx, hashes[i], argv[2].size);
        }
    }
}

static bool search(struct search s, const struct proposal *p)
{
    if (s.buckets != NULL) {
        proposal_visit(p, search_command, &s);
    }
    return s.has_found;
}

bool due_jobs_match(const struct due_jobs *jobs, const struct proposal *p)
{
    return jobs != NULL && search((struct search){.buckets = jobs->buckets}, p);
}

bool due_jobs_remove(struct due_jobs *jobs, const struct proposal *p)
{
    return search((struct search){.buckets = jobs->buckets, .removes = true},
                  p);
}

void due_jobs_clear(struct due_jobs *jobs)
{
    free(jobs->buckets);
    jobs->buckets = NULL;
}
