/* Blocking storage system calls. Functions that combine them are in
 * file_whole.c, asynchronous writes in file_queue.c. */
#include "util/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "util/err.h"
#include "util/file_private.h"
#include "util/memory.h"

enum {
    DIRECT_ALIGNMENT_DEFAULT = 4096,
    DIRECT_ALIGNMENT_MIN = 512,
    FILL_CHUNK = 1024 * 1024,
    /* Larger buffers are mapped instead of allocated from the heap, which
     * buffers of several MiB fragment: the process then keeps several times the
     * memory in use. */
    BUFFER_PAGES_MIN = 128 * 1024,
    FILE_MODE = 0640,
    DIR_MODE = 0750
};

/* The code for errno; never 0. */
static int last_error(void)
{
    return errno != 0 ? err_from_errno(errno) : ERR_IO;
}

/* Whether errno says that the file system lacks the call. */
static bool is_unsupported(void)
{
    return errno == EINVAL || errno == EOPNOTSUPP || errno == ENOSYS;
}

/* Text for a closed stdout or stderr must not reach a file. Reads and writes of
 * the placeholders fail as before. */
static void occupy_standard_fds(void)
{
    int fd;

    do {
        fd = open("/", O_PATH | O_CLOEXEC);
    } while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0) {
        close(fd);
    }
}

static int open_fd(const char *path, int flags)
{
    int fd;

    occupy_standard_fds();
    do {
        fd = open(path, flags | O_CLOEXEC, FILE_MODE);
    } while (fd < 0 && errno == EINTR);
    return fd;
}

/* Close and keep errno, which may report an earlier failure. */
static void close_fd(int fd)
{
    int saved = errno;
    close(fd);
    errno = saved;
}

/* -1: unknown. */
static long count_links(int fd)
{
    struct stat st;

    return fstat(fd, &st) == 0 ? (long)st.st_nlink : -1;
}

static int wrap_fd(int fd, struct file **out)
{
    struct file *f = malloc(sizeof *f);

    if (f == NULL) {
        close_fd(fd);
        errno = ENOMEM;
        return ERR_NOMEM;
    }
    *f = (struct file){.fd = fd, .had_links = count_links(fd) > 0};
    *out = f;
    return 0;
}

/* btrfs takes the flag only while the file is empty. Most other file systems
 * refuse it, and do not need it. */
static void disable_copy_on_write(int fd)
{
    int flags = 0;

    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0) {
        /* A compressed file is always copied. */
        flags = (flags & ~(FS_COMPR_FL | FS_NOCOMP_FL)) | FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
    }
}

/* FUSE and some shares accept RWF_DSYNC and pass it to a server that may ignore
 * it, so all file systems but these get an fdatasync instead. */
static bool obeys_dsync(uint32_t type)
{
    static const uint32_t types[] = {
        0xef53 /* ext4 */,        0x58465342 /* XFS */,
        0x9123683e /* btrfs */,   0x2fc12fc1 /* ZFS */,
        0xf2f52010 /* F2FS */,    0xca451a4e /* bcachefs */,
        0x794c7630 /* overlay */, 0x01021994 /* tmpfs */};

    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        if (type == types[i]) {
            return true;
        }
    }
    return false;
}

/* 0: unknown. */
static uint32_t file_system_type(int fd)
{
    struct statfs st;

    return fstatfs(fd, &st) == 0 ? (uint32_t)st.f_type : 0;
}

/* Some file systems accept O_DIRECT at open, and refuse each transfer with
 * EINVAL, which transfers nothing. Return whether to repeat the transfer. */
static bool falls_back_to_cache(int fd)
{
    int saved = errno;
    int flags = saved == EINVAL ? fcntl(fd, F_GETFL) : -1;
    bool is_cached = flags >= 0 && fcntl(fd, F_SETFL, flags & ~O_DIRECT) == 0;

    errno = saved;
    return is_cached;
}

