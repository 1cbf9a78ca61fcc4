/* All requests of a run, in the order in which they ended. */
#ifndef BENCH_CLUSTER_HISTORY_H
#define BENCH_CLUSTER_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

enum op_kind {
    OP_GET,
    OP_SET,
    OP_CAS,
    OP_INCR,
    OP_DEL,
    OP_PUSH,
    OP_POP,
    OP_KINDS
};
enum outcome { OUTCOME_OK, OUTCOME_ERROR, OUTCOME_UNKNOWN, OUTCOMES };

enum {
    HISTORY_KEYS_MAX = 10 * 1000 * 1000,
    HISTORY_MEASURED_MAX = 20 * 1000 * 1000, /* then the run fails */
    /* With the warm-up, and the first write and last read of each key. */
    HISTORY_OPS_MAX = 50 * 1000 * 1000,
    /* Values that are no number written by this run. */
    VALUE_MISSING = 0,
    VALUE_FIRST = 1
};

#define VALUE_INVALID UINT64_MAX

struct op {
    uint64_t start, end; /* now_ns() */
    uint64_t value;      /* written */
    uint64_t result;     /* read or popped; number after OP_INCR; cas: 0 or 1 */
    uint32_t expected;   /* OP_CAS */
    uint32_t key;        /* see KEY_COUNTER and KEY_LIST */
    uint32_t wait_us;    /* from the intended start to the start */
    uint16_t client;
    uint8_t kind, outcome; /* enum op_kind, enum outcome */
};

struct history {
    struct op **chunks; /* so that growing copies nothing */
    size_t n_ops;
};

/* The result of a request that got an error reply or timed out. */
enum { RESULT_REFUSED = 1 };

/* Keys of counters and of lists have these bits. */
#define KEY_COUNTER UINT32_C(0x80000000)
#define KEY_LIST UINT32_C(0x40000000)

extern const char *const op_names[OP_KINDS];
extern const char *const outcome_names[OUTCOMES];

void history_add(struct history *h, const struct op *op);
const struct op *history_at(const struct history *h, size_t i);
static inline bool op_is_write(const struct op *op)
{
    return op->kind != OP_GET;
}
static inline bool op_has_value(const struct op *op)
{
    return op->kind == OP_SET || op->kind == OP_CAS || op->kind == OP_PUSH;
}
/* From the intended start to the end. */
static inline uint64_t op_latency_ns(const struct op *op)
{
    return op->end - op->start + (uint64_t)op->wait_us * 1000;
}

/* The name of a key; returns its size. out has KEY_NAME_MAX bytes. */
enum { KEY_PREFIX_MAX = 64, KEY_NAME_MAX = KEY_PREFIX_MAX + 32 };
size_t key_name(char *out, uint32_t key);
/* Begin all names with this text, so that a run finds no keys of another. */
void key_set_prefix(const char *prefix);
const char *key_get_prefix(void);

/* Whether the text can be written to JSON and XML as it is. */
bool name_is_plain(const char *name, size_t size);

/* One line of JSON; see bench/cluster/README.md. */
void history_print(FILE *out, const struct op *op);

#endif
