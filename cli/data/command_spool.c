/* Buffers the commands that build one collection, such as a list, in memory and
 * in temporary files; see command_spool.h. In a spool, a command is the sizes
 * of its parts before and after the key, followed by the bytes of both. */
#include "cli/data/command_spool.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "node/resp/resp.h"
#include "util/checksum.h"

enum { KEY_FRAME_MAX = 12 /* bytes around a key in a command */ };

int command_spool_temporary_file(const char **folder)
{
    const char *chosen = getenv("TMPDIR");
    char path[PATH_MAX];
    int fd;

    *folder = chosen != NULL && *chosen != '\0' ? chosen : "/tmp";
    (void)snprintf(path, sizeof path, "%s/concordctl.XXXXXX", *folder);
    fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0) {
        (void)unlink(path);
    }
    return fd;
}

static void note_error(struct command_spool *p, bool failed, int error)
{
    if (failed && p->error == 0) {
        p->error = error != 0 ? error : EIO;
    }
}

static int report(const struct command_spool *p, struct err_info *info)
{
    if (p->error == ENOMEM) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    return p->error == 0 ? 0
                         : err_set(info, ERR_IO,
                                   "cannot keep a large collection in a "
                                   "temporary file: %s; set TMPDIR to another "
                                   "directory",
                                   strerror(p->error));
}

static void clear_spool(struct command_spool_file *s)
{
    if (s->file != NULL) {
        (void)fclose(s->file);
        s->file = NULL;
    }
    buffer_clear(&s->memory);
}

void command_spool_begin(struct command_spool *p, struct bytes key,
                         enum rdb_kind kind)
{
    clear_spool(&p->spools[0]);
    clear_spool(&p->spools[1]);
    buffer_clear(&p->key);
    buffer_append(&p->key, key.data, key.size);
    p->kind = kind;
    p->size = 0;
    p->sum = checksum(key.data, key.size, kind);
    p->error = p->key.failed ? ENOMEM : 0;
    part_commands_begin(&p->commands, kind, command_spool_add_command, p);
}

struct bytes command_spool_key(const struct command_spool *p)
{
    size_t size = buffer_size(&p->key);

    return size > 0 ? (struct bytes){buffer_data(&p->key), size} : bytes_of("");
}

bool command_spool_add(void *spool, const struct rdb_part *part)
{
    part_commands_add(&((struct command_spool *)spool)->commands, part);
    return true;
}

static void spill(struct command_spool *p, struct command_spool_file *s)
{
    if (s->file == NULL) {
        const char *folder;
        int fd = command_spool_temporary_file(&folder);
        fd = fd >= 0 ? fd : memfd_create("concordctl", MFD_CLOEXEC);
        s->file = fd >= 0 ? fdopen(fd, "w+") : NULL;
        note_error(p, s->file == NULL, errno);
        if (s->file == NULL && fd >= 0) {
            close(fd);
        }
    }
    if (s->file != NULL && (fwrite(buffer_data(&s->memory),
                                   buffer_size(&s->memory), 1, s->file) != 1 ||
                            fflush(s->file) != 0)) {
        note_error(p, true, errno);
    }
    buffer_truncate(&s->memory, 0);
}

void command_spool_add_command(void *spool,
                               const struct keyless_command *command)
{
    struct command_spool *p = spool;
    /* Commands marked `early` are replayed before all others. */
    struct command_spool_file *s = &p->spools[command->early ? 0 : 1];
    size_t sizes[] = {command->before.size, command->after.size};

    p->size += sizes[0] + KEY_FRAME_MAX + buffer_size(&p->key) + sizes[1];
    if (p->discards || p->error != 0) {
        return;
    }
    p->sum = checksum(command->after.data, sizes[1], p->sum);
    buffer_append(&s->memory, sizes, sizeof sizes);
    buffer_append(&s->memory, command->before.data, sizes[0]);
    buffer_append(&s->memory, command->after.data, sizes[1]);
    note_error(p, s->memory.failed, ENOMEM);
    if (p->error == 0 && buffer_size(&s->memory) > COMMAND_SPOOL_PIECE_BYTES) {
        spill(p, s);
    }
}

int command_spool_end(struct command_spool *p, struct err_info *info)
{
    note_error(p, part_commands_end(&p->commands) != 0, ENOMEM);
    return report(p, info);
}

void command_spool_rewind(struct command_spool *p)
{
    for (struct command_spool_file *s = p->spools; s < p->spools + 2; s++) {
        s->n_taken = 0;
        if (s->file != NULL && fseek(s->file, 0, SEEK_SET) != 0) {
            note_error(p, true, errno);
        }
    }
}

/* Read `size` bytes, first from the file and then from memory. Returns false at
 * the end. No read spans both, because the file ends between two commands. */
static bool read_spool(struct command_spool *p, struct command_spool_file *s,
                       void *out, size_t size)
{
    if (s->file != NULL && !feof(s->file)) {
        size_t n = fread(out, 1, size, s->file);
        if (n > 0 || size == 0 || ferror(s->file)) {
            note_error(p, n < size, errno);
            return n == size;
        }
    }
    if (size == 0 || size > buffer_size(&s->memory) - s->n_taken) {
        return size == 0;
    }
    memcpy(out, buffer_data(&s->memory) + s->n_taken, size);
    s->n_taken += size;
    return true;
}

static void take_bytes(struct command_spool *p, struct command_spool_file *s,
                       size_t size, struct buffer *out)
{
    uint8_t *space = buffer_reserve(out, size + 1);

    note_error(p, space == NULL, ENOMEM);
    if (space != NULL) {
        note_error(p, !read_spool(p, s, space, size), EIO);
        buffer_commit(out, size);
    }
}

int command_spool_take(struct command_spool *p, struct bytes key,
                       struct buffer *out, struct err_info *info)
{
    size_t end = buffer_size(out) + COMMAND_SPOOL_PIECE_BYTES;
    size_t sizes[2];
    int n = 0;

    for (struct command_spool_file *s = p->spools; s < p->spools + 2; s++) {
        while (p->error == 0 && buffer_size(out) < end &&
               read_spool(p, s, sizes, sizeof sizes)) {
            take_bytes(p, s, sizes[0], out);
            resp_bulk(out, key.data, key.size);
            take_bytes(p, s, sizes[1], out);
            n++;
        }
    }
    note_error(p, out->failed, ENOMEM);
    return p->error != 0 ? report(p, info) : n;
}

void command_spool_close(struct command_spool *p)
{
    for (struct command_spool_file *s = p->spools; s < p->spools + 2; s++) {
        clear_spool(s);
        buffer_close(&s->memory);
    }
    buffer_close(&p->key);
    part_commands_close(&p->commands);
}
