/* RDB files; see rdb_file.h. */
#include "cli/data/rdb_file.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/command/stream.h"

enum {
    OP_RAM_IDLE = 107, /* of Redis Enterprise */
    /* Types count up from 0, and operations down from 255. */
    OP_FIRST = 128,
    OP_KEY_FLAGS = 220, /* of Dragonfly */
    OP_NO_EVICTION = 241,
    OP_TEMPLATE = 242,
    OP_KEY_META = 243,
    OP_SLOT_IMPORT = 256 + 243, /* of Valkey */
    /* Redis and Valkey share the operations from here on. */
    OP_SLOT = 244,
    OP_FUNCTION = 245,
    OP_OLD_FUNCTION = 246, /* of the release candidates of 7.0 */
    OP_MODULE = 247,
    OP_IDLE = 248,
    OP_FREQUENCY = 249,
    OP_FACT = 250,
    OP_SIZES = 251,
    OP_EXPIRE_S = 253,
    MODULE_1 = 6,
    MODULE_2 = 7,
    DRAGONFLY_JSON = RDB_TYPES_OF_DRAGONFLY + 30,
};

enum { DRAGONFLY_VERSION = 9, KEY_HAS_MEMCACHED_FLAGS = 2 };

enum {
    END_BYTES = 1 + 8, /* RDB_OP_END and the checksum */
    SKIP_BYTES = 64 * 1024,
    END_MARK_BYTES = 40,
    FACT_NAME_MAX = 64,
    STRING_BYTES_MAX = 512 * 1024 * 1024 /* the largest string of Redis */
};

/* ---- values ---- */

static const uint8_t *take_input(void *ctx, size_t n)
{
    return redis_input_take(ctx, n);
}

/* Make a failure of the reader that of the input. */
static bool has_failed(struct rdb_file *r)
{
    if (r->reader.status != 0) {
        redis_input_fail(r->in, r->reader.problem);
    }
    return r->in->failed;
}

struct filter {
    struct rdb_value value;
    enum rdb_kind kind;
    rdb_part_cb *cb;
    void *ctx;
};

/* Pass on the parts that a node can hold. */
static bool filter_part(void *ctx, const struct rdb_part *part)
{
    struct filter *f = ctx;
    if (part->kind == RDB_PART_ENTRY &&
        stream_entry_size(part->n_pairs, part->pairs) > STREAM_ENTRY_MAX) {
        f->value.excess = "elements above the size limit";
    } else if (part->kind >= RDB_PART_GROUP &&
               (part->group.size > STREAM_NAME_MAX ||
                part->name.size > STREAM_NAME_MAX)) {
        f->value.excess = "names of groups above 4 KiB";
    } else if (f->kind == RDB_SET && part->time_ms != 0) {
        f->value.excess = "sets whose members expire";
    } else if (f->cb != NULL) {
        return f->cb(f->ctx, part);
    }
    return true;
}

static bool precedes_expiry_of_keydb(struct redis_input *in)
{
    /* OP_FACT and its name, which is too short to be compressed. */
    struct bytes fact = bytes_of("\xfa\x13keydb-subexpire-key");
    return bytes_starts(redis_input_peek_some(in, fact.size), fact);
}

void rdb_file_parts(struct rdb_file *r, struct rdb_key *key, rdb_part_cb *cb,
                    void *ctx)
{
    struct filter f = {
        .kind = rdb_value_kind(r->unread_type), .cb = cb, .ctx = ctx};
    f.value = (struct rdb_value){.reader = &r->reader,
                                 .element_bytes_max = STORE_VALUE_MAX,
                                 .packed_bytes_max = STRING_BYTES_MAX,
                                 .on_part = filter_part,
                                 .ctx = &f};
    (void)rdb_value_read(&f.value, r->unread_type);
    r->unread_type = 0;
    if (r->reader.n_producers > 0) {
        skipped_add(r->skipped, "idempotent producers", r->reader.n_producers);
        r->reader.n_producers = 0;
    }
    if (!has_failed(r) && precedes_expiry_of_keydb(r->in)) {
        f.value.excess = "keys with EXPIREMEMBER of KeyDB";
    }
    key->excess = key->excess != NULL ? key->excess : f.value.excess;
}

/* Skip to the operation that ends the file, so that the checksum can tell an
 * unknown type from damage. False if the file ends differently, as an AOF does.
 */
static bool skip_to_end(struct redis_input *in)
{
    struct bytes rest;
    while ((rest = redis_input_peek_some(in, SKIP_BYTES)).size > END_BYTES) {
        redis_input_skip(in, rest.size - END_BYTES);
    }
    return rest.size == END_BYTES && rest.data[0] == RDB_OP_END;
}

/* End the reading at an unknown type, or with key NULL at an unknown operation.
 * Its size is unknown too. */
