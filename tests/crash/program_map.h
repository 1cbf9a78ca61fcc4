/* The store of a program in programs.c, and its callbacks for the library.
 *
 * A key is a number. A value is named by a stamp, from which its size and text
 * follow; each callback that gets a value checks all of its bytes. */
#ifndef TESTS_CRASH_PROGRAM_MAP_H
#define TESTS_CRASH_PROGRAM_MAP_H

#include <stdbool.h>

#include "kv_persist.h"

enum { MAP_KEYS = 4096, MAP_KEY_BYTES = 24, MAP_VALUE_MAX = 1500000 };

struct map {
    uint64_t stamps[MAP_KEYS]; /* 0: the key does not exist */
    /* For snapshots. */
    uint64_t position;      /* the `to` of the last stream */
    bool changed[MAP_KEYS]; /* the keys of the next increment */
    enum { MAP_WORKS, MAP_FAILS, MAP_SEEKS } manner;
};

/* Give n serials in a row the same text, so that some files compress. */
void map_repeat_values(unsigned n);
uint64_t map_stamp(uint32_t serial, uint32_t size);
/* The size of a key with this value; 0 for the stamp 0. */
uint64_t map_stamp_bytes(uint64_t stamp);
/* The results are valid until the next call. */
const char *map_key(unsigned key);
const char *map_value(uint64_t stamp);
/* Prints the first difference. */
bool map_equals(const struct map *found, const struct map *expected);

int map_apply(void *map, uint8_t op, const char *key, const char *value);
int map_keys(void *map, char ***keys, int *count);
int map_get(void *map, const char *key, char **value);
int map_save(void *map, FILE *f);
int map_save_changes(void *map, FILE *f, uint64_t from, uint64_t to);
int map_load(void *map, FILE *f); /* also for an increment */

#endif
