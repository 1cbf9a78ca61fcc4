/* INCRBYFLOAT. */
#include "node/command/float80.h"
#include "node/command/internal.h"

bool command_check_incrbyfloat(uint32_t argc, const struct bytes *argv,
                               struct buffer *reply)
{
    struct float80 by;

    (void)argc;
    if (!float80_parse(argv[2], &by)) {
        resp_error(reply, command_error_float);
        return false;
    }
    return true;
}

void command_incrbyfloat(struct command_env *env, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    char text[FLOAT80_TEXT_MAX];
    struct store_item *item;
    struct bytes value;
    struct float80 by = {0};
    struct float80 v = {0};

    (void)argc;
    if (!command_lookup_string(env, argv[1], &item, reply)) {
        return;
    }
    (void)float80_parse(argv[2], &by);
    if (item != NULL && !float80_parse(store_item_value(item), &v)) {
        resp_error(reply, command_error_float);
        return;
    }
    if (!float80_add(v, by, &v)) {
        resp_error(reply, "ERR increment would produce NaN or Infinity");
        return;
    }
    value.size = float80_format(v, text);
    value.data = (const uint8_t *)text;
    command_notify_change(env, argv[1], COMMAND_SETS);
    if (command_update_string(env, argv[1], item, value, reply)) {
        command_notify(env, NOTIFY_STRING, "incrbyfloat", argv[1]);
        resp_bulk(reply, value.data, value.size);
    }
}
