/* The model of the library's batches that their crash tests share.
 *
 * Batch i, counted from 1, has the sequence i. It sets and deletes several
 * keys, one of them twice; keys and values have zero bytes, and follow from i.
 * A directory is valid if it holds the state after exactly wal_last_seq
 * batches.
 *
 * Errors have a message; ERR_CORRUPT: the recovered data is wrong. */
#ifndef TESTS_CRASH_BATCH_MODEL_H
#define TESTS_CRASH_BATCH_MODEL_H

#include "tests/crash/persist_model.h"

enum { BATCH_VALUE_MAX = 1500 };

/* Zeroed memory is a program that has done nothing. */
struct batch_model {
    uint64_t durable;  /* batches that must be there */
    uint64_t appended; /* batches that may be there */
    uint64_t copied;   /* batches in the backup, once it is complete */
    uint64_t has_retained, has_released; /* compacted segments, in the script */
};

/* Write the stamp, then bytes that do not compress. Returns the size. */
size_t batch_model_value(uint64_t stamp, uint8_t out[BATCH_VALUE_MAX]);
/* Append the next batch, and update `durable`. errno is that of the call. */
int batch_model_append(struct batch_model *m, wal_t *wal,
                       struct err_info *info);
/* Replay and compare. The model continues with the recovered state. */
int batch_model_check(struct batch_model *m, wal_t *wal, struct err_info *info);
/* The script for root/wal: batches under two policies, compactions with little
 * memory, retention, and a backup to root/copy. Ends at the first error. */
int batch_model_play(struct batch_model *m, const char *root,
                     struct err_info *info);
/* Open and check both directories of that script. Directories with batches must
 * have the identity that older releases refuse. */
int batch_model_check_played(struct batch_model *m, const char *root,
                             struct err_info *info);

#endif
