#include "node/machine/job_ids.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "util/checksum.h"

/* The reserved ids fill at most a quarter of the table, so that practically no
 * bucket overflows. */
enum { BUCKET_IDS = 32, BUCKET_IDS_MEAN = BUCKET_IDS / 4 };
enum { UUID_BYTES = 36 };

struct job_id_bucket {
    struct job_id ids[BUCKET_IDS]; /* the newest first, without gaps */
};

static bool is_id_byte(uint8_t byte)
{
    return isxdigit(byte) || byte == '-';
}

static bool begins_uuid(const uint8_t *at, const uint8_t *end)
{
    return end - at >= UUID_BYTES && at[8] == '-' && at[13] == '-' &&
           at[18] == '-' && at[23] == '-';
}

/* Add the ids in a run of hexadecimal digits and hyphens to the n hashes in
 * out, and return their new number. The run can include the end of a word
 * before the id, as the "b-" of "job-". So only a UUID, or the last digits
 * before a hyphen, are hashed. */
static unsigned scan_run(const uint8_t *at, const uint8_t *end, unsigned n,
                         uint64_t out[JOB_IDS_MAX])
{
    while (end - at >= JOB_ID_MIN && n < JOB_IDS_MAX) {
        const uint8_t *hyphen = memchr(at, '-', (size_t)(end - at));
        const uint8_t *stop = hyphen != NULL ? hyphen : end;

        if (stop - at >= JOB_ID_MIN) {
            out[n++] = checksum(stop - JOB_ID_MIN, JOB_ID_MIN, 0);
        } else if (stop - at >= 8 && begins_uuid(stop - 8, end)) {
            out[n++] = checksum(stop - 8, UUID_BYTES, 0);
        }
        at = stop < end ? stop + 1 : end;
    }
    return n;
}

/* Of other text, this reads only about one byte in JOB_ID_MIN. */
unsigned job_ids_scan(struct bytes text, uint64_t out[JOB_IDS_MAX])
{
    unsigned n = 0;

    for (size_t at = JOB_ID_MIN - 1; at < text.size && n < JOB_IDS_MAX;
         at += JOB_ID_MIN) {
        size_t start = at;

        while (at < text.size && is_id_byte(text.data[at])) {
            at++;
        }
        while (at > start && start > 0 && is_id_byte(text.data[start - 1])) {
            start--;
        }
        n = scan_run(text.data + start, text.data + at, n, out);
    }
    return n;
}

bool job_ids_reserve(struct job_ids *ids, size_t n_ids)
{
    size_t n = (n_ids > JOB_IDS_TABLE_MIN ? n_ids : JOB_IDS_TABLE_MIN) /
               BUCKET_IDS_MEAN;
    struct job_id_bucket *buckets;

    if (n <= ids->n_buckets) {
        return true;
    }
    buckets = calloc(n, sizeof *buckets);
    if (buckets != NULL) {
        free(ids->buckets);
        *ids = (struct job_ids){buckets, n};
    }
    return buckets != NULL;
}

static struct job_id *bucket_of(const struct job_ids *ids, uint64_t hash)
{
    return ids->buckets[hash % ids->n_buckets].ids;
}

static uint32_t tag_of(uint64_t hash)
{
    return (uint32_t)(hash >> 32) | 1;
}

void job_ids_add(struct job_ids *ids, uint64_t hash, uint32_t number)
{
    struct job_id *bucket = bucket_of(ids, hash);

    memmove(bucket + 1, bucket, (BUCKET_IDS - 1) * sizeof *bucket);
    bucket[0] = (struct job_id){tag_of(hash), number};
}

struct job_id *job_ids_find(const struct job_ids *ids, uint64_t hash,
                            const struct job_id *after)
{
    struct job_id *bucket;

    if (ids->buckets == NULL) {
        return NULL;
    }
    bucket = bucket_of(ids, hash);
    for (size_t i = after != NULL ? (size_t)(after - bucket) + 1 : 0;
         i < BUCKET_IDS && bucket[i].tag != 0; i++) {
        if (bucket[i].tag == tag_of(hash)) {
            return &bucket[i];
        }
    }
    return NULL;
}

void job_ids_remove(struct job_ids *ids, uint64_t hash, struct job_id *id)
{
    struct job_id *last = bucket_of(ids, hash) + BUCKET_IDS - 1;

    memmove(id, id + 1, (size_t)(last - id) * sizeof *id);
    last->tag = 0;
}

void job_ids_clear(struct job_ids *ids)
{
    free(ids->buckets);
    *ids = (struct job_ids){NULL, 0};
}
