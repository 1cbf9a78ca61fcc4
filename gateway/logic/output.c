/* The output buffer of a client; see output.h. */
#include "gateway/logic/output.h"

#include <assert.h>

#include "gateway/logic/state.h"
#include "util/number.h"

enum { IDLE_BUFFER_BYTES = 2048 };

void output_write(struct caller *c, struct bytes data)
{
    c->output.has_write_reply &= buffer_size(&c->output.buffer) > 0;
    buffer_append(&c->output.buffer, data.data, data.size);
    c->output.n_written += data.size;
}

void output_write_reply(struct caller *c, struct bytes reply,
                        struct buffer *owner, bool is_of_write)
{
    struct buffer *b = &c->output.buffer;

    if (owner != NULL && buffer_size(b) == 0 && !b->failed) {
        assert(reply.size == buffer_size(owner));
        buffer_close(b);
        *b = *owner;
        buffer_init(owner);
        c->output.n_written += reply.size;
        c->output.has_write_reply = false;
    } else {
        output_write(c, reply);
    }
    c->output.has_write_reply |= is_of_write;
}

void output_note_confirmations(struct caller *c)
{
    c->output.confirmations_end = c->output.n_written;
}

uint64_t output_confirmation_bytes(const struct caller *c)
{
    return number_min(
        buffer_size(&c->output.buffer),
        number_excess(c->output.confirmations_end, output_begin(c)));
}

void output_write_buffer(struct caller *c, struct buffer *text)
{
    output_write(c, buffer_bytes(text));
    c->output.buffer.failed |= text->failed;
    buffer_close(text);
}

uint64_t output_begin(const struct caller *c)
{
    return c->output.n_written - buffer_size(&c->output.buffer);
}

void output_truncate(struct caller *c, uint64_t offset)
{
    assert(offset >= output_begin(c) && offset <= c->output.n_written);
    buffer_truncate(&c->output.buffer, offset - output_begin(c));
    c->output.n_written = offset;
}

void output_drop(struct caller *c)
{
    /* The elements of undelivered pops must have been pushed back. */
    assert(list_is_empty(&c->returns.taken));
    buffer_close(&c->output.buffer);
}

bool output_note_consumed(struct caller *c)
{
    struct output *o = &c->output;
    bool has_moved = o->n_consumed != output_begin(c);

    o->n_consumed = output_begin(c);
    if (buffer_size(&o->buffer) == 0 &&
        o->buffer.capacity > IDLE_BUFFER_BYTES) {
        buffer_close(&o->buffer);
    }
    return has_moved;
}
