#include "node/machine/taken_jobs.h"

#include <string.h>

#include "node/machine/short_ids.h"
#include "node/machine/workers.h"
#include "node/resp/resp.h"

/* Only the start of a large reply or request is searched, to bound the time. */
enum { SCAN_BYTES_MAX = 16 * 1024 * 1024, SCAN_IDS_MAX = JOB_IDS_TABLE_MIN };

/* A write without a short id adds this to the doubts of its key's form. A write
 * with such an id subtracts 1. */
enum { DOUBTS_PER_MISS = 16 };

struct scan {
    size_t n_bytes, n_ids;
};

/* Return the part of a text that may still be searched, and count its bytes. */
static struct bytes scan_next(struct scan *s, struct bytes text)
{
    size_t left = s->n_ids < SCAN_IDS_MAX ? SCAN_BYTES_MAX - s->n_bytes : 0;

    text.size = text.size < left ? text.size : left;
    s->n_bytes += text.size;
    return text;
}

/* ---- taking ---- */

struct taking {
    struct job_ids *ids;
    enum taken_kind kind;
    struct scan scan;
    bool has_new_id;
    uint32_t n_writes_min; /* for an id that is already kept */
};

static void add_job(struct taking *t, struct bytes job)
{
    bool is_long = t->kind == TAKEN_LONG_IDS;
    struct bytes text = scan_next(&t->scan, job);
    uint64_t hashes[JOB_IDS_MAX];
    unsigned n =
        is_long ? job_ids_scan(text, hashes) : short_ids_of_job(text, hashes);

    t->scan.n_ids += n;
    if (n == 0 || !job_ids_reserve(t->ids, SCAN_IDS_MAX)) {
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        struct job_id *id = job_ids_find(t->ids, hashes[i], NULL);
        uint32_t n_writes = is_long ? TAKEN_JOB_WRITES : TAKEN_JOB_FIRST_WRITES;

        if (id != NULL) {
            n_writes =
                id->number > t->n_writes_min ? id->number : t->n_writes_min;
            job_ids_remove(t->ids, hashes[i], id);
        }
        t->has_new_id |= id == NULL;
        job_ids_add(t->ids, hashes[i], n_writes);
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
bool taken_jobs_add(struct taken_jobs *jobs, enum taken_kind kind,
                    const struct proposal *p, struct bytes reply)
{
    struct taking t = {.ids = &jobs->ids[kind], .kind = kind};

    if (!worker_removes(p) &&
        !proposal_calls(p, COMMAND_MOVES | COMMAND_DRAINS)) {
        return false;
    }
    add_jobs(&t, p, reply);
    if (t.scan.n_ids > 0 && !t.has_new_id) {
        t.scan = (struct scan){0, 0};
        t.n_writes_min = TAKEN_JOB_FIRST_WRITES;
        add_jobs(&t, p, reply);
    }
    return t.scan.n_ids > 0 && !job_ids_is_empty(t.ids);
}

bool taken_jobs_is_empty(const struct taken_jobs *jobs)
{
    return jobs == NULL || (job_ids_is_empty(&jobs->ids[TAKEN_LONG_IDS]) &&
                            job_ids_is_empty(&jobs->ids[TAKEN_SHORT_IDS]));
}

void taken_jobs_clear(struct taken_jobs *jobs)
{
    job_ids_clear(&jobs->ids[TAKEN_LONG_IDS]);
    job_ids_clear(&jobs->ids[TAKEN_SHORT_IDS]);
    memset(jobs->doubts, 0, sizeof jobs->doubts);
}

/* ---- writes ---- */

struct search {
    const struct job_ids *ids;
    enum taken_kind kind;
    struct scan scan;
    bool has_id;
    /* The first different ids that have a write left. */
    struct job_id *found[JOB_IDS_MAX];
    unsigned n_found;
    size_t n_hits; /* how often such an id has occurred */
    const uint8_t *doubts;
    uint8_t *new_doubts; /* the same, if the search updates them; else NULL */
    bool is_sure;        /* a command with a hit has a key without doubts */
};

static void note_id(struct search *s, struct job_id *id)
{
    unsigned i = 0;

    s->has_id = true;
    s->n_hits += id->number > 0;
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
    uint64_t hashes[SHORT_IDS_MAX];

    for (uint32_t i = 1; i < argc; i++) {
        struct bytes text = scan_next(&s->scan, argv[i]);
        unsigned n = s->kind == TAKEN_LONG_IDS
                         ? job_ids_scan(text, hashes)
                         : short_ids_of_argument(c, argc, i, text, hashes);

        for (s->scan.n_ids += n; n > 0; n--) {
            struct job_id *id = job_ids_find(s->ids, hashes[n - 1], NULL);

            if (id != NULL) {
                note_id(s, id);
            }
        }
    }
}

/* proposal_visit_cb */
static void search_with_doubts(void *ctx, const struct command *c,
                               uint32_t argc, const struct bytes *argv)
{
    struct search *s = ctx;
    size_t n_hits = s->n_hits;
    uint64_t form;
    unsigned doubts;

    if (s->scan.n_ids >= SCAN_IDS_MAX || s->scan.n_bytes == SCAN_BYTES_MAX ||
        !short_ids_key_form(c, argc, argv, &form)) {
        return;
    }
    search_command(s, c, argc, argv);
    doubts = s->doubts[form % TAKEN_KEY_FORMS];
    if (s->n_hits > n_hits) {
        s->is_sure |= doubts == 0;
        doubts -= doubts > 0;
    } else if (doubts <= UINT8_MAX - DOUBTS_PER_MISS) {
        doubts += DOUBTS_PER_MISS;
    }
    if (s->new_doubts != NULL) {
        s->new_doubts[form % TAKEN_KEY_FORMS] = (uint8_t)doubts;
    }
}

static enum taken_match match_short(const struct taken_jobs *jobs,
                                    const struct proposal *p,
                                    uint8_t *new_doubts)
{
    struct search s = {.kind = TAKEN_SHORT_IDS};

    if (jobs == NULL || job_ids_is_empty(&jobs->ids[TAKEN_SHORT_IDS])) {
        return TAKEN_NONE;
    }
    s.ids = &jobs->ids[TAKEN_SHORT_IDS];
    s.doubts = jobs->doubts;
    s.new_doubts = new_doubts;
    proposal_visit(p, search_with_doubts, &s);
    return s.is_sure ? TAKEN_SHORT : s.n_hits > 0 ? TAKEN_CHANCE : TAKEN_NONE;
}

void taken_jobs_observe(struct taken_jobs *jobs, const struct proposal *p)
{
    (void)match_short(jobs, p, jobs->doubts);
}

static struct search search(const struct taken_jobs *jobs, enum taken_kind kind,
                            const struct proposal *p)
{
    struct search s = {.ids = jobs != NULL ? &jobs->ids[kind] : NULL,
                       .kind = kind};

    if (!job_ids_is_empty(s.ids)) {
        proposal_visit(p, search_command, &s);
    }
    return s;
}

enum taken_match taken_jobs_match(const struct taken_jobs *jobs,
                                  const struct proposal *p)
{
    struct search s = search(jobs, TAKEN_LONG_IDS, p);

    if (!s.has_id) {
        return match_short(jobs, p, NULL);
    }
    for (unsigned i = 0; i < s.n_found; i++) {
        if (s.found[i]->number > TAKEN_JOB_WRITES - TAKEN_JOB_FIRST_WRITES) {
            return TAKEN_FIRST;
        }
    }
    return s.n_found > 0 ? TAKEN_LATER : TAKEN_NONE;
}

bool taken_jobs_are_named(const struct taken_jobs *jobs, enum taken_kind kind,
                          const struct command *c, uint32_t argc,
                          const struct bytes *argv)
{
    struct search s = {.ids = &jobs->ids[kind], .kind = kind};

    search_command(&s, c, argc, argv);
    return s.has_id;
}

bool taken_jobs_spend(struct taken_jobs *jobs, enum taken_kind kind,
                      const struct proposal *p)
{
    struct search s = search(jobs, kind, p);

    for (unsigned i = 0; i < s.n_found; i++) {
        s.found[i]->number--;
    }
    return s.has_id;
}
