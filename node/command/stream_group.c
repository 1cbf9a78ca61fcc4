/* Groups and their pending entries: XGROUP, XACK and XPENDING. */
#include "node/command/stream_command.h"
#include "node/resp/number.h"

/* ---- XGROUP ---- */

struct group_options {
    bool makes_stream;
    int64_t n_read;
};

/* Parse the options from argv[5] on. Only XGROUP CREATE and XGROUP SETID can
 * have that many arguments. */
static bool parse_options(uint32_t argc, const struct bytes *argv,
                          struct group_options *o, struct buffer *reply)
{
    *o = (struct group_options){false, STREAM_READ_UNKNOWN};
    for (uint32_t i = 5; i < argc; i++) {
        if (command_is(argv[1], "CREATE") && command_is(argv[i], "MKSTREAM")) {
            o->makes_stream = true;
        } else if (i + 1 == argc || !command_is(argv[i], "ENTRIESREAD")) {
            command_reply_bad_subcommand("XGROUP", argv[1], reply);
            return false;
        } else if (!command_parse_integer(argv[++i], &o->n_read, reply)) {
            return false;
        } else if (o->n_read < STREAM_READ_UNKNOWN) {
            resp_error(reply,
                       "ERR value for ENTRIESREAD must be positive or -1");
            return false;
        }
    }
    return true;
}

bool command_check_xgroup(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    struct group_options o;

    return command_check_subcommand(argc, argv, reply) &&
           parse_options(argc, argv, &o, reply);
}

/* Find the keys of an XGROUP or XINFO call before it runs: each subcommand
 * except HELP has one key. */
void command_effects_xgroup(uint32_t argc, const struct bytes *argv,
                            struct command_effects *effects)
{
    effects->keys.n = argc > 2 && !command_is(argv[1], "HELP");
}

/* Run XGROUP CREATE or XGROUP SETID. */
static void set_group(struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct stream *s,
                      int64_t n_read, struct buffer *reply)
{
    bool creates = command_is(argv[1], "CREATE");
    struct stream_id id = s->last_id;
    struct stream_group g;

    if (!creates && !stream_require_group(s, argv[3], &g, reply)) {
        return;
    }
    if (argc > (creates ? 8 : 7)) {
        command_reply_bad_subcommand("XGROUP", argv[1], reply);
        return;
    }
    if (!creates && (bytes_is(argv[4], "-") || bytes_is(argv[4], "+"))) {
        (void)stream_parse_bound(argv[4], false, &id, reply);
    } else if (!bytes_is(argv[4], "$") &&
               !stream_parse_id(argv[4], &id, reply)) {
        return;
    }
    if (creates && stream_get_group(s, argv[3], &g)) {
        resp_error(reply, "BUSYGROUP Consumer Group name already exists");
        return;
    }
    if (creates && !stream_may_add_name(env, argv[3], reply)) {
        return;
    }
    command_notify_change(env, argv[2], COMMAND_SETS);
    command_notify(env, NOTIFY_STREAM,
                   creates ? "xgroup-create" : "xgroup-setid", argv[2]);
    g.last_id = id;
    g.n_read = n_read;
    stream_put_group(s, &g);
    if (command_save_stream(env, s, reply)) {
        resp_simple(reply, "OK");
    }
}

static void destroy_group(struct command_env *env, struct stream *s,
                          struct bytes name, struct buffer *reply)
{
    uint64_t before = s->c.count;
    struct stream_group g;
    bool found = stream_get_group(s, name, &g);

    if (found) {
        command_notify(env, NOTIFY_STREAM, "xgroup-destroy", s->c.key);
        stream_remove_group(s, &g);
        command_did_work(env, (before - s->c.count) * COMMAND_WORK_SEARCH);
    }
    if (command_save_stream(env, s, reply)) {
        resp_integer(reply, found);
    }
}

