/* A line with a format, then data. Fields of fixed size take that size. */
#include "tests/script/fuzz.h"

#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char script[] =
        "local format, data = ARGV[1]:match('([^\\n]*)\\n?(.*)')\n"
        "local fixed, size = pcall(struct.size, format)\n"
        "local values = {pcall(struct.unpack, format, data)}\n"
        "if not values[1] then return end\n"
        "assert(not fixed or values[#values] == size + 1)\n"
        "local ok, packed = pcall(struct.pack, format, unpack(values, 2))\n"
        "assert(not fixed or (ok and #packed == size))\n";

    return fuzz_check(script, data, size);
}
