/* See program_map.h. */
#include "tests/crash/program_map.h"

#include <inttypes.h>

#include "tests/crash/program_host.h"
#include "tests/sim/sim_random.h"

enum { STAMP_BYTES = 17, NOISE_BYTES = 1 << 20 };

static unsigned n_copies = 1;

void map_repeat_values(unsigned n)
{
    n_copies = n;
}

uint64_t map_stamp(uint32_t serial, uint32_t size)
{
    return (uint64_t)serial << 32 | size;
}

uint64_t map_stamp_bytes(uint64_t stamp)
{
    return stamp == 0 ? 0 : MAP_KEY_BYTES + STAMP_BYTES + (uint32_t)stamp;
}

const char *map_key(unsigned key)
{
    static char text[MAP_KEY_BYTES + 1];
    snprintf(text, sizeof text, "%0*u", MAP_KEY_BYTES, key);
    return text;
}

static unsigned number_of(const char *key)
{
    unsigned n = (unsigned)strtoul(key, NULL, 10);
    EXPECT(n < MAP_KEYS && strlen(key) == MAP_KEY_BYTES);
    return n;
}

/* The stamp, then bytes that hardly compress. */
const char *map_value(uint64_t stamp)
{
    static char noise[NOISE_BYTES + MAP_VALUE_MAX];
    static char text[STAMP_BYTES + MAP_VALUE_MAX + 1];
    uint32_t size = (uint32_t)stamp;
    if (noise[0] == '\0') {
        struct sim_random r = {1};
        for (size_t i = 0; i < sizeof noise; i++) {
            noise[i] = (char)sim_random_range(&r, '!', '~');
        }
    }
    EXPECT(size <= MAP_VALUE_MAX);
    sprintf(text, "%016" PRIx64 " ", stamp);
    memcpy(text + STAMP_BYTES,
           noise + (stamp >> 32) / n_copies * 648055 % NOISE_BYTES, size);
    text[STAMP_BYTES + size] = '\0';
    return text;
}

bool map_equals(const struct map *found, const struct map *expected)
{
    for (unsigned k = 0; k < MAP_KEYS; k++) {
        if (found->stamps[k] != expected->stamps[k]) {
            printf("key %u has the stamp %" PRIx64 " instead of %" PRIx64 "\n",
                   k, found->stamps[k], expected->stamps[k]);
            return false;
        }
    }
    return true;
}

int map_apply(void *map, uint8_t op, const char *key, const char *value)
{
    struct map *m = map;
    uint64_t stamp = op == WAL_OP_DEL ? 0 : strtoull(value, NULL, 16);
    EXPECT(op == WAL_OP_DEL ? value == NULL
                            : strcmp(value, map_value(stamp)) == 0);
    m->stamps[number_of(key)] = stamp;
    return 0;
}

int map_keys(void *map, char ***keys, int *count)
{
    const struct map *m = map;
    if (m->manner != MAP_WORKS) {
        return -1;
    }
    *keys = calloc(MAP_KEYS, sizeof **keys);
    *count = 0;
    EXPECT(*keys != NULL);
    for (unsigned k = MAP_KEYS; k-- > 0;) {
        if (m->stamps[k] != 0 || k % 512 == 1) { /* as if just deleted */
            (*keys)[(*count)++] = strdup(map_key(k));
        }
    }
    return 0;
}

int map_get(void *map, const char *key, char **value)
{
    uint64_t stamp = ((struct map *)map)->stamps[number_of(key)];
    *value = stamp == 0 ? NULL : strdup(map_value(stamp));
    return 0;
}

/* The position, then a line for each key; a deleted key has no value. */
static int save(const struct map *m, FILE *f, bool is_increment)
{
    fwrite(&m->position, sizeof m->position, 1, f);
    for (unsigned k = 0; k < MAP_KEYS; k++) {
        if (is_increment ? m->changed[k] : m->stamps[k] != 0) {
            fprintf(f, "%s=%s\n", map_key(k),
                    m->stamps[k] == 0 ? "" : map_value(m->stamps[k]));
        }
    }
    if (m->manner == MAP_SEEKS) {
        (void)fseek(f, -1, SEEK_SET);
    }
    return m->manner == MAP_FAILS;
}

int map_save(void *map, FILE *f)
{
    return save(map, f, false);
}

int map_save_changes(void *map, FILE *f, uint64_t from, uint64_t to)
{
    EXPECT(from < to);
    return save(map, f, true);
}

int map_load(void *map, FILE *f)
{
    static char line[MAP_KEY_BYTES + STAMP_BYTES + MAP_VALUE_MAX + 3];
    const char *value = line + MAP_KEY_BYTES + 1;
    struct map *m = map;
    EXPECT(fread(&m->position, sizeof m->position, 1, f) == 1);
    while (fgets(line, sizeof line, f) != NULL) {
        line[strlen(line) - 1] = '\0';
        line[MAP_KEY_BYTES] = '\0';
        map_apply(m, *value ? WAL_OP_SET : WAL_OP_DEL, line,
                  *value ? value : NULL);
    }
    return 0;
}
