#include "bench/check/jobs.h"

#include <stdlib.h>

#include "bench/check/names.h"
#include "util/array.h"
#include "util/err.h"
#include "util/number.h"

struct job {
    uint64_t push_start, push_end;
    uint64_t pop_end;           /* the earliest */
    size_t push_line, pop_line; /* 0: there is no such request */
    uint32_t push_list, pop_list;
    bool is_acknowledged, is_repeated;
};

struct event {
    uint64_t at, detail;
};

struct events {
    struct event *items;
    size_t n, capacity;
};

struct list {
    uint64_t empty_at;          /* the latest start of an empty pop */
    struct events empty_pops;   /* at their end; the detail is their start */
    struct events unknown_pops; /* at their start */
    struct events missing_jobs; /* at the end of the push, with its line */
};

/* Both arrays are indexed by the numbers of their names. */
struct jobs {
    struct names *job_names, *list_names;
    struct job *jobs;
    struct list *lists;
    size_t n_jobs, jobs_capacity, n_lists, lists_capacity;
};

struct jobs *jobs_new(void)
{
    struct jobs *j = calloc(1, sizeof *j);

    if (j != NULL && ((j->job_names = names_new()) == NULL ||
                      (j->list_names = names_new()) == NULL)) {
        jobs_free(j);
        return NULL;
    }
    return j;
}

void jobs_free(struct jobs *j)
{
    if (j != NULL) {
        for (size_t i = 0; i < j->n_lists; i++) {
            free(j->lists[i].empty_pops.items);
            free(j->lists[i].unknown_pops.items);
            free(j->lists[i].missing_jobs.items);
        }
        names_free(j->job_names);
        names_free(j->list_names);
        free(j->jobs);
        free(j->lists);
        free(j);
    }
}

/* Both add what they do not find. NULL: out of memory. */
static struct list *find_list(struct jobs *j, const struct jobs_request *r)
{
    int64_t i = names_number(j->list_names, r->list, r->list_size);

    if (i < 0 || array_reserve(&j->lists, &j->lists_capacity, (size_t)i + 1,
                               sizeof *j->lists) != 0) {
        return NULL;
    }
    if ((size_t)i == j->n_lists) {
        j->lists[j->n_lists++] = (struct list){0};
    }
    return &j->lists[i];
}

static struct job *find_job(struct jobs *j, const struct jobs_request *r)
{
    int64_t i = names_number(j->job_names, r->job, r->job_size);

    if (i < 0 || array_reserve(&j->jobs, &j->jobs_capacity, (size_t)i + 1,
                               sizeof *j->jobs) != 0) {
        return NULL;
    }
    if ((size_t)i == j->n_jobs) {
        j->jobs[j->n_jobs++] = (struct job){0};
    }
    return &j->jobs[i];
}

static int add_event(struct events *e, uint64_t at, uint64_t detail)
{
    int rc = array_reserve(&e->items, &e->capacity, e->n + 1, sizeof *e->items);

    if (rc == 0) {
        e->items[e->n++] = (struct event){at, detail};
    }
    return rc;
}

int jobs_add(struct jobs *j, const struct jobs_request *r)
{
    struct list *list = find_list(j, r);
    struct job *job = r->job != NULL ? find_job(j, r) : NULL;

    if (list == NULL || (r->job != NULL && job == NULL)) {
        return ERR_NOMEM;
    }
    if (job == NULL && r->is_unknown) {
        return add_event(&list->unknown_pops, r->start, 0);
    }
    if (job == NULL) {
        list->empty_at = number_max(list->empty_at, r->start);
        return add_event(&list->empty_pops, r->end, r->start);
    }
    if (r->is_push) {
        if (job->push_line != 0) {
            return ERR_INVALID;
        }
        job->push_start = r->start;
        job->push_end = r->end;
        job->push_line = r->line;
        job->push_list = (uint32_t)(list - j->lists);
        job->is_acknowledged = !r->is_unknown;
    } else {
        job->is_repeated = job->pop_line != 0;
        if (!job->is_repeated || r->end < job->pop_end) {
            job->pop_end = r->end;
            job->pop_line = r->line;
            job->pop_list = (uint32_t)(list - j->lists);
        }
    }
    return 0;
}

static void blame(struct jobs_report *out, enum jobs_verdict v, size_t line)
{
    if (out->n_wrong[v]++ == 0) {
        out->lines[v] = line;
    }
}

static bool is_invented(const struct job *job)
{
    return job->push_line == 0 || job->pop_list != job->push_list ||
           job->pop_end < job->push_start;
}

static int compare_events(const void *a, const void *b)
{
    const struct event *x = a, *y = b;
    return x->at < y->at ? -1 : x->at > y->at;
}

/* The many empty pops of a history are usually in order already. */
static void sort_events(struct events *e)
{
    for (size_t i = 1; i < e->n; i++) {
        if (e->items[i].at < e->items[i - 1].at) {
            qsort(e->items, e->n, sizeof *e->items, compare_events);
            return;
        }
    }
}

/* Give each missing job the earliest unknown pop that is left. The job is lost
 * if the list was found empty between its push and the start of that pop. */
static void count_missing(struct list *list, struct jobs_report *out)
{
    const struct events *empty = &list->empty_pops;
    const struct events *unknown = &list->unknown_pops;
    uint64_t empty_at = 0;
    size_t e = 0, u = 0;

    sort_events(&list->empty_pops);
    sort_events(&list->unknown_pops);
    sort_events(&list->missing_jobs);
    for (size_t i = 0; i < list->missing_jobs.n; i++) {
        const struct event *job = &list->missing_jobs.items[i];
        while (u < unknown->n && e < empty->n &&
               empty->items[e].at < unknown->items[u].at) {
            empty_at = number_max(empty_at, empty->items[e++].detail);
        }
        if (u < unknown->n && empty_at <= job->at) {
            u++;
        } else {
            blame(out, JOBS_LOST, (size_t)job->detail);
        }
    }
    out->n_taken += u;
    out->n_unknown_pops += unknown->n;
    list->missing_jobs.n = 0;
}

int jobs_count(struct jobs *j, struct jobs_report *out)
{
    *out = (struct jobs_report){.n_lists = j->n_lists};
    for (size_t i = 0; i < j->n_jobs; i++) {
        const struct job *job = &j->jobs[i];
        struct list *list = &j->lists[job->push_list];
        out->n_pushed += job->is_acknowledged;
        if (job->pop_line != 0 && is_invented(job)) {
            blame(out, JOBS_INVENTED, job->pop_line);
        } else if (job->is_repeated) {
            blame(out, JOBS_TWICE, job->push_line);
        } else if (job->pop_line != 0 || !job->is_acknowledged) {
            continue;
        } else if (list->empty_at <= job->push_end) {
            out->n_queued++;
        } else if (add_event(&list->missing_jobs, job->push_end,
                             job->push_line) != 0) {
            return ERR_NOMEM;
        }
    }
    for (size_t i = 0; i < j->n_lists; i++) {
        count_missing(&j->lists[i], out);
    }
    return 0;
}

bool jobs_are_wrong(const struct jobs_report *r)
{
    return r->n_wrong[JOBS_LOST] > 0 || r->n_wrong[JOBS_TWICE] > 0 ||
           r->n_wrong[JOBS_INVENTED] > 0;
}
