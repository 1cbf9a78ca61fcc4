/* util/file.h on simulated disks, linked instead of util/file*.c.
 *
 * Each function finds the disk by the path, reports the operation to the fault
 * hooks, and changes names and contents in memory. Everything completes at
 * once, except queued writes, which take virtual time. */
#include "util/file.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "util/checksum.h"
#include "util/err.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_disk_private.h"

/* Return a code and set errno as util/file.c does. */
static int fail(int code)
{
    switch (code) {
    case ERR_NOTFOUND:
        errno = ENOENT;
        break;
    case ERR_EXISTS:
        errno = EEXIST;
        break;
    case ERR_NOSPACE:
        errno = errno == EDQUOT ? EDQUOT : ENOSPC;
        break;
    default:
        errno = EIO;
        break;
    }
    return code;
}

static int done(int code)
{
    return code == 0 ? 0 : fail(code);
}

static bool parent_exists(const struct sim_disk *d, const char *path)
{
    char dir[512];
    size_t n = sim_disk_dir_size(path);

    assert(n < sizeof dir);
    memcpy(dir, path, n);
    dir[n] = '\0';
    return sim_disk_is_dir(d, dir);
}

static struct file *handle_new(struct sim_inode *inode, unsigned flags,
                               const char *path)
{
    struct file *f = calloc(1, sizeof *f);

    assert(f != NULL);
    f->inode = sim_inode_ref(inode);
    inode->n_open++;
    f->flags = flags;
    f->path = strdup(path);
    assert(f->path != NULL);
    return f;
}

/* The file of a path, made when missing. */
static int find_or_create(struct sim_disk *d, const char *path, unsigned flags,
                          struct sim_inode **out)
{
    struct sim_inode *inode = sim_disk_find(d, path);

    if (inode != NULL) {
        if ((flags & FILE_CREATE) && (flags & FILE_EXCLUSIVE)) {
            return ERR_EXISTS;
        }
        *out = inode;
        return inode->is_dir ? ERR_IO : 0;
    }
    if (!(flags & FILE_CREATE) || !parent_exists(d, path)) {
        return ERR_NOTFOUND;
    }
    if (!sim_volume_admits_name(d)) {
        return ERR_NOSPACE;
    }
    sim_disk_before(d, SIM_DISK_CREATE, path);
    if (d->frozen) {
        return ERR_IO;
    }
    *out = sim_disk_create(d, path, false);
    sim_disk_after(d, SIM_DISK_CREATE, path);
    return 0;
}

int file_open(const char *path, unsigned flags, struct file **out)
{
    struct sim_disk *d = sim_disk_of(path);
    struct sim_inode *inode = NULL;
    int rv;

    if (d->frozen) {
        return fail(ERR_IO);
    }
    rv = find_or_create(d, path, flags, &inode);
    if (rv != 0) {
        return fail(rv);
    }
    *out = handle_new(inode, flags, path);
    return 0;
}

void file_close(struct file *f)
{
    if (f == NULL) {
        return;
    }
    if (f->has_lock) {
        f->inode->locked = false;
    }
    f->inode->n_open--;
    sim_volume_charge(f->inode);
    sim_inode_unref(f->inode);
    free(f->path);
    free(f);
}

static void check_direct(struct file *f, const void *buf, size_t size,
                         uint64_t offset)
{
    struct sim_disk *d = f->inode->disk;

    if ((f->flags & FILE_DIRECT) &&
        ((uintptr_t)buf % d->alignment != 0 || size % d->alignment != 0 ||
         offset % d->alignment != 0)) {
        sim_disk_misuse(d, "direct access is not aligned");
    }
}

int file_read_at(struct file *f, void *buf, size_t size, uint64_t offset,
                 size_t *n_read)
{
    struct sim_inode *inode = f->inode;
    struct sim_disk *d = inode->disk;
    uint64_t left = offset < inode->size ? inode->size - offset : 0;

    check_direct(f, buf, size, offset);
    if (d->frozen) {
        return fail(ERR_IO);
    }
    if (d->fail_reads > 0 && d->fail_reads_after > 0) {
        d->fail_reads_after--;
    } else if (d->fail_reads > 0) {
        d->fail_reads--;
        d->stats.n_errors_injected++;
        return fail(ERR_IO);
    }
    *n_read = left < size ? (size_t)left : size;
    if (*n_read > 0) {
        memcpy(buf, inode->data + offset, *n_read);
    }
    sim_disk_after(d, SIM_DISK_READ, f->path);
    return 0;
}

