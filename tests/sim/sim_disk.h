/* The simulated disk of one node: the visible content, and what a power failure
 * would leave of it.
 *
 * Model. A file has visible content and a list of changes that are not durable;
 * file_sync empties the list. A power failure loses, keeps or tears (by
 * 512-byte sectors) each unsynced write, in any combination: a later write may
 * survive an earlier one, and the size may be ahead of the data, which then
 * reads as zeroes. A name (create, unlink, rename, mkdir) is durable only after
 * file_sync_dir of its directory. Until then a power failure keeps or loses it,
 * and an operation that depends on a lost name is lost too. A rename is atomic.
 * Queued durable writes (file_queue_write) are durable when they complete; in
 * flight they count as unsynced, and one of their sectors may be left with
 * garbage. A process crash keeps everything visible, as the page cache does; a
 * later power failure can still take it.
 *
 * A write whose sync failed may be visible until file_drop_cache or
 * evicts_cache drop it; a later sync does not save it.
 *
 * Failpoints: hooks.operation is called before and after each operation and may
 * call sim_disk_freeze. From then on every operation fails without effect,
 * until sim_disk_crash decides what survives.
 *
 * Assumption: synced data that is not being overwritten stays intact, except
 * for requested corruption. */
#ifndef TESTS_SIM_SIM_DISK_H
#define TESTS_SIM_SIM_DISK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/file.h"
#include "tests/sim/sim_clock.h"
#include "tests/sim/sim_random.h"
#include "tests/sim/sim_volume.h"

enum { SIM_DISKS_MAX = 9, SIM_SECTOR = 512 };

enum sim_disk_operation {
    SIM_DISK_CREATE = 1,
    SIM_DISK_WRITE = 2,
    SIM_DISK_SYNC = 4,
    SIM_DISK_TRUNCATE = 8,
    SIM_DISK_FILL = 16,
    SIM_DISK_RENAME = 32,
    SIM_DISK_UNLINK = 64,
    SIM_DISK_SYNC_DIR = 128,
    SIM_DISK_SUBMIT = 256,   /* a durable write was handed over */
    SIM_DISK_COMPLETE = 512, /* and became durable */
    SIM_DISK_READ =
        1024,           /* changes nothing; reported after the operation only */
    SIM_DISK_ANY = 1023 /* that changes something */
};

struct sim_disk_hooks {
    void *ctx;
    /* Around each operation that changes the disk; path is the new name of a
     * rename. NULL: none. */
    void (*operation)(void *ctx, enum sim_disk_operation operation,
                      const char *path, bool after);
    /* A fill has written its zeroes and not synced them: the one place in the
     * middle of an operation where more is unsynced than around it. */
    void (*half_done)(void *ctx);
    /* Completions can be reaped. */
    void (*completed)(void *ctx);
    /* The code above broke the rules of file.h. */
    void (*misuse)(void *ctx, const char *text);
};

struct sim_disk_stats {
    uint64_t n_operations;
    uint64_t n_syncs;
    uint64_t n_lost, n_torn; /* unsynced writes at power failures */
    uint64_t n_names_lost;
    uint64_t n_spoiled; /* sectors left with garbage */
    uint64_t n_errors_injected;
    uint64_t n_without_space, n_over_quota; /* refused operations */
    uint64_t n_snapshots_refused; /* of these, writes to a snapshot's files */
    uint64_t n_measured;          /* calls of file_free_bytes */
};

struct sim_disk_name; /* sim_disk.c */
struct sim_disk_change;
struct sim_disk_transfer;

struct sim_disk {
    unsigned id;
    struct sim_random random;
    struct sim_clock *clock;
    struct sim_disk_hooks hooks;
    struct sim_disk_stats stats;
    char boot_id[FILE_BOOT_ID_SIZE];

    /* Faults and speed; changed at any time. */
    size_t alignment;
    uint64_t capacity_bytes;
    struct sim_volume *volume; /* instead of that; or NULL */
    uint64_t write_us_min, write_us_max;
    uint64_t delay_us;       /* that a sickness adds to each queued write */
    uint64_t sync_us;        /* what a queued sync takes beyond that */
    uint64_t stall_until_us; /* nothing completes before */
    uint64_t durable_us;     /* added to each queued sync and durable write */
    bool hangs;              /* nothing completes until this is cleared */
    bool evicts_cache;       /* between two processes, at random */
    bool lose_all; /* a power failure keeps nothing that was not synced */
    unsigned fail_writes; /* as many queued writes end in EIO */
    unsigned fail_syncs;  /* as many file_sync end in EIO */
    unsigned fail_reads;
    unsigned fail_reads_after; /* number of reads that succeed before */

    bool frozen;
    uint64_t used_bytes;
    /* Names as programs see them, names that a power failure leaves, and the
     * changes between the two, oldest first. */
    struct sim_disk_name *live;
    size_t n_live;
    struct sim_disk_name *durable;
    size_t n_durable;
    struct sim_disk_change *changes;
    size_t n_changes;
    struct sim_disk_transfer *transfers; /* queued writes in flight */
    uint64_t n_transfers;
};

/* Make the disk of node `id` (1 .. SIM_DISKS_MAX): paths below "/n<id>" go to
 * it. One disk of a number at a time in the process. */
void sim_disk_init(struct sim_disk *d, unsigned id,
                   const struct sim_random *random, struct sim_clock *clock,
                   const struct sim_disk_hooks *hooks);
void sim_disk_close(struct sim_disk *d);

/* The node of this disk runs now: what has no path (file_boot_id) is its. */
void sim_disk_select(struct sim_disk *d);

/* From now on nothing reaches the disk and every call fails. */
void sim_disk_freeze(struct sim_disk *d);
/* Call it after the process has closed its files: decide what survives, thaw.
 */
void sim_disk_crash(struct sim_disk *d, bool power_failure);
/* Remove everything: a replaced disk. */
void sim_disk_wipe(struct sim_disk *d);

/* Flip a bit of the durable content of a file (silent corruption). False: no
 * such byte.
 */
bool sim_disk_flip_bit(struct sim_disk *d, const char *path, uint64_t offset,
                       unsigned bit);
/* Files that are there; the path and size of the i-th. */
size_t sim_disk_n_files(const struct sim_disk *d);
const char *sim_disk_file(const struct sim_disk *d, size_t i, uint64_t *size);
/* A byte of a file as programs see it; -1: no such byte. */
int sim_disk_byte(const struct sim_disk *d, const char *path, uint64_t offset);

#endif
