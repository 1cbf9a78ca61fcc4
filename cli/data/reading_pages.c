/* Reads a value of each type in pages; see reading.h. */
#include "cli/data/reading.h"

#include <stdlib.h>

#include "cli/output/clock.h"
#include "node/command/score.h"
#include "node/resp/number.h"
#include "node/store/store.h"
#include "util/array.h"
#include "util/checksum.h"

enum { PAGES_PER_CHECK = 32 }; /* then a draft compares the length again */

/* ---- replies ---- */

static size_t size_of(const redisReply *array)
{
    return array != NULL && array->type == REDIS_REPLY_ARRAY ? array->elements
                                                             : 0;
}

/* Return element i of a reply. If it is missing, fail the fetch and return a
 * null reply. */
static const redisReply *at(struct reading *r, const redisReply *array,
                            size_t i)
{
    static const redisReply null = {.type = REDIS_REPLY_NIL};

    if (i < size_of(array)) {
        return array->element[i];
    }
    fetch_fail(r->fetch, ERR_PROTOCOL, "unexpected reply");
    return &null;
}

static struct bytes text_of(const redisReply *reply)
{
    return reply->str != NULL
               ? (struct bytes){(const uint8_t *)reply->str, reply->len}
               : bytes_of("");
}

/* Look up a name in an array of names and values; NULL if it is absent or
 * null. */
static const redisReply *named(const redisReply *array, const char *name)
{
    for (size_t i = 0; i + 1 < size_of(array); i += 2) {
        if (bytes_is(text_of(array->element[i]), name) &&
            array->element[i + 1]->type != REDIS_REPLY_NIL) {
            return array->element[i + 1];
        }
    }
    return NULL;
}

/* Parse a stream id; 0-0 if reply is NULL. */
static struct rdb_id id_of(struct reading *r, const redisReply *reply)
{
    struct rdb_id id = {0, 0};

    if (reply != NULL && !part_id_parse(text_of(reply), &id)) {
        fetch_fail(r->fetch, ERR_PROTOCOL, "unexpected id in a reply");
    }
    return id;
}

static void emit(struct reading *r, const struct rdb_part *part)
{
    if (r->fetch->code == EXIT_CODE_OK) {
        r->n_elements += part->kind <= RDB_PART_ENTRY;
        value_write_part(r->writer, part);
    }
}

/* ---- pages ---- */

static uint64_t read_length(struct reading *r)
{
    static const char *const patterns[] = {[RDB_HASH] = "HLEN k",
                                           [RDB_LIST] = "LLEN k",
                                           [RDB_SET] = "SCARD k",
                                           [RDB_ZSET] = "ZCARD k",
                                           [RDB_STREAM] = "XLEN k"};
    redisReply *reply = reading_call(r, patterns[r->writer->kind]);
    uint64_t length = reply != NULL ? (uint64_t)reply->integer : 0;

    freeReplyObject(reply);
    return length;
}

static const char *expiry_command(const struct reading *r)
{
    return r->writer->kind == RDB_SET ? "SPEXPIRETIME" : "HPEXPIRETIME";
}

/* Ask when the elements of a page of HSCAN or SSCAN expire. Caller frees; NULL
 * if the server gives no times. */
static redisReply *read_expiries(struct reading *r, const redisReply *page)
{
    struct fetch *f = r->fetch;
    bool is_set = r->writer->kind == RDB_SET;
    struct fetch_expiry *e = &f->expiry[is_set];
    size_t step = is_set ? 1 : 2, n = size_of(page) / step;
    char count[NUMBER_TEXT_MAX];
    redisReply *reply = NULL;

    if (e->is_lacking || n == 0) {
        return NULL;
    }
    (void)number_format(count, (int64_t)n);
    const struct bytes head[] = {bytes_of(expiry_command(r)), r->writer->key,
                                 bytes_of(is_set ? "MEMBERS" : "FIELDS"),
                                 bytes_of(count)};
    const char **args = calloc(4 + n, sizeof *args);
    size_t *sizes = calloc(4 + n, sizeof *sizes);
    if (args == NULL || sizes == NULL) {
        fetch_fail(f, ERR_NOMEM, "out of memory");
    } else {
        for (size_t i = 0; i < 4 + n; i++) {
            struct bytes word =
                i < 4 ? head[i] : text_of(page->element[step * (i - 4)]);
            args[i] = (const char *)word.data;
            sizes[i] = word.size;
        }
        f->code = client_call(f->client, CLIENT_READ,
                              &(struct request){(int)n + 4, args, sizes},
                              clock_now_ms() + f->timeout_ms, &reply, &f->info);
    }
    if (f->code == EXIT_CODE_REFUSED) {
        e->is_lacking = fetch_says(f, "unknown command");
        r->is_inexact |= fetch_says(f, "WRONGTYPE");
        e->is_denied = fetch_says(f, "NOPERM");
        if (e->is_lacking || e->is_denied || fetch_says(f, "WRONGTYPE")) {
            f->code = EXIT_CODE_OK;
        }
    }
    free((void *)args);
    free(sizes);
    return reply;
}

