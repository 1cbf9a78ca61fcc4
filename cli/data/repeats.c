/* A set of key hashes, which finds the duplicate keys of an import; see
 * repeats.h. */
#include "cli/data/repeats.h"

#include <stdlib.h>

#include "util/err.h"

enum { SLOTS_MIN = 1024 };

/* The slot that has the hash, or the free one where it belongs. */
static uint64_t *find(const struct repeats *r, uint64_t hash)
{
    size_t at = (size_t)(hash * UINT64_C(0x9e3779b97f4a7c15) >> 32);

    for (;; at++) {
        uint64_t *slot = &r->slots[at & (r->n_slots - 1)];
        if (*slot == 0 || *slot == hash) {
            return slot;
        }
    }
}

static int grow(struct repeats *r)
{
    struct repeats larger = *r;

    larger.n_slots = r->n_slots > 0 ? 2 * r->n_slots : SLOTS_MIN;
    larger.slots = calloc(larger.n_slots, sizeof *larger.slots);
    if (larger.slots == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < r->n_slots; i++) {
        if (r->slots[i] != 0) {
            *find(&larger, r->slots[i]) = r->slots[i];
        }
    }
    free(r->slots);
    *r = larger;
    return 0;
}

int repeats_add(struct repeats *r, uint64_t hash)
{
    bool has_space = r->is_unbounded || r->n_keys < REPEATS_KEYS_MAX;

    hash += hash == 0;
    if (hash == r->previous) {
        return REPEAT_PREVIOUS;
    }
    r->previous = hash;
    if (has_space && 2 * r->n_keys >= r->n_slots && grow(r) != 0) {
        return ERR_NOMEM;
    }
    uint64_t *slot = find(r, hash);
    if (*slot == hash) {
        return REPEAT_EARLIER;
    }
    if (has_space) {
        *slot = hash;
        r->n_keys++;
    }
    return REPEAT_NONE;
}

void repeats_close(struct repeats *r)
{
    free(r->slots);
    *r = (struct repeats){0};
}
