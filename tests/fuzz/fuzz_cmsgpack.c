/* MessagePack that unpacks is packed as one value again. As in Redis, tables
 * from a depth of 16 on become nil, which cannot be the key of a map. */
#include "tests/script/fuzz.h"

#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char script[] =
        "pcall(cmsgpack.unpack, ARGV[1])\n"
        "pcall(cmsgpack.unpack_limit, ARGV[1], 2, 1)\n"
        "local ok, _, value = pcall(cmsgpack.unpack_one, ARGV[1])\n"
        "if not ok then return end\n"
        "local _, rest = pcall(cmsgpack.unpack_one, cmsgpack.pack(value))\n"
        "assert(rest == -1 or tostring(rest):find('index is nil'))\n";

    return fuzz_check(script, data, size);
}
