/* Stores the sources of scripts in the map STORE_SCRIPTS. The key is the SHA-1.
 * The value is one byte that says whether EVAL or SCRIPT LOAD stored the
 * script, followed by the source.
 *
 * Above a limit, the leader drops the script that it has used least recently,
 * and drops scripts of EVAL before those of SCRIPT LOAD. The log entry names
 * the dropped script, so the other nodes need not know the order of use. */
#include <stdlib.h>
#include <string.h>

#include "node/eval/state.h"

enum { SOURCES_MAX = 4096, SOURCES_BYTES_MAX = 32 * 1024 * 1024 };
/* All scripts together take at most an eighth of the memory limit. */
enum { MEMORY_SHARE = 8 };
enum { FROM_EVAL = 'e', FROM_LOAD = 'l' };

static struct bytes key_of(const char *sha)
{
    return (struct bytes){(const uint8_t *)sha, SCRIPT_SHA_SIZE};
}

/* The slot that records when a script was last used. Two scripts can share a
 * slot; the only harm is that one of them seems more recently used than it
 * was. */
static uint32_t *use_of(struct eval *e, struct bytes sha)
{
    return &e->used[checksum(sha.data, sha.size, 0) % EVAL_USE_SLOTS];
}

struct store_item *sources_find(struct eval *e, const char *sha)
{
    struct store_item *item =
        store_get(e->request.env->store, STORE_SCRIPTS, key_of(sha));

    if (item == NULL) {
        return NULL;
    }
    *use_of(e, key_of(sha)) = ++e->n_uses;
    return store_item_ref(item);
}

struct bytes sources_text(const struct store_item *item)
{
    return bytes_after(store_item_value(item), 1);
}

static bool is_from_load(const struct store_item *item)
{
    struct bytes value = store_item_value(item);

    return value.size > 0 && value.data[0] == FROM_LOAD;
}

static void drop(struct eval *e, const struct store_item *item)
{
    record_item(e, &(struct effect){.kind = EFFECT_DROP_SCRIPT,
                                    .key = store_item_key(item)});
}

struct source_scan {
    struct eval *eval;
    uint64_t n, n_bytes;
    const struct store_item *victim;
    uint64_t victim_rank;
};

static bool source_scan_visit(void *ctx, struct store_item *item)
{
    struct source_scan *s = ctx;
    uint32_t age = s->eval->n_uses - *use_of(s->eval, store_item_key(item));
    uint64_t rank = (uint64_t)!is_from_load(item) << 32 | age;

    s->n++;
    s->n_bytes += store_item_value(item).size;
    if (s->victim == NULL || rank > s->victim_rank) {
        s->victim = item;
        s->victim_rank = rank;
    }
    return true;
}

static void make_space(struct eval *e, size_t size)
{
    struct command_env *env = e->request.env;
    uint64_t share = e->request.host->memory.max / MEMORY_SHARE;
    uint64_t bytes_max =
        share > 0 && share < SOURCES_BYTES_MAX ? share : SOURCES_BYTES_MAX;
    struct store_keyspace kept;

    /* The memory of the map is at least the size of its sources. */
    store_get_keyspace(env->store, STORE_SCRIPTS, 0, &kept);
    if (kept.n_keys < SOURCES_MAX &&
        store_map_memory(env->store, STORE_SCRIPTS) + size <= bytes_max) {
        return;
    }
    while (env->error == 0) {
        struct source_scan s = {.eval = e};
        store_visit(env->store, STORE_SCRIPTS, (struct bytes){NULL, 0},
                    source_scan_visit, &s);
        if (s.n == 0 || (s.n < SOURCES_MAX && s.n_bytes + size <= bytes_max)) {
            return;
        }
        drop(e, s.victim);
        store_pace(env->store, s.n);
    }
}

void sources_keep(struct eval *e, const char *sha, struct bytes source,
                  bool is_loaded)
{
    const struct store_item *item =
        store_get(e->request.env->store, STORE_SCRIPTS, key_of(sha));
    uint8_t *value;

    *use_of(e, key_of(sha)) = ++e->n_uses;
    if (item != NULL && (!is_loaded || is_from_load(item))) {
        return;
    }
    value = malloc(1 + source.size);
    if (value == NULL) {
        record_limit(e, EVAL_ERROR_MEMORY);
        return;
    }
    value[0] = is_loaded ? FROM_LOAD : FROM_EVAL;
    if (source.size > 0) {
        memcpy(value + 1, source.data, source.size);
    }
    if (item == NULL) {
        make_space(e, 1 + source.size);
    }
    record_item(e, &(struct effect){.kind = EFFECT_KEEP_SCRIPT,
                                    .key = key_of(sha),
                                    .value = {value, 1 + source.size}});
    free(value);
}

void sources_flush(struct eval *e)
{
    struct command_env *env = e->request.env;
    const struct store_item *item;

    while (env->error == 0 &&
           (item = store_at(env->store, STORE_SCRIPTS, 0)) != NULL) {
        drop(e, item);
    }
    script_engine_clear(e->engine);
}