static void require_no_expiry(struct reading *r)
{
    struct fetch *f = r->fetch;

    if (f->unread_expiry != NULL || f->code != EXIT_CODE_OK) {
        return;
    }
    redisReply *text = reading_call(r, "INFO KEYSPACE");
    if (f->code == EXIT_CODE_REFUSED && fetch_says(f, "NOPERM")) {
        f->unread_expiry = expiry_command(r);
        f->code = EXIT_CODE_OK;
    }
    if (text != NULL && info_has_field_expiry((const char *)text_of(text).data,
                                              (unsigned)f->client->db)) {
        f->code = EXIT_CODE_REFUSED;
        err_set(&f->info, ERR_ACCESS,
                "cannot read when elements expire; allow this user %s with ACL "
                "SETUSER",
                expiry_command(r));
    }
    freeReplyObject(text);
}

/* As reading_call; *times is as the result of read_expiries. If the user may
 * not read the times, INFO must show none before and after the page. */
static redisReply *read_page(struct reading *r, const char *pattern,
                             redisReply **times)
{
    bool is_set = r->writer->kind == RDB_SET;
    const struct fetch_expiry *e = &r->fetch->expiry[is_set];
    redisReply *reply = NULL;

    *times = NULL;
    if (r->writer->kind == RDB_ZSET || r->writer->format == RECORD_TSV ||
        (is_set && r->fetch->client->info.node_id != 0)) {
        return reading_call(r, pattern);
    }
    if (!e->is_denied && (reply = reading_call(r, pattern)) != NULL) {
        *times = read_expiries(r, at(r, reply, 1));
    }
    if (e->is_denied) {
        r->is_inexact |= r->is_draft; /* DUMP has the times */
        freeReplyObject(reply);
        require_no_expiry(r);
        reply = reading_call(r, pattern);
        require_no_expiry(r);
    }
    return reply;
}

static void show_key(const struct reading *r, char out[FETCH_SHOWN_MAX])
{
    err_escape(out, FETCH_SHOWN_MAX, r->writer->key.data, r->writer->key.size);
}

/* ZSCAN of Redis 8.12 repeats members even if the key does not change. After a
 * collision of hashes, the count of elements shows that one is missing. */
static bool is_repeated(struct reading *r, struct bytes name)
{
    int rc = r->scanned.is_unbounded
                 ? repeats_add(&r->scanned, checksum(name.data, name.size, 0))
                 : REPEAT_NONE;

    if (rc < 0) {
        fetch_fail(r->fetch, rc, "out of memory");
    }
    return rc != REPEAT_NONE;
}

/* Write a page of a hash, set or sorted set. times may be NULL. */
static void emit_page(struct reading *r, const redisReply *page,
                      const redisReply *times)
{
    enum rdb_kind kind = r->writer->kind;
    size_t step = kind == RDB_SET ? 1 : 2;

    for (size_t i = 0; i < size_of(page); i += step) {
        struct rdb_part part = {.name = text_of(at(r, page, i))};
        if (is_repeated(r, part.name)) {
            continue;
        }
        if (kind == RDB_HASH) {
            part.value = text_of(at(r, page, i + 1));
        } else if (kind == RDB_ZSET &&
                   !score_parse(text_of(at(r, page, i + 1)), &part.score)) {
            fetch_fail(r->fetch, ERR_PROTOCOL, "unexpected score in a reply");
        }
        /* -1: the element has no expiry; -2: it no longer exists. */
        long long time_ms =
            times != NULL ? at(r, times, i / step)->integer : -1;
        if (time_ms > 0 && kind == RDB_HASH) {
            part.time_ms = (uint64_t)time_ms;
        } else if (time_ms > 0 && r->fetch->n_expiring_members++ == 0) {
            show_key(r, r->fetch->expiring_set);
        }
        if (time_ms != -2) {
            emit(r, &part);
        }
    }
}

/* End a draft early if the length of its key has changed. */
static void count_page(struct reading *r, uint64_t *n_pages)
{
    if (r->is_draft && ++*n_pages % PAGES_PER_CHECK == 0 &&
        read_length(r) != r->length) {
        r->is_inexact = true;
    }
}

