/* Stores a stream as the named elements of a collection; stream.h has the
 * layout. */
#include "node/command/stream.h"

#include <assert.h>
#include <stdlib.h>

#include "node/command/encoding.h"
#include "node/store/place.h"
#include "util/memory.h"

enum {
    TAG_ENTRY = COLLECTION_ENTRY_TAG,
    TAG_SHARED = 'f',
    TAG_GROUP = 'g',
    TAG_CONSUMER = 'm',
    TAG_NAME = 'n',
    TAG_PENDING = 'p',
    NUMBER_MAX = 9,     /* the most bytes of a number in an element's name */
    SMALL_ENTRY = 1024, /* an entry up to this size is encoded on the stack */
    /* Pending entries are removed in batches of this size, because a removal
     * invalidates the iterator. */
    BATCH = 64
};

/* ---- names ---- */

struct name {
    size_t size;
    uint8_t data[1 + NUMBER_MAX + STREAM_NAME_MAX];
};

static struct bytes bytes_in(const struct name *name)
{
    return (struct bytes){name->data, name->size};
}

static void add_number(struct name *name, uint64_t number)
{
    unsigned size =
        number == 0 ? 0 : (unsigned)(71 - __builtin_clzll(number)) / 8;

    name->data[name->size++] = (uint8_t)size;
    while (size-- > 0) {
        name->data[name->size++] = (uint8_t)(number >> 8 * size);
    }
}

static uint64_t get_number(struct byte_reader *r)
{
    uint64_t number = 0;

    for (unsigned size = byte_get_u8(r); size > 0; size--) {
        number = number << 8 | byte_get_u8(r);
    }
    return number;
}

/* Begin the name of an element with its tag and, unless `group` is 0, the
 * number of its group. */
static struct bytes name_start(struct name *name, uint8_t tag, uint64_t group)
{
    name->data[0] = tag;
    name->size = 1;
    if (group != 0) {
        add_number(name, group);
    }
    return bytes_in(name);
}

/* Build the element name of an entry, or of a pending entry of group g if g is
 * not NULL. */
static struct bytes name_of_id(struct name *name, const struct stream_group *g,
                               struct stream_id id)
{
    (void)name_start(name, g != NULL ? TAG_PENDING : TAG_ENTRY,
                     g != NULL ? g->number : 0);
    add_number(name, id.ms);
    add_number(name, id.seq);
    return bytes_in(name);
}

/* Build the element name of a group, or of a consumer of group g if g is not
 * NULL. */
static struct bytes
name_of_text(struct name *name, const struct stream_group *g, struct bytes text)
{
    assert(text.size <= STREAM_NAME_MAX);
    (void)name_start(name, g != NULL ? TAG_CONSUMER : TAG_GROUP,
                     g != NULL ? g->number : 0);
    if (text.size > 0) {
        memcpy(name->data + name->size, text.data, text.size);
    }
    name->size += text.size;
    return bytes_in(name);
}

static struct bytes name_of_number(struct name *name,
                                   const struct stream_group *g,
                                   uint64_t consumer)
{
    (void)name_start(name, TAG_NAME, g->number);
    add_number(name, consumer);
    return bytes_in(name);
}

/* Return a reader of an element's name that starts after the tag and the group
 * number. */
static struct byte_reader name_rest(struct bytes name)
{
    struct byte_reader r = byte_reader(name.data, name.size);

    if (byte_get_u8(&r) > TAG_GROUP) {
        (void)get_number(&r);
    }
    return r;
}

static struct stream_id id_in(struct bytes name)
{
    struct byte_reader r = name_rest(name);
    struct stream_id id;

    id.ms = get_number(&r);
    id.seq = get_number(&r);
    return id;
}

static struct bytes text_in(struct bytes name)
{
    struct byte_reader r = name_rest(name);

    return (struct bytes){r.at, byte_left(&r)};
}

/* ---- values ---- */

static struct bytes get_text(struct byte_reader *r)
{
    size_t size = (size_t)byte_get_varint(r);
    const uint8_t *data = byte_get(r, size);

    return (struct bytes){data, data != NULL ? size : 0};
}

