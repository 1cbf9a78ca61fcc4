/* Keeps the ids of the jobs that workers have taken from job queues, so that
 * their later writes with those ids can be allowed above the memory limit; see
 * job_ids.h. */
#include "node/machine/job_ids.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "node/machine/workers.h"
#include "node/resp/resp.h"
#include "util/checksum.h"

enum { HEX_DIGITS = 24, UUID_BYTES = 36, UUID_LAST_DIGITS = 12 };
enum { STRING_IDS_MAX = 16, SCAN_BYTES_MAX = 16 * 1024 * 1024 };
/* A bucket has its newest id first. */
enum { BUCKETS = 4096, BUCKET_IDS = 32 };

struct job_id {
    uint32_t tag; /* a part of the hash; 0: the slot is free */
    uint32_t n_writes;
};

struct scan {
    /* What to do with each id that is found: look it up; also count a write for
     * it; add it as that of a taken job; or add it and reset its count. */
    enum { MATCH, COUNT, TAKE, RENEW } purpose;
    struct job_id *slots;
    size_t n_bytes;
    bool has_old_id, has_new_id;
    unsigned actions;
};

static void visit_id(struct scan *s, uint64_t hash)
{
    struct job_id id = {(uint32_t)(hash >> 32) | 1, 0}, *bucket;
    size_t i = 0;

    if (s->slots == NULL &&
        (s->slots = calloc(BUCKETS, BUCKET_IDS * sizeof id)) == NULL) {
        return;
    }
    bucket = s->slots + hash % BUCKETS * BUCKET_IDS;
    while (i < BUCKET_IDS - 1 && bucket[i].tag != id.tag) {
        i++;
    }
    bool is_kept = bucket[i].tag == id.tag;
    if (s->purpose >= TAKE) {
        s->has_old_id |= is_kept;
        s->has_new_id |= !is_kept;
        id.n_writes = is_kept && s->purpose == TAKE ? bucket[i].n_writes : 0;
        memmove(bucket + 1, bucket, i * sizeof id);
        bucket[0] = id;
    } else if (is_kept && bucket[i].n_writes < JOB_ID_WRITES) {
        s->actions |= bucket[i].n_writes < JOB_ID_FIRST_WRITES
                          ? WORKER_NAMES_NEW_JOB
                          : WORKER_NAMES_OLD_JOB;
        bucket[i].n_writes += s->purpose == COUNT;
    }
}

/* An id is found by its end, because a word before the id can end with a
 * hexadecimal digit, as "job" does. */
static void scan_string(struct scan *s, struct bytes text)
{
    size_t left = SCAN_BYTES_MAX - s->n_bytes, n_digits = 0, n_ids = 0;
    size_t size = text.size < left ? text.size : left;

    s->n_bytes += size;
    for (size_t i = 1; i <= size && n_ids < STRING_IDS_MAX; i++) {
        const uint8_t *end = text.data + i;

        n_digits = isxdigit(end[-1]) ? n_digits + 1 : 0;
        bool is_uuid = n_digits == UUID_LAST_DIGITS && i >= UUID_BYTES &&
                       end[-13] == '-' && end[-18] == '-' && end[-23] == '-' &&
                       end[-28] == '-';
        if (is_uuid ||
            (n_digits >= HEX_DIGITS && (i == size || !isxdigit(*end)))) {
            size_t id_size = is_uuid ? UUID_BYTES : HEX_DIGITS;

            visit_id(s, checksum(end - id_size, id_size, 0));
            n_ids++;
        }
    }
}

/* proposal_visit_cb. A worker can read a job, and then claim it with ZREM. */
static void scan_command(void *ctx, const struct command *c, uint32_t argc,
                         const struct bytes *argv)
{
    struct scan *s = ctx;

    if (s->purpose < TAKE || c->code == COMMAND_CODE_ZREM) {
        for (uint32_t i = 1; i < argc; i++) {
            scan_string(s, argv[i]);
        }
    }
}

static struct scan scan_jobs(struct scan s, const struct proposal *p,
                             struct bytes reply)
{
    for (struct bytes job; resp_next_string(&reply, &job);) {
        scan_string(&s, job);
    }
    proposal_visit(p, scan_command, &s);
    return s;
}

void job_ids_take(struct job_ids *ids, const struct proposal *p,
                  struct bytes reply)
{
    struct scan s =
        scan_jobs((struct scan){TAKE, .slots = ids->slots}, p, reply);

    ids->slots = s.slots;
    if (s.has_old_id && !s.has_new_id) {
        (void)scan_jobs((struct scan){RENEW, .slots = ids->slots}, p, reply);
    }
}

void job_ids_count_write(struct job_ids *ids, const struct proposal *p)
{
    if (ids->slots != NULL) {
        proposal_visit(p, scan_command,
                       &(struct scan){COUNT, .slots = ids->slots});
    }
}

unsigned job_ids_actions(const struct job_ids *ids, const struct proposal *p)
{
    struct scan s = {MATCH, .slots = ids != NULL ? ids->slots : NULL};

    if (s.slots != NULL) {
        proposal_visit(p, scan_command, &s);
    }
    return s.actions;
}

void job_ids_clear(struct job_ids *ids)
{
    free(ids->slots);
    ids->slots = NULL;
}
