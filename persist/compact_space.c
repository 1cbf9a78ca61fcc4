/* Reserves disk space for compaction.
 *
 * Compaction frees space, so it must work on a full disk. dir/reserve is a file
 * of zeroes with the memory limit of a run or the size of a segment, whichever
 * is less. It is created when PLENTY times its size is free, and deleted when a
 * compaction lacks space. If there is still too little, runs are smaller
 * (compact.c). */
#include "persist/compact.h"

#include <inttypes.h>
#include <stdio.h>

enum { MARGIN_BYTES = 256 * 1024, PLENTY = 4 };

static void reserve_path(const struct wal_private *w,
                         char out[WAL_PATH_MAX + 32])
{
    (void)snprintf(out, WAL_PATH_MAX + 32, "%s/reserve", w->dir);
}

static uint64_t reserve_bytes(const struct wal_private *w)
{
    uint64_t run = w->compaction.limits.memory_bytes;
    uint64_t file = wal_option_get(w, WAL_OPTION_FILE_SIZE);

    return run < file ? run : file;
}

static uint64_t free_bytes(const struct wal_private *w)
{
    uint64_t bytes = 0;

    return file_free_bytes(w->dir, &bytes) == 0 ? bytes : 0;
}

static uint64_t reserved(const struct wal_private *w)
{
    char path[WAL_PATH_MAX + 32];
    struct file *f;
    uint64_t bytes = 0;

    reserve_path(w, path);
    if (file_open(path, FILE_READ, &f) != 0) {
        return 0;
    }
    if (file_size(f, &bytes) != 0) {
        bytes = 0;
    }
    file_close(f);
    return bytes;
}

uint64_t compact_space_free(struct wal_private *w)
{
    uint64_t bytes = free_bytes(w) + reserved(w);

    return bytes > MARGIN_BYTES ? bytes - MARGIN_BYTES : 0;
}

int compact_space_take(struct wal_private *w, uint64_t bytes,
                       struct err_info *info)
{
    char path[WAL_PATH_MAX + 32];

    if (free_bytes(w) >= bytes + MARGIN_BYTES) {
        return 0;
    }
    reserve_path(w, path);
    w->compaction.gave_reserve =
        file_unlink(path) == 0 || w->compaction.gave_reserve;
    if (free_bytes(w) >= bytes + MARGIN_BYTES) {
        return 0;
    }
    return err_set(info, ERR_NOSPACE,
                   "cannot compact %s: it needs %" PRIu64
                   " bytes on the device; free some",
                   w->dir, bytes);
}

void compact_space_keep(struct wal_private *w)
{
    char path[WAL_PATH_MAX + 32];
    uint64_t bytes = reserve_bytes(w);
    struct file *f;
    int rv;

    if (reserved(w) >= bytes || free_bytes(w) < PLENTY * bytes) {
        return;
    }
    reserve_path(w, path);
    rv = file_open(path, FILE_WRITE | FILE_CREATE, &f);
    if (rv != 0) {
        return;
    }
    rv = file_fill(f, 0, bytes, 0);
    file_close(f);
    if (rv != 0) {
        (void)file_unlink(path); /* reserved() would count a partial file */
    } else {
        w->compaction.gave_reserve = false;
    }
}
