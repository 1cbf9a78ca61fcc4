/* Helpers for tests of the library on a disk that becomes full. They run in the
 * thread of the test, and fail it on an unexpected error. */
#ifndef TESTS_CRASH_FULL_DISK_H
#define TESTS_CRASH_FULL_DISK_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "persist/compact.h"
#include "tests/lib/small_disk.h"

enum {
    POLL_US = 200,
    POLLS_MAX = 200000,
    MIB = 1 << 20,
    LEAST = 8 * MIB /* the smallest reserve */
};

extern struct small_disk disk;
extern bool hides_limit; /* atomic; the size of the disk acts as a quota */
/* As btrfs: the free space shows changes of log and chain only after a request
 * to commit. Returns how many such requests there were since the last call. */
unsigned lag_free_space(bool is_on);

/* Callbacks: a store that fails, one with 2,000 keys, and one with one key. */
int no_keys(void *engine, char ***keys, int *count);
int many_keys(void *engine, char ***keys, int *count);
int one_key(void *engine, char ***keys, int *count);
/* 20,000 random bytes, by the number in the key. */
int large_value(void *engine, const char *key, char **value);
int small_value(void *engine, const char *key, char **value); /* "value" */
/* Set key-i to its large_value. */
int append_random(wal_t *wal, unsigned i);
/* A string of this length; the caller frees it. */
char *value_of(size_t size);
/* Open the folder `data`, where only a full disk makes a compaction due. */
void open_data(wal_t *wal);
/* Wait until the log prepares no file. */
void await_jobs(wal_t *wal);
/* The first sequence that the log still has. */
uint64_t first_seq(wal_t *wal);
/* 0 if there is none. */
uint64_t reserve_size(void);
/* Wait until the size of the reserve is in this range. */
void await_reserve(uint64_t min, uint64_t max);
/* Overwrite a few keys on volumes or under quotas of 4 to 70 MiB. */
void overwrite_on_volumes(bool is_quota);
/* Remove the filler and the quota. */
int volume_teardown(void **state);

#define volume_test(f) cmocka_unit_test_teardown(f, volume_teardown)

#endif
