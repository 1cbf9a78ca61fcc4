/*
 * Recognizes the writes that name a job which a worker has taken, for oom.h.
 *
 * A worker with a pool of connections takes a job on one of them, and stores
 * its result or enqueues its successor on another. Those writes have the job's
 * id in a key or value. So every node keeps the ids that pops, moves and
 * XREADGROUP have returned, and admits TAKEN_JOB_WRITES writes for each.
 *
 * Thread: the loop. A proposal must be decoded; the functions change its argv
 * unless it is a command.
 */
#ifndef NODE_MACHINE_TAKEN_JOBS_H
#define NODE_MACHINE_TAKEN_JOBS_H

#include "node/command/proposal.h"
#include "node/machine/job_ids.h"

/* The first writes are likely those of the worker. The others may come from a
 * job that starts many jobs, or from a producer whose id is in each job. */
enum { TAKEN_JOB_WRITES = 1024, TAKEN_JOB_FIRST_WRITES = 32 };

enum taken_match {
    TAKEN_NONE,  /* no argument has a kept id with a write left */
    TAKEN_LATER, /* one has, but not one of its first writes */
    TAKEN_FIRST
};

/* Keep the ids of the jobs that an applied entry has taken: those in its reply,
 * and in the arguments of ZREM. Returns false if there is none, or if memory
 * runs out. */
bool taken_jobs_add(struct job_ids *jobs, const struct proposal *p,
                    struct bytes reply);
/* jobs may be NULL. */
enum taken_match taken_jobs_match(const struct job_ids *jobs,
                                  const struct proposal *p);
/* Whether taken_jobs_spend would return true for this command. */
bool taken_jobs_are_named(const struct job_ids *jobs, uint32_t argc,
                          const struct bytes *argv);
/* Count a write for each kept id in the arguments. Returns whether there is
 * such an id, even one that has no write left. */
bool taken_jobs_spend(struct job_ids *jobs, const struct proposal *p);

#endif
