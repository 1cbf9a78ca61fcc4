/* Finds the records of an input that repeat the key of an earlier record. No
 * I/O.
 *
 * Keys are compared by a 64-bit hash. To bound the memory at 16 MiB, each key
 * is compared only with the first REPEATS_KEYS_MAX keys and with the key of the
 * record before it. */
#ifndef CLI_DATA_REPEATS_H
#define CLI_DATA_REPEATS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { REPEATS_KEYS_MAX = 1 << 20 };

enum repeat { REPEAT_NONE, REPEAT_EARLIER, REPEAT_PREVIOUS };

/* The caller zeroes this struct. */
struct repeats {
    uint64_t *slots; /* open addressing; 0 is a free slot */
    size_t n_slots, n_keys;
    uint64_t previous;
    bool is_unbounded; /* set by the caller: compare with all earlier keys */
};

/* Add the hash of the next key. Returns an enum repeat. Errors: ERR_NOMEM. */
int repeats_add(struct repeats *r, uint64_t hash);
void repeats_close(struct repeats *r);

#endif
