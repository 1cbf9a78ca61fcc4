/* The commands on HyperLogLogs, which are stored as strings (hll.h). PFCOUNT is
 * a read here, so it never stores a cached count. It does use a count that
 * Redis has cached in an imported value. */
#include "node/command/elements.h"
#include "node/command/hll.h"
#include "util/checksum.h"

enum {
    PASS_WORK = 256, /* the units of work for one pass over all registers */
    /* PFMERGE with more arguments first runs in a trial (bound.h). */
    SHORT_MERGE_MAX = 256,
    COUNTED_SLOTS = 32
};

/* The last values that PFCOUNT has counted outside the log, by the hash of
 * their keys. A count is used only for a value with the same bytes, so no
 * change of the store must invalidate it. Thread: the loop. */
static struct counted {
    int64_t count;
    size_t size;
    uint8_t value[HLL_DENSE_SIZE];
} counted[COUNTED_SLOTS];

static const char error_corrupt[] = "INVALIDOBJ Corrupted HLL object detected";

/* Look up a key, and check that it holds a HyperLogLog. *item is NULL if the
 * key is absent. Returns false after writing an error reply. */
static bool find(struct command_env *env, struct bytes key,
                 struct store_item **item, struct buffer *reply)
{
    if (!command_lookup_string(env, key, item, reply)) {
        return false;
    }
    if (*item != NULL && !hll_is_value(store_item_value(*item))) {
        resp_error(reply,
                   "WRONGTYPE Key is not a valid HyperLogLog string value.");
        return false;
    }
    return true;
}

/* Count the work of reading the registers of `item`; NULL stands for an absent
 * key. Limits depend on it, so it also counts if the value is not decoded.
 * Returns false after writing an error reply. */
static bool may_read(struct command_env *env, const struct store_item *item,
                     struct buffer *reply)
{
    uint64_t work = item != NULL ? PASS_WORK : COMMAND_WORK_SEARCH;

    store_pace(env->store, work);
    return command_may_work(env, work, reply);
}

/* Merge the value of `item`, if any, into h. Returns false after writing an
 * error reply. */
static bool decode(struct hll *h, const struct store_item *item,
                   struct buffer *reply)
{
    return item == NULL || hll_merge(h, store_item_value(item)) ||
           command_accept(error_corrupt, reply);
}

static bool merge(struct command_env *env, struct hll *h,
                  const struct store_item *item, struct buffer *reply)
{
    return may_read(env, item, reply) && decode(h, item, reply);
}

/* Merge the keys from argv[1] on. *first is the item of argv[1]. */
static bool merge_keys(struct command_env *env, struct hll *h, uint32_t argc,
                       const struct bytes *argv, struct store_item **first,
                       struct buffer *reply)
{
    for (uint32_t i = 1; i < argc; i++) {
        struct store_item *item;

        if (!find(env, argv[i], &item, reply) || !merge(env, h, item, reply)) {
            return false;
        }
        *first = i == 1 ? item : *first;
    }
    return true;
}

/* Store the value of a key, and keep the key's expiry. `item` is the current
 * item of the key, or NULL if the key is new. */
static bool save_value(struct command_env *env, struct bytes key,
                       const struct store_item *item, struct bytes value,
                       struct buffer *reply)
{
    return command_set_string(env, key, value,
                              item != NULL ? store_item_expire_ms(item) : 0,
                              "pfadd", reply);
}

static bool save(struct command_env *env, struct bytes key,
                 const struct store_item *item, const struct hll *h,
                 struct buffer *reply)
{
    uint8_t value[HLL_DENSE_SIZE];

    return save_value(env, key, item, hll_encode(h, value), reply);
}

static void pace_element(struct command_env *env, struct bytes element)
{
    store_pace(env->store, 1 + element.size / STORE_WORK_BYTES);
}

void command_effects_pfadd(uint32_t argc, const struct bytes *argv,
                           struct command_effects *effects)
{
    (void)argc;
    (void)argv;
    effects->growth.bytes = HLL_DENSE_SIZE;
}

