/* DUMP and RESTORE, as MIGRATE and tools like RedisShake use them. */
#include <stdlib.h>

#include "node/command/internal.h"
#include "node/resp/number.h"
#include "util/err.h"
#include "util/rdb.h"

void command_dump(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    uint8_t head[RDB_DUMP_HEAD_MAX], tail[RDB_DUMP_TAIL];
    struct store_item *item;
    struct bytes value;
    size_t head_size;

    (void)argc;
    if (!command_lookup_string(env, argv[1], &item, reply)) {
        return;
    }
    if (item == NULL) {
        resp_null(reply);
        return;
    }
    value = store_item_value(item);
    if (env->reply_max > 0 &&
        value.size + sizeof head + sizeof tail > env->reply_max) {
        command_reply_too_long(env, reply);
        return;
    }
    head_size = rdb_frame_dump(value, head, tail);
    buffer_printf(reply, "$%zu\r\n", head_size + value.size + sizeof tail);
    buffer_append(reply, head, head_size);
    buffer_append(reply, value.data, value.size);
    buffer_append(reply, tail, sizeof tail);
    buffer_append(reply, "\r\n", 2);
}

struct restore {
    struct rdb_dump dump;
    int64_t ttl_ms; /* 0: none */
    bool replace, absolute;
};

/* The idle time and the access frequency that Redis stores have no meaning
 * here, but must be valid. */
static bool skip_option(const char *name, int64_t max, struct bytes value,
                        struct buffer *reply)
{
    int64_t n;

    if (!number_parse(value, &n)) {
        resp_error(reply, command_error_integer);
        return false;
    }
    if (n < 0 || n > max) {
        resp_errorf(reply, "ERR Invalid %s value, must be >= 0%s", name,
                    max == 255 ? " and <= 255" : "");
        return false;
    }
    return true;
}

static bool restore_options(uint32_t argc, const struct bytes *argv,
                            struct restore *r, struct buffer *reply)
{
    bool idle = false, frequency = false; /* only one of them is valid */

    r->replace = r->absolute = false;
    for (uint32_t i = 4; i < argc; i++) {
        if (command_is(argv[i], "REPLACE")) {
            r->replace = true;
        } else if (command_is(argv[i], "ABSTTL")) {
            r->absolute = true;
        } else if (command_is(argv[i], "IDLETIME") && i + 1 < argc &&
                   !frequency) {
            idle = true;
            if (!skip_option("IDLETIME", INT64_MAX, argv[++i], reply)) {
                return false;
            }
        } else if (command_is(argv[i], "FREQ") && i + 1 < argc && !idle) {
            frequency = true;
            if (!skip_option("FREQ", 255, argv[++i], reply)) {
                return false;
            }
        } else {
            resp_error(reply, command_error_syntax);
            return false;
        }
    }
    return true;
}

/* read: rdb_read_dump, or rdb_reread_dump. */
static bool restore_parse(const struct bytes *argv,
                          int (*read)(struct bytes, struct rdb_dump *),
                          struct restore *r, struct buffer *reply)
{
    int rv;

    if (!number_parse(argv[2], &r->ttl_ms)) {
        resp_error(reply, command_error_integer);
        return false;
    }
    if (r->ttl_ms < 0 || r->ttl_ms > INT64_MAX / 2) {
        resp_error(reply, "ERR Invalid TTL value, must be >= 0");
        return false;
    }
    rv = read(argv[3], &r->dump);
    if (rv != 0) {
        resp_error(reply, rv == ERR_CORRUPT
                              ? "ERR DUMP payload version or checksum are wrong"
                              : "ERR Bad data format: only strings can be "
                                "restored");
        return false;
    }
    if (r->dump.size > STORE_VALUE_MAX) {
        resp_errorf(reply, "ERR value is larger than %d bytes",
                    STORE_VALUE_MAX);
        return false;
    }
    return true;
}

/* As in Redis, an existing key is reported before an invalid payload. So
 * without REPLACE, the payload is checked only when the command runs. */
bool command_check_restore(uint32_t argc, const struct bytes *argv,
                           struct buffer *reply)
{
    struct restore r;

    return restore_options(argc, argv, &r, reply) &&
           (!r.replace || restore_parse(argv, rdb_read_dump, &r, reply));
}

void command_effects_restore(uint32_t argc, const struct bytes *argv,
                             struct command_effects *effects)
{
    enum { LZF_RATIO_MAX = 88 }; /* 3 bytes repeat 264 */

    (void)argc;
    effects->growth.bytes = argv[3].size < STORE_VALUE_MAX / LZF_RATIO_MAX
                                ? argv[3].size * LZF_RATIO_MAX
                                : STORE_VALUE_MAX;
}

static void restore_value(struct command_env *env, struct bytes key,
                          const struct restore *r, uint64_t at_ms,
                          struct buffer *reply)
{
    struct bytes value = r->dump.data;
    uint8_t *decoded = NULL;

    if (!command_may_process(env, r->dump.size, reply)) {
        return;
    }
    if (r->dump.encoding == RDB_LZF) {
        decoded = malloc(r->dump.size + 1);
        if (decoded == NULL) {
            command_out_of_memory(env, reply);
            return;
        }
        if (!rdb_decode_lzf(r->dump.data.data, r->dump.data.size, decoded,
                            r->dump.size)) {
            resp_error(reply, "ERR Bad data format");
            free(decoded);
            return;
        }
        value = (struct bytes){decoded, r->dump.size};
    } else if (r->dump.encoding != RDB_PLAIN) {
        value = (struct bytes){(const uint8_t *)r->dump.text, r->dump.size};
    }
    if (command_store(env, key, value, STORE_STRING, at_ms, reply)) {
        resp_simple(reply, "OK");
    }
    free(decoded);
}

void command_restore(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct restore r;
    uint64_t at_ms;

    (void)restore_options(argc, argv, &r, reply);
    if (!r.replace && command_lookup(env, argv[1]) != NULL) {
        resp_error(reply, "BUSYKEY Target key name already exists.");
        return;
    }
    /* With REPLACE, command_run has just called command_check_restore. */
    if (!restore_parse(argv, r.replace ? rdb_reread_dump : rdb_read_dump, &r,
                       reply)) {
        return;
    }
    at_ms = (uint64_t)r.ttl_ms;
    if (at_ms > 0 && !r.absolute) {
        at_ms += env->now_ms;
    }
    if (at_ms > 0 && at_ms <= env->now_ms) { /* it has already expired */
        if (command_delete(env, argv[1], reply)) {
            resp_simple(reply, "OK");
        }
        return;
    }
    restore_value(env, argv[1], &r, at_ms, reply);
}
