/* BITFIELD and BITFIELD_RO: integers of 1 to 64 bits at any bit of a string.
 *
 * The bytes that the operations write are copied, changed, and stored at once.
 * If they are far apart in a large value, each field is stored alone. */
#include <stdlib.h>
#include <string.h>

#include "node/command/internal.h"
#include "node/resp/number.h"

enum { FIELD_COST_BYTES = 4096 }; /* a write hashes a chunk of this size */

enum operation_kind { OPERATION_GET, OPERATION_SET, OPERATION_INCRBY };
enum overflow { OVERFLOW_WRAP, OVERFLOW_SAT, OVERFLOW_FAIL };

struct operation {
    enum operation_kind kind;
    enum overflow overflow;
    bool is_signed;
    unsigned n_bits;
    uint64_t offset; /* of the first bit */
    int64_t n;       /* to set or to add */
};

/* ---- arguments ---- */

static bool parse_overflow(struct bytes text, enum overflow *overflow,
                           struct buffer *reply)
{
    if (command_is(text, "WRAP")) {
        *overflow = OVERFLOW_WRAP;
    } else if (command_is(text, "SAT")) {
        *overflow = OVERFLOW_SAT;
    } else if (command_is(text, "FAIL")) {
        *overflow = OVERFLOW_FAIL;
    } else {
        resp_error(reply, "ERR Invalid OVERFLOW type specified");
        return false;
    }
    return true;
}

/* A type such as i16 or u8. */
static bool parse_type(struct bytes text, struct operation *op,
                       struct buffer *reply)
{
    char sign = text.size > 0 ? (char)text.data[0] : '\0';
    int64_t n = 0;

    if (sign == 'i' || sign == 'u') {
        text.data++;
        text.size--;
        (void)number_parse(text, &n);
    }
    if (n < 1 || n > (sign == 'i' ? 64 : 63)) {
        resp_error(reply,
                   "ERR Invalid bitfield type. Use something like i16 u8. Note "
                   "that u64 is not supported but i64 is.");
        return false;
    }
    op->is_signed = sign == 'i';
    op->n_bits = (unsigned)n;
    return true;
}

/* A number of bits, or # and a number of fields of this type. */
static bool parse_offset(struct bytes text, struct operation *op,
                         struct buffer *reply)
{
    int64_t unit = 1;
    int64_t n;

    if (text.size > 0 && text.data[0] == '#') {
        unit = op->n_bits;
        text.data++;
        text.size--;
    }
    if (!number_parse(text, &n) || __builtin_mul_overflow(n, unit, &n) ||
        n < 0 || n / 8 >= COMMAND_REDIS_VALUE_MAX) {
        resp_error(reply, "ERR bit offset is not an integer or out of range");
        return false;
    }
    op->offset = (uint64_t)n;
    return true;
}

/* Parse the operation at argv[*i], which may follow OVERFLOW, and move *i after
 * it. Returns 1; 0 if there is none; -1 after writing an error reply. */
static int next_operation(uint32_t argc, const struct bytes *argv, uint32_t *i,
                          struct operation *op, struct buffer *reply)
{
    for (; *i + 1 < argc && command_is(argv[*i], "OVERFLOW"); *i += 2) {
        if (!parse_overflow(argv[*i + 1], &op->overflow, reply)) {
            return -1;
        }
    }
    if (*i == argc) {
        return 0;
    }
    op->n = 0;
    if (*i + 2 < argc && command_is(argv[*i], "GET")) {
        op->kind = OPERATION_GET;
    } else if (*i + 3 < argc && command_is(argv[*i], "SET")) {
        op->kind = OPERATION_SET;
    } else if (*i + 3 < argc && command_is(argv[*i], "INCRBY")) {
        op->kind = OPERATION_INCRBY;
    } else {
        resp_error(reply, command_error_syntax);
        return -1;
    }
    if (!parse_type(argv[*i + 1], op, reply) ||
        !parse_offset(argv[*i + 2], op, reply)) {
        return -1;
    }
    if (op->kind != OPERATION_GET && !number_parse(argv[*i + 3], &op->n)) {
        resp_error(reply, command_error_integer);
        return -1;
    }
    *i += op->kind == OPERATION_GET ? 3 : 4;
    return 1;
}

bool command_check_bitfield(uint32_t argc, const struct bytes *argv,
                            struct buffer *reply)
{
    struct operation op = {.overflow = OVERFLOW_WRAP};
    bool writes = false;
    uint32_t i = 2;
    int rc;

    while ((rc = next_operation(argc, argv, &i, &op, reply)) > 0) {
        writes |= op.kind != OPERATION_GET;
    }
    if (rc == 0 && writes && command_is(argv[0], "BITFIELD_RO")) {
        resp_error(reply, "ERR BITFIELD_RO only supports the GET subcommand");
        return false;
    }
    return rc == 0;
}

