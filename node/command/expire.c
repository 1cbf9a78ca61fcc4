/* Expiry of keys: EXPIRE, PEXPIRE, EXPIREAT, PEXPIREAT, PERSIST, TTL, PTTL,
 * EXPIRETIME, PEXPIRETIME, and the expiry options of other commands.
 *
 * In a write, relative times count from command_grant_ms, which is at least the
 * clock of the entry. Reads use the clock of the leader if they have it: the
 * replicated clock does not advance while nothing is written. */
#include "node/command/internal.h"
#include "node/resp/number.h"
#include "util/number.h"

static void reply_invalid(struct buffer *reply, const char *name)
{
    resp_errorf(reply, "ERR invalid expire time in '%s' command", name);
}

int command_expiry_option(struct command_expiry *e, uint32_t argc,
                          const struct bytes *argv, uint32_t i)
{
    static const struct {
        const char *word;
        bool seconds, absolute;
    } words[] = {{"EX", true, false},
                 {"PX", false, false},
                 {"EXAT", true, true},
                 {"PXAT", false, true}};

    for (unsigned k = 0; k < sizeof words / sizeof words[0]; k++) {
        bool other = e->time.data != NULL && (e->seconds != words[k].seconds ||
                                              e->absolute != words[k].absolute);
        if (!command_is(argv[i], words[k].word)) {
            continue;
        }
        /* If an option is repeated, the last one counts, as in Redis. */
        if (i + 1 >= argc || other) {
            return -1;
        }
        e->time = argv[i + 1];
        e->seconds = words[k].seconds;
        e->absolute = words[k].absolute;
        return 1;
    }
    return 0;
}

bool command_expiry_at(const struct command_expiry *e, uint64_t now_ms,
                       const char *name, uint64_t *at_ms, struct buffer *reply)
{
    uint64_t base = e->absolute ? 0 : now_ms;
    int64_t n;

    if (!number_parse(e->time, &n)) {
        resp_error(reply, command_error_integer);
        return false;
    }
    if (n <= 0 || (e->seconds && n > INT64_MAX / 1000)) {
        reply_invalid(reply, name);
        return false;
    }
    n = e->seconds ? n * 1000 : n;
    if (__builtin_add_overflow(n, base, &n)) {
        reply_invalid(reply, name);
        return false;
    }
    *at_ms = (uint64_t)n;
    return true;
}

bool command_expire_item(struct command_env *env, const struct store_item *item,
                         uint64_t at_ms, struct buffer *reply)
{
    if (command_has_passed(env, at_ms)) {
        return command_remove_key(env, store_item_key(item), reply);
    }
    command_notify(env, NOTIFY_GENERIC, at_ms != 0 ? "expire" : "persist",
                   store_item_key(item));
    return command_copy_item(env, store_item_key(item), item, at_ms, reply);
}

/* ---- EXPIRE, PEXPIRE, EXPIREAT, PEXPIREAT, PERSIST ---- */

enum expire_flags {
    EXPIRE_NX = 1,
    EXPIRE_XX = 2,
    EXPIRE_GT = 4,
    EXPIRE_LT = 8
};

int command_expiry_condition(struct bytes word)
{
    return command_is(word, "NX")   ? EXPIRE_NX
           : command_is(word, "XX") ? EXPIRE_XX
           : command_is(word, "GT") ? EXPIRE_GT
           : command_is(word, "LT") ? EXPIRE_LT
                                    : 0;
}

const char *command_expiry_conflict(int flags)
{
    if ((flags & EXPIRE_NX) != 0 && flags != EXPIRE_NX) {
        return "ERR NX and XX, GT or LT options at the same time are not "
               "compatible";
    }
    return (flags & EXPIRE_GT) != 0 && (flags & EXPIRE_LT) != 0
               ? "ERR GT and LT options at the same time are not compatible"
               : NULL;
}

/* The flags from argv[3] on; -1 after writing an error reply. */
static int expire_options(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    int flags = 0;

    for (uint32_t i = 3; i < argc; i++) {
        int flag = command_expiry_condition(argv[i]);

        flags |= flag;
        if (flag == 0) {
            struct resp_shown shown = resp_shown(argv[i]);
            resp_errorf(reply, "ERR Unsupported option %.*s", shown.size,
                        shown.text);
            return -1;
        }
    }
    if (command_expiry_conflict(flags) != NULL) {
        resp_error(reply, command_expiry_conflict(flags));
        return -1;
    }
    return flags;
}

/* The flags and the time of expiry, which may have passed; env NULL: only
 * validate. False after writing an error reply. */
