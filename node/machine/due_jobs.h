/*
 * Recognizes due jobs on their way from a schedule to a queue, for oom.h.
 *
 * A scheduler removes a job with a script, and pushes it with a second request,
 * which must not get -OOM. The push may arrive on another connection and at
 * another leader, and the scheduler may have edited the job. So every node
 * keeps the ids that the script has returned, and admits one push for each id.
 * A job without an id of its own is recognized by its whole text.
 *
 * Thread: the loop.
 */
#ifndef NODE_MACHINE_DUE_JOBS_H
#define NODE_MACHINE_DUE_JOBS_H

#include "node/command/proposal.h"
#include "node/machine/job_ids.h"

enum { DUE_JOBS_GROWTH_MAX = 4096 }; /* bytes that a scheduler may add */

/* What the reply of a script that unschedules has. */
enum due_reply {
    DUE_REPLY_NO_JOB,
    DUE_REPLY_TEXTS, /* a string without an id */
    DUE_REPLY_IDS    /* strings, each with an id */
};

enum due_reply due_jobs_classify(struct bytes reply);
/* Keep the jobs in the strings of a reply; new ones replace the oldest ones.
 * Returns false if it has no string, or if memory runs out. */
bool due_jobs_add(struct job_ids *jobs, struct bytes reply);
/* Whether a decoded proposal adds only kept jobs to collections. jobs may be
 * NULL. Changes p->argv unless the proposal is a command. */
bool due_jobs_match(const struct job_ids *jobs, const struct proposal *p);
/* The same, but also delete the ids that match. */
bool due_jobs_remove(struct job_ids *jobs, const struct proposal *p);

#endif