/* The bytes before an offset; 0 if it is invalid. */
static uint64_t bytes_before(struct bytes offset)
{
    int64_t n;

    return number_parse(offset, &n) && n >= 0 &&
                   n / 8 <= COMMAND_REDIS_VALUE_MAX
               ? (uint64_t)n / 8
               : 0;
}

/* The highest offset that is written. "#n" counts fields of at most 8 bytes. */
void command_effects_bitfield(uint32_t argc, const struct bytes *argv,
                              struct command_effects *effects)
{
    uint64_t max = 0;

    for (uint32_t i = 2; i + 2 < argc; i++) {
        struct bytes at = argv[i + 2];
        if (command_is(argv[i], "SET") || command_is(argv[i], "INCRBY")) {
            uint64_t n = at.size > 0 && at.data[0] == '#'
                             ? 64 * bytes_before(bytes_after(at, 1)) + 64
                             : bytes_before(at);
            max = n > max ? n : max;
        }
    }
    effects->growth.bytes =
        max < COMMAND_REDIS_VALUE_MAX ? max : COMMAND_REDIS_VALUE_MAX;
}

/* ---- fields ---- */

/* The value, of which the bytes from..to are replaced by a changed copy. */
struct window {
    struct bytes value;
    uint64_t from, to;
    uint8_t *data;
    bool grows; /* the command makes the value longer */
};

static uint8_t byte_at(const struct window *w, uint64_t at)
{
    if (at >= w->from && at < w->to) {
        return w->data[at - w->from];
    }
    return at < w->value.size ? w->value.data[at] : 0;
}

/* A field is in up to 9 bytes: the highest bits of `high` are those of the
 * first byte. */
struct nine_bytes {
    uint64_t high;
    uint8_t low;
};

static struct nine_bytes load(const struct window *w, uint64_t at)
{
    struct nine_bytes b = {0, byte_at(w, at + 8)};

    for (unsigned i = 0; i < 8; i++) {
        b.high = b.high << 8 | byte_at(w, at + i);
    }
    return b;
}

static int64_t from_bits(const struct operation *op, uint64_t bits)
{
    unsigned unused = 64 - op->n_bits;

    /* A shift to the right repeats the sign. */
    return op->is_signed ? (int64_t)(bits << unused) >> unused
                         : (int64_t)(bits << unused >> unused);
}

static int64_t get_field(const struct window *w, const struct operation *op)
{
    struct nine_bytes b = load(w, op->offset / 8);
    unsigned shift = op->offset % 8;
    uint64_t bits = b.high << shift | (unsigned)b.low >> (8 - shift);

    return from_bits(op, bits >> (64 - op->n_bits));
}

static void set_field(struct window *w, const struct operation *op, int64_t n)
{
    uint64_t at = op->offset / 8;
    struct nine_bytes b = load(w, at);
    unsigned shift = op->offset % 8;
    uint64_t mask = UINT64_MAX << (64 - op->n_bits);
    uint64_t bits = (uint64_t)n << (64 - op->n_bits);

    b.high = (b.high & ~(mask >> shift)) | bits >> shift;
    b.low = (uint8_t)((b.low & ~(mask << (8 - shift))) | bits << (8 - shift));
    for (unsigned i = 0; i < 9 && at + i < w->to; i++) {
        w->data[at + i - w->from] =
            (uint8_t)(i < 8 ? b.high >> (56 - 8 * i) : b.low);
    }
}

/* ---- operations ---- */

/* The number that SET or INCRBY writes. False: it does not fit, and OVERFLOW is
 * FAIL. */
static bool result_of(const struct operation *op, int64_t old, int64_t *n)
{
    int64_t max = (int64_t)((UINT64_C(1) << (op->n_bits - op->is_signed)) - 1);
    int64_t min = op->is_signed ? -max - 1 : 0;
    bool above, below;

    if (op->kind == OPERATION_INCRBY) {
        bool over = __builtin_add_overflow(old, op->n, n);
        above = over ? op->n > 0 : *n > max;
        below = over ? op->n < 0 : *n < min;
    } else {
        *n = op->n;
        /* Redis takes a negative number for a large one if the field has no
         * sign. */
        above = *n > max || (*n < 0 && !op->is_signed);
        below = *n < min && op->is_signed;
    }
    if (!above && !below) {
        return true;
    }
    *n = op->overflow == OVERFLOW_WRAP ? from_bits(op, (uint64_t)*n)
         : above                       ? max
                                       : min;
    return op->overflow != OVERFLOW_FAIL;
}

/* True if it has changed its field, or written it in a value that grows. */
static bool execute(struct window *w, const struct operation *op,
                    struct buffer *reply)
{
    int64_t old = get_field(w, op);
    int64_t n;

    if (op->kind == OPERATION_GET) {
        resp_integer(reply, old);
    } else if (result_of(op, old, &n)) {
        set_field(w, op, n);
        resp_integer(reply, op->kind == OPERATION_SET ? old : n);
        return n != old || w->grows;
    } else {
        resp_null(reply);
    }
    return false;
}

/* Find the bytes that the operations write, and count the operations. Any
 * offset can be read, except in an old entry. False after an error reply. */
