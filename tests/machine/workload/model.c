/* The operations, and the states that they lead to. */
#include "tests/machine/workload/workload.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    OPS_MAX = 2 * N_LIVES * LIFE_OPS,
    LARGE_OP = 701, /* its value is larger than a segment */
    DISTINCT = 8    /* this many operations in a row have different keys */
};

unsigned model_versions[N_KEYS];

uint64_t model_random(uint64_t i)
{
    i = (i + 1) * 0x9e3779b97f4a7c15;
    i = (i ^ i >> 31) * 0xd6e8feb86659fd93;
    return i ^ i >> 32;
}

unsigned model_key(unsigned i)
{
    return (unsigned)(model_random(i) % (N_KEYS / DISTINCT)) * DISTINCT +
           i % DISTINCT;
}

static bool deletes(unsigned i)
{
    return (model_random(i) >> 20) % 8 == 0 && i != LARGE_OP;
}

/* A value begins with the number of its operation. Every other one compresses.
 */
const char *model_value(unsigned i)
{
    static char value[VALUE_BYTES_MAX + 1];
    uint64_t r = model_random(i + OPS_MAX), word;
    size_t size = 16 + (r >> 8) % (r % 12 == 0 ? 40000 : 2000);

    if (deletes(i)) {
        return NULL;
    }
    size = i == LARGE_OP ? VALUE_BYTES_MAX : size - size % sizeof word;
    for (size_t at = 0; at < size; at += sizeof word) {
        word = model_random(i % 2 != 0 ? r + at : r) | 0x4040404040404040;
        memcpy(value + at, &word, sizeof word);
    }
    value[snprintf(value, size, "%u", i)] = ':';
    value[size] = '\0';
    return value;
}

void model_apply(unsigned versions[N_KEYS], unsigned i)
{
    versions[model_key(i)] = deletes(i) ? 0 : i;
}

void model_found(unsigned key, const char *value)
{
    unsigned i = value != NULL ? (unsigned)strtoul(value, NULL, 10) : 0;

    if (key >= N_KEYS ||
        (value != NULL && (key != model_key(i) || deletes(i) ||
                           strcmp(value, model_value(i)) != 0))) {
        die("key %u has a wrong value", key);
    }
    model_versions[key] = i;
}

/* The deletion of a missing key changes nothing, so the last match counts. */
void model_print_reach(const char *name)
{
    unsigned versions[N_KEYS] = {0};
    int reach = -1;

    for (unsigned i = 0; i < OPS_MAX; i++) {
        if (memcmp(versions, model_versions, sizeof versions) == 0) {
            reach = (int)i;
        }
        model_apply(versions, i + 1);
    }
    if (reach < 0) {
        die("the state of the %s has never existed", name);
    }
    printf("%s=%d\n", name, reach);
}
