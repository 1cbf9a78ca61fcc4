/*
 * Recognizes the writes that name a job which a worker has taken, for oom.h.
 *
 * A worker with a pool of connections takes a job on one of them, and stores
 * its result or enqueues its successor on another. Those writes have the job's
 * id in a key or value. So every node keeps the ids that pops, moves and
 * XREADGROUP have returned, and admits TAKEN_JOB_WRITES writes for each.
 * A short id (short_ids.h) is a weaker sign, and gets TAKEN_JOB_FIRST_WRITES.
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

enum { TAKEN_KEY_FORMS = 1024 };

enum taken_kind { TAKEN_LONG_IDS, TAKEN_SHORT_IDS, N_TAKEN_KINDS };

/* All zeros: no job. Each kind has its own table, so that the many short ids do
 * not replace the others. */
struct taken_jobs {
    struct job_ids ids[N_TAKEN_KINDS];
    /* Indexed by short_ids_key_form. Above 0 if recent writes to such keys had
     * no short id. Then a write that has one probably has it by chance. */
    uint8_t doubts[TAKEN_KEY_FORMS];
};

enum taken_match {
    TAKEN_NONE,   /* no argument has a kept id with a write left */
    TAKEN_CHANCE, /* one has a short id, but `doubts` is above 0 */
    TAKEN_SHORT,  /* one has a short id, and none has a kept long id */
    TAKEN_LATER,  /* one has a long id, but not one of its first writes */
    TAKEN_FIRST
};

/* Keep the ids of the jobs that an applied entry has taken: those in its reply,
 * and in the arguments of ZREM. Returns false if there is none, or if memory
 * runs out. */
bool taken_jobs_add(struct taken_jobs *jobs, enum taken_kind kind,
                    const struct proposal *p, struct bytes reply);
/* In these two, jobs may be NULL. */
bool taken_jobs_is_empty(const struct taken_jobs *jobs);
enum taken_match taken_jobs_match(const struct taken_jobs *jobs,
                                  const struct proposal *p);
/* Whether taken_jobs_spend would return true for this command. */
bool taken_jobs_are_named(const struct taken_jobs *jobs, enum taken_kind kind,
                          const struct command *c, uint32_t argc,
                          const struct bytes *argv);
/* Count a write for each kept id in the arguments. Returns whether there is
 * such an id, even one that has no write left. */
bool taken_jobs_spend(struct taken_jobs *jobs, enum taken_kind kind,
                      const struct proposal *p);
/* Update the doubts with a request that a client has sent above the memory
 * limit, whether or not it will be refused. */
void taken_jobs_observe(struct taken_jobs *jobs, const struct proposal *p);
/* Delete all ids, and free their memory. */
void taken_jobs_clear(struct taken_jobs *jobs);

#endif
