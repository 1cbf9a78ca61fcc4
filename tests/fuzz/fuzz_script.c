/* Any source gets exactly one reply. */
#include "tests/script/fuzz.h"

#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes source = {data, size};
    enum script_result result;

    (void)fuzz_eval(source, source, &result);
    return 0;
}
