/* Converts collections to and from the RDB format of Redis; see dumped.h. */
#include "node/command/dumped.h"

#include <string.h>

#include "node/command/elements.h"
#include "node/command/score.h"
#include "util/err.h"
#include "util/number.h"
#include "node/rdb/rdb_packed.h"

enum {
    /* A stream is written as a series of listpacks, called nodes. A node ends
     * at this many entries or bytes, as in Redis. */
    NODE_ENTRIES_MAX = 100,
    NODE_BYTES = 4096,
    ID_SIZE = 16,
    EXPIRING_HASH_VERSION = 12
};

struct writing {
    struct command_env *env;
    struct buffer *out;
    size_t start;
    bool refused;
};

/* Count `work`, and check the size of the output so far. Returns false once a
 * limit has been reached. */
static bool goes_on(struct writing *w, uint64_t work)
{
    w->refused =
        w->refused ||
        (w->env != NULL && !command_reply_fits(w->env, work, w->out, w->start));
    return !w->refused;
}

static void put(struct writing *w, const void *data, size_t size)
{
    if (!w->refused) {
        store_expect(w->env != NULL ? w->env->store : NULL, size);
        buffer_append(w->out, data, size);
    }
}

static void put_u64(struct writing *w, uint64_t n)
{
    n = htole64(n);
    put(w, &n, sizeof n);
}

static void put_length(struct writing *w, uint64_t n)
{
    uint8_t data[RDB_LENGTH_MAX];

    put(w, data, rdb_put_length(data, n));
}

static void put_string(struct writing *w, struct bytes text)
{
    put_length(w, text.size);
    put(w, text.data, text.size);
}

/* The earliest expiry of a field that has not expired yet; 0 if none
 * expires. */
static uint64_t earliest_expiry(struct writing *w, const struct collection *c)
{
    struct collection_iter it;
    struct element e;
    uint64_t first_ms = 0;

    if (c->type != STORE_HASH || c->head.first_ms == 0 ||
        !goes_on(w, c->count * COMMAND_WORK_SEARCH)) {
        return 0;
    }
    collection_seek(&it, c, 0, false);
    while (collection_next(&it, &e)) {
        uint64_t ms = collection_field_expiry(c, e.name);
        first_ms = ms != 0 && (first_ms == 0 || ms < first_ms) ? ms : first_ms;
    }
    return first_ms;
}

static void write_elements(struct writing *w, const struct collection *c,
                           uint64_t first_ms, bool is_for_valkey)
{
    struct collection_iter it;
    struct element e;

    put_length(w, c->count);
    collection_seek(&it, c, 0, false);
    /* Count the work for all elements in advance, so that a collection that is
     * too large fails before it is written. */
    (void)goes_on(w, c->count * (c->type == STORE_HASH ? 2 : 1));
    while (!w->refused && collection_next(&it, &e)) {
        uint64_t ms = first_ms != 0 ? collection_field_expiry(c, e.name) : 0;
        if (first_ms != 0 && !is_for_valkey) {
            put_length(w, ms != 0 ? ms - first_ms + 1 : 0);
        }
        put_string(w, c->type == STORE_LIST ? e.value : e.name);
        if (c->type == STORE_HASH) {
            put_string(w, e.value);
        } else if (c->type == STORE_ZSET) {
            double score = score_decode(e.value.data);
            uint64_t bits;
            memcpy(&bits, &score, sizeof bits);
            put_u64(w, bits);
        }
        if (is_for_valkey) {
            put_u64(w, ms != 0 ? ms : UINT64_MAX);
        }
        (void)goes_on(w, command_visit_work(&e) - COMMAND_WORK_VISIT);
    }
}

/* ---- streams; node/rdb/rdb_stream.c has the layout ---- */

struct node {
    /* The items of the listpack, without the first, which is the number of
     * entries. */
    struct buffer items;
    uint64_t n_items, n_entries;
    struct stream_entry first;
};

static void put_id(struct writing *w, struct stream_id id)
{
    put_length(w, id.ms);
    put_length(w, id.seq);
}

static void put_raw_id(struct writing *w, struct stream_id id)
{
    uint64_t raw[] = {htobe64(id.ms), htobe64(id.seq)};

    put(w, raw, sizeof raw);
}

