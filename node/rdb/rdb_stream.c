/* Decodes a stream; see rdb_value.h.
 *
 * stream    nodes | length, last id | since version 2: first id, largest
 *           deleted id, entries added | groups | since 4: idempotent producers
 * node      its id as a string of 16 bytes | a listpack: live entries, deleted
 *           entries, n, n shared fields, 0, entries
 * entry     flags, ms and seq minus those of the node, [n, n * (field, value)]
 *           or a value for each shared field, the number of these items
 * group     name, last id | since 2: entries read | pending entries: id, time,
 *           deliveries | consumers | since 5: ids that no consumer owns
 * consumer  name, time seen | since 3: time active | ids of pending entries
 *
 * A "node" is one listpack of entries. "Idempotent producers" are records of
 * Redis 8 that deduplicate XADD; they are skipped. */
#include <stdlib.h>

#include "util/array.h"
#include "util/err.h"
#include "node/rdb/rdb_value_private.h"

enum {
    ID_SIZE = 16,
    PAIRS_MAX = 1 << 19 /* the most fields that XADD can have */
};

static const char damaged[] = "damaged stream";
const char rdb_value_too_new[] = "streams with features of Redis 8";

struct pending {
    struct rdb_id id;
    uint64_t time_ms;
    /* Set to -1 once the consumer that owns the entry has been read. */
    int64_t n_deliveries;
};

struct decoding {
    struct rdb_value *value;
    struct rdb_reader *reader;
    unsigned version;
    uint64_t n_entries;
    /* The ids of the first and the last entry read so far. */
    struct rdb_id first_id, top_id;
    struct rdb_part state;
    struct rdb_text texts[2];
    struct bytes *pairs;
    /* Space to format each item of `pairs` that is an integer. */
    char (*numbers)[RDB_ITEM_TEXT_MAX];
    /* The pending entries of the current group, sorted by id. */
    struct pending *pending;
    size_t pairs_capacity, numbers_capacity, pending_capacity, n_pending;
};

static bool reserve(struct decoding *d, void *array, size_t *capacity, size_t n,
                    size_t element_bytes)
{
    if (array_reserve(array, capacity, n, element_bytes) != 0) {
        rdb_reader_fail(d->reader, ERR_NOMEM, "out of memory");
    }
    return d->reader->status == 0;
}

static struct rdb_id take_id(struct decoding *d)
{
    uint64_t ms = rdb_reader_length(d->reader);

    return (struct rdb_id){ms, rdb_reader_length(d->reader)};
}

/* Decode an id from two big-endian numbers of 8 bytes. */
static struct rdb_id id_of(struct bytes raw)
{
    struct byte_reader r = byte_reader(raw.data, raw.size);
    uint64_t ms = __builtin_bswap64(byte_get_u64(&r));

    return (struct rdb_id){ms, __builtin_bswap64(byte_get_u64(&r))};
}

static struct rdb_id take_raw_id(struct decoding *d)
{
    const uint8_t *data = rdb_reader_take(d->reader, ID_SIZE);

    return id_of(data != NULL ? (struct bytes){data, ID_SIZE} : bytes_of(""));
}

/* Read a time of 8 bytes. Redis writes a negative value for "never", which
 * becomes 0. */
static uint64_t take_time(struct decoding *d)
{
    uint64_t ms = rdb_reader_uint(d->reader, 8);

    return ms <= INT64_MAX ? ms : 0;
}

/* ---- entries ---- */

static uint64_t next_integer(struct decoding *d, struct rdb_packed *p)
{
    struct rdb_item item = rdb_value_item(d->value, p);

    (void)rdb_value_require(d->value, item.text.data == NULL, damaged);
    return (uint64_t)item.integer;
}

/* Read n fields with their values into d->pairs, and return their total
 * size. */
static uint64_t read_pairs(struct decoding *d, struct rdb_packed *fields,
                           struct rdb_packed *values, size_t n)
{
    uint64_t size = 0;

    if (!reserve(d, &d->pairs, &d->pairs_capacity, 2 * n, sizeof *d->pairs) ||
        !reserve(d, &d->numbers, &d->numbers_capacity, 2 * n,
                 sizeof *d->numbers)) {
        return 0;
    }
    for (size_t i = 0; i < 2 * n && d->reader->status == 0; i++) {
        struct rdb_item item =
            rdb_value_item(d->value, i % 2 == 0 ? fields : values);
        d->pairs[i] = rdb_item_text(&item, d->numbers[i]);
        size += d->pairs[i].size;
    }
    return size;
}

