#include "node/machine/taken_jobs.h"

#include "node/machine/workers.h"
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

/* ---- taking ---- */

struct taking {
    struct job_ids *jobs;
    struct scan scan;
    bool has_new_id;
    uint32_t n_writes_min; /* for an id that is already kept */
};

static void add_job(struct taking *t, struct bytes job)
{
    uint64_t hashes[JOB_IDS_MAX];
    unsigned n = scan_next(&t->scan, job, hashes);

    if (n == 0 || !job_ids_reserve(t->jobs, SCAN_IDS_MAX)) {
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        struct job_id *id = job_ids_find(t->jobs, hashes[i], NULL);
        uint32_t n_writes = TAKEN_JOB_WRITES;

        if (id != NULL) {
            n_writes =
                id->number > t->n_writes_min ? id->number : t->n_writes_min;
            job_ids_remove(t->jobs, hashes[i], id);
        }
        t->has_new_id |= id == NULL;
        job_ids_add(t->jobs, hashes[i], n_writes);
    }
}

/* proposal_visit_cb. A worker can read a job, and then claim it with ZREM. */
static void add_claimed(void *ctx, const struct command *c, uint32_t argc,
                        const struct bytes *argv)
{
    for (uint32_t i = 2; c->code == COMMAND_CODE_ZREM && i < argc; i++) {
        add_job(ctx, argv[i]);
    }
}

static void add_jobs(struct taking *t, const struct proposal *p,
                     struct bytes reply)
{
    for (struct bytes job; resp_next_string(&reply, &job);) {
        add_job(t, job);
    }
    proposal_visit(p, add_claimed, t);
}

/* Many jobs can share an id, such as that of their producer. It must not get
 * new writes with each job, or that producer would never get -OOM. So kept ids
 * get new writes only if no id is new, as at a second attempt. */
bool taken_jobs_add(struct job_ids *jobs, const struct proposal *p,
                    struct bytes reply)
{
    struct taking t = {.jobs = jobs};

    if (!worker_removes(p) &&
        !proposal_calls(p, COMMAND_MOVES | COMMAND_DRAINS)) {
        return false;
    }
    add_jobs(&t, p, reply);
    if (t.scan.n_ids > 0 && !t.has_new_id) {
        t = (struct taking){jobs, .n_writes_min = TAKEN_JOB_FIRST_WRITES};
        add_jobs(&t, p, reply);
    }
    return t.scan.n_ids > 0 && !job_ids_is_empty(jobs);
}

/* ---- writes ---- */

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

enum taken_match taken_jobs_match(const struct job_ids *jobs,
                                  const struct proposal *p)
{
    struct search s = search(jobs, p);

    for (unsigned i = 0; i < s.n_found; i++) {
        if (s.found[i]->number > TAKEN_JOB_WRITES - TAKEN_JOB_FIRST_WRITES) {
            return TAKEN_FIRST;
        }
    }
    return s.n_found > 0 ? TAKEN_LATER : TAKEN_NONE;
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
