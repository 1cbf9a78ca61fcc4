/* JSON that decodes is encoded, and that text decodes and keeps its size. */
#include "tests/script/fuzz.h"

#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char script[] =
        "cjson.encode_invalid_numbers('null')\n"
        "local ok, value = pcall(cjson.decode, ARGV[1])\n"
        "if not ok then return end\n"
        "local text = cjson.encode(value)\n"
        "assert(#cjson.encode(cjson.decode(text)) == #text)\n";

    return fuzz_check(script, data, size);
}