/* Read one entry, and emit it unless it is deleted. `shared` is positioned at
 * the node's n_shared field names, which entries with RDB_ENTRY_SAME_FIELDS
 * use. */
static void read_entry(struct decoding *d, struct rdb_packed *p,
                       struct rdb_id base, struct rdb_packed shared,
                       uint64_t n_shared)
{
    struct rdb_part part = {.kind = RDB_PART_ENTRY};
    uint64_t flags = next_integer(d, p), n, size;
    bool is_same = (flags & RDB_ENTRY_SAME_FIELDS) != 0;

    part.id.ms = base.ms + next_integer(d, p);
    part.id.seq = base.seq + next_integer(d, p);
    n = is_same ? n_shared : next_integer(d, p);
    if (!rdb_value_require(d->value,
                           n > 0 && n <= PAIRS_MAX && n <= byte_left(&p->items),
                           damaged)) {
        return;
    }
    size = read_pairs(d, is_same ? &shared : p, p, (size_t)n);
    (void)next_integer(d, p);
    if ((flags & RDB_ENTRY_DELETED) != 0 ||
        !rdb_value_require(d->value, rdb_id_less(d->top_id, part.id),
                           "the entries of a stream are out of order")) {
        return;
    }
    if (size > d->value->element_bytes_max) {
        d->value->excess = rdb_value_too_large;
    }
    d->first_id = d->n_entries++ == 0 ? part.id : d->first_id;
    d->top_id = part.id;
    part.pairs = d->pairs;
    part.n_pairs = (size_t)n;
    rdb_value_emit(d->value, &part);
}

static void read_node(struct decoding *d)
{
    struct bytes key = rdb_value_string(d->value, &d->texts[0]);
    struct rdb_packed p, shared;
    uint64_t n_shared;

    if (!rdb_value_require(d->value, key.size == ID_SIZE, damaged) ||
        !rdb_value_open(d->value, RDB_LISTPACK, &d->texts[1], &p)) {
        return;
    }
    (void)next_integer(d, &p);
    (void)next_integer(d, &p);
    n_shared = next_integer(d, &p);
    shared = p;
    for (uint64_t i = 0; i < n_shared && d->reader->status == 0; i++) {
        (void)rdb_value_item(d->value, &p);
    }
    (void)next_integer(d, &p);
    while (rdb_value_has_item(d->value, &p)) {
        read_entry(d, &p, id_of(key), shared, n_shared);
    }
}

/* Read and emit the stream's last id and counters. Version 1 has no count of
 * the entries ever added, so its stored length is used, which can exceed the
 * number of entries. */
static void read_state(struct decoding *d)
{
    struct rdb_part *state = &d->state;
    uint64_t n_added = rdb_reader_length(d->reader);

    state->kind = RDB_PART_STATE;
    state->id = take_id(d);
    if (d->version >= 2) {
        (void)take_id(d);
        state->max_deleted_id = take_id(d);
        n_added = rdb_reader_length(d->reader);
    }
    state->count = (int64_t)(n_added > d->n_entries ? n_added : d->n_entries);
    if (rdb_value_require(
            d->value, !rdb_id_less(state->id, d->top_id) && state->count >= 0,
            damaged)) {
        rdb_value_emit(d->value, state);
    }
}

/* ---- groups ---- */

/* Version 1 does not store how many entries a group has read. Estimate that
 * count from the group's last id, as Redis does; -1 means unknown. */
static int64_t estimate_read(const struct decoding *d, struct rdb_id id)
{
    if (d->n_entries == 0 || rdb_id_less(id, d->first_id)) {
        return 0;
    }
    if (!rdb_id_less(id, d->state.id)) {
        return rdb_id_less(d->state.id, id) ? -1 : d->state.count;
    }
    return rdb_id_less(d->first_id, id) ? -1 : 1;
}

