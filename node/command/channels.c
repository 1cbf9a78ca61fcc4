/* PUBLISH, and the arguments of subscriptions. */
#include "node/command/channels.h"

#include "node/command/glob.h"
#include "node/command/internal.h"
#include "node/command/notify.h"

enum channel_kind channels_kind(const struct command *c)
{
    switch (c->code) {
    case COMMAND_CODE_PSUBSCRIBE:
    case COMMAND_CODE_PUNSUBSCRIBE:
        return CHANNEL_PATTERN;
    case COMMAND_CODE_SPUBLISH:
    case COMMAND_CODE_SSUBSCRIBE:
    case COMMAND_CODE_SUNSUBSCRIBE:
        return CHANNEL_SHARD;
    default:
        return CHANNEL_PLAIN;
    }
}

bool channels_subscribes(const struct command *c)
{
    return c->code == COMMAND_CODE_SUBSCRIBE ||
           c->code == COMMAND_CODE_PSUBSCRIBE ||
           c->code == COMMAND_CODE_SSUBSCRIBE;
}

uint32_t channels_count(const struct command *c, uint32_t argc)
{
    return (c->flags & COMMAND_PUBLISHES) != 0 ? 1
           : channels_subscribes(c)            ? argc - 1
                                               : 0;
}

/* has_rules: the user has ACL rules about channels. */
bool channels_are_for_sentinel(const struct command *c, uint32_t argc,
                               const struct bytes *argv, bool has_rules)
{
    enum { NAME_MAX_BYTES = 64 };
    const struct bytes event = bytes_of(CHANNELS_SWITCH_MASTER);
    bool is_pattern = c->code == COMMAND_CODE_PSUBSCRIBE;
    bool names_event = false;

    if (!is_pattern && c->code != COMMAND_CODE_SUBSCRIBE) {
        return false;
    }
    for (uint32_t i = 1; i < argc; i++) {
        struct bytes name = argv[i];
        if (name.size == 0 || name.size > NAME_MAX_BYTES ||
            (is_pattern ? !glob_match(name, event, false, NULL)
                        : name.data[0] != '+' && name.data[0] != '-')) {
            return false;
        }
        names_event |= bytes_compare(name, event) == 0;
    }
    return names_event || !has_rules;
}

static bool names_fit(uint32_t n, const struct bytes *names,
                      struct buffer *reply)
{
    for (uint32_t i = 0; i < n; i++) {
        if (names[i].size > STORE_KEY_MAX) {
            resp_errorf(reply,
                        "ERR channel is larger than %d bytes" LIMIT_SUFFIX_KEY,
                        STORE_KEY_MAX);
            return false;
        }
    }
    return true;
}

bool command_check_subscribe(uint32_t argc, const struct bytes *argv,
                             struct buffer *reply)
{
    return names_fit(argc - 1, argv + 1, reply);
}

bool command_check_psubscribe(uint32_t argc, const struct bytes *argv,
                              struct buffer *reply)
{
    for (uint32_t i = 1; i < argc; i++) {
        if (!command_pattern_fits(argv[i], reply)) {
            return false;
        }
    }
    return names_fit(argc - 1, argv + 1, reply);
}

bool command_check_pubsub(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    if (!command_check_subcommand(argc, argv, reply)) {
        return false;
    }
    if (command_is(argv[1], "NUMSUB") || command_is(argv[1], "SHARDNUMSUB")) {
        return names_fit(argc - 2, argv + 2, reply);
    }
    if (argc > 3) {
        command_reply_bad_subcommand("PUBSUB", argv[1], reply);
        return false;
    }
    return argc < 3 || command_pattern_fits(argv[2], reply);
}

bool command_check_publish(uint32_t argc, const struct bytes *argv,
                           struct buffer *reply)
{
    (void)argc;
    return names_fit(1, argv + 1, reply);
}

void command_publish(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    const struct command_events *events = env->events;
    size_t start = buffer_size(reply);

    (void)argc;
    resp_integer(reply, events == NULL ? 0
                                       : (int64_t)events->publish(
                                             events->ctx, argv[1], argv[2],
                                             command_is(argv[0], "SPUBLISH")));
    /* The number of receivers differs between nodes. */
    env->n_local_bytes += buffer_size(reply) - start;
}
