/* Decides which commands wait for the end of a disputed time; see dispute.h. */
#include "node/client/commands/dispute.h"

#include "node/command/once.h"
#include "node/replica/cluster_time.h"
#include "node/session/core.h"

bool dispute_is_open(const struct core *s)
{
    uint64_t latest_ms =
        s->replica != NULL ? cluster_time_latest(s->replica) : 0;

    return latest_ms != 0 &&
           latest_ms > cluster_time_shown_us(s->replica) / 1000 +
                           CLUSTER_TIME_TOLERANCE_MS;
}

/* Whether a script's source has the word TIME in quotes. */
static bool names_time(struct bytes source)
{
    for (size_t i = 0; i + 5 < source.size; i++) {
        const uint8_t *at = source.data + i;

        if ((*at == '"' || *at == '\'') && at[5] == *at &&
            command_is((struct bytes){at + 1, 4}, "TIME")) {
            return true;
        }
    }
    return false;
}

static bool stored_names_time(struct core *s, struct bytes sha)
{
    const struct store_item *item =
        machine_is_committed(s->machine)
            ? store_get(machine_store(s->machine), STORE_SCRIPTS, sha)
            : NULL;

    return item != NULL && names_time(store_item_value(item));
}

static bool needs_time(struct core *s, uint32_t argc, const struct bytes *argv)
{
    const struct command *c = argc > 0 ? command_find(argv[0]) : NULL;

    if (c == NULL || !command_arity_fits(c->arity, argc)) {
        return false;
    }
    switch (c->code) {
    case COMMAND_CODE_EVAL:
    case COMMAND_CODE_EVAL_RO:
        return names_time(argv[1]);
    case COMMAND_CODE_EVALSHA:
    case COMMAND_CODE_EVALSHA_RO:
        return stored_names_time(s, argv[1]);
    default:
        return c->code == COMMAND_CODE_TIME;
    }
}

/* The index of the command that ONCE wraps; otherwise 0. */
static uint32_t find_command(uint32_t argc, const struct bytes *argv)
{
    struct once_call once = {.command_at = 0};
    struct buffer error;

    buffer_init(&error);
    if (argc > 2 && command_is(argv[0], "ONCE") &&
        !once_parse(argc, argv, &once, &error)) {
        once.command_at = 0;
    }
    buffer_close(&error);
    return once.command_at;
}

bool dispute_holds(struct dispute_wait *w, struct core *s, uint32_t argc,
                   const struct bytes *argv)
{
    uint32_t at = find_command(argc, argv);

    if (!needs_time(s, argc - at, argv + at)) {
        return false;
    }
    if (w->until_ms == 0) {
        w->until_ms = core_now_ms(s) + s->options.request_timeout_ms;
    }
    return core_now_ms(s) < w->until_ms;
}
