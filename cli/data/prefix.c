/* A literal prefix as a pattern; see prefix.h. */
#include "cli/data/prefix.h"

#include <stdlib.h>
#include <string.h>

char *prefix_pattern(const char *prefix, bool is_exact)
{
    char *pattern = malloc(2 * strlen(prefix) + 2);
    char *to = pattern;
    for (; pattern != NULL && *prefix != '\0'; prefix++) {
        if (strchr("*?[]\\", *prefix) != NULL) {
            *to++ = '\\';
        }
        *to++ = *prefix;
    }
    if (pattern != NULL) {
        strcpy(to, is_exact ? "" : "*");
    }
    return pattern;
}
