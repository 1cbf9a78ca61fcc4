/* Reads the value of a key for an export, by DUMP or in pages; see fetch.h. */
#include "cli/data/fetch.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/data/command_spool.h"
#include "cli/output/clock.h"
#include "node/command/score.h"
#include "node/resp/number.h"
#include "node/store/store.h"
#include "util/array.h"

enum {
    PAGE_MAX = 1000,
    WORDS_MAX = 8,
    HUGE_BYTES = 32 * 1024 * 1024,
    PAGES_PER_CHECK = 32, /* then a draft compares the length again */
    COPY_BYTES = 64 * 1024
};

/* The state of reading one key. */
struct reading {
    struct fetch *fetch;
    struct value_writer *writer;
    int64_t page;  /* elements per request; halved when a reply is too long */
    int64_t start; /* for a list: the index at which the next page begins */
    struct bytes group;
    char cursor[PART_ID_TEXT_MAX + 1];
    uint64_t length; /* before the first page */
    uint64_t n_elements;
    bool is_large; /* the key is huge, or too large for DUMP */
    bool is_draft; /* the output is dropped unless it is exact */
    bool is_inexact;
    struct bytes *pairs;
    size_t pairs_capacity;
};

static void fail(struct fetch *f, int rc, const char *problem)
{
    if (f->code == EXIT_CODE_OK) {
        err_set(&f->info, rc, "%s", problem);
        f->code = EXIT_CODE_REFUSED;
    }
}

/* ---- rights ---- */

bool fetch_is_denied(const struct fetch *f, const char *name)
{
    for (const char *at = f->denied; (at = strstr(at, name)) != NULL; at++) {
        if (at[-1] == ' ' && at[strlen(name)] == ' ') {
            return true;
        }
    }
    return false;
}

/* Remember the command if the error denies it for all keys. */
static void note_denial(struct fetch *f, const char *name, const char *error)
{
    size_t size = strlen(f->denied);

    if (strstr(error, "NOPERM") != NULL && strstr(error, " to run ") != NULL &&
        !fetch_is_denied(f, name)) {
        (void)snprintf(f->denied + size, sizeof f->denied - size, " %s ", name);
    }
}

/* ---- DUMP ---- */

struct pass {
    struct value_writer *writer;
    bool wants_groups;
};

static bool write_of_pass(void *ctx, const struct rdb_part *part)
{
    const struct pass *pass = ctx;

    if ((part->kind >= RDB_PART_GROUP) == pass->wants_groups) {
        value_write_part(pass->writer, part);
    }
    return true;
}

/* Decode a reply to DUMP and write its value. A stream is decoded twice,
 * because the writer needs its groups before its entries. */
static void write_dump(struct fetch *f, struct bytes dump)
{
    struct value_writer *w = f->writer;
    struct rdb_dump string;
    int rc = rdb_read_dump(dump, &string);

    if (rc == 0 && string.encoding == RDB_PLAIN) {
        value_write_string(w, string.data);
        return;
    }
    rc = rc == ERR_INVALID ? 0 : ERR_CORRUPT;
    w->kind = rc == 0 ? rdb_value_kind(dump.data[0]) : RDB_NONE;
    for (int i = w->kind == RDB_STREAM; rc == 0 && i >= 0; i--) {
        struct byte_reader from = byte_reader(dump.data + 1, dump.size - 1);
        struct rdb_reader reader = rdb_reader_of(&from);
        struct pass pass = {w, i == 1};
        struct rdb_value value = {&reader,       dump.size, dump.size,
                                  write_of_pass, &pass,     NULL};
        rc = rdb_value_read(&value, dump.data[0]);
        rc = rc == 0 && value.excess != NULL ? ERR_CORRUPT : rc;
    }
    if (rc != 0) {
        fail(f, rc, "cannot decode the reply to DUMP");
    }
}

/* ---- requests and replies ---- */

/* Send a command that is given as a pattern, such as "HSCAN k c COUNT n". k
 * stands for the key, g for the group, c for the cursor, n for the size of a
 * page, and s and e for the first and last index of the page. */