static struct bytes written(const struct byte_writer *w, const uint8_t *start)
{
    return (struct bytes){start, (size_t)(w->at - start)};
}

/* ---- the last id and the counters of a stream ---- */

void stream_load(struct stream *s)
{
    struct byte_reader r =
        byte_reader(collection_state(&s->c), HEAD_STATE_SIZE);

    s->last_id.ms = byte_get_u64(&r);
    s->last_id.seq = byte_get_u64(&r);
    s->max_deleted_id.ms = byte_get_u64(&r);
    s->max_deleted_id.seq = byte_get_u64(&r);
    s->n_added = byte_get_u64(&r);
    s->length = byte_get_u64(&r);
    s->last_number = byte_get_u64(&r);
    s->has_read_shared = false;
}

int stream_save(struct stream *s)
{
    uint8_t state[HEAD_STATE_SIZE] = {0};
    struct byte_writer w = byte_writer(state, sizeof state);

    byte_put_u64(&w, s->last_id.ms);
    byte_put_u64(&w, s->last_id.seq);
    byte_put_u64(&w, s->max_deleted_id.ms);
    byte_put_u64(&w, s->max_deleted_id.seq);
    byte_put_u64(&w, s->n_added);
    byte_put_u64(&w, s->length);
    byte_put_u64(&w, s->last_number);
    if (memcmp(state, collection_state(&s->c), sizeof state) != 0) {
        collection_set_state(&s->c, state);
    }
    return collection_save(&s->c);
}

/* ---- ranges ---- */

/* The range from `rank` up to, but excluding, `end`. It is empty if `end` is
 * lower, which can happen because searches return 0 after a failed
 * allocation. */
static struct stream_range between(uint64_t rank, uint64_t end, bool by_owner)
{
    return (struct stream_range){rank, end > rank ? end - rank : 0, by_owner};
}

/* The rank of the first element whose id is at least `id` or, with `after`,
 * above `id`. */
static uint64_t rank_of_id(const struct stream *s, const struct stream_group *g,
                           uint64_t consumer, struct stream_id id, bool after)
{
    uint8_t owner[COLLECTION_NUMBER_SIZE];
    struct name name;

    (void)name_of_id(&name, g, id);
    if (after) {
        name.data[name.size++] = 0;
    }
    if (consumer == 0) {
        return collection_rank_of_name(&s->c, bytes_in(&name));
    }
    place_put_number(owner, consumer);
    return collection_rank_of_number(&s->c, owner, bytes_in(&name));
}

struct stream_range stream_entries(const struct stream *s,
                                   struct stream_id first,
                                   struct stream_id last)
{
    bool from_start = stream_id_compare(first, STREAM_ID_MIN) == 0;
    bool to_end = stream_id_compare(last, s->last_id) >= 0;

    return between(from_start ? 0 : rank_of_id(s, NULL, 0, first, false),
                   to_end ? s->length : rank_of_id(s, NULL, 0, last, true),
                   false);
}

struct stream_range stream_pendings(const struct stream *s,
                                    const struct stream_group *g,
                                    uint64_t consumer, struct stream_id first,
                                    struct stream_id last)
{
    uint64_t rank = rank_of_id(s, g, consumer, first, false);

    return between(rank, rank_of_id(s, g, consumer, last, true), consumer != 0);
}

/* All elements with this tag, and with this group unless it is 0. */
static struct stream_range range_of(const struct stream *s, uint8_t tag,
                                    uint64_t group)
{
    struct name name;
    uint64_t rank =
        collection_rank_of_name(&s->c, name_start(&name, tag, group));
    struct bytes end = group != 0 ? name_start(&name, tag, group + 1)
                                  : name_start(&name, (uint8_t)(tag + 1), 0);

    return between(rank, collection_rank_of_name(&s->c, end), false);
}

struct stream_range stream_groups(const struct stream *s)
{
    return range_of(s, TAG_GROUP, 0);
}

struct stream_range stream_consumers(const struct stream *s,
                                     const struct stream_group *g)
{
    return range_of(s, TAG_CONSUMER, g->number);
}

