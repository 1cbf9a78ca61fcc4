/* Identity and lock of a data directory: data_dir/identity and data_dir/LOCK.
 *
 * The first start writes the identity before any other file. Later starts read
 * it, and options that contradict it are refused.
 *
 * Layout (little-endian): "CKVIDEN\n" | u32 version | u32 size of membership |
 * cluster id 16 | u64 node id | instance id 16 | membership | history |
 * u64 XXH3-64 of everything before
 * history: u64 name | u64 restored_ms | u32 flags | u32 n | n * u64 founder
 * An identity without a name has no history, and is written as version 1.
 * Version 3 has the layout of version 1, and means has_batches. Version 4 also
 * means has_large_frames. */
#ifndef RAFTLOG_IDENTITY_H
#define RAFTLOG_IDENTITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/err.h"
#include "util/file.h"

enum {
    IDENTITY_VERSION = 4,
    IDENTITY_CLUSTER_ID_SIZE = 16,
    IDENTITY_INSTANCE_ID_SIZE = 16,
    IDENTITY_MEMBERSHIP_MAX = 64 * 1024,
    IDENTITY_FIXED_SIZE = 8 + 4 + 4 + 16 + 8 + 16,
    IDENTITY_FOUNDERS_MAX = 16,
    IDENTITY_SIZE_MAX = IDENTITY_FIXED_SIZE + IDENTITY_MEMBERSHIP_MAX + 24 +
                        8 * IDENTITY_FOUNDERS_MAX + 8
};

enum {
    /* The log is being replaced by a new one; it contains nothing. */
    IDENTITY_NEW_LOG = 1,
    IDENTITY_MET_CLUSTER = 2, /* while it was empty: it founds none */
    IDENTITY_REPLACEMENT = 4, /* its number had another directory before */
    IDENTITY_RESTORED = 8     /* and has not served yet */
};

/* While this folder of the data directory exists, `concordctl salvage` has not
 * finished, and the node must not start. */
#define IDENTITY_SALVAGE_FOLDER "salvaging"

/* How a node came into its cluster. */
struct identity_history {
    uint64_t name;        /* hash of the cluster's name; 0: no history */
    uint64_t restored_ms; /* when the cluster was restored; 0: never */
    uint32_t flags;
    uint32_t n_founders; /* 0: this node is none of them */
    uint64_t founders[IDENTITY_FOUNDERS_MAX];
};

struct identity {
    uint8_t cluster_id[IDENTITY_CLUSTER_ID_SIZE];
    uint64_t node_id; /* in `wanted`, 0: any */
    uint8_t instance_id[IDENTITY_INSTANCE_ID_SIZE];
    /* The members at the first start, in the caller's format. */
    char membership[IDENTITY_MEMBERSHIP_MAX];
    struct identity_history history; /* with it, cluster_id may be zeros */
    /* Only in the embedded library, which has no history: the directory may
     * hold batches, and zero bytes in keys and values. */
    bool has_batches;
    /* Its log may also hold compressed frames above FRAME_RAW_BYTES_PORTABLE.
     */
    bool has_large_frames;
};

/* out has IDENTITY_SIZE_MAX bytes, of which *size are used. */
void identity_encode(const struct identity *id, uint8_t *out, size_t *size);
/* Errors: ERR_CORRUPT, ERR_VERSION. */
int identity_decode(const void *data, size_t size, struct identity *out);

/* Read the identity of data_dir, and change nothing there. info may be NULL.
 * Errors: those of file_path, file_read_all and identity_decode. */
int identity_read(const char *data_dir, struct identity *out,
                  struct err_info *info);

/* Read the identity of data_dir into *found. If there is none, write and return
 * `wanted`, whose ids must be set, and set *created; else only its node_id is
 * checked. `wanted` and `found` may be the same. Errors: ERR_CLUSTER the
 * directory of another node; ERR_INVALID there is no identity and `wanted` has
 * no ids, or log/ has only files of another program; ERR_CORRUPT damaged, or
 * missing although a log exists; ERR_VERSION; ERR_NOSPACE; ERR_ACCESS; ERR_IO.
 */
int identity_open(const char *data_dir, const struct identity *wanted,
                  struct identity *found, bool *created, struct err_info *info);

/* Write or replace the identity. Errors: ERR_NOMEM; those of file_replace. */
int identity_write(const char *data_dir, const struct identity *id,
                   struct err_info *info);

/* Lock data_dir until the caller closes *out. Errors: ERR_LOCKED, ERR_ACCESS,
 * ERR_IO. */
int identity_lock(const char *data_dir, struct file **out,
                  struct err_info *info);

#endif