int file_write_at(struct file *f, const void *buf, size_t size, uint64_t offset)
{
    struct sim_disk *d = f->inode->disk;
    int rv;

    check_direct(f, buf, size, offset);
    if (!(f->flags & FILE_WRITE) && !f->has_lock) {
        sim_disk_misuse(d, "write to a file that is open for reading");
    }
    if (d->frozen) {
        return fail(ERR_IO);
    }
    sim_disk_before(d, SIM_DISK_WRITE, f->path);
    if (d->frozen) {
        return fail(ERR_IO);
    }
    rv = sim_inode_write(f->inode, buf, size, offset);
    if (rv == ERR_NOSPACE) {
        d->stats.n_snapshots_refused += strstr(f->path, "/snapshots/") != NULL;
        sim_volume_exhaust(d);
    }
    sim_disk_after(d, SIM_DISK_WRITE, f->path);
    return done(d->frozen ? ERR_IO : rv);
}

int file_sync(struct file *f)
{
    struct sim_disk *d = f->inode->disk;

    if (d->frozen) {
        return fail(ERR_IO);
    }
    sim_disk_before(d, SIM_DISK_SYNC, f->path);
    if (d->frozen) {
        return fail(ERR_IO);
    }
    if (d->fail_syncs > 0) {
        d->fail_syncs--;
        d->stats.n_errors_injected++;
        sim_inode_doom(f->inode);
        return fail(ERR_IO);
    }
    d->stats.n_syncs++;
    sim_inode_sync(f->inode);
    sim_disk_after(d, SIM_DISK_SYNC, f->path);
    return d->frozen ? fail(ERR_IO) : 0;
}

/* A crash may already keep any part of the data that is not synced. */
int file_write_back(struct file *f, uint64_t offset, uint64_t size)
{
    (void)offset;
    (void)size;
    return f->inode->disk->frozen ? fail(ERR_IO) : 0;
}

int file_size(struct file *f, uint64_t *size)
{
    if (f->inode->disk->frozen) {
        return fail(ERR_IO);
    }
    *size = f->inode->size;
    return 0;
}

int file_truncate(struct file *f, uint64_t size)
{
    struct sim_disk *d = f->inode->disk;
    int rv;

    if (d->frozen) {
        return fail(ERR_IO);
    }
    sim_disk_before(d, SIM_DISK_TRUNCATE, f->path);
    if (d->frozen) {
        return fail(ERR_IO);
    }
    rv = sim_inode_truncate(f->inode, size);
    sim_disk_after(d, SIM_DISK_TRUNCATE, f->path);
    return done(d->frozen ? ERR_IO : rv);
}

int file_fill(struct file *f, uint64_t offset, uint64_t size,
              uint64_t part_bytes)
{
    static const uint8_t zeroes[1024 * 1024];
    struct sim_disk *d = f->inode->disk;
    uint64_t part = size;
    int rv = 0;

    (void)part_bytes;
    if (d->frozen) {
        return fail(ERR_IO);
    }
    sim_disk_before(d, SIM_DISK_FILL, f->path);
    if (d->frozen) {
        /* The crash came in the middle of it. */
        part = sim_random_below(&d->random, size + 1);
    } else if (!sim_volume_admits(f->inode, offset + size)) {
        sim_volume_exhaust(d);
        part = size / 2;
        rv = ERR_NOSPACE;
    }
    while (part > 0) {
        size_t n = part < sizeof zeroes ? (size_t)part : sizeof zeroes;
        if (sim_inode_write(f->inode, zeroes, n, offset) != 0) {
            break;
        }
        offset += n;
        part -= n;
    }
    if (d->frozen || rv != 0) {
        return fail(d->frozen ? ERR_IO : rv);
    }
    if (d->hooks.half_done != NULL) {
        d->hooks.half_done(d->hooks.ctx);
    }
    sim_inode_sync(f->inode);
    sim_disk_after(d, SIM_DISK_FILL, f->path);
    return d->frozen ? fail(ERR_IO) : 0;
}

