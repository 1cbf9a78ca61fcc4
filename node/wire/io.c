#include "node/wire/io.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void node_files_add(struct node_files *files, const char *name,
                    const void *data, size_t size)
{
    void *copy = malloc(size);

    assert(files->n < NODE_FILES_MAX);
    if (copy != NULL) {
        files->at[files->n++] =
            (struct node_file){name, memcpy(copy, data, size), size};
    }
}

void node_files_clear(struct node_files *files)
{
    while (files->n > 0) {
        free(files->at[--files->n].data);
    }
}

uint64_t node_io_now_us(const struct node_io *io)
{
    return io->now_us != NULL ? io->now_us(io->ctx)
                              : io->now_ms(io->ctx) * 1000;
}

uint64_t node_io_coarse_us(const struct node_io *io)
{
    return io->coarse_us != NULL ? io->coarse_us(io->ctx) : node_io_now_us(io);
}

uint64_t node_io_boot_us(const struct node_io *io)
{
    return io->boot_us != NULL ? io->boot_us(io->ctx) : node_io_now_us(io);
}

uint64_t node_io_clock_us(const struct node_io *io)
{
    return io->clock_us != NULL ? io->clock_us(io->ctx)
                                : io->clock_ms(io->ctx) * 1000;
}

uint64_t node_io_paused_ms(const struct node_io *io)
{
    return io->paused_ms != NULL ? io->paused_ms(io->ctx) : 0;
}

void node_io_event(const struct node_io *io, enum event_level level,
                   const char *format, ...)
{
    char line[ERR_MESSAGE_MAX + 128];
    va_list args;
    if (level > io->event_level_max) {
        return;
    }
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    io->event(io->ctx, level, line);
}
