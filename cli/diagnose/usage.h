/* Measures the keys of a cluster or backup for the verb usage.
 *
 * Each database lists its keys in byte order, so a group is complete when the
 * next one begins. Only the largest groups are kept, and their sums are exact.
 * All functions block. */
#ifndef CLI_DIAGNOSE_USAGE_H
#define CLI_DIAGNOSE_USAGE_H

#include "cli/backup/load/state.h"
#include "cli/data/transfer.h"
#include "cli/diagnose/tally.h"
#include "node/resp/buffer.h"

/* The sums of a row; USAGE_EXPIRING is the part of the bytes that expires. */
enum usage_sum { USAGE_BYTES, USAGE_KEYS, USAGE_EXPIRING };

enum { USAGE_TYPE_MAX = 16 };

struct usage {
    /* The caller sets these, and zeroes the rest. */
    const struct invocation *in;
    struct transfer transfer;  /* has the exit code and the error */
    struct tally groups, keys; /* with their capacities */

    double total[TALLY_SUMS];
    uint64_t n_groups;
    /* What counts against --memory-max; 0 unless all keys of a node are read.
     */
    uint64_t node_bytes;
    bool is_incomplete;  /* the user may not select a database that has keys */
    struct state backup; /* its store is NULL for a cluster */
    unsigned db;         /* that is being read */
    struct buffer group; /* the name of the present group */
    double group_sums[TALLY_SUMS];
};

/* Fill and sort the tallies. The first continues on another node after a
 * failure. The second prints its own errors. */
void usage_read_cluster(struct usage *u);
void usage_read_backup(struct usage *u);

/* Find the type of a key, and return its bytes if it is a string, or else its
 * elements. If the key has been deleted since, the type is "none". */
uint64_t usage_describe(struct usage *u, const struct tally_row *key,
                        char type[USAGE_TYPE_MAX]);

void usage_close(struct usage *u);

#endif