static void add_item(struct node *n, struct rdb_item item)
{
    size_t size = item.text.size + RDB_LISTPACK_FRAME_MAX;
    uint8_t *space = buffer_reserve(&n->items, size);

    if (space != NULL) {
        struct byte_writer w = byte_writer(space, size);
        rdb_listpack_put(&w, &item);
        buffer_commit(&n->items, (size_t)(w.at - space));
    }
    n->n_items++;
}

static void add_integer(struct node *n, uint64_t value)
{
    add_item(n, (struct rdb_item){.integer = (int64_t)value});
}

static void add_texts(struct node *n, struct stream_entry e, bool fields,
                      bool values)
{
    for (uint64_t i = 0; i < e.n_fields; i++) {
        struct bytes pair[2];
        stream_next_field(&e, &pair[0], &pair[1]);
        for (int k = fields ? 0 : 1; k < (values ? 2 : 1); k++) {
            add_item(n, (struct rdb_item){
                            .text = pair[k].size > 0 ? pair[k] : bytes_of("")});
        }
    }
}

static bool has_same_fields(struct stream_entry a, struct stream_entry b)
{
    bool same = a.n_fields == b.n_fields;

    for (uint64_t i = 0; same && i < a.n_fields; i++) {
        struct bytes fields[2], value;
        stream_next_field(&a, &fields[0], &value);
        stream_next_field(&b, &fields[1], &value);
        same = bytes_compare(fields[0], fields[1]) == 0;
    }
    return same;
}

static void add_entry(struct node *n, const struct stream_entry *e)
{
    bool same;

    if (n->n_entries++ == 0) {
        n->first = *e;
        add_integer(n, 0);
        add_integer(n, e->n_fields);
        add_texts(n, *e, true, false);
        add_integer(n, 0);
    }
    same = has_same_fields(n->first, *e);
    add_integer(n, same ? RDB_ENTRY_SAME_FIELDS : 0);
    add_integer(n, e->id.ms - n->first.id.ms);
    add_integer(n, e->id.seq - n->first.id.seq);
    if (!same) {
        add_integer(n, e->n_fields);
    }
    add_texts(n, *e, !same, true);
    add_integer(n, same ? e->n_fields + 3 : 2 * e->n_fields + 4);
}

static void put_node(struct writing *w, struct node *n)
{
    uint8_t head[RDB_LISTPACK_HEAD + 2], end = RDB_LISTPACK_END;
    struct byte_writer h = byte_writer(head, sizeof head);
    size_t size = sizeof head + buffer_size(&n->items) + sizeof end;

    byte_put_u32(&h, (uint32_t)size);
    byte_put_u16(&h, n->n_items < UINT16_MAX ? (uint16_t)(n->n_items + 1)
                                             : UINT16_MAX);
    rdb_listpack_put(&h, &(struct rdb_item){.integer = (int64_t)n->n_entries});
    put_length(w, ID_SIZE);
    put_raw_id(w, n->first.id);
    put_length(w, size);
    put(w, head, sizeof head);
    put(w, buffer_data(&n->items), buffer_size(&n->items));
    put(w, &end, sizeof end);
    w->out->failed |= n->items.failed;
    buffer_truncate(&n->items, 0);
    n->n_items = n->n_entries = 0;
}

static void write_entries(struct writing *w, struct stream *s)
{
    /* A placeholder for the number of nodes. 0x81 announces a length of 8
     * bytes, which are filled in at the end. */
    uint8_t count[RDB_LENGTH_MAX] = {0x81};
    size_t count_at = buffer_size(w->out);
    struct node n = {.n_items = 0};
    struct stream_iter it;
    struct stream_entry e;
    uint64_t n_nodes = 0;

    buffer_init(&n.items);
    put(w, count, sizeof count);
    stream_seek(&it, s, stream_entries(s, STREAM_ID_MIN, STREAM_ID_MAX), false);
    (void)goes_on(w, 4 * s->length);
    while (!w->refused && stream_next_entry(&it, &e) &&
           goes_on(w, 2 * e.n_fields + e.size / COMMAND_WORK_BYTES)) {
        add_entry(&n, &e);
        store_pace(s->c.store, 2 * e.n_fields);
        if (n.n_entries == NODE_ENTRIES_MAX || it.n_left == 0 ||
            buffer_size(&n.items) >= NODE_BYTES) {
            put_node(w, &n);
            n_nodes++;
        }
    }
    buffer_close(&n.items);
    if (!w->refused && !w->out->failed) {
        n_nodes = htobe64(n_nodes);
        memcpy(w->out->base + w->out->start + count_at + 1, &n_nodes, 8);
    }
}

