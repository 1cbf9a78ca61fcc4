#include "node/machine/taken_jobs.h"

#include "node/resp/resp.h"

/* Only the start of a large reply or request is searched, to bound the time. */
enum { SCAN_BYTES_MAX = 16 * 1024 * 1024, SCAN_IDS_MAX = JOB_IDS_TABLE_MIN };

struct scan {
    size_t n_bytes, n_ids;
};

static unsigned scan_next(struct scan *s, struct bytes text,
                          uint64_t out[JOB_IDS_MAX])
{
    size_t left = s->n_ids < SCAN_IDS_MAX ? SCAN_BYTES_MAX - s->n_bytes : 0;
    unsigned n;

    text.size = text.size < left ? text.size : left;
    n = job_ids_scan(text, out);
    s->n_bytes += text.size;
    s->n_ids += n;
    return n;
}

/* Many jobs can share an id, such as that of their producer. It must not get
 * new writes with each job, or that producer would never get -OOM. So a known
 * id gets new writes only if the whole job is known, as at a second attempt. */
static void add_job(struct job_ids *jobs, const uint64_t *hashes, unsigned n)
{
    bool is_known = true;

    for (unsigned i = 0; i < n && is_known; i++) {
        is_known = job_ids_find(jobs, hashes[i], NULL) != NULL;
    }
    for (unsigned i = 0; i < n; i++) {
        struct job_id *id = job_ids_find(jobs, hashes[i], NULL);
        uint32_t n_writes =
            id == NULL || is_known ? TAKEN_JOB_WRITES : id->number;

        if (id != NULL) {
            job_ids_remove(jobs, hashes[i], id);
        }
        job_ids_add(jobs, hashes[i], n_writes);
    }
}

bool taken_jobs_add(struct job_ids *jobs, struct bytes reply)
{
    uint64_t hashes[JOB_IDS_MAX];
    struct scan s = {0, 0};

    for (struct bytes job; resp_next_string(&reply, &job);) {
        unsigned n = scan_next(&s, job, hashes);

        if (n > 0 && !job_ids_reserve(jobs, SCAN_IDS_MAX)) {
            return false;
        }
        add_job(jobs, hashes, n);
    }
    return s.n_ids > 0;
}

struct search {
    const struct job_ids *jobs;
    struct scan scan;
    bool has_id;
    /* The first different ids that have a write left. */
    struct job_id *found[JOB_IDS_MAX];
    unsigned n_found;
};

static void note_id(struct search *s, struct job_id *id)
{
    unsigned i = 0;

    s->has_id = true;
    while (i < s->n_found && s->found[i] != id) {
        i++;
    }
    if (id->number > 0 && i == s->n_found && i < JOB_IDS_MAX) {
        s->found[s->n_found++] = id;
    }
}

/* proposal_visit_cb */
static void search_command(void *ctx, const struct command *c, uint32_t argc,
                           const struct bytes *argv)
{
    struct search *s = ctx;
    uint64_t hashes[JOB_IDS_MAX];

    (void)c;
    for (uint32_t i = 1; i < argc; i++) {
        for (unsigned n = scan_next(&s->scan, argv[i], hashes); n > 0; n--) {
            struct job_id *id = job_ids_find(s->jobs, hashes[n - 1], NULL);

            if (id != NULL) {
                note_id(s, id);
            }
        }
    }
}

static struct search search(const struct job_ids *jobs,
                            const struct proposal *p)
{
    struct search s = {.jobs = jobs};

    if (!job_ids_is_empty(jobs)) {
        proposal_visit(p, search_command, &s);
    }
    return s;
}

bool taken_jobs_match(const struct job_ids *jobs, const struct proposal *p)
{
    return search(jobs, p).n_found > 0;
}

bool taken_jobs_are_named(const struct job_ids *jobs, uint32_t argc,
                          const struct bytes *argv)
{
    struct search s = {.jobs = jobs};

    search_command(&s, NULL, argc, argv);
    return s.has_id;
}

bool taken_jobs_spend(struct job_ids *jobs, const struct proposal *p)
{
    struct search s = search(jobs, p);

    for (unsigned i = 0; i < s.n_found; i++) {
        s.found[i]->number--;
    }
    return s.has_id;
}
