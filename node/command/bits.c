/* Strings as arrays of bits: SETBIT, GETBIT, BITCOUNT, BITPOS, BITOP. Bit 0 is
 * the highest one of the first byte. Bits after the end are 0. BITFIELD is in
 * bitfield.c. */
#include <stdlib.h>
#include <string.h>

#include "node/command/elements.h"
#include "node/resp/number.h"

/* ---- SETBIT, GETBIT ---- */

static bool is_offset(struct bytes text, int64_t *offset)
{
    return number_parse(text, offset) && *offset >= 0 &&
           *offset / 8 < COMMAND_REDIS_VALUE_MAX;
}

bool command_bit_fits(const struct command_env *env, uint64_t offset,
                      struct buffer *reply)
{
    if (offset / 8 >= env->limits->value_max) {
        resp_error(reply, "ERR bit offset is not an integer or out of "
                          "range" LIMIT_SUFFIX_VALUE);
        return false;
    }
    return true;
}

/* False after writing an error reply. */
static bool parse_offset(struct bytes text, int64_t *offset,
                         struct buffer *reply)
{
    if (!is_offset(text, offset)) {
        resp_error(reply, "ERR bit offset is not an integer or out of range");
        return false;
    }
    return true;
}

bool command_check_getbit(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    int64_t offset;

    (void)argc;
    return parse_offset(argv[2], &offset, reply);
}

bool command_check_setbit(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    int64_t offset, bit;

    (void)argc;
    if (!parse_offset(argv[2], &offset, reply)) {
        return false;
    }
    if (!number_parse(argv[3], &bit) || bit < 0 || bit > 1) {
        resp_error(reply, "ERR bit is not an integer or out of range");
        return false;
    }
    return true;
}

void command_effects_setbit(uint32_t argc, const struct bytes *argv,
                            struct command_effects *effects)
{
    int64_t offset;

    (void)argc;
    if (is_offset(argv[2], &offset)) {
        effects->growth.bytes = (uint64_t)offset / 8;
    }
}

/* The byte that contains a bit. */
static uint8_t byte_at(const struct store_item *item, int64_t offset)
{
    struct bytes value = {NULL, 0};

    if (item != NULL) {
        value = store_item_value(item);
    }
    return (uint64_t)offset / 8 < value.size ? value.data[offset / 8] : 0;
}

void command_getbit(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct store_item *item;
    int64_t offset = 0;

    (void)argc;
    (void)parse_offset(argv[2], &offset, reply);
    if ((command_since(env, LEVEL_4) ||
         command_bit_fits(env, (uint64_t)offset, reply)) &&
        command_lookup_string(env, argv[1], &item, reply)) {
        resp_integer(reply, byte_at(item, offset) >> (7 - offset % 8) & 1);
    }
}

void command_setbit(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct store_item *item;
    struct bytes part;
    uint8_t before, mask, after;
    int64_t offset = 0;
    int64_t size;
    bool changes;

    (void)argc;
    (void)parse_offset(argv[2], &offset, reply);
    if (!command_bit_fits(env, (uint64_t)offset, reply) ||
        !command_lookup_string(env, argv[1], &item, reply)) {
        return;
    }
    before = byte_at(item, offset);
    mask = (uint8_t)(0x80 >> offset % 8);
    after = (uint8_t)(argv[3].data[0] == '1' ? before | mask : before & ~mask);
    part.data = &after;
    part.size = 1;
    changes = after != before || item == NULL ||
              (uint64_t)offset / 8 >= store_item_value(item).size;
    if (command_put_part(env, argv[1], item, (uint64_t)offset / 8, part, &size,
                         reply)) {
        if (changes) {
            command_notify(env, NOTIFY_STRING, "setbit", argv[1]);
        }
        resp_integer(reply, (before & mask) != 0);
    }
}

/* ---- ranges of BITCOUNT and BITPOS ---- */

struct bit_range {
    int64_t first, last; /* inclusive; last < first: empty */
    bool reversed;       /* two positions from the end in the wrong order */
};

