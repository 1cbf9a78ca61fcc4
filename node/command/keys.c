/* KEYS and RANDOMKEY. */
#include <string.h>

#include "node/command/elements.h"
#include "node/command/glob.h"

enum { RANDOM_DRAWS_MAX = 64, RANDOM_VISITS_MAX = 10000 };

/* ---- KEYS ---- */

struct keys {
    struct command_env *env;
    struct bytes pattern;
    uint64_t bytes_max;
    size_t n_keys;
    struct buffer keys;
    struct buffer *reply;
    bool has_error; /* in the reply */
};

bool command_check_keys(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    (void)argc;
    return command_pattern_fits(argv[1], reply);
}

static bool keys_visit(void *ctx, struct store_item *item)
{
    struct keys *k = ctx;
    struct bytes key = store_item_key(item);
    uint64_t steps = 0;
    bool matches = glob_match(k->pattern, key, false, &steps);
    uint64_t work = STORE_WORK_VISIT + steps / COMMAND_VISIT_STEPS +
                    key.size / STORE_WORK_BYTES;

    if (steps >= GLOB_GAVE_UP) {
        resp_error(k->reply, command_error_slow);
        k->has_error = true;
    }
    k->has_error = k->has_error || !command_may_work(k->env, work, k->reply);
    if (k->has_error) {
        return false;
    }
    store_pace(k->env->store, work);
    if (!matches || !command_is_live(k->env, item)) {
        return true;
    }
    if (buffer_size(&k->keys) + key.size > k->bytes_max) {
        command_reply_too_long(k->env, k->reply);
        k->has_error = true;
        return false;
    }
    k->n_keys++;
    resp_bulk(&k->keys, key.data, key.size);
    return !k->keys.failed;
}

void command_keys(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct keys k = {.env = env, .pattern = argv[1], .reply = reply};

    (void)argc;
    k.bytes_max = env->reply_max > 0 ? env->reply_max : UINT64_MAX;
    buffer_init(&k.keys);
    store_visit_prefix(env->store, env->db, glob_prefix(k.pattern),
                       (struct bytes){NULL, 0}, keys_visit, &k);
    if (k.keys.failed) {
        resp_error(reply, "ERR out of memory");
    } else if (!k.has_error) {
        resp_array(reply, k.n_keys);
        if (buffer_size(&k.keys) > 0) {
            buffer_append(reply, buffer_data(&k.keys), buffer_size(&k.keys));
        }
    }
    buffer_close(&k.keys);
}

/* ---- RANDOMKEY ---- */

struct first_live {
    struct command_env *env;
    struct store_item *item;
    unsigned n_visits;
};

static bool take_first_live(void *ctx, struct store_item *item)
{
    struct first_live *f = ctx;

    if (command_is_live(f->env, item)) {
        f->item = item;
        return false;
    }
    return ++f->n_visits < RANDOM_VISITS_MAX;
}

/* Draw until a key has not expired. If nearly all keys have expired and not
 * been deleted yet, take the first live one. */
static struct store_item *random_live(struct command_env *env)
{
    struct first_live first = {env, NULL, 0};
    struct store_keyspace keyspace;

    store_get_keyspace(env->store, env->db, 0, &keyspace);
    for (unsigned i = 0; i < RANDOM_DRAWS_MAX && keyspace.n_keys > 0; i++) {
        struct store_item *item =
            store_at(env->store, env->db, command_random(env, keyspace.n_keys));
        if (command_is_live(env, item)) {
            return item;
        }
    }
    store_visit(env->store, env->db, (struct bytes){NULL, 0}, take_first_live,
                &first);
    return first.item;
}

void command_randomkey(struct command_env *env, uint32_t argc,
                       const struct bytes *argv, struct buffer *reply)
{
    struct store_item *item = random_live(env);

    (void)argc;
    (void)argv;
    if (item == NULL) {
        resp_null(reply);
    } else {
        command_reply_value(env, store_item_key(item), reply);
    }
}
