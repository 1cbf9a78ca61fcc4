#include "node/command/hll.h"

#include <endian.h>
#include <math.h>
#include <string.h>

enum {
    INDEX_BITS = 14,
    RANK_MAX = 64 - INDEX_BITS + 1,
    REGISTER_BITS = 6,
    REGISTER_MASK = 63,
    ENCODING_AT = 4,
    CACHE_AT = 8,
    /* The bit of the header's last byte that marks the cached count as
     * stale. */
    STALE = 0x80,
    ENCODING_DENSE = 0,
    ENCODING_SPARSE = 1,
    /* A larger value, with its header, becomes dense; the default of Redis. */
    SPARSE_SIZE_MAX = 3000,
    RUN_OF_VALUE = 0x80,
    RUN_LONG = 0x40,
    RUN_VALUE_MAX = 32,
    RUN_OF_VALUE_MAX = 4,
    RUN_SHORT_MAX = 64
};

static const uint8_t magic[] = {'H', 'Y', 'L', 'L'};

/* ---- elements ---- */

/* MurmurHash64A of Austin Appleby, with the seed of Redis. */
static uint64_t hash_of(struct bytes element)
{
    const uint64_t factor = UINT64_C(0xc6a4a7935bd1e995);
    struct byte_reader r = byte_reader(element.data, element.size);
    uint64_t hash = UINT64_C(0xadc83b19) ^ (element.size * factor);

    while (byte_left(&r) >= sizeof hash) {
        uint64_t word = byte_get_u64(&r) * factor;
        hash = (hash ^ ((word ^ (word >> 47)) * factor)) * factor;
    }
    if (byte_left(&r) > 0) {
        for (unsigned shift = 0; byte_left(&r) > 0; shift += 8) {
            hash ^= (uint64_t)byte_get_u8(&r) << shift;
        }
        hash *= factor;
    }
    hash = (hash ^ (hash >> 47)) * factor;
    return hash ^ (hash >> 47);
}

/* The value to which an element with this hash raises its register: 1 plus the
 * number of trailing zeros in the bits above the register's index. */
static uint8_t rank_of(uint64_t hash)
{
    uint64_t rest = hash >> INDEX_BITS | UINT64_C(1) << (RANK_MAX - 1);

    return (uint8_t)(__builtin_ctzll(rest) + 1);
}

static bool raise_to(uint8_t *reg, unsigned value)
{
    bool is_lower = *reg < value;

    *reg = is_lower ? (uint8_t)value : *reg;
    return is_lower;
}

bool hll_add(struct hll *h, struct bytes element)
{
    uint64_t hash = hash_of(element);

    return raise_to(&h->registers[hash % HLL_REGISTERS], rank_of(hash));
}

/* ---- decoding ---- */

bool hll_is_dense(struct bytes value)
{
    return value.data[ENCODING_AT] == ENCODING_DENSE;
}

bool hll_is_value(struct bytes value)
{
    return value.size >= HLL_HEAD_SIZE &&
           memcmp(value.data, magic, sizeof magic) == 0 &&
           (hll_is_dense(value) ? value.size == HLL_DENSE_SIZE
                                : value.data[ENCODING_AT] == ENCODING_SPARSE);
}

bool hll_get_cached(struct bytes value, int64_t *count)
{
    struct byte_reader r = byte_reader(value.data + CACHE_AT, sizeof *count);

    if ((value.data[HLL_HEAD_SIZE - 1] & STALE) != 0) {
        return false;
    }
    *count = (int64_t)byte_get_u64(&r);
    return true;
}

/* The offset of the three bytes that contain register i. Each such group holds
 * four registers of 6 bits. */
static size_t group_at(size_t i)
{
    return HLL_HEAD_SIZE + i / 4 * 3;
}

static uint32_t dense_group(struct bytes value, size_t i)
{
    const uint8_t *at = value.data + group_at(i);

    return at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16;
}

static unsigned dense_register(struct bytes value, size_t i)
{
    return dense_group(value, i) >> i % 4 * REGISTER_BITS & REGISTER_MASK;
}

bool hll_dense_lacks(struct bytes value, struct bytes element)
{
    uint64_t hash = hash_of(element);

    return dense_register(value, hash % HLL_REGISTERS) < rank_of(hash);
}

struct run {
    size_t n; /* registers */
    unsigned value;
};

static inline struct run get_run(struct byte_reader *r)
{
    unsigned code = byte_get_u8(r), n = code % RUN_SHORT_MAX;

    if ((code & RUN_OF_VALUE) != 0) {
        return (struct run){code % RUN_OF_VALUE_MAX + 1,
                            code / RUN_OF_VALUE_MAX % RUN_VALUE_MAX + 1};
    }
    return (struct run){
        ((code & RUN_LONG) != 0 ? n << 8 | byte_get_u8(r) : n) + 1, 0};
}

