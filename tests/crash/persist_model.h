/* The model of the persistence library that its crash tests share.
 *
 * Operation i of a writer, counted from 1, sets or deletes a key; key and value
 * follow from i. After a crash a directory is valid if it holds, for each
 * writer, the state after n of its operations, durable <= n <= appended.
 *
 * Streams: a chain of snapshots ends at a sequence, and the text of each stream
 * follows from its sequence. */
#ifndef TESTS_CRASH_PERSIST_MODEL_H
#define TESTS_CRASH_PERSIST_MODEL_H

#include <stdbool.h>
#include <stdint.h>

#include "persist/internal.h"

enum { MODEL_WRITERS_MAX = 4, MODEL_KEYS_MAX = 301, MODEL_VALUE_MAX = 4000 };

/* Zeroed memory is a writer that has done nothing. */
struct persist_model {
    uint64_t durable;   /* operations that must be there */
    uint64_t appended;  /* operations that may be there */
    uint32_t writer;    /* has keys of its own; below MODEL_WRITERS_MAX */
    uint32_t n_keys;    /* 0: 7; 5 must not divide it */
    uint32_t value_max; /* bytes; 0: 2600 */
};

/* Errors of all functions have a message; ERR_CORRUPT: the recovered data is
 * wrong.
 *
 * Open a log of 64 KiB segments without threads, whose clock advances by 10 ms
 * at each reading, so that retries come at once. */
int persist_model_open(wal_t *wal, const char *dir, bool sync,
                       struct err_info *info);
/* Append the next operation; `durable` is left to the caller. */
int persist_model_append(struct persist_model *m, wal_t *wal,
                         struct err_info *info);
/* Replay and compare. The writers continue with the recovered state:
 * durable is the least number of operations with that state; appended the
 * same, or the largest if `range`. */
int persist_model_check(struct persist_model *writers, unsigned n, wal_t *wal,
                        bool range, struct err_info *info);
/* Compact with the state after `appended` operations of the only writer. */
int persist_model_compact(struct persist_model *m, wal_t *wal,
                          struct err_info *info);
/* Merge the files of the chain from `first` on. */
int persist_model_merge(wal_t *wal, unsigned first, struct err_info *info);
/* The script: appends under two policies, both compactions, a merge and a
 * replay. Ends at the first error. */
int persist_model_play(struct persist_model *m, const char *dir,
                       struct err_info *info);

/* Open log and snapshot as persist_init does, but without threads. */
int together_open(persist_state_t *p, const char *dir, struct err_info *info);
/* As persist_model_check, and then load the snapshot and its increments. */
int together_check(struct persist_model *m, persist_state_t *p, bool range,
                   struct err_info *info);
/* The script for root/wal: snapshots of unsynced operations, deletions of their
 * keys, both compactions, and a backup to root/copy. */
struct together_model {
    struct persist_model log, copy;
    uint64_t has_copy; /* wal_backup has succeeded */
};
int together_play(struct together_model *m, const char *root,
                  struct err_info *info);
/* Check that root/copy is complete, or is refused if it need not be. */
int together_check_copy(const struct together_model *m, const char *root,
                        struct err_info *info);

/* Whether a file belongs into a directory that was opened after a crash. */
bool persist_model_explains(const char *path);

struct stream_model {
    uint64_t durable; /* the chain ends here */
    uint64_t created; /* or here */
};
int stream_model_base(struct stream_model *m, snapshot_t *snap, uint64_t to,
                      struct err_info *info);
int stream_model_increment(struct stream_model *m, snapshot_t *snap,
                           uint64_t to, struct err_info *info);
/* Load base and increments; *at is where they end, 0: there is no base. */
int stream_model_load(snapshot_t *snap, uint64_t *at, struct err_info *info);

#endif
