/* Appends of a program: batches, binary data, small stacks, the longest wait.
 *
 * A binary program gives the library a zero byte for each digit 0 in its keys
 * and values. Every key has one. */
#include "tests/crash/program.h"

#include <errno.h>
#include <limits.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { SMALL_STACK = MIB }; /* their frames are larger */
#else
enum { SMALL_STACK = 16 * KIB };
#endif

struct call {
    const wal_op_t *ops; /* n is 0 for one operation with strings */
    unsigned n;
    int rv, error;
};

/* The pace delays an append by at most 0.5 s and 1 us for each byte. The first
 * one of a handle can wait 0.5 s more, and one on a full disk 5 s. */
static uint64_t wait_ms_max(const struct call *c)
{
    enum { PACE_MS = 500, FIRST_MS = 500, SPACE_MS = 5000, HELD_MS = 100 };
    uint64_t bytes = c->ops->value_size;
    for (unsigned i = 1; i < c->n; i++) {
        bytes += c->ops[i].value_size;
    }
    return PACE_MS + bytes / 1000 + FIRST_MS + HELD_MS +
           (fills_disk ? SPACE_MS : 0);
}

static void *call_main(void *call)
{
    enum { DELAYED_MS = 2 };
    struct call *c = call;
    (void)host_limit_idle_ms(wait_ms_max(c));
    c->rv = c->n > 0 ? wal_append_batch(wal, c->ops, c->n)
                     : wal_append(wal, c->ops->op, c->ops->key, c->ops->value);
    c->error = errno;
    if (host_limit_idle_ms(0) >= DELAYED_MS) {
        __atomic_add_fetch(&world->seen.delayed_appends, 1, __ATOMIC_RELAXED);
    }
    return NULL;
}

/* A thread for each append would be slow. So only the first of a life, large
 * ones and a sample get the small stack. */
static int append(const wal_op_t *ops, unsigned n)
{
    static unsigned n_calls;
    struct call c = {ops, n, 0, 0};
    size_t least = (size_t)PTHREAD_STACK_MIN;
    pthread_attr_t small;
    pthread_t thread;
    if (p->has_small_stack &&
        (__atomic_fetch_add(&n_calls, 1, __ATOMIC_RELAXED) % 64 == 0 ||
         ops[n > 0 ? n - 1 : 0].value_size > 100 * KIB)) {
        EXPECT(pthread_attr_init(&small) == 0);
        EXPECT(pthread_attr_setstacksize(
                   &small, least > SMALL_STACK ? least : SMALL_STACK) == 0);
        EXPECT(pthread_create(&thread, &small, call_main, &c) == 0);
        pthread_join(thread, NULL);
        pthread_attr_destroy(&small);
        __atomic_add_fetch(&world->seen.small_stacks, 1, __ATOMIC_RELAXED);
    } else {
        (void)call_main(&c);
    }
    errno = c.error;
    return c.rv;
}

/* Returns a string that the caller frees. */
static char *translate(const char *data, size_t size, char from, char to)
{
    char *copy = calloc(1, size + 1);
    EXPECT(copy != NULL);
    for (size_t i = 0; i < size; i++) {
        copy[i] = (char)(data[i] == from ? to : data[i]);
    }
    return copy;
}

static wal_op_t new_op(uint8_t op, const char *key, const char *value)
{
    char zero = p->is_binary ? '\0' : '0';
    size_t key_size = strlen(key), size = value == NULL ? 0 : strlen(value);
    return (wal_op_t){op, translate(key, key_size, '0', zero), key_size,
                      translate(value, size, '0', zero), size};
}

static int append_and_free(const wal_op_t *ops, unsigned n)
{
    int rv = append(ops, n), saved = errno;
    for (unsigned i = 0; i < n; i++) {
        free((void *)(uintptr_t)ops[i].key);
        free((void *)(uintptr_t)ops[i].value);
    }
    errno = saved;
    return rv;
}

int append_one(uint8_t op, const char *key, const char *value)
{
    if (!p->is_binary) {
        return append(&(wal_op_t){op, key, 0, value, value ? strlen(value) : 0},
                      0);
    }
    wal_op_t binary = new_op(op, key, value);
    return append_and_free(&binary, 1);
}

static uint64_t stamp_at(const struct op *op, unsigned i)
{
    return op->deletions >> i & 1 ? 0 : op->stamp;
}

static wal_op_t new_op_at(const struct op *op, unsigned i)
{
    uint64_t stamp = stamp_at(op, i);
    return new_op(stamp == 0 ? WAL_OP_DEL : WAL_OP_SET, map_key(op->key + i),
                  map_value(stamp));
}

int append_batch(const struct op *op)
{
    wal_op_t ops[1 + BATCH_KEYS_MAX];
    /* The last operation must replace this one. */
    ops[0] = new_op(WAL_OP_MOD, map_key(op->key + op->n_more),
                    map_value(map_stamp(UINT32_MAX, 0)));
    for (unsigned i = 0; i <= op->n_more; i++) {
        ops[1 + i] = new_op_at(op, i);
    }
    return append_and_free(ops, op->n_more + 2);
}

void op_apply(const struct op *op, struct map *m)
{
    for (unsigned i = 0; i <= op->n_more; i++) {
        m->stamps[op->key + i] = stamp_at(op, i);
    }
}

uint64_t op_bytes(const struct op *op)
{
    return (op->n_more + 1) * map_stamp_bytes(op->stamp);
}

bool try_batch(unsigned first_key, unsigned value_bytes)
{
    struct op op = {.key = first_key, .stamp = new_value(value_bytes)};
    op.n_more = 1 + (unsigned)sim_random_below(&values, BATCH_KEYS_MAX - 1);
    op.deletions = (unsigned)sim_random_below(&values, 1 << BATCH_KEYS_MAX);
    world->seen.batches++;
    return try_op(op);
}

static int apply_bytes(void *map, const wal_op_t *op)
{
    char *key = translate(op->key, op->key_size, '\0', '0');
    char *value = translate(op->value, op->value_size, '\0', '0');
    int rv = map_apply(map, op->op, key, op->value == NULL ? NULL : value);
    free(key);
    free(value);
    return rv;
}

/* map_apply ends the program if it gets a string that was cut short. */
int recover(struct map *m)
{
    if (draw(2) == 0) {
        int rv = wal_recover(wal, m, map_apply);
        if (rv == 0 || strstr(persist_errmsg(), "zero byte") == NULL) {
            return rv;
        }
        EXPECT(errno == EINVAL && p->is_binary);
        world->seen.refused_strings++;
    }
    return wal_recover_bytes(wal, m, apply_bytes);
}