int file_reserve(struct file *f, uint64_t size)
{
    int rv;

    if (f->inode->disk->volume == NULL) {
        return file_fill(f, 0, size, 0);
    }
    /* All or nothing, like fallocate at a quota. */
    rv = size > f->inode->size ? file_truncate(f, size) : 0;
    return rv == 0 ? file_sync(f) : rv;
}

bool file_is_deleted(const struct file *f)
{
    return !f->inode->has_name;
}

void file_drop_cache(struct file *f)
{
    if (!f->inode->disk->frozen) {
        sim_inode_drop_clean(f->inode);
    }
}

int file_rename(const char *from, const char *to)
{
    struct sim_disk *d = sim_disk_of(from);

    assert(sim_disk_of(to) == d);
    if (d->frozen) {
        return fail(ERR_IO);
    }
    if (sim_disk_find(d, from) == NULL || !parent_exists(d, to)) {
        return fail(ERR_NOTFOUND);
    }
    if (!sim_volume_admits_name(d)) {
        return fail(ERR_NOSPACE);
    }
    sim_disk_before(d, SIM_DISK_RENAME, to);
    if (d->frozen) {
        return fail(ERR_IO);
    }
    sim_disk_rename(d, from, to);
    sim_disk_after(d, SIM_DISK_RENAME, to);
    return d->frozen ? fail(ERR_IO) : 0;
}

int file_unlink(const char *path)
{
    struct sim_disk *d = sim_disk_of(path);

    if (d->frozen) {
        return fail(ERR_IO);
    }
    if (sim_disk_find(d, path) == NULL) {
        return fail(ERR_NOTFOUND);
    }
    sim_disk_before(d, SIM_DISK_UNLINK, path);
    if (d->frozen) {
        return fail(ERR_IO);
    }
    sim_disk_unlink(d, path);
    sim_disk_after(d, SIM_DISK_UNLINK, path);
    return d->frozen ? fail(ERR_IO) : 0;
}

int file_make_dir(const char *path)
{
    struct sim_disk *d = sim_disk_of(path);

    if (d->frozen) {
        return fail(ERR_IO);
    }
    if (sim_disk_find(d, path) != NULL) {
        return sim_disk_is_dir(d, path) ? 0 : fail(ERR_EXISTS);
    }
    if (!parent_exists(d, path)) {
        return fail(ERR_NOTFOUND);
    }
    sim_disk_before(d, SIM_DISK_CREATE, path);
    if (d->frozen) {
        return fail(ERR_IO);
    }
    (void)sim_disk_create(d, path, true);
    sim_disk_after(d, SIM_DISK_CREATE, path);
    return d->frozen ? fail(ERR_IO) : 0;
}

/* A simulated disk has no modes. */
int file_restrict_dir(const char *copy, const char *source)
{
    (void)source;
    return sim_disk_of(copy)->frozen ? fail(ERR_IO) : 0;
}

int file_sync_dir(const char *path)
{
    struct sim_disk *d = sim_disk_of(path);

    if (d->frozen) {
        return fail(ERR_IO);
    }
    if (!sim_disk_is_dir(d, path)) {
        return fail(ERR_NOTFOUND);
    }
    sim_disk_before(d, SIM_DISK_SYNC_DIR, path);
    if (d->frozen) {
        return fail(ERR_IO);
    }
    if (d->fail_syncs > 0) {
        d->fail_syncs--;
        d->stats.n_errors_injected++;
        return fail(ERR_IO);
    }
    d->stats.n_syncs++;
    sim_disk_sync_names(d, path);
    sim_disk_after(d, SIM_DISK_SYNC_DIR, path);
    return d->frozen ? fail(ERR_IO) : 0;
}

