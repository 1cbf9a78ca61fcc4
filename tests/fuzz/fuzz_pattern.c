/* A line with a pattern, then a text. Replacing matches by themselves changes
 * nothing. */
#include "tests/script/fuzz.h"

#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char script[] =
        "local pattern, text = ARGV[1]:match('([^\\n]*)\\n?(.*)')\n"
        "pcall(string.find, text, pattern, -9)\n"
        "pcall(string.gsub, text, pattern, text)\n"
        "pcall(function() for _ in text:gmatch(pattern) do end end)\n"
        "local ok, same = pcall(string.gsub, text, pattern, '%0')\n"
        "assert(not ok or same == text)\n";

    return fuzz_check(script, data, size);
}
