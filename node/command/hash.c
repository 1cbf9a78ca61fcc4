/* Hashes: fields with values. */
#include "node/command/elements.h"
#include "node/command/float80.h"
#include "node/resp/number.h"

static void write_pair(const struct command_env *env, const struct element *e,
                       struct buffer *reply)
{
    command_reply_bytes(env, e->name, reply);
    command_reply_bytes(env, e->value, reply);
}

static const struct element_form form_map = {write_pair, 2, FORM_MAP};
static const struct element_form form_flat = {write_pair, 2, FORM_ARRAY};
static const struct element_form form_nested = {write_pair, 2, FORM_NESTED};

/* ---- writes ---- */

bool command_check_hset(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    if (argc % 2 != 0) {
        command_reply_arity(reply,
                            command_is(argv[0], "HSET") ? "HSET" : "HMSET");
        return false;
    }
    return true;
}

/* Also HMSET. */
void command_hset(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    int64_t n_new = 0;

    if (!command_open(env, argv[1], STORE_HASH, &c, reply) ||
        !command_may_add_arguments(env, argc / 2 - 1, 2, argc, argv, reply)) {
        return;
    }
    for (uint32_t i = 2; i < argc; i += 2) {
        n_new += collection_put(&c, argv[i], argv[i + 1]);
    }
    if (!command_save(env, &c, "hset", reply)) {
        return;
    }
    if (command_is(argv[0], "HSET")) {
        resp_integer(reply, n_new);
    } else {
        resp_simple(reply, "OK");
    }
}

/* An existing field keeps its expiry. */
static bool put_and_save(struct command_env *env, struct collection *c,
                         struct bytes name, struct bytes value,
                         const char *event, struct buffer *reply)
{
    if (!command_may_add(env, 1, name.size + value.size, reply)) {
        return false;
    }
    (void)collection_put_field(c, name, value,
                               collection_field_expiry(c, name));
    return command_save(env, c, event, reply);
}

void command_hsetnx(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct collection c;

    (void)argc;
    if (!command_open(env, argv[1], STORE_HASH, &c, reply)) {
        return;
    }
    if (collection_get(&c, argv[2], NULL)) {
        resp_integer(reply, 0);
    } else if (put_and_save(env, &c, argv[2], argv[3], "hset", reply)) {
        resp_integer(reply, 1);
    }
}

void command_hdel(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    command_remove_names(env, STORE_HASH, argc, argv, reply);
}

bool command_check_hincrby(uint32_t argc, const struct bytes *argv,
                           struct buffer *reply)
{
    int64_t by;

    (void)argc;
    return command_parse_integer(argv[3], &by, reply);
}

void command_hincrby(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    char text[NUMBER_TEXT_MAX];
    struct collection c;
    struct bytes value;
    int64_t by = 0, v = 0;

    (void)argc;
    (void)number_parse(argv[3], &by);
    if (!command_open(env, argv[1], STORE_HASH, &c, reply)) {
        return;
    }
    if (collection_get(&c, argv[2], &value) && !number_parse(value, &v)) {
        resp_error(reply, "ERR hash value is not an integer");
        return;
    }
    if (__builtin_add_overflow(v, by, &v)) {
        resp_error(reply, "ERR increment or decrement would overflow");
        return;
    }
    value = (struct bytes){(const uint8_t *)text, number_format(text, v)};
    if (put_and_save(env, &c, argv[2], value, "hincrby", reply)) {
        resp_integer(reply, v);
    }
}

bool command_check_hincrbyfloat(uint32_t argc, const struct bytes *argv,
                                struct buffer *reply)
{
    struct float80 by;

    (void)argc;
    if (!float80_parse(argv[3], &by)) {
        resp_error(reply, command_error_float);
        return false;
    }
    if (by.infinite) {
        resp_error(reply, "ERR value is NaN or Infinity");
        return false;
    }
    return true;
}

void command_hincrbyfloat(struct command_env *env, uint32_t argc,
                          const struct bytes *argv, struct buffer *reply)
{
    char text[FLOAT80_TEXT_MAX];
    struct float80 by = {0}, v = {0};
    struct collection c;
    struct bytes value;

    (void)argc;
    (void)float80_parse(argv[3], &by);
    if (!command_open(env, argv[1], STORE_HASH, &c, reply)) {
        return;
    }
    if (collection_get(&c, argv[2], &value) && !float80_parse(value, &v)) {
        resp_error(reply, "ERR hash value is not a float");
        return;
    }
    if (!float80_add(v, by, &v)) {
        resp_error(reply, "ERR increment would produce NaN or Infinity");
        return;
    }
    value = (struct bytes){(const uint8_t *)text, float80_format(v, text)};
    if (put_and_save(env, &c, argv[2], value, "hincrbyfloat", reply)) {
        resp_bulk(reply, value.data, value.size);
    }
}

/* ---- reads ---- */

/* Also HEXISTS and HSTRLEN. */
void command_hget(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct bytes value = {NULL, 0};
    struct collection c;
    bool found;

    (void)argc;
    if (!command_open_fields(env, argv[1], &c, reply)) {
        return;
    }
    found = command_get_field(env, &c, argv[2], &value);
    if (!command_is(argv[0], "HGET")) {
        resp_integer(reply, command_is(argv[0], "HEXISTS")
                                ? found
                                : (int64_t)value.size);
    } else if (found) {
        command_reply_value(env, value, reply);
    } else {
        resp_null(reply);
    }
}

bool command_reply_fields(struct command_env *env, const struct collection *c,
                          const struct bytes *names, uint32_t n,
                          struct buffer *reply)
{
    size_t start = buffer_size(reply);

    if (!command_may_work(env, (uint64_t)n * COMMAND_WORK_SEARCH, reply)) {
        return false;
    }
    resp_array(reply, n);
    for (uint32_t i = 0; i < n; i++) {
        struct bytes value = {NULL, 0};
        if (command_get_field(env, c, names[i], &value)) {
            command_reply_bytes(env, value, reply);
        } else {
            resp_null(reply);
        }
        if (!command_reply_fits(env, value.size / COMMAND_WORK_BYTES, reply,
                                start)) {
            return false;
        }
    }
    return true;
}

void command_hmget(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    struct collection c;

    if (command_open_fields(env, argv[1], &c, reply)) {
        (void)command_reply_fields(env, &c, argv + 2, argc - 2, reply);
    }
}

void command_hlen(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    command_reply_count(env, argv[1], STORE_HASH, reply);
}

/* Also HKEYS and HVALS. */
void command_hgetall(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    const struct element_form *form = command_is(argv[0], "HGETALL") ? &form_map
                                      : command_is(argv[0], "HKEYS")
                                          ? &element_form_name
                                          : &element_form_value;
    struct collection c;

    (void)argc;
    if (command_open(env, argv[1], STORE_HASH, &c, reply)) {
        (void)command_reply_range(env, &c, 0, c.count, false, form, reply,
                                  buffer_size(reply));
    }
}

void command_hrandfield(struct command_env *env, uint32_t argc,
                        const struct bytes *argv, struct buffer *reply)
{
    command_reply_random(env, STORE_HASH, "WITHVALUES", &form_nested, argc,
                         argv, reply);
}

void command_hscan(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    command_scan_elements(env, STORE_HASH, &form_flat, argc, argv, reply);
}