static bool merge_sparse(struct hll *h, struct bytes runs)
{
    struct byte_reader r = byte_reader(runs.data, runs.size);
    size_t at = 0;

    while (byte_left(&r) > 0) {
        struct run run = get_run(&r);

        if (r.failed || at + run.n > HLL_REGISTERS) {
            return false;
        }
        for (size_t i = 0; run.value > 0 && i < run.n; i++) {
            (void)raise_to(&h->registers[at + i], run.value);
        }
        at += run.n;
    }
    return at == HLL_REGISTERS;
}

/* The loops have constant lengths, so that the compiler uses vectors. */
static void merge_dense(struct hll *h, struct bytes value)
{
    enum { BLOCK = 1024 };

    for (size_t at = 0; at < HLL_REGISTERS; at += BLOCK) {
        uint32_t words[BLOCK / 4];
        const uint8_t *registers = (const uint8_t *)words;

        /* Begin a byte early, which cannot pass the end of the value. */
        for (size_t i = 0; i < BLOCK / 4; i++) {
            memcpy(&words[i], value.data + group_at(at + 4 * i) - 1, 4);
        }
        for (size_t i = 0; i < BLOCK / 4; i++) {
            uint32_t w = le32toh(words[i]);

            words[i] = htole32((w >> 8 & 0x3f) | (w >> 6 & 0x3f00) |
                               (w >> 4 & 0x3f0000) | (w >> 2 & 0x3f000000));
        }
        for (size_t i = 0; i < BLOCK; i++) {
            (void)raise_to(&h->registers[at + i], registers[i]);
        }
    }
}

bool hll_merge(struct hll *h, struct bytes value)
{
    if (!hll_is_dense(value)) {
        return merge_sparse(h, bytes_after(value, HLL_HEAD_SIZE));
    }
    h->is_dense = true;
    merge_dense(h, value);
    return true;
}

/* ---- encoding ---- */

/* The number of registers from `at` on that one run can hold. */
static size_t run_length(const uint8_t *registers, size_t at)
{
    static const uint8_t zeros[8];
    size_t max = registers[at] == 0 ? HLL_REGISTERS : RUN_OF_VALUE_MAX;
    size_t end = at;

    while (registers[at] == 0 && end + sizeof zeros <= HLL_REGISTERS &&
           memcmp(registers + end, zeros, sizeof zeros) == 0) {
        end += sizeof zeros;
    }
    while (end < HLL_REGISTERS && end - at < max &&
           registers[end] == registers[at]) {
        end++;
    }
    return end - at;
}

/* Returns the number of bytes: at most 2, and 0 for an empty run. */
static size_t put_run(uint8_t *out, struct run run)
{
    size_t size = 0, n = run.n - 1;

    if (run.value > 0) {
        out[size++] = (uint8_t)(RUN_OF_VALUE | (run.value - 1) << 2 | n);
    } else if (run.n > 0) {
        if (run.n > RUN_SHORT_MAX) {
            out[size++] = (uint8_t)(RUN_LONG | n >> 8);
        }
        out[size++] = (uint8_t)n;
    }
    return size;
}

/* Write the registers in the sparse encoding. Returns the size including the
 * header, or 0 if the registers need the dense encoding. */
static size_t encode_sparse(const uint8_t *registers, uint8_t *out)
{
    size_t size = HLL_HEAD_SIZE;

    for (size_t at = 0, n; at < HLL_REGISTERS; at += n) {
        unsigned value = registers[at];

        n = run_length(registers, at);
        size += put_run(out + size, (struct run){n, value});
        if (value > RUN_VALUE_MAX || size > SPARSE_SIZE_MAX) {
            return 0;
        }
    }
    return size;
}

static void encode_dense(const uint8_t *registers, uint8_t *out)
{
    for (const uint8_t *r = registers; r < registers + HLL_REGISTERS; r += 4) {
        *out++ = (uint8_t)(r[0] | r[1] << 6);
        *out++ = (uint8_t)(r[1] >> 2 | r[2] << 4);
        *out++ = (uint8_t)(r[2] >> 4 | r[3] << 2);
    }
}

static void put_head(uint8_t *out, bool is_dense)
{
    memset(out, 0, HLL_HEAD_SIZE);
    memcpy(out, magic, sizeof magic);
    out[ENCODING_AT] = is_dense ? ENCODING_DENSE : ENCODING_SPARSE;
    out[HLL_HEAD_SIZE - 1] = STALE;
}

struct bytes hll_encode(const struct hll *h, uint8_t out[HLL_DENSE_SIZE])
{
    size_t size = h->is_dense ? 0 : encode_sparse(h->registers, out);

    put_head(out, size == 0);
    if (size == 0) {
        encode_dense(h->registers, out + HLL_HEAD_SIZE);
    }
    return (struct bytes){out, size > 0 ? size : HLL_DENSE_SIZE};
}

/* ---- changes without decoding ---- */

