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
    DUE_JOBS_JOB_IDS_MAX = 16,    /* further ids of a job are ignored */
    DUE_JOBS_IDS_MAX = 64 * 1024, /* of one reply */
    DUE_JOBS_GROWTH_MAX = 4096    /* bytes that a scheduler may add to a job */
};

struct due_jobs {
    struct due_bucket *buckets; /* 4 MiB; NULL: there is no id */
};

/* Whether the strings of a reply are jobs that due_jobs_add can keep: there is
 * at least one, each has an id, and the ids do not exceed DUE_JOBS_IDS_MAX. */
bool due_jobs_have_ids(struct bytes reply);
/* Keep the ids in the strings of a reply. New ids replace the oldest ones. If
 * memory runs out, nothing is kept. */
void due_jobs_add(struct due_jobs *jobs, struct bytes reply);
/* Whether a decoded proposal pushes a job with a kept id to a list. jobs may be
 * NULL. Changes p->argv unless the proposal is a command. */
bool due_jobs_match(const struct due_jobs *jobs, const struct proposal *p);
/* The same, but also delete the ids that match. */
bool due_jobs_remove(struct due_jobs *jobs, const struct proposal *p);
/* Delete all ids, and free their memory. */
void due_jobs_clear(struct due_jobs *jobs);

#endif
