/* The slot of a key; see key_slot.h. */
#include "node/command/key_slot.h"

#include <stddef.h>
#include <string.h>

/* The polynomial is x^16 + x^12 + x^5 + 1. */
static uint16_t crc16(const uint8_t *data, size_t size)
{
    unsigned crc = 0;

    for (size_t i = 0; i < size; i++) {
        unsigned x = (crc >> 8 ^ data[i]) & 0xff;

        x ^= x >> 4;
        crc = crc << 8 ^ x << 12 ^ x << 5 ^ x;
    }
    return (uint16_t)crc;
}

unsigned key_slot(struct bytes key)
{
    const uint8_t *open = key.size > 0 ? memchr(key.data, '{', key.size) : NULL;
    const uint8_t *close = NULL;

    if (open != NULL) {
        close = memchr(open + 1, '}', key.size - (size_t)(open + 1 - key.data));
    }
    if (close != NULL && close > open + 1) {
        return crc16(open + 1, (size_t)(close - open - 1)) % KEY_SLOTS;
    }
    return crc16(key.data, key.size) % KEY_SLOTS;
}