/* Write the ids of the pending entries of the consumer with this number. If
 * `consumer` is 0, write those of the whole group, each with its delivery time
 * and count. */
static void write_pending(struct writing *w, struct stream *s,
                          const struct stream_group *g, uint64_t consumer)
{
    struct stream_range range =
        stream_pendings(s, g, consumer, STREAM_ID_MIN, STREAM_ID_MAX);
    struct stream_iter it;
    struct stream_pending p;

    put_length(w, range.n);
    stream_seek(&it, s, range, false);
    (void)goes_on(w, COMMAND_WORK_SEARCH * (2 + (consumer ? range.n : 0)));
    while (goes_on(w, COMMAND_WORK_VISIT) && stream_next_pending(&it, &p)) {
        put_raw_id(w, p.id);
        if (consumer == 0) {
            put_u64(w, p.delivered_ms);
            put_length(w, p.n_deliveries);
        }
    }
}

static void write_group(struct writing *w, struct stream *s,
                        const struct stream_group *g)
{
    struct stream_range range = stream_consumers(s, g);
    struct stream_consumer consumer;
    struct stream_iter it;

    put_string(w, g->name);
    put_id(w, g->last_id);
    put_length(w, (uint64_t)g->n_read);
    write_pending(w, s, g, 0);
    put_length(w, range.n);
    stream_seek(&it, s, range, false);
    while (!w->refused && stream_next_consumer(&it, &consumer)) {
        put_string(w, consumer.name);
        put_u64(w, consumer.seen_ms);
        write_pending(w, s, g, consumer.number);
    }
}

static void write_stream(struct writing *w, const struct collection *c)
{
    struct stream s = {.c = *c};
    struct stream_range groups;
    struct stream_iter it;
    struct stream_group g;

    stream_load(&s);
    write_entries(w, &s);
    put_length(w, s.length);
    put_id(w, s.last_id);
    put_id(w, stream_end_id(&s, false));
    put_id(w, s.max_deleted_id);
    put_length(w, s.n_added);
    groups = stream_groups(&s);
    put_length(w, groups.n);
    stream_seek(&it, &s, groups, false);
    while (goes_on(w, COMMAND_WORK_SEARCH) && stream_next_group(&it, &g)) {
        write_group(w, &s, &g);
    }
}

/* The RDB type of a value, and the RDB version that this type needs. */
struct form {
    uint8_t type, version;
    uint64_t first_ms; /* the earliest expiry of a field; 0: none is written */
};

static struct form form_of(struct writing *w, const struct collection *c,
                           enum dumped_fields fields)
{
    static const struct form forms[] = {
        [STORE_STRING] = {RDB_STRING, 6, 0},
        [STORE_HASH] = {RDB_TYPE_HASH, 6, 0},
        [STORE_LIST] = {RDB_TYPE_LIST, 6, 0},
        [STORE_SET] = {RDB_TYPE_SET, 6, 0},
        [STORE_ZSET] = {RDB_TYPE_ZSET, 8, 0},
        [STORE_STREAM] = {RDB_TYPE_STREAM, 10, 0}};
    uint64_t ms = fields != DUMPED_NO_EXPIRY ? earliest_expiry(w, c) : 0;

    if (ms == 0) {
        return forms[c->type];
    }
    return fields == DUMPED_AS_REDIS ? (struct form){RDB_TYPE_EXPIRING_HASH,
                                                     EXPIRING_HASH_VERSION, ms}
                                     : (struct form){RDB_TYPE_VALKEY_HASH % 256,
                                                     RDB_VALKEY_VERSION, ms};
}

static unsigned write_value(struct writing *w, const struct collection *c,
                            enum dumped_fields fields)
{
    struct form form = form_of(w, c, fields);

    put(w, &form.type, 1);
    if (form.type == RDB_TYPE_EXPIRING_HASH) {
        put_u64(w, form.first_ms);
    }
    if (c->type == STORE_STREAM) {
        write_stream(w, c);
    } else {
        write_elements(w, c, form.first_ms, form.version == RDB_VALKEY_VERSION);
    }
    return goes_on(w, 0) ? form.version : 0;
}

unsigned dumped_write(struct command_env *env, const struct collection *c,
                      struct buffer *out, size_t start)
{
    return write_value(&(struct writing){env, out, start, false}, c,
                       DUMPED_AS_REDIS);
}