static void skip_foreign(struct rdb_file *r, uint8_t type,
                         const struct rdb_key *key)
{
    struct err_info *why = &r->skipped->unknown;
    uint64_t offset = r->in->offset;
    char shown[80];
    if (key == NULL) {
        err_set(why, ERR_VERSION,
                "cannot read operation %u, nor any key after it: %s; ", type,
                r->is_dragonfly ? "it is an unknown extension of Dragonfly"
                                : "it is damaged or newer than this program");
    } else {
        err_set(why, ERR_VERSION,
                "cannot read key '%s' of database %" PRIu64
                ", nor any key after it: type %u is unknown; " SKIPPED_REMEDY
                ", or ",
                err_escape(shown, sizeof(shown), key->key.data, key->key.size),
                key->db, type);
    }
    err_add(why, "copy from the running Redis with 'concordctl export "
                 "--endpoints URL FILE'");
    if (!has_failed(r) && !(r->may_end_early && skip_to_end(r->in))) {
        r->in->offset = offset;
        redis_input_fail(r->in, why->message);
    }
}

/* ---- operations ---- */

/* Its older releases do not name themselves. */
static bool may_be_of_dragonfly(const struct rdb_file *r)
{
    return r->is_dragonfly || r->version == DRAGONFLY_VERSION;
}

/* Returns whether the key could be read. */
static bool take_key(struct rdb_file *r, uint8_t type, struct rdb_key *key)
{
    unsigned own = r->is_valkey             ? rdb_valkey_type(type)
                   : may_be_of_dragonfly(r) ? rdb_dragonfly_type(type)
                                            : type;
    *key = r->next;
    r->next.expire_at_ms = 0;
    if (!rdb_reader_string(&r->reader, STORE_KEY_MAX, &r->key, &key->key)) {
        key->key = (struct bytes){NULL, 0};
        key->excess = "keys above 64 KiB";
    }
    key->kind = rdb_value_kind(own);
    if (key->kind != RDB_NONE) {
        r->unread_type = own;
    } else if (type == MODULE_2) {
        rdb_reader_skip(&r->reader, "lm");
        key->excess = "values of modules";
    } else if (own == DRAGONFLY_JSON) {
        rdb_reader_skip(&r->reader, "s");
        key->excess = "JSON values of Dragonfly";
    } else if (type != RDB_STRING) {
        skip_foreign(r, type, key);
        return false;
    } else if (!rdb_reader_string(&r->reader, STORE_VALUE_MAX, &r->value,
                                  &key->value) &&
               key->excess == NULL) {
        key->excess = "values above 64 MiB";
    }
    if (key->db >= STORE_DATABASES) {
        key->excess = "keys of databases above 15";
    }
    return !has_failed(r);
}

/* Redis reads the time with a sign, and -1 as none. */
static uint64_t expiry_of(uint64_t ms)
{
    return ms == UINT64_MAX ? 0 : ms == 0 || ms > INT64_MAX ? 1 : ms;
}

static void check_end(struct rdb_file *r)
{
    struct redis_input *in = r->in;
    uint64_t computed = in->crc;
    uint64_t stored = rdb_reader_uint(&r->reader, 8);
    if (!in->failed && stored != 0 && stored != computed) {
        redis_input_fail(in, "wrong checksum: the file is damaged");
    }
}

static void take_fact(struct rdb_file *r)
{
    struct bytes name;
    (void)rdb_reader_string(&r->reader, FACT_NAME_MAX, &r->fact, &name);
    rdb_reader_skip(&r->reader, "s");
    r->is_dragonfly |= bytes_is(name, "df-ver");
    if (may_be_of_dragonfly(r) &&
        (bytes_is(name, "shard-id") || bytes_is(name, "shard-count"))) {
        redis_input_fail(r->in, "this is only one file of a snapshot of "
                                "Dragonfly; save all keys with SAVE RDB");
    }
}

/* Whether the next key may be evicted, and its flags for Memcached. */
static void skip_key_flags(struct rdb_file *r)
{
    if ((rdb_reader_uint(&r->reader, 4) & KEY_HAS_MEMCACHED_FLAGS) != 0) {
        rdb_reader_skip(&r->reader, "4");
        skipped_count(r->skipped, "flags of Memcached");
    }
}

