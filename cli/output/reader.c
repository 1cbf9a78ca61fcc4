/* Detects that stdout has lost its reader; see reader.h. */
#include "cli/output/reader.h"

#include <poll.h>
#include <stdio.h>

bool reader_is_gone(void)
{
    struct pollfd out = {fileno(stdout), 0, 0};

    if (poll(&out, 1, 0) > 0) {
        putchar('\n'); /* fails as the next line would */
    }
    return fflush(stdout) != 0 || ferror(stdout);
}
