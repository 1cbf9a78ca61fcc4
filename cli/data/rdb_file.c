/* RDB files; see rdb_file.h. */
#include "cli/data/rdb_file.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/store/store.h"
#include "util/array.h"
#include "util/rdb.h"

enum {
    OP_RAM_IDLE = 107, /* of Redis Enterprise */
    OP_KEY_META = 243, /* Valkey: a slot that is being imported */
    OP_SLOT = 244,
    OP_FUNCTION = 245,
    OP_OLD_FUNCTION = 246, /* of the release candidates of 7.0 */
    OP_MODULE = 247,
    OP_IDLE = 248,
    OP_FREQUENCY = 249,
    OP_FACT = 250,
    OP_SIZES = 251,
    OP_EXPIRE_MS = 252,
    OP_EXPIRE_S = 253,
    OP_SELECT = 254,
    OP_END = 255,
    MODULE_1 = 6,
    MODULE_2 = 7,
    FIRST_OWN_TYPE = 22 /* from here on, Redis and Valkey differ */
};

enum {
    REDIS_VERSION_MAX = 15,
    VALKEY_VERSION_MIN = 80,
    VALKEY_VERSION_MAX = 81,
    END_MARK_BYTES = 40
};

/* ---- lengths and strings ---- */

static uint64_t take_length(struct redis_input *in, int *encoding)
{
    const uint8_t *first = redis_input_peek(in, 1);
    size_t size = first == NULL      ? 1
                  : *first >> 6 == 1 ? 2
                  : *first == 0x80   ? 5
                  : *first == 0x81   ? 9
                                     : 1;
    const uint8_t *data = redis_input_take(in, size);
    struct byte_reader r = byte_reader(data, data != NULL ? size : 0);
    uint64_t n = rdb_get_length(&r, encoding);
    if (r.failed) {
        redis_input_fail(in, "invalid length");
    }
    return n;
}

static uint64_t take_plain_length(struct redis_input *in)
{
    int encoding;
    uint64_t n = take_length(in, &encoding);
    if (encoding != RDB_PLAIN) {
        redis_input_fail(in, "invalid length");
        return 0;
    }
    return n;
}

/* The bytes of a string as stored: *size after decoding. */
static uint64_t take_string_head(struct redis_input *in, int *encoding,
                                 uint64_t *size)
{
    uint64_t n = take_length(in, encoding);
    switch (*encoding) {
    case RDB_PLAIN:
        *size = n;
        return n;
    case RDB_INT8:
    case RDB_INT16:
    case RDB_INT32:
        *size = RDB_NUMBER_MAX;
        return UINT64_C(1) << *encoding;
    case RDB_LZF:
        n = take_plain_length(in);
        *size = take_plain_length(in);
        return n;
    default:
        redis_input_fail(in, "unknown encoding of a string");
        return 0;
    }
}

static void skip_string(struct redis_input *in)
{
    int encoding;
    uint64_t size;
    redis_input_skip(in, take_string_head(in, &encoding, &size));
}

/* Take a string. Returns false if it is longer than size_max: it is skipped. */
static bool take_string(struct redis_input *in, uint64_t size_max,
                        struct rdb_text *out)
{
    int encoding;
    uint64_t size = 0;
    uint64_t stored = take_string_head(in, &encoding, &size);
    /* LZF never needs more than 1/32 more than the text. */
    if (size > size_max + RDB_NUMBER_MAX || stored > 2 * size_max + 64) {
        redis_input_skip(in, stored);
        return false;
    }
    const uint8_t *data = redis_input_take(in, (size_t)stored);
    if (data == NULL || array_reserve(&out->data, &out->capacity,
                                      (size_t)size + RDB_NUMBER_MAX, 1) != 0) {
        redis_input_fail(in, "out of memory");
        return false;
    }
    if (encoding == RDB_PLAIN) {
        memcpy(out->data, data, (size_t)size);
    } else if (encoding == RDB_LZF) {
        if (!rdb_decode_lzf(data, (size_t)stored, out->data, (size_t)size)) {
            redis_input_fail(in, "damaged compressed string");
            return false;
        }
    } else {
        struct byte_reader r = byte_reader(data, (size_t)stored);
        size = rdb_get_number(&r, encoding, (char *)out->data);
    }
    out->bytes = (struct bytes){out->data, (size_t)size};
    return size <= size_max;
}

/* ---- values of other types ---- */