int file_exists(const char *path, bool *out)
{
    struct sim_disk *d = sim_disk_of(path);

    if (d->frozen) {
        return fail(ERR_IO);
    }
    *out = sim_disk_find(d, path) != NULL;
    return 0;
}

int file_list(const char *path, file_list_cb cb, void *ctx)
{
    struct sim_disk *d = sim_disk_of(path);
    size_t dir_size = strlen(path);
    char **names;
    size_t n = 0;
    int rv = 0;

    if (d->frozen) {
        return fail(ERR_IO);
    }
    if (!sim_disk_is_dir(d, path)) {
        return fail(ERR_NOTFOUND);
    }
    /* cb may remove files: list a copy. */
    names = calloc(d->n_live + 1, sizeof *names);
    assert(names != NULL);
    for (size_t i = 0; i < d->n_live; i++) {
        const char *p = d->live[i].path;
        if (sim_disk_dir_size(p) == dir_size &&
            memcmp(p, path, dir_size) == 0) {
            names[n] = strdup(p + dir_size + 1);
            assert(names[n] != NULL);
            n++;
        }
    }
    for (size_t i = 0; i < n; i++) {
        if (rv == 0) {
            rv = cb(ctx, names[i]);
        }
        free(names[i]);
    }
    free(names);
    return rv;
}

int file_lock(const char *path, struct file **out)
{
    struct file *f;
    int rv = file_open(path, FILE_READ | FILE_WRITE | FILE_CREATE, &f);

    if (rv != 0) {
        return rv;
    }
    if (f->inode->locked) {
        file_close(f);
        return fail(ERR_LOCKED);
    }
    f->inode->locked = true;
    f->has_lock = true;
    *out = f;
    return 0;
}

int file_free_bytes(const char *path, uint64_t *out)
{
    struct sim_disk *d = sim_disk_of(path);

    if (d->frozen) {
        return fail(ERR_IO);
    }
    d->stats.n_measured++;
    *out = sim_volume_free_bytes(d);
    return 0;
}

void file_settle_space(const char *dir)
{
    (void)dir;
}

/* The interface does not name the node: it is the one that
 * runs now. */
int file_pin_dir(const char *dir, struct file **pin, char out[FILE_PATH_MAX])
{
    (void)dir;
    (void)pin;
    (void)out;
    return ERR_NOTFOUND; /* as without /proc */
}

int file_boot_id(char out[FILE_BOOT_ID_SIZE])
{
    memcpy(out, sim_disk_current()->boot_id, FILE_BOOT_ID_SIZE);
    return 0;
}

int file_direct_alignment(const char *dir, size_t *out)
{
    struct sim_disk *d = sim_disk_of(dir);

    if (d->frozen) {
        return fail(ERR_IO);
    }
    *out = d->alignment;
    return 0;
}

void *file_buffer_new(size_t size)
{
    void *p;

    return posix_memalign(&p, 4096, size > 0 ? size : 1) == 0 ? p : NULL;
}

void file_buffer_free(void *buffer, size_t size)
{
    (void)size;
    free(buffer);
}

/* ---- queued durable writes ---- */

int file_queue_new(struct file_queue **out)
{
    struct sim_disk *d = sim_disk_current();
    struct file_queue *q;

    if (d->frozen) {
        return fail(ERR_IO);
    }
    q = calloc(1, sizeof *q);
    assert(q != NULL);
    q->disk = d;
    *out = q;
    return 0;
}

static struct sim_disk_transfer *transfer_of(const struct file_queue *q)
{
    struct sim_disk_transfer *t = q->disk->transfers;

    while (t != NULL && t->queue != q) {
        t = t->next;
    }
    return t;
}

void file_queue_free(struct file_queue *q)
{
    struct sim_disk_transfer *t;

    if (q == NULL) {
        return;
    }
    while ((t = transfer_of(q)) != NULL) {
        sim_disk_transfer_finish(q->disk, t);
    }
    free(q);
}

int file_queue_fd(const struct file_queue *q)
{
    (void)q;
    return -1;
}

