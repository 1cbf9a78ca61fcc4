#include "bench/cluster/verdict.h"

#include <stdlib.h>
#include <string.h>

const char *const verdict_labels[VERDICT_COUNTS] = {
    "acknowledged writes lost", "jobs pushed",       "jobs lost",
    "jobs delivered twice",     "jobs never pushed", "jobs of unknown pops",
    "jobs not drained",         "unknown pops"};

/* The rest of the line that begins with the label; NULL: there is none. */
static const char *find(const char *text, enum verdict_count count)
{
    size_t size = strlen(verdict_labels[count]);
    while ((text = strchr(text, '\n')) != NULL) {
        if (strncmp(++text, verdict_labels[count], size) == 0) {
            return text + size;
        }
    }
    return NULL;
}

bool verdict_has(const char *text, enum verdict_count count)
{
    return find(text, count) != NULL;
}

uint64_t verdict_get(const char *text, enum verdict_count count)
{
    const char *number = find(text, count);
    return number != NULL ? strtoull(number, NULL, 10) : 0;
}
