/* Records the keys that a gateway's client may have cached (CLIENT TRACKING),
 * and sends their invalidations. */
#include "gateway/logic/cached.h"

#include <stdlib.h>

#include "gateway/logic/state.h"
#include "node/command/once.h"
#include "node/command/tracking_mode.h"
#include "util/checksum.h"
#include "util/number.h"

/* The key names of all clients take at most NAMES_BYTES_MAX, and at most
 * memory_max / NAMES_SHARE. */
enum { NAMES_BYTES_MAX = 128 * 1024 * 1024, NAMES_SHARE = 8 };

/* tracked_cb; key NULL: all keys. */
static void invalidate(void *caller, const struct bytes *key)
{
    struct buffer message = {0};

    if (key != NULL) {
        buffer_printf(&message, TRACKING_MESSAGE "*1\r\n");
        resp_bulk(&message, key->data, key->size);
    }
    redirect_invalidate(caller, key != NULL && !message.failed
                                    ? buffer_bytes(&message)
                                    : bytes_of(TRACKING_DROP_ALL));
    buffer_close(&message);
}

/* False: out of memory. */
static bool add_key(struct caller *c, struct bytes key)
{
    struct gateway *g = c->gateway;
    bool is_done = key.size > STORE_KEY_MAX ||
                   tracked_add(&g->cached, &c->cached, c,
                               checksum(key.data, key.size, 0), key);

    (void)tracked_evict(
        &g->cached,
        number_min(g->options.memory_max / NAMES_SHARE, NAMES_BYTES_MAX),
        invalidate);
    return is_done;
}

void cached_note_key(struct caller *c, struct bytes key)
{
    if (!c->settings.is_bcast && !add_key(c, key)) {
        invalidate(c, NULL);
    }
}

/* False: out of memory. */
static bool add_keys(struct caller *c, const struct call *call)
{
    struct bytes *argv = malloc(call->argc * sizeof *argv),
                 rest = call_args(call);
    const struct command *command = argv != NULL ? call->command : NULL;
    struct once_call once = {.command_at = 0};
    struct command_keys keys = {0};
    struct buffer error = {0};
    bool is_done = argv != NULL;

    for (uint32_t i = 0; is_done && i < call->argc; i++) {
        (void)call_next_arg(&rest, &argv[i]);
    }
    if (command != NULL && command->code == COMMAND_CODE_ONCE &&
        once_parse(call->argc, argv, &once, &error) &&
        once.command_at < call->argc) {
        command = command_check_form(call->argc - once.command_at,
                                     argv + once.command_at, &error);
    }
    if (command != NULL && (command->flags & TRACKING_COMMANDS) != 0) {
        keys = command_effects(command, call->argc - once.command_at,
                               argv + once.command_at)
                   .keys;
    }
    for (uint32_t i = 0; i < keys.n && is_done; i++) {
        is_done = add_key(c, argv[once.command_at + command_key_at(&keys, i)]);
    }
    buffer_close(&error);
    free(argv);
    return is_done;
}

void cached_note(struct caller *c, const struct call *call,
                 bool has_undeclared_keys)
{
    const struct settings *s = &c->settings;
    bool is_done;

    if (s->is_bcast || s->is_optin != (s->calls[SETTING_CACHING] != NULL) ||
        (call->role != CALL_PLAIN && call->role != CALL_EXEC)) {
        return;
    }
    is_done = add_keys(c, call);
    for (const struct call *queued =
             LIST_ITEM(s->transaction.first, struct call, link);
         queued != NULL && call->role == CALL_EXEC;
         queued = call_after(queued)) {
        is_done &= add_keys(c, queued);
    }
    if (!is_done || has_undeclared_keys) {
        invalidate(c, NULL);
    }
}

void cached_invalidate(struct caller *c)
{
    if (c->settings.is_bcast) {
        invalidate(c, NULL);
    }
    while (tracked_pop(&c->gateway->cached, c->cached, invalidate)) {
    }
}

void cached_clear(struct caller *c)
{
    tracked_drop(&c->gateway->cached, &c->cached);
    tracked_collect(&c->gateway->cached, UINT64_MAX);
}