void stream_seek(struct stream_iter *it, struct stream *s,
                 struct stream_range range, bool reverse)
{
    assert(!reverse || !range.by_owner);
    it->stream = s;
    it->n_left = range.n;
    if (range.n > 0 && range.by_owner) {
        collection_seek_owned(&it->elements, &s->c, range.rank);
    } else if (range.n > 0) {
        collection_seek(&it->elements, &s->c,
                        range.rank + (reverse ? range.n - 1 : 0), reverse);
    }
}

static bool next(struct stream_iter *it, struct element *e)
{
    if (it->n_left == 0) {
        return false;
    }
    it->n_left--;
    return collection_next(&it->elements, e);
}

/* ---- entries ---- */

static const struct bytes shared_name = {(const uint8_t[]){TAG_SHARED}, 1};

static struct bytes shared_of(struct stream *s)
{
    struct bytes value;

    if (!s->has_read_shared) {
        s->has_read_shared = true;
        s->shared_size = 0;
        if (collection_get(&s->c, shared_name, &value) &&
            value.size <= sizeof s->shared) {
            memcpy(s->shared, value.data, value.size);
            s->shared_size = value.size;
        }
    }
    return (struct bytes){s->shared, s->shared_size};
}

static void decode_entry(struct stream *s, struct bytes value,
                         struct stream_entry *out)
{
    out->values = byte_reader(value.data, value.size);
    out->size = value.size;
    out->n_fields = byte_get_varint(&out->values);
    out->is_shared = out->n_fields == 0;
    if (out->is_shared) {
        struct bytes shared = shared_of(s);
        out->fields = byte_reader(shared.data, shared.size);
        out->n_fields = byte_get_varint(&out->fields);
        out->size += shared.size;
    }
}

bool stream_next_entry(struct stream_iter *it, struct stream_entry *out)
{
    struct element e;

    if (!next(it, &e)) {
        return false;
    }
    out->id = id_in(e.name);
    decode_entry(it->stream, e.value, out);
    return true;
}

bool stream_get_entry(struct stream *s, struct stream_id id,
                      struct stream_entry *out)
{
    struct bytes value;
    struct name name;

    if (!collection_get(&s->c, name_of_id(&name, NULL, id), &value)) {
        return false;
    }
    if (out != NULL) {
        out->id = id;
        decode_entry(s, value, out);
    }
    return true;
}

void stream_next_field(struct stream_entry *e, struct bytes *field,
                       struct bytes *value)
{
    *field = get_text(e->is_shared ? &e->fields : &e->values);
    *value = get_text(&e->values);
}

struct stream_id stream_end_id(struct stream *s, bool last)
{
    struct stream_iter it;
    struct element e;

    stream_seek(&it, s, between(0, s->length, false), last);
    return next(&it, &e) ? id_in(e.name) : STREAM_ID_MIN;
}

uint64_t stream_entry_size(uint64_t n_fields, const struct bytes *pairs)
{
    uint64_t size = byte_varint_size(n_fields);

    for (uint64_t i = 0; i < 2 * n_fields; i++) {
        size += byte_varint_size(pairs[i].size) + pairs[i].size;
    }
    return size;
}

/* Whether a new entry has the stream's shared field names, so that it need not
 * store its own. If the stream is empty, the entry's field names become the
 * shared ones. */
static bool share(struct stream *s, uint64_t n_fields,
                  const struct bytes *pairs)
{
    uint8_t space[STREAM_SHARED_MAX];
    struct byte_writer w = byte_writer(space, sizeof space);

    byte_put_varint(&w, n_fields);
    for (uint64_t i = 0; i < n_fields && !w.failed; i++) {
        encoding_put_bytes(&w, pairs[2 * i]);
    }
    if (w.failed) {
        return false;
    }
    if (bytes_compare(written(&w, space), shared_of(s)) == 0) {
        return true;
    }
    if (s->length == 0) {
        (void)collection_put(&s->c, shared_name, written(&w, space));
        s->has_read_shared = false;
    }
    return s->length == 0;
}