/* Returns -1 with EINVAL if the file system has no direct I/O. The server of a
 * FUSE file system, such as mergerfs, passes O_DIRECT on to its own files with
 * buffers that are not aligned, and keeps the flag after fcntl. */
static int open_direct(const char *path, int flags)
{
    int fd = open_fd(path, flags | O_DIRECT);

    if (fd >= 0 && file_system_type(fd) == FILE_TYPE_FUSE) {
        close_fd(fd);
        errno = EINVAL;
        return -1;
    }
    return fd;
}

int file_open(const char *path, unsigned flags, struct file **out)
{
    int system_flags = (flags & FILE_WRITE) ? O_RDWR : O_RDONLY;
    int fd, rv;

    if (flags & FILE_CREATE) {
        system_flags |= O_CREAT;
    }
    if (flags & FILE_EXCLUSIVE) {
        system_flags |= O_EXCL;
    }
    if (flags & FILE_DIRECT) {
        fd = open_direct(path, system_flags);
        if (fd >= 0 || errno != EINVAL) {
            goto opened;
        }
        /* The file system has no direct I/O. Some kernels have created the file
         * before they fail, so O_EXCL would fail now. */
        if (flags & FILE_EXCLUSIVE) {
            system_flags &= ~O_EXCL;
        }
    }
    fd = open_fd(path, system_flags);
opened:
    if (fd < 0) {
        return last_error();
    }
    if (flags & FILE_IN_PLACE) {
        disable_copy_on_write(fd);
    }
    rv = wrap_fd(fd, out);
    if (rv == 0 && (flags & FILE_WRITE)) {
        (*out)->has_dsync = obeys_dsync(file_system_type(fd));
    }
    return rv;
}

void file_close(struct file *f)
{
    if (f != NULL) {
        /* A forked child may hold a copy of the descriptor and so the lock. */
        (void)flock(f->fd, LOCK_UN);
        close_fd(f->fd);
        free(f);
    }
}

int file_read_at(struct file *f, void *buf, size_t size, uint64_t offset,
                 size_t *n_read)
{
    uint8_t *to = buf;
    size_t done = 0;
    bool is_cached = false;

    while (done < size) {
        ssize_t n =
            pread(f->fd, to + done, size - done, (off_t)(offset + done));
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0 && !is_cached && falls_back_to_cache(f->fd)) {
            is_cached = true;
            continue;
        }
        if (n < 0) {
            return last_error();
        }
        if (n == 0) {
            break;
        }
        done += (size_t)n;
    }
    *n_read = done;
    return 0;
}

/* FUSE and shares let a signal interrupt a sync, despite SA_RESTART. A failed
 * sync is never retried: it may have dropped dirty pages, and the next call
 * would succeed. So the thread's signals wait. */
int file_private_sync(int (*call)(int), int fd)
{
    sigset_t all, before;
    int error;

    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    error = call(fd) == 0 ? 0 : errno;
    pthread_sigmask(SIG_SETMASK, &before, NULL); /* handlers can set errno */
    errno = error;
    return error;
}

int file_private_write_all(const struct file *f, const void *buf, size_t size,
                           uint64_t offset, bool durable)
{
    struct iovec left = {(void *)(uintptr_t)buf, size};
    int fd = f->fd, flags = durable && f->has_dsync ? RWF_DSYNC : 0;
    bool must_sync = durable && !f->has_dsync, is_cached = false;

    while (left.iov_len > 0) {
        ssize_t n = pwritev2(fd, &left, 1, (off_t)offset, flags);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0 && flags == RWF_DSYNC &&
            (errno == ENOSYS || errno == EOPNOTSUPP)) {
            /* An emulator or sandbox lacks the call. Without flags, the C
             * library falls back to pwritev. */
            flags = 0;
            must_sync = true;
            continue;
        }
        if (n < 0 && !is_cached && falls_back_to_cache(fd)) {
            is_cached = true;
            continue;
        }
        if (n < 0) {
            return errno;
        }
        if (n == 0) {
            return EIO;
        }
        left.iov_base = (uint8_t *)left.iov_base + n;
        left.iov_len -= (size_t)n;
        offset += (uint64_t)n;
    }
    return must_sync ? file_private_sync(fdatasync, fd) : 0;
}