/* Most elements do not change a large HyperLogLog. It is then not copied. */
static void add_to_dense(struct command_env *env, const struct store_item *item,
                         uint32_t argc, const struct bytes *argv,
                         struct buffer *reply)
{
    uint8_t value[HLL_DENSE_SIZE];
    uint32_t i = 2;

    while (i < argc && !hll_dense_lacks(store_item_value(item), argv[i])) {
        pace_element(env, argv[i++]);
    }
    if (i == argc) {
        resp_integer(reply, 0);
        return;
    }
    if (!may_read(env, item, reply)) {
        return;
    }
    memcpy(value, store_item_value(item).data, sizeof value);
    for (; i < argc; i++) {
        pace_element(env, argv[i]);
        hll_dense_add(value, argv[i]);
    }
    if (save_value(env, argv[1], item, (struct bytes){value, sizeof value},
                   reply)) {
        resp_integer(reply, 1);
    }
}

/* Returns false, without a reply, if the value must be decoded. */
static bool add_to_sparse(struct command_env *env, struct bytes key,
                          const struct store_item *item, struct bytes element,
                          struct buffer *reply)
{
    uint8_t out[HLL_DENSE_SIZE];
    struct bytes value = hll_sparse_add(store_item_value(item), element, out);

    if (value.size == 0) {
        return false;
    }
    pace_element(env, element);
    if (value.data != out || save_value(env, key, item, value, reply)) {
        resp_integer(reply, value.data == out);
    }
    return true;
}

/* PFADD key [element [element ...]] */
void command_pfadd(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    struct store_item *item;
    struct hll h;
    bool has_changed;

    if (!find(env, argv[1], &item, reply)) {
        return;
    }
    if (item != NULL && hll_is_dense(store_item_value(item))) {
        add_to_dense(env, item, argc, argv, reply);
        return;
    }
    if (!may_read(env, item, reply) ||
        (item != NULL && argc == 3 &&
         add_to_sparse(env, argv[1], item, argv[2], reply))) {
        return;
    }
    memset(&h, 0, sizeof h);
    if (!decode(&h, item, reply)) {
        return;
    }
    has_changed = item == NULL;
    for (uint32_t i = 2; i < argc; i++) {
        pace_element(env, argv[i]);
        has_changed |= hll_add(&h, argv[i]);
    }
    if (!has_changed || save(env, argv[1], item, &h, reply)) {
        resp_integer(reply, has_changed);
    }
}

/* Count a value, or find its count in `counted`. Returns false after writing an
 * error reply. */
static bool count_item(const struct command_env *env,
                       const struct store_item *item, int64_t *count,
                       struct buffer *reply)
{
    struct bytes key = store_item_key(item), value = store_item_value(item);
    struct counted *c =
        env->is_unlogged && value.size <= HLL_DENSE_SIZE
            ? &counted[checksum(key.data, key.size, 0) % COUNTED_SLOTS]
            : NULL;
    struct hll h;

    if (c != NULL && c->size == value.size &&
        memcmp(c->value, value.data, value.size) == 0) {
        *count = c->count;
        return true;
    }
    memset(&h, 0, sizeof h);
    if (!decode(&h, item, reply)) {
        return false;
    }
    *count = hll_count(&h);
    if (c != NULL) {
        c->count = *count;
        c->size = value.size;
        memcpy(c->value, value.data, value.size);
    }
    return true;
}

static void count_union(struct command_env *env, uint32_t argc,
                        const struct bytes *argv, struct buffer *reply)
{
    struct store_item *item = NULL;
    struct hll h = {{0}, false};

    if (merge_keys(env, &h, argc, argv, &item, reply)) {
        command_did_work(env, PASS_WORK);
        resp_integer(reply, hll_count(&h));
    }
}