static int send_pattern(struct reading *r, const char *pattern,
                        redisReply **reply)
{
    struct fetch *f = r->fetch;
    char numbers[WORDS_MAX][NUMBER_TEXT_MAX];
    const char *args[WORDS_MAX];
    size_t sizes[WORDS_MAX];
    struct request command = {0, args, sizes};

    for (int i = 0; *pattern != '\0'; command.n_args = ++i) {
        struct bytes word = {(const uint8_t *)pattern, strcspn(pattern, " ")};
        char c = *pattern;
        pattern += word.size + (pattern[word.size] == ' ');
        if (c == 'n' || c == 's' || c == 'e') {
            (void)number_format(numbers[i], c == 'n'   ? r->page
                                            : c == 's' ? r->start
                                                       : r->start + r->page);
            word = bytes_of(numbers[i]);
        }
        word = c == 'k'   ? r->writer->key
               : c == 'g' ? r->group
               : c == 'c' ? bytes_of(r->cursor)
                          : word;
        args[i] = (const char *)word.data;
        sizes[i] = word.size;
    }
    /* Copy the command's name, because client_call needs it to end with NUL. */
    (void)snprintf(numbers[0], sizeof numbers[0], "%.*s", (int)sizes[0],
                   args[0]);
    args[0] = numbers[0];
    if (fetch_is_denied(f, args[0])) {
        err_set(&f->info, ERR_ACCESS, "NOPERM this user may not run %s",
                args[0]);
        return EXIT_CODE_REFUSED;
    }
    int code = client_call(f->client, CLIENT_READ, &command,
                           clock_now_ms() + f->timeout_ms, reply, &f->info);
    if (code == EXIT_CODE_REFUSED) {
        note_denial(f, args[0], f->info.message);
    }
    return code;
}

static bool says(const struct fetch *f, const char *words)
{
    return strstr(f->info.message, words) != NULL;
}

/* Returns the reply, which the caller frees. NULL after a failure, if the key
 * or its group has been deleted or replaced, or if a draft is inexact. */
static redisReply *call(struct reading *r, const char *pattern)
{
    struct fetch *f = r->fetch;
    redisReply *reply = NULL;

    if (r->is_draft && r->is_inexact) {
        return NULL;
    }
    while (f->code == EXIT_CODE_OK && reply == NULL) {
        int code = clock_interrupted() ? EXIT_CODE_INTERRUPTED
                                       : send_pattern(r, pattern, &reply);
        bool refused = code == EXIT_CODE_REFUSED;
        if (refused && (says(f, "WRONGTYPE") || says(f, "NOGROUP") ||
                        says(f, "no such key"))) {
            r->is_inexact = true;
            return NULL;
        }
        if (refused && r->page > 1 && strncmp(f->info.message, "ERR", 3) == 0) {
            r->page /= 2;
            continue;
        }
        if (code == EXIT_CODE_INTERRUPTED) {
            err_set(&f->info, ERR_STOPPED, "interrupted");
        }
        f->code = code;
    }
    if (ferror(r->writer->out)) {
        fail(f, ERR_IO, "cannot write the output");
    }
    return reply;
}

/* As call, but any refusal only gives NULL, and leaves its text in f->info. */
static redisReply *try_call(struct reading *r, const char *pattern)
{
    struct fetch *f = r->fetch;
    redisReply *reply = NULL;

    if (f->code == EXIT_CODE_OK) {
        int code = send_pattern(r, pattern, &reply);
        f->code = code == EXIT_CODE_REFUSED ? EXIT_CODE_OK : code;
    }
    return reply;
}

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
    fail(r->fetch, ERR_PROTOCOL, "unexpected reply");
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
        fail(r->fetch, ERR_PROTOCOL, "unexpected id in a reply");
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

/* ---- WATCH ---- */

/* Identify the connection by the inode of its socket, because a descriptor is
 * reused at once. 0: there is none. */
