/* Fuzzes the compressed form of messages. The plain message must respect the
 * limit, and a refusal must keep no memory. */
#include <stdlib.h>

#include "node/wire/compressed.h"
#include "tests/fuzz/fuzz.h"
#include "util/block.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_message m;
    void *plain;
    if (compressed_expand((struct bytes){data, size}, &plain, NULL) == 0) {
        if (block_size(plain) > COMPRESSED_RAW_MAX + UINT8_MAX) {
            abort();
        }
        if (wire_decode(2, plain, block_size(plain), &m, NULL) == 0) {
            wire_message_clear(&m);
        }
        block_unref(plain);
    }
    if (block_bytes_in_use() != 0) {
        abort();
    }
    return 0;
}