int file_write_at(struct file *f, const void *buf, size_t size, uint64_t offset)
{
    int rv = file_private_write_all(f, buf, size, offset, false);

    if (rv != 0) {
        errno = rv;
    }
    return err_from_errno(rv);
}

int file_sync(struct file *f)
{
    return err_from_errno(file_private_sync(fdatasync, f->fd));
}

int file_write_back(struct file *f, uint64_t offset, uint64_t size)
{
    /* Without the call, or in a sandbox that denies it, file_sync does all. */
    return (sync_file_range(f->fd, 0, (off_t)offset,
                            SYNC_FILE_RANGE_WAIT_BEFORE) == 0 &&
            sync_file_range(f->fd, (off_t)offset, (off_t)size,
                            SYNC_FILE_RANGE_WRITE) == 0) ||
                   errno == ENOSYS || errno == EPERM
               ? 0
               : last_error();
}

int file_size(struct file *f, uint64_t *size)
{
    struct stat st;

    if (fstat(f->fd, &st) != 0) {
        return last_error();
    }
    *size = (uint64_t)st.st_size;
    return 0;
}

int file_truncate(struct file *f, uint64_t size)
{
    int rv;

    do {
        rv = ftruncate(f->fd, (off_t)size);
    } while (rv != 0 && errno == EINTR);
    return rv == 0 ? 0 : last_error();
}

int file_fill(struct file *f, uint64_t offset, uint64_t size,
              uint64_t part_bytes)
{
    size_t chunk = size < FILL_CHUNK ? (size_t)size : FILL_CHUNK;
    uint64_t synced = offset;
    void *zeroes;
    int rv = 0;

    if (size == 0) {
        return file_sync(f);
    }
    if (part_bytes > 0 && part_bytes < chunk) {
        chunk = (size_t)part_bytes;
    }
    zeroes = file_buffer_new(chunk);
    if (zeroes == NULL) {
        errno = ENOMEM;
        return ERR_NOMEM;
    }
    memset(zeroes, 0, chunk);
    if (part_bytes > 0) {
        /* Small writes are slow, and another program could fill the disk during
         * them. If this call fails, the writes report a lack of space. */
        (void)fallocate(f->fd, 0, (off_t)offset, (off_t)size);
    }
    while (size > 0 && rv == 0) {
        size_t n = size < chunk ? (size_t)size : chunk;
        rv = file_write_at(f, zeroes, n, offset);
        offset += n;
        size -= n;
        if (rv == 0 && (size == 0 || offset - synced >= FILL_CHUNK)) {
            /* So no durable write of the log waits for the whole file in the
             * device's queue. */
            synced = offset;
            rv = file_sync(f);
        }
    }
    file_buffer_free(zeroes, chunk);
    return rv;
}

int file_reserve(struct file *f, uint64_t size)
{
    int rv;

    do {
        rv = fallocate(f->fd, 0, 0, (off_t)size);
    } while (rv != 0 && errno == EINTR);
    if (rv != 0) {
        return is_unsupported() ? file_fill(f, 0, size, 0) : last_error();
    }
    return file_sync(f);
}

bool file_is_deleted(const struct file *f)
{
    return f->had_links && count_links(f->fd) == 0;
}

void file_drop_cache(struct file *f)
{
    int saved = errno;
    (void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_DONTNEED);
    errno = saved;
}

int file_rename(const char *from, const char *to)
{
    return (file_guard ? file_guard : rename)(from, to) == 0 ? 0 : last_error();
}

int file_unlink(const char *path)
{
    int rv = file_guard ? file_guard(path, NULL) : unlink(path);

    return rv == 0 ? 0 : last_error();
}