/* The layout of a value, as a list of its parts:
 *   s string   l length   d double as text   4, 8, 6 that many bytes (6: 16)
 *   m module value
 *   (...) a length, then the parts in parentheses as often
 */
static const struct {
    uint8_t type;
    const char *name, *layout;
} types[] = {
    {1, "lists", "(s)"},
    {2, "sets", "(s)"},
    {3, "sorted sets", "(sd)"},
    {4, "hashes", "(ss)"},
    {5, "sorted sets", "(s8)"},
    {MODULE_2, "module values", "lm"},
    {9, "hashes", "s"},
    {10, "lists", "s"},
    {11, "sets", "s"},
    {12, "sorted sets", "s"},
    {13, "hashes", "s"},
    {14, "lists", "(s)"},
    {15, "streams", "(ss)lll(sll(68l)(s8(6)))"},
    {16, "hashes", "s"},
    {17, "sorted sets", "s"},
    {18, "lists", "(ls)"},
    {19, "streams", "(ss)llllllll(slll(68l)(s8(6)))"},
    {20, "sets", "s"},
    {21, "streams", "(ss)llllllll(slll(68l)(s88(6)))"},
    {22, "hashes", "(lss)"},
    {23, "hashes", "s"},
    {24, "hashes", "8(lss)"},
    {25, "hashes", "8s"},
    {26, "streams", "(ss)llllllll(slll(68l)(s88(6)))ll(s(sll))ll"},
    {27, "streams", "(ss)llllllll(slll(68l)(s88(6))(6))ll(s(sll))ll"},
};

/* A module value, after its id: parts with their kind, up to kind 0. */
static void skip_module(struct redis_input *in)
{
    for (;;) {
        uint64_t kind = take_plain_length(in);
        if (kind == 0 || in->failed) {
            return;
        }
        if (kind == 1 || kind == 2) {
            (void)take_plain_length(in);
        } else if (kind == 3 || kind == 4) {
            redis_input_skip(in, kind == 3 ? 4 : 8);
        } else if (kind == 5) {
            skip_string(in);
        } else {
            redis_input_fail(in, "unknown part of a module value");
        }
    }
}

/* Skip the parts up to the end of the layout, or to its ")". Returns that
 * place. A repetition reads at least a byte each time, so the work is limited
 * by the size of the file. */
static const char *skip_parts(struct redis_input *in, const char *layout)
{
    const uint8_t *size;
    for (; *layout != '\0' && *layout != ')'; layout++) {
        switch (*layout) {
        case 's':
            skip_string(in);
            break;
        case 'l':
            (void)take_plain_length(in);
            break;
        case 'd': /* 253 to 255: not a number and infinities */
            size = redis_input_take(in, 1);
            redis_input_skip(in, size != NULL && *size < 253 ? *size : 0);
            break;
        case 'm':
            skip_module(in);
            break;
        case '(': {
            uint64_t n = take_plain_length(in);
            const char *body = layout + 1;
            int depth = 1;
            while (n-- > 0 && !in->failed) {
                (void)skip_parts(in, body);
            }
            while (depth > 0) {
                layout++;
                depth += *layout == '(' ? 1 : *layout == ')' ? -1 : 0;
            }
            break;
        }
        default:
            redis_input_skip(in, *layout == '6' ? 16 : (uint64_t)*layout - '0');
        }
    }
    return layout;
}

static void skip_value(struct rdb_file *r, uint8_t type)
{
    char text[160];
    if (r->is_valkey && type == FIRST_OWN_TYPE) {
        skipped_count(r->skipped, "hashes");
        (void)skip_parts(r->in, "(ss8)");
        return;
    }
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (types[i].type == type && (!r->is_valkey || type < FIRST_OWN_TYPE)) {
            skipped_count(r->skipped, types[i].name);
            (void)skip_parts(r->in, types[i].layout);
            return;
        }
    }
    (void)snprintf(text, sizeof(text), "cannot skip a value of type %u: %s",
                   type,
                   type == MODULE_1
                       ? "only its module can read it; save the file without "
                         "such keys"
                       : "the file is damaged, or the type is newer than this "
                         "program; save the file without such keys");
    redis_input_fail(r->in, text);
}

/* ---- operations ---- */

static uint64_t take_uint(struct redis_input *in, size_t size)
{
    const uint8_t *data = redis_input_take(in, size);
    struct byte_reader r = byte_reader(data, data != NULL ? size : 0);
    return byte_get_uint(&r, size);
}

