/* Reads the counts in the text of concordkv-check. That text is the member
 * "verdict" of report.json in every release. Pure. */
#ifndef BENCH_CLUSTER_VERDICT_H
#define BENCH_CLUSTER_VERDICT_H

#include <stdbool.h>
#include <stdint.h>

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

/* The words before each count. */
extern const char *const verdict_labels[VERDICT_COUNTS];

bool verdict_has(const char *text, enum verdict_count count);
/* 0 if the text lacks that count. */
uint64_t verdict_get(const char *text, enum verdict_count count);

#endif
