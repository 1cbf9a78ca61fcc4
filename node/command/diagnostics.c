/* LATENCY and MEMORY, as far as tools use them, and the arguments of SLOWLOG
 * and SHUTDOWN. */
#include "node/command/internal.h"
#include "node/resp/number.h"
#include "node/store/collection.h"

/* ---- LATENCY ---- */

/* As in a Redis whose latency monitor is off, its default: there are no events.
 * INFO latencystats has latencies. */
void command_latency(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    static const char *const lines[] = {
        "LATENCY <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "HISTORY <event>",
        "    Return an empty list: no events are recorded.",
        "LATEST",
        "    Return an empty list. See INFO latencystats.",
        "RESET [<event> ...]",
        "    Return 0.",
        "HELP",
        "    Prints this help.",
    };

    (void)env;
    (void)argc;
    if (command_is(argv[1], "HELP")) {
        resp_lines(reply, lines, sizeof lines / sizeof *lines);
    } else if (command_is(argv[1], "RESET")) {
        resp_integer(reply, 0);
    } else {
        resp_array(reply, 0);
    }
}

/* ---- MEMORY ---- */

bool command_check_memory(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    int64_t n;

    if (!command_check_subcommand(argc, argv, reply)) {
        return false;
    }
    if (argc > 3 && (argc != 5 || !command_is(argv[3], "SAMPLES"))) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    if (argc == 5 && !number_parse(argv[4], &n)) {
        resp_error(reply, command_error_integer);
        return false;
    }
    if (argc == 5 && n < 0) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    return true;
}

void command_memory(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    const struct store_item *item = command_lookup(env, argv[2]);
    struct collection c;

    (void)argc;
    if (item == NULL) {
        resp_null(reply);
    } else if (store_type_is_tree(store_item_type(item))) {
        collection_open(&c, env->store, env->db, argv[2], store_item_kind(item),
                        item);
        resp_integer(reply,
                     (int64_t)(store_item_bytes(item) + collection_memory(&c)));
    } else {
        resp_integer(reply, (int64_t)store_item_bytes(item));
    }
}

/* ---- SHUTDOWN ---- */

/* The options of Redis change nothing: the log has all data. */
bool command_check_shutdown(uint32_t argc, const struct bytes *argv,
                            struct buffer *reply)
{
    for (uint32_t i = 1; i < argc; i++) {
        if (i > 3 ||
            (!command_is(argv[i], "SAVE") && !command_is(argv[i], "NOSAVE") &&
             !command_is(argv[i], "NOW") && !command_is(argv[i], "FORCE"))) {
            resp_error(reply, command_error_syntax);
            return false;
        }
    }
    return true;
}

/* ---- SLOWLOG ---- */

bool command_check_slowlog(uint32_t argc, const struct bytes *argv,
                           struct buffer *reply)
{
    int64_t n;

    if (!command_check_subcommand(argc, argv, reply)) {
        return false;
    }
    if (argc > 3) {
        resp_errorf(reply,
                    "ERR unknown subcommand or wrong number of arguments for "
                    "'%.3s'. Try SLOWLOG HELP.",
                    (const char *)argv[1].data);
        return false;
    }
    if (argc == 3 && (!number_parse(argv[2], &n) || n < -1)) {
        resp_error(reply, "ERR count should be greater than or equal to -1");
        return false;
    }
    return true;
}