void hll_dense_add(uint8_t value[HLL_DENSE_SIZE], struct bytes element)
{
    const struct bytes old = {value, HLL_DENSE_SIZE};
    uint64_t hash = hash_of(element);
    size_t i = hash % HLL_REGISTERS;
    unsigned before = dense_register(old, i), rank = rank_of(hash);

    if (before < rank) {
        uint32_t group = htole32(dense_group(old, i) +
                                 ((rank - before) << i % 4 * REGISTER_BITS));

        memcpy(value + group_at(i), &group, 3);
        put_head(value, true);
    }
}

struct walk {
    struct byte_reader reader;
    struct run run; /* the last one read */
    size_t end;     /* the register after it */
};

/* Read the next run. False if there is none, or if encode_sparse would write it
 * in another way. */
static inline bool step(struct walk *w)
{
    const uint8_t *from = w->reader.at;
    struct run last = w->run;

    w->run = get_run(&w->reader);
    w->end += w->run.n;
    return !w->reader.failed &&
           (w->reader.at == from + 1 || w->run.n > RUN_SHORT_MAX) &&
           (w->run.value != last.value ||
            (last.value > 0 && last.n == RUN_OF_VALUE_MAX));
}

struct bytes hll_sparse_add(struct bytes value, struct bytes element,
                            uint8_t out[HLL_DENSE_SIZE])
{
    const struct bytes none = {NULL, 0};
    struct walk found, w = {byte_reader(value.data + HLL_HEAD_SIZE,
                                        value.size - HLL_HEAD_SIZE),
                            {0, RANK_MAX},
                            0};
    uint64_t hash = hash_of(element);
    size_t i = hash % HLL_REGISTERS, n_before, n_after, size;
    unsigned rank = rank_of(hash), value_before;
    struct byte_reader next;

    do {
        value_before = w.run.value;
        size = (size_t)(w.reader.at - value.data);
        if (!step(&w)) {
            return none;
        }
    } while (w.end <= i);
    found = w;
    while (w.end < HLL_REGISTERS) {
        if (!step(&w)) {
            return none;
        }
    }
    if (w.end > HLL_REGISTERS || byte_left(&w.reader) > 0 ||
        value.size > SPARSE_SIZE_MAX) {
        return none;
    }
    if (found.run.value >= rank) {
        return value;
    }
    n_after = found.end - i - 1;
    n_before = found.run.n - n_after - 1;
    next = found.reader;
    if (found.run.value > 0 || rank > RUN_VALUE_MAX ||
        (n_before == 0 && value_before == rank) ||
        (n_after == 0 && get_run(&next).value == rank)) {
        return none;
    }
    memcpy(out, value.data, size);
    put_head(out, false);
    size += put_run(out + size, (struct run){n_before, 0});
    size += put_run(out + size, (struct run){1, rank});
    size += put_run(out + size, (struct run){n_after, 0});
    memcpy(out + size, found.reader.at, byte_left(&found.reader));
    size += byte_left(&found.reader);
    return size <= SPARSE_SIZE_MAX ? (struct bytes){out, size} : none;
}

/* ---- the estimate. IEEE 754 defines the result of sqrt. ---- */

/* The correction for empty registers, whose share is x < 1. */
static double sigma(double x)
{
    double sum = x, weight = 1, before;

    do {
        before = sum;
        x *= x;
        sum += x * weight;
        weight *= 2;
    } while (sum != before);
    return sum;
}

/* The correction for full registers, whose share is 1 - x. */
static double tau(double x)
{
    double sum = 1 - x, weight = 1, before;

    if (x == 0 || x == 1) {
        return 0;
    }
    do {
        before = sum;
        x = sqrt(x);
        weight /= 2;
        sum -= (1 - x) * (1 - x) * weight;
    } while (sum != before);
    return sum / 3;
}

int64_t hll_count(const struct hll *h)
{
    const double alpha = 0.721347520444481703680; /* 1 / (2 ln 2) */
    const double m = HLL_REGISTERS;
    /* Count into four histograms and add them afterwards. This is faster,
     * because the processor need not wait when consecutive registers increment
     * the same counter. */
    uint32_t parts[4][REGISTER_MASK + 1] = {{0}}, *n_with = parts[0];
    double sum, count;

#pragma GCC unroll 8
    for (size_t i = 0; i < HLL_REGISTERS; i++) {
        parts[i % 4][h->registers[i]]++;
    }
    for (size_t i = 0; i <= RANK_MAX; i++) {
        n_with[i] += parts[1][i] + parts[2][i] + parts[3][i];
    }
    if (n_with[0] == HLL_REGISTERS) {
        return 0;
    }
    sum = m * tau((m - n_with[RANK_MAX]) / m);
    for (size_t i = RANK_MAX - 1; i > 0; i--) {
        sum = (sum + n_with[i]) / 2;
    }
    sum += m * sigma(n_with[0] / m);
    count = sum > 0 ? alpha * m * m / sum + 0.5 : 0x1p63;
    return count < 0x1p63 ? (int64_t)count : INT64_MAX;
}