int file_make_dir(const char *path)
{
    struct stat st;

    if (mkdir(path, DIR_MODE) == 0) {
        return 0;
    }
    if (errno == EEXIST && stat(path, &st) == 0) {
        if (S_ISDIR(st.st_mode)) {
            return 0;
        }
        errno = EEXIST;
    }
    return last_error();
}

int file_restrict_dir(const char *copy, const char *source)
{
    const mode_t group = S_IRGRP | S_IXGRP, shared = S_IRWXG | S_IRWXO;
    struct stat from, to;

    if (stat(source, &from) != 0 || stat(copy, &to) != 0) {
        return last_error();
    }
    if ((from.st_mode & group) == group ||
        (to.st_mode & shared & ~from.st_mode) == 0) {
        return 0;
    }
    return chmod(copy, to.st_mode & (from.st_mode | ~shared)) == 0
               ? 0
               : last_error();
}

int file_sync_dir(const char *path)
{
    int fd = open_fd(path, O_RDONLY | O_DIRECTORY);
    int rv = 0;

    /* The caller cannot undo its rename. Without a free descriptor, sync the
     * file system by that of the pin. */
    if (fd < 0 && last_error() == ERR_FILES) {
        if (sscanf(path, FILE_PIN_PREFIX "%d/", &fd) != 1) {
            return ERR_IO; /* not ERR_FILES, after which callers retry */
        }
        return err_from_errno(file_private_sync(syncfs, fd));
    }
    if (fd < 0) {
        return last_error();
    }
    if (file_private_sync(fsync, fd) != 0 && !is_unsupported()) {
        rv = last_error();
    }
    close_fd(fd);
    return rv;
}

bool file_refuses_dir_sync(const char *path)
{
    int fd = open_fd(path, O_RDONLY | O_DIRECTORY);
    bool refuses =
        fd >= 0 && file_private_sync(fsync, fd) != 0 && is_unsupported();

    if (fd >= 0) {
        close_fd(fd);
    }
    return refuses;
}

int file_pin_dir(const char *dir, struct file **pin, char out[FILE_PATH_MAX])
{
    int fd = open_fd(dir, O_RDONLY | O_DIRECTORY);
    struct stat st;

    if (fd < 0) {
        return last_error();
    }
    (void)snprintf(out, FILE_PATH_MAX, FILE_PIN_PREFIX "%d/.", fd);
    if (stat(out, &st) != 0) {
        close_fd(fd);
        return ERR_NOTFOUND;
    }
    return wrap_fd(fd, pin);
}

int file_exists(const char *path, bool *out)
{
    struct stat st;

    if (stat(path, &st) == 0) {
        *out = true;
        return 0;
    }
    if (errno == ENOENT) {
        *out = false;
        return 0;
    }
    return last_error();
}

int file_list(const char *path, file_list_cb cb, void *ctx)
{
    DIR *dir = opendir(path);
    int rv = 0;

    if (dir == NULL) {
        return last_error();
    }
    for (;;) {
        struct dirent *entry;
        errno = 0; /* distinguishes the end from an error */
        entry = readdir(dir);
        if (entry == NULL) {
            rv = err_from_errno(errno);
            break;
        }
        if (strcmp(entry->d_name, ".") == 0 ||
            strcmp(entry->d_name, "..") == 0) {
            continue;
        }
        rv = cb(ctx, entry->d_name);
        if (rv != 0) {
            break;
        }
    }
    closedir(dir);
    return rv;
}

int file_lock(const char *path, struct file **out)
{
    int fd = open_fd(path, O_RDWR | O_CREAT);
    int rv;

    if (fd < 0) {
        return last_error();
    }
    /* flock also excludes a second user in this process, and ends with the
     * process. */
    do {
        rv = flock(fd, LOCK_EX | LOCK_NB);
    } while (rv != 0 && errno == EINTR);
    if (rv != 0) {
        rv = errno == EWOULDBLOCK ? ERR_LOCKED : last_error();
        close_fd(fd);
        return rv;
    }
    return wrap_fd(fd, out);
}