void stream_add(struct stream *s, struct stream_id id, uint64_t n_fields,
                const struct bytes *pairs)
{
    size_t size = (size_t)stream_entry_size(n_fields, pairs);
    uint8_t small[SMALL_ENTRY];
    uint8_t *space = size <= sizeof small ? small : memory_alloc(size);
    struct byte_writer w;
    struct name name;
    bool is_shared;

    assert(n_fields > 0 && size <= STREAM_ENTRY_MAX);
    if (space == NULL) {
        collection_fail(&s->c);
        return;
    }
    is_shared = share(s, n_fields, pairs);
    w = byte_writer(space, size);
    byte_put_varint(&w, is_shared ? 0 : n_fields);
    for (uint64_t i = is_shared; i < 2 * n_fields; i += is_shared ? 2 : 1) {
        store_pace(s->c.store, STORE_WORK_VISIT);
        encoding_put_bytes(&w, pairs[i]);
    }
    s->length +=
        collection_put(&s->c, name_of_id(&name, NULL, id), written(&w, space));
    s->last_id = id;
    s->n_added++;
    if (space != small) {
        memory_free(space);
    }
}

bool stream_delete(struct stream *s, struct stream_id id)
{
    struct name name;

    if (!collection_remove(&s->c, name_of_id(&name, NULL, id))) {
        return false;
    }
    s->length--;
    if (stream_id_compare(id, s->max_deleted_id) > 0) {
        s->max_deleted_id = id;
    }
    return true;
}

void stream_trim(struct stream *s, uint64_t n)
{
    assert(n <= s->length);
    collection_remove_range(&s->c, 0, n);
    s->length -= n;
}

/* ---- groups ---- */

/* Get the encoded value of a group, or of a consumer of group g if g is not
 * NULL. If it does not exist, return false and an empty value, which decodes as
 * zeros. */
static bool get_named(const struct stream *s, const struct stream_group *g,
                      struct bytes text, struct bytes *value)
{
    struct name name;

    *value = bytes_of("");
    return text.size <= STREAM_NAME_MAX &&
           collection_get(&s->c, name_of_text(&name, g, text), value);
}

static void put_named(struct stream *s, const struct stream_group *g,
                      struct bytes text, const uint64_t *numbers, size_t n)
{
    uint8_t space[4 * BYTE_VARINT_MAX];
    struct byte_writer w = byte_writer(space, sizeof space);
    struct name name;

    for (size_t i = 0; i < n; i++) {
        byte_put_varint(&w, numbers[i]);
    }
    (void)collection_put(&s->c, name_of_text(&name, g, text),
                         written(&w, space));
}

static void decode_group(struct bytes name, struct bytes value,
                         struct stream_group *out)
{
    struct byte_reader r = byte_reader(value.data, value.size);

    out->name = name;
    out->number = byte_get_varint(&r);
    out->last_id.ms = byte_get_varint(&r);
    out->last_id.seq = byte_get_varint(&r);
    out->n_read = (int64_t)(byte_get_varint(&r) - 1);
}

bool stream_next_group(struct stream_iter *it, struct stream_group *out)
{
    struct element e;

    if (!next(it, &e)) {
        return false;
    }
    decode_group(text_in(e.name), e.value, out);
    return true;
}

bool stream_get_group(const struct stream *s, struct bytes name,
                      struct stream_group *out)
{
    struct bytes value;
    bool found = get_named(s, NULL, name, &value);

    decode_group(name, value, out);
    return found;
}

void stream_put_group(struct stream *s, struct stream_group *g)
{
    if (g->number == 0) {
        g->number = ++s->last_number;
    }
    put_named(s, NULL, g->name,
              (const uint64_t[]){g->number, g->last_id.ms, g->last_id.seq,
                                 (uint64_t)g->n_read + 1},
              4);
}

void stream_remove_group(struct stream *s, const struct stream_group *g)
{
    static const uint8_t tags[] = {TAG_CONSUMER, TAG_NAME, TAG_PENDING};
    struct name name;

    (void)collection_remove(&s->c, name_of_text(&name, NULL, g->name));
    for (size_t i = 0; i < sizeof tags; i++) {
        struct stream_range range = range_of(s, tags[i], g->number);
        collection_remove_range(&s->c, range.rank, range.n);
    }
}

/* ---- consumers ---- */

static void decode_consumer(struct bytes name, struct bytes value,
                            struct stream_consumer *out)
{
    struct byte_reader r = byte_reader(value.data, value.size);