/* Parse [start [end [BIT | BYTE]]]. False after writing an error reply. */
static bool parse_range(uint32_t argc, const struct bytes *argv, size_t size,
                        struct bit_range *r, struct buffer *reply)
{
    bool bits = argc == 3 && command_is(argv[2], "BIT");
    int64_t unit = bits ? 1 : 8;
    int64_t n = (int64_t)size * (8 / unit);
    int64_t start = 0;
    int64_t end = -1;

    if (argc <= 3 && ((argc > 0 && !number_parse(argv[0], &start)) ||
                      (argc > 1 && !number_parse(argv[1], &end)))) {
        resp_error(reply, command_error_integer);
        return false;
    }
    if (argc > 3 || (argc == 3 && !bits && !command_is(argv[2], "BYTE"))) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    r->reversed = start < 0 && end < 0 && start > end;
    start = start >= 0 ? start : start + n > 0 ? start + n : 0;
    end = end >= 0 ? end : end + n > 0 ? end + n : 0;
    end = end < n ? end : n - 1;
    r->first = start <= end ? start * unit : 0;
    r->last = start <= end ? end * unit + unit - 1 : -1;
    return true;
}

static uint64_t range_bytes(const struct bit_range *r)
{
    return (uint64_t)(r->last - r->first + 1) / 8;
}

/* A byte, without the bits outside of the range. */
static uint8_t masked(const uint8_t *data, int64_t at,
                      const struct bit_range *r)
{
    unsigned mask = 0xff;

    if (at == r->first / 8) {
        mask &= 0xffu >> r->first % 8;
    }
    if (at == r->last / 8) {
        mask &= 0xff00u >> (r->last % 8 + 1);
    }
    return (uint8_t)(data[at] & mask);
}

static int64_t count_bits(const uint8_t *data, const struct bit_range *r)
{
    int64_t at = r->first / 8;
    int64_t last = r->last / 8;
    int64_t n = __builtin_popcount(masked(data, at, r));

    if (last == at) {
        return n;
    }
    for (at++; at + 8 <= last; at += 8) {
        uint64_t word;
        memcpy(&word, data + at, sizeof word);
        n += __builtin_popcountll(word);
    }
    for (; at <= last; at++) {
        n += __builtin_popcount(masked(data, at, r));
    }
    return n;
}

/* The first bit of this value; -1 if there is none. */
static int64_t find_bit(const uint8_t *data, const struct bit_range *r,
                        bool bit)
{
    uint64_t skipped = bit ? 0 : UINT64_MAX;

    for (int64_t at = r->first / 8; at <= r->last / 8; at++) {
        uint64_t word;
        while (at + 8 <= r->last / 8 &&
               (memcpy(&word, data + at, sizeof word), word == skipped)) {
            at += 8;
        }
        for (int64_t i = at * 8; i < at * 8 + 8; i++) {
            if (i >= r->first && i <= r->last &&
                (data[at] >> (7 - i % 8) & 1) == bit) {
                return i;
            }
        }
    }
    return -1;
}

void command_bitcount(struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct buffer *reply)
{
    struct store_item *item;
    struct bytes value;
    struct bit_range r;

    if (!command_lookup_string(env, argv[1], &item, reply)) {
        return;
    }
    if (item == NULL) {
        resp_integer(reply, 0); /* whatever the range, as in Redis */
        return;
    }
    if (argc == 3) {
        resp_error(reply, command_error_syntax);
        return;
    }
    value = store_item_value(item);
    if (parse_range(argc - 2, argv + 2, value.size, &r, reply) &&
        command_may_process(env, range_bytes(&r), reply)) {
        resp_integer(reply, r.first <= r.last && !r.reversed
                                ? count_bits(value.data, &r)
                                : 0);
    }
}

bool command_check_bitpos(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    int64_t bit;

    (void)argc;
    if (!number_parse(argv[2], &bit)) {
        resp_error(reply, command_error_integer);
        return false;
    }
    if (bit < 0 || bit > 1) {
        resp_error(reply, "ERR The bit argument must be 1 or 0.");
        return false;
    }
    return true;
}

