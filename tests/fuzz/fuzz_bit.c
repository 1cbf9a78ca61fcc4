/* Two doubles, for which the operations on bits must agree. */
#include "tests/script/fuzz.h"

#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char script[] =
        "local a, n = struct.unpack('dd', ARGV[1] .. ('0'):rep(16))\n"
        "local x = bit.tobit(a)\n"
        "assert(bit.ror(bit.rol(a, n), n) == x)\n"
        "assert(bit.bswap(bit.bswap(a)) == x)\n"
        "assert(bit.bxor(bit.band(a, n), bit.bor(a, n)) == bit.bxor(a, n))\n"
        "assert(bit.bnot(bit.arshift(a, n)) == bit.arshift(bit.bnot(a), n))\n"
        "assert(bit.rshift(bit.lshift(1, n), n) == 1)\n"
        "assert(bit.tobit(tonumber(bit.tohex(a), 16)) == x)\n"
        "assert(#bit.tohex(a, n) <= 8)\n";

    return fuzz_check(script, data, size);
}
