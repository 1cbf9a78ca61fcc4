/*
 * Keeps the ids of the jobs that the workers of job queues, such as Sidekiq,
 * have popped. Writes with such an id may exceed the memory limit (oom.h). A
 * worker with a pool of connections writes the state of its job on any of them,
 * so only the id connects that write with the pop.
 *
 * An id is a UUID, or 24 or more hexadecimal digits. Only the first 16 ids of a
 * string count, and only the first 16 MiB of a request or reply. The table
 * takes 1 MiB from its first id on, and keeps at least the latest 32,768 ids.
 * It is in no snapshot. Without memory for it, no id is kept.
 *
 * All arguments are borrowed. Thread: the loop.
 */
#ifndef NODE_MACHINE_JOB_IDS_H
#define NODE_MACHINE_JOB_IDS_H

#include "node/command/proposal.h"

/* Many jobs can share an id, such as that of a customer. So an id admits a
 * limited number of writes, and its first writes have priority. */
enum { JOB_ID_FIRST_WRITES = 32, JOB_ID_WRITES = 1024 };

/* Zero is an empty table. */
struct job_ids {
    struct job_id *slots;
};

/* Keep the ids of the jobs that an applied entry has taken: those in its reply,
 * and those that ZREM names. If no id is new, the jobs run for a second time,
 * and their writes are counted from 0 again. */
void job_ids_take(struct job_ids *ids, const struct proposal *p,
                  struct bytes reply);
/* Count an applied entry as a write of each id in its arguments. */
void job_ids_count_write(struct job_ids *ids, const struct proposal *p);
/* Return the bits WORKER_NAMES_* (workers.h) for the arguments of a decoded
 * proposal. ids may be NULL. */
unsigned job_ids_actions(const struct job_ids *ids, const struct proposal *p);
void job_ids_clear(struct job_ids *ids);

#endif