static void read_pending(struct decoding *d)
{
    uint64_t n = rdb_reader_length(d->reader);

    for (d->n_pending = 0; d->n_pending < n; d->n_pending++) {
        struct pending p = {.id = take_raw_id(d)};
        p.time_ms = take_time(d);
        p.n_deliveries = (int64_t)rdb_reader_length(d->reader);
        bool follows = d->n_pending == 0 ||
                       rdb_id_less(d->pending[d->n_pending - 1].id, p.id);
        if (!rdb_value_require(d->value, follows && p.n_deliveries >= 0,
                               damaged) ||
            !rdb_reader_work(d->reader, sizeof p) ||
            !reserve(d, &d->pending, &d->pending_capacity, d->n_pending + 1,
                     sizeof p)) {
            return;
        }
        d->pending[d->n_pending] = p;
    }
}

static int compare_pending(const void *id, const void *pending)
{
    struct rdb_id a = *(const struct rdb_id *)id;
    struct rdb_id b = ((const struct pending *)pending)->id;

    return rdb_id_less(a, b) ? -1 : rdb_id_less(b, a);
}

/* Read and emit a consumer and its pending entries. Returns how many pending
 * entries it has. */
static uint64_t read_consumer(struct decoding *d, struct bytes group)
{
    struct rdb_part part = {.kind = RDB_PART_CONSUMER, .group = group};
    uint64_t n;

    part.name = rdb_value_string(d->value, &d->texts[1]);
    part.time_ms = take_time(d);
    part.active_ms = d->version >= 3 ? take_time(d) : part.time_ms;
    rdb_value_emit(d->value, &part);
    part.kind = RDB_PART_PENDING;
    part.active_ms = 0;
    n = rdb_reader_length(d->reader);
    for (uint64_t i = 0; i < n && d->reader->status == 0; i++) {
        part.id = take_raw_id(d);
        struct pending *p = d->n_pending == 0
                                ? NULL
                                : bsearch(&part.id, d->pending, d->n_pending,
                                          sizeof *p, compare_pending);
        if (p == NULL || p->n_deliveries < 0) {
            rdb_reader_fail(d->reader, ERR_CORRUPT, damaged);
            break;
        }
        part.time_ms = p->time_ms;
        part.count = p->n_deliveries;
        p->n_deliveries = -1;
        rdb_value_emit(d->value, &part);
    }
    return n;
}

/* Skip a counted list of data from Redis 8 that ConcordKV cannot store, and
 * return the count. */
static uint64_t skip_new(struct decoding *d, const char *layout)
{
    uint64_t n = rdb_reader_length(d->reader);

    for (uint64_t i = 0; i < n && d->reader->status == 0; i++) {
        rdb_reader_skip(d->reader, layout);
    }
    return n;
}

static void read_group(struct decoding *d)
{
    struct rdb_part part = {.kind = RDB_PART_GROUP};
    uint64_t n_owned = 0;

    part.group = rdb_value_string(d->value, &d->texts[0]);
    part.id = take_id(d);
    part.count = d->version >= 2 ? (int64_t)rdb_reader_length(d->reader)
                                 : estimate_read(d, part.id);
    part.count = part.count < 0 ? -1 : part.count;
    rdb_value_emit(d->value, &part);
    read_pending(d);
    for (uint64_t n = rdb_reader_length(d->reader);
         n > 0 && d->reader->status == 0; n--) {
        n_owned += read_consumer(d, part.group);
    }
    if (d->version < 5 || skip_new(d, "6") == 0) {
        (void)rdb_value_require(d->value, n_owned == d->n_pending,
                                "a pending entry has no consumer");
    } else {
        d->value->excess = rdb_value_too_new;
    }
}

void rdb_stream_read(struct rdb_value *v, unsigned version)
{
    struct decoding d = {.value = v, .reader = v->reader, .version = version};
    uint64_t n;

    for (n = rdb_reader_length(d.reader); n > 0 && d.reader->status == 0; n--) {
        read_node(&d);
    }
    read_state(&d);
    for (n = rdb_reader_length(d.reader); n > 0 && d.reader->status == 0; n--) {
        read_group(&d);
    }
    if (version >= 4) {
        rdb_reader_skip(d.reader, "ll");
        d.reader->n_producers += skip_new(&d, "s(sll)");
        rdb_reader_skip(d.reader, "ll");
    }
    free(d.texts[0].data);
    free(d.texts[1].data);
    free(d.pairs);
    free(d.numbers);
    free(d.pending);
}
