/* Writes and lists packs; see log_pack.h. */
#include "cli/backup/log_pack.h"

#include <string.h>

#include "cli/output/clock.h"

enum {
    VERSION = 1,
    ROUNDS_MAX = 1024,
    PACK_BYTES = 256 * 1024 * 1024, /* a pack ends after this size */
    COPY_BYTES = 64 * 1024,
    SKIP_SIZE = 8, /* magic and size of a skippable frame of LZ4 */
    ROW_SIZE = 5 * 8,
    EMPTY_SIZE = SKIP_SIZE + 8 + 4 + 8,
    TABLE_MAX = EMPTY_SIZE + ROUNDS_MAX * ROW_SIZE
};

/* Far enough from the limit of off_t for any read near the end of a round. */
static const uint64_t OFFSET_MAX = INT64_MAX / 2;
static const uint32_t table_magic = 0x184D2A5C;
static const char magic[8] = {'C', 'K', 'V', 'B', 'P', 'A', 'C', 'K'};

int log_pack_list(struct log_dir *d, const struct log_dir_file *pack)
{
    uint8_t table[TABLE_MAX];
    char path[FILE_PATH_MAX];
    struct file *file = NULL;
    size_t n = 0;
    int rv = log_dir_path(path, d->path, pack);
    rv = rv == 0 ? file_open(path, FILE_READ, &file) : rv;
    rv = rv == 0 ? file_read_at(file, table, sizeof table, 0, &n) : rv;
    file_close(file);
    if (rv != 0 || n < EMPTY_SIZE) {
        return rv != 0 ? rv : ERR_CORRUPT;
    }
    struct byte_reader in = byte_reader(table, n);
    uint32_t found = byte_get_u32(&in), size = byte_get_u32(&in);
    if (found != table_magic || size > byte_left(&in)) {
        return ERR_CORRUPT;
    }
    rv = checksum_open(table + SKIP_SIZE, size, magic, VERSION, 0, &in);
    struct log_dir_file f = *pack;
    for (f.offset = SKIP_SIZE + size; rv == 0 && byte_left(&in) >= ROW_SIZE;
         f.offset += f.size) {
        f.first = byte_get_u64(&in);
        f.last = byte_get_u64(&in);
        f.since_ms = byte_get_u64(&in);
        f.until_ms = byte_get_u64(&in);
        f.size = byte_get_u64(&in);
        rv = f.size <= OFFSET_MAX - f.offset ? log_dir_add(d, &f) : ERR_CORRUPT;
    }
    return rv;
}

/* Whether the next item of the list is a valid, packed copy of file i. */
static bool is_replaced(const struct log_dir *d, size_t i)
{
    const struct log_dir_file *f = &d->files[i];
    char path[FILE_PATH_MAX];
    return !f->name.is_pack && i + 1 < d->n_files && f[1].name.is_pack &&
           f[1].first == f->first && f[1].last == f->last &&
           log_dir_check_file(d, i + 1, path, NULL) == 0;
}

/* Count the files from `first` on that can form a pack, and set their sizes. */
static size_t measure(struct log_dir *d, size_t first)
{
    const char *hour = d->files[first].hour;
    char path[FILE_PATH_MAX];
    size_t n = 0;
    if (strcmp(hour, d->files[d->n_files - 1].hour) == 0) {
        return 0;
    }
    for (uint64_t bytes = 0; n < ROUNDS_MAX && bytes < PACK_BYTES; n++) {
        struct log_dir_file *f = &d->files[first + n];
        struct file *file = NULL;
        bool fits = !f->name.is_pack && strcmp(f->hour, hour) == 0 &&
                    (n == 0 || f->first == f[-1].last + 1) &&
                    log_dir_check_file(d, first + n, path, NULL) == 0 &&
                    file_open(path, FILE_READ, &file) == 0 &&
                    file_size(file, &f->size) == 0;
        file_close(file);
        if (!fits) {
            break;
        }
        bytes += f->size;
    }
    return n;
}

