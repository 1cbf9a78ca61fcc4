/* The summary of a peer: what decodes is encoded again without loss. */
#include <stdlib.h>

#include "node/report/summary.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t first[SUMMARY_BYTES_MAX], second[SUMMARY_BYTES_MAX];
    struct summary s;

    if (summary_decode((struct bytes){data, size}, &s) != 0) {
        return 0;
    }
    size = summary_encode(&s, first);
    if (summary_decode((struct bytes){first, size}, &s) != 0 ||
        summary_encode(&s, second) != size ||
        memcmp(first, second, size) != 0) {
        abort();
    }
    return 0;
}