    out->name = name;
    out->number = byte_get_varint(&r);
    out->seen_ms = byte_get_varint(&r);
    out->active_ms = byte_get_varint(&r);
}

bool stream_next_consumer(struct stream_iter *it, struct stream_consumer *out)
{
    struct element e;

    if (!next(it, &e)) {
        return false;
    }
    decode_consumer(text_in(e.name), e.value, out);
    return true;
}

bool stream_get_consumer(const struct stream *s, const struct stream_group *g,
                         struct bytes name, struct stream_consumer *out)
{
    struct bytes value;
    bool found = get_named(s, g, name, &value);

    decode_consumer(name, value, out);
    return found;
}

struct bytes stream_consumer_name(const struct stream *s,
                                  const struct stream_group *g, uint64_t number)
{
    struct bytes text = {NULL, 0};
    struct name name;

    (void)collection_get(&s->c, name_of_number(&name, g, number), &text);
    return text;
}

void stream_put_consumer(struct stream *s, const struct stream_group *g,
                         struct stream_consumer *consumer)
{
    struct name name;

    if (consumer->number == 0) {
        consumer->number = ++s->last_number;
        (void)collection_put(&s->c, name_of_number(&name, g, consumer->number),
                             consumer->name);
    }
    put_named(s, g, consumer->name,
              (const uint64_t[]){consumer->number, consumer->seen_ms,
                                 consumer->active_ms},
              3);
}

uint64_t stream_remove_consumer(struct stream *s, const struct stream_group *g,
                                const struct stream_consumer *consumer)
{
    struct stream_range all = stream_all_pendings(s, g, consumer->number);
    struct name name;

    (void)collection_remove(&s->c, name_of_text(&name, g, consumer->name));
    (void)collection_remove(&s->c, name_of_number(&name, g, consumer->number));
    for (uint64_t done = 0; done < all.n; done += BATCH) {
        struct stream_id ids[BATCH];
        struct stream_iter it;
        struct element e;
        size_t n = 0;

        stream_seek(&it, s, between(all.rank, all.rank + all.n - done, true),
                    false);
        while (n < BATCH && next(&it, &e)) {
            ids[n++] = id_in(e.name);
        }
        for (size_t i = 0; i < n; i++) {
            (void)stream_remove_pending(s, g, ids[i]);
        }
    }
    return all.n;
}

/* ---- pending entries ---- */

static void decode_pending(struct stream_id id, struct bytes value,
                           struct stream_pending *out)
{
    struct byte_reader r = byte_reader(value.data, value.size);

    out->id = id;
    out->consumer = __builtin_bswap64(byte_get_u64(&r));
    out->delivered_ms = byte_get_varint(&r);
    out->n_deliveries = byte_get_varint(&r);
}

bool stream_next_pending(struct stream_iter *it, struct stream_pending *out)
{
    struct element e;

    if (!next(it, &e) || (it->elements.by_number &&
                          !collection_get(&it->stream->c, e.name, &e.value))) {
        return false;
    }
    decode_pending(id_in(e.name), e.value, out);
    return true;
}

bool stream_get_pending(const struct stream *s, const struct stream_group *g,
                        struct stream_id id, struct stream_pending *out)
{
    struct bytes value = bytes_of("");
    struct name name;
    bool found = collection_get(&s->c, name_of_id(&name, g, id), &value);

    decode_pending(id, value, out);
    return found;
}

bool stream_put_pending(struct stream *s, const struct stream_group *g,
                        const struct stream_pending *p)
{
    uint8_t space[COLLECTION_NUMBER_SIZE + 2 * BYTE_VARINT_MAX];
    struct byte_writer w = byte_writer(space, sizeof space);
    struct name name;

    byte_put_u64(&w, __builtin_bswap64(p->consumer));
    byte_put_varint(&w, p->delivered_ms);
    byte_put_varint(&w, p->n_deliveries);
    return collection_put_owned(&s->c, name_of_id(&name, g, p->id),
                                written(&w, space));
}

bool stream_remove_pending(struct stream *s, const struct stream_group *g,
                           struct stream_id id)
{
    struct name name;

    return collection_remove(&s->c, name_of_id(&name, g, id));
}