/* A queued write has had its time. A stalled disk makes it wait on. */
static void transfer_due(void *ctx, uint64_t number, uint64_t unused)
{
    struct sim_disk *d = ctx;
    struct sim_disk_transfer *t = d->transfers;

    (void)unused;
    while (t != NULL && t->number != number) {
        t = t->next;
    }
    if (t == NULL) {
        return;
    }
    if (d->hangs) {
        sim_clock_after(d->clock, 100 * 1000, transfer_due, d, number, 0);
        return;
    }
    if (d->clock->now_us < d->stall_until_us) {
        sim_clock_after(d->clock, d->stall_until_us - d->clock->now_us,
                        transfer_due, d, number, 0);
        return;
    }
    sim_disk_before(d, SIM_DISK_COMPLETE, t->path);
    if (!d->frozen) {
        sim_disk_transfer_finish(d, t);
    }
    if (d->hooks.completed != NULL) {
        d->hooks.completed(d->hooks.ctx);
    }
}

static void transfer_start(struct file_queue *q, enum sim_transfer_kind kind,
                           struct file *f, const void *buf, size_t size,
                           uint64_t offset, void *tag)
{
    struct sim_disk *d = q->disk;
    struct sim_disk_transfer *t;

    assert(q->n_in_flight < FILE_QUEUE_DEPTH_MAX);
    q->n_in_flight++;
    if (d->frozen) {
        q->done[q->n_done++] =
            (struct file_completion){tag, ERR_IO, 5, 0}; /* EIO */
        return;
    }
    if ((uintptr_t)buf % d->alignment != 0 || size % d->alignment != 0 ||
        offset % d->alignment != 0) {
        sim_disk_misuse(d, "queued write is not aligned");
    }
    t = calloc(1, sizeof *t);
    assert(t != NULL);
    t->kind = kind;
    t->number = d->n_transfers++;
    t->queue = q;
    t->inode = sim_inode_ref(f->inode);
    t->path = strdup(f->path);
    assert(t->path != NULL);
    t->buf = buf;
    t->buf_checksum = size > 0 ? checksum(buf, size, 0) : 0;
    t->size = size;
    t->offset = offset;
    t->through = f->inode->n_changes;
    t->started_us = d->clock->now_us;
    t->tag = tag;
    t->next = d->transfers;
    d->transfers = t;
    sim_clock_after(
        d->clock,
        sim_random_delay(&d->random, d->write_us_min, d->write_us_max) +
            d->delay_us + size / 256 +
            (kind != SIM_TRANSFER_WRITE ? d->durable_us : 0) +
            (kind == SIM_TRANSFER_SYNC ? d->sync_us : 0),
        transfer_due, d, t->number, 0);
    sim_disk_after(d, SIM_DISK_SUBMIT, f->path);
}

void file_queue_write(struct file_queue *q, struct file *f, const void *buf,
                      size_t size, uint64_t offset, bool durable, void *tag)
{
    transfer_start(q, durable ? SIM_TRANSFER_DURABLE : SIM_TRANSFER_WRITE, f,
                   buf, size, offset, tag);
}

void file_queue_sync(struct file_queue *q, struct file *f, void *tag)
{
    transfer_start(q, SIM_TRANSFER_SYNC, f, NULL, 0, 0, tag);
}

bool file_queue_is_busy(const struct file_queue *q)
{
    return q->n_in_flight > q->n_done;
}

bool file_queue_reap(struct file_queue *q, struct file_completion *out)
{
    if (q->n_done == 0) {
        return false;
    }
    *out = q->done[0];
    q->n_done--;
    q->n_in_flight--;
    memmove(q->done, q->done + 1, q->n_done * sizeof *out);
    return true;
}

/* A simulated disk has no thread to wake. */
void file_queue_set_awaited(struct file_queue *q, bool is_awaited)
{
    (void)q;
    (void)is_awaited;
}

int file_queue_wait(struct file_queue *q, int timeout_ms)
{
    struct sim_disk_transfer *t = transfer_of(q);

    (void)timeout_ms;
    /* Blocking takes no simulated time: run the awaited work now. */
    if (q->n_done == 0 && t != NULL) {
        sim_disk_transfer_finish(q->disk, t);
    }
    return q->n_done > 0 ? 0 : ERR_AGAIN;
}