void command_bitpos(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    bool bit = argv[2].data[0] == '1';
    struct store_item *item;
    struct bytes value;
    struct bit_range r;
    int64_t at = -1;

    if (!command_lookup_string(env, argv[1], &item, reply)) {
        return;
    }
    if (item == NULL) {
        resp_integer(reply, bit ? -1 : 0);
        return;
    }
    value = store_item_value(item);
    if (!parse_range(argc - 3, argv + 3, value.size, &r, reply) ||
        !command_may_process(env, range_bytes(&r), reply)) {
        return;
    }
    if (r.first <= r.last) {
        at = find_bit(value.data, &r, bit);
        if (at < 0 && !bit && argc < 5) {
            at = r.last + 1; /* after the end, all bits are 0 */
        }
    }
    resp_integer(reply, at);
}

/* ---- BITOP ---- */

enum bit_operation {
    BIT_AND,
    BIT_OR,
    BIT_XOR,
    BIT_NOT,
    /* From feature level 6 on, as in Redis 8.2. A bit is set if it is in: */
    BIT_ONE,   /* exactly one value */
    BIT_DIFF,  /* the first value, and no other */
    BIT_DIFF1, /* another value, but not the first */
    BIT_ANDOR, /* the first value, and another */
    BIT_UNKNOWN
};

static const char *const operations[] = {"AND", "OR",   "XOR",   "NOT",
                                         "ONE", "DIFF", "DIFF1", "ANDOR"};

static enum bit_operation parse_operation(struct bytes text)
{
    unsigned i = 0;

    while (i < BIT_UNKNOWN && !command_is(text, operations[i])) {
        i++;
    }
    return (enum bit_operation)i;
}

bool command_check_bitop(uint32_t argc, const struct bytes *argv,
                         struct buffer *reply)
{
    enum bit_operation operation = parse_operation(argv[1]);

    if (operation == BIT_UNKNOWN) {
        resp_error(reply, command_error_syntax);
    } else if (operation == BIT_NOT && argc != 4) {
        resp_error(reply,
                   "ERR BITOP NOT must be called with a single source key.");
    } else if (operation >= BIT_DIFF && argc < 5) {
        resp_errorf(
            reply, "ERR BITOP %s must be called with at least two source keys.",
            operations[operation]);
    } else {
        return true;
    }
    return false;
}

static inline uint8_t combined(enum bit_operation operation, uint8_t a,
                               uint8_t b)
{
    return (uint8_t)(operation == BIT_AND    ? a & b
                     : operation == BIT_OR   ? a | b
                     : operation == BIT_XOR  ? a ^ b
                     : operation == BIT_DIFF ? a & ~b
                                             : ~b);
}

/* At -O2, GCC uses vectors only for a loop of a constant length. */
static inline __attribute__((always_inline)) void
combine_as(enum bit_operation operation, uint8_t *result, struct bytes value)
{
    enum { VECTOR = 16 };
    size_t i = 0;

#pragma GCC unroll 4
    for (; i < value.size / VECTOR * VECTOR; i += VECTOR) {
        uint8_t a[VECTOR];

        for (size_t k = 0; k < VECTOR; k++) {
            a[k] = combined(operation, result[i + k], value.data[i + k]);
        }
        memcpy(result + i, a, VECTOR);
    }
    for (; i < value.size; i++) {
        result[i] = combined(operation, result[i], value.data[i]);
    }
}

/* Combine the first value.size bytes of the result with a value. A constant
 * operation keeps its branches out of the loop. */
static void combine(enum bit_operation operation, uint8_t *result,
                    struct bytes value)
{
    if (operation == BIT_AND) {
        combine_as(BIT_AND, result, value);
    } else if (operation == BIT_OR) {
        combine_as(BIT_OR, result, value);
    } else if (operation == BIT_XOR) {
        combine_as(BIT_XOR, result, value);
    } else if (operation == BIT_DIFF) {
        combine_as(BIT_DIFF, result, value);
    } else {
        combine_as(BIT_NOT, result, value);
    }
}