static ino_t connection_id(const struct conn *conn)
{
    struct stat status;

    return conn_is_open(conn) && fstat(conn->redis->fd, &status) == 0
               ? status.st_ino
               : 0;
}

/* Returns the id of the connection that has the watch; 0: WATCH has failed. */
static ino_t begin_watch(struct reading *r)
{
    redisReply *reply = try_call(r, "WATCH k");
    ino_t id = reply != NULL ? connection_id(&r->fetch->client->conn) : 0;

    freeReplyObject(reply);
    return id;
}

/* Send a command without a retry. Returns whether its reply has this type. */
static bool answers_with(struct fetch *f, const char *name, int type)
{
    struct err_info ignored = {0, ""};
    redisReply *reply = NULL;
    bool sent;

    if (conn_call(&f->client->conn, &(struct request){1, &name, NULL},
                  clock_now_ms() + CLIENT_READ_TRY_MS, &reply, &sent,
                  &ignored) != 0) {
        return false;
    }
    bool is_wanted = reply->type == type;
    if (reply->type == REDIS_REPLY_ERROR) {
        note_denial(f, "WATCH", reply->str); /* it is useless alone */
    }
    freeReplyObject(reply);
    return is_wanted;
}

/* Returns whether the key is certainly unchanged since begin_watch returned id.
 * A watch ends with its connection, which client_call can have replaced. */
static bool end_watch(struct fetch *f, ino_t id)
{
    struct conn *conn = &f->client->conn;

    if (id == 0 || connection_id(conn) != id) {
        return false;
    }
    if (f->code == EXIT_CODE_OK &&
        answers_with(f, "MULTI", REDIS_REPLY_STATUS) &&
        answers_with(f, "EXEC", REDIS_REPLY_ARRAY)) {
        return true;
    }
    conn_close(conn); /* it can still have the watch, or be in MULTI */
    return false;
}

/* ---- pages ---- */

static uint64_t read_length(struct reading *r)
{
    static const char *const patterns[] = {[RDB_HASH] = "HLEN k",
                                           [RDB_LIST] = "LLEN k",
                                           [RDB_SET] = "SCARD k",
                                           [RDB_ZSET] = "ZCARD k",
                                           [RDB_STREAM] = "XLEN k"};
    redisReply *reply = call(r, patterns[r->writer->kind]);
    uint64_t length = reply != NULL ? (uint64_t)reply->integer : 0;

    freeReplyObject(reply);
    return length;
}

/* Ask when the fields of a page of HSCAN expire. Caller frees; NULL if the
 * server gives no times. */
