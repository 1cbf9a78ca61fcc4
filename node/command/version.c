/* Searches the table of format versions of log entries. */
#include "node/command/version.h"

#include <assert.h>

#include "node/command/command.h"

#define ROW(number, ...) [(number) - 1] = {(number), __VA_ARGS__},
static const struct version versions[] = {VERSION_TABLE(ROW)};

enum { N_VERSIONS = sizeof versions / sizeof *versions };

const struct version *version_find(unsigned number)
{
    return number >= 1 && number <= N_VERSIONS ? &versions[number - 1] : NULL;
}

const struct version *version_of_level(unsigned level)
{
    const struct version *v = &versions[N_VERSIONS - 1];

    assert(level >= versions[0].level);
    while (v->level > level) {
        v--;
    }
    return v;
}