int file_free_bytes(const char *path, uint64_t *out)
{
    struct statvfs st;

    if (statvfs(path, &st) != 0) {
        return last_error();
    }
    if (st.f_blocks == 0) { /* it reports no size, and is not full */
        errno = EIO;
        return ERR_IO;
    }
    *out = (uint64_t)st.f_bavail * (uint64_t)st.f_frsize;
    return 0;
}

/* btrfs counts them when it commits its transaction, by default every 30 s.
 * Other file systems refuse the request. */
void file_settle_space(const char *dir)
{
    int fd = open_fd(dir, O_RDONLY | O_DIRECTORY);
    uint64_t transaction;

    if (fd >= 0) {
        if (ioctl(fd, BTRFS_IOC_START_SYNC, &transaction) == 0) {
            (void)ioctl(fd, BTRFS_IOC_WAIT_SYNC, &transaction);
        }
        close_fd(fd);
    }
}

int file_boot_id(char out[FILE_BOOT_ID_SIZE])
{
    struct file *f = NULL;
    char text[FILE_BOOT_ID_SIZE] = {0};
    size_t n;
    int rv = file_open("/proc/sys/kernel/random/boot_id", FILE_READ, &f);

    if (rv != 0) {
        return rv;
    }
    rv = file_read_at(f, text, FILE_BOOT_ID_SIZE - 1, 0, &n);
    file_close(f);
    if (rv == 0 && n != FILE_BOOT_ID_SIZE - 1) {
        errno = EIO;
        rv = ERR_IO;
    }
    if (rv == 0) {
        memcpy(out, text, FILE_BOOT_ID_SIZE);
    }
    return rv;
}

/* The alignment that the kernel reports for direct I/O to fd; 0: none. */
static size_t reported_alignment(int fd)
{
#ifdef STATX_DIOALIGN
    struct statx st;
    size_t align;

    if (statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &st) != 0 ||
        (st.stx_mask & STATX_DIOALIGN) == 0) {
        return 0;
    }
    align = st.stx_dio_offset_align;
    if (align < st.stx_dio_mem_align) {
        align = st.stx_dio_mem_align;
    }
    if (align == 0 || (align & (align - 1)) != 0) {
        return 0; /* no direct I/O */
    }
    return align < DIRECT_ALIGNMENT_MIN ? DIRECT_ALIGNMENT_MIN : align;
#else
    (void)fd;
    return 0;
#endif
}

int file_direct_alignment(const char *dir, size_t *out)
{
    /* The kernel reports it for regular files only: use an unnamed one. A file
     * system without O_TMPFILE gets the default. */
    size_t align = 0;
    int fd = open_fd(dir, O_TMPFILE | O_RDWR);

    if (fd >= 0) {
        align = reported_alignment(fd);
        close_fd(fd);
    } else if (!is_unsupported() && errno != EISDIR) {
        return last_error();
    }
    *out = align > 0 ? align : DIRECT_ALIGNMENT_DEFAULT;
    return 0;
}

void *file_buffer_new(size_t size)
{
    void *p;

    if (size >= BUFFER_PAGES_MIN) {
        p = mmap(NULL, size, PROT_READ | PROT_WRITE,
                 MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (p == MAP_FAILED) {
            return NULL;
        }
        memory_prefer_large_pages(p, size);
        return p;
    }
    /* One page suffices for memory: a larger reported_alignment is that of file
     * offsets. */
    if (posix_memalign(&p, DIRECT_ALIGNMENT_DEFAULT, size > 0 ? size : 1)) {
        return NULL;
    }
    return p;
}

void file_buffer_free(void *buffer, size_t size)
{
    if (size < BUFFER_PAGES_MIN) {
        free(buffer);
    } else if (buffer != NULL) {
        (void)munmap(buffer, size);
    }
}
