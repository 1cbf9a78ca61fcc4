/*
 * Recognizes due jobs on their way from a schedule to a queue, for oom.h.
 *
 * A scheduler removes a job with a script, and pushes it with a second request,
 * which must not get -OOM. The push may arrive on another connection and at
 * another leader, and the scheduler may have edited the job. So every node
 * keeps the ids that the script has returned, and admits one push for each id.
 * An id is a word of at least DUE_JOBS_ID_MIN hexadecimal digits and hyphens,
 * such as a UUID.
 *
 * The ids are not part of the replicated state. Thread: the loop.
 */
#ifndef NODE_MACHINE_DUE_JOBS_H
#define NODE_MACHINE_DUE_JOBS_H

#include "node/command/proposal.h"

enum {
    DUE_JOBS_ID_MIN = 24,
    DUE_JOBS_JOB_IDS_MAX = 16, /* further ids of a job are ignored */
    DUE_JOBS_GROWTH_MAX = 4096 /* bytes that a scheduler may add to a job */
};

struct due_jobs {
    /* 1 MiB, or 32 bytes for each id of the largest reply; NULL: no id. */
    struct due_bucket *buckets;
    size_t n_buckets;
};

/* The number of ids in the strings of a reply; 0 if one string has no id. */
size_t due_jobs_count_ids(struct bytes reply);
/* Keep the ids in the strings of a reply; new ids replace the oldest ones.
 * Returns false, and keeps none, if a string has no id or memory runs out. */
bool due_jobs_add(struct due_jobs *jobs, struct bytes reply);
/* Whether a decoded proposal adds only a job with a kept id to a collection.
 * jobs may be NULL. Changes p->argv unless the proposal is a command. */
bool due_jobs_match(const struct due_jobs *jobs, const struct proposal *p);
/* The same, but also delete the ids that match. */
bool due_jobs_remove(struct due_jobs *jobs, const struct proposal *p);
/* Delete all ids, and free their memory. */
void due_jobs_clear(struct due_jobs *jobs);

#endif
