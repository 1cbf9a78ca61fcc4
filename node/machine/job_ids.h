/*
 * Finds the ids in a job, and keeps the latest ones with a number for each.
 * due_jobs.h and taken_jobs.h recognize requests by these ids.
 *
 * An id is a UUID, or a row of at least JOB_ID_MIN hexadecimal digits. The
 * table keeps only hashes, and is not part of the replicated state.
 * Thread: the loop.
 */
#ifndef NODE_MACHINE_JOB_IDS_H
#define NODE_MACHINE_JOB_IDS_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

enum {
    JOB_ID_MIN = 24,
    JOB_IDS_MAX = 16,         /* further ids of a job are ignored */
    JOB_IDS_TABLE_MIN = 32768 /* ids that the smallest table surely keeps */
};

struct job_id {
    uint32_t tag; /* from the id's hash; 0: the slot is empty */
    uint32_t number;
};

/* All zeros is an empty table. */
struct job_ids {
    /* 1 MiB, or 32 bytes for each reserved id; NULL: no id. */
    struct job_id_bucket *buckets;
    size_t n_buckets;
};

/* ids may be NULL. */
static inline bool job_ids_is_empty(const struct job_ids *ids)
{
    return ids == NULL || ids->buckets == NULL;
}

/* Get the hashes of the first ids in a text, and return their number. */
unsigned job_ids_scan(struct bytes text, uint64_t out[JOB_IDS_MAX]);

/* Prepare to add n_ids at once. A table that is too small is replaced by an
 * empty one. Returns false if memory runs out. */
bool job_ids_reserve(struct job_ids *ids, size_t n_ids);
/* Add an id to a reserved table, even if it has that id. An old id may be
 * deleted for it. */
void job_ids_add(struct job_ids *ids, uint64_t hash, uint32_t number);
/* Find the newest copy of an id that is older than `after`, which may be NULL.
 * Returns NULL if there is none. The result is valid until the next change. */
struct job_id *job_ids_find(const struct job_ids *ids, uint64_t hash,
                            const struct job_id *after);
/* Delete a copy that job_ids_find has returned for this hash. */
void job_ids_remove(struct job_ids *ids, uint64_t hash, struct job_id *id);
/* Delete all ids, and free their memory. */
void job_ids_clear(struct job_ids *ids);

#endif
