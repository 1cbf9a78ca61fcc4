/* File I/O layer. All storage system calls go through this header, so that the
 * simulator can replace them with simulated disks.
 *
 * Functions return 0 or a negative code of err.h (ERR_NOTFOUND, ERR_EXISTS,
 * ERR_NOSPACE, ERR_ACCESS, ERR_LOCKED, ERR_NOMEM, ERR_FILES, else ERR_IO) and
 * leave errno set. They handle EINTR and short transfers.
 *
 * Thread: any. One thread at a time uses a struct file, except that
 * file_read_at, file_size and file_is_deleted may run at any time. */
#ifndef UTIL_FILE_H
#define UTIL_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct file;

enum {
    FILE_READ = 1,      /* open for reading */
    FILE_WRITE = 2,     /* open for writing (and reading) */
    FILE_CREATE = 4,    /* create if missing */
    FILE_EXCLUSIVE = 8, /* with FILE_CREATE: ERR_EXISTS if it exists */
    FILE_DIRECT = 16,   /* bypass the page cache if the file system can */
    /* With FILE_CREATE: turn off copy-on-write for a new file if the file
     * system can, so that overwriting it needs no free space. */
    FILE_IN_PLACE = 32
};

enum { FILE_TYPE_FUSE = 0x65735546 }; /* f_type of statfs */

/* The caller closes *out. */
int file_open(const char *path, unsigned flags, struct file **out);
void file_close(struct file *f); /* NULL is allowed */

/* Read up to size bytes at offset; *n_read is short only at end of file. */
int file_read_at(struct file *f, void *buf, size_t size, uint64_t offset,
                 size_t *n_read);
/* Write size bytes at offset; durable after file_sync. */
int file_write_at(struct file *f, const void *buf, size_t size,
                  uint64_t offset);
/* fdatasync. The caller must not retry after a failure: the kernel reports an
 * error once, and the content of unsynced pages is unknown. */
int file_sync(struct file *f);
/* Wait until the disk has taken the earlier ranges of this function, and start
 * writing this one. Nothing becomes durable. Errors: as file_sync, which may
 * not report them again. */
int file_write_back(struct file *f, uint64_t offset, uint64_t size);
int file_size(struct file *f, uint64_t *size);
int file_truncate(struct file *f, uint64_t size);
/* Write zeroes from offset to offset + size and sync, so that later direct
 * writes do not allocate blocks. No write is larger than part_bytes, unless
 * that is 0. After ERR_NOSPACE the file is partly filled. */
int file_fill(struct file *f, uint64_t offset, uint64_t size,
              uint64_t part_bytes);
/* Reserve size bytes for an empty file, which then reads as zeroes, and sync.
 * Faster than file_fill, but each durable write also syncs metadata. */
int file_reserve(struct file *f, uint64_t size);
/* Whether the file is known to have no name any more. */
bool file_is_deleted(const struct file *f);
/* Ask the kernel to drop the file's cached pages. */
void file_drop_cache(struct file *f);

int file_rename(const char *from, const char *to);
int file_unlink(const char *path);
/* If a program sets it, it replaces the system calls of these two, and returns
 * what they do. to: NULL for unlink. */
extern int (*file_guard)(const char *from, const char *to);
int file_make_dir(const char *path); /* 0 also if the directory exists */
/* If the mode of the directory `source` keeps its group out, do the same for
 * `copy`. The files of this layer are never open to other users. */
int file_restrict_dir(const char *copy, const char *source);
/* Make names durable. Also returns 0 if the file system has no such call, which
 * file_refuses_dir_sync tells; names are then as durable as it makes them. */
int file_sync_dir(const char *path);
bool file_refuses_dir_sync(const char *path);
int file_exists(const char *path, bool *out);
/* Call cb with each name in the directory except "." and "..", in any order.
 * Stops at the first result of cb that is not 0, and returns it. */
typedef int (*file_list_cb)(void *ctx, const char *name);
int file_list(const char *path, file_list_cb cb, void *ctx);
/* Create and lock a file until file_close or the end of the process. Errors:
 * ERR_LOCKED by another user. */
int file_lock(const char *path, struct file **out);
/* Bytes that this process can use on the file system of path. Errors: ERR_IO
 * also if it reports no size. */
int file_free_bytes(const char *path, uint64_t *out);
/* Wait until file_free_bytes counts the files that were synced or deleted. */
void file_settle_space(const char *dir);
/* The kernel's id of the current boot, NUL-terminated. */
enum { FILE_BOOT_ID_SIZE = 37 };
int file_boot_id(char out[FILE_BOOT_ID_SIZE]);

