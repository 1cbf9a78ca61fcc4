/* MessagePack that unpacks is packed as one value again. */
#include "tests/script/fuzz.h"

#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char script[] =
        "pcall(cmsgpack.unpack, ARGV[1])\n"
        "pcall(cmsgpack.unpack_limit, ARGV[1], 2, 1)\n"
        "local ok, _, value = pcall(cmsgpack.unpack_one, ARGV[1])\n"
        "if not ok then return end\n"
        "assert(cmsgpack.unpack_one(cmsgpack.pack(value)) == -1)\n";

    return fuzz_check(script, data, size);
}