static void read_scanned(struct reading *r, const char *pattern)
{
    redisReply *reply, *times;
    uint64_t n_pages = 0;

    memcpy(r->cursor, "0", 2);
    r->scanned.is_unbounded = r->fetch->client->info.node_id == 0;
    while ((reply = read_page(r, pattern, &times)) != NULL) {
        emit_page(r, at(r, reply, 1), times);
        freeReplyObject(times);
        (void)snprintf(r->cursor, sizeof r->cursor, "%s",
                       (const char *)text_of(at(r, reply, 0)).data);
        freeReplyObject(reply);
        if (strcmp(r->cursor, "0") == 0) {
            break;
        }
        count_page(r, &n_pages);
    }
    repeats_close(&r->scanned);
}

/* Read a sorted set by score. Only a draft may do so: a change shifts the
 * ranks, so that other members would be missed. */
static void read_ranked(struct reading *r)
{
    redisReply *reply;
    uint64_t n_pages = 0;

    while (r->n_elements < r->length &&
           (reply = reading_call(r, "ZRANGE k s e WITHSCORES")) != NULL) {
        r->is_inexact |= size_of(reply) == 0;
        emit_page(r, reply, NULL);
        freeReplyObject(reply);
        r->start = (int64_t)r->n_elements;
        count_page(r, &n_pages);
    }
}

/* Read a list in pages that overlap by one element; a different element there
 * shows that the list has shifted. Stop at the initial length, so that a fast
 * writer cannot make the export endless. */
static void read_list(struct reading *r)
{
    redisReply *reply, *before = NULL;

    while (r->n_elements < r->length &&
           (reply = reading_call(r, "LRANGE k s e")) != NULL) {
        size_t n = size_of(reply), first = before != NULL;
        r->is_inexact |=
            before != NULL &&
            (n == 0 ||
             bytes_compare(text_of(at(r, before, size_of(before) - 1)),
                           text_of(at(r, reply, 0))) != 0);
        for (size_t i = first; i < n && r->n_elements < r->length; i++) {
            emit(r, &(struct rdb_part){.name = text_of(at(r, reply, i))});
        }
        freeReplyObject(before);
        before = reply;
        r->start += (int64_t)n - 1;
        if (n <= first) {
            break;
        }
    }
    freeReplyObject(before);
}

/* Set the cursor to continue after this id. Returns false if the id is the
 * highest possible one. */
static bool continue_after(struct reading *r, struct rdb_id id)
{
    r->cursor[0] = '(';
    (void)part_id_format(id, r->cursor + 1);
    return id.ms < UINT64_MAX || id.seq < UINT64_MAX;
}

static uint64_t read_time_ms(struct reading *r)
{
    redisReply *reply = reading_call(r, "TIME");
    int64_t s = 0, us = 0;

    (void)number_parse(text_of(at(r, reply, 0)), &s);
    (void)number_parse(text_of(at(r, reply, 1)), &us);
    freeReplyObject(reply);
    return (uint64_t)s * 1000 + (uint64_t)us / 1000;
}

static void read_pending(struct reading *r, uint64_t n_max)
{
    struct rdb_part part = {.kind = RDB_PART_PENDING, .group = r->group};
    redisReply *reply;
    bool more = n_max > 0;

    /* XPENDING gives the times of delivery only as idle times. */
    r->is_inexact |= r->is_draft && more;
    memcpy(r->cursor, "-", 2);
    while (more && (reply = reading_call(r, "XPENDING k g c + n")) != NULL) {
        uint64_t now_ms = read_time_ms(r);
        size_t n = size_of(reply);
        for (size_t i = 0; i < n; i++) {
            const redisReply *row = at(r, reply, i);
            uint64_t idle_ms = (uint64_t)at(r, row, 2)->integer;
            part.id = id_of(r, at(r, row, 0));
            part.name = text_of(at(r, row, 1));
            part.time_ms = idle_ms < now_ms ? now_ms - idle_ms : 0;
            part.count = at(r, row, 3)->integer;
            emit(r, &part);
        }
        freeReplyObject(reply);
        more = n > 0 && n < n_max && continue_after(r, part.id);
        n_max -= n;
    }
}

static void read_group(struct reading *r, const redisReply *info)
{
    const redisReply *n_read = named(info, "entries-read");
    const redisReply *n_pending = named(info, "pending");
    redisReply *consumers;

    r->group = text_of(at(r, info, 1));
    emit(r, &(struct rdb_part){.kind = RDB_PART_GROUP,
                               .group = r->group,
                               .id = id_of(r, named(info, "last-delivered-id")),
                               .count = n_read != NULL ? n_read->integer : -1});
    consumers = reading_call(r, "XINFO CONSUMERS k g");
    for (size_t i = 0; i < size_of(consumers); i++) {
        emit(r, &(struct rdb_part){.kind = RDB_PART_CONSUMER,
                                   .group = r->group,
                                   .name =
                                       text_of(at(r, at(r, consumers, i), 1))});
    }
    freeReplyObject(consumers);
    read_pending(r, n_pending != NULL ? (uint64_t)n_pending->integer : 0);
}