/* Returns whether it is a string. */
static bool take_key(struct rdb_file *r, uint8_t type, struct rdb_key *key)
{
    bool fits = take_string(r->in, STORE_KEY_MAX, &r->key);
    *key = r->next;
    r->next.expire_at_ms = 0;
    if (type != RDB_STRING) {
        skip_value(r, type);
        return false;
    }
    if (take_string(r->in, STORE_VALUE_MAX, &r->value)) {
        key->value = r->value.bytes;
    } else {
        key->excess = "values above 8 MiB";
    }
    if (fits) {
        key->key = r->key.bytes;
    } else {
        key->excess = "keys above 64 KiB";
    }
    if (key->db >= STORE_DATABASES) {
        key->excess = "keys of databases above 15";
    }
    return !r->in->failed;
}

/* Redis reads the time with a sign, and -1 as none. */
static uint64_t expiry_of(uint64_t ms)
{
    return ms == UINT64_MAX ? 0 : ms == 0 || ms > INT64_MAX ? 1 : ms;
}

static void check_end(struct redis_input *in)
{
    uint64_t computed = in->crc;
    uint64_t stored = take_uint(in, 8);
    if (!in->failed && stored != 0 && stored != computed) {
        redis_input_fail(in, "wrong checksum: the file is damaged");
    }
}

/* Returns whether the operation is a string. */
static bool take_operation(struct rdb_file *r, struct rdb_key *key)
{
    struct redis_input *in = r->in;
    uint8_t op = (uint8_t)take_uint(in, 1);
    if (in->failed) {
        return false;
    }
    switch (op) {
    case OP_KEY_META:
        if (r->is_valkey) {
            redis_input_fail(in, "Valkey was importing a slot; save the file "
                                 "again after the migration");
        }
        (void)skip_parts(in, "(4m)");
        break;
    case OP_OLD_FUNCTION: /* name, engine, an optional description, code */
        skipped_count(r->skipped, "functions");
        (void)skip_parts(in, "ss(s)s");
        break;
    case OP_SLOT:
        (void)skip_parts(in, "lll");
        break;
    case OP_FUNCTION:
        skipped_count(r->skipped, "functions");
        skip_string(in);
        break;
    case OP_MODULE:
        (void)skip_parts(in, "lm");
        break;
    case OP_RAM_IDLE:
    case OP_IDLE:
        (void)take_plain_length(in);
        break;
    case OP_FREQUENCY:
        redis_input_skip(in, 1);
        break;
    case OP_FACT:
        (void)skip_parts(in, "ss");
        break;
    case OP_SIZES:
        (void)skip_parts(in, "ll");
        break;
    case OP_EXPIRE_MS:
        r->next.expire_at_ms = expiry_of(take_uint(in, 8));
        break;
    case OP_EXPIRE_S:
        r->next.expire_at_ms = expiry_of(take_uint(in, 4) * 1000);
        break;
    case OP_SELECT:
        r->next.db = take_plain_length(in);
        break;
    case OP_END:
        if (r->version >= 5) {
            check_end(in);
        }
        r->at_end = true;
        break;
    default:
        return take_key(r, op, key);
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
           head.data[RDB_FILE_HEAD_BYTES] >= OP_KEY_META;
}

void rdb_file_open(struct rdb_file *r, struct redis_input *in,
                   struct skipped *skipped)
{
    const uint8_t *head = redis_input_take(in, RDB_FILE_HEAD_BYTES);
    int version = head != NULL ? version_of(head) : -1;
    char text[120];
    *r = (struct rdb_file){.in = in, .skipped = skipped};
    if (version < 0) {
        redis_input_fail(in, "not an RDB file");
        return;
    }
    r->version = (unsigned)version;
    r->is_valkey = *head == 'V';
    int min = r->is_valkey ? VALKEY_VERSION_MIN : 1;
    int max = r->is_valkey ? VALKEY_VERSION_MAX : REDIS_VERSION_MAX;
    if (version < min || version > max) {
        (void)snprintf(text, sizeof(text),
                       "RDB version %d is not supported, only %d to %d",
                       version, min, max);
        redis_input_fail(in, text);
    }
}

bool rdb_file_next(struct rdb_file *r, struct rdb_key *key)
{
    while (!r->in->failed && !r->at_end) {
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