/* PFCOUNT key [key ...] */
void command_pfcount(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct store_item *item;
    int64_t count = 0;

    if (argc > 2) {
        count_union(env, argc, argv, reply);
    } else if (find(env, argv[1], &item, reply) && may_read(env, item, reply) &&
               (item == NULL || count_item(env, item, &count, reply))) {
        if (item == NULL || !hll_get_cached(store_item_value(item), &count)) {
            command_did_work(env, PASS_WORK);
        }
        resp_integer(reply, count);
    }
}

void command_effects_pfmerge(uint32_t argc, const struct bytes *argv,
                             struct command_effects *effects)
{
    command_effects_pfadd(argc, argv, effects);
    /* Make the leader try a call with many keys before it logs it (bound.h).
     * The same key may be named many times, so the size of the data does not
     * bound the running time. */
    if (argc > SHORT_MERGE_MAX) {
        effects->reply = COMMAND_REPLY_UNBOUNDED;
    }
}

/* PFMERGE destkey [sourcekey [sourcekey ...]] */
void command_pfmerge(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct store_item *item = NULL;
    struct hll h = {{0}, false};

    if (merge_keys(env, &h, argc, argv, &item, reply) &&
        save(env, argv[1], item, &h, reply)) {
        resp_simple(reply, "OK");
    }
}

/* PFDEBUG <ENCODING | GETREG | TODENSE> key */
void command_pfdebug(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct resp_shown shown = resp_shown(argv[1]);
    size_t start = buffer_size(reply);
    struct hll h = {{0}, false};
    struct store_item *item;

    (void)argc;
    if (!find(env, argv[2], &item, reply) || !merge(env, &h, item, reply)) {
        return;
    }
    if (item == NULL) {
        resp_error(reply, "ERR The specified key does not exist");
    } else if (command_is(argv[1], "ENCODING")) {
        resp_simple(reply, h.is_dense ? "dense" : "sparse");
    } else if (command_is(argv[1], "GETREG")) {
        resp_array(reply, HLL_REGISTERS);
        for (size_t i = 0; i < HLL_REGISTERS; i++) {
            resp_integer(reply, h.registers[i]);
        }
        (void)command_reply_fits(env, HLL_REGISTERS, reply, start);
    } else if (command_is(argv[1], "TODENSE")) {
        bool was_dense = h.is_dense;

        h.is_dense = true;
        if (was_dense || save(env, argv[2], item, &h, reply)) {
            resp_integer(reply, !was_dense);
        }
    } else {
        resp_errorf(reply, "ERR Unknown PFDEBUG subcommand '%.*s'", shown.size,
                    shown.text);
    }
}

/* Whether encoding and decoding h gives the same registers, and its estimate is
 * within 5 % of n. */
static bool is_accurate(const struct hll *h, int64_t n)
{
    uint8_t value[HLL_DENSE_SIZE];
    struct hll copy = {{0}, false};
    int64_t error = hll_count(h) - n;

    return hll_merge(&copy, hll_encode(h, value)) &&
           memcmp(copy.registers, h->registers, HLL_REGISTERS) == 0 &&
           (error < 0 ? -error : error) <= n / 20;
}

/* PFSELFTEST */
void command_pfselftest(struct command_env *env, uint32_t argc,
                        const struct bytes *argv, struct buffer *reply)
{
    enum { N_ELEMENTS = 1 << 16 };
    struct hll h = {{0}, false};

    (void)argc;
    (void)argv;
    if (!command_may_work(env, N_ELEMENTS, reply)) {
        return;
    }
    for (uint32_t n = 1; n <= N_ELEMENTS; n++) {
        const uint8_t element[] = {(uint8_t)n, (uint8_t)(n >> 8)};

        (void)hll_add(&h, (struct bytes){element, sizeof element});
        if ((n & (n - 1)) == 0 && !is_accurate(&h, n)) {
            resp_errorf(reply, "TESTFAILED wrong result for %u elements", n);
            return;
        }
    }
    resp_simple(reply, "OK");
}