unsigned dumped_export(const struct collection *c, enum dumped_fields fields,
                       struct buffer *out)
{
    struct writing w = {.out = out};

    return out != NULL ? write_value(&w, c, fields)
                       : form_of(&w, c, fields).version;
}

/* ---- building a collection from decoded RDB data ---- */

static struct stream_id id_of(struct rdb_id id)
{
    return (struct stream_id){id.ms, id.seq};
}

void dumped_open(struct dumped *d)
{
    d->n_values = d->n_bytes = 0;
    if (d->stream.c.type == STORE_STREAM) {
        stream_load(&d->stream);
    }
}

static void push_values(struct dumped *d)
{
    collection_push(&d->stream.c, true, d->values, d->n_values);
    d->n_values = d->n_bytes = 0;
}

/* Values wait only once the list has an id. Taking the id changes the state, so
 * it must happen at the same element in all releases, also before an error. */
static void add_to_list(struct dumped *d, struct bytes value)
{
    struct collection *c = &d->stream.c;

    if (d->n_values == sizeof d->values / sizeof *d->values ||
        value.size > sizeof d->space - d->n_bytes) {
        push_values(d);
    }
    if (c->head.id == 0 || value.size > sizeof d->space) {
        collection_insert(c, c->count, value);
        return;
    }
    if (value.size > 0) {
        memcpy(d->space + d->n_bytes, value.data, value.size);
    }
    d->values[d->n_values++] =
        (struct bytes){d->space + d->n_bytes, value.size};
    d->n_bytes += value.size;
}

static int add_element(struct dumped *d, const struct rdb_part *part)
{
    struct collection *c = &d->stream.c;
    uint8_t number[SCORE_SIZE];

    if (c->type == STORE_LIST) {
        add_to_list(d, part->name);
        return 0;
    }
    if (part->time_ms != 0) {
        uint64_t ms = number_min(part->time_ms, COLLECTION_EXPIRY_MAX);
        return collection_put_field(c, part->name, part->value, ms)
                   ? 0
                   : ERR_CORRUPT;
    }
    return collection_put(c, part->name,
                          c->type == STORE_ZSET
                              ? score_encode(part->score, number)
                              : part->value)
               ? 0
               : ERR_CORRUPT;
}

static int add_to_group(struct dumped *d, const struct rdb_part *part)
{
    struct stream *s = &d->stream;
    struct stream_consumer consumer;

    if (part->group.size > STREAM_NAME_MAX ||
        part->name.size > STREAM_NAME_MAX) {
        return ERR_TOOBIG;
    }
    if (part->kind == RDB_PART_GROUP) {
        if (stream_get_group(s, part->group, &d->group)) {
            return ERR_CORRUPT;
        }
        d->group.last_id = id_of(part->id);
        d->group.n_read = part->count;
        stream_put_group(s, &d->group);
    } else if (part->kind == RDB_PART_CONSUMER) {
        if (stream_get_consumer(s, &d->group, part->name, &consumer)) {
            return ERR_CORRUPT;
        }
        consumer.seen_ms = part->time_ms;
        consumer.active_ms = part->active_ms;
        stream_put_consumer(s, &d->group, &consumer);
        d->consumer = consumer.number;
    } else {
        struct stream_pending p = {id_of(part->id), d->consumer, part->time_ms,
                                   (uint64_t)part->count};
        (void)stream_put_pending(s, &d->group, &p);
    }
    return 0;
}

int dumped_add(struct dumped *d, const struct rdb_part *part)
{
    struct stream *s = &d->stream;

    switch (part->kind) {
    case RDB_PART_ELEMENT:
        return add_element(d, part);
    case RDB_PART_ENTRY:
        if (stream_entry_size(part->n_pairs, part->pairs) > STREAM_ENTRY_MAX) {
            return ERR_TOOBIG;
        }
        stream_add(s, id_of(part->id), part->n_pairs, part->pairs);
        return 0;
    case RDB_PART_STATE:
        s->last_id = id_of(part->id);
        s->max_deleted_id = id_of(part->max_deleted_id);
        s->n_added = (uint64_t)part->count;
        return 0;
    default:
        return add_to_group(d, part);
    }
}

int dumped_save(struct dumped *d)
{
    push_values(d);
    return d->stream.c.type == STORE_STREAM ? stream_save(&d->stream)
                                            : collection_save(&d->stream.c);
}