static bool find_window(const struct command_env *env, uint32_t argc,
                        const struct bytes *argv, struct window *w, size_t *n,
                        struct buffer *reply)
{
    struct operation op = {.overflow = OVERFLOW_WRAP};

    w->from = UINT64_MAX;
    w->to = 0;
    for (uint32_t i = 2; next_operation(argc, argv, &i, &op, reply) > 0; ++*n) {
        uint64_t from = op.offset / 8;
        uint64_t to = (op.offset + op.n_bits + 7) / 8;
        if ((op.kind != OPERATION_GET || !command_since(env, LEVEL_4)) &&
            !command_bit_fits(env, op.offset, reply)) {
            return false;
        }
        if (op.kind != OPERATION_GET) {
            w->from = from < w->from ? from : w->from;
            w->to = to > w->to ? to : w->to;
        }
    }
    if (w->to == 0) {
        w->from = 0;
    }
    return true;
}

static bool open_window(struct command_env *env, struct window *w,
                        struct buffer *reply)
{
    size_t size = w->to - w->from;

    if (!command_may_process(env, size, reply)) {
        return false;
    }
    w->data = calloc(size + 1, 1);
    if (w->data == NULL) {
        command_out_of_memory(env, reply);
        return false;
    }
    if (w->from < w->value.size) {
        size_t left = w->value.size - w->from;
        memcpy(w->data, w->value.data + w->from, left < size ? left : size);
    }
    return true;
}

/* The arguments and results of a command. */
struct call {
    struct command_env *env;
    uint32_t argc;
    const struct bytes *argv;
    struct buffer results;
    bool changes;
};

/* These two return false after an error reply. */
static bool run_together(struct call *c, const struct store_item *item,
                         struct window *w, struct buffer *reply)
{
    struct operation op = {.overflow = OVERFLOW_WRAP};
    int64_t size;
    bool done;

    if (!open_window(c->env, w, reply)) {
        return false;
    }
    for (uint32_t i = 2;
         next_operation(c->argc, c->argv, &i, &op, reply) > 0;) {
        c->changes |= execute(w, &op, &c->results);
    }
    done =
        w->to == 0 || command_put_part(c->env, c->argv[1], item, w->from,
                                       (struct bytes){w->data, w->to - w->from},
                                       &size, reply);
    free(w->data);
    return done;
}

/* The value gets its final size first, so that no limit fails a later step. */
static bool run_apart(struct call *c, const struct store_item *item,
                      const struct window *all, struct buffer *reply)
{
    struct operation op = {.overflow = OVERFLOW_WRAP};
    struct bytes key = c->argv[1];
    uint8_t data[9] = {0};
    int64_t size;
    bool done =
        !all->grows || command_put_part(c->env, key, item, all->to - 1,
                                        (struct bytes){data, 1}, &size, reply);

    for (uint32_t i = 2;
         done && next_operation(c->argc, c->argv, &i, &op, reply) > 0;) {
        struct window w = {.data = data, .grows = all->grows};

        w.value = store_item_value(store_get(c->env->store, c->env->db, key));
        if (op.kind != OPERATION_GET) {
            w.from = op.offset / 8;
            w.to = (op.offset + op.n_bits + 7) / 8;
            memcpy(data, w.value.data + w.from, w.to - w.from);
        }
        c->changes |= execute(&w, &op, &c->results);
        done = w.to == 0 ||
               command_write_part(c->env, key, w.from,
                                  (struct bytes){data, w.to - w.from}, reply);
    }
    return done;
}

void command_bitfield(struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct buffer *reply)
{
    struct call c = {.env = env, .argc = argc, .argv = argv};
    struct window w = {.value = {NULL, 0}};
    struct store_item *item;
    uint64_t apart_bytes;
    size_t n = 0;
    bool is_apart;

    if (!find_window(env, argc, argv, &w, &n, reply) ||
        !command_lookup_string(env, argv[1], &item, reply)) {
        return;
    }
    if (item != NULL) {
        w.value = store_item_value(item);
    }
    w.grows = w.to > w.value.size;
    apart_bytes = (uint64_t)n * FIELD_COST_BYTES;
    /* In an old entry, the complete window counts toward a limit. */
    is_apart = item != NULL && store_item_is_large(item) &&
               apart_bytes < w.to - w.from && command_since(env, LEVEL_4);
    buffer_init(&c.results);
    resp_array(&c.results, n);
    if (command_may_process(env, (uint64_t)argc * COMMAND_STEP_BYTES, reply) &&
        (is_apart ? command_may_process(env, apart_bytes, reply) &&
                        run_apart(&c, item, &w, reply)
                  : run_together(&c, item, &w, reply))) {
        if (c.changes) {
            command_notify(env, NOTIFY_STRING, "setbit", argv[1]);
        }
        buffer_append(reply, buffer_data(&c.results), buffer_size(&c.results));
        reply->failed |= c.results.failed;
    }
    buffer_close(&c.results);
}
