/* The result of concordkv-check, read from its JSON. Pure. */
#ifndef BENCH_CLUSTER_VERDICT_H
#define BENCH_CLUSTER_VERDICT_H

#include <stdbool.h>
#include <stdint.h>

enum { VERDICT_TEXT_MAX = 4096 };

enum verdict_count {
    VERDICT_WRITES_LOST,
    VERDICT_JOBS_PUSHED,
    VERDICT_JOBS_LOST,
    VERDICT_JOBS_TWICE,
    VERDICT_JOBS_INVENTED,
    VERDICT_JOBS_TAKEN,
    VERDICT_JOBS_QUEUED,
    VERDICT_UNKNOWN_POPS,
    VERDICT_COUNTS
};

/* The member of each count; those of jobs are in the object "jobs". */
extern const char *const verdict_members[VERDICT_COUNTS];

/* Zero bytes mean that nothing was checked. */
struct verdict {
    char text[VERDICT_TEXT_MAX]; /* for a person */
    uint64_t counts[VERDICT_COUNTS];
    bool has_keys, has_jobs; /* the history has requests of that kind */
};

/* Read the output of `concordkv-check --json`. Returns false, and leaves v
 * unchanged, if it has another form. */
bool verdict_parse(struct verdict *v, const char *json);

#endif
