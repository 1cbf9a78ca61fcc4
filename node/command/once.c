/* Parses ONCE, and builds the keys of tokens; see once.h. */
#include "node/command/once.h"

#include "node/command/internal.h"
#include "node/resp/number.h"

/* Parse the arguments of ONCE. Returns the text of an error, or NULL on
 * success. */
static const char *parse(uint32_t argc, const struct bytes *argv,
                         struct once_call *out)
{
    int64_t ms = ONCE_KEEP_MS;
    bool has_time = argc > 2 && command_is(argv[2], "PX");

    if (argv[1].size == 0 || argv[1].size > ONCE_TOKEN_MAX) {
        return "ERR the token of ONCE must have 1 to 128 bytes";
    }
    if (has_time && (argc == 3 || !number_parse(argv[3], &ms) || ms < 1 ||
                     ms > ONCE_KEEP_MS_MAX)) {
        return "ERR PX of ONCE must be 1 to 86400000 milliseconds";
    }
    *out = (struct once_call){argv[1], (uint64_t)ms, has_time ? 4 : 2};
    return NULL;
}

bool once_parse(uint32_t argc, const struct bytes *argv, struct once_call *out,
                struct buffer *reply)
{
    const char *error = parse(argc, argv, out);

    if (error != NULL) {
        resp_error(reply, error);
    }
    return error == NULL;
}

struct bytes once_key(struct bytes user, struct bytes token,
                      uint8_t space[ONCE_KEY_MAX])
{
    struct byte_writer w = byte_writer(space, ONCE_KEY_MAX);

    byte_put_u8(&w, (uint8_t)user.size);
    byte_put(&w, user.data, user.size);
    byte_put(&w, token.data, token.size);
    return (struct bytes){space, (size_t)(w.at - space)};
}

/* A store_visit_cb that returns the first item in *ctx and ends the visit. */
static bool take_first(void *ctx, struct store_item *item)
{
    *(struct store_item **)ctx = item;
    return false;
}

int once_delete_all(struct store *store, struct bytes user)
{
    const struct bytes none = {NULL, 0};
    uint8_t space[ONCE_KEY_MAX];
    struct bytes prefix = once_key(user, none, space);
    struct store_item *item;
    int rv = 0;

    do {
        item = NULL;
        store_pace(store, 2 * STORE_WORK_SEARCH);
        store_visit_prefix(store, STORE_TOKENS, prefix, none, take_first,
                           &item);
        if (item != NULL) {
            rv = store_delete(store, STORE_TOKENS, store_item_key(item));
        }
    } while (item != NULL && rv == 0);
    return rv;
}

/* Report the keys of the wrapped command as the keys of ONCE, for COMMAND
 * GETKEYS. */
void command_effects_once(uint32_t argc, const struct bytes *argv,
                          struct command_effects *effects)
{
    const struct command *inner;
    struct once_call call;
    uint32_t at;

    if (parse(argc, argv, &call) != NULL || call.command_at == argc) {
        return;
    }
    at = call.command_at;
    inner = command_find(argv[at]);
    if (inner != NULL && inner->code != COMMAND_CODE_ONCE &&
        command_arity_fits(inner->arity, argc - at)) {
        effects->keys = command_effects(inner, argc - at, argv + at).keys;
        effects->keys.first += at;
        effects->keys.second += at;
    }
}

/* Runs only when ONCE is the first command of a transaction, and just replies
 * OK. node/client/commands/once.c handles the token. */
void command_once(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    (void)env;
    (void)argc;
    (void)argv;
    resp_simple(reply, "OK");
}
