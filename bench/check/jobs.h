/* Accounts for the jobs of a history: each acknowledged push is delivered by
 * exactly one pop of its list. The order of deliveries is not checked.
 *
 * - A push with an unknown outcome may be delivered once, or never.
 * - A job is missing if no pop has delivered it, and a pop that began after its
 *   acknowledgement found the list empty. Without that pop it may still be
 *   queued.
 * - Each pop with an unknown outcome accounts for one missing job of its list,
 *   unless that job was missing before the pop began. The others are lost.
 *
 * Calling sequence: jobs_new; jobs_add for each request, in any order;
 * jobs_count. Time and memory are linear in the number of requests, except that
 * missing jobs and pops without a job are sorted if they are out of order. */
#ifndef BENCH_CHECK_JOBS_H
#define BENCH_CHECK_JOBS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A request that was executed, or may have been. The texts are borrowed. */
struct jobs_request {
    bool is_push, is_unknown;
    const char *list, *job; /* job NULL: the pop has delivered none */
    size_t list_size, job_size;
    uint64_t start, end;
    size_t line;
};

enum jobs_verdict { JOBS_LOST, JOBS_TWICE, JOBS_INVENTED, JOBS_VERDICTS };

struct jobs_report {
    size_t n_lists;
    uint64_t n_pushed; /* acknowledged */
    uint64_t n_wrong[JOBS_VERDICTS];
    size_t lines[JOBS_VERDICTS]; /* of one example each; 0: none */
    uint64_t n_unknown_pops;
    uint64_t n_taken;  /* missing jobs that those pops account for */
    uint64_t n_queued; /* neither delivered nor missing */
};

struct jobs;

struct jobs *jobs_new(void); /* NULL: out of memory */
void jobs_free(struct jobs *j);

/* Errors: ERR_INVALID, the job is pushed a second time; ERR_NOMEM. */
int jobs_add(struct jobs *j, const struct jobs_request *r);
/* Errors: ERR_NOMEM. */
int jobs_count(struct jobs *j, struct jobs_report *out);
bool jobs_are_wrong(const struct jobs_report *r);

#endif