/* Run XGROUP CREATECONSUMER or XGROUP DELCONSUMER. */
static void change_consumer(struct command_env *env, const struct bytes *argv,
                            struct stream *s, struct buffer *reply)
{
    bool creates = command_is(argv[1], "CREATECONSUMER");
    struct stream_consumer consumer;
    struct stream_group g;
    uint64_t n = 0;
    bool found;

    if (!stream_require_group(s, argv[3], &g, reply)) {
        return;
    }
    found = stream_get_consumer(s, &g, argv[4], &consumer);
    if (creates && !found) {
        if (!stream_may_add_name(env, argv[4], reply)) {
            return;
        }
        stream_touch_consumer(env, s, &g, &consumer, false);
        n = 1;
    } else if (!creates && found) {
        command_notify(env, NOTIFY_STREAM, "xgroup-delconsumer", argv[2]);
        n = stream_remove_consumer(s, &g, &consumer);
        command_did_work(env, n * COMMAND_WORK_SEARCH);
    }
    if (command_save_stream(env, s, reply)) {
        resp_integer(reply, (int64_t)n);
    }
}

void command_xgroup(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    static const char *const help[] = {
        "XGROUP <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <n>]",
        "    Add a group that reads after this id. MKSTREAM adds the stream.",
        "CREATECONSUMER <key> <group> <consumer>",
        "    Add a consumer to a group.",
        "DELCONSUMER <key> <group> <consumer>",
        "    Delete a consumer and its pending entries.",
        "DESTROY <key> <group>",
        "    Delete a group, its consumers and its pending entries.",
        "SETID <key> <group> <id|$> [ENTRIESREAD <n>]",
        "    Let a group continue after this id.",
    };
    struct group_options o;
    struct stream s;

    if (command_is(argv[1], "HELP")) {
        resp_lines(reply, help, sizeof help / sizeof *help);
        return;
    }
    if (!parse_options(argc, argv, &o, reply) ||
        !command_open_stream(env, argv[2], &s, reply)) {
        return;
    }
    if (!collection_exists(&s.c) && !o.makes_stream) {
        resp_error(reply, "ERR The XGROUP subcommand requires the key to "
                          "exist. Note that for CREATE you may want to use the "
                          "MKSTREAM option to create an empty stream "
                          "automatically.");
    } else if (command_is(argv[1], "CREATE") || command_is(argv[1], "SETID")) {
        set_group(env, argc, argv, &s, o.n_read, reply);
    } else if (command_is(argv[1], "DESTROY")) {
        destroy_group(env, &s, argv[3], reply);
    } else {
        change_consumer(env, argv, &s, reply);
    }
}

/* ---- XACK ---- */

void command_xack(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct stream_group g;
    struct stream_id id;
    struct stream s;
    int64_t n = 0;

    if (!command_open_stream(env, argv[1], &s, reply)) {
        return;
    }
    if (!stream_get_group(&s, argv[2], &g)) {
        resp_integer(reply, 0);
        return;
    }
    if (!stream_check_ids(argc - 3, argv + 3, reply)) {
        return;
    }
    for (uint32_t i = 3; i < argc; i++) {
        n += stream_scan_id(argv[i], 0, &id) &&
             stream_remove_pending(&s, &g, id);
    }
    if (command_save_stream(env, &s, reply)) {
        resp_integer(reply, n);
    }
}

/* ---- XPENDING ---- */

/* Reply with each consumer that has pending entries, and how many it has. */
static void reply_owners(struct command_env *env, struct stream *s,
                         const struct stream_group *g, struct buffer *reply,
                         size_t start)
{
    size_t at = buffer_size(reply);
    struct stream_consumer consumer;
    struct stream_iter it;
    uint64_t n_owners = 0;

    stream_seek(&it, s, stream_consumers(s, g), false);
    while (stream_next_consumer(&it, &consumer)) {
        uint64_t n = collection_count_owned(&s->c, consumer.number);
        char text[NUMBER_TEXT_MAX];

        if (n > 0) {
            resp_array(reply, 2);
            resp_bulk(reply, consumer.name.data, consumer.name.size);
            resp_bulk(reply, text, number_format(text, (int64_t)n));
            n_owners++;
        }
        if (!command_reply_fits(env, stream_name_work(consumer.name), reply,
                                start)) {
            return;
        }
    }
    stream_reply_head(at, n_owners, false, reply);
}