static redisReply *read_expiries(struct reading *r, const redisReply *page)
{
    struct fetch *f = r->fetch;
    size_t n = size_of(page) / 2;
    char count[NUMBER_TEXT_MAX];
    redisReply *reply = NULL;

    if (f->lacks_field_expiry || n == 0) {
        return NULL;
    }
    (void)number_format(count, (int64_t)n);
    const struct bytes head[] = {bytes_of("HPEXPIRETIME"), r->writer->key,
                                 bytes_of("FIELDS"), bytes_of(count)};
    const char **args = calloc(4 + n, sizeof *args);
    size_t *sizes = calloc(4 + n, sizeof *sizes);
    if (args == NULL || sizes == NULL) {
        fail(f, ERR_NOMEM, "out of memory");
    } else {
        for (size_t i = 0; i < 4 + n; i++) {
            struct bytes word =
                i < 4 ? head[i] : text_of(page->element[2 * (i - 4)]);
            args[i] = (const char *)word.data;
            sizes[i] = word.size;
        }
        f->code = client_call(f->client, CLIENT_READ,
                              &(struct request){(int)n + 4, args, sizes},
                              clock_now_ms() + f->timeout_ms, &reply, &f->info);
    }
    if (f->code == EXIT_CODE_REFUSED) {
        f->lacks_field_expiry = says(f, "unknown command");
        r->is_inexact |= says(f, "WRONGTYPE");
        f->hides_field_expiry = says(f, "NOPERM");
        if (f->lacks_field_expiry || f->hides_field_expiry ||
            says(f, "WRONGTYPE")) {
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

    if (f->hides_keyspace || f->code != EXIT_CODE_OK) {
        return;
    }
    redisReply *text = call(r, "INFO KEYSPACE");
    if (f->code == EXIT_CODE_REFUSED && says(f, "NOPERM")) {
        f->hides_keyspace = true;
        f->code = EXIT_CODE_OK;
    }
    if (text != NULL && info_has_field_expiry((const char *)text_of(text).data,
                                              (unsigned)f->client->db)) {
        fail(f, ERR_ACCESS,
             "cannot read when hash fields expire; allow this user "
             "HPEXPIRETIME with ACL SETUSER");
    }
    freeReplyObject(text);
}

/* As call; *times is as the result of read_expiries. If the user may not read
 * the times, INFO must show none before and after the page. */
static redisReply *read_page(struct reading *r, const char *pattern,
                             redisReply **times)
{
    redisReply *reply = NULL;

    *times = NULL;
    if (r->writer->kind != RDB_HASH || r->writer->format == RECORD_TSV) {
        return call(r, pattern);
    }
    if (!r->fetch->hides_field_expiry && (reply = call(r, pattern)) != NULL) {
        *times = read_expiries(r, at(r, reply, 1));
    }
    if (r->fetch->hides_field_expiry) {
        r->is_inexact |= r->is_draft; /* DUMP has the times */
        freeReplyObject(reply);
        require_no_expiry(r);
        reply = call(r, pattern);
        require_no_expiry(r);
    }
    return reply;
}

static void read_scanned(struct reading *r, const char *pattern)
{
    enum rdb_kind kind = r->writer->kind;
    redisReply *reply, *times;
    uint64_t n_pages = 0;

    memcpy(r->cursor, "0", 2);
    while ((reply = read_page(r, pattern, &times)) != NULL) {
        const redisReply *page = at(r, reply, 1);
        for (size_t i = 0; i < size_of(page); i += kind == RDB_SET ? 1 : 2) {
            struct rdb_part part = {.name = text_of(at(r, page, i))};
            if (kind == RDB_HASH) {
                part.value = text_of(at(r, page, i + 1));
            } else if (kind == RDB_ZSET &&
                       !score_parse(text_of(at(r, page, i + 1)), &part.score)) {
                fail(r->fetch, ERR_PROTOCOL, "unexpected score in a reply");
            }
            /* -1: the field has no expiry; -2: it no longer exists. */
            long long time_ms =
                times != NULL ? at(r, times, i / 2)->integer : -1;
            part.time_ms = time_ms > 0 ? (uint64_t)time_ms : 0;
            if (time_ms != -2) {
                emit(r, &part);
            }
        }
        freeReplyObject(times);
        (void)snprintf(r->cursor, sizeof r->cursor, "%s",
                       (const char *)text_of(at(r, reply, 0)).data);
        freeReplyObject(reply);
        if (strcmp(r->cursor, "0") == 0) {
            break;
        }
        if (r->is_draft && ++n_pages % PAGES_PER_CHECK == 0 &&
            read_length(r) != r->length) {
            r->is_inexact = true;
        }
    }
}

/* Read a list in pages that overlap by one element; a different element there
 * shows that the list has shifted. Stop at the initial length, so that a fast
 * writer cannot make the export endless. */
static void read_list(struct reading *r)
{
    redisReply *reply, *before = NULL;

    while (r->n_elements < r->length &&
           (reply = call(r, "LRANGE k s e")) != NULL) {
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
    redisReply *reply = call(r, "TIME");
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
    while (more && (reply = call(r, "XPENDING k g c + n")) != NULL) {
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
    consumers = call(r, "XINFO CONSUMERS k g");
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
        fail(r->fetch, ERR_NOMEM, "out of memory");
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
    redisReply *reply = call(r, "XINFO GROUPS k");
    const redisReply *n_added;
    bool more = true;

    for (size_t i = 0; i < size_of(reply); i++) {
        read_group(r, at(r, reply, i));
    }
    freeReplyObject(reply);
    reply = call(r, "XINFO STREAM k");
    state.id = id_of(r, named(reply, "last-generated-id"));
    state.max_deleted_id = id_of(r, named(reply, "max-deleted-entry-id"));
    n_added = named(reply, "entries-added");
    state.count = n_added != NULL ? n_added->integer : 0;
    freeReplyObject(reply);
    memcpy(r->cursor, "-", 2);
    while (more && (reply = call(r, "XRANGE k c + COUNT n")) != NULL) {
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
        (!r->is_large && r->length <= PAGE_MAX)) {
        read_elements(r);
        return;
    }
    ino_t id = begin_watch(r);
    r->is_inexact |= id == 0;
    r->length = read_length(r);
    read_elements(r);
    r->is_inexact |= !end_watch(r->fetch, id);
}

static void read_pages(struct reading *r)
{
    redisReply *type = call(r, "TYPE k"), *value;
    struct bytes name = type != NULL ? text_of(type) : bytes_of("none");
    uint8_t kind = STORE_STRING;

    while (kind <= STORE_STREAM && !bytes_is(name, store_type_name(kind))) {
        kind++;
    }
    if (kind > STORE_STREAM) {
        r->fetch->n_module_keys += !bytes_is(name, "none");
    } else if (kind != STORE_STRING) {
        read_collection(r, (enum rdb_kind)kind);
    } else if ((value = call(r, "GET k")) != NULL) {
        if (value->type == REDIS_REPLY_STRING) {
            value_write_string(r->writer, text_of(value));
        }
        freeReplyObject(value);
    }
    freeReplyObject(type);
}

/* ---- the choice ---- */

bool fetch_is_huge(const redisReply *usage)
{
    return usage != NULL && usage->type == REDIS_REPLY_INTEGER &&
           usage->integer > HUGE_BYTES;
}

/* Append the file to the output, from its current position. */
static void copy_draft(struct fetch *f, FILE *file)
{
    char bytes[COPY_BYTES];

    while (!feof(file) && !ferror(file) && !ferror(f->writer->out)) {
        (void)fwrite(bytes, 1, fread(bytes, 1, sizeof bytes, file),
                     f->writer->out);
    }
    if (ferror(file)) {
        fail(f, ERR_IO, "cannot read a temporary file");
    } else if (ferror(f->writer->out)) {
        fail(f, ERR_IO, "cannot write the output");
    }
}

/* Read the pages into the file, and pass them on if they are exact. A refused
 * command or a full disk only makes this return false. */
static bool write_through(struct fetch *f, FILE *file)
{
    struct value_writer writer = *f->writer;
    struct fetch draft = *f;
    struct reading r = {.fetch = &draft,
                        .writer = &writer,
                        .page = PAGE_MAX,
                        .is_large = true,
                        .is_draft = true};

    writer.out = file;
    writer.commands = (struct part_commands){0};
    draft.writer = &writer;
    read_pages(&r);
    memcpy(f->denied, draft.denied, sizeof f->denied);
    f->hides_field_expiry = draft.hides_field_expiry;
    bool is_exact = draft.code == EXIT_CODE_OK && !r.is_inexact &&
                    value_write_end(&writer) == 0 && fflush(file) == 0 &&
                    !ferror(file) && fseek(file, 0, SEEK_SET) == 0;
    if (is_exact) {
        copy_draft(f, file);
        f->writer->n_written = writer.n_written;
    } else if (draft.code != EXIT_CODE_REFUSED) {
        f->code = draft.code;
        f->info = draft.info;
    }
    value_write_close(&writer);
    free(r.pairs);
    return is_exact;
}

/* Write the key from its pages if they show one moment; else write nothing and
 * return false. */
static bool write_exact_pages(struct fetch *f)
{
    const char *folder;
    int fd = command_spool_temporary_file(&folder);
    FILE *file = fd >= 0 ? fdopen(fd, "w+") : NULL;
    /* A limit on the size of files only makes the draft fail. */
    sighandler_t before = signal(SIGXFSZ, SIG_IGN);
    bool is_written = file != NULL && write_through(f, file);

    if (file != NULL) {
        (void)fclose(file);
    } else if (fd >= 0) {
        (void)close(fd);
    }
    (void)signal(SIGXFSZ, before);
    return is_written;
}

/* Write the key from a reply to DUMP. NULL: DUMP has failed, see f->info. */
static void write_dump_or_pages(struct reading *r, const redisReply *dump)
{
    if (dump == NULL || dump->type == REDIS_REPLY_ERROR) {
        const char *why = dump != NULL ? dump->str : r->fetch->info.message;
        r->fetch->may_dump &= strstr(why, "NOPERM") == NULL;
        r->is_large |= strstr(why, "NOPERM") == NULL;
        note_denial(r->fetch, "DUMP", why);
        read_pages(r);
    } else if (dump->type == REDIS_REPLY_STRING) {
        r->fetch->may_dump = true;
        write_dump(r->fetch, text_of(dump));
    }
}

/* Give one DUMP the full time limit: client_call would repeat a slow one, and
 * each try delays the node. Returns the reply, which the caller frees, or NULL
 * if a retry may help. */
static redisReply *await_dump(struct fetch *f)
{
    const char *args[] = {"DUMP", (const char *)f->writer->key.data};
    size_t sizes[] = {strlen(args[0]), f->writer->key.size};
    int64_t deadline_ms = clock_now_ms() + f->timeout_ms;
    redisReply *reply = NULL;
    bool sent;

    f->code = client_connect(f->client, deadline_ms, &f->info);
    if (f->code != EXIT_CODE_OK) {
        return NULL;
    }
    if (conn_call(&f->client->conn, &(struct request){2, args, sizes},
                  deadline_ms, &reply, &sent, &f->info) != 0) {
        client_disconnect(f->client);
        return NULL;
    }
    enum reply_class class = client_classify(reply);
    if (class != REPLY_FINE && class != REPLY_REFUSED) {
        freeReplyObject(reply);
        return NULL;
    }
    return reply;
}

static void read_from_node(struct reading *r)
{
    struct fetch *f = r->fetch;
    redisReply *reply = try_call(r, "MEMORY USAGE k");

    r->is_large = fetch_is_huge(reply);
    freeReplyObject(reply);
    if ((r->is_large && write_exact_pages(f)) || f->code != EXIT_CODE_OK) {
        return;
    }
    reply = r->is_large && !fetch_is_denied(f, "DUMP") ? await_dump(f) : NULL;
    if (reply == NULL) {
        reply = try_call(r, "DUMP k");
    }
    /* A node can be too slow for the DUMP of a huge key, but serve pages. */
    if (r->is_large && f->code == EXIT_CODE_UNREACHABLE) {
        f->code = EXIT_CODE_OK;
    }
    write_dump_or_pages(r, reply);
    freeReplyObject(reply);
}

int fetch_value(struct fetch *f, struct bytes key, uint64_t expire_at_ms,
                const redisReply *dump)
{
    struct reading r = {.fetch = f, .writer = f->writer, .page = PAGE_MAX};

    value_write_begin(f->writer, key, expire_at_ms);
    if (dump == NULL && f->code == EXIT_CODE_OK) {
        f->code =
            client_connect(f->client, clock_now_ms() + f->timeout_ms, &f->info);
    }
    if (dump != NULL) {
        write_dump_or_pages(&r, dump);
    } else if (f->client->info.node_id != 0) {
        read_from_node(&r);
    } else {
        read_pages(&r);
    }
    /* Finish the value only on success, so that the output of a failed read
     * does not look complete. */
    if (f->code == EXIT_CODE_OK && value_write_end(f->writer) != 0) {
        fail(f, ERR_NOMEM, "out of memory");
    }
    f->n_changed += r.is_inexact && f->code == EXIT_CODE_OK;
    free(r.pairs);
    return f->code;
}