static int append(struct file *to, uint64_t *offset, const char *path)
{
    uint8_t data[COPY_BYTES];
    struct file *from = NULL;
    size_t n = sizeof data;
    int rv = file_open(path, FILE_READ, &from);
    for (uint64_t start = *offset; rv == 0 && n == sizeof data; *offset += n) {
        rv = file_read_at(from, data, sizeof data, *offset - start, &n);
        rv = rv == 0 && n > 0 ? file_write_at(to, data, n, *offset) : rv;
    }
    file_close(from);
    return rv;
}

static int write_pack(const char *log, const struct log_dir_file *f, size_t n,
                      const char *temporary)
{
    uint8_t table[TABLE_MAX];
    char path[FILE_PATH_MAX];
    size_t size = EMPTY_SIZE + n * ROW_SIZE;
    struct byte_writer out = byte_writer(table, size);
    struct log_dir_file pack = *f;
    struct file *file = NULL;
    uint64_t offset = size;
    int rv = file_open(temporary, FILE_WRITE | FILE_CREATE, &file);
    rv = rv == 0 ? file_truncate(file, 0) : rv;
    byte_put_u32(&out, table_magic);
    byte_put_u32(&out, (uint32_t)(size - SKIP_SIZE));
    byte_put(&out, magic, sizeof magic);
    byte_put_u32(&out, VERSION);
    for (size_t i = 0; i < n; i++) {
        byte_put_u64(&out, f[i].first);
        byte_put_u64(&out, f[i].last);
        byte_put_u64(&out, f[i].since_ms);
        byte_put_u64(&out, f[i].until_ms);
        byte_put_u64(&out, f[i].size);
        rv = rv == 0 ? log_dir_path(path, log, &f[i]) : rv;
        rv = rv == 0 ? append(file, &offset, path) : rv;
    }
    byte_put_u64(&out, checksum(table + SKIP_SIZE, size - SKIP_SIZE - 8, 0));
    rv = rv == 0 ? file_write_at(file, table, size, 0) : rv;
    rv = rv == 0 ? file_sync(file) : rv;
    file_close(file);
    pack.name = (struct log_name){f->first, f[n - 1].last, f->since_ms,
                                  f[n - 1].until_ms, true};
    rv = rv == 0 ? log_dir_path(path, log, &pack) : rv;
    return rv == 0 ? file_rename(temporary, path) : rv;
}

static int delete_replaced(const char *backup)
{
    char path[FILE_PATH_MAX];
    const char *synced = "";
    struct log_dir d;
    int rv = log_dir_open(&d, backup, NULL);
    for (size_t i = 0; rv == 0 && i < d.n_files; i++) {
        if (!is_replaced(&d, i)) {
            continue;
        }
        if (strcmp(synced, d.files[i + 1].hour) != 0) {
            synced = d.files[i + 1].hour;
            rv = file_path(path, d.path, synced);
            rv = rv == 0 ? file_sync_dir(path) : rv;
        }
        rv = rv == 0 ? log_dir_path(path, d.path, &d.files[i]) : rv;
        rv = rv == 0 ? file_unlink(path) : rv;
    }
    log_dir_close(&d);
    return rv;
}

int log_pack_all(const char *backup)
{
    char temporary[FILE_PATH_MAX] = "";
    struct log_dir d;
    uint64_t extra_bytes = 0;
    int rv = log_dir_open(&d, backup, NULL);
    rv = rv == 0 ? file_path(temporary, d.path, "pack.tmp") : rv;
    for (size_t i = 0; rv == 0 && i < d.n_files && !clock_interrupted();) {
        size_t n = measure(&d, i);
        if (n < 2) {
            i++;
            continue;
        }
        rv = write_pack(d.path, &d.files[i], n, temporary);
        while (n-- > 0) {
            extra_bytes += d.files[i++].size;
        }
        if (rv == 0 && extra_bytes >= PACK_BYTES) {
            rv = delete_replaced(backup);
            extra_bytes = 0;
        }
    }
    log_dir_close(&d);
    (void)file_unlink(temporary);
    int deleted = delete_replaced(backup);
    return rv != 0 ? rv : deleted;
}
