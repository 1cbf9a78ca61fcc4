/* The arguments of EVAL and SCRIPT. node/eval executes them. */
#include "node/command/internal.h"
#include "node/resp/number.h"

bool command_check_eval(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    int64_t n_keys;

    if (!number_parse(argv[2], &n_keys)) {
        resp_error(reply, command_error_integer);
    } else if (n_keys > (int64_t)argc - 3) {
        resp_error(reply,
                   "ERR Number of keys can't be greater than number of args");
    } else if (n_keys < 0) {
        resp_error(reply, "ERR Number of keys can't be negative");
    } else {
        return true;
    }
    return false;
}

static void find_keys(uint32_t argc, const struct bytes *argv, uint8_t access,
                      struct command_effects *effects)
{
    int64_t n;

    if (number_parse(argv[2], &n) && n > 0 && n <= (int64_t)argc - 3) {
        effects->keys =
            (struct command_keys){(uint32_t)n, 3, 4, 1, access, access};
    }
}

void command_effects_eval(uint32_t argc, const struct bytes *argv,
                          struct command_effects *effects)
{
    find_keys(argc, argv, COMMAND_ACCESS_READ | COMMAND_ACCESS_WRITE, effects);
}

void command_effects_eval_ro(uint32_t argc, const struct bytes *argv,
                             struct command_effects *effects)
{
    find_keys(argc, argv, COMMAND_ACCESS_READ, effects);
}

bool command_check_script(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    if (!command_check_subcommand(argc, argv, reply)) {
        return false;
    }
    if (command_is(argv[1], "FLUSH") && argc > 2 &&
        (argc > 3 ||
         !(command_is(argv[2], "SYNC") || command_is(argv[2], "ASYNC")))) {
        resp_error(reply, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
        return false;
    }
    return true;
}