/* Returns whether the operation is a key. */
static bool take_operation(struct rdb_file *r, struct rdb_key *key)
{
    struct redis_input *in = r->in;
    uint8_t op = (uint8_t)rdb_reader_uint(&r->reader, 1);
    if (in->failed) {
        return false;
    }
    switch (r->is_valkey && op < OP_SLOT ? rdb_valkey_type(op) : op) {
    case OP_SLOT_IMPORT:
        redis_input_fail(in, "Valkey was importing a slot; save the file again "
                             "after the migration");
        break;
    case OP_NO_EVICTION:
        break;
    case OP_TEMPLATE: /* the field names of hashes that have their own type */
        rdb_reader_skip(&r->reader, "l(s)");
        break;
    case OP_KEY_META:
        rdb_reader_skip(&r->reader, "(4m)");
        break;
    case OP_OLD_FUNCTION: /* name, engine, an optional description, code */
    case OP_FUNCTION:
        rdb_reader_skip(&r->reader, op == OP_FUNCTION ? "s" : "ss(s)s");
        skipped_lose(r->skipped, "functions", SKIPPED_ANY_DB,
                     (struct bytes){NULL, 0}, in->offset);
        break;
    case OP_SLOT:
        rdb_reader_skip(&r->reader, "lll");
        break;
    case OP_MODULE:
        rdb_reader_skip(&r->reader, "lm");
        break;
    case OP_RAM_IDLE:
    case OP_IDLE:
        (void)rdb_reader_length(&r->reader);
        break;
    case OP_FREQUENCY:
        redis_input_skip(in, 1);
        break;
    case OP_FACT:
        take_fact(r);
        break;
    case OP_SIZES:
        rdb_reader_skip(&r->reader, "ll");
        break;
    case RDB_OP_EXPIRE_MS:
        r->next.expire_at_ms = expiry_of(rdb_reader_uint(&r->reader, 8));
        break;
    case OP_EXPIRE_S:
        r->next.expire_at_ms = expiry_of(rdb_reader_uint(&r->reader, 4) * 1000);
        break;
    case RDB_OP_SELECT:
        r->next.db = rdb_reader_length(&r->reader);
        break;
    case RDB_OP_END:
        if (r->version >= 5) {
            check_end(r);
        }
        r->at_end = true;
        break;
    default:
        if (op < OP_FIRST) {
            return take_key(r, op, key);
        }
        if (op == OP_KEY_FLAGS && may_be_of_dragonfly(r)) {
            skip_key_flags(r);
        } else {
            skip_foreign(r, op, NULL);
        }
    }
    return false;
}

/* The version in the first bytes; -1 if they are not those of an RDB file. */
static int version_of(const uint8_t head[RDB_FILE_HEAD_BYTES])
{
    size_t at = memcmp(head, "REDIS", 5) == 0    ? 5
                : memcmp(head, "VALKEY", 6) == 0 ? 6
                                                 : 0;
    int version = 0;
    for (; at > 0 && at < RDB_FILE_HEAD_BYTES && isdigit(head[at]); at++) {
        version = version * 10 + (head[at] - '0');
    }
    return at == RDB_FILE_HEAD_BYTES ? version : -1;
}

bool rdb_file_is(struct bytes head)
{
    if (head.size < RDB_FILE_HEAD_BYTES || version_of(head.data) < 0) {
        return false;
    }
    return head.size == RDB_FILE_HEAD_BYTES ||
           head.data[RDB_FILE_HEAD_BYTES] == RDB_STRING ||
           head.data[RDB_FILE_HEAD_BYTES] >= OP_NO_EVICTION;
}

void rdb_file_open(struct rdb_file *r, struct redis_input *in,
                   struct skipped *skipped)
{
    const uint8_t *head = redis_input_take(in, RDB_FILE_HEAD_BYTES);
    int version = head != NULL ? version_of(head) : -1;
    *r = (struct rdb_file){.in = in,
                           .skipped = skipped,
                           .reader = {.take = take_input,
                                      .ctx = in,
                                      .reads_short_trailers = true}};
    if (version < 1) {
        redis_input_fail(in, "not an RDB file");
        return;
    }
    r->version = (unsigned)version;
    r->is_valkey = *head == 'V';
}

bool rdb_file_next(struct rdb_file *r, struct rdb_key *key)
{
    if (r->unread_type != 0) {
        rdb_file_parts(r, key, NULL, NULL);
    }
    while (!has_failed(r) && !r->at_end) {
        if (take_operation(r, key)) {
            return true;
        }
    }
    return false;
}

void rdb_file_close(struct rdb_file *r)
{
    free(r->key.data);
    free(r->value.data);
    free(r->fact.data);
    memset(r, 0, sizeof(*r));
}

bool rdb_file_has_more(struct redis_input *in)
{
    struct bytes rest = redis_input_peek_some(in, END_MARK_BYTES);
    const uint8_t *byte;
    size_t n = 0;
    while (n < rest.size && isxdigit(rest.data[n])) {
        n++;
    }
    redis_input_skip(in, n == END_MARK_BYTES ? n : 0);
    while ((byte = redis_input_peek(in, 1)) != NULL &&
           (*byte == 0 || isspace(*byte))) {
        redis_input_skip(in, 1);
    }
    return byte != NULL;
}