static bool expire_parse(uint32_t argc, const struct bytes *argv,
                         const struct command_env *env, int *flags,
                         int64_t *at_ms, struct buffer *reply)
{
    bool milliseconds =
        command_is(argv[0], "PEXPIRE") || command_is(argv[0], "PEXPIREAT");
    bool absolute =
        command_is(argv[0], "EXPIREAT") || command_is(argv[0], "PEXPIREAT");
    const char *name = milliseconds ? absolute ? "pexpireat" : "pexpire"
                       : absolute   ? "expireat"
                                    : "expire";
    uint64_t base = 0;

    *flags = expire_options(argc, argv, reply);
    if (*flags < 0) {
        return false;
    }
    if (!number_parse(argv[2], at_ms)) {
        resp_error(reply, command_error_integer);
        return false;
    }
    if (!milliseconds &&
        (*at_ms > INT64_MAX / 1000 || *at_ms < INT64_MIN / 1000)) {
        reply_invalid(reply, name);
        return false;
    }
    *at_ms = milliseconds ? *at_ms : *at_ms * 1000;
    if (env != NULL && !absolute) {
        base = *at_ms > 0 ? command_grant_ms(env) : env->now_ms;
    }
    if (__builtin_add_overflow(*at_ms, base, at_ms)) {
        reply_invalid(reply, name);
        return false;
    }
    return true;
}

bool command_check_expire(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    int64_t at_ms;
    int flags;

    return expire_parse(argc, argv, NULL, &flags, &at_ms, reply);
}

bool command_expiry_allowed(int flags, uint64_t has_ms, int64_t at_ms)
{
    bool later = has_ms != 0 && at_ms > (int64_t)has_ms;
    bool earlier = has_ms == 0 || at_ms < (int64_t)has_ms;

    return !((flags & EXPIRE_NX) != 0 && has_ms != 0) &&
           !((flags & EXPIRE_XX) != 0 && has_ms == 0) &&
           !((flags & EXPIRE_GT) != 0 && !later) &&
           !((flags & EXPIRE_LT) != 0 && !earlier);
}

void command_expire(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct store_item *item;
    int64_t at_ms = 0;
    int flags = 0;

    if (!expire_parse(argc, argv, env, &flags, &at_ms, reply)) {
        return; /* the sum with the clock may overflow */
    }
    item = command_lookup(env, argv[1]);
    if (item == NULL ||
        !command_expiry_allowed(flags, store_item_expire_ms(item), at_ms)) {
        resp_integer(reply, 0);
        return;
    }
    /* Any time that has passed deletes the key. */
    if (command_expire_item(env, item, at_ms > 0 ? (uint64_t)at_ms : 1,
                            reply)) {
        resp_integer(reply, 1);
    }
}

void command_persist(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct store_item *item = command_lookup(env, argv[1]);

    (void)argc;
    if (item == NULL || store_item_expire_ms(item) == 0) {
        resp_integer(reply, 0);
    } else if (command_expire_item(env, item, 0, reply)) {
        resp_integer(reply, 1);
    }
}

/* ---- TTL, PTTL, EXPIRETIME, PEXPIRETIME ---- */

uint64_t command_time_left_ms(const struct command_env *env, uint64_t at_ms)
{
    uint64_t now_ms = command_present_ms(env);
    uint64_t from_ms = number_max(now_ms, command_record_ms(env));

    return at_ms > from_ms ? at_ms - from_ms : at_ms > now_ms;
}

/* In milliseconds; -2: no such key; -1: no expiry. */
static int64_t ttl_of(struct command_env *env, struct bytes key, bool absolute)
{
    const struct store_item *item = command_lookup(env, key);
    uint64_t at_ms;

    if (item == NULL) {
        return -2;
    }
    at_ms = store_item_expire_ms(item);
    if (at_ms == 0) {
        return -1;
    }
    return (int64_t)(absolute ? at_ms : command_time_left_ms(env, at_ms));
}

static void reply_seconds(struct buffer *reply, int64_t ms)
{
    /* Rounded, as in Redis. */
    resp_integer(reply, ms < 0 ? ms : ms / 1000 + (ms % 1000 >= 500));
}

void command_ttl(struct command_env *env, uint32_t argc,
                 const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    reply_seconds(reply, ttl_of(env, argv[1], false));
}

void command_pttl(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    resp_integer(reply, ttl_of(env, argv[1], false));
}

void command_expiretime(struct command_env *env, uint32_t argc,
                        const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    reply_seconds(reply, ttl_of(env, argv[1], true));
}

void command_pexpiretime(struct command_env *env, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    resp_integer(reply, ttl_of(env, argv[1], true));
}