static void reply_summary(struct command_env *env, struct stream *s,
                          const struct stream_group *g, struct buffer *reply)
{
    struct stream_range all = stream_all_pendings(s, g, 0);
    size_t start = buffer_size(reply);

    resp_array(reply, 4);
    resp_integer(reply, (int64_t)all.n);
    for (int last = 0; last < 2; last++) {
        struct stream_pending p;
        struct stream_iter it;

        stream_seek(&it, s, all, last);
        if (stream_next_pending(&it, &p)) {
            stream_reply_id(p.id, reply);
        } else {
            resp_null(reply);
        }
    }
    if (all.n == 0) {
        resp_null_array(reply);
    } else {
        reply_owners(env, s, g, reply, start);
    }
}

struct pending_args {
    int64_t idle_ms_min, count;
    struct stream_id first, last;
    /* NULL: the pending entries of all consumers. */
    const struct bytes *consumer;
};

static bool parse_pending(uint32_t argc, const struct bytes *argv,
                          struct pending_args *a, struct buffer *reply)
{
    bool has_idle = argc >= 6 && argc <= 9 && command_is(argv[3], "IDLE");
    uint32_t at = has_idle ? 5 : 3;

    if (has_idle && !command_parse_integer(argv[4], &a->idle_ms_min, reply)) {
        return false;
    }
    if (argc < at + 3 || argc > 9) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    a->consumer = argc > at + 3 ? &argv[at + 3] : NULL;
    return command_parse_integer(argv[at + 2], &a->count, reply) &&
           stream_parse_bound(argv[at], false, &a->first, reply) &&
           stream_parse_bound(argv[at + 1], true, &a->last, reply);
}

static void reply_pendings(struct command_env *env, struct stream *s,
                           const struct stream_group *g,
                           const struct pending_args *a, struct buffer *reply)
{
    struct stream_consumer consumer = {.number = 0};
    size_t start = buffer_size(reply);
    struct stream_pending p;
    struct stream_iter it;
    int64_t n = 0;

    if (a->consumer != NULL &&
        !stream_get_consumer(s, g, *a->consumer, &consumer)) {
        resp_array(reply, 0);
        return;
    }
    stream_seek(&it, s,
                stream_pendings(s, g, consumer.number, a->first, a->last),
                false);
    while (n < a->count && stream_next_pending(&it, &p)) {
        int64_t idle_ms = stream_idle_ms(env, p.delivered_ms);
        uint64_t work =
            a->consumer != NULL ? COMMAND_WORK_SEARCH : COMMAND_WORK_VISIT;

        if (idle_ms >= a->idle_ms_min) {
            struct bytes name = a->consumer != NULL
                                    ? consumer.name
                                    : stream_consumer_name(s, g, p.consumer);
            stream_reply_pending(&p, &name, idle_ms, reply);
            work = stream_name_work(name);
            n++;
        }
        if (!command_reply_fits(env, work, reply, start)) {
            return;
        }
    }
    stream_reply_head(start, (uint64_t)n, false, reply);
}

void command_xpending(struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct buffer *reply)
{
    struct pending_args a = {.idle_ms_min = 0};
    struct stream_group g;
    struct stream s;

    if ((argc > 3 && !parse_pending(argc, argv, &a, reply)) ||
        !command_open_group(env, argv[1], argv[2], "", &s, &g, reply)) {
        return;
    }
    if (argc == 3) {
        reply_summary(env, &s, &g, reply);
    } else {
        reply_pendings(env, &s, &g, &a, reply);
    }
}