/* dir/name into out. Errors: ERR_INVALID too long. */
enum { FILE_PATH_MAX = 4096 };
int file_path(char out[FILE_PATH_MAX], const char *dir, const char *name);
/* The same in new memory; the caller frees it. NULL: out of memory. */
char *file_path_new(const char *dir, const char *name);

/* A path that leads to this directory even after it was renamed, until the
 * caller closes *pin. Errors: ERR_NOTFOUND also if /proc is not mounted. */
#define FILE_PIN_PREFIX "/proc/thread-self/fd/"
int file_pin_dir(const char *dir, struct file **pin, char out[FILE_PATH_MAX]);

/* Replace a small file atomically and durably: write path.tmp, sync it, rename
 * it, sync the directory. */
int file_replace(const char *path, const void *data, size_t size);
/* The same with further flags of file_open. *may_be_new tells whether path can
 * lead to the new file, which is possible after an error too. */
int file_replace_with(const char *path, unsigned flags, const void *data,
                      size_t size, bool *may_be_new);
/* Create a directory if it is missing, and sync its parent in any case: an
 * earlier process may have been killed between the two steps. An existing
 * directory whose parent is not readable is accepted without the sync. */
int file_make_dir_durable(const char *path);
/* Move dir/name to to_dir, without a sync. If the name is taken there, the file
 * becomes name~1, name~2 and so on; only name~99 is ever replaced. */
int file_move_aside(const char *dir, const char *name, const char *to_dir);
/* Read a file of at most size_max bytes; the caller frees *out, in which a NUL
 * follows the content. Errors: ERR_TOOBIG. */
int file_read_all(const char *path, size_t size_max, void **out, size_t *size);

/* Whether dir/name is known not to exist. */
bool file_is_missing(const char *dir, const char *name);
/* As file_drop_cache, so that the next read of dir/name reaches the device. */
void file_evict(const char *dir, const char *name);

/* Alignment in bytes that buffers, offsets and sizes of direct writes need in
 * this directory: STATX_DIOALIGN if the kernel reports it, else 4096. */
int file_direct_alignment(const char *dir, size_t *out);
/* Memory for direct reads and writes. The caller frees it with the same size;
 * NULL is allowed there. NULL: out of memory. */
void *file_buffer_new(size_t size);
void file_buffer_free(void *buffer, size_t size);

/* ---- asynchronous writes --------------------------------------------------
 *
 * A thread executes writes and syncs in the order of submission.
 *
 * Calling sequence: file_queue_new; file_queue_write and file_queue_sync; when
 * file_queue_fd is readable, file_queue_reap until it returns false;
 * file_queue_free. One thread uses a queue. */
struct file_queue;

struct file_completion {
    void *tag;    /* of the operation */
    int status;   /* 0 or a negative code */
    int os_error; /* errno value of a failure */
    /* Measured by the thread, so a busy owner does not add to it. */
    uint64_t duration_us;
};

enum { FILE_QUEUE_DEPTH_MAX = 4 }; /* submitted and not yet reaped */

/* Errors: ERR_NOMEM, ERR_IO. */
int file_queue_new(struct file_queue **out);
/* Complete all operations, then free. NULL is allowed. */
void file_queue_free(struct file_queue *q);
/* Readable if there are completions, and sometimes without one. -1 in the
 * simulator, which calls the owner. */
int file_queue_fd(const struct file_queue *q);
/* Start a write. buf (from file_buffer_new) and f are retained until its
 * completion is reaped. A durable write is on disk when it completes; any other
 * survives the end of the process, but a power failure can undo parts of it.
 * After a failure, all later operations fail without accessing the disk. */
void file_queue_write(struct file_queue *q, struct file *f, const void *buf,
                      size_t size, uint64_t offset, bool durable, void *tag);
/* Start a sync; when it completes, all earlier writes to f are durable. */
void file_queue_sync(struct file_queue *q, struct file *f, void *tag);
/* Whether the thread has not finished all operations, reaped or not. */
bool file_queue_is_busy(const struct file_queue *q);
/* Take the next completion; false: there is none. */
bool file_queue_reap(struct file_queue *q, struct file_completion *out);
/* Wait until file_queue_fd is readable. Errors: ERR_AGAIN after timeout_ms. */
int file_queue_wait(struct file_queue *q, int timeout_ms);
/* While on, new operations do not wake the thread: the next file_queue_wait
 * executes them instead, without a time limit. Reap after that call, because
 * file_queue_fd does not report them. */
void file_queue_set_awaited(struct file_queue *q, bool is_awaited);

#endif
