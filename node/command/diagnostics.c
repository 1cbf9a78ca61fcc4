/* FUNCTION, LATENCY, MEMORY, MODULE and OBJECT, as far as tools use them, and
 * the arguments of SLOWLOG and SHUTDOWN. */
#include "node/command/diagnostics.h"

#include "node/command/elements.h"
#include "node/command/score.h"
#include "node/command/level.h"
#include "node/command/stream.h"
#include "node/resp/number.h"

/* ---- FUNCTION ---- */

/* Functions cannot be loaded, so there are none to list or to delete. */
void command_function(struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct buffer *reply)
{
    static const char *const lines[] = {
        "FUNCTION <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "FLUSH [ASYNC|SYNC]",
        "    Return OK: there are no functions.",
        "LIST",
        "    Return an empty list: functions cannot be loaded.",
        "HELP",
        "    Prints this help.",
    };

    (void)env;
    if (command_is(argv[1], "HELP")) {
        resp_lines(reply, lines, sizeof lines / sizeof *lines);
    } else if (command_is(argv[1], "LIST")) {
        resp_array(reply, 0);
    } else if (argc == 2 || (argc == 3 && (command_is(argv[2], "SYNC") ||
                                           command_is(argv[2], "ASYNC")))) {
        resp_simple(reply, "OK");
    } else {
        resp_error(reply, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
    }
}

/* ---- LATENCY ---- */

/* As in a Redis whose latency monitor is off, its default: there are no events.
 * node/client/commands/latency.c answers HISTOGRAM. */
void command_latency(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    static const char *const lines[] = {
        "LATENCY <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "HISTOGRAM [<command> ...]",
        "    Count the calls of each command by their time in microseconds.",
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

/* A token of ONCE stores the reply. So in the log, the estimate follows the
 * level of the store, and must not change otherwise. */
static uint64_t elements_memory(struct command_env *env, struct bytes key,
                                const struct store_item *item)
{
    struct stream s;

    collection_open(&s.c, env->store, env->db, key, store_item_kind(item),
                    item);
    if (env->is_unlogged && s.c.type == STORE_STREAM) {
        stream_load(&s);
        return collection_stream_memory(&s.c, s.length);
    }
    return collection_memory(&s.c, env->is_unlogged ||
                                       level_get(env->store) >= LEVEL_4);
}

static void reply_usage(struct command_env *env, struct bytes key,
                        struct buffer *reply)
{
    const struct store_item *item = command_lookup(env, key);

    if (item == NULL) {
        resp_null(reply);
    } else if (store_type_is_tree(store_item_type(item))) {
        resp_integer(reply, (int64_t)(store_item_bytes(item) +
                                      elements_memory(env, key, item)));
    } else {
        resp_integer(reply, (int64_t)store_item_bytes(item));
    }
}

void diagnostics_reply_stats(const struct store_stats *stats, bool resp3,
                             struct buffer *reply)
{
    uint64_t total = stats->size.memory, n_keys = stats->n_keys;
    struct store_counts counts = stats->size.counts;
    char text[SCORE_TEXT_MAX];
    /* Equal values may share their memory. */
    uint64_t data = counts.data_bytes < total ? counts.data_bytes : total;
    const struct {
        const char *name;
        uint64_t value;
    } fields[] = {{"total.allocated", total},
                  {"lua.caches", stats->maps[STORE_SCRIPTS].memory},
                  {"overhead.total", total - data},
                  {"keys.count", n_keys},
                  {"keys.bytes-per-key", n_keys > 0 ? total / n_keys : 0},
                  {"dataset.bytes", data}};
    size_t n = sizeof fields / sizeof *fields;

    resp_pairs(reply, resp3, n + 1);
    for (size_t i = 0; i < n; i++) {
        resp_text(reply, fields[i].name);
        resp_integer(reply, (int64_t)fields[i].value);
    }
    resp_text(reply, "dataset.percentage");
    resp_double(
        reply, resp3,
        score_format(total > 0 ? 100 * (double)data / (double)total : 0, text));
}

/* MEMORY <HELP | STATS | USAGE key [SAMPLES count]> */
void command_memory(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    static const char *const lines[] = {
        "MEMORY <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "STATS",
        "    Describe the memory of all keys on this node.",
        "USAGE <key> [SAMPLES <count>]",
        "    Return the bytes that a key and its value occupy.",
        "HELP",
        "    Prints this help.",
    };

    if (argc > 2) {
        reply_usage(env, argv[2], reply);
    } else if (command_is(argv[1], "STATS")) {
        struct store_stats stats;

        store_get_stats(env->store, &stats);
        diagnostics_reply_stats(&stats, env->resp3, reply);
    } else {
        resp_lines(reply, lines, sizeof lines / sizeof *lines);
    }
}

/* ---- MODULE ---- */

void command_module(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    static const char *const lines[] = {
        "MODULE <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "LIST",
        "    Return an empty list: modules cannot be loaded.",
        "HELP",
        "    Prints this help.",
    };

    (void)env;
    (void)argc;
    if (command_is(argv[1], "HELP")) {
        resp_lines(reply, lines, sizeof lines / sizeof *lines);
    } else {
        resp_array(reply, 0);
    }
}

/* ---- OBJECT ---- */

/* The name that Redis has for the most similar form. */
static const char *encoding_of(const struct store_item *item)
{
    uint8_t kind = store_item_kind(item);

    if (!store_type_is_tree(store_item_type(item))) {
        return kind == STORE_STRING ? "raw" : "listpack";
    }
    return kind == STORE_LIST     ? "quicklist"
           : kind == STORE_ZSET   ? "skiplist"
           : kind == STORE_STREAM ? "stream"
                                  : "hashtable";
}

/* Also MEMORY. HELP and STATS have no key. */
void command_effects_object(uint32_t argc, const struct bytes *argv,
                            struct command_effects *effects)
{
    (void)argv;
    effects->keys.n = argc > 2;
}

void command_object(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    static const char *const lines[] = {
        "OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "ENCODING <key>",
        "    Name the form in which the value is stored.",
        "FREQ <key>, IDLETIME <key>",
        "    Fail: accesses to keys are not recorded.",
        "REFCOUNT <key>",
        "    Return 1: each key has its own value.",
        "HELP",
        "    Prints this help.",
    };
    const struct store_item *item =
        argc > 2 ? command_lookup(env, argv[2]) : NULL;

    if (argc == 2) {
        resp_lines(reply, lines, sizeof lines / sizeof *lines);
    } else if (item == NULL) {
        resp_null(reply);
    } else if (command_is(argv[1], "ENCODING")) {
        resp_text(reply, encoding_of(item));
    } else if (command_is(argv[1], "REFCOUNT")) {
        resp_integer(reply, 1);
    } else {
        resp_error(reply, "ERR accesses to keys are not recorded, because keys "
                          "are never evicted");
    }
}

/* ---- SHUTDOWN ---- */

/* The log has all data, so SAVE and NOSAVE concern only --rdb-file. */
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
        command_reply_bad_subcommand("SLOWLOG", argv[1], reply);
        return false;
    }
    if (argc == 3 && (!number_parse(argv[2], &n) || n < -1)) {
        resp_error(reply, "ERR count should be greater than or equal to -1");
        return false;
    }
    return true;
}