static void emit_entry(struct reading *r, struct rdb_id id,
                       const redisReply *fields)
{
    size_t n = size_of(fields);

    if (array_reserve(&r->pairs, &r->pairs_capacity, n + 1, sizeof *r->pairs) !=
        0) {
        fetch_fail(r->fetch, ERR_NOMEM, "out of memory");
        return;
    }
    for (size_t i = 0; i < n; i++) {
        r->pairs[i] = text_of(at(r, fields, i));
    }
    emit(r, &(struct rdb_part){.kind = RDB_PART_ENTRY,
                               .id = id,
                               .pairs = r->pairs,
                               .n_pairs = n / 2});
}

/* Read a stream in pages. Read its groups before its entries, so that no group
 * has delivered an entry that is newer than the exported ones. */
static void read_stream(struct reading *r)
{
    struct rdb_part state = {.kind = RDB_PART_STATE};
    redisReply *reply = reading_call(r, "XINFO GROUPS k");
    const redisReply *n_added;
    bool more = true;

    for (size_t i = 0; i < size_of(reply); i++) {
        read_group(r, at(r, reply, i));
    }
    freeReplyObject(reply);
    reply = reading_call(r, "XINFO STREAM k");
    state.id = id_of(r, named(reply, "last-generated-id"));
    state.max_deleted_id = id_of(r, named(reply, "max-deleted-entry-id"));
    n_added = named(reply, "entries-added");
    state.count = n_added != NULL ? n_added->integer : 0;
    freeReplyObject(reply);
    memcpy(r->cursor, "-", 2);
    while (more && (reply = reading_call(r, "XRANGE k c + COUNT n")) != NULL) {
        more = size_of(reply) > 0;
        for (size_t i = 0; more && i < size_of(reply); i++) {
            struct rdb_id id = id_of(r, at(r, at(r, reply, i), 0));
            more = !rdb_id_less(state.id, id);
            if (more) {
                emit_entry(r, id, at(r, at(r, reply, i), 1));
                more = continue_after(r, id);
            }
        }
        freeReplyObject(reply);
    }
    if (state.count < (int64_t)r->n_elements) {
        state.count = (int64_t)r->n_elements;
    }
    emit(r, &state);
}

static void read_elements(struct reading *r)
{
    static const char *const scans[] = {[RDB_HASH] = "HSCAN k c COUNT n",
                                        [RDB_SET] = "SSCAN k c COUNT n",
                                        [RDB_ZSET] = "ZSCAN k c COUNT n"};
    enum rdb_kind kind = r->writer->kind;

    if (kind == RDB_STREAM) {
        read_stream(r);
    } else if (kind == RDB_LIST) {
        read_list(r);
    } else if (kind == RDB_ZSET && r->is_draft) {
        read_ranked(r);
    } else {
        read_scanned(r, scans[kind]);
    }
    r->is_inexact |= r->n_elements != r->length;
}

/* On a node, watch a key that can need more than one page. */
static void read_collection(struct reading *r, enum rdb_kind kind)
{
    r->writer->kind = kind;
    r->length = read_length(r);
    if (r->fetch->client->info.node_id == 0 ||
        (!r->is_large && r->length <= READING_PAGE_MAX)) {
        read_elements(r);
        return;
    }
    ino_t id = reading_begin_watch(r);
    r->is_inexact |= id == 0;
    r->length = read_length(r);
    read_elements(r);
    r->is_inexact |= !reading_end_watch(r->fetch, id);
}

void reading_write_pages(struct reading *r)
{
    redisReply *type = reading_call(r, "TYPE k"), *value;
    struct bytes name = type != NULL ? text_of(type) : bytes_of("none");
    uint8_t kind = STORE_STRING;

    while (kind <= STORE_STREAM && !bytes_is(name, store_type_name(kind))) {
        kind++;
    }
    if (kind > STORE_STREAM) {
        if (!bytes_is(name, "none") && r->fetch->n_module_keys++ == 0) {
            show_key(r, r->fetch->module_key);
        }
    } else if (kind != STORE_STRING) {
        read_collection(r, (enum rdb_kind)kind);
    } else if ((value = reading_call(r, "GET k")) != NULL) {
        if (value->type == REDIS_REPLY_STRING) {
            value_write_string(r->writer, text_of(value));
        }
        freeReplyObject(value);
    }
    freeReplyObject(type);
}
