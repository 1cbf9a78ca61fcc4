/* Implements the failures of fixtures; see caller.h. */
#include "tests/unit/node/service/caller.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static const char *caller_file = __FILE__;
static int caller_line;

void caller_set(const char *file, int line)
{
    caller_file = file;
    caller_line = line;
}

void caller_fail(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vprint_error(format, arguments);
    va_end(arguments);
    print_error("\n");
    _fail(caller_file, caller_line);
    abort(); /* cmocka does not return */
}

void caller_compare(const char *function, const char *name, int64_t got,
                    int64_t want)
{
    if (got != want) {
        caller_fail("%s: %s is %lld, not %lld", function, name, (long long)got,
                    (long long)want);
    }
}
