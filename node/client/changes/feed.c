/* Keeps the latest changes of keys in a list of chunks; see feed.h. */
#include "node/client/changes/feed.h"

#include <stdlib.h>
#include <string.h>

/* Chunks are small, because feed_seek scans a chunk from its start. */
enum { CHUNK_BYTES = 4096 };

/* Each change is encoded in `data` as: varint (revision - first) | u8 (event +
 * 4 * database) | varint key size | key. */
struct chunk {
    struct list_link link;
    uint64_t first, last; /* the lowest and highest revision in this chunk */
    uint32_t used, capacity;
    uint32_t newest; /* offset of the last change */
    uint8_t data[];
};

static const struct chunk *chunk_of(const struct list_link *link)
{
    return (const struct chunk *)link;
}

bool feed_next(struct feed_cursor *at, struct feed_change *out)
{
    const struct chunk *c = chunk_of(at->chunk);
    struct byte_reader r;
    uint8_t head;

    if (c != NULL && at->offset == c->used) {
        *at = (struct feed_cursor){c->link.next, 0};
        c = chunk_of(at->chunk);
    }
    if (c == NULL) {
        return false;
    }
    r = byte_reader(c->data + at->offset, c->used - at->offset);
    out->revision = c->first + byte_get_varint(&r);
    head = byte_get_u8(&r);
    out->event = (enum feed_event)(head % 4);
    out->db = head / 4;
    out->key.size = byte_get_varint(&r);
    out->key.data = byte_get(&r, out->key.size);
    at->offset = c->used - byte_left(&r);
    return true;
}

struct feed_cursor feed_seek(const struct feed *f, uint64_t after)
{
    const struct list_link *link = f->chunks.last;
    struct feed_cursor at, next;
    struct feed_change change;

    if (link == NULL || chunk_of(link)->last <= after) {
        return (struct feed_cursor){NULL, 0};
    }
    while (link->previous != NULL && chunk_of(link->previous)->last > after) {
        link = link->previous;
    }
    at = next = (struct feed_cursor){link, 0};
    while (feed_next(&next, &change) && change.revision <= after) {
        at = next;
    }
    return at;
}

static void drop_oldest(struct feed *f)
{
    struct chunk *c = LIST_ITEM(list_pop(&f->chunks), struct chunk, link);

    f->oldest = c->last;
    f->bytes -= sizeof *c + c->capacity;
    free(c);
}

void feed_clear(struct feed *f)
{
    while (!list_is_empty(&f->chunks)) {
        drop_oldest(f);
    }
    f->oldest = 0;
}

/* Whether the change equals the newest change in the chunk, and so need not be
 * stored. One log entry often changes the same key several times in a row. */
static bool repeats(const struct chunk *c, const struct feed_change *change)
{
    struct feed_cursor at = {&c->link, c->newest};
    struct feed_change last;

    return c->last == change->revision && feed_next(&at, &last) &&
           last.event == change->event && last.db == change->db &&
           bytes_compare(last.key, change->key) == 0;
}

/* NULL: out of memory. */
static struct chunk *add_chunk(struct feed *f, uint64_t revision, size_t size,
                               uint64_t bytes_max)
{
    size_t bytes = sizeof(struct chunk) + size;
    struct chunk *c;

    bytes = bytes > CHUNK_BYTES ? bytes : CHUNK_BYTES;
    while (!list_is_empty(&f->chunks) && f->bytes + bytes > bytes_max) {
        drop_oldest(f);
    }
    c = malloc(bytes);
    if (c != NULL) {
        *c = (struct chunk){.first = revision,
                            .capacity = (uint32_t)(bytes - sizeof *c)};
        list_append(&f->chunks, &c->link);
        f->bytes += bytes;
    }
    return c;
}

void feed_add(struct feed *f, const struct feed_change *change,
              uint64_t bytes_max)
{
    enum { HEAD_BYTES_MAX = 10 + 1 + 3 };
    struct chunk *c = LIST_ITEM(f->chunks.last, struct chunk, link);
    size_t size = HEAD_BYTES_MAX + change->key.size;
    struct byte_writer w;

    f->oldest = f->oldest != 0 ? f->oldest : change->revision - 1;
    if (c != NULL && repeats(c, change)) {
        return;
    }
    if ((c == NULL || c->capacity - c->used < size) &&
        (c = add_chunk(f, change->revision, size, bytes_max)) == NULL) {
        feed_clear(f);
        f->oldest = change->revision;
        return;
    }
    w = byte_writer(c->data + c->used, size);
    byte_put_varint(&w, change->revision - c->first);
    byte_put_u8(&w, (uint8_t)(change->event + 4U * change->db));
    byte_put_varint(&w, change->key.size);
    byte_put(&w, change->key.data, change->key.size);
    c->last = change->revision;
    c->newest = c->used;
    c->used = (uint32_t)(w.at - c->data);
}
