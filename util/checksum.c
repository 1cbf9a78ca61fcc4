/* The only file that uses the xxHash library. */
#include "util/checksum.h"

#include <assert.h>
#include <stdlib.h>

#include <xxhash.h>

#include "util/checksum32.h"
#include "util/err.h"

enum { MAGIC_SIZE = 8, CHECKSUM_SIZE = 8 };

/* On amd64, some builds of the library have variants that choose the widest
 * vectors of the processor. Their results are the same. NULL: it has none. */
extern __typeof__(XXH3_64bits_withSeed) XXH3_64bits_withSeed_dispatch
    __attribute__((weak));
extern __typeof__(XXH3_128bits_withSeed) XXH3_128bits_withSeed_dispatch
    __attribute__((weak));
#define FASTEST(name) (name##_dispatch != NULL ? name##_dispatch : name)

struct checksum_stream {
    XXH3_state_t *state; /* allocated by the library, which aligns it */
};

static struct checksum128 from_xxh(XXH128_hash_t hash)
{
    struct checksum128 out = {hash.low64, hash.high64};
    return out;
}

uint64_t checksum(const void *data, size_t size, uint64_t seed)
{
    return FASTEST(XXH3_64bits_withSeed)(data, size, seed);
}

/* Whether the checksum is right with this version in place of the one found. */
static bool was_written_as(const uint8_t *data, size_t size, uint32_t version,
                           uint64_t seed)
{
    size_t n = size - CHECKSUM_SIZE;
    struct byte_reader end = byte_reader(data + n, CHECKSUM_SIZE);
    uint8_t *copy = malloc(size);
    struct byte_writer w;
    bool matches;

    if (copy == NULL) {
        return false;
    }
    memcpy(copy, data, size);
    w = byte_writer(copy + MAGIC_SIZE, sizeof version);
    byte_put_u32(&w, version);
    matches = byte_get_u64(&end) == checksum(copy, n, seed);
    free(copy);
    return matches;
}

int checksum_open(const void *data, size_t size, const void *magic,
                  uint32_t version, uint64_t seed, struct byte_reader *fields)
{
    struct byte_reader r = byte_reader(data, size);
    const uint8_t *found = byte_get(&r, MAGIC_SIZE);
    uint32_t found_version = byte_get_u32(&r);
    struct byte_reader end;

    if (r.failed || memcmp(found, magic, MAGIC_SIZE) != 0) {
        return ERR_CORRUPT;
    }
    if (found_version > version && !was_written_as(data, size, version, seed)) {
        return ERR_VERSION;
    }
    if (found_version != version || byte_left(&r) < CHECKSUM_SIZE) {
        return ERR_CORRUPT;
    }
    r.end -= CHECKSUM_SIZE;
    end = byte_reader(r.end, CHECKSUM_SIZE);
    if (byte_get_u64(&end) != checksum(data, size - CHECKSUM_SIZE, seed)) {
        return ERR_CORRUPT;
    }
    *fields = r;
    return 0;
}

struct checksum128 checksum128(const void *data, size_t size, uint64_t seed)
{
    return from_xxh(FASTEST(XXH3_128bits_withSeed)(data, size, seed));
}

struct checksum_stream *checksum_stream_new(uint64_t seed)
{
    struct checksum_stream *s = malloc(sizeof *s);

    if (s == NULL) {
        return NULL;
    }
    s->state = XXH3_createState();
    if (s->state == NULL ||
        XXH3_128bits_reset_withSeed(s->state, seed) != XXH_OK) {
        checksum_stream_free(s);
        return NULL;
    }
    return s;
}

void checksum_stream_add(struct checksum_stream *s, const void *p, size_t n)
{
    if (n > 0) { /* p may be NULL if n is 0 */
        XXH_errorcode rv = XXH3_128bits_update(s->state, p, n);
        assert(rv == XXH_OK);
        (void)rv;
    }
}

/* Both widths of XXH3 use the same state. */
uint64_t checksum_stream_64(const struct checksum_stream *s)
{
    return XXH3_64bits_digest(s->state);
}

struct checksum128 checksum_stream_128(const struct checksum_stream *s)
{
    return from_xxh(XXH3_128bits_digest(s->state));
}

void checksum_stream_free(struct checksum_stream *s)
{
    if (s != NULL) {
        XXH3_freeState(s->state);
        free(s);
    }
}

/* ---- checksum32.h: a stream is the library's state ---- */

uint32_t checksum32(const void *data, size_t size)
{
    return XXH32(data, size, 0);
}

struct checksum32_stream *checksum32_stream_new(void)
{
    struct checksum32_stream *s = (void *)XXH32_createState();

    if (s != NULL) {
        checksum32_stream_clear(s);
    }
    return s;
}

void checksum32_stream_add(struct checksum32_stream *s, const void *data,
                           size_t size)
{
    if (size > 0) { /* data may be NULL if size is 0 */
        (void)XXH32_update((void *)s, data, size);
    }
}

uint32_t checksum32_stream_get(const struct checksum32_stream *s)
{
    return XXH32_digest((const void *)s);
}

void checksum32_stream_clear(struct checksum32_stream *s)
{
    (void)XXH32_reset((void *)s, 0);
}

void checksum32_stream_free(struct checksum32_stream *s)
{
    (void)XXH32_freeState((void *)s);
}