/* Find the values, and the size of the longest one. False after writing an
 * error reply. */
static bool find_sources(struct command_env *env, uint32_t n,
                         const struct bytes *keys, struct bytes *values,
                         size_t *size, struct buffer *reply)
{
    uint64_t n_bytes = 0;

    *size = 0;
    for (uint32_t i = 0; i < n; i++) {
        struct store_item *item;
        if (!command_lookup_string(env, keys[i], &item, reply)) {
            return false;
        }
        if (item != NULL) {
            values[i] = store_item_value(item);
            n_bytes += values[i].size;
            *size = values[i].size > *size ? values[i].size : *size;
        }
    }
    n_bytes += *size;
    if (n_bytes > env->limits->processed_max) {
        resp_errorf(reply,
                    "ERR values of BITOP have more than %llu bytes together; "
                    "combine fewer keys at a time" LIMIT_SUFFIX_MEMORY,
                    (unsigned long long)env->limits->processed_max);
        return false;
    }
    /* Without --memory-max, only the limit on work bounds repeated keys. */
    if (n_bytes / COMMAND_WORK_BYTES > env->limits->work_max) {
        return command_may_work(env, n_bytes / COMMAND_WORK_BYTES, reply);
    }
    return command_may_process(env, n_bytes, reply);
}

/* `bits` has space for `size` bytes. For BIT_ONE, as many follow for the bits
 * that any value so far has. */
static void combine_all(struct command_env *env, enum bit_operation operation,
                        const struct bytes *values, uint32_t n, uint8_t *bits,
                        size_t size)
{
    bool unites_others = operation == BIT_DIFF1 || operation == BIT_ANDOR;
    size_t end = values[0].size;

    if (operation == BIT_ONE) {
        memset(bits, 0, 2 * size);
    }
    for (uint32_t i = unites_others; i < n; i++) {
        struct bytes v = values[i];
        if (operation == BIT_ONE) {
            for (size_t k = 0; k < v.size; k++) {
                bits[k] = (uint8_t)((bits[k] & ~v.data[k]) |
                                    (v.data[k] & ~bits[size + k]));
            }
            combine(BIT_OR, bits + size, v);
        } else if (i > unites_others || operation == BIT_NOT) {
            combine(unites_others ? BIT_OR : operation, bits, v);
        } else {
            struct byte_writer w = byte_writer(bits, size);

            byte_put(&w, v.data, v.size);
            memset(bits + v.size, 0, size - v.size);
        }
        end = operation == BIT_AND && v.size < end ? v.size : end;
        if (i + 1 < n) {
            store_pace(env->store, v.size / STORE_WORK_BYTES + 1);
        }
    }
    if (unites_others) {
        combine(operation == BIT_ANDOR ? BIT_AND : BIT_DIFF, bits, values[0]);
    }
    if (operation == BIT_AND || operation == BIT_ANDOR) {
        memset(bits + end, 0,
               size - end); /* once: short values must cost little */
    }
}

void command_bitop(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    enum bit_operation operation = parse_operation(argv[1]);
    uint32_t n = argc - 3;
    struct bytes *values = calloc(n, sizeof *values);
    struct bytes result;
    uint8_t *bits = NULL;

    if (values == NULL) {
        command_out_of_memory(env, reply);
        return;
    }
    if (!find_sources(env, n, argv + 3, values, &result.size, reply)) {
        goto done;
    }
    /* A large calloc would return its pages, and fault each of them again. */
    bits = malloc((result.size + 1) * (operation == BIT_ONE ? 2 : 1));
    if (bits == NULL) {
        command_out_of_memory(env, reply);
        goto done;
    }
    combine_all(env, operation, values, n, bits, result.size);
    result.data = bits;
    if (result.size > 0
            ? command_set_string(env, argv[2], result, 0, "set", reply)
            : command_remove_key(env, argv[2], reply)) {
        resp_integer(reply, (int64_t)result.size);
    }
done:
    free(bits);
    free(values);
}
