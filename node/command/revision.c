/* REVISION, the condition IFREV, and the arguments of CHANGES. */
#include "node/command/revision.h"

#include "node/command/internal.h"
#include "node/resp/number.h"

static bool parse_count(struct bytes text, uint64_t *out, struct buffer *reply)
{
    int64_t n;

    if (!number_parse(text, &n) || n < 0) {
        resp_error(reply, command_error_integer);
        return false;
    }
    *out = (uint64_t)n;
    return true;
}

/* Make sure that the store records revisions. The first command that needs them
 * goes through the log and turns them on. A read outside the log cannot do
 * that, so it gets an error. */
static bool use_revisions(struct command_env *env, struct buffer *reply)
{
    if (store_revision(env->store) != 0) {
        return true;
    }
    if (env->is_unlogged) {
        resp_error(reply, "CLUSTERDOWN the data of this node were replaced; "
                          "retry");
        return false;
    }
    return command_stored(env, store_begin_revisions(env->store, env->now_ms),
                          reply);
}

static uint64_t revision_of(struct command_env *env, struct bytes key)
{
    const struct store_item *item = command_lookup(env, key);

    return item != NULL ? store_key_revision(env->store, env->db, item) : 0;
}

bool command_check_revision(uint32_t argc, const struct bytes *argv,
                            struct buffer *reply)
{
    (void)argv;
    if (argc > 2) {
        command_reply_arity(reply, "revision");
    }
    return argc <= 2;
}

void command_revision(struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct buffer *reply)
{
    if (use_revisions(env, reply)) {
        resp_integer(reply, (int64_t)(argc == 1 ? store_revision(env->store)
                                                : revision_of(env, argv[1])));
    }
}

bool revision_check(struct bytes text, struct buffer *reply)
{
    uint64_t revision;

    return parse_count(text, &revision, reply);
}

bool revision_compare(struct command_env *env, struct bytes key,
                      struct bytes text, bool *is_equal, struct buffer *reply)
{
    uint64_t revision;

    /* In an entry of version 1, IFREV is a syntax error. */
    if (!command_since(env, LEVEL_3)) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    if (!parse_count(text, &revision, reply) || !use_revisions(env, reply)) {
        return false;
    }
    *is_equal = revision_of(env, key) == revision;
    return true;
}

bool changes_parse(uint32_t argc, const struct bytes *argv,
                   struct changes_call *out, struct buffer *reply)
{
    bool has_after = false, is_valid = true;

    *out = (struct changes_call){.prefix = argv[1], .count = 1000};
    for (uint32_t i = 2; i < argc && is_valid; i++) {
        uint64_t *number = command_is(argv[i], "AFTER")   ? &out->after
                           : command_is(argv[i], "COUNT") ? &out->count
                           : command_is(argv[i], "BLOCK") ? &out->block_ms
                                                          : NULL;
        if (number == NULL || ++i == argc) {
            out->with_values = true;
            is_valid = number == NULL && command_is(argv[i], "WITHVALUES");
        } else if (!parse_count(argv[i], number, reply)) {
            return false;
        }
        has_after |= number == &out->after;
        out->blocks |= number == &out->block_ms;
    }
    if (!is_valid || !has_after || out->count == 0) {
        resp_error(reply, "ERR syntax error; use CHANGES prefix AFTER revision "
                          "[COUNT n] [BLOCK milliseconds] [WITHVALUES]");
        return false;
    }
    return true;
}

bool changes_may_wait(uint32_t argc, const struct bytes *argv)
{
    struct buffer ignored = {0};
    struct changes_call call;
    bool blocks = changes_parse(argc, argv, &call, &ignored) && call.blocks;

    buffer_close(&ignored);
    return blocks;
}

bool command_check_changes(uint32_t argc, const struct bytes *argv,
                           struct buffer *reply)
{
    struct changes_call call;

    return changes_parse(argc, argv, &call, reply);
}
